#include "serve/redis/run/long_step.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/long_text.h"
#include "base/mutation.h"
#include "serve/redis/run/limits.h"
#include "serve/redis/run/step_board.h"
#include "serve/redis/run/step_room.h"
#include "serve/redis/run/step_thread.h"
#include "serve/redis/run/tries.h"
#include "serve/room.h"
#include "serve/route.h"
#include "store/arena.h"

enum {
	CHECK_WORK = 16 << 10, /* between two looks at the clock */
	CLOCK_MARGIN_NS = 250 * NS_PER_MS,
	IDLE_ROUNDS = 4,           /* before a slice; a forwarded request takes several, and the core's between them */
	SLICE_PART = 128,          /* of the budget; a slice ends when it has written so much */
	FREEING_WAIT_MS = 10000,   /* defragmentation walks the whole table */
	KEPT_MEMORY_MAX = 4 << 20, /* a step that has used more gives all its memory back */
	PURGE_GROWTH = 2 << 20,    /* of a script's heap, between two purges of the allocator's free pages */
	CLAIM_WAIT_MS = ROOM_WAIT_MAX_MS + 2 * COMMIT_WAIT_MS, /* its mail was lost, or refused, if it takes longer */
};

enum stage {
	STAGE_WAITING,  /* for its memory */
	STAGE_RUNNING,
	STAGE_RESERVING, /* the thread's job has returned with a large write */
	STAGE_FINISHED,
	STAGE_SENT,     /* its mail is on its way to claim it */
	STAGE_CLAIMED,
	STAGE_CLOSING,  /* its write set, in slices */
};

struct long_step {
	struct serve *serve;
	struct attempt *attempt;
	struct step_thread *thread;
	/* the worker's */
	enum stage stage;
	uint64_t conditions;          /* when it began to run */
	uint64_t since_ns;            /* of the first round after the last slice, or after its mail was sent */
	uint32_t rounds, idle_rounds; /* since then */
	uint64_t room_wanted;         /* before the next slice */
	bool waits_for_room;          /* false once that was in vain */
	struct step_room room;
	enum keyspace_event named;    /* the step's serve->keyspace.named, between slices */
	_Atomic bool is_cancelled;
	/* whoever has the turn */
	struct now now;
	struct request request;
	struct response response;
	enum op_status status;        /* OK: the write set is open */
	struct mail_step history;
	bool has_memory;              /* resp.step_memory */
	int64_t allowed, spent;
	uint64_t paused_bytes;        /* the most that its write set had needed at the last pause */
	uint64_t purged_heap;         /* the script's largest heap at the last purge */
	struct hold hold;
	struct long_text *long_text;  /* that has the request's value; NULL: `text` has it, behind the key */
	uint8_t text[STORED_KEY_LEN_MAX + BLOCK_MAX];
};

/* --- on the step thread ------------------------------------------------------------------------- */

static struct long_step *
step_of(const struct allowance *allowance)
{
	return ((const struct attempt *)(const void *)((const char *)allowance - offsetof(struct attempt, allowance)))
	    ->serve->steps.step;
}

/* It may be apart, so it reads only atomics of the worker. */
static void
end_if_cancelled(struct long_step *step)
{
	const struct serve_config *config = &step->serve->config;

	if (step->is_cancelled || step_board_is_killed(config->steps, config->worker))
		step->attempt->allowance.left = -1;
}

static void
schedule_check(const struct long_step *step)
{
	struct allowance *allowance = &step->attempt->allowance;
	const struct serve_config *config = &step->serve->config;
	const int64_t work = config->times_scripts ? CHECK_WORK : attempt_work_max(config);

	allowance->check_at = allowance->left > work ? allowance->left - work : 0;
}

/*
 * A string or a table that doubles never fits into the blocks that it has freed. jemalloc would keep those blocks
 * resident for seconds, beside the memory that the step may use. A script whose heap no longer grows keeps its pages.
 */
static void
purge_if_heap_grew(struct long_step *step)
{
	const uint64_t heap = step->attempt->memory.heap;

	if (heap < step->purged_heap + PURGE_GROWTH)
		return;
	step->purged_heap = heap;
	arena_purge_own();
}

