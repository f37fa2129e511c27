/* The help of the tool and of each command, from the tables of commands and options. */
#include <stdio.h>

#include "cli.h"

static void
help_all(void)
{
	printf("usage: slipring [OPTION...] COMMAND [OPTION...] [ARGUMENT...]\n\n"
	    "Gets and stores values in a Slipring cache over its native UDP protocol, and manages its\n"
	    "nodes over their control planes.\n\nCommands:\n");
	for (const struct command *c = commands; c->name; c++)
		printf("  %-10s %-22s %s\n", c->name, c->synopsis, c->summary);
	printf("\nOptions of commands that speak to a node by UDP:\n");
	options_help(OPTIONS_GENERAL OPTIONS_FIRST OPTIONS_NODE);
	printf("\nOptions of top, stats, ping, workers and sockets, too, and of status, members, ring, owners, events, "
	       "metrics, keys,\n"
	       "join, leave, dismiss, failover, drain, undrain, pause, resume, probe, cluster, recover, rehearse, "
	       "reload, backup, restore:\n");
	options_help(OPTIONS_GENERAL OPTIONS_CONTROL);
	printf("\n`slipring COMMAND --help` shows more. Exit status: 0 done, 1 not found or not stored,\n"
	    "2 usage, 3 node not reached, 4 refused by the node, 5 outcome unknown. See slipring(1).\n");
}

static void
help_one(const struct command *command)
{
	printf("usage: slipring %s [OPTION...]%s%s\n\n%s.\n", command->name, command->synopsis[0] ? " " : "",
	    command->synopsis, command->summary);
	if (command->text[0])
		printf("\n%s\n", command->text);
	printf("\nOptions:\n");
	options_help(command->options);
	options_help(OPTIONS_GENERAL);
	options_help(options_of_way(command->way));
}

void
help_print(const struct command *command)
{
	if (command)
		help_one(command);
	else
		help_all();
}

int
command_help(struct cli *cli, int argc, char **argv)
{
	const struct command *command = argc > 0 ? command_find(argv[0]) : NULL;

	if (argc > 0 && !command)
		return cli_fail(cli, EXIT_USAGE, "%s: no such command; slipring --help lists them", argv[0]);
	help_print(command);
	return EXIT_OK;
}
