#include "base/check.h"
#include "base/mutation.h"
#include "proto/peer/feature.h"
#include "proto/step.h"
#include "ring/slot.h"
#include "serve/ask.h"
#include "serve/batch.h"
#include "serve/flush.h"
#include "serve/hand_over.h"
#include "serve/insight/clients.h"
#include "serve/isolation.h"
#include "serve/level.h"
#include "serve/list.h"
#include "serve/local.h"
#include "serve/notify/notify.h"
#include "serve/owner.h"
#include "serve/read.h"
#include "serve/redis/pages/ahead.h"
#include "serve/redis/pages/fetch.h"
#include "serve/redis/pages/purge.h"
#include "serve/redis/pages/request.h"
#include "serve/redis/pages/string_reply.h"
#include "serve/redis/run/command.h"
#include "serve/redis/run/flat_read.h"
#include "serve/redis/run/hash_operation.h"
#include "serve/redis/run/string_operation.h"
#include "serve/replica_read.h"
#include "serve/room.h"
#include "serve/route.h"
#include "serve/run.h"
#include "store/reap.h"

/*
 * Slot and shard of the request's key; whether it is to be looked up. A write
 * run here is looked up for the sake of its cache lines: it then finds table and item near.
 */
static inline bool
prepare(struct run *run, struct request *request, uint32_t *owner)
{
	uint32_t worker = run->serve->config.worker;

	if (!op_has_key(request->op))
		return false;
	/* Where one worker has all keys, nothing depends on the slot. */
	if (!(request->flags & (REQUEST_TRUST_SLOT | REQUEST_SLOT_KNOWN)))
		request->slot = serve_has_one_writer(run->serve) ? 0 : slot_of_key(request->key);
	*owner = serve_owner(run->serve, request->slot);
	run->mis_steered += *owner != worker;
	if (request_is_read(request))
		return true;
	if (*owner != worker)
		return false;
	if (request->flags & REQUEST_ONCE)
		once_prefetch(run->serve->once, request->client, request->sequence);
	shard_prefetch_staged(run->serve->shard, request->digest);
	return true;
}

static inline void
note_overlaps(struct run *run, uint32_t shards)
{
	if (__builtin_expect(shards == 0, 1))
		return;
	run->overlapped |= shards & ~(1u << run->serve->config.worker);
	run->careful |= run->overlapped;
}

static ON_WORKER void
look_up(struct run *run, struct request *requests, uint32_t n, struct batch *batch)
{
	const struct store *store = run->serve->config.store;
	uint64_t expired = 0;
	uint32_t wanted = 0;

	digest_keys(store, requests, n);
	for (uint32_t i = 0; i < n; i++) {
		struct request *request = &requests[i];
		uint32_t owner;

		if (__builtin_expect(request->flags & REQUEST_AT_REPLICA, 0)) {
			batch->items[i] = NULL; /* read_again() takes its item */
			continue;
		}
		if (!prepare(run, request, &owner))
			continue;
		batch->places[wanted] = (uint8_t)i;
		batch->lookups[wanted++] =
		    (struct lookup){ request->key, request->digest, owner, request->op == OP_SET };
	}
	if (wanted == 0)
		return;
	note_overlaps(run, store_find(store, run->now, batch->lookups, wanted, batch->found, &expired));
	for (uint32_t i = 0; i < wanted; i++) {
		const struct item *item = batch->found[i];

		batch->items[batch->places[i]] = item;
		if (item)
			prefetch_value(item);
	}
	if (shard_has_trees(run->serve->shard))
		ahead_load(run->serve, requests, batch->lookups, batch->places, batch->found, wanted);
	for (; expired != 0; expired &= expired - 1)
		run->tally.expired += requests[batch->places[__builtin_ctzll(expired)]].op == OP_GET;
}

/* A key of this worker whose newest value only this worker sees yet. */
static inline bool
is_staged(const struct run *run, const struct request *request)
{
	return __builtin_expect(run->serve->commit_wait != NULL, 0) && serve_owner(run->serve, request->slot) == run->serve->config.worker &&
	    shard_is_staged(run->serve->shard, request->digest);
}

