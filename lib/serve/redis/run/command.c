#include "serve/redis/run/command.h"

#include "base/mutation.h"
#include "serve/flush.h"
#include "serve/owner.h"
#include "serve/redis/run/direct.h"
#include "serve/redis/run/flat_read.h"
#include "serve/redis/run/limits.h"
#include "serve/redis/run/long_step.h"
#include "serve/redis/run/tries.h"
#include "serve/room.h"

enum {
	SHORT_REPLY_LEN = 1024,          /* needs no item, and so no room in the shard */
	FRAME_WORK_MAX = 4 * WORK_LIGHT, /* after this much, a pass's further commands wait for their turn */
	DEBT_MAX = 8 * WORK_SLICE,       /* with more, a heavy read that cannot wait is refused */
};

bool
command_init(struct serve *serve)
{
	serve->attempt = attempt_create(serve);
	serve->replies = replies_create();
	serve->flat_reads = flat_reads_create();
	return serve->attempt && serve->replies && serve->flat_reads;
}

void
command_deinit(struct serve *serve)
{
	flat_reads_destroy(serve->flat_reads);
	replies_destroy(serve->replies);
	attempt_destroy(serve->attempt);
}

/* --- replies ---------------------------------------------------------------------------------- */

/* Copies a reply into an unpublished item, and into the response. Returns NULL if there is no memory. */
static ON_WORKER struct item *
reply_in_item(struct serve *serve, const struct now *now, struct view key, struct view reply, struct response *response)
{
	struct item *item = serve->attempt->part_item;

	if (item) {
		CHECK(reply.data == item_value(item).data);
		serve->attempt->part_item = NULL;
	} else if (shard_take_plain(serve->shard, now, key, reply.len, &item) == STORE_OK) {
		memcpy(item_value_room(item), reply.data, reply.len);
	} else {
		return NULL;
	}
	response->value = item_value(item);
	response->pins = &item->pins;
	return item;
}

/* Before the attempt, because making room may evict the pages that it reads. */
static ON_WORKER void
take_part_item(struct serve *serve, const struct now *now, const struct request *request)
{
	const uint32_t len = long_reply_string_part_len(&serve->long_replies, request);
	struct item *item;

	if (len > SHORT_REPLY_LEN && shard_take_plain(serve->shard, now, request->key, len, &item) == STORE_OK)
		serve->attempt->part_item = item;
}