/* The estimate misses cache misses and page faults, so the thread's CPU time counts if it is much higher. */
static void
check(struct allowance *allowance)
{
	struct long_step *step = step_of(allowance);
	const uint64_t bytes = write_set_usage(step->attempt->writes)->peak_bytes;

	purge_if_heap_grew(step);
	if (step_thread_is_due(step->thread) ||
	    bytes > step->paused_bytes + shard_budget(step->serve->shard) / SLICE_PART) {
		const int64_t left = step->allowed + CLOCK_MARGIN_NS - (int64_t)step_thread_spent_ns(step->thread);

		if (allowance->left > left)
			allowance->left = left;
		step->paused_bytes = bytes;
		step->spent = step->allowed - allowance->left;
		step_thread_pause(step->thread);
	}
	end_if_cancelled(step);
	schedule_check(step);
}

static void
set_apart(struct allowance *allowance, bool is_apart)
{
	struct long_step *step = step_of(allowance);

	step_thread_set_apart(step->thread, is_apart);
	if (!is_apart)
		end_if_cancelled(step);
}

static void
pause_if_due(struct long_step *step)
{
	if (step_thread_is_due(step->thread))
		step_thread_pause(step->thread);
}

static ON_WORKER void
discard_writes(struct long_step *step)
{
	for (; write_set_is_closing(step->attempt->writes); pause_if_due(step))
		write_set_close_slice(step->attempt->writes, &step->now);
}

static ON_WORKER enum op_status
run_tries(struct long_step *step)
{
	struct attempt *attempt = step->attempt;
	enum op_status status;

	if (!tries_begin(attempt, step->allowed))
		return OP_STATUS_OVER_LIMIT;
	attempt->is_long = attempt->delegation.takes_parts && long_reply_has_room(step->serve);
	attempt->stays_flat = step->history.stays_flat;
	do {
		schedule_check(step);
		step->paused_bytes = 0;
		status = tries_run(attempt, &step->response);
		discard_writes(step);
	} while (status != OP_STATUS_OK && !step->is_cancelled && tries_go_on(attempt, status, step->allowed));
	while (status == OP_STATUS_OK && !step->is_cancelled && write_set_weigh(attempt->writes, &step->now))
		pause_if_due(step);
	return status;
}

/* Freeing so much takes longer than a slice. */
static void
give_memory_back(struct long_step *step)
{
	step_thread_set_apart(step->thread, true);
	attempt_release(step->attempt);
	arena_purge_own();
	step_thread_set_apart(step->thread, false);
}

static void
run_job(void *context)
{
	struct long_step *step = context;
	struct attempt *attempt = step->attempt;
	const struct serve_config *config = &step->serve->config;
	uint64_t bytes = ATTEMPT_MEMORY;

	role_worker_begin(); /* it has the worker's turn */
	if (step->has_memory && config->resp_step_memory > bytes && attempt_reserve(attempt, config->resp_step_memory))
		bytes = config->resp_step_memory;
	attempt->memory = (struct step_memory){ .left = bytes };
	step->purged_heap = 0;
	step->status = attempt_reserve(attempt, bytes) ? run_tries(step) : OP_STATUS_OUT_OF_MEMORY;
	if (bytes - attempt->memory.left > KEPT_MEMORY_MAX || attempt->lacks_memory)
		give_memory_back(step);
}

/* --- slices ----------------------------------------------------------------------------------- */

/* What a write set relies on, beside its keys. */
static uint64_t
read_conditions(const struct serve *serve)
{
	const uint64_t level = serve->ring ? serve->ring->snapshot.feature_level : 0;

	return serve->keyspace.flags | level << 32 | (uint64_t)serve->copied << 48 |
	    (uint64_t)(serve->commit_wait != NULL) << 49;
}

static ON_WORKER void
cancel_if_outdated(struct long_step *step)
{
	const struct serve *serve = step->serve;
	const bool is_lost =
	    !route_is_ours(serve, step->request.slot) && !MUTATED(&serve->config, STEP_OUTLIVES_TAKEOVER);

	if (is_lost || step_room_is_void(&step->room, serve) || (step->stage != STAGE_WAITING &&
	    (hold_is_broken(&step->hold) || step->conditions != read_conditions(serve))))
		step->is_cancelled = true;
}