static ON_WORKER const struct item *
find_one(struct run *run, const struct request *request)
{
	struct lookup lookup = { request->key, request->digest, serve_owner(run->serve, request->slot), false };
	const struct item *item;
	uint64_t expired = 0;

	if (is_staged(run, request)) {
		run->frame->uncommitted = true;
		return shard_find(run->serve->shard, run->now, request->key, request->digest);
	}
	note_overlaps(run, store_find(run->serve->config.store, run->now, &lookup, 1, &item, &expired));
	return item;
}

/* The control plane asks what this very node holds. */
static bool
is_of_this_node(const struct run *run)
{
	const struct mail *mail = run->frame->datagram->mail;

	return mail && mail->local;
}

/* Hands a request over to its worker, or answers why not. */
static ON_WORKER void
run_elsewhere(struct run *run, struct request *request, uint32_t to, struct response *response)
{
	enum op_status status = hand_over(run->serve, &run->over, run->frame, request, to);

	if (status == OP_STATUS_OK)
		run->mailed |= doubts(request);
	else
		respond(response, status);
}

/* An ask is not for all requests of its pass: those behind the guard are counted by their index there. */
static void
bar(struct run *run, const struct request *guard, uint32_t place, uint8_t why)
{
	const struct request *requests = run->burst->requests;
	bool ask = run->frame->service == SERVICE_ASK;
	uint32_t end = place + 1;

	while (end < run->frame_end && (ask ? (uint32_t)requests[end].index - guard->index : end - place) <= guard->length)
		end++;
	run->barred = end;
	run->why = why;
}

/* A request whose guard has failed. It gets the guard's status: only CHANGED says that a key has changed. */
static ON_WORKER void
skip(struct run *run, struct request *request, struct response *response)
{
	if (request->op == OP_ANSWERED)
		return;
	if (run->why == OP_STATUS_OK) {
		respond(response, request->op == OP_NONE ? request->local : OP_STATUS_BUSY_READ_IN_STEP);
		request->flags |= request->op == OP_NONE ? 0 : REQUEST_FOREIGN;
		return;
	}
	if (op_is_write(request->op) && (request->options & REQUEST_ITEM))
		shard_give(run->serve->shard, request->item);
	respond(response, run->why);
}

/* A write of this worker's own that has to wait. */
static ON_WORKER void __attribute__((noinline))
postpone_write(struct run *run, struct request *request, struct response *response)
{
	struct mail *mail = run->frame->datagram->mail;

	/* Waiting writes leave some mails to other clients. */
	if (mail ? mail->budget == MAIL_REFUSED : run->serve->budget.active && run->serve->mails.out >= MAILS_MAX / 2) {
		respond(response, run->serve->steps.is_running ? OP_STATUS_BUSY_LONG_STEP :
		    mail ? OP_STATUS_BUSY_WRITE_BACKLOG : OP_STATUS_BUSY_WRITE_QUEUE);
		return;
	}
	run_elsewhere(run, request, run->serve->config.worker, response);
	if (mail)
		mail->budget = MAIL_PAUSED;
}

/* A RENAME stores its value and deletes the source by version in one step. If the first fails, the source must stay. */
static void
spare_source(struct run *run, uint32_t place, const struct response *response)
{
	const struct request *set = &run->burst->requests[place];

	if (response->status == OP_STATUS_OK || set->op != OP_SET || !(set->options & REQUEST_JOINS_NEXT) ||
	    place + 1 == run->frame_end || set[1].op != OP_DELETE || !(set[1].flags & REQUEST_CAS))
		return;
	run->barred = place + 2;
	run->why = response->status;
}

/* A step that does not end with a write stays open until the next write, or the end of the burst. */
static ON_WORKER void __attribute__((noinline))
write_in_step(struct run *run, const struct request *request, uint32_t place, struct response *response)
{
	if (!run->in_step)
		shard_begin_step(run->serve->shard);
	owner_execute(run->serve, run->now, run->frame, request, response);
	spare_source(run, place, response);
	run->in_step = request->options & REQUEST_JOINS_NEXT;
	if (!run->in_step)
		shard_end_step(run->serve->shard);
}

/* --- requests that run as attempts (redis/run/command.h) ---------------------------------------- */

/* Only the passes of connections can be divided, and not within a step. */
static bool
may_defer(const struct run *run, uint32_t place)
{
	const struct frame *frame = run->frame;
	const struct request *request = &run->burst->requests[place];

	if (!frame_is_pass(frame))
		return false;
	return place == frame->first || !(request[-1].options & REQUEST_JOINS_NEXT);
}

