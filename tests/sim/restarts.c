/*
 * Random runs in which one node after the other is stopped cleanly, and something happens before it returns
 * (replication/warm_restart.h). The owners must end with the same items, and a restart without a fault must be warm.
 */
#include "replication/state.h"
#include "ring/mapping.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/leases.h"

#define RESTART_DELAY_NS (20 * NS_PER_SEC)
#define MOVE_NS_MAX (8 * NS_PER_SEC) /* from a stop until the slots of a node that is not awaited have moved */

enum { SHARD_BYTES = 12 << 20, EVICTED_KEYS = 60 };

enum situation {
	/* the restart must be warm */
	PLAIN, WRITES, DATE_AHEAD, DATE_BEHIND, LONG_ABSENCE,
	/* it must not be */
	CACHE_FLUSH, OVERFLOW, DATE_JUMP, DAMAGE, OTHER_POLICY,
	/* it may be */
	UNCOMMITTED, FAILOVER, EARLIER_VOLUME, SECOND_STOP, CRASH_IN_RESYNC, FOR_GOOD, UNRECONCILED,
	SITUATIONS
};

static const char *const situation_names[SITUATIONS] = { "nothing", "writes", "a date that is ahead",
	"a date that is behind", "a long absence", "a flush", "an overflow", "a jump of the date", "a damaged log",
	"another policy", "uncommitted writes", "a failover", "an earlier volume", "a second stop", "a crash",
	"a stop for good", "an unfinished reconciliation" };

static uint64_t
draw(const struct site *site, uint64_t below)
{
	return prng_below(&site->sim->prng, below);
}

static void
run_ms(struct site *site, uint64_t ms)
{
	site_run(site, ms * NS_PER_MS);
}

static bool
is_owner(const struct sim *sim, uint16_t node)
{
	return ring_is_owner(&stack_ring(sim)->snapshot.topology, sim_id(sim, node));
}

/* With one slot, a member may be a spare. */
static bool
has_slots(const struct sim *sim, uint16_t node)
{
	const struct ring_snapshot *ring = &stack_ring(sim)->snapshot;

	return !mapping_has_one_slot() || ring_owns(&ring->table, 0, ring_find_id(&ring->topology, sim_id(sim, node)));
}

/* --- situations ------------------------------------------------------------------------------- */

/* The node's log gets writes that no other node has. Unless it is heard again, it cannot report their keys either. */
static void
strand_writes(struct site *site, uint16_t node)
{
	site->on_step = NULL; /* it still counts itself as in sync */
	site_mute(site, node, true);
	leases_write_at(site->sim, node);
	run_ms(site, draw(site, 600));
	site_stop(site, node);
	run_ms(site, 20);
	site_mute(site, node, draw(site, 2));
}

static void
set_policy(uint16_t node, enum eviction_policy policy, uint32_t workers)
{
	process_set_shards(node, (struct process_shards){ workers, SHARD_BYTES, .eviction = policy });
}

/* The others have never evicted, so nothing but its note tells the node that it lacks protected keys. */
static void
evict_under_other_policy(struct site *site, uint16_t node)
{
	struct sim *sim = site->sim;

	site->on_step = NULL;
	set_policy(node, EVICTION_ALL, 1);
	site_await_complete(site);
	while (!sim->failure[0] && process_is_in_round(stack_process(sim, node)))
		run_ms(site, 1);
	if (!sim->failure[0]) {
		const struct now now = sim_now(sim, node);

		shard_evict(store_shard(stack_process(sim, node)->workers.store, 0), &now, EVICTED_KEYS);
	}
	site_stop_and_wait(site, node);
	set_policy(node, EVICTION_NONE, 1 + (uint32_t)draw(site, 3));
}

