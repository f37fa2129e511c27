#include "pubsub/waiters.h"

#include <stdlib.h>

#include "base/check.h"

#define POLL_NS (WAITER_POLL_MS * NS_PER_MS)

bool
waiters_init(struct waiters *waiters, struct pubsub *pubsub, uint32_t connections_max, bool *is_in_use)
{
	*waiters = (struct waiters){ .pubsub = pubsub, .is_in_use = is_in_use,
		.table = calloc(connections_max + 1, sizeof(struct waiter)),
		.buckets = calloc(WAITER_BUCKETS, sizeof(struct wait *)) };
	return waiters->table && waiters->buckets;
}

void
waiters_deinit(struct waiters *waiters)
{
	free(waiters->buckets);
	free(waiters->table);
}

static uint32_t
index_of(const struct waiters *waiters, const struct waiter *waiter)
{
	return (uint32_t)(waiter - waiters->table);
}

static uint32_t
hash_of(const struct waiters *waiters, struct view key)
{
	return pubsub_name(waiters->pubsub, CHANNEL_PLAIN, key).hash;
}

static uint32_t
tick_of(uint64_t mono_ns)
{
	return (uint32_t)(mono_ns / NS_PER_MS);
}

/* --- queues ----------------------------------------------------------------------------------- */

/* The pointer to the first of a queue. It is the NULL at the bucket's end if nobody waits. */
static struct wait **
find_queue(const struct waiters *waiters, struct view key, uint32_t hash, uint8_t type)
{
	struct wait **at = &waiters->buckets[hash % WAITER_BUCKETS];

	while (*at && ((*at)->hash != hash || (*at)->waiter->type != type || !view_equal((*at)->key, key)))
		at = &(*at)->next_in_bucket;
	return at;
}

static struct wait **
queue_of(const struct waiters *waiters, const struct wait *wait)
{
	return find_queue(waiters, wait->key, wait->hash, wait->waiter->type);
}

void
waiter_add_key(struct waiters *waiters, struct waiter *waiter, struct view key)
{
	struct wait *wait = &waiter->waits[waiter->count++], **first;

	CHECK(waiter->count <= waiter->size);
	*wait = (struct wait){ .waiter = waiter, .key = key, .hash = hash_of(waiters, key), .older = wait };
	first = queue_of(waiters, wait);
	wait->is_first = *first == NULL;
	if (wait->is_first)
		*first = wait;
	wait->older = (*first)->older;
	wait->newer = *first;
	wait->older->newer = (*first)->older = wait;
}

static void
leave_queue(struct waiters *waiters, struct wait *wait)
{
	wait->older->newer = wait->newer;
	wait->newer->older = wait->older;
	if (!wait->is_first)
		return;
	wait->newer->is_first = true;
	wait->newer->next_in_bucket = wait->next_in_bucket;
	*queue_of(waiters, wait) = wait->newer == wait ? wait->next_in_bucket : wait->newer;
}

/* --- waking ----------------------------------------------------------------------------------- */

void
waiter_wake(struct waiters *waiters, struct waiter *waiter, enum waiter_try next_try)
{
	wheel_remove(&waiters->timers, index_of(waiters, waiter));
	waiter->state = WAITER_WOKEN;
	waiter->next_try = (uint8_t)next_try;
	waiter->must_pass_on = next_try == TRY_AGAIN;
	waiter->awake_ns = waiters->now_ns;
	if (waiter->is_listed)
		return;
	waiter->is_listed = true;
	waiter->next_woken = NULL;
	*(waiters->first_woken ? &waiters->last_woken->next_woken : &waiters->first_woken) = waiter;
	waiters->last_woken = waiter;
}

struct waiter *
waiters_next_woken(struct waiters *waiters)
{
	struct waiter *waiter = waiters->first_woken;

	if (waiter) {
		waiters->first_woken = waiter->next_woken;
		waiter->is_listed = false;
	}
	return waiter;
}

static void
call_first(struct waiters *waiters, const struct wait *first)
{
	struct waiter *waiter = first ? first->waiter : NULL;

	if (waiter && waiter->state == WAITER_ASLEEP)
		waiter_wake(waiters, waiter, TRY_AGAIN);
	else if (waiter)
		waiter->is_called = waiter->must_pass_on = true;
}

void
waiters_hear(struct waiters *waiters, const struct message *message)
{
	const struct view key = message->channel;

	if (message->payload.len == 1)
		call_first(waiters, *find_queue(waiters, key, hash_of(waiters, key), message->payload.data[0]));
}

/* --- timers ----------------------------------------------------------------------------------- */

/* All waiters poll at the same moments, so that an idle worker sleeps in between. */
void
waiter_sleep(struct waiters *waiters, struct waiter *waiter)
{
	const uint64_t due_ns = now_earlier((waiters->now_ns / POLL_NS + 1) * POLL_NS, waiter->deadline_ns);

	if (waiters->timers.count == 0) /* nobody has moved an empty wheel */
		waiters->timers.now = tick_of(waiters->now_ns);
	waiter->state = WAITER_ASLEEP;
	wheel_put(&waiters->timers, index_of(waiters, waiter), tick_of(due_ns + NS_PER_MS - 1));
}