/* Returns false if the request must wait without a try. */
static ON_WORKER bool
begin_attempt(struct run *run, bool must_run, bool writes)
{
	const struct frame *frame = run->frame;

	if (run->commands.frame != frame)
		run->commands = (struct command_turn){ .frame = frame, .granted = frame->datagram->mail && run->has_turn };
	if (writes && !must_run && serve_shares_writes(run->serve))
		shard_group(run->serve->shard, true); /* each attempt may fill a group */
	run->commands.must_run = must_run;
	run->commands.has_only_read = false;
	if (must_run)
		return true;
	if (run->in_step)
		shard_end_step(run->serve->shard);
	run->in_step = false;
	return !frame->rereads;
}

/* If the request has not run, it waits with all behind it, as a mail in the budget's queue. */
static ON_WORKER void
end_attempt(struct run *run, bool has_run, struct request *request, uint32_t place, struct response *response)
{
	struct mail *mail = run->frame->datagram->mail;

	if (has_run && run->commands.has_only_read)
		return;
	run->written = UINT64_MAX; /* even an aborted attempt may have evicted a key */
	if (has_run) {
		run->tight = room_is_tight(run->serve);
		run->rare |= run->tight;
	} else if (mail) {
		run_pause_mail(run, mail, place);
	} else {
		run->frame->rereads = true; /* pass_keep() leaves them unanswered, like deferred reads */
		run->barred = run->frame_end;
		run->why = OP_STATUS_OK;
		skip(run, request, response);
	}
}

/* A transaction, a script or a large command. */
static ON_WORKER void __attribute__((noinline))
run_delegated(struct run *run, struct request *request, uint32_t place, struct response *response)
{
	struct serve *serve = run->serve;

	if (serve_owner(serve, request->slot) != serve->config.worker || place >= run->wait_from) {
		respond(response, OP_STATUS_BUSY_NOT_RUN);
		return;
	}
	if (__builtin_expect(run->watched, 0))
		track_foreign_author(serve, run->frame, request);
	end_attempt(run, begin_attempt(run, false, true) &&
	    command_run(serve, run->now, run->frame, request, &run->commands, response), request, place, response);
	if (__builtin_expect(run->watched, 0))
		track_foreign_author(serve, run->frame, NULL);
	if (__builtin_expect(serve->steps.is_closed, 0) && shard_is_installing(serve->shard))
		run_await_installation(run, place + 1);
	if (serve_shares_writes(serve))
		shard_group(serve->shard, true); /* for the pass's next writes */
}

/* OP_HSET and its kin, or a write of a large string. It may be a part of a step. */
static ON_WORKER void __attribute__((noinline))
run_as_attempt(struct run *run, struct request *request, uint32_t place, struct response *response)
{
	struct serve *serve = run->serve;
	bool has_run;

	request->flags &= ~(uint32_t)REQUEST_OFFERS_ITEM; /* an attempt stores other values, and may be repeated */
	has_run = begin_attempt(run, !may_defer(run, place), true);
	if (has_run && (request->options & REQUEST_JOINS_NEXT) && !run->in_step) {
		shard_begin_step(serve->shard);
		run->in_step = true;
	}
	request->flags |= op_writes_hash(request->op) ? 0 : REQUEST_PAGED;
	has_run = has_run && command_run(serve, run->now, run->frame, request, &run->commands, response);
	request->flags &= ~(uint32_t)REQUEST_PAGED;
	if (has_run)
		spare_source(run, place, response);
	if (run->in_step && !(has_run && (request->options & REQUEST_JOINS_NEXT))) {
		shard_end_step(serve->shard);
		run->in_step = false;
	}
	end_attempt(run, has_run, request, place, response);
	if (serve->steps.is_closed && shard_is_installing(serve->shard))
		run_await_installation(run, place + 1);
}

/* The key may have expired since a long step began, which must be claimed all the same. */
static ON_WORKER bool __attribute__((noinline))
writes_pages(const struct run *run, const struct request *request)
{
	const struct mail *mail = run->frame->datagram->mail;

	return frame_is_pass(run->frame) &&
	    ((mail && mail->step.is_long) || string_needs_pages(run->serve, run->now, request) ||
	    (run->frame->service != SERVICE_MEMCACHED_STREAM && hash_operation_loads(request)));
}