/* Puts the node into the state of one that has evicted keys before they were protected, and is the last to notice. */
static void
lose_protected_keys(struct site *site, uint16_t node)
{
	struct process *process = stack_process(site->sim, node);
	struct store *store = process->workers.store;
	char name[32];

	site_mute(site, node, true); /* or its reconciliation would end before its process */
	for (uint32_t i = 0; i < EVICTED_KEYS; i++) {
		const struct view key = view_of(name, (uint32_t)snprintf(name, sizeof name, "lasting%u", i));
		struct shard *shard = store_shard(store, slot_worker(slot_of_key(key), process->workers.count));

		shard_apply_delete(shard, key, store_digest(store, key), 0);
		shard_inherit_evictions(shard);
	}
	reconcile_doubt(&process->logic.replication, EVICTION_ALL);
}

static void
use_other_volume_between(struct site *site, uint16_t node)
{
	site_swap_disk(site, node);
	site_await_complete(site);
	leases_persist_some(site);
	site_stop_and_wait(site, node);
	site_swap_disk(site, node);
}

/* Returns in the node's resync, or soon after. */
static void
begin_resync(struct site *site, uint16_t node)
{
	site_start(site, node);
	for (uint32_t steps = 0; steps < 3000 && stack_process(site->sim, node) &&
	    stack_process(site->sim, node)->logic.replication.counters.resyncs_kept == 0; steps++)
		run_ms(site, 1);
	run_ms(site, draw(site, 2) * draw(site, 100));
}

static void
stop_for_good(struct site *site, uint16_t node)
{
	struct sim *sim = site->sim;
	const bool is_awaited = site->config.replication == 3 && has_slots(sim, node);
	const bool dismisses = is_awaited && draw(site, 2);

	if (site->config.nodes == 3)
		return;
	site_run(site, MOVE_NS_MAX);
	if (is_owner(sim, node) != is_awaited)
		sim_fail(sim, "the stopped n%u %s its slots", node + 1u, is_awaited ? "has lost" : "still has");
	if (dismisses)
		sim_command_about(sim, (uint16_t)((node + 1) % sim->node_count), CLUSTER_DISMISS, node);
	site_run(site, !is_awaited ? 0 : dismisses ? MOVE_NS_MAX / 2 : RESTART_DELAY_NS);
	if (is_owner(sim, node))
		sim_fail(sim, "n%u still has its slots, although the wait is over", node + 1u);
}

static void
pass_absence(struct site *site, uint16_t node, enum situation situation)
{
	struct sim_node *n = &site->sim->nodes[node];

	if (situation == WRITES || situation >= UNCOMMITTED)
		leases_persist_some(site);
	run_ms(site, situation == LONG_ABSENCE ? 6000 : situation == DATE_BEHIND ? 1800 : draw(site, 300));
	switch (situation) {
	case DATE_AHEAD:
	case DATE_JUMP:
		n->wall_offset_ms += situation == DATE_AHEAD ? draw(site, 1700) : 2500 + draw(site, 3600000);
		break;
	case DATE_BEHIND:
		n->wall_offset_ms -= draw(site, 1700);
		break;
	case CACHE_FLUSH:
		leases_flush(site);
		break;
	case OVERFLOW:
		leases_overflow_backlog(site);
		break;
	case DAMAGE:
		site_damage_disk(site, node);
		break;
	case OTHER_POLICY:
		evict_under_other_policy(site, node);
		break;
	case FAILOVER:
		site_kill(site, (uint16_t)((node + 1) % site->config.nodes));
		run_ms(site, draw(site, 1000));
		break;
	case EARLIER_VOLUME:
		use_other_volume_between(site, node);
		break;
	case SECOND_STOP:
	case CRASH_IN_RESYNC:
		begin_resync(site, node);
		(situation == SECOND_STOP ? site_stop_and_wait : site_kill)(site, node);
		break;
	case FOR_GOOD:
		stop_for_good(site, node);
		break;
	default:
		break;
	}
}

/* --- a run ------------------------------------------------------------------------------------ */

static void
check_warmth(struct site *site, uint16_t node, enum situation situation)
{
	const struct replication_counters *counters = &stack_process(site->sim, node)->logic.replication.counters;

	if (situation < CACHE_FLUSH && (counters->resyncs_kept == 0 || counters->resyncs_cleared > 0))
		sim_fail(site->sim, "after %s, n%u gets a full resync, because %s", situation_names[situation],
		    node + 1u, full_cause_text((enum full_cause)counters->last_cause));
	if (situation >= CACHE_FLUSH && situation < UNCOMMITTED && counters->resyncs_cleared == 0)
		sim_fail(site->sim, "after %s, n%u reports no full resync", situation_names[situation], node + 1u);
}

