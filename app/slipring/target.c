#include "target.h"

#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "control.h"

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

/* The first address at which a node has a service, from its list of sockets; or NULL. */
static const char *
service_address(struct cli *cli, const json_t *sockets, const char *service, bool of_kernel)
{
	const json_t *entry;
	size_t i;

	json_array_foreach(sockets, i, entry) {
		const char *local = json_text(entry, "local"), *port = strrchr(local, ':');
		size_t size = strlen(local) + sizeof "127.0.0.1";
		char *address;

		if (!port || strcmp(json_text(entry, "service"), service) != 0 || local[0] == '/' ||
		    (of_kernel && !strstr(json_text(entry, "detail"), "kernel")))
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

static bool
has_native_port(const json_t *sockets)
{
	const json_t *entry;
	size_t i;

	json_array_foreach(sockets, i, entry)
		if (strcmp(json_text(entry, "service"), "native") == 0)
			return true;
	return false;
}

/* Returns the answer of the node at cli->control_at, or NULL without a complaint. */
static json_t *
ask_quietly(struct cli *cli, const char *route)
{
	struct complaint held = { .hold = true }, *complaint = cli->complaint;
	struct control_answer answer;
	json_t *json = NULL;

	cli->complaint = &held;
	if (control_open(cli) == EXIT_OK && control_ask(cli, "GET", route, NULL, &answer) == EXIT_OK) {
		json = json_incref(answer.json);
		control_free(&answer);
	}
	control_close(cli);
	cli->complaint = complaint;
	return json;
}

static bool
has_peer(const json_t *status, const char *name)
{
	const json_t *peer;
	size_t i;

	json_array_foreach(json_object_get(status, "peers"), i, peer)
		if (strcmp(json_text(peer, "node_id"), name) == 0)
			return true;
	return false;
}

void
target_choose_stand_in(struct cli *cli)
{
	const char *host = getenv("SLIPRING_HOST"), *where = getenv("SLIPRING_CONTROL");
	struct local_nodes nodes;
	bool is_one_cluster;
	json_t *status;
	char *path;

	if (cli->host || cli->port || cli->control_at || (host && host[0]) || (where && where[0]))
		return;
	local_nodes_find(&nodes);
	if (!nodes.is_choice_open)
		return;
	cli->control_at = path = cli_alloc(cli, PATH_MAX);
	local_socket_path(nodes.running[0], path, PATH_MAX);
	status = ask_quietly(cli, "/cluster/status");
	is_one_cluster = status && (!nodes.meant[0] || has_peer(status, nodes.meant));
	for (int i = 1; i < nodes.count; i++)
		is_one_cluster &= has_peer(status, nodes.running[i]);
	json_decref(status);
	if (!is_one_cluster)
		cli->control_at = NULL;
}

static int
ask_for_host(const struct cli *cli)
{
	struct local_nodes nodes;

	local_nodes_find(&nodes);
	if (nodes.is_choice_open)
		return control_ask_for_name(cli, &nodes);
	return cli_fail(cli, EXIT_USAGE,
	    "no node named, and none runs on 127.0.0.1: start slipringd, use -H HOST or set SLIPRING_HOST. "
	    "Inside the lab the node is n1: scripts/lab exec slipring %s ...", cli->command->name);
}

/* These commands can move any record through the control plane (detour.h). */
static bool
transfers(const struct cli *cli)
{
	return cli->command->way == WAY_BOTH || cli->command->run == command_export ||
	    cli->command->run == command_import;
}

/*
 * Nodes of this machine have no host names, and may have shifted ports. So the node's control socket is asked for its
 * address. If that fails, nothing changes, and the caller reports the name. False: the node's native port is closed.
 * If only a card has that port, *on_card becomes its address. A transfer does without the port in both cases.
 */
static bool
find_local_node(struct cli *cli, const char **on_card)
{
	char *path = cli_alloc(cli, PATH_MAX);
	const char *address;
	json_t *sockets;
	bool is_closed;

	if (cli->port || !control_find_socket(cli, path, PATH_MAX) || (cli->host && resolves(cli->host)))
		return true;
	cli->control_at = path;
	sockets = ask_quietly(cli, "/sockets");
	address = service_address(cli, sockets, "native", true);
	*on_card = address ? NULL : service_address(cli, sockets, "native", false);
	is_closed = !cli->host && json_is_array(sockets) && !has_native_port(sockets);
	/* In the lab, the name n1 leads to the card. */
	cli->lacks_native = transfers(cli) && json_is_array(sockets) && !address && !(*on_card && resolves("n1"));
	json_decref(sockets);
	if (cli->lacks_native)
		return true;
	if (address)
		cli->host = address;
	else
		cli->control_at = NULL;
	if (is_closed)
		cli_fail(cli, EXIT_UNREACHABLE, "%s needs the node's native port, which is closed because it has no "
		    "secret. Set native.shared_key_file, and give that key with -K FILE",
		    cli->command->name);
	return !is_closed;
}

static int
explain_card(const struct cli *cli, const char *address)
{
	return cli_fail(cli, EXIT_USAGE, "the node runs, but %s needs its native port, which is only on its network "
	    "card, at %s. Set sockets.bind: [127.0.0.1] and restart the node, or pass -H %s if the network leads "
	    "from here to that card", cli->command->name, address, address);
}

/*
 * A command that uses both ways must reach the same cluster by both. So unless a host is named, the control socket is
 * asked for it, and no host is guessed for a control plane that was named.
 */
static int
find_host_of_control(struct cli *cli)
{
	const char *host = getenv("SLIPRING_HOST"), *where = getenv("SLIPRING_CONTROL"), *on_card = NULL;

	if (cli->host || (host && host[0]))
		return EXIT_OK;
	if (!cli->control_at && where && where[0])
		cli->control_at = where;
	where = cli->control_at;
	if (!find_local_node(cli, &on_card))
		return EXIT_UNREACHABLE;
	if (!where || cli->host || cli->lacks_native)
		return EXIT_OK;
	return cli_fail(cli, EXIT_USAGE, "%s does not say where its node is; name the node with -H HOST, too", where);
}

/* export and import use the control plane for some records. Without any name, both ways lead to the local node. */
static bool
asks_control_first(const struct cli *cli)
{
	const char *where = getenv("SLIPRING_CONTROL");

	return cli->command->way == WAY_BOTH || (transfers(cli) && !cli->control_at && !(where && where[0]));
}

int
target_find_host(struct cli *cli)
{
	const int code = asks_control_first(cli) ? find_host_of_control(cli) : EXIT_OK;
	const char *on_card = NULL;

	if (code != EXIT_OK || cli->lacks_native)
		return code;
	find_host(cli);
	if (!find_local_node(cli, &on_card))
		return EXIT_UNREACHABLE;
	if (cli->lacks_native)
		return EXIT_OK;
	if (on_card)
		return explain_card(cli, on_card);
	return cli->host ? EXIT_OK : ask_for_host(cli);
}

/* The address that the node's control plane names, or NULL. */
static const char *
ask_for_resp(struct cli *cli, const char **scheme)
{
	json_t *sockets = ask_quietly(cli, "/sockets");
	const char *address = NULL;

	for (int try = 0; try < 4 && !address; try++) {
		address = service_address(cli, sockets, try % 2 ? "resp-tls" : "resp", try < 2);
		*scheme = address && try % 2 ? "rediss" : "redis";
	}
	json_decref(sockets);
	return address;
}

/* A port behind --host is the native one, so a node on another machine is assumed to have Redis' own. */
const char *
target_find_resp(struct cli *cli)
{
	const char *host = getenv("SLIPRING_HOST"), *where = getenv("SLIPRING_CONTROL");
	const char *scheme = "redis", *address = NULL;
	char *path = cli_alloc(cli, PATH_MAX), *url = cli_alloc(cli, PATH_MAX);

	target_choose_stand_in(cli);
	if (!cli->host && host && host[0])
		cli->host = host;
	if (cli->host && !cli_split_port(cli))
		return NULL;
	if (!cli->control_at && !cli->host && where && where[0])
		cli->control_at = where;
	if (cli->port && cli->port != SLIPRING_PORT) {
		cli_fail(cli, EXIT_USAGE, "that port is the native one, and this command needs the node's port for "
		    "Redis clients; name it with --node redis://HOST:PORT");
		return NULL;
	}
	if (!cli->control_at && !(cli->host && resolves(cli->host)) && control_find_socket(cli, path, PATH_MAX))
		cli->control_at = path;
	if (cli->control_at && cli->control_at[0] == '/' && !(cli->host && resolves(cli->host)))
		address = ask_for_resp(cli, &scheme);
	if (!address && !cli->host && resolves("n1"))
		cli->host = "n1";
	if (!address && !cli->host) {
		cli_fail(cli, EXIT_USAGE, "no node with a port for Redis clients was found on this machine: start "
		    "slipringd, or name one with --node redis://HOST:PORT");
		return NULL;
	}
	if (address)
		snprintf(url, PATH_MAX, "%s://%s", scheme, address);
	else
		snprintf(url, PATH_MAX, strchr(cli->host, ':') ? "redis://[%s]" : "redis://%s", cli->host);
	return url;
}