static inline bool
has_head(const struct response *response)
{
	return __builtin_expect(response->value.len - TREE_HEAD_LEN <= TREE_HEAD_LEN_MAX - TREE_HEAD_LEN, 0) &&
	    response->has_item && tree_is_head(response->client_flags, response->value);
}

/* The request may want what the head stands for. */
static ON_WORKER void __attribute__((noinline))
replace_head(struct run *run, const struct request *request, struct response *response)
{
	if (response->client_flags == STRING_HEAD_FLAGS && string_is_wanted(run->frame, request)) {
		string_reply_begin(run->serve, run->now, request, response);
	} else if (request->op == OP_GAT && paged_wants_flat(run->frame, request)) {
		begin_attempt(run, true, false);
		paged_finish_gat(run->serve, run->now, run->frame, &run->commands, request, response);
	}
	run->written = UINT64_MAX;
}

/* --- writes and reads ------------------------------------------------------------------------- */

/* A write, or a job for a whole shard: only the slot's worker executes it. */
static ON_WORKER void
run_owned(struct run *run, struct request *request, uint32_t place, struct response *response)
{
	struct serve *serve = run->serve;
	struct route route = route_worker(serve, request);

	if (__builtin_expect(budget_may_rewrite(1ull << request->op % OP_NUMBERS), 0) && place >= run->planned_end)
		run_plan_datagram(run, place);
	if (route.to == ROUTE_NOBODY) {
		respond(response, route.status);
	} else if (route.worker != serve->config.worker) {
		run_elsewhere(run, request, route.worker, response);
	} else if (request->op == OP_CLIENTS) {
		clients_execute(serve, run->now, request, response);
	} else if (place >= run->wait_from) {
		postpone_write(run, request, response);
	} else if (op_is_shard_job(request->op)) {
		run->written = UINT64_MAX; /* whatever this batch has looked up may be gone */
		run->frame->uncommitted = true;
		request->options |= is_of_this_node(run) ? REQUEST_HELD : 0;
		list_execute(serve, run->now, run->frame, request, response);
	} else if (__builtin_expect(string_is_wanted(run->frame, request), 0) && may_defer(run, place) &&
	    fetch_awaits_string(serve, run->now, request)) {
		respond(response, OP_STATUS_BUSY_FETCHING_PAGES);
		end_attempt(run, false, request, place, response);
	} else if (op_writes_hash(request->op) || ((request->op == OP_SET ?
	    request->value.len > VALUE_LEN_MAX || request->client_flags == DATED_HASH_FLAGS :
	    request_extends_large_string(request) || request->op == OP_SETRANGE) && writes_pages(run, request))) {
		run_as_attempt(run, request, place, response);
		if (has_head(response))
			replace_head(run, request, response);
	} else {
		run->written |= doubts(request);
		if (__builtin_expect(run->in_step || (request->options & REQUEST_JOINS_NEXT), 0))
			write_in_step(run, request, place, response);
		else
			owner_execute(serve, run->now, run->frame, request, response);
		run->frame->uncommitted |= owner_tells_of_key(response);
		if (request->op == OP_GUARD && response->status != OP_STATUS_OK)
			bar(run, request, place, response->status);
		else if (has_head(response))
			replace_head(run, request, response);
	}
}

/* A slot from the wire was trusted; before saying that there is no such key, look where it belongs. */
static ON_WORKER const struct item *
find_by_key(struct run *run, struct request *request)
{
	uint16_t slot = slot_of_key(request->key);

	request->flags &= (uint32_t)~REQUEST_TRUST_SLOT;
	if (slot == request->slot)
		return NULL;
	request->slot = slot;
	return find_one(run, request);
}

/* A read of level all. False: it was mailed, or is answered. */
static ON_WORKER bool
read_all(struct run *run, struct request *request, const struct item **item, struct response *response)
{
	struct serve *serve = run->serve;
	struct route route = route_worker(serve, request);

	if (route.to == ROUTE_NOBODY) {
		respond(response, route.status);
		return false;
	}
	if (route.worker != serve->config.worker) {
		run_elsewhere(run, request, route.worker, response);
		return false;
	}
	run->frame->uncommitted = true;
	return level_read_all(serve, run->now, request, item, response);
}

static inline bool
is_plain_get(const struct request *request)
{
	return request->op == OP_GET && !(request->flags & (REQUEST_RANGE | REQUEST_NO_VALUE | REQUEST_STATE | REQUEST_MEMCACHED));
}

