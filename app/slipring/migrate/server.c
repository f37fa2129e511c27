#include "slipring/migrate/server.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "slipring/clock.h"

enum { PATIENCE_S = 60, COMPLAINT_S = 2, PAUSE_MS = 100 };
enum { FIGURES_MS = 120 }; /* a node renews those of INFO every 100 ms */

bool
server_info(struct server *server, struct server_node *node, const char *section, struct view *info)
{
	struct token reply;

	if (!server_connect(server, node) || !conn_ask(&node->conn, &reply, "INFO %s", section))
		return false;
	*info = token_view(&reply);
	return reply.kind == '$' || conn_fail(&node->conn, "%.*s", TOKEN_TEXT(&reply));
}

static void
find_peers(struct server *server)
{
	struct view info, row;
	uint64_t position;

	if (server->is_slipring && !server->is_cluster && server_info(server, server->guide, "peers", &info))
		while (info_next_row(&info, "peer", &position, &row))
			server_node_at(server, row_value(row, "ip"), (uint16_t)row_number(row, "port"));
}

/*
 * Other nodes evict too, although one node takes all commands. This machine may have no way to those, so one that has
 * not answered at the beginning is not asked again.
 */
void
server_begin_evictions(struct server *server)
{
	struct view info;

	find_peers(server);
	for (uint32_t i = 0; i < server->node_count; i++) {
		struct server_node *node = server->nodes[i];

		node->is_mute = !server_info(server, node, "stats", &info);
		node->evicted = node->is_mute ? 0 : info_number(info, "evicted_keys");
	}
}

uint64_t
server_count_evictions(struct server *server, bool waits)
{
	struct view info;
	uint64_t sum = 0;

	if (waits)
		poll(NULL, 0, FIGURES_MS);
	for (uint32_t i = 0; i < server->node_count; i++) {
		struct server_node *node = server->nodes[i];

		if (node->is_mute && !node->is_primary)
			continue;
		node->is_mute = !server_info(server, node, "stats", &info);
		if (!node->is_mute && info_number(info, "evicted_keys") > node->evicted)
			sum += info_number(info, "evicted_keys") - node->evicted;
	}
	return sum;
}

int
server_require_all_keys(const struct server *server)
{
	return !server->hides_keys || server->cli->own_keys ? EXIT_OK : cli_fail(server->cli, EXIT_REFUSED, "%s, %s, "
	    "shows this user only a part of its keys. Use a user with %%R~*, or ask for that part with --own-keys",
	    server->role, server->guide->name);
}

/* --- nodes ------------------------------------------------------------------------------------ */

struct server_node *
server_node_at(struct server *server, struct view host, uint16_t port)
{
	struct server_node *node;

	for (uint32_t i = 0; i < server->node_count; i++)
		if (server->nodes[i]->place.port == port && view_equal(view_text(server->nodes[i]->place.host), host))
			return server->nodes[i];
	if (server->node_count == SERVER_NODES_MAX || host.len >= HOST_SIZE)
		return server->guide;
	node = server->nodes[server->node_count++] = must_allocate(1, sizeof *node);
	memcpy(node->place.host, host.data, host.len);
	node->place.port = port;
	cli_print_place(node->name, sizeof node->name, node->place.host, port);
	return node;
}

bool
server_connect(struct server *server, struct server_node *node)
{
	char run_id[RUN_ID_SIZE];
	struct token info;
	struct view id;
	bool has_restarted;

	if (node->conn.is_open)
		return true;
	node->database = 0;
	if (!conn_open(&node->conn, &server->address, &node->place, &server->chore) ||
	    (server->address.is_source && !conn_ask(&node->conn, &info, "CLIENT NO-TOUCH ON")) ||
	    !conn_ask(&node->conn, &info, "INFO server"))
		return false;
	id = info_value(token_view(&info), "run_id");
	if (server->restart_problem && server_asks_to_wait(&info)) /* a restart would go unnoticed */
		return conn_fail(&node->conn, "%.*s", TOKEN_TEXT(&info));
	if (!id.data) /* INFO is forbidden, or must wait */
		return true;
	snprintf(run_id, sizeof run_id, "%.*s", (int)id.len, (const char *)id.data);
	has_restarted = node->run_id[0] && strcmp(run_id, node->run_id) != 0;
	if (has_restarted && node->is_primary && server->restart_problem) {
		node->conn.is_refused = true;
		return conn_fail(&node->conn, "%s", server->restart_problem);
	}
	server->upsets += has_restarted;
	memcpy(node->run_id, run_id, sizeof run_id);
	return true;
}

