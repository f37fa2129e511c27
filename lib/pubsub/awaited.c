#include "pubsub/awaited.h"

static struct awaited *
bucket_of(const struct pubsub *pubsub, struct view key)
{
	return awaited_bucket(pubsub, awaited_hash(pubsub, key));
}

static void
set_deadline(_Atomic uint32_t *deadline_ms, const struct now *now, uint32_t span_ms)
{
	atomic_store_explicit(deadline_ms, (uint32_t)(now->mono_ns / NS_PER_MS) + span_ms, memory_order_relaxed);
}

/* The clock of the worker that has set the deadline may be ahead. */
static bool
is_before(const _Atomic uint32_t *deadline_ms, const struct now *now)
{
	return atomic_load_explicit(deadline_ms, memory_order_relaxed) - (uint32_t)(now->mono_ns / NS_PER_MS) <=
	    2 * AWAITED_MS;
}

void
awaited_renew(const struct pubsub *pubsub, const struct now *now, struct view key)
{
	struct awaited *bucket = bucket_of(pubsub, key);

	set_deadline(&bucket->until_ms, now, AWAITED_MS);
	atomic_store_explicit(&bucket->announced, 0, memory_order_relaxed);
}

bool
awaited_lately(const struct pubsub *pubsub, const struct now *now, struct view key)
{
	return is_before(&bucket_of(pubsub, key)->until_ms, now);
}

void
awaited_announce(struct pubsub *pubsub, const struct now *now, struct view key, uint8_t type)
{
	struct message_ring *ring = pubsub->broker->rings[ORIGIN_LOCAL];
	struct awaited *bucket = bucket_of(pubsub, key);

	if (ring->readers == 0)
		return;
	message_ring_append(ring, &(struct message){ MESSAGE_READY, key, view_of(&type, 1) }, MESSAGE_BACKLOG_PAUSE);
	atomic_store_explicit(&bucket->announced_end, message_ring_end(ring), memory_order_relaxed);
	set_deadline(&bucket->held_until_ms, now, AWAITED_HOLD_MS);
	pubsub->wake |= ring->readers;
}

/* Whoever hears the first message goes on until a check finds nothing, and that check renews the key. */
void
awaited_announce_entry(struct pubsub *pubsub, const struct now *now, struct view key, uint8_t type)
{
	const uint32_t hash = awaited_hash(pubsub, key);
	const uint32_t mark = hash / AWAITED_BUCKETS << 5 | key_database(key) << 1 | 1;
	struct awaited *bucket = awaited_bucket(pubsub, hash);

	if (!is_before(&bucket->until_ms, now) ||
	    atomic_load_explicit(&bucket->announced, memory_order_relaxed) == mark)
		return;
	atomic_store_explicit(&bucket->announced, mark, memory_order_relaxed);
	awaited_announce(pubsub, now, key, type);
}

bool
awaited_has_waiters(const struct pubsub *pubsub, struct view key)
{
	return bucket_of(pubsub, key)->queues > 0;
}

bool
awaited_is_unserved(const struct pubsub *pubsub, const struct now *now, struct view key)
{
	const struct awaited *bucket = bucket_of(pubsub, key);

	/* In this order, because a worker counts a called queue before it passes the announcement. */
	return bucket->queues > 0 && is_before(&bucket->held_until_ms, now) &&
	    (!message_ring_is_read(pubsub->broker->rings[ORIGIN_LOCAL], bucket->announced_end) ||
	    bucket->called_queues > 0);
}
