#include "slipring/migrate/source.h"

#include <poll.h>
#include <stdio.h>

#include "slipring/migrate/standing.h"

enum { PAUSE_MS = 100 };

int
source_open(struct server *source, struct cli *cli, const char *url)
{
	struct address address;
	int code;

	if (!address_parse(cli, url, "REDISCLI_AUTH", &address))
		return EXIT_USAGE;
	if ((cli->sni || cli->insecure) && !address.uses_tls)
		return cli_fail(cli, EXIT_USAGE, "--sni and --insecure are for a source with rediss://");
	if (cli->insecure)
		cli_warn("--insecure: the source's certificate is not verified. Anyone on the network path can pose as "
		    "the source, and gets its password");
	else if (cli->sni)
		cli_warn("--sni: any server with a certificate for %s is accepted as the source", cli->sni);
	address.is_source = true;
	address.tls_name = cli->sni;
	address.trusts_anyone = cli->insecure;
	code = sentinel_find(cli, &address, &source->sentinel);
	if (code == EXIT_OK)
		code = server_open(source, cli, "the source", &address);
	if (code == EXIT_OK && cli->sentinel_master && !source->sentinel)
		return cli_fail(cli, EXIT_USAGE, "--sentinel-master: the source, %s, is no Sentinel",
		    source->guide->name);
	return code == EXIT_OK ? server_require_all_keys(source) : code;
}

/* --- warnings --------------------------------------------------------------------------------- */

/* Each connection has tried CLIENT NO-TOUCH already, which came with Redis 7.2. */
static void
warn_of_touching(struct server *source, struct server_node *node)
{
	struct view info, policy;
	struct token reply;
	bool matters;

	if (!server_info(source, node, "memory", &info))
		return;
	policy = info_value(info, "maxmemory_policy");
	info_split(&policy, '-');
	matters = view_equal(policy, view_text("lru")) || view_equal(policy, view_text("lfu"));
	if (conn_ask(&node->conn, &reply, "CLIENT NO-TOUCH ON") && reply.kind == '-' &&
	    (matters || token_is_error(&reply, "NOPERM")))
		cli_warn("the source refuses CLIENT NO-TOUCH (%.*s). So it counts each copied key as used%s",
		    TOKEN_TEXT(&reply), matters ? ", and may evict hot keys when it is full" : "");
}

void
source_warn(struct server *source)
{
	struct server_node *node = source->guide;
	struct place primary;
	struct view info;

	warn_of_touching(source, node);
	if (source->cli->verify || !server_info(source, source->of_slot[0], "replication", &info))
		return;
	if (info_value(info, "min_slaves_good_slaves").data)
		cli_warn("the source has min-replicas-to-write, and counts a migration as a replica. So it accepts "
		    "writes with one real replica fewer");
	if (place_set(&primary, info_value(info, "master_host"), info_value(info, "master_port")))
		cli_warn("the source is a replica of %s. A switch waits up to 10 s longer than from the primary%s",
		    place_shown(&primary), info_says(info, "slave_read_only", "0") ?
		    ". Writes that clients send to the replica itself cannot be followed" : "");
}

/* --- functions -------------------------------------------------------------------------------- */

/* Each library is a list of names and values that begins with library_name. */
static int
read_libraries(struct conn *conn, int64_t count, library_handler *handle, void *context)
{
	struct token fields, name;
	int code = EXIT_OK;
	char what[400];

	for (; count > 0 && conn_next(conn, &fields); count--) {
		if (fields.kind != '*' || fields.number < 2)
			conn_fail(conn, "its reply to FUNCTION LIST is malformed");
		if (!conn_skip(conn, &(struct token){ .kind = '*', .number = 1 }) || !conn_next(conn, &name))
			break;
		snprintf(what, sizeof what, "the library \"%.*s\"", TOKEN_TEXT(&name));
		code = code == EXIT_OK ? handle(context, what) : code;
		fields.number -= 2;
		conn_skip(conn, &fields);
	}
	return code;
}

/* INFO tells the number to a user who may not list the names. A failure closes the connection. */
static int
list_libraries_of(struct server *source, struct server_node *node, library_handler *handle, void *context)
{
	struct token reply;
	struct view info;
	uint64_t count;
	char what[400];

	if (!server_info(source, node, "memory", &info) || info_says(info, "number_of_libraries", "0"))
		return EXIT_OK;
	count = info_number(info, "number_of_libraries");
	if (!conn_ask(&node->conn, &reply, "FUNCTION LIST"))
		return EXIT_OK;
	if (reply.kind == '*')
		return read_libraries(&node->conn, reply.number, handle, context);
	if (server_asks_to_wait(&reply)) {
		conn_fail(&node->conn, "%.*s", TOKEN_TEXT(&reply));
	} else if (count > 0) {
		snprintf(what, sizeof what, "the source's functions (libraries: %llu; FUNCTION LIST is denied: %.*s)",
		    (unsigned long long)count, TOKEN_TEXT(&reply));
		return handle(context, what);
	} else if (!token_is_error(&reply, "ERR unknown")) {
		cli_warn("the source is not checked for functions, because it says: %.*s", TOKEN_TEXT(&reply));
	}
	return EXIT_OK;
}

int
source_list_libraries(struct server *source, library_handler *handle, void *context)
{
	int code = EXIT_OK;

	for (uint32_t i = 0; code == EXIT_OK && !source->is_slipring && i < source->node_count; i++) {
		struct server_node *node = source->nodes[i];

		while (code == EXIT_OK && node->is_primary &&
		    (code = list_libraries_of(source, node, handle, context)) == EXIT_OK && !node->conn.is_open)
			code = server_recover(source, node, node->conn.problem);
	}
	if (code == EXIT_OK)
		server_works(source);
	return code;
}

/* --- a source that is not followed ------------------------------------------------------------ */

static int
require_current_node(struct server *source, struct server_node *node, bool waits)
{
	struct standing standing = { 0 };

	for (uint32_t round = 0; standing_update(&standing, source, node) && !standing.doubt[0]; round++) {
		if (standing.current_ns != 0 || !waits)
			return EXIT_OK;
		if (interrupted())
			return cli_fail(source->cli, EXIT_INTERRUPTED, "interrupted");
		if (round == 0)
			cli_warn("waiting until the source hears from its primary, %s", place_shown(&standing.primary));
		poll(NULL, 0, PAUSE_MS);
	}
	return cli_fail(source->cli, node->conn.is_open ? EXIT_REFUSED : EXIT_UNREACHABLE, "%s", standing.doubt);
}

int
source_require_current(struct server *source, bool waits)
{
	const struct server_node *former = source->guide;
	int code = EXIT_OK;

	server_refresh(source);
	if (source->sentinel && (source->sentinel->doubt[0] || source->guide != former))
		return cli_fail(source->cli, EXIT_REFUSED, "%s. Try again later",
		    source->guide != former ? "the source has failed over" : source->sentinel->doubt);
	for (uint32_t i = 0; code == EXIT_OK && i < source->node_count; i++)
		if (source->nodes[i]->is_primary)
			code = require_current_node(source, source->nodes[i], waits);
	return code;
}
