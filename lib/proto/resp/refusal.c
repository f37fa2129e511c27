#include "proto/resp/refusal.h"

#include "base/check.h"

/* Nodes tell each other a limit by its position here, from 1. So new rows go to the end. */
static const struct {
	uint16_t code, remedy;
} limits[] = {
	{ RESP_REPLY_SCRIPT_WORK, REMEDY_WORK_LIMIT },
	{ RESP_REPLY_HANDLED_WORK, REMEDY_WORK_LIMIT },
	{ RESP_REPLY_SCRIPT_MEMORY, REMEDY_STEP_MEMORY },
	{ RESP_REPLY_HANDLED_STEP_MEMORY, REMEDY_STEP_MEMORY },
	{ RESP_REPLY_NO_MEMORY, REMEDY_EVICTION },
	{ RESP_REPLY_HANDLED_MEMORY, REMEDY_MEMORY },
	{ RESP_REPLY_NO_BLOCK, REMEDY_TCP_MEMORY },
	{ RESP_REPLY_TOO_MANY_KEYS, REMEDY_TCP_MEMORY },
	{ RESP_REPLY_TEXT_TOO_LONG, REMEDY_NONE },
	{ RESP_REPLY_SUBSCRIPTIONS_FULL, REMEDY_TCP_MEMORY },
	{ RESP_REPLY_NOT_ATOMIC, REMEDY_BY_ERROR },
	{ RESP_REPLY_EXEC_DATA, REMEDY_BY_ERROR },
	{ RESP_REPLY_EXEC_COMMAND, REMEDY_BY_ERROR },
	{ RESP_REPLY_SCRIPT_REPLY, REMEDY_BY_ERROR },
	{ RESP_REPLY_SCRIPT_WRITES, REMEDY_BY_ERROR },
	{ RESP_REPLY_HANDLED_REPLY, REMEDY_BY_ERROR },
	{ RESP_REPLY_HASH_TOO_LARGE, REMEDY_BY_ERROR },
	{ RESP_REPLY_HANDLED_WRITES, REMEDY_BY_ERROR },
	{ RESP_REPLY_HANDLED_TOO_LONG, REMEDY_BY_ERROR },
	{ RESP_REPLY_SCRIPT_COMMAND, REMEDY_NONE },
	{ RESP_REPLY_SCRIPT_DEPTH, REMEDY_NONE },
	{ RESP_REPLY_SCRIPT_TOO_LONG, REMEDY_NONE },
	{ RESP_REPLY_COLLECTION_TOO_LARGE, REMEDY_NONE },
	{ RESP_REPLY_HASH_REPLY, REMEDY_NONE },
	{ RESP_REPLY_TOO_LARGE, REMEDY_NONE },
	{ RESP_REPLY_TOO_LARGE_KEPT, REMEDY_NONE },
	{ RESP_REPLY_TOO_LONG, REMEDY_NONE },
	{ RESP_REPLY_BIT_TOO_FAR, REMEDY_NONE },
	{ RESP_REPLY_BAD_KEY, REMEDY_NONE },
	{ RESP_REPLY_NAME_TOO_LONG, REMEDY_NONE },
	{ RESP_REPLY_RENAME_TOO_LARGE, REMEDY_BY_ERROR },
	{ RESP_REPLY_MANY_WORDS, REMEDY_NONE },
	{ RESP_REPLY_WATCHED_MANY, REMEDY_NONE },
	{ RESP_REPLY_PREFIXES_MANY, REMEDY_NONE },
	{ RESP_REPLY_PATTERN_TOO_SLOW, REMEDY_NONE },
	{ RESP_REPLY_CHANNEL_TOO_LONG, REMEDY_NONE },
	{ RESP_REPLY_MESSAGE_TOO_LARGE, REMEDY_NONE },
	{ RESP_REPLY_BROKEN_INLINE, REMEDY_NONE },
	{ RESP_REPLY_POP_KEYS_MANY, REMEDY_WRITERS },
	{ RESP_REPLY_STEP_KEYS, REMEDY_NONE },
	{ RESP_REPLY_STEP_BYTES, REMEDY_NONE },
	{ RESP_REPLY_STEP_SHARE, REMEDY_MEMORY },
	{ RESP_REPLY_STEP_TABLE, REMEDY_BY_ERROR },
	{ RESP_REPLY_EXEC_KEYS, REMEDY_NONE },
	{ RESP_REPLY_EXEC_BYTES, REMEDY_NONE },
	{ RESP_REPLY_EXEC_SHARE, REMEDY_MEMORY },
	{ RESP_REPLY_EXEC_TABLE, REMEDY_BY_ERROR },
	{ RESP_REPLY_READ_KEYS_MANY, REMEDY_NONE },
	{ RESP_REPLY_ARGUMENT_TOO_LARGE, REMEDY_NONE },
	{ RESP_REPLY_STRING_NO_ROOM, REMEDY_MEMORY },
	{ RESP_REPLY_TEXT_NO_MEMORY, REMEDY_STEP_MEMORY },
	{ RESP_REPLY_LCS_TOO_LONG, REMEDY_NONE },
	{ RESP_REPLY_PAYLOAD_TOO_LARGE, REMEDY_BY_ERROR },
	{ RESP_REPLY_CROSS_SLOT, REMEDY_WRITERS },
	{ RESP_REPLY_SCRIPT_CROSS_SLOT, REMEDY_WRITERS },
	{ RESP_REPLY_HANDLED_CROSS_SLOT, REMEDY_WRITERS },
	{ RESP_REPLY_CALL_CROSS_SLOT, REMEDY_WRITERS },
	{ RESP_REPLY_CALL_LISTING, REMEDY_WRITERS },
	{ RESP_REPLY_ELEMENT_LEVEL, REMEDY_BY_ERROR },
	{ RESP_REPLY_MESSAGE_LEVEL, REMEDY_BY_ERROR },
	{ RESP_REPLY_KEEPS_TOO_MUCH, REMEDY_TCP_MEMORY },
	{ RESP_REPLY_WAITS_FULL, REMEDY_TCP_MEMORY },
	{ RESP_REPLY_ELEMENTS_MANY, REMEDY_NONE },
	{ RESP_REPLY_GROUP_NAME_TOO_LONG, REMEDY_NONE },
};

