#include "serve/replica_read.h"

#include "base/mutation.h"
#include "proto/replica.h"
#include "ring/in_sync.h"
#include "serve/batch.h"
#include "serve/hot_keys.h"
#include "store/absences.h"
#include "store/deadline.h"

/* A read is answered here. Otherwise a verdict is the counter of the reason. */
#define STAYS COUNTER_REPLICA_READS

static void
forward_read(const struct serve *serve, struct request *request, enum counter reason)
{
	if (!(request->flags & REQUEST_FOR_LEADER))
		counter_add(serve->config.counters, reason, 1);
	request->flags = (request->flags & ~(uint32_t)REQUEST_AT_REPLICA) | REQUEST_FOR_LEADER;
}

void
replica_give_up(const struct serve *serve, struct request *requests, uint64_t reads)
{
	for (; reads != 0; reads &= reads - 1)
		forward_read(serve, &requests[__builtin_ctzll(reads)], COUNTER_FORWARDED_READS_IN_ORDER);
}

/* --- choosing --------------------------------------------------------------------------------- */

static enum counter
judge_request(const struct serve *serve, const struct request *request)
{
	const enum level level = request_level(request);

	if (level == LEVEL_ONE)
		return STAYS;
	if (level != LEVEL_DEFAULT || !((request->flags & REQUEST_ANY_COPY) || MUTATED(&serve->config, ANY_READ_STAYS)))
		return COUNTER_FORWARDED_READS_NOT_PLAIN;
	/* The leader must see every read if it notes their times. */
	return serve->config.replica_reads && !serve->config.notes_reads ? STAYS : COUNTER_FORWARDED_READS_NOT_READY;
}

uint64_t
replica_choose(const struct serve *serve, struct request *requests, uint64_t foreign, bool may_stay)
{
	uint64_t chosen = 0;

	if (!serve->config.replica || !serve->copied)
		return 0;
	for (uint64_t left = foreign; left != 0; left &= left - 1) {
		struct request *request = &requests[__builtin_ctzll(left)];
		enum counter verdict;

		if (!request_is_read(request) || (request->flags & REQUEST_FOR_LEADER))
			continue;
		verdict = may_stay ? judge_request(serve, request) : COUNTER_FORWARDED_READS_IN_ORDER;
		if (verdict == STAYS)
			chosen |= left & -left;
		else
			forward_read(serve, request, verdict);
	}
	return chosen;
}

/* --- looking up ------------------------------------------------------------------------------- */

/* The reads of a frame that are not in doubt before their lookups. */
struct attempts {
	uint32_t count;
	uint8_t places[FRAME_OPS_MAX];
	struct replica_mark marks[FRAME_OPS_MAX];
	uint64_t margins_ms[FRAME_OPS_MAX];
	struct lookup lookups[FRAME_OPS_MAX];
	const struct item *items[FRAME_OPS_MAX];
};

static inline enum counter
judge_key(const struct serve *serve, const struct request *request, struct replica_mark *mark, uint64_t *margin_ms)
{
	const uint32_t cell = MUTATED(&serve->config, DOUBT_BY_SLOT) ? request->slot : replica_cell(request->key);
	const struct replica_leader *leader = replica_take_mark(serve->config.replica, request->slot, cell, mark);

	if (!leader)
		return COUNTER_FORWARDED_READS_NOT_READY;
	if (request_level(request) != LEVEL_ONE &&
	    serve->now.mono_ns >= atomic_load_explicit(&leader->granted_ns, memory_order_acquire))
		return COUNTER_FORWARDED_READS_NOT_READY;
	*margin_ms = atomic_load_explicit(&leader->margin_ms, memory_order_relaxed);
	if (MUTATED(&serve->config, HANDLER_READS_IN_DOUBT) && request->op == OP_QUERY)
		return STAYS;
	return replica_is_committed(leader, mark) ? STAYS : COUNTER_FORWARDED_READS_IN_DOUBT;
}

static bool
may_have_ended(const struct serve *serve, const struct item *item, uint64_t margin_ms, struct deadline_horizon flushes)
{
	const uint64_t soon_ms = serve->now.wall_ms + margin_ms;

	if (item_expiry_ms(item) != 0 && item_expiry_ms(item) <= soon_ms && !MUTATED(&serve->config, NO_EXPIRY_MARGIN))
		return true;
	return (flushes.next_ms != 0 && flushes.next_ms <= soon_ms) || item->version < flushes.overdue_below;
}

/* A replica raises a version that its own fence would hide (shard_apply), so the other owners have another one. */
static bool
may_have_other_version(const struct serve *serve, const struct request *request, const struct item *item)
{
	const struct shard *shard = store_shard(serve->config.store, serve_owner(serve, request->slot));

	return item->version == shard_hidden_below(shard, key_database(request->key), request->slot);
}