static ON_WORKER void
resume(struct long_step *step)
{
	hold_resume(&step->hold);
	keyspace_select_step(step->serve, true);
	step->serve->keyspace.named = step->named;
}

static ON_WORKER void
suspend(struct long_step *step)
{
	step->named = step->serve->keyspace.named;
	step->serve->keyspace.named = KEY_EVENT_NONE;
	keyspace_select_step(step->serve, false);
	hold_pause(&step->hold);
}

static ON_WORKER void
finish(struct long_step *step)
{
	step->stage = STAGE_FINISHED;
	step->room_wanted = step->status == OP_STATUS_OK ? 2ull * tries_reply(step->attempt).len : 0;
	/* At once, so that the burst in which the step is claimed has no frame that was admitted earlier. */
	step->serve->steps.is_closed = step->status == OP_STATUS_OK && write_set_needs_slices(step->attempt->writes);
	step->rounds = step->idle_rounds = 0;
}

/* Nothing is evicted during a slice, so the room for its writes is made before it, by what the last one has taken. */
static ON_WORKER void
run_slice(struct long_step *step, const struct now *now)
{
	const struct write_set_usage *usage = write_set_usage(step->attempt->writes);
	const uint64_t before = step->hold.set ? usage->peak_bytes : 0;
	bool has_returned;

	resume(step);
	has_returned = step_thread_run(step->thread);
	suspend(step);
	step->room_wanted = step->hold.set && usage->peak_bytes > before ? 2 * (usage->peak_bytes - before) : 0;
	step->rounds = step->idle_rounds = 0;
	if (!has_returned)
		return;
	if (step->status == OP_STATUS_OK && !step->is_cancelled && step_room_begin(&step->room, step->attempt, now))
		step->stage = STAGE_RESERVING;
	else
		finish(step);
}

static ON_WORKER bool
awaits_room(struct long_step *step, const struct now *now)
{
	const uint64_t wait_ms = shard_is_freeing(step->serve->shard, now) ? FREEING_WAIT_MS : ROOM_WAIT_MS;

	if (step->room_wanted == 0 || !step->waits_for_room || room_has(step->serve, now, step->room_wanted))
		return false;
	return step->waits_for_room =
	    shard_may_gain_room(step->serve->shard) && now->mono_ns < step->since_ns + wait_ms * NS_PER_MS;
}

/* A full rte_hash needs a grace period between evicting keys and reusing their positions. */
static ON_WORKER bool
awaits_places(struct long_step *step, const struct now *now)
{
	struct shard *shard = step->serve->shard;
	const uint64_t evictions = store_evictions(step->serve->config.store, step->serve->config.worker);

	if (!step->serve->steps.is_closed || shard_make_places(shard, now, write_set_new_keys(step->attempt->writes)))
		return false;
	if (store_evictions(step->serve->config.store, step->serve->config.worker) != evictions)
		step->since_ns = now->mono_ns;
	return now->mono_ns < step->since_ns + ROOM_WAIT_MS * NS_PER_MS;
}

static ON_WORKER bool
is_slice_due(struct long_step *step, const struct now *now)
{
	if (step->is_cancelled)
		return true;
	return step->rounds > 0 && !awaits_room(step, now) &&
	    (step->idle_rounds >= IDLE_ROUNDS || now->mono_ns >= step->since_ns + STEP_SLICE_NS);
}

/* Returns false if it needs the node's memory, and another step has that. */
static ON_WORKER bool
start_running(struct long_step *step, const struct now *now)
{
	struct serve *serve = step->serve;
	struct attempt *attempt = step->attempt;

	step->has_memory = step_board_take_memory(serve->config.steps, serve->config.worker, step->history.is_large);
	if (!step->has_memory && step->history.is_large)
		return false;
	step->stage = STAGE_RUNNING;
	step->now = *now;
	step->conditions = read_conditions(serve);
	hold_begin(&step->hold, serve->shard, now, serve->steps.slot);
	step->hold.mutation = serve->config.mutation;
	attempt->began_ns = now->mono_ns;
	attempt_take(attempt, &step->now, &step->request, true);
	attempt->has_more_memory = !step->has_memory;
	write_set_make_long(attempt->writes);
	attempt->read_staged = false;
	step->allowed = tries_work_limit(attempt) - (int64_t)step->history.work;
	return true;
}

