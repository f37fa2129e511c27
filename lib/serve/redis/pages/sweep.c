#include "serve/redis/pages/sweep.h"

#include "base/mutation.h"
#include "serve/level.h"
#include "serve/route.h"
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
leave_to_leader(struct serve *serve, uint16_t slot, uint32_t limit)
{
	const uint32_t steps = serve->ring && level_is_replica(serve->ring, slot) ?
	    reap_abandoned(serve->shard, limit) : 0;

	if (steps == 0)
		reap_park(serve->shard);
	return steps > 0 ? steps : 1;
}

bool
sweep_tick(struct serve *serve, const struct now *now)
{
	uint32_t steps = 0, taken = 1;
	uint16_t slot;

	if (now->mono_ns >= serve->recall_ns && !MUTATED(&serve->config, SUSPECTS_FORGOTTEN)) {
		serve->recall_ns = now->mono_ns + RECALL_MS * NS_PER_MS;
		serve->purge_credit = 0; /* an old one would make a single round long (purge.h) */
		reap_recall(serve->shard);
	}
	for (; steps < STEPS_PER_TICK && taken > 0 && reap_next(serve->shard, &slot); steps += taken)
		taken = may_sweep(serve, slot) && !awaits_pages(serve) ?
		    reap_some(serve->shard, now, STEPS_PER_TICK - steps) :
		    leave_to_leader(serve, slot, STEPS_PER_TICK - steps);
	if (steps > 0)
		shard_submit(serve->shard); /* the next round tells the core */
	return steps > 0;
}