/* Makes a reply last as long as the burst. */
static ON_WORKER enum op_status
place_reply(struct serve *serve, const struct now *now, struct view key, struct view reply, struct response *response)
{
	const uint32_t short_len = request_is_handled_read(serve->attempt->request) ? MAILED_READ_LEN : SHORT_REPLY_LEN;
	struct item *item;

	if (reply.len <= short_len && serve->scratch_used < SCRATCH_SIZE / 2) {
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
	return OP_STATUS_BUSY_WRITE_BACKLOG;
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

	serve->attempt->request = request;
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

/* A long step had taken its memory before the burst's other writes were admitted. */
static ON_WORKER enum op_status
prepare(struct attempt *attempt, const struct now *now)
{
	const struct serve *serve = attempt->serve;
	enum op_status status = attempt_status_of(write_set_prepare(attempt->writes, now));
	uint64_t bytes = write_set_usage(attempt->writes)->peak_bytes + tries_reply(attempt).len;

	if (status == OP_STATUS_OK && attempt->may_wait && bytes > WORK_LIGHT && !attempt->hold &&
	    shard_room(serve->shard) < serve->room_kept + margin_for(bytes))
		return OP_STATUS_OUT_OF_MEMORY;
	return status;
}

/* Commits the attempt and puts its reply into the response. Otherwise aborts it, and returns the reason. */
static ON_WORKER enum op_status
commit(struct attempt *attempt, const struct now *now, struct response *response)
{
	struct serve *serve = attempt->serve;
	struct view reply = tries_reply(attempt);
	enum op_status status = prepare(attempt, now);
	struct item *for_replicas = NULL;

	if (status == OP_STATUS_OK && attempt->delegation.takes_version) { /* in the reply, which a retry gets too */
		writer_le64(&attempt->out, write_set_version(attempt->writes));
		reply = tries_reply(attempt);
	}
	if (status == OP_STATUS_OK)
		status = take_reply(serve, now, reply, response, &for_replicas);
	if (__builtin_expect(attempt->flushes > 0, 0) && status == OP_STATUS_OK)
		status = flush_in_step(serve, now, attempt->writes);
	if (status != OP_STATUS_OK) {
		tries_abort(attempt);
		return status;
	}
	if (MUTATED(&serve->config, WRITE_SET_UNGROUPED))
		shard_group(serve->shard, false);
	write_set_commit(attempt->writes, now);
	keep_reply(serve, reply, response, for_replicas);
	if (__builtin_expect(attempt->met_limit != 0, 0) && op_is_delegated(attempt->request->op))
		response->state = attempt->met_limit;
	attempt_count(attempt);
	if (attempt->scripts > 0)
		serve->attempt->committed_calls = &attempt->called;
	budget_charge_staged(serve, now, write_set_usage(attempt->writes)->record_bytes);
	tries_end(attempt, response);
	return OP_STATUS_OK;
}

/* The status of an aborted attempt. BUSY is not remembered for retries, so it also stands for a wait. */
static ON_WORKER enum op_status
judge_abort(struct attempt *attempt, enum op_status status)
{
	const enum op op = attempt->request->op;
	bool lacks_room;

	if (status == OP_STATUS_BUSY_KEY_IN_DOUBT)
		return status;
	if (attempt->limit == STEP_LIMIT_REPLY && attempt->delegation.takes_parts &&
	    long_reply_is_crowded(attempt->serve)) {
		status = OP_STATUS_BUSY_LONG_REPLIES;
		attempt->serve->long_replies.is_room_wanted = true;
	}
	lacks_room = status == OP_STATUS_OUT_OF_MEMORY || op_status_is_busy(status);
	if (status == OP_STATUS_BUSY_OWNER_ROOM ||
	    (status == OP_STATUS_OUT_OF_MEMORY && write_set_usage(attempt->writes)->state == WRITE_SET_FULL))
		attempt->wait = WAIT_NONE; /* no wait would help */
	else if ((attempt->allowance.left < 0 || attempt->limit == STEP_LIMIT_REPLY) && !attempt->has_turn)
		attempt->wait = WAIT_TURN;
	else if (tries_want_more(attempt) && long_step_prepare(attempt->serve))
		attempt->wait = WAIT_STEP;
	else if (tries_want_more(attempt))
		status = OP_STATUS_OUT_OF_MEMORY;
	else if (lacks_room && attempt->may_wait)
		attempt->wait = op_status_is_busy(status) ? WAIT_ENTRIES : WAIT_MEMORY;
	if (attempt->wait == WAIT_TURN || attempt->wait == WAIT_STEP)
		return attempt->wait == WAIT_TURN ? OP_STATUS_BUSY_WRITE_QUEUE : OP_STATUS_BUSY_LONG_STEP;
	if (attempt->wait != WAIT_NONE || (lacks_room && (op == OP_GET || op == OP_PART)))
		return op_status_is_busy(status) ? status : OP_STATUS_BUSY_ITEM_MEMORY;
	if (lacks_room && op == OP_QUERY && status != OP_STATUS_BUSY_LONG_REPLIES) /* plain reads need none */
		status = OP_STATUS_OVER_LIMIT;
	if (status == OP_STATUS_OVER_LIMIT)
		serve_count(attempt->serve, COUNTER_DELEGATED_OVER_LIMIT);
	else if (status == OP_STATUS_OUT_OF_MEMORY)
		serve_count(attempt->serve, COUNTER_NO_MEMORY);
	return status;
}

static ON_WORKER void
respond_abort(struct attempt *attempt, enum op_status status, struct response *response)
{
	if (attempt->lacks_page && attempt->awaits_pages) {
		attempt->wait = WAIT_TURN;
		respond(response, OP_STATUS_BUSY_FETCHING_PAGES);
		return;
	}
	if (attempt->lacks_page) {
		respond(response, attempt->request->op == OP_GET ? OP_STATUS_NOT_FOUND : OP_STATUS_BUSY_PAGE_MISSING);
		return;
	}
	respond(response, judge_abort(attempt, status));
	if (response->status == OP_STATUS_OVER_LIMIT)
		response->number = limits_exceeded(attempt);
}

/* Returns false if nothing has changed, and an attempt must run the command. */
static ON_WORKER bool
try_direct(struct serve *serve, const struct now *now, struct response *response)
{
	struct attempt *attempt = serve->attempt;
	struct item *for_replicas = NULL;
	struct direct direct;

	respond(response, OP_STATUS_OK);
	if (!direct_prepare(attempt, &direct) ||
	    take_reply(serve, now, attempt_reply(attempt), response, &for_replicas) != OP_STATUS_OK ||
	    !direct_commit(attempt, &direct)) {
		direct_undo(attempt);
		if (for_replicas)
			shard_give(serve->shard, for_replicas);
		return false;
	}
	keep_reply(serve, attempt_reply(attempt), response, for_replicas);
	attempt->work = (uint64_t)(WORK_LIGHT - attempt->allowance.left);
	attempt->has_only_read = attempt->request->op == OP_QUERY && !response->pins; /* an item may evict a key */
	return true;
}

/* The request is known to be long. Commits its step if that has run, and otherwise asks for one. */
static ON_WORKER void __attribute__((noinline))
execute_long(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct attempt *own = serve->attempt, *step;
	struct mail_step *history = &own->long_mail->step;
	enum op_status status;

	own->now = now;
	own->request = request;
	step = long_step_claim(serve, now, own->long_mail, request, &status, response);
	if (!step) {
		own->wait = own->has_turn ? WAIT_STEP : WAIT_TURN;
		respond(response, OP_STATUS_BUSY_LONG_STEP);
		return;
	}
	own->step_ns = now->mono_ns - step->began_ns;
	step->may_wait = own->may_wait;
	step->wait = WAIT_NONE;
	/* Only the commit shows that the table or the staging ring is too small for new pages. */
	if (status == OP_STATUS_OK && (status = commit(step, now, response)) == OP_STATUS_OVER_LIMIT &&
	    tries_go_on(step, status, 0)) {
		step->wait = WAIT_STEP;
		respond(response, OP_STATUS_BUSY_LONG_STEP);
	} else if (status != OP_STATUS_OK) {
		respond_abort(step, status, response);
	}
	history->is_large |= step->lacks_memory;
	history->stays_flat = step->stays_flat;
	own->wait = step->wait;
	own->wanted = step->wanted;
	own->read_staged = step->read_staged;
	long_step_end(serve, now);
}

/* What an attempt may spend in this round. */
static int64_t
allow_work(struct attempt *attempt)
{
	const struct serve_config *config = &attempt->serve->config;
	const int64_t limit = tries_work_limit(attempt);

	attempt->has_more_memory = config->steps && request_may_take_long(attempt->request) && !attempt->must_run;
	attempt->has_more_work = attempt->has_more_memory && limit > attempt_work_max(config);
	attempt->has_more_writes = attempt->has_more_memory;
	if (!attempt->has_turn)
		return WORK_LIGHT;
	return attempt->has_more_work ? attempt_work_max(config) : limit;
}

void
command_execute(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct attempt *attempt = serve->attempt;
	enum op_status status;
	int64_t allowed;

	if (__builtin_expect(attempt->long_mail != NULL, 0)) {
		execute_long(serve, now, request, response);
		return;
	}
	/* Even reading a longer text is too much for a round. */
	attempt_take(attempt, now, request, request->value.len <= ATTEMPT_WORK || !serve->config.steps);
	if (attempt->is_single && try_direct(serve, now, response))
		return;
	allowed = allow_work(attempt);
	if (!tries_begin(attempt, allowed)) {
		respond_abort(attempt, OP_STATUS_OVER_LIMIT, response);
		return;
	}
	if (request->op == OP_PART && attempt->has_turn)
		take_part_item(serve, now, request);
	do {
		status = tries_run(attempt, response);
		if (status == OP_STATUS_OK)
			status = commit(attempt, now, response);
	} while (status != OP_STATUS_OK && tries_go_on(attempt, status, allowed));
	if (attempt->part_item)
		shard_give(serve->shard, attempt->part_item);
	attempt->part_item = NULL;
	if (status != OP_STATUS_OK)
		respond_abort(attempt, status, response);
	attempt->work += attempt_spent(attempt, allowed);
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

	attempt->must_run = turn->must_run;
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

static uint64_t
hint_of(const struct request *request)
{
	return request->digest + request->value.len;
}

/* The mail of a request that is known to be long, or NULL. A pass becomes a mail first, and is then not tried again. */
static struct mail *
find_long_mail(const struct serve *serve, struct mail *mail, const struct request *request)
{
	if (!mail || !(mail->step.is_long || (serve->steps.hint == hint_of(request) && serve->steps.step)))
		return NULL;
	return request_may_take_long(request) && !serve->attempt->must_run ? mail : NULL;
}

static ON_WORKER void
note_wait(struct serve *serve, const struct now *now, struct mail *mail, const struct request *request)
{
	const struct attempt *attempt = serve->attempt;

	if (attempt->wait == WAIT_STEP) {
		serve->steps.hint = mail ? 0 : hint_of(request);
		if (mail)
			mail->step.waits = mail->step.is_long = true;
	} else if (mail && attempt->wait != WAIT_TURN) {
		room_waits(serve, now, mail); /* this starts the time */
		mail->room_wanted = attempt->wait == WAIT_MEMORY ? room_for_next(attempt) : 1;
	}
}

/* A retry's result, or a refusal, may have been found in place of the step's. */
static ON_WORKER void __attribute__((noinline))
leave_long_step(struct serve *serve, const struct now *now, struct mail *mail)
{
	if (step_queue_is_owner(serve, mail))
		long_step_end(serve, now);
	mail->step = (struct mail_step){ 0 };
}

static void
note_duration(struct serve *serve, uint64_t began_ns, struct response *response)
{
	const uint64_t ns = meter_since(&serve->facts.facts.meter, began_ns);

	serve->timed_ns += ns;
	response->version = ns + serve->attempt->step_ns;
	if (!serve->attempt->committed_calls)
		return;
	script_calls_count(serve->attempt->committed_calls, serve->facts.facts.meter.stats, response->version);
	serve->attempt->committed_calls = NULL;
}

bool
command_run(struct serve *serve, const struct now *now, struct frame *frame, const struct request *request,
    struct command_turn *turn, struct response *response)
{
	struct attempt *attempt = serve->attempt;
	struct mail *mail = frame->datagram->mail;
	bool is_query = !op_is_write(request->op);
	uint64_t began_ns;

	attempt->work = attempt->step_ns = 0;
	attempt->wait = WAIT_NONE;
	attempt->read_staged = attempt->has_only_read = false;
	respond(response, OP_STATUS_BUSY_WRITE_QUEUE);
	if (!admit(serve, now, mail, turn, is_query))
		return false;
	attempt->long_mail = find_long_mail(serve, mail, request);
	began_ns = meter_clock(&serve->facts.facts.meter);
	if (is_query)
		command_execute(serve, now, request, response);
	else
		owner_execute(serve, now, frame, request, response);
	if (op_is_delegated(request->op) || request->op == OP_PART)
		note_duration(serve, began_ns, response);
	turn->work += attempt->work;
	turn->has_only_read = attempt->has_only_read;
	if (attempt->wait == WAIT_NONE || turn->must_run) {
		frame->uncommitted |= is_query ? attempt->read_staged : owner_tells_of_key(response);
		if (__builtin_expect(attempt->long_mail != NULL, 0))
			leave_long_step(serve, now, mail);
		return true;
	}
	note_wait(serve, now, mail, request);
	return false;
}
