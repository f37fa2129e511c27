#include "slipring/migrate/sentinel.h"

#include <stdio.h>
#include <stdlib.h>

#include "slipring/migrate/info.h"

#define PASSWORD_VARIABLE "SLIPRING_SENTINEL_PASSWORD"

enum { PATIENCE_S = 5 };

static bool
connect_to_seed(struct sentinel *sentinel, const struct chore *chore)
{
	sentinel->conn.chore = chore;
	return sentinel->conn.is_open ||
	    conn_open(&sentinel->conn, &sentinel->address, &sentinel->address.seeds[sentinel->seed], chore);
}

/* --- asking ----------------------------------------------------------------------------------- */

/* Unlike the other commands, this one names the new primary as soon as clients are sent there. */
static bool
ask_for_primary(struct sentinel *sentinel, struct place *primary)
{
	struct conn *conn = &sentinel->conn;
	char host[HOST_SIZE];
	struct token reply;

	if (!conn_ask(conn, &reply, "SENTINEL GET-MASTER-ADDR-BY-NAME %s", sentinel->master))
		return false;
	if (reply.kind == '-')
		return conn_fail(conn, "%.*s", TOKEN_TEXT(&reply));
	if (reply.kind != '*' || reply.number != 2)
		return conn_fail(conn, "it watches no primary named \"%s\"", sentinel->master);
	if (!conn_next(conn, &reply))
		return false;
	snprintf(host, sizeof host, "%.*s", reply.len < HOST_SIZE ? (int)reply.len : 0, (const char *)reply.bytes);
	return conn_next(conn, &reply) &&
	    (place_set(primary, view_text(host), token_view(&reply)) || conn_fail(conn, "its reply is malformed"));
}

/* Any flag beside "master" means trouble: s_down, o_down, disconnected or failover_in_progress. */
static bool
ask_for_flags(struct sentinel *sentinel)
{
	struct conn *conn = &sentinel->conn;
	struct token reply, token;
	bool are_next = false;

	if (!conn_ask(conn, &reply, "SENTINEL MASTER %s", sentinel->master))
		return false;
	if (reply.kind != '*')
		return conn_fail(conn, "%.*s", TOKEN_TEXT(&reply));
	for (int64_t i = 0; i < reply.number && conn_next(conn, &token); i++) {
		if (are_next && !view_equal(token_view(&token), view_text("master")))
			return conn_fail(conn, "its primary has the flags %.*s", TOKEN_TEXT(&token));
		are_next = i % 2 == 0 && view_equal(token_view(&token), view_text("flags"));
	}
	return conn->is_open;
}

/* A Sentinel that is cut off from the majority does not learn of a failover. */
static bool
ask_for_quorum(struct sentinel *sentinel)
{
	struct token reply;

	if (!conn_ask(&sentinel->conn, &reply, "SENTINEL CKQUORUM %s", sentinel->master))
		return false;
	if (token_is_denial(&reply) && !sentinel->has_warned)
		cli_warn("the Sentinel's quorum is not checked, because it says: %.*s", TOKEN_TEXT(&reply));
	sentinel->has_warned |= token_is_denial(&reply);
	return reply.kind != '-' || token_is_denial(&reply) || conn_fail(&sentinel->conn, "%.*s", TOKEN_TEXT(&reply));
}

/* While no Sentinel is sure, the first one that answers decides, so that the primary does not go back and forth. */
void
sentinel_ask(struct sentinel *sentinel, const struct chore *chore)
{
	const uint32_t count = sentinel->address.seed_count;
	bool is_named = false;

	for (uint32_t i = 0; i < count; i++) {
		struct place primary = { 0 };
		const bool answers = connect_to_seed(sentinel, chore) && ask_for_primary(sentinel, &primary);

		if (answers && ask_for_flags(sentinel) && ask_for_quorum(sentinel)) {
			sentinel->primary = primary;
			sentinel->doubt[0] = '\0';
			return;
		}
		if (!is_named)
			snprintf(sentinel->doubt, DOUBT_SIZE, "the Sentinel %s: %s",
			    place_shown(&sentinel->address.seeds[sentinel->seed]), sentinel->conn.problem);
		if (answers && !is_named)
			sentinel->primary = primary;
		is_named |= answers;
		sentinel->seed = (sentinel->seed + 1) % count;
	}
}

/* --- finding ---------------------------------------------------------------------------------- */

/* A Sentinel may share the primary's login, or have a password of its own, or none. */
static bool
log_in(struct sentinel *sentinel, const struct address *address)
{
	const char *password = getenv(PASSWORD_VARIABLE);

	sentinel->address = *address;
	if (connect_to_seed(sentinel, NULL) || !sentinel->conn.is_refused)
		return sentinel->conn.is_open;
	sentinel->address.variable = PASSWORD_VARIABLE;
	sentinel->address.user = NULL;
	sentinel->address.password = password && *password ? password : NULL;
	return connect_to_seed(sentinel, NULL);
}

static int
choose_master(struct sentinel *sentinel, const struct cli *cli, struct view info)
{
	char names[400] = "";
	uint32_t matches = 0;
	uint64_t number;

	for (struct view row; info_next_row(&info, "master", &number, &row);) {
		const struct view name = row_value(row, "name");
		const size_t len = strlen(names);

		if (name.len == 0)
			continue;
		snprintf(names + len, sizeof names - len, "%s%.*s", len > 0 ? ", " : "", (int)name.len,
		    (const char *)name.data);
		if (!cli->sentinel_master || view_equal(name, view_text(cli->sentinel_master))) {
			snprintf(sentinel->master, MASTER_NAME_SIZE, "%.*s", (int)name.len, (const char *)name.data);
			matches++;
		}
	}
	return matches == 1 ? EXIT_OK : cli_fail(cli, EXIT_USAGE, "the source is a Sentinel. Give --sentinel-master "
	    "with one of the primaries that it watches: %s", names[0] ? names : "none");
}

int
sentinel_find(struct cli *cli, const struct address *address, struct sentinel **found)
{
	struct sentinel *sentinel = cli_alloc(cli, sizeof *sentinel);
	struct token info;
	int code;

	sentinel->conn.patience_s = PATIENCE_S;
	while (sentinel->seed < address->seed_count && !log_in(sentinel, address))
		sentinel->seed++;
	if (!conn_ask(&sentinel->conn, &info, "INFO") || !info_value(token_view(&info), "sentinel_masters").data) {
		conn_close(&sentinel->conn);
		return EXIT_OK;
	}
	*found = sentinel;
	code = choose_master(sentinel, cli, token_view(&info));
	if (code != EXIT_OK)
		return code;
	sentinel_ask(sentinel, NULL);
	return sentinel->primary.port != 0 ? EXIT_OK : cli_fail(cli, EXIT_REFUSED, "%s", sentinel->doubt);
}
