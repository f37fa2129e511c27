#include "slipring/migrate/scan.h"

#include <stdio.h>

enum { PAGE_KEYS = 1000, RETRY = -1 };

void
scan_begin(struct scan *scan, struct server *server)
{
	*scan = (struct scan){ server, .page = scan->page, .layout = server->layout, .upsets = server->upsets };
	scan->page.len = 0;
}

void
scan_free(struct scan *scan)
{
	buffer_free(&scan->page);
}

/* INFO of a Slipring counts only the keys that the node leads. */
static bool
count_by_dbsize(struct server *server, struct server_node *node, struct key_counts *counts)
{
	struct token reply;

	for (uint32_t database = 0; database < DATABASE_COUNT; database++) {
		if (!server_covers(server, database) || (database != 0 && database == server->alias))
			continue;
		if (!server_select(server, node, database, &reply))
			return false;
		if (token_is_error(&reply, "ERR DB index"))
			continue;
		if (reply.kind == '-' || !conn_ask(&node->conn, &reply, "DBSIZE") || reply.kind != ':')
			return false;
		counts->of_database[database] = (uint64_t)reply.number;
		counts->total += (uint64_t)reply.number;
	}
	return true;
}

static bool
count_by_info(struct server *server, struct server_node *node, struct key_counts *counts)
{
	uint64_t database, stale_percent;
	struct view info, row;

	if (!server_info(server, node, "stats", &info))
		return false;
	stale_percent = 1 + 2 * info_number(info, "expired_stale_perc"); /* that figure is a moving average */
	if (!server_info(server, node, "keyspace", &info))
		return false;
	while (info_next_row(&info, "db", &database, &row)) {
		if (!server_covers(server, database))
			continue;
		counts->of_database[database < DATABASE_COUNT ? database : DATABASE_COUNT] += row_number(row, "keys");
		counts->total += row_number(row, "keys");
		counts->stale_max += row_number(row, "expires") * stale_percent / 100;
	}
	return true;
}

bool
scan_count(struct server *server, struct key_counts *counts)
{
	bool is_whole = true;

	*counts = (struct key_counts){ 0 };
	if (server->is_slipring && !server->is_cluster)
		return count_by_dbsize(server, server->of_slot[0], counts);
	for (uint32_t i = 0; i < server->node_count; i++)
		is_whole &= !server->nodes[i]->is_primary || count_by_info(server, server->nodes[i], counts);
	return is_whole;
}

uint64_t
scan_estimate(struct server *server)
{
	struct key_counts counts;

	scan_count(server, &counts);
	return counts.total;
}

/*
 * Goes on to the node's next database, or to the next node. INFO of a Slipring counts only the keys that the node
 * leads, but its SCAN may cover the cluster. So all its databases are tried.
 */
static bool
choose_database(struct scan *scan, struct server_node *node)
{
	uint64_t next = scan->server->is_slipring && scan->database + 1 < DATABASE_COUNT ? scan->database + 1 : 0;
	struct view info, row;
	uint64_t database;

	if (scan->has_begun_node && next == 0) {
		if (!server_info(scan->server, node, "keyspace", &info))
			return false;
		while (info_next_row(&info, "db", &database, &row))
			if (database > scan->database && (next == 0 || database < next))
				next = database;
	}
	if (scan->has_begun_node && next == 0) {
		scan->node++;
		scan->has_begun_node = false;
		return true;
	}
	scan->database = scan->has_begun_node ? next : 0;
	scan->has_begun_node = true;
	if (server_covers(scan->server, scan->database))
		strcpy(scan->cursor, "0");
	return true;
}

