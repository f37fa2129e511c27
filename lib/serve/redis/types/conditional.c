/* conditional.c - MSETEX and DELEX, which write strings under a condition, and DIGEST for the conditions of DELEX. */
#include <stdio.h>

#define XXH_INLINE_ALL /* for a state on the stack */
#include <xxhash.h>

#include "serve/redis/pages/string.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/run/reply.h"

enum { DIGEST_LEN = 16, FIRST_KEY = 2 };

/* --- MSETEX ----------------------------------------------------------------------------------- */

static struct resp_set_options
read_options(struct call *call, uint32_t first)
{
	struct resp_set_options options = { 0 };
	const enum resp_reply_code refusal =
	    resp_read_set_options(call->attempt->now, call->args + first, call->count - first, false, &options);

	if (options.get || options.equal.data)
		call_refuse(call, RESP_REPLY_SYNTAX);
	else if (refusal == RESP_REPLY_BAD_EXPIRY)
		call_fail(call, "-ERR invalid expire time in 'msetex' command");
	else if (refusal != RESP_REPLY_COMPOSED)
		call_refuse(call, refusal);
	return options;
}

/* An error does not undo a write, so all that could fail is checked before the first one. */
static ON_WORKER bool
may_store(struct call *call, uint32_t key, const struct resp_set_options *options)
{
	if (!resp_is_key(call->args[key]))
		call_refuse(call, resp_key_error(call->args[key]));
	return (!options->nx && !options->xx) || call_find(call, key).exists == options->xx;
}

void
handle_msetex(struct call *call)
{
	const int64_t pairs = call_at_least(call, 1, 1, "-ERR invalid numkeys value");
	const uint32_t end = FIRST_KEY + 2 * (uint32_t)pairs;
	struct resp_set_options options;
	bool stores = true;

	if (pairs > (call->count - FIRST_KEY) / 2) {
		call_fail(call, "-ERR wrong number of key-value pairs");
		return;
	}
	options = read_options(call, end);
	for (uint32_t key = FIRST_KEY; stores && key < end; key += 2)
		stores = may_store(call, key, &options);
	for (uint32_t key = FIRST_KEY; stores && key < end; key += 2) {
		call_write(call, key, (struct request){ .op = OP_SET, .value = call->args[key + 1],
		    .expiry_ms = options.expiry_ms, .options = options.keep_ttl ? REQUEST_KEEP_TTL : 0 });
		write_set_free_replaced(call->attempt->writes); /* the step may have written any of the keys before */
	}
	reply_integer(call, stores);
}

/* --- DIGEST and DELEX ------------------------------------------------------------------------- */

/* XXH3 with 64 bits, which clients also compute themselves. */
static ON_WORKER void
write_digest(const struct string *string, char digest[DIGEST_LEN + 1])
{
	XXH3_state_t state;
	struct view bytes;

	XXH3_INITSTATE(&state);
	XXH3_64bits_reset(&state);
	for (uint32_t at = 0; (bytes = string_at(string, at)).len > 0; at += bytes.len) {
		XXH3_64bits_update(&state, bytes.data, bytes.len);
		workspace_charge(string->space, bytes.len / 4);
	}
	snprintf(digest, DIGEST_LEN + 1, "%016llx", (unsigned long long)XXH3_64bits_digest(&state));
}

void
handle_digest(struct call *call)
{
	const struct found found = call_find_typed(call, 1, TYPE_STRING);
	const struct string string = call_string(call, &found);
	char digest[DIGEST_LEN + 1];

	write_digest(&string, digest);
	if (found.exists)
		reply_bulk(call, view_of(digest, DIGEST_LEN));
	else
		reply_null(call);
}

static ON_WORKER bool
meets_condition(struct call *call, const struct found *found)
{
	char digest[DIGEST_LEN + 1];
	struct string string;

	if (found->type != TYPE_STRING) {
		call_fail(call, "-ERR Key should be of string type if conditions are specified");
		return false;
	}
	string = call_string(call, found);
	if (call_is(call, 2, "ifeq") || call_is(call, 2, "ifne"))
		return string_equals(&string, call->args[3]) == call_is(call, 2, "ifeq");
	if (!call_is(call, 2, "ifdeq") && !call_is(call, 2, "ifdne"))
		call_fail(call, "-ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
	if (call->args[3].len != DIGEST_LEN)
		call_fail(call, "-ERR must be exactly 16 hexadecimal characters");
	write_digest(&string, digest);
	return call_is(call, 3, digest) == call_is(call, 2, "ifdeq");
}

void
handle_delex(struct call *call)
{
	struct found found;

	if (call->count != 2 && call->count != 4)
		call_fail(call, "-ERR wrong number of arguments for 'delex' command");
	found = call_find(call, 1);
	reply_integer(call, found.exists && (call->count == 2 || meets_condition(call, &found)) &&
	    call_write(call, 1, (struct request){ .op = OP_DELETE }) == OP_STATUS_OK);
}
