#include "proto/resp/refusal.h"

/* 0: the error names no limit. */
static const uint8_t remedies[RESP_REPLY_COUNT] = {
	[RESP_REPLY_SCRIPT_WORK] = REMEDY_WORK_LIMIT,
	[RESP_REPLY_HANDLED_WORK] = REMEDY_WORK_LIMIT,
	[RESP_REPLY_SCRIPT_MEMORY] = REMEDY_STEP_MEMORY,
	[RESP_REPLY_HANDLED_STEP_MEMORY] = REMEDY_STEP_MEMORY,
	[RESP_REPLY_NO_MEMORY] = REMEDY_MEMORY,
	[RESP_REPLY_HANDLED_MEMORY] = REMEDY_MEMORY,
	[RESP_REPLY_NO_BLOCK] = REMEDY_TCP_MEMORY,
	[RESP_REPLY_TOO_MANY_KEYS] = REMEDY_TCP_MEMORY,
	[RESP_REPLY_EXEC_TOO_LONG] = REMEDY_TCP_MEMORY,
	[RESP_REPLY_SUBSCRIPTIONS_FULL] = REMEDY_TCP_MEMORY,
	[RESP_REPLY_FLAT_TOO_LONG] = REMEDY_FEATURE_LEVEL,
	[RESP_REPLY_NOT_ATOMIC] = REMEDY_BY_ERROR,
	[RESP_REPLY_EXEC_DATA] = REMEDY_BY_ERROR,
	[RESP_REPLY_EXEC_COMMAND] = REMEDY_BY_ERROR,
	[RESP_REPLY_SCRIPT_REPLY] = REMEDY_BY_ERROR,
	[RESP_REPLY_SCRIPT_WRITES] = REMEDY_BY_ERROR,
	[RESP_REPLY_HANDLED_REPLY] = REMEDY_BY_ERROR,
	[RESP_REPLY_HASH_TOO_LARGE] = REMEDY_BY_ERROR,
	[RESP_REPLY_HANDLED_WRITES] = REMEDY_NONE,
	[RESP_REPLY_HANDLED_TOO_LONG] = REMEDY_NONE,
	[RESP_REPLY_SCRIPT_COMMAND] = REMEDY_NONE,
	[RESP_REPLY_SCRIPT_DEPTH] = REMEDY_NONE,
	[RESP_REPLY_SCRIPT_TOO_LONG] = REMEDY_NONE,
	[RESP_REPLY_COLLECTION_TOO_LARGE] = REMEDY_NONE,
	[RESP_REPLY_HASH_REPLY] = REMEDY_NONE,
	[RESP_REPLY_TOO_LARGE] = REMEDY_NONE,
	[RESP_REPLY_TOO_LARGE_KEPT] = REMEDY_NONE,
	[RESP_REPLY_TOO_LONG] = REMEDY_NONE,
	[RESP_REPLY_BIT_TOO_FAR] = REMEDY_NONE,
	[RESP_REPLY_BAD_KEY] = REMEDY_NONE,
	[RESP_REPLY_NAME_TOO_LONG] = REMEDY_NONE,
	[RESP_REPLY_RENAME_TOO_LARGE] = REMEDY_BY_ERROR,
	[RESP_REPLY_MANY_WORDS] = REMEDY_NONE,
	[RESP_REPLY_WATCHED_MANY] = REMEDY_NONE,
	[RESP_REPLY_PREFIXES_MANY] = REMEDY_NONE,
	[RESP_REPLY_PATTERN_TOO_SLOW] = REMEDY_NONE,
	[RESP_REPLY_CHANNEL_TOO_LONG] = REMEDY_NONE,
	[RESP_REPLY_MESSAGE_TOO_LARGE] = REMEDY_NONE,
};

/* The limits of a nested connection end the step, which its own connection reports. */
void
resp_note_error(struct resp_compose *c, enum resp_reply_code code)
{
	if (remedies[code] != 0)
		stream_refuse(c->reply->facts, c->run && c->run->command ? c->run->command->name : "a command",
		    resp_reply_text(code) + 1, remedies[code]);
}

static void
note_line(struct resp_compose *c, struct view line)
{
	for (uint32_t code = 0; code < RESP_REPLY_COUNT; code++)
		if (remedies[code] != 0 && view_begins_with(line, view_text(resp_reply_text(code)))) {
			resp_note_error(c, code);
			return;
		}
}

/* Aggregates need no care, because their elements are lines too. The text may end anywhere. */
void
resp_note_owners_errors(struct resp_compose *c, struct view replies)
{
	for (uint64_t at = 0; at < replies.len;) {
		const uint8_t type = replies.data[at];
		const bool has_body =
		    (type == '$' || type == '=') && at + 1 < replies.len && replies.data[at + 1] != '-';
		uint32_t len = 0;

		if (type == '-')
			note_line(c, view_after(replies, (uint32_t)at));
		while (++at < replies.len && replies.data[at] != '\r')
			len = len * 10 + replies.data[at] - '0';
		at += 2;
		if (has_body)
			at += (uint64_t)len + 2;
	}
}
