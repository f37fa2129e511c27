#include "slipring/migrate/follower.h"

#include <stdio.h>
#include <stdlib.h>

#include "slipring/clock.h"

enum {
	FAILURES_MAX = 5,  /* a proxy may close the connection instead of refusing */
	READS_MAX = 16,    /* of one poll */
	UNREAD_MAX = 1 << 30,
	SILENCE_S = 90,    /* a primary sends something every 10 s */
	RETRY_MS = 500,
	ACKNOWLEDGE_MS = 250,
	LINE_SIZE = 400,
};

static struct view
unread(const struct conn *conn)
{
	const size_t len = conn->in.len - conn->read_at;

	return len > 0 ? view_of(conn->in.bytes + conn->read_at, len < UINT32_MAX ? (uint32_t)len : UINT32_MAX) :
	    view_text("");
}

static void
send_words(struct conn *conn, const char *first, const char *second, const char *third)
{
	buffer_add_command(&conn->out, (struct view[]){ view_text(first), view_text(second), view_text(third) }, 3);
	conn_flush(conn);
}

/* --- the handshake ---------------------------------------------------------------------------- */

static void
forbid(struct follower *follower, struct view error)
{
	conn_fail(&follower->conn, "%.*s", error.len < 200 ? (int)error.len : 200, (const char *)error.data);
	follower->state = FOLLOWER_FORBIDDEN;
}

/* With "eof" the primary need not write its snapshot to disk. The trailing blank is an empty list of what it has. */
static void
ask_to_follow(struct follower *follower)
{
	struct conn *conn = &follower->conn;
	struct token reply;
	char offset[24];

	if (!conn_open(conn, &follower->source->address, &follower->primary->place, NULL))
		return;
	follower->state = FOLLOWER_ASKING;
	follower->heard_ns = clock_ns();
	if (!conn_ask(conn, &reply, "REPLCONF capa eof capa psync2"))
		return;
	if (reply.kind == '-' && !server_asks_to_wait(&reply)) {
		forbid(follower, token_view(&reply));
		return;
	}
	snprintf(offset, sizeof offset, "%llu", (unsigned long long)follower->offset + 1);
	if (conn_ask(conn, &reply, "REPLCONF rdb-filter-only "))
		send_words(conn, "PSYNC", follower->id[0] ? follower->id : "?", follower->id[0] ? offset : "-1");
}

/* The primary sends line ends while it prepares. */
static bool
take_line(struct conn *conn, char line[LINE_SIZE])
{
	const uint8_t *end;
	struct view bytes;

	while ((bytes = unread(conn)).len > 0 && bytes.data[0] == '\n')
		conn->read_at++;
	end = memchr(bytes.data, '\r', bytes.len > 0 ? bytes.len - 1 : 0);
	if (!end)
		return false;
	snprintf(line, LINE_SIZE, "%.*s", (int)(end - bytes.data), (const char *)bytes.data);
	conn->read_at += (size_t)(end - bytes.data) + 2;
	return true;
}

static void
begin_following(struct follower *follower)
{
	follower->state = FOLLOWER_FOLLOWS;
	follower->has_followed = true;
	follower->mark = (struct resp_mark){ 0 };
	follower->acknowledged_ns = 0;
}

/* A new id means a failover. A value that was read from the former primary may have been lost in it. */
static void
take_answer(struct follower *follower, const char *line)
{
	const struct token reply = { '-', 0, (const uint8_t *)line + 1, strlen(line) - (line[0] != '\0') };
	const char *id = strchr(line, ' ');

	if (strncmp(line, "+FULLRESYNC ", 12) == 0 && strlen(id) > 1 + REPLICATION_ID_LEN) {
		follower->has_new_history |= follower->id[0] && memcmp(follower->id, id + 1, REPLICATION_ID_LEN) != 0;
		memcpy(follower->id, id + 1, REPLICATION_ID_LEN);
		follower->offset = strtoull(id + 1 + REPLICATION_ID_LEN, NULL, 10);
		follower->copied_offset = follower->database = 0;
		follower->state = FOLLOWER_AWAITS_SNAPSHOT;
	} else if (strncmp(line, "+CONTINUE", 9) == 0 && follower->id[0]) {
		if (id && strlen(id + 1) == REPLICATION_ID_LEN && strcmp(id + 1, follower->id) != 0) {
			memcpy(follower->id, id + 1, REPLICATION_ID_LEN);
			changes_want_all(follower->changes, "the source has a new primary");
		}
		begin_following(follower);
	} else if (line[0] == '-' && !server_asks_to_wait(&reply)) {
		forbid(follower, token_view(&reply));
	} else {
		if (line[0] == '-') /* a request to wait is no sign that PSYNC is forbidden */
			follower->failures = 0;
		conn_fail(&follower->conn, "%.200s", line);
	}
}

static void
take_snapshot_head(struct follower *follower, const char *line)
{
	const bool has_mark = strncmp(line, "$EOF:", 5) == 0;

	if (line[0] != '$' || (has_mark && strlen(line + 5) != REPLICATION_ID_LEN)) {
		conn_fail(&follower->conn, "%.200s", line);
		return;
	}
	snprintf(follower->end_mark, sizeof follower->end_mark, "%.40s", has_mark ? line + 5 : "");
	follower->snapshot_left = has_mark ? 0 : strtoull(line + 1, NULL, 10);
	follower->state = FOLLOWER_IN_SNAPSHOT;
}