enum { LIMIT_COUNT = sizeof limits / sizeof *limits };

uint8_t
resp_limit_of(const char *error)
{
	for (uint32_t i = 0; i < LIMIT_COUNT; i++)
		if (resp_reply_text(limits[i].code) == error)
			return (uint8_t)(i + 1);
	return 0;
}

void
resp_note_limit(struct resp_compose *c, uint8_t limit)
{
	const struct stream_facts *facts = c->reply->facts;
	const char *command = c->run && c->run->command ? c->run->command->name : "a command";

	if (facts && facts->met_limit)
		*facts->met_limit = limit;
	else if (limit > LIMIT_COUNT)
		stream_refuse(facts, command, "a limit of a later release", REMEDY_BY_ERROR);
	else
		stream_refuse(facts, command, resp_reply_text(limits[limit - 1].code) + 1, limits[limit - 1].remedy);
}

void
resp_note_error(struct resp_compose *c, enum resp_reply_code code)
{
	uint8_t limit;

	CHECK(code < RESP_REPLY_COUNT);
	limit = resp_limit_of(resp_reply_text(code));
	if (limit != 0)
		resp_note_limit(c, limit);
	else if (c->reply->facts && !c->reply->facts->met_limit) /* a nested connection has no client */
		refusal_count(&c->reply->facts->refusals, resp_busy_cause(code));
}

void
resp_break_reply(struct resp_compose *c, enum resp_reply_code code)
{
	if (code != RESP_REPLY_COUNT) /* NOT_FOUND has no error: the owner has dropped the rest */
		resp_note_error(c, code);
	c->reply->is_broken = c->out.failed = true;
}
