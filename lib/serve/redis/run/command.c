#include "serve/redis/run/command.h"

#include <stdlib.h>

#include "base/mutation.h"
#include "proto/resp/delegate/single.h"
#include "script/script.h"
#include "serve/owner.h"
#include "serve/redis/run/direct.h"
#include "serve/redis/run/limits.h"
#include "serve/room.h"

enum {
	BLOCKS_BYTES = 4 * BLOCK_MAX, /* a pass's replies and keys, and the value that RENAME moves */
	SHORT_REPLY_LEN = 1024,       /* needs no item, and so no room in the shard */
	FRAME_WORK_MAX = 4 * WORK_LIGHT, /* after this much, a pass's further commands wait for their turn */
	DEBT_MAX = 8 * WORK_SLICE,       /* with more, a heavy read that cannot wait is refused */
};

bool
command_init(struct serve *serve)
{
	struct attempt *attempt = serve->attempt = calloc(1, sizeof *attempt);

	if (!attempt)
		return false;
	attempt->serve = serve;
	attempt->writes = write_set_create();
	attempt->out.at = attempt->out_start = attempt->reply = malloc(VALUE_LEN_MAX);
	attempt->messages = malloc(VALUE_LEN_MAX);
	attempt->workspace = malloc(WORKSPACE_SIZE);
	attempt->counters = aligned_alloc(_Alignof(struct counters), sizeof(struct counters));
	serve->replies = replies_create();
	resp_nested_init(&attempt->nested, &serve->facts.facts, &attempt->blocks);
	resp_nested_init(&attempt->calls, &serve->facts.facts, &attempt->blocks);
	return attempt->writes && attempt->reply && attempt->messages && attempt->workspace && attempt->counters &&
	    serve->replies && blocks_init(&attempt->blocks, BLOCKS_BYTES);
}

void
command_deinit(struct serve *serve)
{
	struct attempt *attempt = serve->attempt;

	if (!attempt)
		return;
	script_destroy(attempt->vm);
	replies_destroy(serve->replies);
	blocks_deinit(&attempt->blocks);
	write_set_destroy(attempt->writes);
	free(attempt->counters);
	free(attempt->workspace);
	free(attempt->messages);
	free(attempt->reply);
	free(attempt);
}

/* --- replies ---------------------------------------------------------------------------------- */

/* Copies a reply into an unpublished item, and into the response. Returns NULL if there is no memory. */
static ON_WORKER struct item *
reply_in_item(struct serve *serve, const struct now *now, struct view key, struct view reply, struct response *response)
{
	struct item *item;

	if (shard_take_plain(serve->shard, now, key, reply.len, &item) != STORE_OK)
		return NULL;
	memcpy(item_value_room(item), reply.data, reply.len);
	response->value = item_value(item);
	response->pins = &item->pins;
	return item;
}

/* Makes a reply last as long as the burst. */
static ON_WORKER enum op_status
place_reply(struct serve *serve, const struct now *now, struct view key, struct view reply, struct response *response)
{
	struct item *item;

	if (reply.len <= SHORT_REPLY_LEN && serve->scratch_used < SCRATCH_SIZE / 2) {
		memcpy(serve->scratch + serve->scratch_used, reply.data, reply.len);
		response->value = view_of(serve->scratch + serve->scratch_used, reply.len);
		serve->scratch_used += reply.len;
		return OP_STATUS_OK;
	}
	item = reply_in_item(serve, now, key, reply, response);
	if (!item)
		return OP_STATUS_OUT_OF_MEMORY;
	if (serve->lent_replies < LENT_REPLIES_MAX) {
		serve->attempt->lent[serve->lent_replies++] = item;
		return OP_STATUS_OK;
	}
	if (shard_retire(serve->shard, item))
		return OP_STATUS_OK;
	shard_give(serve->shard, item);
	return OP_STATUS_BUSY;
}

/* No reader can find these items, so they need no grace period. Waiting for one would make long reads evict keys. */
void
command_tick(struct serve *serve)
{
	struct item **lent = serve->attempt->lent;

	for (uint32_t i = serve->lent_replies; i-- > 0;) {
		if (__atomic_load_n(&lent[i]->pins, __ATOMIC_ACQUIRE) != 0)
			continue;
		shard_give(serve->shard, lent[i]);
		lent[i] = lent[--serve->lent_replies];
	}
}