static ON_WORKER void __attribute__((noinline))
read_at_owner(struct run *run, struct request *request, struct response *response)
{
	const struct mail *mail = run->frame->datagram->mail;

	if (frame_is_own_pass(run->frame)) {
		isolation_defer(run->serve, run->frame, request, response);
	} else if (mail && mail->budget == MAIL_REFUSED) { /* it has waited here for an installation, in vain */
		respond(response, OP_STATUS_BUSY_LONG_STEP);
	} else {
		serve_count(run->serve, COUNTER_READS_REPEATED);
		run_elsewhere(run, request, serve_owner(run->serve, request->slot), response);
	}
}

/* Returns false if the item is no head, or the head is all that the read wants. */
static ON_WORKER bool __attribute__((noinline))
read_pages(struct run *run, struct request *request, uint32_t place, const struct item *item, struct response *response)
{
	struct serve *serve = run->serve;
	const bool wants_string = item_is_string_head(item) && string_is_wanted(run->frame, request);
	const bool is_spent = item_is_spent(item, run->now);

	if (!wants_string && !is_spent && (!item_is_head(item) || !paged_wants_flat(run->frame, request) ||
	    (paged_wants_count(request) && !item_has_due_fields(item, run->now))))
		return false;
	if (serve_owner(serve, request->slot) != serve->config.worker) {
		read_at_owner(run, request, response); /* of a spent key, so that the answer waits for its purge */
	} else if (is_spent) {
		read_other(&run->tally, run->now, request, NULL, response);
	} else if (wants_string && fetch_awaits_string(serve, run->now, request)) {
		respond(response, OP_STATUS_BUSY_FETCHING_PAGES);
		if (may_defer(run, place))
			end_attempt(run, false, request, place, response);
	} else if (wants_string) {
		if (is_plain_get(request))
			read_get(&run->tally, item, response);
		else
			read_other(&run->tally, run->now, request, item, response);
		replace_head(run, request, response);
	} else {
		end_attempt(run, begin_attempt(run, !may_defer(run, place), false) &&
		    paged_get(serve, run->now, run->frame, request, &run->commands, response), request, place, response);
	}
	return true;
}

/* A key of another shard is looked up again only if all are, or a later read could return an older state. */
static inline bool
may_be_written(const struct run *run, const struct request *request)
{
	return (run->written & bit_of(request->digest)) &&
	    (run->written == UINT64_MAX || serve_owner(run->serve, request->slot) == run->serve->config.worker);
}

static inline bool
has_frozen_slots(const struct serve *serve)
{
	return __builtin_expect(serve->copied && serve->ring->frozen, 0);
}

/* The rare turns of a read. False: it was mailed, or is answered. */
static ON_WORKER bool
read_again(struct run *run, struct request *request, const struct item **item, struct response *response)
{
	enum level level = is_of_this_node(run) || !run->serve->ring ? LEVEL_DEFAULT : request_level(request);

	if (request->flags & REQUEST_AT_REPLICA) {
		*item = request->item;
		replica_count_read(run->serve, request);
		return true;
	}
	if (level == LEVEL_ALL &&
	    !(shard_is_installing(run->serve->shard) && step_queue_delays(run->serve, request, 1)))
		return read_all(run, request, item, response);
	if ((run->mailed & bit_of(request->digest)) && run->frame->service == SERVICE_NATIVE) {
		uint32_t to = serve_owner(run->serve, request->slot);

		if (run->over.workers & 1u << to) /* the read follows the write */
			return hand_over(run->serve, &run->over, run->frame, request, to) != OP_STATUS_OK;
	}
	if (may_be_written(run, request) || is_staged(run, request))
		*item = find_one(run, request);
	if (!*item && (request->flags & REQUEST_TRUST_SLOT)) {
		*item = find_by_key(run, request);
		if (!*item && !route_is_ours(run->serve, request->slot) && !is_of_this_node(run)) {
			respond(response, OP_STATUS_WRONG_SLOT);
			return false;
		}
	}
	if (!*item && run->serve->copied && run->serve->reads_others && !is_of_this_node(run))
		note_overlaps(run, isolation_doubts_miss(run->serve, request));
	if (has_frozen_slots(run->serve) && level_is_frozen(run->serve, request->slot) && !is_of_this_node(run)) {
		note_overlaps(run, 1u << serve_owner(run->serve, request->slot)); /* only the owner knows its doubts */
		if (doubt_hides(&run->serve->doubts, request->digest)) {
			respond(response, OP_STATUS_BUSY_KEY_IN_DOUBT);
			return false;
		}
	}
	if ((run->overlapped >> serve_owner(run->serve, request->slot) & 1) || /* isolation.h */
	    (shard_is_installing(run->serve->shard) && step_queue_delays(run->serve, request, 1))) {
		read_at_owner(run, request, response);
		return false;
	}
	if (run->serve->config.notes_reads && *item && is_plain_get(request) && !(request->flags & REQUEST_NO_BUMP))
		read_note(run->now, *item);
	return run->serve->versions.count == 0 || run->frame->service != SERVICE_NATIVE || request->op != OP_GET ||
	    !read_kept_version(run->serve, run->now, request, *item, response);
}

