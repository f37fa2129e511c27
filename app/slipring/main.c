/* slipring: the command line tool. Finds the command, parses options, opens the node, runs. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/release.h"
#include "control.h"
#include "key_file.h"
#include "machine/arguments.h"
#include "migrate/address.h"
#include "migrate/migrate.h"
#include "target.h"

enum { TIMEOUT_MS = 2000, TRY_TIMEOUT_MS = 200 };

/* EXIT_OK, or what to exit with after complaining. */
static int
open_cache(struct cli *cli)
{
	struct slipring_options options;
	int code = target_find_host(cli);

	if (code != EXIT_OK)
		return code;
	slipring_options_init(&options);
	if (cli->host && !cli_split_port(cli))
		return EXIT_USAGE;
	options.port = cli->port ? cli->port : SLIPRING_PORT;
	options.deadline_us = 1000 * (cli->timeout_ms ? cli->timeout_ms : TIMEOUT_MS);
	options.try_timeout_us = 1000 * TRY_TIMEOUT_MS;
	if (options.try_timeout_us > options.deadline_us)
		options.try_timeout_us = options.deadline_us;
	options.spin = cli->spin;
	if (cli->batch > options.window)
		options.window = cli->batch;
	if (cli->window > options.window)
		options.window = cli->window;
	if (cli->key_file && !key_file_apply(cli, &options))
		return EXIT_USAGE;
	cli->options = options;
	if (cli->lacks_native)
		return EXIT_OK;
	cli->cache = slipring_open(cli->host, &options);
	if (!cli->cache)
		return cli_fail(cli, EXIT_USAGE, "out of memory");
	if (slipring_ready(cli->cache) != SLIPRING_OK)
		return cli_fail_status(cli, slipring_ready(cli->cache));
	slipring_levels(cli->cache, cli->level, cli->level);
	slipring_durable(cli->cache, cli->durable);
	return EXIT_OK;
}

static int
run(struct cli *cli, int argc, char **argv)
{
	const struct command *command = cli->command;
	enum command_way way = cli->local ? WAY_CONTROL : command->way;
	bool by_control;
	int code = EXIT_OK;

	if (argc < command->arguments_min || argc > command->arguments_max)
		return cli_fail(cli, EXIT_USAGE, "%s takes %s%s; see slipring %s --help", command->name,
		    command->synopsis[0] ? command->synopsis : "no arguments", argc > command->arguments_max ? " and no more" : "",
		    command->name);
	if (command->run == command_import)
		cli->rdb = import_is_rdb(cli, argv[0]);
	if (!cli->rdb && command->run != command_migrate &&
	    (cli->node_url || cli->dry_run || cli->skip_unsupported || cli->rdb_version))
		return cli_fail(cli, EXIT_USAGE, "--node, --dry-run, --skip-unsupported and --rdb-version are for RDB files%s",
		    command->run == command_export ? "; add --rdb" : cli->input.is_open ? ", and this is none" :
		    ", and this one cannot be opened");
	if (cli->rdb) /* that needs only the Redis port */
		way = WAY_NOBODY;
	/* Not for commands such as leave, which act on the node itself, nor to wait for a node that is starting. */
	if (way == WAY_NODE || way == WAY_BOTH || (command->run == command_status && !cli->wait))
		target_choose_stand_in(cli);
	by_control = way == WAY_EITHER && control_is_meant(cli);
	if (by_control)
		cli->complaint = cli_alloc(cli, sizeof *cli->complaint);
	if ((way == WAY_NODE && !cli->pcap) || way == WAY_BOTH || (way == WAY_EITHER && !by_control))
		code = open_cache(cli);
	else if ((way == WAY_CONTROL || by_control) && !cli->wait) /* --wait opens it again for each attempt */
		code = control_open(cli);
	if (code == EXIT_OK && way == WAY_BOTH)
		code = control_open_beside_cache(cli);
	if (code == EXIT_OK)
		code = command->run(cli, argc, argv);
	slipring_close(cli->cache);
	control_close(cli);
	cli_free(cli);
	if ((fflush(stdout) != 0 || ferror(stdout)) && code == EXIT_OK)
		code = cli_fail(cli, EXIT_REFUSED, "cannot write the output: %s", strerror(errno));
	return code;
}

int
main(int argc, char **argv)
{
	struct cli cli = { .reads = 90, .keys = 10000, .value_len = 64, .batch = 64, .frames = 10000, .flows = 1024, .seed = 1, .seeds = 1000 };
	int at;

	argv = arguments_hide_secrets(argc, argv, address_login);
	cli.version = argc == 2 && strcmp(argv[1], "-v") == 0; /* as in redis-cli */
	at = cli.version ? argc : options_parse(&cli, argc, argv);
	if (at < 0)
		return EXIT_USAGE;
	if (cli.version) {
		printf("slipring %s (%s)\n", SLIPRING_VERSION, build_commit);
		return EXIT_OK;
	}
	if (at == argc) {
		if (!cli.help)
			cli_fail(&cli, EXIT_USAGE, "no command; slipring --help lists them");
		else
			help_print(NULL);
		return cli.help ? EXIT_OK : EXIT_USAGE;
	}
	cli.command = command_find(argv[at]);
	if (!cli.command)
		return cli_fail(&cli, EXIT_USAGE, "%s: no such command; slipring --help lists them", argv[at]);
	argc -= at;
	argv += at;
	at = options_parse(&cli, argc, argv);
	if (at < 0)
		return EXIT_USAGE;
	if (cli.help) {
		help_print(cli.command);
		return EXIT_OK;
	}
	return run(&cli, argc - at, argv + at);
}