/* --- the life of a step ------------------------------------------------------------------------- */

static void
destroy(struct long_step *step)
{
	step_thread_destroy(step->thread);
	attempt_destroy(step->attempt);
	free(step);
}

bool
long_step_prepare(struct serve *serve)
{
	struct long_step *step;

	if (serve->steps.step)
		return true;
	step = calloc(1, sizeof *step);
	if (!step)
		return false;
	step->serve = serve;
	step->attempt = attempt_create(serve);
	step->thread = step_thread_create(run_job, step, serve->config.worker, serve->config.times_scripts);
	if (!step->attempt || !step->thread) {
		destroy(step);
		return false;
	}
	step->attempt->hold = &step->hold;
	step->attempt->allowance = (struct allowance){ .check = check, .set_apart = set_apart };
	step->attempt->has_turn = true;
	serve->steps.step = step;
	return true;
}

/* The mail's memory belongs to another thread, which may free it when the process stops. */
static void
copy_request(struct long_step *step, const struct mail *mail)
{
	struct request *request = &step->request;
	uint64_t ops = mail->ops;

	for (uint32_t i = 0; i < mail->first_op; i++)
		ops &= ops - 1;
	*request = mail->ask->requests[__builtin_ctzll(ops)];
	step->long_text = request->value.len > VALUE_LEN_MAX ? request->text : NULL;
	CHECK(request_may_be_long(request) && request->key.len <= STORED_KEY_LEN_MAX &&
	    (step->long_text || request->value.len <= BLOCK_MAX));
	request->key.data = memcpy(step->text, request->key.data, request->key.len);
	if (step->long_text)
		long_text_hold(step->long_text);
	else if (request->value.len > 0)
		request->value.data = memcpy(step->text + request->key.len, request->value.data, request->value.len);
	request->digest = store_digest(step->serve->config.store, request->key);
	request->slot = serve_has_one_writer(step->serve) ? 0 : slot_of_key(request->key);
}

void
long_step_begin(struct serve *serve, struct mail *mail)
{
	struct long_step *step = serve->steps.step;

	CHECK(step && !serve->steps.is_running && mail->service == SERVICE_ASK);
	copy_request(step, mail);
	step->history = mail->step;
	step->stage = STAGE_WAITING;
	step->is_cancelled = false;
	step->waits_for_room = true;
	step->room_wanted = 0;
	step->spent = 0;
	step->rounds = step->idle_rounds = IDLE_ROUNDS; /* its first slice is due at once */
	serve->steps.owner = mail;
	serve->steps.is_running = true;
	step_board_note_long_step(serve->config.steps, serve->config.worker, true);
	serve->steps.slot = serve_has_one_writer(serve) && op_is_delegated(step->request.op) ? SLOT_COUNT :
	    slot_of_key(step->request.key);
	serve_count(serve, COUNTER_LONG_STEPS);
}

void
long_step_end(struct serve *serve, const struct now *now)
{
	struct long_step *step = serve->steps.step;

	CHECK(serve->steps.owner && step->stage != STAGE_RUNNING);
	if (step->stage != STAGE_WAITING) {
		resume(step);
		if (step->stage != STAGE_CLAIMED && step->status == OP_STATUS_OK)
			tries_abort(step->attempt);
		suspend(step);
		hold_end(&step->hold);
	}
	step_room_end(&step->room, serve, step->stage == STAGE_CLAIMED);
	if (step->long_text)
		long_text_let_go(step->long_text);
	step_board_give_memory(serve->config.steps, serve->config.worker);
	step_queue_disown(serve, now && step->stage < STAGE_SENT);
	step->stage = STAGE_CLOSING;
	if (!write_set_is_closing(step->attempt->writes))
		step_queue_release(serve, now);
}