static inline bool
needs_second_look(const struct run *run, const struct request *request, const struct item *item)
{
	return __builtin_expect(!item ||
	    (run->written | run->mailed | run->careful | (request->flags & REQUEST_LEVEL)) != 0, 0);
}

static ON_WORKER void
run_read(struct run *run, struct request *request, uint32_t place, const struct item *item, struct response *response)
{
	if (needs_second_look(run, request, item) && !read_again(run, request, &item, response))
		return;
	if (item_has_options(item) && tree_has_flags(item_client_flags(item)) &&
	    read_pages(run, request, place, item, response))
		return;
	if (is_plain_get(request)) {
		read_get(&run->tally, item, response);
		return;
	}
	read_other(&run->tally, run->now, request, item, response);
	if (response->status == OP_STATUS_CHANGED)
		read_note_busy(run->serve, run->now, request);
	if (request_wants_frequency(request))
		response->number += hot_key_frequency(run->serve->insight->hot, run->serve->config.worker_count,
		    run->now->mono_ns, request->key);
}

/* A read of one collection by its handler. Only the owner reads pages, because they change in place. */
static ON_WORKER void __attribute__((noinline))
run_handled_read(struct run *run, struct request *request, uint32_t place, const struct item *item,
    struct response *response)
{
	struct serve *serve = run->serve;
	const bool is_own = serve_owner(serve, request->slot) == serve->config.worker;
	const bool is_light = request_level(request) != LEVEL_ALL && !(is_own && (place >= run->wait_from ||
	    run->frame->rereads || (item && item_is_head(item))));

	if (is_light && needs_second_look(run, request, item) && !read_again(run, request, &item, response))
		return;
	if (is_light && (!item || !item_is_head(item) || MUTATED(&serve->config, HANDLER_READS_FOREIGN_PAGES)) &&
	    flat_read(serve, run->now, run->frame, request, item, response)) {
		read_use(&run->tally, run->now, item);
	} else if (request->flags & REQUEST_AT_REPLICA) {
		replica_give_up(serve, request, 1);
		end_attempt(run, false, request, place, response);
	} else if (is_own) {
		run_delegated(run, request, place, response);
	} else {
		serve->meets_foreign_pages |= item && item_is_head(item);
		note_overlaps(run, 1u << serve_owner(serve, request->slot)); /* later reads must not overtake it */
		read_at_owner(run, request, response);
	}
}

static ON_WORKER void
run_other(struct run *run, struct request *request, uint32_t place, struct response *response)
{
	switch (request->op) {
	case OP_NONE:
		respond(response, request->local);
		break;
	case OP_FLUSH:
		flush_answer(run->serve, run->now, run->frame, request, response);
		run->written = UINT64_MAX; /* whatever this batch has looked up may be flushed */
		break;
	case OP_ANSWERED:
		break;
	case OP_COMMAND:
	case OP_QUERY:
	case OP_PART:
		run_delegated(run, request, place, response);
		break;
	default:
		if (route_is_for_owner(request->op))
			run_owned(run, request, place, response);
		else
			local_execute(run->serve, run->now, run->frame, request, response);
	}
}

static ON_WORKER void
next_frame(struct run *run, uint32_t place)
{
	struct frame *frame = run->next;

	while (place >= frame->first + frame->count)
		frame++;
	run->frame = frame;
	run->next = frame + 1;
	run->from = frame->first;
	run->frame_end = frame->first + frame->count;
	run->mailed = 0;
	run->over.workers = 0;
	run->wait_from = UINT32_MAX;
	if (__builtin_expect(frame->datagram->mail || run->rare, 0))
		run_begin_rare_frame(run, frame->datagram->mail);
}