static bool
read_page(struct scan *scan, struct conn *conn)
{
	struct token token, keys;
	char cursor[sizeof scan->cursor];

	if (!conn_next(conn, &token) || token.kind != '$' || token.len == 0 || token.len >= sizeof cursor)
		return false;
	snprintf(cursor, sizeof cursor, "%.*s", TOKEN_TEXT(&token));
	if (!conn_next(conn, &keys) || keys.kind != '*')
		return false;
	for (; keys.number > 0; keys.number--) {
		if (!conn_next(conn, &token) || token.kind != '$' || token.len > UINT32_MAX)
			return false;
		buffer_add(&scan->page, &(uint32_t){ (uint32_t)token.len }, sizeof(uint32_t));
		buffer_add(&scan->page, token.bytes, token.len);
	}
	memcpy(scan->cursor, strcmp(cursor, "0") == 0 ? (char[sizeof cursor]){ 0 } : cursor, sizeof cursor);
	return true;
}

/* Returns RETRY after a failure of the connection. */
static int
ask_for_page(struct scan *scan, struct server_node *node)
{
	struct server *server = scan->server;
	struct token reply;

	if (!server_select(server, node, scan->database, &reply))
		return RETRY;
	/* It lacks the database, or would list database 0 again. Any other refusal may hide keys. */
	if (server->is_slipring && (token_is_error(&reply, "ERR DB index") ||
	    (server->cli->own_keys && token_is_denial(&reply)) ||
	    (scan->database != 0 && scan->database == server->alias))) {
		scan->cursor[0] = '\0';
		return EXIT_OK;
	}
	if (reply.kind != '-' && !conn_ask(&node->conn, &reply, "SCAN %s COUNT %d", scan->cursor, PAGE_KEYS))
		return RETRY;
	if (reply.kind == '*' && reply.number == 2 && read_page(scan, &node->conn))
		return EXIT_OK;
	if (reply.kind == '-' && !server_asks_to_wait(&reply) && strcmp(scan->cursor, "0") == 0)
		return cli_fail(server->cli, EXIT_REFUSED, "%s, %s, does not list the keys of database %llu: %.*s",
		    server->role, node->name, (unsigned long long)scan->database, TOKEN_TEXT(&reply));
	if (reply.kind == '-' && !server_asks_to_wait(&reply)) /* the cursor is from before a change of slots */
		scan_begin(scan, server);
	if (reply.kind == '-')
		conn_fail(&node->conn, "%.*s", TOKEN_TEXT(&reply));
	else if (node->conn.is_open)
		conn_fail(&node->conn, "its reply to SCAN is malformed");
	return RETRY;
}

static bool
is_outdated(const struct scan *scan)
{
	return scan->layout != scan->server->layout || scan->upsets != scan->server->upsets;
}

int
scan_next_page(struct scan *scan)
{
	struct server *server = scan->server;
	struct server_node *node;
	int code;

	scan->page.len = scan->page_at = 0;
	while (scan->node < server->node_count && !server->nodes[scan->node]->is_primary)
		scan->node++;
	if (scan->node == server->node_count) {
		if (!server_refresh(server))
			return server_recover(server, server->guide, server->guide->conn.problem);
		scan->has_ended = true;
		if (is_outdated(scan))
			scan_begin(scan, server);
		return EXIT_OK;
	}
	node = server->nodes[scan->node];
	code = scan->cursor[0] ? ask_for_page(scan, node) : choose_database(scan, node) ? EXIT_OK : RETRY;
	if (code == EXIT_OK && node->conn.is_open)
		server_works(server);
	if (code != RETRY)
		return code;
	scan->page.len = 0;
	code = server_recover(server, node, node->conn.problem);
	if (is_outdated(scan))
		scan_begin(scan, server);
	return code;
}

void
scan_leave_database(struct scan *scan)
{
	scan->cursor[0] = '\0';
}

bool
scan_next_key(struct scan *scan, struct view *key)
{
	const uint8_t *at;

	if (scan->page_at == scan->page.len)
		return false;
	at = scan->page.bytes + scan->page_at;
	*key = view_of(at + sizeof(uint32_t), load_le32(at));
	scan->page_at += sizeof(uint32_t) + key->len;
	return true;
}
