#include "serve/redis/run/limits.h"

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
	/* After the other limits, a node of release 0.4.0 would run the commands one by one. */
	if (attempt->request->op == OP_COMMAND && has_several_commands(attempt))
		return name_write_limit(attempt) != STEP_LIMIT_WRITES ? name_write_limit(attempt) : STEP_LIMIT_DATA;
	if (attempt->allowance.left < 0 && !is_of_one)
		return STEP_LIMIT_WORK;
	if (limit != STEP_WITHIN_LIMITS)
		return limit;
	return name_write_limit(attempt);
}