bool
command_replay(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct view reply = replies_find(serve->replies, request->client, request->sequence, response->number);

	if (MUTATED(&serve->config, RETRY_RUNS_AGAIN))
		command_execute(serve, now, &(struct request){ .op = OP_COMMAND, .key = request->key,
		    .digest = request->digest, .slot = request->slot, .value = request->value,
		    .offset = request->offset }, response);
	if (MUTATED(&serve->config, RETRY_GETS_LAST_REPLY) && attempt_reply(serve->attempt).len > 0)
		reply = attempt_reply(serve->attempt);
	return reply.data && place_reply(serve, now, request->key, reply, response) == OP_STATUS_OK;
}

static bool
is_kept(const struct request *request, struct view reply)
{
	return (request->flags & REQUEST_ONCE) && reply.len > 0 && reply.len <= REPLY_LEN_MAX;
}

/* Before a commit, which must not fail later. If *for_replicas is not NULL, the caller must keep it or give it back. */
static ON_WORKER enum op_status
take_reply(struct serve *serve, const struct now *now, struct view reply, struct response *response,
    struct item **for_replicas)
{
	const struct request *request = serve->attempt->request;

	*for_replicas = NULL;
	if (!is_kept(request, reply) || !serve->copied || MUTATED(&serve->config, REPLIES_NOT_REPLICATED))
		return reply.data ? place_reply(serve, now, request->key, reply, response) : OP_STATUS_OK;
	*for_replicas = reply_in_item(serve, now, request->key, reply, response);
	return *for_replicas ? OP_STATUS_OK : OP_STATUS_OUT_OF_MEMORY;
}

/* After the commit, for retries. */
static ON_WORKER void
keep_reply(struct serve *serve, struct view reply, struct response *response, struct item *for_replicas)
{
	const struct request *request = serve->attempt->request;

	if (for_replicas)
		shard_stage_reply(serve->shard, for_replicas);
	if (is_kept(request, reply)) {
		response->number = replies_checksum(reply);
		replies_put(serve->replies, request->client, request->sequence, response->number, reply);
	}
}

/* --- one attempt ------------------------------------------------------------------------------ */

/* The free memory that a set leaves to the other writes of its burst, which were admitted already. */
static uint64_t
margin_for(uint64_t bytes)
{
	return bytes < ROOM_PLENTY ? bytes : ROOM_PLENTY;
}

/* What must outlast the attempt: the replies of commands, or the value of a read that is in no item. */
static struct view
reply_of(const struct attempt *attempt)
{
	return op_is_delegated(attempt->request->op) ? long_reply_first_part(attempt) : attempt->flat;
}

static ON_WORKER enum op_status
prepare(struct attempt *attempt, const struct now *now)
{
	const struct serve *serve = attempt->serve;
	enum op_status status = attempt_status_of(write_set_prepare(attempt->writes, now));
	uint64_t bytes = write_set_usage(attempt->writes)->peak_bytes + reply_of(attempt).len;

	if (status == OP_STATUS_OK && attempt->may_wait && bytes > WORK_LIGHT &&
	    shard_room(serve->shard) < serve->room_kept + margin_for(bytes))
		return OP_STATUS_OUT_OF_MEMORY;
	return status;
}

/* Commits the attempt and puts its reply into the response. Otherwise returns the reason, and the set stays open. */
static ON_WORKER enum op_status
commit(struct serve *serve, const struct now *now, struct response *response)
{
	struct attempt *attempt = serve->attempt;
	struct view reply = reply_of(attempt);
	enum op_status status = prepare(attempt, now);
	struct item *for_replicas = NULL;

	if (status == OP_STATUS_OK)
		status = take_reply(serve, now, reply, response, &for_replicas);
	if (status != OP_STATUS_OK)
		return status;
	if (MUTATED(&serve->config, WRITE_SET_UNGROUPED))
		shard_group(serve->shard, false);
	write_set_commit(attempt->writes, now);
	keep_reply(serve, reply, response, for_replicas);
	attempt_count(attempt);
	return OP_STATUS_OK;
}

