#include "pubsub/waiters.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/check.h"

#define POLL_NS (WAITER_POLL_MS * NS_PER_MS)
#define STUCK_NS (POLL_NS / 2)  /* after this time, others no longer rely on a waiter's check */
#define TRUST_NS (2 * POLL_NS)  /* less than AWAITED_MS, so the leader still announces such a key */
#define REPEAT_NS (20 * NS_PER_MS)

enum { READER_POLLS = 4 }; /* one who only reads, and is not the first, takes part in one of so many polls */

struct wait_queue {
	struct wait_queue *next_in_bucket;
	struct wait *first;
	struct waiter *checker; /* whose check others may follow, or NULL */
	uint64_t empty_ns;      /* when the last check began that has found the key empty; 0: it may have elements */
	uint64_t last_call;     /* as in waiters.calls */
	uint32_t hash, followers;
	bool was_not_empty;     /* at its last check, so each waiter makes its own */
	bool has_other_type;    /* likewise */
	bool is_called;         /* for a waiter that has slept; counted in the key's struct awaited */
};

bool
waiters_init(struct waiters *waiters, struct pubsub *pubsub, uint32_t connections_max, bool *is_in_use)
{
	*waiters = (struct waiters){ .pubsub = pubsub, .is_in_use = is_in_use,
		.table = calloc(connections_max + 1, sizeof(struct waiter)),
		.buckets = calloc(WAITER_BUCKETS, sizeof(struct wait_queue *)) };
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
tick_of(uint64_t mono_ns)
{
	return (uint32_t)(mono_ns / NS_PER_MS);
}

/* Never 0, which no check has as its time. */
static uint64_t
ago(const struct waiters *waiters, uint64_t span_ns)
{
	return waiters->now_ns > span_ns ? waiters->now_ns - span_ns : 1;
}

/* --- queues ----------------------------------------------------------------------------------- */

static bool
is_for(const struct wait_queue *queue, struct view key, uint32_t hash, uint8_t type)
{
	return queue->hash == hash && queue->first->waiter->kind.type == type && view_equal(queue->first->key, key);
}

uint64_t
waiters_group(const struct waiters *waiters, struct view name)
{
	return XXH3_64bits_withSeed(name.data, name.len, waiters->pubsub->seed) | 1;
}

/* The pointer to a queue. It is the NULL at the bucket's end if nobody waits. */
static struct wait_queue **
find_queue(const struct waiters *waiters, struct view key, uint32_t hash, const struct wait_kind *kind)
{
	struct wait_queue **at = &waiters->buckets[hash % WAITER_BUCKETS];

	while (*at && (!is_for(*at, key, hash, kind->type) || (*at)->first->waiter->kind.group != kind->group))
		at = &(*at)->next_in_bucket;
	return at;
}

bool
waiter_add_key(struct waiters *waiters, struct blocks *blocks, struct waiter *waiter, struct view key)
{
	const uint32_t hash = awaited_hash(waiters->pubsub, key);
	struct wait_queue **at = find_queue(waiters, key, hash, &waiter->kind);
	struct wait *wait = &waiter->waits[waiter->count], *first;

	CHECK(waiter->count < waiter->size);
	if (!*at) {
		*at = pubsub_take(waiters->pubsub, blocks, sizeof **at);
		if (!*at)
			return false;
		**at = (struct wait_queue){ .first = wait, .hash = hash };
		/* No writer waits for readers of a stream, because it takes no entry back from them. */
		awaited_bucket(waiters->pubsub, hash)->queues += !waiter->kind.is_stream;
	}
	waiter->count++;
	first = (*at)->first;
	*wait = (struct wait){ .queue = *at, .waiter = waiter, .key = key, .older = wait, .newer = first };
	wait->older = first->older;
	wait->older->newer = first->older = wait;
	return true;
}

static void
set_called(struct waiters *waiters, struct wait_queue *queue, bool is_called)
{
	if (queue->is_called != is_called)
		awaited_bucket(waiters->pubsub, queue->hash)->called_queues += is_called ? 1 : UINT32_MAX;
	waiters->has_served |= queue->is_called && !is_called;
	queue->is_called = is_called;
}

/* Returns false if the queue has ended with that. */
static bool
leave_queue(struct waiters *waiters, struct blocks *blocks, struct wait *wait)
{
	struct wait_queue *queue = wait->queue;

	if (wait->newer != wait) {
		wait->older->newer = wait->newer;
		wait->newer->older = wait->older;
		if (queue->first == wait)
			queue->first = wait->newer;
		return true;
	}
	CHECK(queue->followers == 0);
	*find_queue(waiters, wait->key, queue->hash, &wait->waiter->kind) = queue->next_in_bucket;
	set_called(waiters, queue, false);
	awaited_bucket(waiters->pubsub, queue->hash)->queues -= !wait->waiter->kind.is_stream;
	pubsub_give(waiters->pubsub, blocks, queue, sizeof *queue);
	return false;
}

static struct wait_queue *
next_queue(const struct waiter *waiter)
{
	return waiter->waits[waiter->next_key].queue;
}

/* --- states ----------------------------------------------------------------------------------- */

static void
rest(struct waiters *waiters, struct waiter *waiter, enum waiter_state state, uint64_t due_ns)
{
	if (waiters->timers.count == 0) /* nobody has moved an empty wheel */
		waiters->timers.now = tick_of(waiters->now_ns);
	waiter->state = (uint8_t)state;
	wheel_put(&waiters->timers, index_of(waiters, waiter), tick_of(due_ns + NS_PER_MS - 1));
}

static void
end_rest(struct waiters *waiters, struct waiter *waiter)
{
	wheel_remove(&waiters->timers, index_of(waiters, waiter));
	if (waiter->follows)
		next_queue(waiter)->followers--;
	waiter->follows = false;
}

/* All waiters poll at the same moments, so that an idle worker sleeps in between. */
void
waiter_sleep(struct waiters *waiters, struct waiter *waiter)
{
	if (!waiter->has_slept)
		waiters->pubsub->broker->blocked++;
	waiter->has_slept = true;
	waiter->must_pass_on = false;
	rest(waiters, waiter, WAITER_ASLEEP,
	    now_earlier((waiters->now_ns / POLL_NS + 1) * POLL_NS, waiter->deadline_ns));
}

static void
wake(struct waiters *waiters, struct waiter *waiter)
{
	waiter->state = WAITER_WOKEN;
	waiter->awake_ns = waiters->now_ns;
	waiter->calls_before = waiters->calls;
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

/* --- tries ------------------------------------------------------------------------------------ */

static void
reset_try(struct waiter *waiter, enum waiter_try next_try, uint64_t trusts_ns)
{
	waiter->next_try = (uint8_t)next_try;
	waiter->next_key = 0;
	waiter->trusts_ns = trusts_ns;
	waiter->oldest_ns = UINT64_MAX;
	waiter->is_called = false;
	waiter->must_pass_on = next_try == TRY_AGAIN;
}

static void
reset_for_last_look(const struct waiters *waiters, struct waiter *waiter)
{
	const uint64_t trusts_ns = ago(waiters, TRUST_NS);

	reset_try(waiter, TRY_LOOK, waiter->began_ns > trusts_ns ? waiter->began_ns : trusts_ns);
}

/* Passes the keys that are known to be empty. Returns false if one is left to check. */
static bool
skip_empty_keys(struct waiter *waiter)
{
	/* A pop of several keys in one check takes from the first that has an element, so it relies on nothing. */
	if (waiter->next_key < waiter->count &&
	    (waiter->lacks_deadline || waiter_only_reads(waiter) ||
	    (!waiter->goes_by_key && waiter->next_try != TRY_LOOK)))
		return false;
	for (; waiter->next_key < waiter->count; waiter->next_key++) {
		const uint64_t empty_ns = next_queue(waiter)->empty_ns;

		if (empty_ns < waiter->trusts_ns ||
		    (next_queue(waiter)->has_other_type && waiter->next_try == TRY_FIRST)) {
			waiter->next_key = waiter->goes_by_key ? waiter->next_key : 0;
			return false;
		}
		waiter->oldest_ns = now_earlier(waiter->oldest_ns, empty_ns);
	}
	return true;
}

static bool
may_follow(const struct waiters *waiters, const struct waiter *waiter, const struct wait_queue *queue)
{
	const struct waiter *checker = queue->checker;

	return checker && !waiter->lacks_deadline && !queue->was_not_empty &&
	    checker->calls_before >= queue->last_call && checker->awake_ns >= waiter->trusts_ns &&
	    checker->awake_ns + STUCK_NS > waiters->now_ns;
}

static void
check_next_key(struct waiters *waiters, struct waiter *waiter)
{
	struct wait_queue *queue = waiter->goes_by_key ? next_queue(waiter) : NULL;

	if (queue && may_follow(waiters, waiter, queue)) {
		waiter->follows = true;
		queue->followers++;
		rest(waiters, waiter, WAITER_PAUSED, queue->checker->awake_ns + STUCK_NS);
		return;
	}
	if (queue)
		queue->checker = waiter;
	wake(waiters, waiter);
}

/* Goes on with the waiter's try, and decides what comes after one that has found all keys empty. */
static void
advance(struct waiters *waiters, struct waiter *waiter)
{
	while (skip_empty_keys(waiter)) {
		const bool is_late = waiter->deadline_ns <= waiters->now_ns;

		if (is_late && waiter->oldest_ns >= waiter->began_ns) {
			waiter->next_try = TRY_NONE;
			waiter->must_pass_on = waiter->is_called;
			wake(waiters, waiter);
			return;
		}
		if (waiter->is_called) {
			reset_try(waiter, TRY_AGAIN, ago(waiters, TRUST_NS));
		} else if (is_late) {
			reset_for_last_look(waiters, waiter);
		} else {
			waiter_sleep(waiters, waiter);
			return;
		}
	}
	check_next_key(waiters, waiter);
}

void
waiter_poll(struct waiters *waiters, struct waiter *waiter, enum waiter_try next_try)
{
	reset_try(waiter, next_try, next_try == TRY_LOOK ? ago(waiters, STUCK_NS) : waiters->now_ns);
	advance(waiters, waiter);
}

/* The queue's check has ended, or its checker has left. */
static void
release_followers(struct waiters *waiters, struct wait_queue *queue)
{
	struct wait *wait = queue->first;

	queue->checker = NULL;
	/* A follower may follow the queue's next check, so each is released only once. */
	for (uint32_t left = queue->followers; left > 0; wait = wait->newer) {
		struct waiter *waiter = wait->waiter;

		if (!waiter->follows || &waiter->waits[waiter->next_key] != wait)
			continue;
		left--;
		end_rest(waiters, waiter);
		advance(waiters, waiter);
	}
}

enum waiter_try
waiter_begin_check(struct waiter *waiter)
{
	CHECK(waiter->state == WAITER_WOKEN && waiter->next_try != TRY_NONE);
	waiter->state = WAITER_TRYING;
	return (enum waiter_try)waiter->next_try;
}

static void
note_result(struct waiters *waiters, const struct waiter *waiter, struct wait_queue *queue, enum check_result result)
{
	if (result == CHECK_BUSY)
		return;
	queue->was_not_empty = result != CHECK_EMPTY;
	queue->has_other_type = result == CHECK_OTHER_TYPE;
	if (result != CHECK_EMPTY && result != CHECK_OTHER_TYPE) {
		queue->empty_ns = 0;
	} else if (waiter->calls_before >= queue->last_call) {
		queue->empty_ns = waiter->awake_ns > queue->empty_ns ? waiter->awake_ns : queue->empty_ns;
		set_called(waiters, queue, false);
	}
}

/* The waiter may have been called, or have seen an element, so it calls the next one when it leaves. */
static void
give_up(struct waiters *waiters, struct waiter *waiter)
{
	waiter->next_try = TRY_NONE;
	waiter->must_pass_on = true;
	wake(waiters, waiter);
}

bool
waiter_unblock(struct waiters *waiters, struct waiter *waiter, const struct now *now, bool fails)
{
	if (waiter->state == WAITER_NONE || waiter->is_unblocked || waiter->next_try == TRY_NONE)
		return false;
	waiters->now_ns = now->mono_ns;
	waiter->is_unblocked = true;
	waiter->fails = fails;
	if (waiter->state != WAITER_TRYING) {
		end_rest(waiters, waiter);
		give_up(waiters, waiter);
	}
	return true;
}

void
waiter_end_check(struct waiters *waiters, struct waiter *waiter, const struct now *now, enum check_result result)
{
	const uint32_t end = waiter->goes_by_key ? waiter->next_key + 1 : waiter->count;
	struct wait_queue *checked = waiter->goes_by_key ? next_queue(waiter) : NULL;
	const bool is_followed = waiter->goes_by_key && checked->checker == waiter;

	CHECK(waiter->state == WAITER_TRYING);
	waiters->now_ns = now->mono_ns;
	for (uint32_t key = waiter->next_key; key < end; key++)
		note_result(waiters, waiter, waiter->waits[key].queue, result);
	if (is_followed)
		checked->checker = NULL;
	if (waiter->is_unblocked && result != CHECK_FINAL) {
		give_up(waiters, waiter);
	} else if (result == CHECK_EMPTY || result == CHECK_OTHER_TYPE) {
		waiter->oldest_ns = now_earlier(waiter->oldest_ns, waiter->awake_ns);
		waiter->next_key = end;
		advance(waiters, waiter);
	} else if (result == CHECK_HAS_SEEN || (result == CHECK_FAILED && waiter->is_called)) {
		reset_try(waiter, TRY_AGAIN, ago(waiters, TRUST_NS));
		advance(waiters, waiter);
	} else if (result == CHECK_FAILED) {
		waiter_sleep(waiters, waiter);
	} else if (result == CHECK_BUSY) {
		rest(waiters, waiter, WAITER_PAUSED, now->mono_ns + REPEAT_NS);
	}
	if (is_followed && !checked->checker) /* otherwise they follow the waiter's next check of this key */
		release_followers(waiters, checked);
}

/* --- calls ------------------------------------------------------------------------------------ */

static void
call_waiter(struct waiters *waiters, struct waiter *waiter)
{
	if (waiter->state != WAITER_ASLEEP) {
		waiter->is_called = waiter->must_pass_on = true;
		return;
	}
	end_rest(waiters, waiter);
	reset_try(waiter, TRY_AGAIN, ago(waiters, TRUST_NS));
	advance(waiters, waiter);
}

static void
call_queue(struct waiters *waiters, struct wait_queue *queue)
{
	const struct wait *first = queue->first;

	queue->empty_ns = 0;
	queue->last_call = ++waiters->calls;
	set_called(waiters, queue, first->waiter->has_slept && !first->waiter->kind.is_stream);
	call_waiter(waiters, first->waiter);
	for (const struct wait *wait = first->newer; wait != first && waiter_only_reads(wait->waiter);
	    wait = wait->newer)
		call_waiter(waiters, wait->waiter);
}

void
waiters_hear(struct waiters *waiters, const struct now *now, const struct message *message)
{
	const struct view key = message->channel;
	const uint32_t hash = awaited_hash(waiters->pubsub, key);

	waiters->now_ns = now->mono_ns;
	waiters->has_served = true;
	for (struct wait_queue *queue = waiters->buckets[hash % WAITER_BUCKETS]; queue; queue = queue->next_in_bucket)
		if (message->payload.len == 1 && is_for(queue, key, hash, message->payload.data[0]))
			call_queue(waiters, queue);
}

/* --- timers ----------------------------------------------------------------------------------- */

/* A client that does not read its replies gets no turn, and must not hold up the others. */
static bool
must_poll(const struct waiters *waiters, const struct waiter *waiter)
{
	if (waiter_only_reads(waiter) && (waiters->now_ns / POLL_NS + index_of(waiters, waiter)) % READER_POLLS == 0)
		return true;
	for (const struct wait *wait = waiter->waits; wait < waiter->waits + waiter->count; wait++) {
		const struct waiter *first = wait->queue->first->waiter;

		if (first == waiter || (!waiter_rests(first) && first->awake_ns + STUCK_NS < waiters->now_ns))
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

		if (waiter->state == WAITER_PAUSED) {
			end_rest(waiters, waiter);
			advance(waiters, waiter);
		} else if (waiter->deadline_ns <= now->mono_ns) {
			reset_for_last_look(waiters, waiter);
			advance(waiters, waiter);
		} else if (must_poll(waiters, waiter)) {
			return waiter;
		} else {
			waiter_sleep(waiters, waiter);
		}
	}
	return NULL;
}

/* --- one command ------------------------------------------------------------------------------ */

bool
waiter_enter(struct waiters *waiters, struct blocks *blocks, struct waiter *waiter, const struct now *now,
    struct wait_kind kind, uint32_t keys)
{
	CHECK(waiter->state == WAITER_NONE && keys > 0);
	if (keys > BLOCK_MAX / sizeof(struct wait) || !pubsub_allows(waiters->pubsub, blocks, 0,
	    keys * (sizeof(struct wait) + blocks_rounded(sizeof(struct wait_queue)))))
		return false;
	waiter->waits = pubsub_take(waiters->pubsub, blocks, keys * (uint32_t)sizeof(struct wait));
	if (!waiter->waits)
		return false;
	if (!waiters->timers.nodes)
		wheel_init(&waiters->timers, &waiters->table->timer, sizeof *waiter, tick_of(now->mono_ns));
	*waiter = (struct waiter){ .waits = waiter->waits, .size = keys, .kind = kind, .state = WAITER_WOKEN,
		.began_ns = now->mono_ns, .deadline_ns = UINT64_MAX, .lacks_deadline = true,
		.next_woken = waiter->next_woken, .is_listed = waiter->is_listed };
	waiters->now_ns = now->mono_ns;
	*waiters->is_in_use = true;
	return true;
}

void
waiter_set_timeout(struct waiter *waiter, uint64_t timeout_ms)
{
	waiter->lacks_deadline = false;
	if (timeout_ms > 0 && timeout_ms < (UINT64_MAX / 2 - waiter->began_ns) / NS_PER_MS)
		waiter->deadline_ns = waiter->began_ns + timeout_ms * NS_PER_MS;
}

void
waiter_start(struct waiters *waiters, struct waiter *waiter)
{
	reset_try(waiter, TRY_FIRST, ago(waiters, TRUST_NS));
	waiter->awake_ns = waiters->now_ns;
	waiter->calls_before = waiters->calls;
	if (waiter->goes_by_key)
		advance(waiters, waiter);
}

void
waiter_leave(struct waiters *waiters, struct blocks *blocks, struct waiter *waiter)
{
	struct wait_queue *checked;

	if (waiter->state == WAITER_NONE)
		return;
	end_rest(waiters, waiter);
	checked = waiter->next_key < waiter->count ? next_queue(waiter) : NULL;
	if (checked && checked->checker == waiter)
		release_followers(waiters, checked);
	for (struct wait *wait = waiter->waits; wait < waiter->waits + waiter->count; wait++) {
		/* With a key that it names twice, the waiter may be the next one itself. */
		if (leave_queue(waiters, blocks, wait) && waiter->must_pass_on && wait->queue->empty_ns == 0 &&
		    wait->queue->first->waiter != waiter && !waiter_only_reads(waiter))
			call_queue(waiters, wait->queue);
	}
	pubsub_give(waiters->pubsub, blocks, waiter->waits, waiter->size * (uint32_t)sizeof(struct wait));
	if (waiter->has_slept)
		waiters->pubsub->broker->blocked--;
	waiter->state = WAITER_NONE;
}