static void
drop_snapshot(struct follower *follower)
{
	const struct view bytes = unread(&follower->conn);
	const uint8_t *mark = follower->end_mark[0] ? memmem(bytes.data, bytes.len, follower->end_mark,
	    REPLICATION_ID_LEN) : NULL;
	uint64_t len = bytes.len < follower->snapshot_left ? bytes.len : follower->snapshot_left;

	follower->snapshot_left -= len;
	if (mark)
		len = (uint64_t)(mark - bytes.data) + REPLICATION_ID_LEN;
	else if (follower->end_mark[0] && bytes.len > REPLICATION_ID_LEN) /* the rest may be the mark's beginning */
		len = bytes.len - REPLICATION_ID_LEN;
	follower->conn.read_at += len;
	if (follower->end_mark[0] ? !mark : follower->snapshot_left > 0)
		return;
	follower->changes->greetings.listening_ns = clock_ns();
	changes_want_all(follower->changes, follower->has_followed ?
	    "the source no longer has the changes since the connection broke" : "the source has a new primary");
	begin_following(follower);
}

/* --- commands --------------------------------------------------------------------------------- */

static void
take_commands(struct follower *follower, bool is_free)
{
	struct conn *conn = &follower->conn;
	struct resp_args args;
	struct resp_hole hole;
	enum resp_found found;

	while (unread(conn).len > 0 &&
	    (found = resp_read_on(unread(conn), RESP_FROM_TEXT, NULL, &args, &hole, &follower->mark)) != RESP_CUT) {
		follower->mark = (struct resp_mark){ 0 };
		if (found != RESP_WHOLE) {
			follower->id[0] = '\0';
			conn_fail(conn, "it has sent a command that cannot be read");
			return;
		}
		if (!changes_note(follower->changes, follower->source, follower->primary, &args, &follower->database,
		    is_free))
			return;
		conn->read_at += args.text.len;
		follower->offset += args.text.len;
	}
}

static void
take_input(struct follower *follower, bool is_free)
{
	char line[LINE_SIZE];

	if (follower->state == FOLLOWER_ASKING && take_line(&follower->conn, line))
		take_answer(follower, line);
	if (follower->state == FOLLOWER_AWAITS_SNAPSHOT && take_line(&follower->conn, line))
		take_snapshot_head(follower, line);
	if (follower->state == FOLLOWER_IN_SNAPSHOT)
		drop_snapshot(follower);
	if (follower->state == FOLLOWER_FOLLOWS)
		take_commands(follower, is_free);
}

static void
acknowledge(struct follower *follower, uint64_t now_ns)
{
	char offset[24];

	if (follower->state != FOLLOWER_FOLLOWS || now_ns < follower->acknowledged_ns + ACKNOWLEDGE_MS * NS_PER_MS)
		return;
	follower->acknowledged_ns = now_ns;
	snprintf(offset, sizeof offset, "%llu", (unsigned long long)follower->copied_offset);
	send_words(&follower->conn, "REPLCONF", "ACK", offset);
}

static void
part(struct follower *follower, uint64_t now_ns)
{
	if (follower->state == FOLLOWER_AWAITS_SNAPSHOT || follower->state == FOLLOWER_IN_SNAPSHOT)
		follower->id[0] = '\0'; /* the gap before its offset was not noted yet */
	if (follower->state == FOLLOWER_FOLLOWS)
		cli_warn("the source, %s: %s; connecting again", follower->primary->name, follower->conn.problem);
	follower->failures += follower->state != FOLLOWER_APART && !follower->has_followed;
	follower->state = follower->failures < FAILURES_MAX ? FOLLOWER_APART : FOLLOWER_FORBIDDEN;
	follower->retry_ns = now_ns + RETRY_MS * NS_PER_MS;
}

bool
follower_poll(struct follower *follower, bool is_free)
{
	const uint64_t now_ns = clock_ns();
	struct conn *conn = &follower->conn;
	bool has_news = false;
	size_t got = 1;

	if (follower->state == FOLLOWER_FORBIDDEN ||
	    (follower->state == FOLLOWER_APART && (!is_free || now_ns < follower->retry_ns)))
		return false;
	if (follower->state == FOLLOWER_APART)
		ask_to_follow(follower);
	for (uint32_t i = 0; conn->is_open && got > 0 && i < READS_MAX && (is_free || unread(conn).len < UNREAD_MAX) &&
	    conn_receive(conn, &got); i++) {
		has_news |= got > 0;
		take_input(follower, is_free);
	}
	if (has_news)
		follower->heard_ns = now_ns;
	if (conn->is_open && now_ns > follower->heard_ns + SILENCE_S * NS_PER_SEC)
		conn_fail(conn, "it has sent nothing for %d s", SILENCE_S);
	if (conn->is_open)
		acknowledge(follower, now_ns);
	if (!conn->is_open && follower->state != FOLLOWER_FORBIDDEN)
		part(follower, now_ns);
	return has_news;
}
