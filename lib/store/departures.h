/*
 * departures.h - the keys that leave a shard without a write, for keyspace notifications (serve/notify/keyspace.h).
 *
 * Purpose: names each key of a led slot that is reclaimed because it has expired, or is evicted. Flushed keys are not
 *   named. In other slots an expired key can be kept for a while, invisibly, for whoever leads the slot to report it.
 * Threads: the shard's owner. Memory: the caller's.
 */
#ifndef STORE_DEPARTURES_H
#define STORE_DEPARTURES_H

#include "store/store.h"

enum { DEPARTURE_WAIT_MS = 30000 }; /* far longer than a failover */

enum departure_cause { DEPARTURE_EXPIRED, DEPARTURE_EVICTED };

struct departures {
	/* the caller's */
	struct slot_set led;
	struct slot_set waiting; /* their expired keys stay for DEPARTURE_WAIT_MS, unless eviction comes to them */
	bool is_paused;          /* the tick reclaims no expired keys */
	/* the shard's */
	struct event_ring keys;  /* `by` is the cause */
};

/* NULL ends the reports. */
void shard_report_departures(struct shard *shard, struct departures *departures) ON_WORKER;
/* Reclaims a key's item if it has expired and departures are reported. A write would replace it unnoticed. */
void shard_take_expired(struct shard *shard, const struct now *now, struct view key, uint64_t digest) ON_WORKER;
/* shard_now and shard_walk for a resync: with expired keys that are not reported yet, as the receiver may lead next. */
const struct item *shard_now_unreported(const struct shard *shard, const struct now *now, struct view key,
    uint64_t digest) ON_WORKER;
const struct item *shard_walk_unreported(struct shard *shard, const struct now *now, uint64_t *position,
    uint32_t *steps) ON_WORKER;
/* The same, but only items that expire within this time. It passes the others without reading them, if it can. */
const struct item *shard_walk_expiring(struct shard *shard, const struct now *now, uint64_t within_ms,
    uint64_t *position, uint32_t *steps) ON_WORKER;

/* For lib/store. */

void departures_note(struct shard *shard, const struct item *item, enum departure_cause cause);
/*
 * A key that seems missing may have expired unreported, and the replicas must not lose it before someone reports it.
 * A leader reports it now. Any other owner, such as one in a takeover, gets the item to stage again. Otherwise NULL.
 */
struct item *departures_before_restage(struct shard *shard, const struct now *now, struct view key, uint64_t digest);
/* For an item that is gone: whether its expiry may still be reported, and whether it should stay for that. */
bool departures_is_unreported(const struct shard *shard, const struct now *now, const struct item *item);
bool departures_keep(const struct shard *shard, const struct now *now, const struct item *item);

#endif