bool
server_select(struct server *server, struct server_node *node, uint64_t database, struct token *reply)
{
	*reply = (struct token){ 0 };
	if (!server_connect(server, node))
		return false;
	if (node->database == database)
		return true;
	if (!conn_ask(&node->conn, reply, "SELECT %llu", (unsigned long long)database))
		return false;
	if (reply->kind != '-')
		node->database = database;
	return true;
}

/* --- slots ------------------------------------------------------------------------------------ */

/* Reads a node of CLUSTER SLOTS. Returns NULL after a failure. An empty or unknown host is that of the guide. */
static struct server_node *
read_node(struct server *server, struct conn *conn)
{
	struct token head, token;
	char host[HOST_SIZE];

	if (!conn_next(conn, &head) || head.kind != '*' || head.number < 2 || !conn_next(conn, &token))
		return NULL;
	if (token.kind == '$' && token.len > 0 && token.len < sizeof host && token.bytes[0] != '?')
		snprintf(host, sizeof host, "%.*s", TOKEN_TEXT(&token));
	else
		memcpy(host, server->guide->place.host, sizeof host);
	head.number -= 2;
	if (!conn_next(conn, &token) || token.kind != ':' || !conn_skip(conn, &head))
		return NULL;
	return server_node_at(server, view_text(host), (uint16_t)token.number);
}

/* Also of a server that is no cluster, whose other nodes are then spare guides. */
static bool
read_slots(struct server *server, struct conn *conn, int64_t ranges)
{
	for (struct token range, first, last; ranges > 0; ranges--) {
		struct server_node *primary;

		if (!conn_next(conn, &range) || range.kind != '*' || range.number < 3 || !conn_next(conn, &first) ||
		    !conn_next(conn, &last) || first.number < 0 || last.number >= SLOT_COUNT ||
		    !(primary = read_node(server, conn)))
			return false;
		for (int64_t i = 3; i < range.number; i++)
			if (!read_node(server, conn))
				return false;
		for (int64_t slot = first.number; server->is_cluster && slot <= last.number; slot++)
			server->of_slot[slot] = primary;
	}
	return true;
}

static void
note_layout(struct server *server)
{
	for (uint32_t i = 0; i < server->node_count; i++)
		server->nodes[i]->is_primary = false;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		if (!server->of_slot[slot] || !server->is_cluster)
			server->of_slot[slot] = server->guide;
		server->of_slot[slot]->is_primary = true;
	}
	server->layout = XXH3_64bits(server->of_slot, sizeof server->of_slot);
}

/* A server that does not say whether it is a cluster, or which nodes it has, would be copied only in part. */
static bool
fail_question(struct conn *conn, const char *command, const struct token *reply)
{
	conn->is_refused = !server_asks_to_wait(reply);
	return conn_fail(conn, "%s is needed, and it says: %.*s", command, TOKEN_TEXT(reply));
}

static bool
ask_guide(struct server *server)
{
	struct conn *conn = &server->guide->conn;
	struct token reply;
	uint64_t epoch;

	if (!server_connect(server, server->guide) || !conn_ask(conn, &reply, "INFO"))
		return false;
	if (reply.kind == '-')
		return fail_question(conn, "INFO", &reply);
	if (info_value(token_view(&reply), "sentinel_masters").data)
		return conn_fail(conn, "it is a Sentinel, which has no keys");
	server->is_cluster = info_number(token_view(&reply), "cluster_enabled") == 1;
	server->is_slipring = info_value(token_view(&reply), "slipring_version").data;
	server->hides_keys = info_says(token_view(&reply), "slipring_hides_keys", "1");
	server->alias = info_number(token_view(&reply), "slipring_database_alias");
	epoch = info_number(token_view(&reply), "slipring_epoch");
	server->upsets += epoch != server->epoch;
	server->epoch = epoch;
	if (!conn_ask(conn, &reply, "CLUSTER SLOTS"))
		return false;
	if (server->is_cluster && reply.kind != '*')
		return fail_question(conn, "CLUSTER SLOTS", &reply);
	if (reply.kind == '*' && !read_slots(server, conn, reply.number))
		return conn->is_open && conn_fail(conn, "its reply to CLUSTER SLOTS is malformed");
	note_layout(server);
	return true;
}

