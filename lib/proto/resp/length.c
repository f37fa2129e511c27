#include "proto/resp/length.h"

#include "ring/slot.h"

enum { STEP_SHARE = 4 }; /* of a worker's memory, as in store/write_set.h */

static bool
stores_strings(enum resp_verb verb)
{
	return verb == RESP_SET || verb == RESP_SETNX || verb == RESP_SETEX || verb == RESP_PSETEX ||
	    verb == RESP_GETSET || verb == RESP_APPEND || verb == RESP_SETRANGE || verb == RESP_MSET ||
	    verb == RESP_MSETNX || verb == RESP_MSETEX;
}

static bool
stores_elements(enum resp_verb verb)
{
	return verb == RESP_HSET || verb == RESP_HMSET || verb == RESP_HSETNX || verb == RESP_HSETEX ||
	    verb == RESP_LPUSH || verb == RESP_RPUSH || verb == RESP_LPUSHX || verb == RESP_RPUSHX ||
	    verb == RESP_LSET || verb == RESP_LINSERT || verb == RESP_ZADD || verb == RESP_ZINCRBY ||
	    verb == RESP_SADD || verb == RESP_XADD;
}

/* The scans take patterns, and a blocking command is kept by its connection. */
static bool
takes_elements(const struct resp_command *command)
{
	const enum resp_verb verb = command->verb;

	if ((command->flags & (RESP_FLAG_HANDLED | RESP_FLAG_BLOCKING)) != RESP_FLAG_HANDLED)
		return false;
	return verb == RESP_PFADD || (command->type != TYPE_STRING && command->type != TYPE_ANY &&
	    verb != RESP_HSCAN && verb != RESP_SSCAN && verb != RESP_ZSCAN && verb != RESP_SLIPRING_XLOAD &&
	    verb != RESP_SLIPRING_HLOAD);
}

enum resp_reply_code
resp_length_refusal(const struct resp_command *command, uint32_t argument_len)
{
	const bool restores = command->verb == RESP_RESTORE || command->verb == RESP_RESTORE_ASKING ||
	    command->verb == RESP_SLIPRING_LOAD;
	const bool takes_strings = restores || stores_strings(command->verb) || command->verb == RESP_DELIFEQ ||
	    command->verb == RESP_DELEX || (command->flags & RESP_FLAG_SCRIPT);

	if (argument_len <= VALUE_LEN_MAX)
		return takes_strings || takes_elements(command) || command->parse == resp_parse_each ||
		    (command->flags & RESP_FLAG_PUBLISH) ||
		    (command->flags & (RESP_FLAG_HANDLED | RESP_FLAG_BLOCKING)) == RESP_FLAG_HANDLED ?
		    RESP_REPLY_COMPOSED : RESP_REPLY_TOO_LONG;
	if (takes_elements(command))
		return argument_len > STRING_LEN_MAX ? RESP_REPLY_COLLECTION_TOO_LARGE : RESP_REPLY_COMPOSED;
	if (command->flags & RESP_FLAG_PUBLISH)
		return argument_len > STRING_LEN_MAX ? RESP_REPLY_MESSAGE_TOO_LARGE : RESP_REPLY_COMPOSED;
	if (!takes_strings)
		return RESP_REPLY_ARGUMENT_TOO_LARGE;
	if (restores && argument_len > PAYLOAD_LEN_MAX)
		return RESP_REPLY_PAYLOAD_TOO_LARGE;
	return !restores && argument_len > STRING_LEN_MAX ? RESP_REPLY_TOO_LARGE : RESP_REPLY_COMPOSED;
}

/* Another node may have more memory. */
enum resp_reply_code
resp_room_refusal(const struct stream_facts *facts, const struct resp_command *command, struct view key, uint32_t len)
{
	const uint64_t share = facts->memory_bytes / (facts->one_writer ? 1 : facts->worker_count) / STEP_SHARE;

	if (len <= VALUE_LEN_MAX || !(stores_strings(command->verb) || stores_elements(command->verb)))
		return RESP_REPLY_COMPOSED;
	if (facts->clustered &&
	    (!facts->ring || key.len == 0 || ring_executor(&facts->ring->table, slot_of_key(key)) != facts->self))
		return RESP_REPLY_COMPOSED;
	return len > share ? RESP_REPLY_STRING_NO_ROOM : RESP_REPLY_COMPOSED;
}
