#include "tests/sim/nodes/slow_resync.h"

#include <stdio.h>
#include <string.h>

#include "store/reap.h"
#include "tests/sim/workloads/caller.h"
#include "tests/sim/workloads/collections.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"

enum { STEP_MS = 20, COLD_LEN = 3000, COLD_PER_STEP = 3, RESTARTS = 2, PATIENCE_MS = 30000, PAUSE_MS = 6000 };

static struct {
	struct prng prng;
	struct caller cold;
	uint32_t cold_count;
	uint64_t step_ns; /* when the clients act next */
} state;

/* --- time ------------------------------------------------------------------------------------- */

static void
write_cold_keys(struct sim *sim)
{
	caller_receive(sim, &state.cold);
	if (!caller_is_ready(sim, &state.prng, &state.cold))
		return;
	for (uint32_t i = 0; i < COLD_PER_STEP; i++)
		caller_say(&state.cold, "SET cold%u %0*d\n", state.cold_count++, COLD_LEN, 0);
	caller_send(sim, &state.cold);
}

static void
run_ns(struct sim *sim, uint64_t ns)
{
	for (const uint64_t end_ns = sim->now_ns + ns; sim->now_ns < end_ns && !sim->failure[0];) {
		if (sim->now_ns >= state.step_ns) {
			state.step_ns = sim->now_ns + STEP_MS * NS_PER_MS;
			collections_step(sim);
			write_cold_keys(sim);
		}
		sim_run(sim, now_earlier(end_ns, state.step_ns));
	}
}

static void
run_ms(struct sim *sim, uint64_t ms)
{
	run_ns(sim, ms * NS_PER_MS);
}

/* --- a restart -------------------------------------------------------------------------------- */

static struct shard_stats
stats_of(const struct sim *sim, uint16_t node)
{
	struct shard_stats stats;

	store_stats(stack_process(sim, node)->workers.store, &stats);
	return stats;
}

static void
pause_resyncs(struct sim *sim, bool paused)
{
	for (uint16_t node = 0; node < sim->node_count; node++) {
		stack_process(sim, node)->logic.replication.paused = paused;
		sim_command(sim, node, CLUSTER_TICK);
	}
}

/* Removes some of the pages that a node has of the collection at `key`. */
static void
lose_pages(struct sim *sim, uint16_t node, struct view key)
{
	const struct workers *workers = &stack_process(sim, node)->workers;
	struct shard *shard = store_shard(workers->store, slot_worker(slot_of_key(key), workers->count));
	const uint16_t leader = stack_leader(sim, slot_of_key(key));
	const struct item *item = leader != SIM_NOBODY && leader != node ? stack_item(sim, leader, key) : NULL;
	const struct tree_head head = item && item_is_head(item) ? item_head(item) : (struct tree_head){ 0 };
	const uint64_t one_in = 1 + prng_below(&state.prng, 4);
	uint8_t room[PAGE_KEY_LEN];

	for (uint32_t number = 1; number <= head.last_page; number++) {
		const struct view page = page_key(room, &head.name, number);

		if (prng_below(&state.prng, one_in) == 0)
			shard_apply_delete(shard, page, store_digest(workers->store, page), 0);
	}
}

static void
restart_slowly(struct sim *sim, uint16_t node, bool loses_pages)
{
	const uint64_t pages = stats_of(sim, node).pages;
	uint64_t arrived;

	sim_crash(sim, node);
	run_ms(sim, prng_below(&state.prng, 1000));
	sim_start(sim, node);
	for (const uint64_t end_ns = sim->now_ns + PATIENCE_MS * NS_PER_MS;
	    sim->now_ns < end_ns && stats_of(sim, node).pages < pages / 6 && !sim->failure[0];)
		run_ns(sim, 50 * NS_PER_US);
	pause_resyncs(sim, true);
	run_ms(sim, 100);
	arrived = stats_of(sim, node).pages;
	for (uint32_t i = 0; loses_pages && !stack_is_complete(sim) && i < COLLECTIONS_RESTING; i++)
		lose_pages(sim, node, collections_resting_key(i));
	run_ms(sim, PAUSE_MS + prng_below(&state.prng, 2000));
	if (sim->verbose)
		printf("n%u had %llu of about %llu pages when its resync paused, and has evicted %llu items\n",
		    node + 1u, (unsigned long long)arrived, (unsigned long long)pages,
		    (unsigned long long)stats_of(sim, node).evictions);
	pause_resyncs(sim, false);
	for (uint32_t ms = 0; !stack_is_complete(sim) && !sim->failure[0]; ms += STEP_MS) {
		if (ms >= PATIENCE_MS)
			sim_fail(sim, "the resync of n%u does not end", node + 1u);
		run_ms(sim, STEP_MS);
	}
	run_ms(sim, 2000);
}

/* --- a run ------------------------------------------------------------------------------------ */

static void
check_owners(struct sim *sim, struct view key)
{
	const struct ring_snapshot *ring = &stack_ring(sim)->snapshot;
	const uint16_t slot = slot_of_key(key);

	for (unsigned n = 0; n < ring_places(&ring->table, slot); n++) {
		const uint16_t node = sim_find(sim, ring->topology.members[ring_owner(&ring->table, slot, n)].id);
		const struct workers *workers = &stack_process(sim, node)->workers;
		const struct item *item = stack_item(sim, node, key);
		const struct tree_head head = item && item_is_head(item) ? item_head(item) : (struct tree_head){ 0 };
		const struct shard *shard = store_shard(workers->store, slot_worker(slot, workers->count));

		if (!item || !shard_has_whole(shard, &head.name))
			sim_fail(sim, "n%u lacks the hot collection %.*s, or pages of it", node + 1u, (int)key.len,
			    (const char *)key.data);
	}
}

void
slow_resync_run(struct sim *sim)
{
	bool loses_pages;

	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed ^ 0x510;
	loses_pages = prng_below(&state.prng, 2);
	if (sim->verbose && loses_pages)
		printf("resyncing nodes lose pages\n");
	run_ms(sim, 3000);
	collections_rest();
	for (uint32_t i = 0; i < RESTARTS && !sim->failure[0]; i++) {
		restart_slowly(sim, (uint16_t)prng_below(&state.prng, sim->node_count), loses_pages);
		for (uint32_t key = 0; key < COLLECTIONS_RESTING && !sim->failure[0]; key++)
			check_owners(sim, collections_resting_key(key));
	}
	if (caller_pipe(sim, &state.cold))
		caller_pipe(sim, &state.cold)->dead = true;
}