static bool
ask_sentinels_primary(struct server *server)
{
	const struct place *primary = &server->sentinel->primary;

	sentinel_ask(server->sentinel, &server->chore);
	if (!server->guide || !place_equal(&server->guide->place, primary))
		cli_warn("the Sentinel names %s as the primary", place_shown(primary));
	server->guide = server_node_at(server, view_text(primary->host), primary->port);
	return ask_guide(server);
}

bool
server_refresh(struct server *server)
{
	struct server_node *former = server->guide;

	if (server->sentinel)
		return ask_sentinels_primary(server);
	if (ask_guide(server))
		return true;
	for (uint32_t i = 0; i < server->node_count; i++) {
		server->guide = server->nodes[i];
		if (server->guide != former && ask_guide(server))
			return true;
	}
	server->guide = former;
	return false;
}

int
server_open(struct server *server, struct cli *cli, const char *role, const struct address *address)
{
	server->cli = cli;
	server->role = role;
	server->address = *address;
	for (uint32_t i = 0; !server->sentinel && i < address->seed_count; i++)
		server_node_at(server, view_text(address->seeds[i].host), address->seeds[i].port);
	server->guide = server->nodes[0];
	if (!server_refresh(server))
		return cli_fail(cli, server->guide->conn.is_refused ? EXIT_REFUSED : EXIT_UNREACHABLE, "%s, %s: %s",
		    role, server->guide->name, server->guide->conn.problem);
	server->upsets = 0;
	return EXIT_OK;
}

void
server_close(struct server *server)
{
	for (uint32_t i = 0; i < server->node_count; i++) {
		conn_close(&server->nodes[i]->conn);
		free(server->nodes[i]);
	}
	server->node_count = 0;
	if (server->sentinel)
		conn_close(&server->sentinel->conn);
}

/* --- failures --------------------------------------------------------------------------------- */

bool
server_asks_to_wait(const struct token *reply)
{
	static const char *const prefixes[] = { "TRYAGAIN", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "NOREPLICAS",
		"BUSY ", "NOMASTERLINK", "ERR unavailable", "ERR the key's owner did not answer" };

	for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++)
		if (token_is_error(reply, prefixes[i]))
			return true;
	return false;
}

int
server_recover(struct server *server, const struct server_node *node, const char *problem)
{
	const uint64_t now_ns = clock_ns();

	if (server->failing_since_ns == 0)
		server->failing_since_ns = now_ns;
	if (node->conn.is_refused || (interrupted() && now_ns > server->failing_since_ns + COMPLAINT_S * NS_PER_SEC) ||
	    (!server->waits_for_ever && now_ns > server->failing_since_ns + PATIENCE_S * NS_PER_SEC))
		return cli_fail(server->cli, node->conn.is_refused ? EXIT_REFUSED : EXIT_UNREACHABLE, "%s, %s: %s",
		    server->role, node->name, problem);
	if (!server->has_complained && now_ns > server->failing_since_ns + COMPLAINT_S * NS_PER_SEC) {
		cli_warn("%s, %s: %s; trying again", server->role, node->name, problem);
		server->has_complained = true;
	}
	poll(NULL, 0, PAUSE_MS);
	if (server->chore.run)
		server->chore.run(server->chore.context);
	server_refresh(server);
	return EXIT_OK;
}

void
server_works(struct server *server)
{
	if (server->has_complained)
		cli_warn("%s works again", server->role);
	server->has_complained = false;
	server->failing_since_ns = 0;
}