static inline enum counter
judge_item(const struct serve *serve, const struct request *request, const struct item *item, uint64_t margin_ms,
    struct deadline_horizon flushes)
{
	if (!item)
		return MUTATED(&serve->config, REPLICA_MISSES) ? STAYS : COUNTER_FORWARDED_READS_MISSING;
	if (item_is_head(item))
		return COUNTER_FORWARDED_READS_LARGE;
	if ((request->flags & REQUEST_RANGE) && request->version != 0 && request->version != item->version)
		return COUNTER_FORWARDED_READS_IN_DOUBT;
	if (request_level(request) == LEVEL_ONE)
		return STAYS;
	if ((request->flags & REQUEST_SHOWS_VERSION) && may_have_other_version(serve, request, item))
		return COUNTER_FORWARDED_READS_IN_DOUBT;
	return may_have_ended(serve, item, margin_ms, flushes) ? COUNTER_FORWARDED_READS_EXPIRING : STAYS;
}

/* Without a lease the answer would wait (commit_wait.h), while the leader may well be reachable. */
static ON_WORKER void
take_marks(const struct serve *serve, struct request *requests, uint64_t chosen, struct attempts *attempts)
{
	const bool has_lease = !serve->config.lease_ns || MUTATED(&serve->config, REPLICA_WITHOUT_LEASE) ||
	    serve->now.mono_ns < atomic_load_explicit(serve->config.lease_ns, memory_order_relaxed);
	uint32_t n = 0;

	for (; chosen != 0; chosen &= chosen - 1) {
		struct request *request = &requests[__builtin_ctzll(chosen)];
		const enum counter verdict = !has_lease ? COUNTER_FORWARDED_READS_NOT_READY :
		    judge_key(serve, request, &attempts->marks[n], &attempts->margins_ms[n]);

		if (verdict != STAYS) {
			forward_read(serve, request, verdict);
			continue;
		}
		attempts->places[n] = (uint8_t)__builtin_ctzll(chosen);
		attempts->lookups[n++] =
		    (struct lookup){ .key = request->key, .shard = serve_owner(serve, request->slot) };
	}
	attempts->count = n;
}

static ON_WORKER void
find_items(const struct serve *serve, struct attempts *attempts)
{
	const struct store *store = serve->config.store;
	uint64_t expired;

	digest_lookups(store, attempts->lookups, attempts->count);
	for (uint32_t first = 0; first < attempts->count; first += LOOKUP_BATCH_MAX) {
		const uint32_t left = attempts->count - first;

		/* A step of the shard's own writes concerns no slot that another node leads. */
		store_find(store, &serve->now, attempts->lookups + first,
		    left < LOOKUP_BATCH_MAX ? left : LOOKUP_BATCH_MAX, attempts->items + first, &expired);
	}
}

uint64_t
replica_look_up(struct serve *serve, struct request *requests, uint64_t chosen)
{
	struct attempts attempts;
	struct deadline_horizon flushes;
	uint64_t found = 0;

	take_marks(serve, requests, chosen, &attempts);
	if (attempts.count == 0)
		return 0;
	find_items(serve, &attempts);
	atomic_thread_fence(memory_order_acquire);
	flushes = deadline_horizon(serve->config.store);
	for (uint32_t n = 0; n < attempts.count; n++) {
		struct request *request = &requests[attempts.places[n]];
		// NOLINTNEXTLINE(clang-analyzer-core.uninitialized.Assign): store_find() has set the items
		const struct item *item = attempts.items[n];
		const enum counter verdict = !replica_is_unchanged(serve->config.replica, &attempts.marks[n]) ?
		    COUNTER_FORWARDED_READS_IN_DOUBT :
		    judge_item(serve, request, item, attempts.margins_ms[n], flushes);

		if (verdict != STAYS) {
			forward_read(serve, request, verdict);
			continue;
		}
		if (item)
			prefetch_value(item);
		request->item = (struct item *)(uintptr_t)item;
		request->flags |= REQUEST_AT_REPLICA;
		found |= 1ull << attempts.places[n];
	}
	return found;
}

void
replica_count_read(struct serve *serve, const struct request *request)
{
	serve_count(serve, COUNTER_REPLICA_READS);
	if (request->item && (request->op == OP_GET || request->op == OP_QUERY) && !(request->flags & REQUEST_NO_BUMP))
		hot_keys_note_read(serve, request->item, request->slot);
}

/* --- as the leader ---------------------------------------------------------------------------- */

/* No replica reads in a frozen slot, and a delete there would cost the slot its eligible replicas. */
void
replica_see_table(struct serve *serve)
{
	const struct serve_ring *ring = serve->ring;
	struct slot_set slots = { { 0 } };

	if (!serve->config.replica_reads || MUTATED(&serve->config, EVICTION_UNTOLD))
		return;
	if (ring && ring->copied && ring->snapshot.topology.replication > 1)
		for (uint32_t slot = serve->first_slot; slot < SLOT_COUNT; slot += serve->writer_count)
			if (slot_set_has(&ring->own, slot) && !ring_is_frozen(&ring->snapshot.table, slot))
				slot_set_add(&slots, slot);
	shard_replicate_evictions(serve->shard, &slots);
}

void
replica_mend_version(struct serve *serve, const struct now *now, const struct request *request,
    struct response *response)
{
	const struct item *item = serve->copied ? shard_find(serve->shard, now, request->key, request->digest) : NULL;

	if (item && may_have_other_version(serve, request, item) &&
	    !shard_restage(serve->shard, now, request->key, request->digest))
		respond(response, OP_STATUS_BUSY_WRITE_BACKLOG);
}