static ON_WORKER void
close_slice(struct serve *serve, const struct now *now)
{
	struct write_set *writes = serve->steps.step->attempt->writes;
	const bool installs = shard_is_installing(serve->shard);

	write_set_close_slice(writes, now);
	if (installs)
		progress_note_own(store_progress(serve->config.store));
	if (write_set_is_closing(writes))
		return;
	serve->steps.installed += installs;
	step_queue_release(serve, now);
}

void
long_step_finish_installing(struct serve *serve, const struct now *now)
{
	while (shard_is_installing(serve->shard))
		close_slice(serve, now);
}

/* A script that was killed stays so, although its step was cancelled too. */
static bool
must_restart(const struct long_step *step)
{
	return step->is_cancelled && (step->stage == STAGE_WAITING || step->attempt->limit != STEP_LIMIT_KILLED);
}

static ON_WORKER void
restart(struct long_step *step, const struct now *now)
{
	struct serve *serve = step->serve;

	if (step->stage < STAGE_SENT)
		serve->steps.owner->step.work += (uint64_t)step->spent;
	serve_count(serve, COUNTER_LONG_STEPS_CANCELLED);
	long_step_end(serve, now);
}

void
long_step_begin_burst(struct serve *serve, struct burst *burst)
{
	struct long_step *step = serve->steps.step;
	struct mail *mail = serve->steps.owner;

	if (step->rounds++ == 0)
		step->since_ns = burst->now.mono_ns;
	step->idle_rounds = burst->datagram_count + burst->turn_count == 0 ? step->idle_rounds + 1 : 0;
	step_queue_tend(serve, burst, step->stage < STAGE_SENT);
	if (step->stage != STAGE_FINISHED || awaits_room(step, &burst->now) || awaits_places(step, &burst->now))
		return;
	step->stage = STAGE_SENT;
	step->since_ns = burst->now.mono_ns;
	mail->step.work += (uint64_t)step->spent;
	step_queue_send(serve, burst, mail, MAIL_GRANTED);
}

bool
long_step_tick(struct serve *serve, const struct now *now)
{
	struct long_step *step = serve->steps.step;

	if (step->stage == STAGE_CLOSING) {
		close_slice(serve, now);
		return true;
	}
	cancel_if_outdated(step);
	if (step->stage == STAGE_WAITING && !step->is_cancelled && !start_running(step, now))
		return false;
	if (step->stage == STAGE_RUNNING && is_slice_due(step, now))
		run_slice(step, now);
	if (step->stage == STAGE_RESERVING && !must_restart(step)) {
		const enum step_room_state state = step_room_tick(&step->room, step->attempt, now);

		if (state != STEP_ROOM_IS_OVER)
			return state == STEP_ROOM_WORKS;
		finish(step);
	}
	if (step->stage != STAGE_RUNNING && must_restart(step))
		restart(step, now);
	else if (step->stage == STAGE_SENT && now->mono_ns > step->since_ns + CLAIM_WAIT_MS * NS_PER_MS)
		long_step_end(serve, now);
	return true;
}

struct attempt *
long_step_claim(struct serve *serve, const struct now *now, const struct mail *mail, const struct request *request,
    enum op_status *status, struct response *response)
{
	struct long_step *step = serve->steps.step;

	if (!step_queue_is_owner(serve, mail))
		return NULL;
	CHECK(step->stage == STAGE_SENT);
	cancel_if_outdated(step);
	if (must_restart(step) || request->index != step->request.index) {
		restart(step, now);
		return NULL;
	}
	resume(step);
	step->stage = STAGE_CLAIMED;
	step->now = *now;
	step->attempt->request = request;
	if (step->room.is_late)
		tries_abort(step->attempt);
	*status = step->room.is_late ? OP_STATUS_BUSY_OWNER_ROOM : step->status;
	*response = step->response;
	return step->attempt;
}

void
long_step_deinit(struct serve *serve)
{
	struct long_step *step = serve->steps.step;

	if (!step)
		return;
	step->is_cancelled = true;
	while (serve->steps.owner && step->stage == STAGE_RUNNING)
		run_slice(step, &step->now);
	if (serve->steps.owner)
		long_step_end(serve, NULL);
	while (write_set_is_closing(step->attempt->writes))
		write_set_close_slice(step->attempt->writes, &step->now);
	destroy(step);
	serve->steps.step = NULL;
}
