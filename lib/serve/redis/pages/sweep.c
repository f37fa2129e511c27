#include "serve/redis/pages/sweep.h"

#include "base/mutation.h"
#include "proto/peer/feature.h"
#include "serve/level.h"
#include "serve/route.h"
#include "store/nominees.h"
#include "store/protection.h"
#include "store/reap.h"

enum { STEPS_PER_TICK = 64, RECALL_MS = 250 };

/* A write would cost a frozen slot its eligible replicas. */
bool
sweep_may_write(const struct serve *serve, uint16_t slot)
{
	return route_is_ours(serve, slot) && !level_is_frozen(serve, slot) && !serve->refuses_writes &&
	    serve->refusal == OP_STATUS_OK;
}

static bool
may_sweep(const struct serve *serve, uint16_t slot)
{
	if (MUTATED(&serve->config, REPLICAS_SWEEP))
		return true;
	return !MUTATED(&serve->config, PARTS_ARE_SERVED) && sweep_may_write(serve, slot);
}

/* The sweep would delete a popular collection at the owners that are about to complete it (fetch.h). */
static ON_WORKER bool
awaits_pages(const struct serve *serve)
{
	return serve->copied && reap_next_is_wanted(serve->shard) && !MUTATED(&serve->config, HOT_PAGES_UNWANTED);
}

static ON_WORKER uint32_t
leave_to_leader(struct serve *serve, const struct now *now, uint16_t slot, uint32_t limit)
{
	const bool is_in_sync = serve->ring && level_is_replica(serve->ring, slot);
	const uint32_t steps = reap_abandoned(serve->shard, limit, is_in_sync);

	return steps > 0 ? steps : reap_nominate(serve->shard, now, is_in_sync);
}

/* Before its first table, a node of a cluster leads nothing. */
void
sweep_see_slots(struct serve *serve)
{
	const struct serve_ring *ring = serve->ring;
	struct nominees *nominees = shard_nominees(serve->shard);

	if (!nominees || !serve->config.ring)
		return;
	nominees->evicts_alone = ring && ring->snapshot.feature_level < FEATURE_RELEASE_0_5 &&
	    store_eviction(serve->config.store) == EVICTION_AUTO;
	memset(&nominees->foreign, !ring || (ring->copied && !nominees->evicts_alone) ? 0xff : 0,
	    sizeof nominees->foreign);
	if (ring)
		slot_set_remove_all(&nominees->foreign, &ring->own);
}

/* Evicts what replicas have nominated. Returns whether the core must learn of this shard's own nominees. */
static ON_WORKER bool
exchange_nominees(struct serve *serve, const struct now *now)
{
	struct nominees *nominees = shard_nominees(serve->shard);
	const struct tree_name *name;

	for (; nominees && (name = nominee_peek(&nominees->in)) != NULL; nominee_drop(&nominees->in))
		if (sweep_may_write(serve, slot_of_tag(name->tag)) && !MUTATED(&serve->config, NOMINEES_IGNORED))
			reap_nominee(serve->shard, now, name);
	if (!nominees || nominees->out.put == serve->nominated)
		return false;
	serve->nominated = nominees->out.put;
	serve->core_calls++;
	return true;
}

bool
sweep_tick(struct serve *serve, const struct now *now)
{
	uint32_t steps = exchange_nominees(serve, now), taken = 1;
	uint16_t slot;

	if (now->mono_ns >= serve->recall_ns && !MUTATED(&serve->config, SUSPECTS_FORGOTTEN)) {
		serve->recall_ns = now->mono_ns + RECALL_MS * NS_PER_MS;
		serve->purge_credit = 0; /* an old one would make a single round long (purge.h) */
		reap_recall(serve->shard);
	}
	for (; steps < STEPS_PER_TICK && taken > 0 && reap_next(serve->shard, &slot); steps += taken)
		taken = may_sweep(serve, slot) && !awaits_pages(serve) ?
		    reap_some(serve->shard, now, STEPS_PER_TICK - steps) :
		    leave_to_leader(serve, now, slot, STEPS_PER_TICK - steps);
	if (steps > 0)
		shard_submit(serve->shard); /* the next round tells the core */
	return steps > 0;
}
