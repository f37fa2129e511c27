#include "slipring/migrate/changes.h"

#include <stdio.h>

#include "proto/resp/keys.h"
#include "slipring/clock.h"

enum { ALL_DATABASES = (1 << DATABASE_COUNT) - 1 };

struct replicated {
	struct changes_to_copy *changes;
	struct server *source;
	struct server_node *primary;
	const struct resp_args *args;
	uint64_t database, now_ns;
	bool is_write;
};

void
changes_want_all(struct changes_to_copy *changes, const char *removal)
{
	changes->wanted = (struct wanted_scan){ true, ALL_DATABASES, changes->wanted.slots };
	memset(&changes->wanted.slots, 0xff, sizeof changes->wanted.slots);
	changes->removal = removal;
	changes->written_ns = clock_ns();
	changes->has_script = false;
}

static bool
is_one_of(struct view name, const char *const *words)
{
	while (*words && !resp_is(name, *words))
		words++;
	return *words;
}

static void
note_flush(const struct replicated *command, uint32_t databases)
{
	struct wanted_scan *wanted = &command->changes->wanted;

	if (command->source->cli->has_one_database)
		databases &= 1u << command->source->cli->database;
	if (databases == 0)
		return;
	command->changes->written_ns = command->now_ns;
	wanted->target_databases |= databases;
	for (uint16_t slot = 0; slot < (uint16_t)SLOT_COUNT; slot++)
		if (!command->source->is_cluster || command->source->of_slot[slot] == command->primary)
			slot_set_add(&wanted->slots, slot);
	command->changes->removal = "the source was flushed";
}

static void
mark(const struct replicated *command, uint64_t database, struct view key)
{
	if (!server_covers(command->source, database))
		return;
	backlog_mark(&command->changes->backlog, database, key, command->now_ns);
	if (command->is_write)
		command->changes->written_ns = command->now_ns;
	else
		command->changes->deleted_ns = command->now_ns;
}

static void
mark_in(const struct replicated *command, struct view number, struct view key)
{
	int64_t database;

	if (resp_number(number, &database) && database >= 0)
		mark(command, (uint64_t)database, key);
}

/* Unlike resp_keys_next(), this also takes names that a node cannot have. */
static void
mark_known_keys(const struct replicated *command, const struct resp_command *known)
{
	const struct resp_args *args = command->args;
	struct resp_keys keys = resp_keys_of(known, args);
	const struct resp_key_places *places = &keys.places;
	struct view key;

	for (uint32_t i = places->first; i < places->end && resp_walk_next(&keys.walk, &key); i++)
		if (i != places->numkeys && (i - places->first) % places->step == 0)
			mark(command, command->database, key);
	if (known->verb == RESP_MOVE)
		mark_in(command, args->at[2], args->at[1]);
	for (uint32_t i = 3; known->verb == RESP_COPY && i + 1 < args->held; i++)
		if (resp_is(args->at[i], "db"))
			mark_in(command, args->at[i + 1], args->at[2]);
}

/* For a command of a module, or of a later version. One without keys, such as SWAPDB, may have changed any. */
static bool
ask_for_keys(const struct replicated *command)
{
	static const char question[] = "$7\r\nCOMMAND\r\n$7\r\nGETKEYS\r\n";
	const struct view text = command->args->text;
	const uint8_t *first = (const uint8_t *)memchr(text.data, '\n', text.len) + 1;
	struct conn *conn = &command->primary->conn;
	struct token reply, key;
	char head[24];

	if (!server_connect(command->source, command->primary))
		return false;
	buffer_add(&conn->out, head, (size_t)snprintf(head, sizeof head, "*%u\r\n", command->args->count + 2));
	buffer_add(&conn->out, question, sizeof question - 1);
	buffer_add(&conn->out, first, (size_t)(text.data + text.len - first));
	if (!conn_flush(conn) || !conn_next(conn, &reply) || server_asks_to_wait(&reply))
		return false;
	if (reply.kind != '*' || reply.number == 0)
		changes_want_all(command->changes, "the source has run a command that names no keys");
	for (; reply.kind == '*' && reply.number > 0; reply.number--) {
		if (!conn_next(conn, &key))
			return false;
		mark(command, command->database, token_view(&key));
	}
	return true;
}

bool
changes_note(struct changes_to_copy *changes, struct server *source, struct server_node *primary,
    const struct resp_args *args, uint64_t *database, bool may_ask)
{
	static const char *const harmless[] = { "ping", "replconf", "multi", "exec", "publish", "spublish", "script",
		NULL };
	static const char *const removals[] = { "del", "unlink", "hdel", NULL }; /* expiry causes these */
	struct replicated command = { changes, source, primary, args, *database, clock_ns(), true };
	const struct resp_command *known, *container;
	int64_t number;

	if (args->count == 3 && resp_is(args->at[0], "publish") &&
	    view_equal(args->at[1], view_text("__sentinel__:hello")))
		greetings_note(&changes->greetings, args->at[2], command.now_ns);
	if (args->count == 0 || args->is_inline || is_one_of(args->at[0], harmless))
		return true;
	if (resp_is(args->at[0], "select") && args->count == 2 && resp_number(args->at[1], &number)) {
		*database = (uint64_t)number;
		return true;
	}
	if (resp_is(args->at[0], "function")) { /* the libraries are checked after each write */
		changes->written_ns = command.now_ns;
		return true;
	}
	if (resp_is(args->at[0], "eval") || resp_is(args->at[0], "evalsha")) { /* it may use any key of any database */
		changes->written_ns = command.now_ns;
		changes->has_script = true;
		return true;
	}
	command.is_write = !is_one_of(args->at[0], removals);
	known = resp_command_find(args->at, args->held, &container);
	if (known && (known->verb == RESP_FLUSHALL || known->verb == RESP_FLUSHDB))
		note_flush(&command,
		    known->verb == RESP_FLUSHALL ? ALL_DATABASES : *database < DATABASE_COUNT ? 1u << *database : 0);
	else if (known && (known->first > 0 || resp_has_movable_keys(known)) && resp_command_arity(known, args->count))
		mark_known_keys(&command, known);
	else
		return may_ask && ask_for_keys(&command);
	return true;
}
