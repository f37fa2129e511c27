/* slipring: the command line tool. Finds the command, parses options, opens the node, runs. */
#include <errno.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "control.h"

enum { TIMEOUT_MS = 2000, TRY_TIMEOUT_MS = 200 };

static bool
resolves(const char *name)
{
	const struct addrinfo hints = { .ai_family = AF_UNSPEC, .ai_socktype = SOCK_DGRAM };
	struct addrinfo *found;

	if (getaddrinfo(name, NULL, &hints, &found) != 0)
		return false;
	freeaddrinfo(found);
	return true;
}

/* Whether a UDP socket of this machine receives on 127.0.0.1. Binding the port to find out could fail a start. */
static bool
is_served_locally(unsigned port)
{
	FILE *sockets = fopen("/proc/net/udp", "re");
	char line[256], loopback[16], wildcard[16];
	bool found = false;

	snprintf(loopback, sizeof loopback, ": %08X:%04X", htonl(INADDR_LOOPBACK), port & 0xffff);
	snprintf(wildcard, sizeof wildcard, ": %08X:%04X", INADDR_ANY, port & 0xffff);
	while (sockets && !found && fgets(line, sizeof line, sockets))
		found = strstr(line, loopback) || strstr(line, wildcard);
	if (sockets)
		fclose(sockets);
	return found;
}

/* -H, else the environment, else a node on loopback, else the lab's first node when we are in the lab. */
static void
find_host(struct cli *cli)
{
	const char *host = getenv("SLIPRING_HOST");

	cli->host_implied = !cli->host;
	if (!cli->host && host && host[0])
		cli->host = host;
	if (!cli->host && is_served_locally(cli->port ? cli->port : SLIPRING_PORT))
		cli->host = "127.0.0.1";
	if (!cli->host && resolves("n1"))
		cli->host = "n1";
}

/* The first address of the kernel's at which a node serves the native protocol, from its list of sockets; or NULL. */
static const char *
native_address(struct cli *cli, const json_t *sockets)
{
	const json_t *entry;
	size_t i;

	json_array_foreach(sockets, i, entry) {
		const char *local = json_text(entry, "local"), *port = strrchr(local, ':');
		size_t size = strlen(local) + sizeof "127.0.0.1";
		char *address;

		if (!port || strcmp(json_text(entry, "service"), "native") != 0 ||
		    !strstr(json_text(entry, "detail"), "kernel"))
			continue;
		address = cli_alloc(cli, size);
		if (strncmp(local, "0.0.0.0:", 8) == 0 || strncmp(local, "[::]:", 5) == 0)
			snprintf(address, size, "%s%s", local[0] == '[' ? "[::1]" : "127.0.0.1", port);
		else
			snprintf(address, size, "%s", local);
		return address;
	}
	return NULL;
}

/*
 * Nodes of this machine have no host names, and may have shifted ports. So the node's control socket is asked for its
 * address. If that fails, nothing changes, and the caller reports the name.
 */
static void
find_local_node(struct cli *cli)
{
	struct complaint held = { .hold = true }, *complaint = cli->complaint;
	char *path = cli_alloc(cli, PATH_MAX);
	struct control_answer answer;
	const char *address = NULL;

	if (cli->port || !control_find_socket(cli, path, PATH_MAX) || (cli->host && resolves(cli->host)))
		return;
	cli->complaint = &held;
	cli->control_at = path;
	if (control_open(cli) == EXIT_OK && control_ask(cli, "GET", "/sockets", NULL, &answer) == EXIT_OK) {
		address = native_address(cli, answer.json);
		control_free(&answer);
	}
	control_close(cli);
	cli->complaint = complaint;
	if (address)
		cli->host = address;
	else
		cli->control_at = NULL;
}

/*
 * A command that uses both ways must reach the same cluster by both. So unless a host is named, the control socket is
 * asked for it, and no host is guessed for a control plane that was named. False after complaining.
 */
static bool
find_host_of_control(struct cli *cli)
{
	const char *host = getenv("SLIPRING_HOST"), *where = getenv("SLIPRING_CONTROL");

	if (cli->host || (host && host[0]))
		return true;
	if (!cli->control_at && where && where[0])
		cli->control_at = where;
	where = cli->control_at;
	find_local_node(cli);
	if (where && !cli->host)
		cli_fail(cli, EXIT_USAGE, "%s does not say where its node is; name the node with -H HOST, too", where);
	return !where || cli->host;
}

static bool
read_shared_key(struct cli *cli, uint8_t key[SLIPRING_SHARED_KEY_LEN])
{
	char text[SMALL_TEXT_SIZE];
	bool good = small_text_read(cli, "--key-file", cli->key_file, text);

	if (good && !textfile_key(text, key, SLIPRING_SHARED_KEY_LEN))
		good = cli_fail(cli, EXIT_USAGE, "--key-file %s: not 64 hexadecimal digits", cli->key_file) == EXIT_OK;
	explicit_bzero(text, sizeof text);
	return good;
}

/* EXIT_OK, or what to exit with after complaining. */
static int
open_cache(struct cli *cli)
{
	struct slipring_options options;

	slipring_options_init(&options);
	if (cli->command->way == WAY_BOTH && !find_host_of_control(cli))
		return EXIT_USAGE;
	find_host(cli);
	find_local_node(cli);
	if (!cli->host)
		return cli_fail(cli, EXIT_USAGE,
		    "no node named, and none runs on 127.0.0.1: start slipringd, use -H HOST or set SLIPRING_HOST. "
		    "Inside the lab the node is n1: scripts/lab exec slipring %s ...",
		    cli->command->name);
	if (!cli_split_port(cli))
		return EXIT_USAGE;
	if (cli->key_file && !read_shared_key(cli, options.shared_key))
		return EXIT_USAGE;
	options.authenticate = cli->key_file != NULL;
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
	cli->options = options;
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
	bool by_control = way == WAY_EITHER && control_is_meant(cli);
	int code = EXIT_OK;

	if (argc < command->arguments_min || argc > command->arguments_max)
		return cli_fail(cli, EXIT_USAGE, "%s takes %s%s; see slipring %s --help", command->name,
		    command->synopsis[0] ? command->synopsis : "no arguments", argc > command->arguments_max ? " and no more" : "",
		    command->name);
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
	if (fflush(stdout) != 0 && code == EXIT_OK)
		code = cli_fail(cli, EXIT_REFUSED, "cannot write the output: %s", strerror(errno));
	return code;
}

int
main(int argc, char **argv)
{
	struct cli cli = { .reads = 90, .keys = 10000, .value_len = 64, .batch = 64, .frames = 10000, .flows = 1024, .seed = 1, .seeds = 1000 };
	int at = options_parse(&cli, argc, argv);

	if (at < 0)
		return EXIT_USAGE;
	if (cli.version) {
		printf("slipring %s\n", SLIPRING_VERSION);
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
