#include "tests/sim/workloads/patches.h"

#include <stdio.h>

#include "proto/peer/repl_record.h"
#include "ring/mapping.h"
#include "tests/sim/workloads/collections.h"
#include "tests/sim/client.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/nodes/storage.h"

enum { NODES_MAX = 5, PROTECTED_KEYS = 16384, CHECKPOINT_ONE_IN = 10 };

#define FINE_STEP_NS (100 * NS_PER_US)
#define CLIENT_STEP_NS (20 * NS_PER_MS)

static struct {
	struct prng prng;
	enum patches_company company;
	bool may_miss, has_patched;
	struct sim *sim; /* NULL unless a node declines patches */
	uint16_t decliner;
} state;

// NOLINTBEGIN(bugprone-reserved-identifier): the linker's names (scripts/sim.mk)
__typeof__(repl_record_compose) __real_repl_record_compose, __wrap_repl_record_compose;

/* Only the buffer tells which node is composing the record. */
void
__wrap_repl_record_compose(const struct repl_record *record, uint8_t out[REPL_HEAD_LEN])
{
	const struct process *decliner = state.sim ? stack_process(state.sim, state.decliner) : NULL;
	struct repl_record sent = *record;

	if (decliner && sent.kind == REPL_APPLIED &&
	    (uintptr_t)out - (uintptr_t)decliner->logic.replication.scratch < LINK_MESSAGE_MAX)
		sent.flags &= ~REPL_PATCHES;
	__real_repl_record_compose(&sent, out);
}
// NOLINTEND(bugprone-reserved-identifier)

enum patches_company
patches_begin(uint64_t seed)
{
	const uint64_t variant = seed / PATCHES_COMPANIES;

	state.prng.state = seed ^ 0x9a7c;
	state.company = seed % PATCHES_COMPANIES;
	state.may_miss = state.company == PATCHES_EVICTION || state.company == PATCHES_POWER_AND_EVICTION;
	state.has_patched = false;
	process_set_page_size(variant / 2 % 2 && state.company != PATCHES_DAMAGE ? COLLECTIONS_PAGE_SIZE : 0);
	for (uint32_t node = 0; node < NODES_MAX; node++)
		process_protect_keys(node, !state.may_miss && variant % 2 == 0 ? PROTECTED_KEYS : 0);
	return state.company;
}

void
patches_choose_decliner(struct sim *sim)
{
	state.sim = sim;
	state.decliner = (uint16_t)prng_below(&state.prng, sim->node_count);
}

static void
check_node(struct sim *sim, uint16_t node, const struct replication_counters *counters)
{
	state.has_patched |= counters->patches_in > 0;
	if (counters->misfits > 0 && !state.may_miss)
		sim_fail(sim, "a patch did not fit at n%u, which has evicted nothing", node + 1u);
	if (counters->patches_in > 0 && state.sim && node == state.decliner)
		sim_fail(sim, "n%u got a patch, although it declines them", node + 1u);
}

void
patches_step(struct sim *sim)
{
	collections_pipeline();
	collections_step(sim);
	for (uint32_t node = 0; node < sim->node_count; node++) {
		const struct process *process = stack_process(sim, node);

		if (!process)
			continue;
		check_node(sim, node, &process->logic.replication.counters);
		if (process->config.storage && prng_below(&state.prng, CHECKPOINT_ONE_IN) == 0)
			process->config.storage->process.state.tickets[PERSISTENCE_CHECKPOINT].asked++;
	}
}

/* --- failovers -------------------------------------------------------------------------------- */

/* Stops early when `*count` is not 0. */
static void
run_until(struct sim *sim, uint64_t span_ns, const uint64_t *count)
{
	for (uint64_t ns = 0; ns < span_ns && !sim->failure[0] && !(count && *count > 0); ns += FINE_STEP_NS) {
		if (ns % CLIENT_STEP_NS == 0)
			patches_step(sim);
		sim_run(sim, sim->now_ns + FINE_STEP_NS);
	}
}

static uint16_t
owner_of(const struct sim *sim, struct view key, unsigned rank)
{
	const struct ring_snapshot *ring = &stack_ring(sim)->snapshot;

	return sim_find(sim, ring->topology.members[ring_owner(&ring->table, slot_of_key(key), rank)].id);
}

static struct view
draw_key(void)
{
	return collections_resting_key((uint32_t)prng_below(&state.prng, COLLECTIONS_RESTING));
}

static void
pause_resyncs(struct sim *sim, bool is_paused)
{
	for (uint32_t node = 0; node < sim->node_count; node++)
		stack_process(sim, node)->logic.replication.paused = is_paused;
}

/* For a while the node gets live changes, but none of the items that they change. */
static void
restart_node(struct sim *sim, uint16_t node)
{
	if (sim->verbose)
		printf("%10.3f n%u ends\n", (double)sim->now_ns / 1e9, node + 1u);
	sim_crash(sim, node);
	run_until(sim, NS_PER_SEC, NULL);
	sim_start(sim, node);
	pause_resyncs(sim, true);
	run_until(sim, NS_PER_SEC, NULL);
	pause_resyncs(sim, false);
}

/* Anti-entropy or a DEL may come before the next patch. Nothing more happens then. */
void
patches_damage_successor(struct sim *sim)
{
	const struct view key = draw_key();
	const uint16_t leader = owner_of(sim, key, 0), successor = owner_of(sim, key, 1);
	const uint64_t *misfits = &stack_process(sim, successor)->logic.replication.counters.misfits;
	const struct item *item;
	uint64_t version;

	run_until(sim, 200 * NS_PER_MS, NULL);
	item = stack_item(sim, successor, key);
	if (!item || item_is_head(item))
		return;
	version = item->version;
	item_value_room((struct item *)(uintptr_t)item)[item->value_len - 1] ^= 1;
	stack_expect_damage(sim);
	state.may_miss = true;
	run_until(sim, 2 * NS_PER_SEC, misfits);
	if (*misfits == 0)
		return;
	item = stack_item(sim, successor, key);
	if (item && item->version == version)
		sim_fail(sim, "n%u keeps a value that a patch did not fit", successor + 1u);
	run_until(sim, (20 + prng_below(&state.prng, 300)) * NS_PER_MS, NULL);
	restart_node(sim, leader);
}

void
patches_interrupt_leader(struct sim *sim)
{
	const struct view key = draw_key();
	const uint16_t leader = owner_of(sim, key, 0), successor = owner_of(sim, key, 1);

	run_until(sim, 300 * NS_PER_MS, NULL);
	sim_pair(sim, leader, successor)->cut = true;
	sim_disturb(sim, leader);
	sim_disturb(sim, successor);
	run_until(sim, (20 + prng_below(&state.prng, 60)) * NS_PER_MS, NULL);
	sim_pair(sim, leader, successor)->cut = false;
	restart_node(sim, leader);
}

void
patches_end(struct sim *sim)
{
	if (!state.has_patched && !sim->failure[0] && state.company != PATCHES_POWER &&
	    state.company != PATCHES_POWER_AND_EVICTION) /* there an outage may leave the clients no time */
		sim_fail(sim, "no update has become a patch");
	state.sim = NULL;
	process_set_page_size(0);
	for (uint32_t node = 0; node < NODES_MAX; node++)
		process_protect_keys(node, 0);
}
