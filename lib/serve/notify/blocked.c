#include "serve/notify/blocked.h"

#include "base/mutation.h"
#include "proto/resp/delegate/serve_first.h"
#include "serve/read.h"
#include "serve/route.h"

/* What a waiter should do about one of its keys; TRY_NONE: sleep on. */
static ON_WORKER enum waiter_try
poll_key(struct serve *serve, const struct now *now, const struct wait *wait)
{
	const uint16_t slot = slot_of_key(wait->key);
	const struct lookup lookup = { wait->key, store_digest(serve->config.store, wait->key),
		serve_owner(serve, slot), false };
	const struct item *item;
	uint64_t expired;

	if (serve->refusal != OP_STATUS_OK || !route_is_ours(serve, slot) || wait->waiter->kind.is_stream)
		return TRY_LOOK;
	awaited_renew(&serve->pubsub, now, wait->key);
	store_find(serve->config.store, now, &lookup, 1, &item, &expired);
	return item && serve_type_of(item) == wait->waiter->kind.type ? TRY_AGAIN : TRY_NONE;
}

void
blocked_round(struct serve *serve, const struct now *now)
{
	for (struct waiter *waiter; (waiter = waiters_next_due(&serve->waiters, now)) != NULL;) {
		enum waiter_try next_try = TRY_NONE;

		for (uint32_t i = 0; i < waiter->count && next_try == TRY_NONE; i++)
			if (!MUTATED(&serve->config, WAITERS_NEVER_POLL))
				next_try = poll_key(serve, now, &waiter->waits[i]);
		if (next_try == TRY_NONE)
			waiter_sleep(&serve->waiters, waiter);
		else
			waiter_poll(&serve->waiters, waiter, next_try);
	}
	blocked_schedule(serve);
}

void
blocked_schedule(struct serve *serve)
{
	for (const struct waiter *waiter; (waiter = waiters_next_woken(&serve->waiters)) != NULL;) {
		struct notice_queue *queue = &serve->notices.queues[waiter - serve->waiters.table];

		if (waiter->state != WAITER_WOKEN) /* it has had a turn for another reason */
			continue;
		queue->is_paused = true;
		notices_schedule(&serve->notices, queue);
	}
}

bool
blocked_may_go_on(struct serve *serve, struct turn *turn)
{
	struct waiter *waiter = &serve->waiters.table[turn->id.index];

	if (waiter->state == WAITER_NONE)
		return true;
	if (turn->has_fin && !MUTATED(&serve->config, CLOSED_WAITER_POPS)) {
		waiter_leave(&serve->waiters, turn->blocks, waiter);
		blocked_schedule(serve);
		turn->close = true;
	} else if (waiter_rests(waiter)) {
		turn->pause = turn->listens = true;
	} else {
		return true;
	}
	turn->again = turn->may_cork = false;
	return false;
}

/* --- held replies ----------------------------------------------------------------------------- */

void
blocked_hold(struct serve *serve, struct turn *turn, struct ask *ask)
{
	if (!serve->asks.held.first)
		serve->pubsub.broker->holders |= 1u << serve->config.worker;
	ask->ready = false;
	ask->was_held = turn->may_cork = serve->notifies = true;
	ask_line_add(&serve->asks.held, ask);
}

void
blocked_release(struct serve *serve, struct burst *burst)
{
	const uint32_t own = 1u << serve->config.worker;
	struct broker *broker = serve->pubsub.broker;
	struct ask_line held = serve->asks.held;

	if (serve->waiters.has_served && serve->config.worker_count > 1) {
		atomic_thread_fence(memory_order_seq_cst); /* a holder that this misses sees what was served */
		serve->pubsub.wake |= broker->holders & ~own;
	}
	serve->waiters.has_served = false;
	if (!held.first)
		return;
	serve->asks.held = (struct ask_line){ NULL, NULL };
	while (held.first) {
		struct ask *ask = ask_line_take(&held);

		if (burst->resumed_count >= BURST_MAX ||
		    resp_awaits_waiters(&serve->pubsub, &burst->now, &ask->requests[ask->count - 1]))
			ask_line_add(&serve->asks.held, ask);
		else
			ask_finish(serve, burst, ask);
	}
	if (!serve->asks.held.first)
		broker->holders &= ~own;
}

void
blocked_deinit(struct serve *serve)
{
	while (serve->asks.held.first) {
		struct ask *ask = ask_line_take(&serve->asks.held);

		ask->ready = true; /* it is released with its connection */
		if (ask->abandoned)
			ask_release(serve, ask);
	}
}

/* --- announcements ---------------------------------------------------------------------------- */

/* False if another stream takes the key, as by RENAME. */
static bool
is_same_collection(const struct item *old, const struct request *request)
{
	return old && item_is_head(old) && tree_is_head(request->client_flags, request->value) &&
	    item_head(old).name.id == tree_head_read(request->value, 0).name.id;
}

/* The message may leave before the commit, because a pop sees staged writes, and its reply waits for them. */
void
blocked_before_store(struct serve *serve, const struct now *now, const struct request *request)
{
	const enum value_type type = type_of_flags(request->client_flags);
	const struct item *old;

	if (!type_has(type, TRAIT_AWAITED) || !serve->waiters.table ||
	    !awaited_lately(&serve->pubsub, now, request->key))
		return;
	old = shard_find(serve->shard, now, request->key, request->digest);
	if (type == TYPE_STREAM && !is_same_collection(old, request))
		blocked_wake_readers(serve, now, request->key);
	else if ((!old || serve_type_of(old) != type) && !MUTATED(&serve->config, NEW_KEY_NOT_ANNOUNCED))
		awaited_announce(&serve->pubsub, now, request->key, (uint8_t)type);
}

void
blocked_wake_readers(struct serve *serve, const struct now *now, struct view key)
{
	if (serve->waiters.table && !MUTATED(&serve->config, NEW_KEY_NOT_ANNOUNCED))
		awaited_announce_entry(&serve->pubsub, now, key, TYPE_STREAM);
}
