#include "serve/redis/run/limits.h"

enum {
	ORDINARY_WORK = 64 << 10,     /* of a command: it may rewrite a flat collection, or some pages */
	ORDINARY_WORK_PER_BYTE = 256, /* of its text: each element may change pages of its own */
	ORDINARY_REPLY_LEN = 1024,
	WORK_PER_REWRITE = 3 * VALUE_LEN_MAX,
};

static bool
has_several_commands(const struct attempt *attempt)
{
	const struct view text = attempt->delegation.commands;
	struct resp_args args;
	struct resp_hole hole;

	return text.len > 0 && resp_read(text, NULL, &args, &hole) == RESP_WHOLE && args.text.len < text.len;
}

bool
limits_end_at_command(struct attempt *attempt)
{
	if (!attempt->is_in_script && !has_several_commands(attempt))
		return false;
	attempt->limit = STEP_LIMIT_COMMAND;
	return true;
}

/* A transaction's arguments are the client's own, but a script may have made them from stored data. */
bool
limits_end_at_refusal(struct attempt *attempt, enum resp_reply_code code)
{
	return attempt->is_in_script &&
	    (code == RESP_REPLY_TOO_LARGE || code == RESP_REPLY_TOO_LONG || code == RESP_REPLY_HASH_TOO_LARGE ||
	    code == RESP_REPLY_ARGUMENT_TOO_LARGE || code == RESP_REPLY_MESSAGE_TOO_LARGE ||
	    code == RESP_REPLY_PAYLOAD_TOO_LARGE || code == RESP_REPLY_COLLECTION_TOO_LARGE) &&
	    limits_end_at_command(attempt);
}

/* The requests of a pass that may copy a whole value in order to change a part of it. */
static int64_t
count_rewrites(const struct resp_nested *nested)
{
	int64_t count = 0;

	for (const struct request *request = nested->requests; request < nested->requests + nested->count; request++)
		count += request->op != OP_COMMAND ? op_is_write(request->op) :
		    request->verb == RESP_SETBIT || request->verb == RESP_BITFIELD ||
		    (resp_command(request->verb)->flags & RESP_FLAG_HASH_WRITE);
	return count;
}

void
limits_weigh_pass(struct attempt *attempt, const struct limits_mark *mark)
{
	const int64_t count = attempt->nested.count;
	const int64_t text_len = resp_state(&attempt->nested.state)->memory->text_at - mark->text_at;
	/* A reply that did not fit was neither written nor charged. */
	const int64_t refused = attempt->limit == STEP_LIMIT_REPLY ? (int64_t)writer_left(&mark->out) : 0;
	const int64_t work = mark->work_left - limits_estimate_left(attempt) + refused;
	const bool is_listing = count == 1 && attempt->nested.requests->op == OP_KEYS;
	int64_t ordinary = count * ORDINARY_WORK + text_len * ORDINARY_WORK_PER_BYTE;

	if (attempt->out.at - mark->out.at + refused > count * ORDINARY_REPLY_LEN + text_len || is_listing)
		ordinary = count * (WORK_PER_REQUEST + ORDINARY_REPLY_LEN) + text_len;
	else if (work > ordinary)
		ordinary += count_rewrites(&attempt->nested) * WORK_PER_REWRITE;
	attempt->data_lead += work > ordinary ? work - 2 * ordinary : -work;
}

/* Only nodes that allow large writes know the limits of those. */
static enum step_limit
name_write_limit(const struct attempt *attempt)
{
	static const uint8_t limits[] = { [WRITE_BOUND_SMALL] = STEP_LIMIT_WRITES, [WRITE_BOUND_KEYS] = STEP_LIMIT_KEYS,
		[WRITE_BOUND_BYTES] = STEP_LIMIT_BYTES, [WRITE_BOUND_MEMORY] = STEP_LIMIT_SHARE,
		[WRITE_BOUND_TABLE] = STEP_LIMIT_TABLE, [WRITE_BOUND_UNRESERVED] = STEP_LIMIT_WRITES };
	const struct write_set_usage *usage = write_set_usage(attempt->writes);

	return usage->state == WRITE_SET_TOO_LARGE ? limits[usage->bound] :
	    STEP_LIMIT_WRITES;
}

enum step_limit
limits_exceeded(const struct attempt *attempt)
{
	const enum step_limit limit =
	    attempt->lacks_memory && attempt->limit == STEP_WITHIN_LIMITS ? STEP_LIMIT_MEMORY : attempt->limit;
	const bool is_of_one = limit == STEP_LIMIT_MEMORY || limit == STEP_LIMIT_DEPTH || limit == STEP_LIMIT_COMMAND;

	if (limit == STEP_LIMIT_KILLED)
		return limit;
	if (is_of_one && has_several_commands(attempt))
		return STEP_LIMIT_COMMAND;
	if (attempt->data_lead > 0 && has_several_commands(attempt))
		return name_write_limit(attempt) != STEP_LIMIT_WRITES ? name_write_limit(attempt) : STEP_LIMIT_DATA;
	if (attempt->allowance.left < 0 && !is_of_one)
		return STEP_LIMIT_WORK;
	if (limit != STEP_WITHIN_LIMITS)
		return limit;
	return has_several_commands(attempt) ? STEP_LIMIT_WRITES : name_write_limit(attempt);
}
