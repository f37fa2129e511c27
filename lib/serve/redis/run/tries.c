#include "serve/redis/run/tries.h"

#include "base/mutation.h"
#include "serve/redis/pages/fetch.h"

/* The size of an ordinary request bounds its work. */
int64_t
tries_work_limit(const struct attempt *attempt)
{
	const uint64_t limit_ns = attempt->serve->config.resp_work_limit_ns;

	if (!op_is_delegated(attempt->request->op) || attempt->delegation.has_no_work_limit)
		return INT64_MAX / 4;
	return (int64_t)(limit_ns != 0 ? limit_ns : WORK_LIMIT_DEFAULT_S * NS_PER_SEC);
}

bool
tries_begin(struct attempt *attempt, int64_t allowed)
{
	const uint32_t keys = attempt->delegation.key_count, len = attempt->delegation.commands.len;

	attempt->limit = STEP_WITHIN_LIMITS;
	attempt->work = 0;
	attempt->awaits_pages = false;
	attempt->is_long = attempt->stays_flat = attempt->lacks_memory = attempt->lacks_page = false;
	attempt->allowance.left = allowed - (int64_t)keys * WORK_PER_REQUEST - (len > ATTEMPT_WORK ? len : 0);
	if (attempt->allowance.left < 0 ||
	    (MUTATED(&attempt->serve->config, LONG_EXEC_IN_PASSES) && keys > FRAME_OPS_MAX))
		return false;
	attempt->allowance.left = allowed;
	return true;
}

enum op_status
tries_run(struct attempt *attempt, struct response *response)
{
	struct serve *serve = attempt->serve;
	enum op_status status;

	write_set_open(attempt->writes, serve->shard, attempt->now, attempt->request->slot);
	if (attempt->has_more_writes && serve->copied)
		write_set_refuse_large(attempt->writes);
	if (serve->keyspace.flags != 0)
		keyspace_begin_step(serve);
	if (op_is_delegated(attempt->request->op))
		respond(response, status = attempt_run(attempt));
	else
		status = attempt_run_one(attempt, response);
	/* A watched key that is missing here is removed on replicas too (write_replicate_miss). */
	if (status == OP_STATUS_OK || status == OP_STATUS_CHANGED)
		return OP_STATUS_OK;
	tries_abort(attempt);
	return status;
}

void
tries_end(struct attempt *attempt, struct response *response)
{
	if (attempt->long_reply)
		long_reply_end_attempt(attempt, response);
	if (attempt->serve->keyspace.flags != 0)
		keyspace_end_step(attempt->serve, response != NULL);
}

void
tries_abort(struct attempt *attempt)
{
	attempt->wanted = write_set_usage(attempt->writes)->peak_bytes + tries_reply(attempt).len;
	if (MUTATED(&attempt->serve->config, ABORT_KEEPS_WRITES) &&
	    write_set_prepare(attempt->writes, attempt->now) == WRITE_SET_OK)
		write_set_commit(attempt->writes, attempt->now);
	write_set_abort(attempt->writes);
	tries_end(attempt, NULL);
}

bool
tries_go_on(struct attempt *attempt, enum op_status status, int64_t allowed)
{
	const enum step_limit limit = attempt->limit;

	if (attempt->lacks_page) {
		attempt->awaits_pages = fetch_is_awaited(attempt->serve, attempt->now, &attempt->storage.name);
		return !attempt->awaits_pages && storage_evict_missing(&attempt->storage);
	}
	if (status != OP_STATUS_OVER_LIMIT || !attempt->has_turn || tries_want_more(attempt))
		return false;
	if (limit == STEP_LIMIT_REPLY && attempt->delegation.takes_parts && !attempt->is_long)
		attempt->is_long = true;
	else if (limit == STEP_WITHIN_LIMITS && attempt->storage.source.has_created && !attempt->stays_flat)
		attempt->stays_flat = true; /* a flat value takes less work, and one key */
	else
		return false;
	attempt->work += attempt_spent(attempt, allowed);
	attempt->allowance.left = allowed;
	attempt->limit = STEP_WITHIN_LIMITS;
	return true;
}
