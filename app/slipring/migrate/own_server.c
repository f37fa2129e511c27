/* own_server.c - finds and checks the Slipring side of import, export and migrate. */
#include "slipring/migrate/migrate.h"

/* Without arguments, a command that the node knows gets an error about those. */
int
open_own_server(struct cli *cli, struct server *server, const char *role)
{
	struct server_node *node;
	struct address address;
	int code;

	if (!address_of_node(cli, &address))
		return EXIT_USAGE;
	code = server_open(server, cli, role, &address);
	if (code != EXIT_OK)
		return code;
	node = server->of_slot[0];
	if (!server->is_slipring)
		return cli_fail(cli, EXIT_USAGE, "%s, %s, is no Slipring node. Name one with --node redis://HOST:PORT",
		    role, server->guide->name);
	if (!server_connect(server, node))
		return server->is_cluster && node != server->guide && !node->conn.is_refused ? EXIT_OK :
		    cli_fail(cli, EXIT_UNREACHABLE, "%s, %s: %s", role, node->name, node->conn.problem);
	return EXIT_OK;
}