/* The status of an aborted attempt. BUSY is not remembered for retries, so it also stands for a wait. */
static enum op_status
judge_abort(struct serve *serve, const struct request *request, enum op_status status)
{
	struct attempt *attempt = serve->attempt;
	bool lacks_room = status == OP_STATUS_OUT_OF_MEMORY || status == OP_STATUS_BUSY;

	if (status == OP_STATUS_OUT_OF_MEMORY && write_set_usage(attempt->writes)->state == WRITE_SET_FULL)
		attempt->wait = WAIT_NONE; /* no wait would help */
	else if ((attempt->work_left < 0 || attempt->limit == STEP_LIMIT_REPLY) && !attempt->has_turn)
		attempt->wait = WAIT_TURN;
	else if (lacks_room && attempt->may_wait)
		attempt->wait = status == OP_STATUS_BUSY ? WAIT_ENTRIES : WAIT_MEMORY;
	if (attempt->wait != WAIT_NONE)
		return OP_STATUS_BUSY;
	if (lacks_room && (request->op == OP_GET || request->op == OP_PART))
		return OP_STATUS_BUSY;
	if (lacks_room && request->op == OP_QUERY) /* plain reads need none */
		status = OP_STATUS_OVER_LIMIT;
	if (status == OP_STATUS_OVER_LIMIT || status == OP_STATUS_OUT_OF_MEMORY)
		serve_count(serve, status == OP_STATUS_OVER_LIMIT ? COUNTER_DELEGATED_OVER_LIMIT : COUNTER_NO_MEMORY);
	return status;
}

static void
respond_abort(struct serve *serve, const struct request *request, enum op_status status, struct response *response)
{
	respond(response, judge_abort(serve, request, status));
	if (response->status == OP_STATUS_OVER_LIMIT)
		response->number = limits_exceeded(serve->attempt);
}

/* The size of an ordinary request bounds its work. */
static int64_t
work_limit(const struct attempt *attempt)
{
	const struct serve *serve = attempt->serve;

	if (!op_is_delegated(attempt->request->op) || attempt->delegation.has_no_work_limit)
		return INT64_MAX / 4;
	if (serve->config.resp_work_limit_ns != 0)
		return (int64_t)serve->config.resp_work_limit_ns;
	return (int64_t)((serve->config.ring ? COMMAND_WORK_CLUSTER_MS : COMMAND_WORK_ALONE_MS) * NS_PER_MS);
}

/* Returns OK if the attempt is committed, or else the reason why it was aborted. */
static ON_WORKER enum op_status
try_once(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct attempt *attempt = serve->attempt;
	enum op_status status;

	write_set_open(attempt->writes, serve->shard, now, request->slot);
	if (serve->keyspace.flags != 0)
		keyspace_begin_step(serve);
	if (op_is_delegated(request->op))
		respond(response, status = attempt_run(attempt));
	else
		status = attempt_run_one(attempt, response);
	/* A watched key that is missing here is removed on replicas too (write_replicate_miss). */
	if (status == OP_STATUS_OK || status == OP_STATUS_CHANGED)
		status = commit(serve, now, response);
	if (status == OP_STATUS_OK) {
		budget_charge_staged(serve, now, write_set_usage(attempt->writes)->record_bytes);
	} else {
		if (MUTATED(&serve->config, ABORT_KEEPS_WRITES) && prepare(attempt, now) == OP_STATUS_OK)
			write_set_commit(attempt->writes, now);
		attempt->wanted = write_set_usage(attempt->writes)->peak_bytes + reply_of(attempt).len;
		write_set_abort(attempt->writes);
	}
	if (attempt->long_reply)
		long_reply_end_attempt(attempt, status == OP_STATUS_OK ? response : NULL);
	if (serve->keyspace.flags != 0)
		keyspace_end_step(serve, status == OP_STATUS_OK);
	return status;
}

/* Returns false if nothing has changed, and an attempt must run the command. */
static ON_WORKER bool
try_direct(struct serve *serve, const struct now *now, int64_t allowed, struct response *response)
{
	struct attempt *attempt = serve->attempt;
	struct item *for_replicas;
	struct direct direct;

	attempt->work_left = allowed = allowed < WORK_LIGHT ? allowed : WORK_LIGHT;
	respond(response, OP_STATUS_OK);
	if (!direct_prepare(attempt, &direct) ||
	    take_reply(serve, now, attempt_reply(attempt), response, &for_replicas) != OP_STATUS_OK)
		return false;
	if (!direct_commit(attempt, &direct)) {
		if (for_replicas)
			shard_give(serve->shard, for_replicas);
		return false;
	}
	keep_reply(serve, attempt_reply(attempt), response, for_replicas);
	attempt->work = (uint64_t)(allowed - attempt->work_left);
	return true;
}

/* After an abort. Returns whether another attempt may succeed, and prepares it. */
static ON_WORKER bool
should_repeat(struct attempt *attempt, enum op_status status, int64_t allowed)
{
	if (attempt->lacks_page)
		return storage_evict_missing(&attempt->storage);
	if (status != OP_STATUS_OVER_LIMIT || !attempt->has_turn)
		return false;
	if (attempt->limit == STEP_LIMIT_REPLY && attempt->delegation.takes_parts && !attempt->is_long)
		attempt->is_long = true;
	else if (attempt->limit == STEP_WITHIN_LIMITS && attempt->storage.source.has_created && !attempt->is_reluctant)
		attempt->is_reluctant = true; /* a flat value takes less work, and one key */
	else
		return false;
	attempt->work += (uint64_t)(allowed - (attempt->work_left < 0 ? 0 : attempt->work_left));
	attempt->work_left = allowed;
	attempt->limit = STEP_WITHIN_LIMITS;
	return true;
}