static void
await_reconciliation(struct site *site, uint16_t node)
{
	struct sim *sim = site->sim;

	for (uint32_t steps = 0; !sim->failure[0] &&
	    reconcile_is_incomplete(&stack_process(sim, node)->logic.replication); steps++) {
		if (steps == 3000)
			sim_fail(sim, "without faults, a reconciliation does not end");
		site_run(site, SITE_STEP_NS);
	}
}

static void
restart_node(struct site *site, uint16_t node, enum situation situation)
{
	struct sim *sim = site->sim;
	/* With two copies no write is accepted during the absence. */
	const bool is_predictable = site->config.replication == 3 && has_slots(sim, node);

	if (sim->verbose)
		printf("%10.3f n%u restarts after %s\n", (double)sim->now_ns / 1e9, node + 1u,
		    situation_names[situation]);
	leases_renew(site);
	site->on_step = leases_check;
	if (situation == UNCOMMITTED)
		strand_writes(site, node);
	if (situation == UNRECONCILED)
		lose_protected_keys(site, node);
	site_stop_and_wait(site, node);
	site_mute(site, node, false);
	if (!sim->failure[0])
		pass_absence(site, node, situation);
	site_await_complete(site);
	site_run(site, 10 * SITE_STEP_NS);
	site->on_step = NULL;
	site_settle(site);
	site_await_complete(site);
	await_reconciliation(site, node);
	site_compare_copies(site);
	if (is_predictable && !sim->failure[0])
		check_warmth(site, node, situation);
}

static enum situation
draw_situation(const struct site *site, bool flushes, bool protects)
{
	const enum situation drawn = (enum situation)draw(site, SITUATIONS);

	if (protects && site->config.replication == 3 && draw(site, 2) == 0) /* only a snapshot lacks the lost keys */
		return site->config.mode == PERSISTENCE_SNAPSHOT && draw(site, 2) ? UNRECONCILED : OTHER_POLICY;
	if (flushes && draw(site, 3) == 0)
		return CACHE_FLUSH;
	return drawn == OTHER_POLICY ? WRITES : drawn == CACHE_FLUSH || drawn == UNRECONCILED ? UNCOMMITTED : drawn;
}

bool
restarts_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	static const enum persistence_mode modes[] = { PERSISTENCE_BATCH, PERSISTENCE_SNAPSHOT, PERSISTENCE_ALWAYS };
	static const struct site_config shapes[] = { { .nodes = 3, .replication = 3 }, { .nodes = 4, .replication = 3 },
		{ .nodes = 3, .replication = 3 }, { .nodes = 5, .replication = 3 }, { .nodes = 4, .replication = 2 } };
	struct site_config config = shapes[seed % 5];
	struct site *site;
	const bool protects = seed % 7 < 2;
	bool flushes;

	config.mode = modes[seed % 3];
	config.checkpoint_bytes = seed % 2 << 16;
	config.restart_delay_ns = RESTART_DELAY_NS;
	config.has_connections = true;
	config.mutation = mutation;
	sim->verbose = verbose;
	leases_open(seed);
	for (uint16_t node = 0; protects && node < config.nodes; node++)
		set_policy(node, EVICTION_NONE, 1 + (uint32_t)(seed + node) % 3);
	site = site_open(sim, seed, &config);
	flushes = draw(site, 4) == 0;
	for (uint64_t restarts = 2 + draw(site, 3); restarts > 0 && !sim->failure[0]; restarts--) {
		site->audit.is_paused = flushes || protects; /* the audit would miss its keys */
		restart_node(site, (uint16_t)draw(site, config.nodes), draw_situation(site, flushes, protects));
	}
	for (uint16_t node = 0; node < config.nodes; node++)
		process_set_shards(node, (struct process_shards){ 0 });
	site_close(site);
	return !sim->failure[0];
}
