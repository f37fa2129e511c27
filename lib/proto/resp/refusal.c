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

/* A nested connection has no client. Its limits end the step, which its own connection reports. */
void
resp_note_error(struct resp_compose *c, enum resp_reply_code code)
{
	const struct stream_facts *facts = c->reply->facts;

	if (remedies[code] == 0 || !facts || !facts->client)
		return;
	stream_count(facts, COUNTER_RESP_REFUSED);
	if (facts->report_refusal)
		facts->report_refusal(&(struct limit_refusal){ .client = &facts->client->peer, .remedy = remedies[code],
		    .command = c->run && c->run->command ? c->run->command->name : "a command",
		    .error = resp_reply_text(code) + 1 });
}

void
resp_note_owners_error(struct resp_compose *c, struct view line)
{
	static const uint8_t codes[] = { RESP_REPLY_FLAT_TOO_LONG, RESP_REPLY_COLLECTION_TOO_LARGE,
		RESP_REPLY_HASH_TOO_LARGE, RESP_REPLY_TOO_LARGE, RESP_REPLY_PATTERN_TOO_SLOW };

	for (uint32_t i = 0; i < sizeof codes; i++)
		if (view_begins_with(line, view_text(resp_reply_text(codes[i]))))
			resp_note_error(c, codes[i]);
}