void
command_execute(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct attempt *attempt = serve->attempt;
	enum op_status status;
	int64_t allowed;
	uint32_t keys;

	attempt->now = now;
	attempt->request = request;
	attempt->delegation = delegation_of(request);
	keys = attempt->delegation.key_count;
	allowed = attempt->has_turn ? work_limit(attempt) : WORK_LIGHT;
	attempt->is_single = resp_read_single(&attempt->nested.parse, key_database(request->key), &attempt->delegation);
	if (attempt->is_single && try_direct(serve, now, allowed, response))
		return;
	attempt->limit = STEP_WITHIN_LIMITS;
	attempt->data_lead = 0;
	/* The number of keys alone may show that an attempt would be wasted. */
	attempt->work_left = allowed - (int64_t)keys * WORK_PER_REQUEST;
	if (attempt->work_left < 0 || (MUTATED(&serve->config, LONG_EXEC_IN_PASSES) && keys > FRAME_OPS_MAX)) {
		respond_abort(serve, request, OP_STATUS_OVER_LIMIT, response);
		return;
	}
	attempt->work_left = allowed;
	attempt->work = 0;
	attempt->is_long = attempt->is_reluctant = false;
	do
		status = try_once(serve, now, request, response);
	while (should_repeat(attempt, status, allowed));
	if (attempt->lacks_page)
		respond(response, request->op == OP_GET ? OP_STATUS_NOT_FOUND : OP_STATUS_BUSY);
	else if (status != OP_STATUS_OK)
		respond_abort(serve, request, status, response);
	attempt->work += (uint64_t)(allowed - (attempt->work_left < 0 ? 0 : attempt->work_left));
	budget_charge_reply(serve, attempt->work);
}

/* --- waiting ---------------------------------------------------------------------------------- */

/* An attempt shows only what it needed up to its abort, so the next one begins with much more. */
static uint64_t
room_for_next(const struct attempt *attempt)
{
	return attempt->wanted + attempt->wanted / 4 + margin_for(attempt->wanted);
}

/* Returns false if the request should not even be tried in this round. */
static ON_WORKER bool
admit(struct serve *serve, const struct now *now, struct mail *mail, const struct command_turn *turn, bool is_query)
{
	struct attempt *attempt = serve->attempt;

	if (turn->must_run) {
		attempt->may_wait = false;
		attempt->has_turn = !is_query || serve->budget.debt < DEBT_MAX;
		return true;
	}
	attempt->may_wait = !mail || mail->room_since_ns == 0 || room_waits(serve, now, mail);
	attempt->has_turn = (turn->granted && turn->work <= WORK_LIGHT) ||
	    (is_query ? budget_reply_limit(serve) : budget_write_limit(serve)) > WORK_LIGHT;
	return turn->work < (turn->granted ? WORK_SLICE : FRAME_WORK_MAX) &&
	    !(mail && mail->room_wanted > 0 && attempt->may_wait && !room_has(serve, now, mail->room_wanted));
}

bool
command_run(struct serve *serve, const struct now *now, struct frame *frame, const struct request *request,
    struct command_turn *turn, struct response *response)
{
	struct attempt *attempt = serve->attempt;
	struct mail *mail = frame->datagram->mail;
	bool is_query = !op_is_write(request->op);

	attempt->work = 0;
	attempt->wait = WAIT_NONE;
	attempt->read_staged = false;
	respond(response, OP_STATUS_BUSY);
	if (!admit(serve, now, mail, turn, is_query))
		return false;
	if (is_query)
		command_execute(serve, now, request, response);
	else
		owner_execute(serve, now, frame, request, response);
	turn->work += attempt->work;
	if (attempt->wait == WAIT_NONE || turn->must_run) {
		frame->uncommitted |= is_query ? attempt->read_staged : owner_tells_of_key(response);
		return true;
	}
	if (mail && attempt->wait != WAIT_TURN) {
		room_waits(serve, now, mail); /* this starts the time */
		mail->room_wanted = attempt->wait == WAIT_MEMORY ? room_for_next(attempt) : 1;
	}
	return false;
}