static ON_WORKER void
run_batch(struct run *run, uint32_t first, uint32_t n)
{
	struct request *requests = run->burst->requests + first;
	struct response *responses = run->burst->responses + first;
	struct batch batch;

	run->written = 0;
	run->careful = run->overlapped | run->serve->config.notes_reads | run->serve->steps.is_closed |
	    run->serve->versions.count | has_frozen_slots(run->serve) |
	    (__builtin_expect(run->serve->commit_wait != NULL, 0) && serve_waits(run->serve));
	look_up(run, requests, n, &batch);
	for (uint32_t i = 0; i < n; i++) {
		uint32_t place = first + i;

		if (place >= run->frame_end)
			next_frame(run, place);
		if (place < run->from || run->frame->is_put_off)
			continue;
		run->mail_run += run->frame->datagram->mail != NULL;
		if (__builtin_expect(place < run->barred, 0)) {
			skip(run, &requests[i], &responses[i]);
			continue;
		}
		if (op_is_read(requests[i].op)) {
			run_read(run, &requests[i], place, batch.items[i], &responses[i]);
		} else if (request_is_handled_read(&requests[i])) {
			run_handled_read(run, &requests[i], place, batch.items[i], &responses[i]);
		} else {
			run_other(run, &requests[i], place, &responses[i]);
			run->lengths |= requests[i].value.len;
		}
		run->lengths |= responses[i].value.len;
	}
}

static void
add_counters(const struct run *run)
{
	struct counters *counters = run->serve->config.counters;

	read_count(counters, &run->tally);
	if (run->mis_steered > 0)
		counter_add(counters, COUNTER_MIS_STEERED, run->mis_steered);
	if (run->mail_run > 0)
		counter_add(counters, COUNTER_MAIL_RUN, run->mail_run);
}

static ON_WORKER void
run_all(struct serve *serve, struct burst *burst)
{
	struct run run = { .serve = serve, .burst = burst, .now = &burst->now, .next = burst->frames, .tight = room_is_tight(serve), .over.burst = burst };

	run.watched = shard_is_watched(serve->shard);
	run.rare = run.tight || run.watched || serve_shares_writes(serve) || serve->steps.is_running;
	for (uint32_t first = 0; first < burst->request_count; first += LOOKUP_BATCH_MAX) {
		uint32_t left = burst->request_count - first;

		run_batch(&run, first, left < LOOKUP_BATCH_MAX ? left : LOOKUP_BATCH_MAX);
	}
	if (__builtin_expect(run.in_step, 0))
		shard_end_step(serve->shard);
	if (run.mis_steered > 0)
		isolation_validate(serve, burst, &run.tally);
	if (__builtin_expect(run.watched, 0))
		track_author(serve, NULL);
	if (__builtin_expect(serve_shares_writes(serve), 0))
		shard_group(serve->shard, false);
	add_counters(&run);
	if (sample_is_due(&serve->sampler, burst))
		sample_burst(serve, burst);
	if (__builtin_expect(run.lengths >= SAMPLE_LARGE / 4, 0)) /* a key and two values make up a size */
		sample_large(serve, burst);
}

void
serve_run(struct serve *serve, struct burst *burst)
{
	serve->scratch_used = serve->flat_reads_used = 0;
	if (__builtin_expect(purge_is_due(serve, &burst->now), 0))
		purge_run(serve, &burst->now);
	if (serve->config.ring) {
		if (__builtin_expect(serve_read_level(serve) != LEVEL_DEFAULT, 0))
			level_set_datagrams(serve_read_level(serve), burst);
		hand_over_burst(serve, burst);
	}
	serve->list_left = LIST_POSITIONS_BURST;
	if (burst->request_count > 0) { /* mails that come home answered have none */
		const uint64_t began_ns = burst->pass_count > 0 ? timing_begin_run(serve) : 0;

		run_all(serve, burst);
		if (burst->pass_count > 0)
			timing_end_run(serve, burst, began_ns);
	}
	/* Behind the burst's own requests: a stream's flush may not overtake the passes before it. */
	if (serve->asks.local.first || serve->asks.foreign.first)
		asks_start(serve, burst);
}
