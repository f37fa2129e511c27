/* key.c - COPY, MOVE, RENAME and RENAMENX, which take values of any type. */
#include "collection/flatten.h"
#include "collection/paged_bulk.h"
#include "collection/xstream.h"
#include "proto/resp/database.h"
#include "ring/slot.h"
#include "serve/redis/pages/string.h"
#include "serve/redis/run/reply.h"

static const char same_keys[] = "-ERR source and destination objects are the same";

/*
 * Stores an item under the command's last key. Returns false if that exists and must stay. A large value that
 * `moves` keeps its pages.
 */
static ON_WORKER bool
store_copy(struct call *call, const struct found *source, uint8_t database, bool replaces, bool moves)
{
	const uint32_t key = (uint32_t)resp_command(call->verb)->last;
	const struct request request = { .op = OP_SET, .flags = replaces ? 0 : REQUEST_ADD, .value = source->value,
		.client_flags = source->client_flags, .expiry_ms = source->expiry_ms };
	struct paged *from;

	if (!source->is_paged || moves)
		return call_write_in(call, database, key, request) == OP_STATUS_OK;
	if (!replaces && call_find_in(call, database, key).exists)
		return false;
	if (source->type == TYPE_STRING) {
		const struct string string = call_string(call, source);

		return call_copy_string(call, database, key, &string, request) == OP_STATUS_OK;
	}
	from = paged_open(&call->space, source->type, &source->head);
	return from && call_write_paged(call, database, key,
	    (type_has(source->type, TRAIT_IDS) ? xstream_copy : paged_copy)(from), request) == OP_STATUS_OK;
}

static void
read_database(struct call *call, uint32_t arg, uint8_t *database)
{
	const int64_t number = call_integer(call, arg);
	const enum resp_reply_code code = resp_database_of(call->rules, number, database);

	if (code != RESP_REPLY_OK)
		call_refuse(call, code);
}

void
handle_copy(struct call *call)
{
	uint8_t database = call->database;
	bool replaces = false;
	struct found source;

	for (uint32_t i = 3; i < call->count; i++) {
		if (call_is(call, i, "replace"))
			replaces = true;
		else if (call_is(call, i, "db") && i + 1 < call->count)
			read_database(call, ++i, &database);
		else
			call_refuse(call, RESP_REPLY_SYNTAX);
	}
	if (database == call->database && view_equal(call->args[1], call->args[2]))
		call_fail(call, same_keys);
	source = call_find(call, 1);
	reply_integer(call, source.exists && store_copy(call, &source, database, replaces, false));
}

/* MOVE key db. The keys of pages name their database, so a large value is copied. */
void
handle_move(struct call *call)
{
	uint8_t database = call->database;
	struct found source;
	bool is_stored;

	read_database(call, 2, &database);
	if (database == call->database)
		call_fail(call, same_keys);
	source = call_find(call, 1);
	is_stored = source.exists && store_copy(call, &source, database, false, false);
	call->event = KEY_EVENT_MOVE_FROM;
	if (is_stored)
		call_write(call, 1, (struct request){ .op = OP_DELETE });
	reply_integer(call, is_stored);
}

void
handle_rename(struct call *call)
{
	const bool replaces = call->verb == RESP_RENAME;
	const struct found source = call_find(call, 1);
	bool is_stored;

	if (!source.exists)
		call_refuse(call, RESP_REPLY_NO_SUCH_KEY);
	/* Earlier releases need one writer for pages in another slot, so a copy is better while it is cheap. */
	is_stored = !view_equal(call->args[1], call->args[2]) && store_copy(call, &source, call->database, replaces,
	    slot_of_key(call->args[1]) == slot_of_key(call->args[2]) || !flatten_fits(source.type, &source.head));
	if (is_stored)
		call_write(call, 1, (struct request){ .op = OP_DELETE });
	if (replaces)
		reply_ok(call);
	else
		reply_integer(call, is_stored);
}