/* A client that does not read its replies gets no turn, and must not hold up the others. */
static bool
must_poll(const struct waiters *waiters, const struct waiter *waiter)
{
	for (const struct wait *wait = waiter->waits; wait < waiter->waits + waiter->count; wait++) {
		const struct waiter *first = (*queue_of(waiters, wait))->waiter;

		if (first == waiter ||
		    (first->state != WAITER_ASLEEP && first->awake_ns + POLL_NS / 2 < waiters->now_ns))
			return true;
	}
	return false;
}

struct waiter *
waiters_next_due(struct waiters *waiters, const struct now *now)
{
	int64_t index;

	waiters->now_ns = now->mono_ns;
	while (waiters->timers.count > 0 &&
	    (index = wheel_expire(&waiters->timers, tick_of(now->mono_ns))) != WHEEL_NONE) {
		struct waiter *waiter = &waiters->table[index];

		if (waiter->deadline_ns <= now->mono_ns)
			waiter_wake(waiters, waiter, TRY_LOOK);
		else if (must_poll(waiters, waiter))
			return waiter;
		else
			waiter_sleep(waiters, waiter);
	}
	return NULL;
}

/* --- one command ------------------------------------------------------------------------------ */

bool
waiter_enter(struct waiters *waiters, struct blocks *blocks, struct waiter *waiter, const struct now *now, uint8_t type,
    uint32_t keys)
{
	CHECK(waiter->state == WAITER_NONE && keys > 0);
	if (keys > BLOCK_MAX / sizeof(struct wait))
		return false;
	waiter->waits = pubsub_take(waiters->pubsub, blocks, keys * (uint32_t)sizeof(struct wait));
	if (!waiter->waits)
		return false;
	if (!waiters->timers.nodes)
		wheel_init(&waiters->timers, &waiters->table->timer, sizeof *waiter, tick_of(now->mono_ns));
	*waiter = (struct waiter){ .waits = waiter->waits, .size = keys, .type = type, .state = WAITER_WOKEN,
		.next_try = TRY_FIRST, .began_ns = now->mono_ns, .awake_ns = now->mono_ns, .deadline_ns = UINT64_MAX,
		.next_woken = waiter->next_woken, .is_listed = waiter->is_listed };
	waiters->pubsub->broker->blocked++;
	*waiters->is_in_use = true;
	return true;
}

enum waiter_try
waiter_begin_try(struct waiter *waiter)
{
	CHECK(waiter->state == WAITER_WOKEN);
	waiter->state = WAITER_TRYING;
	if (waiter->next_key == 0) /* a later call may be for a key that this try has passed */
		waiter->is_called = false;
	return (enum waiter_try)waiter->next_try;
}

bool
waiter_skip_key(struct waiters *waiters, struct waiter *waiter)
{
	const bool must_pass_on = waiter->must_pass_on;

	CHECK(waiter->state == WAITER_TRYING);
	if (!waiter->goes_by_key || waiter->next_key + 1 == waiter->count)
		return false;
	waiter->next_key++;
	waiter_wake(waiters, waiter, (enum waiter_try)waiter->next_try);
	waiter->must_pass_on = must_pass_on;
	return true;
}

void
waiter_end_try(struct waiters *waiters, struct waiter *waiter, const struct now *now, bool has_seen)
{
	CHECK(waiter->state == WAITER_TRYING);
	waiters->now_ns = now->mono_ns;
	waiter->must_pass_on = false;
	waiter->next_key = 0;
	if (has_seen || waiter->is_called)
		waiter_wake(waiters, waiter, TRY_AGAIN);
	else
		waiter_sleep(waiters, waiter);
}

void
waiter_leave(struct waiters *waiters, struct blocks *blocks, struct waiter *waiter)
{
	struct wait *end;

	if (waiter->state == WAITER_NONE)
		return;
	end = waiter->waits + waiter->count;
	for (struct wait *wait = waiter->waits; wait < end; wait++)
		leave_queue(waiters, wait);
	for (struct wait *wait = waiter->waits; waiter->must_pass_on && wait < end; wait++)
		call_first(waiters, *queue_of(waiters, wait));
	wheel_remove(&waiters->timers, index_of(waiters, waiter));
	pubsub_give(waiters->pubsub, blocks, waiter->waits, waiter->size * (uint32_t)sizeof(struct wait));
	waiters->pubsub->broker->blocked--;
	waiter->state = WAITER_NONE;
}

/* --- for a key's leader ----------------------------------------------------------------------- */

static _Atomic uint32_t *
wanted_until(const struct waiters *waiters, struct view key)
{
	return &waiters->pubsub->broker->wanted[hash_of(waiters, key) % WANTED_BUCKETS];
}

void
waiters_want(const struct waiters *waiters, const struct now *now, struct view key)
{
	atomic_store_explicit(wanted_until(waiters, key), tick_of(now->mono_ns) + WANTED_MS, memory_order_relaxed);
}

/* The clock of the worker that has wanted the key may be ahead. */
bool
waiters_is_wanted(const struct waiters *waiters, const struct now *now, struct view key)
{
	const uint32_t until = atomic_load_explicit(wanted_until(waiters, key), memory_order_relaxed);

	return until - tick_of(now->mono_ns) <= 2 * WANTED_MS;
}

void
waiters_announce(struct waiters *waiters, struct view key, uint8_t type)
{
	struct message_ring *ring = waiters->pubsub->broker->rings[ORIGIN_LOCAL];

	if (ring->readers != 0)
		message_ring_append(ring, &(struct message){ MESSAGE_READY, key, view_of(&type, 1) },
		    MESSAGE_BACKLOG_PAUSE);
	waiters->pubsub->wake |= ring->readers;
}
