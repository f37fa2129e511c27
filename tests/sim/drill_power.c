/* Restarts that have cost other systems data, each as a scenario with a known outcome. site.h does the checking. */
#include <string.h>

#include "ring/slot.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/nodes/site.h"
#include "tests/sim/stack.h"

#define SLOW_NS (400 * NS_PER_MS) /* a sync that is slow, but costs no place in an in-sync set */

#define SITE(count, copies, how) .nodes = (count), .replication = (copies), .mode = PERSISTENCE_##how

static struct sim sim;

static void
run_ms(struct site *site, uint64_t ms)
{
	site_run(site, ms * NS_PER_MS);
}

static void
for_all(struct site *site, void (*action)(struct site *site, uint16_t node))
{
	for (uint16_t i = 0; i < site->config.nodes; i++)
		action(site, i);
}

static void
await_end(struct site *site, uint16_t node)
{
	for (uint32_t steps = 0; sim.nodes[node].up && !sim.failure[0]; steps++) {
		if (steps == 3000)
			sim_fail(&sim, "n%u does not end", node + 1u);
		site_run(site, SITE_STEP_NS);
	}
}

static void
stop(struct site *site, uint16_t node)
{
	site_stop(site, node);
	await_end(site, node);
}

static void
stop_cluster(struct site *site)
{
	site_order(site, 0, REPL_STOP_CLUSTER);
	for_all(site, await_end);
}

/* Waits until the slots are served, and lets the clients write for a while. */
static void
write_for(struct site *site, uint64_t ms)
{
	site_settle(site);
	site->audit.is_paused = false;
	run_ms(site, ms);
}

/* The next power loss is sure to cost the node's last writes. */
static void
delay_syncs(struct site *site, uint16_t node)
{
	site_slow_disk(site, node, 2 * SLOW_NS);
	site->machines[node].storage->disk.keeps_nothing = true;
}

static void
expect_no_loss(struct site *site)
{
	site->may_roll_back = site->may_empty = false;
}

static void
expect_loss(struct site *site)
{
	site_await_complete(site);
	site_settle(site);
	if (site->audit.discarded == 0)
		sim_fail(&sim, "the scenario has lost no write, so it shows nothing");
}

/* --- lost tails ------------------------------------------------------------------------------- */

static void
leave_last_replica_unsynced(struct site *site)
{
	site_kill(site, 1);
	write_for(site, 200);
	delay_syncs(site, 0);
	delay_syncs(site, 2);
	run_ms(site, 600);
	for_all(site, site_cut_power);
	site_slow_disk(site, 0, 0);
	site_slow_disk(site, 2, 0);
}

/* Kafka, KIP-966: the last replica in sync loses its tail, and leads again unnoticed. */
static void
last_replica(struct site *site)
{
	leave_last_replica_unsynced(site);
	expect_loss(site);
}

/* A clean stop in between must not make that disk look complete. */
static void
clean_stop_after_power_loss(struct site *site)
{
	leave_last_replica_unsynced(site);
	site_start(site, 0);
	stop(site, 0);
	site_start(site, 2);
	stop(site, 2);
	expect_loss(site);
}

/*
 * Kafka, KIP-101 and KIP-279: logs of different leaders are compared by length. Only the disk of n2 has the last
 * writes. It is a new leader with low numbers, and it returns last.
 */
static void
different_leaders(struct site *site)
{
	run_ms(site, 1500);
	site_settle(site);
	stop(site, 1);
	run_ms(site, 500);
	delay_syncs(site, 0);
	delay_syncs(site, 2);
	site_await_complete(site);
	write_for(site, 200);
	site_settle(site);
	run_ms(site, 60);
	audit_make_durable(&site->audit, 0, sim.now_ns);
	for_all(site, site_cut_power);
	site_slow_disk(site, 0, 0);
	site_slow_disk(site, 2, 0);
	site_start(site, 0);
	site_start(site, 2);
	run_ms(site, 3000);
	if (!site_is_dormant(site))
		sim_fail(&sim, "slots were woken while a candidate was missing");
}

/* A durable write must outlive the disk of its leader. */
static void
durable_writes(struct site *site)
{
	site->audit.durable_percent = 100;
	site_slow_disk(site, 1, SLOW_NS / 2);
	site_slow_disk(site, 2, SLOW_NS / 2);
	run_ms(site, 900);
	for_all(site, site_cut_power);
	site_slow_disk(site, 1, 0);
	site_slow_disk(site, 2, 0);
	site_swap_disk(site, 0);
	site->may_empty = false;
}

/* The disks of restarted nodes do not matter while one owner keeps running. */
static void
running_owner(struct site *site)
{
	site_cut_power(site, 0);
	site_cut_power(site, 1);
	expect_no_loss(site);
	site_await_complete(site);
	if (site->was_dormant)
		sim_fail(&sim, "slots became dormant although an owner in sync kept running");
}

/* After `slipring cluster stop`, any majority serves everything. */
static void
stopped_cluster(struct site *site)
{
	stop_cluster(site);
	site_start(site, 1);
	site_start(site, 2);
	write_for(site, 200);
}

/* --- old values ------------------------------------------------------------------------------- */

/* Aerospike: deleted records return at a cold start. Here n3 has them, on a disk that was stopped cleanly. */
static void
deleted_values(struct site *site)
{
	stop(site, 2);
	write_for(site, 500);
	site_settle(site);
	run_ms(site, 200);
	for_all(site, site_cut_power);
	site_start(site, 2);
	site_start(site, 1);
	run_ms(site, 1000);
}

static void
flushed_values(struct site *site)
{
	site_settle(site);
	audit_flush(&sim, &site->audit);
	write_for(site, 200);
	for_all(site, site_kill);
}

/* n3 has keys that are deleted while it is down. It is resynced, and then it is the only disk that remains. */
static void
resynced_disk(struct site *site)
{
	site_kill(site, 2);
	write_for(site, 600);
	site_settle(site);
	site_await_complete(site);
	for_all(site, site_kill);
	site_damage_disk(site, 0);
	site_damage_disk(site, 1);
	expect_no_loss(site);
}

/* The slots are rolled back to n2's disk while n3, which has later writes, is away. */
static void
roll_back_without_newest_disk(struct site *site)
{
	for_all(site, site_cut_power);
	site_slow_disk(site, 0, 0);
	site_slow_disk(site, 1, 0);
	site_start(site, 0);
	site_start(site, 1);
	site_settle(site);
	if (site->audit.discarded == 0)
		sim_fail(&sim, "the scenario has lost no write, so it shows nothing");
}

/* A latecomer's longer log must be gone from its disk before the node is in sync again. */
static void
latecomer(struct site *site)
{
	delay_syncs(site, 0);
	delay_syncs(site, 1);
	run_ms(site, 300);
	roll_back_without_newest_disk(site);
	delay_syncs(site, 2);
	site_await_complete(site);
	for_all(site, site_cut_power);
	site_damage_disk(site, 0);
	site_damage_disk(site, 1);
	site_slow_disk(site, 2, 0);
}

/* Damage to the block that has cleared it must not pass for a torn tail, or the longer log would count again. */
static void
unsealed_resync(struct site *site)
{
	latecomer(site);
	if (!storage_damage(site->machines[2].storage, true))
		sim_fail(&sim, "the resync has cleared nothing");
}

/* Durable writes go on between the end of n3's resync and the table that lists it. Only its disk remains. */
static void
joiner(struct site *site)
{
	site->audit.durable_percent = 100;
	site_kill(site, 2);
	write_for(site, 300);
	site_slow_disk(site, 2, SLOW_NS / 2);
	site->machines[2].storage->disk.keeps_nothing = true;
	site_await_complete(site);
	for_all(site, site_cut_power);
	site_damage_disk(site, 0);
	site_damage_disk(site, 1);
	site_slow_disk(site, 2, 0);
}

/* A replica whose syncs are slow keeps its place, although each durable write waits for two of them. */
static void
slow_replica(struct site *site)
{
	const uint64_t epoch = site->epoch;

	site->audit.durable_percent = 100;
	site_slow_disk(site, 2, SLOW_NS / 2);
	run_ms(site, 4000);
	if (site->epoch != epoch)
		sim_fail(&sim, "a replica has left the in-sync sets because of a slow disk");
	site_slow_disk(site, 2, 0);
}

static void
save(struct site *site, uint16_t node)
{
	site->machines[node].storage->process.state.tickets[PERSISTENCE_CHECKPOINT].asked++;
	stack_process(&sim, node)->workers.log_woken = true;
	sim_command(&sim, node, CLUSTER_TICK);
}

static void
old_snapshot(struct site *site)
{
	for_all(site, save);
	run_ms(site, 400);
	save(site, 2);
	run_ms(site, 200);
	roll_back_without_newest_disk(site);
	site_await_complete(site);
	for_all(site, site_kill);
}

/* Slots are declared empty while n3 has old items on a slow disk. The power fails as soon as they are served. */
static void
emptied_disk(struct site *site)
{
	stop(site, 2);
	site_settle(site);
	for_all(site, site_kill);
	site_damage_disk(site, 0);
	site_damage_disk(site, 1);
	delay_syncs(site, 2);
	for_all(site, site_start);
	run_ms(site, 150);
	site_order(site, 1, REPL_ACCEPT_LOSS);
	expect_loss(site);
	site->audit.accepts_loss = false; /* that excuses nothing in the next outage */
	for_all(site, site_cut_power);
	for (uint16_t i = 0; i < site->config.nodes; i++)
		site->config.empties_on_rollback = sim.nodes[i].config.empties_on_rollback = false;
	site_slow_disk(site, 2, 0);
}

/* A node is killed between the clearing of a slot and the first page of its resync. */
static void
half_resync(struct site *site)
{
	struct request request = { .op = OP_SET, .key = view_text("key"), .value = view_text("value") };
	const uint16_t slot = slot_of_key(request.key);
	const struct storage *storage = site->machines[2].storage;

	audit_execute(&sim, &site->audit, &request);
	site_kill(site, 2);
	site_start(site, 2);
	for (uint32_t steps = 0; stack_item(&sim, 2, request.key) && steps < 50000; steps++)
		sim_run(&sim, sim.now_ns + 50 * NS_PER_US);
	site_kill(site, 2);
	site_start(site, 2);
	if (stack_item(&sim, 2, request.key) || storage->config.slots->states[slot].grade != SLOT_UNUSABLE)
		sim_fail(&sim, "a disk still counts for a slot whose resync has begun");
}

/* Applications that depend on invalidation prefer an empty slot to an old one. */
static void
rollback_empties(struct site *site)
{
	for_all(site, site_cut_power);
	expect_loss(site);
}

/* memcached's warm restart: the date goes back while the server is down, and expired items live again. */
static void
clock_jump(struct site *site)
{
	struct request request = { .op = OP_SET, .key = view_text("brief"), .value = view_text("value"),
		.expiry_ms = 2000 };

	audit_execute(&sim, &site->audit, &request);
	if (!audit_find(&sim, "brief"))
		sim_fail(&sim, "the key expires too early");
	stop_cluster(site);
	run_ms(site, 3000);
	for (uint16_t i = 0; i < site->config.nodes; i++)
		site->machines[i].date_behind_ms = 3600 * MS_PER_SEC;
	site_await_complete(site);
	site_settle(site);
	if (audit_find(&sim, "brief"))
		sim_fail(&sim, "an expired key has returned");
}

/* A node runs without persistence, and then finds its old files. */
static void
persistence_off(struct site *site)
{
	stop(site, 0);
	site->machines[0].runs_without_persistence = true;
	site_start(site, 0);
	run_ms(site, 1500);
	site_order(site, 1, REPL_ACCEPT_LOSS);
	write_for(site, 300);
	site_kill(site, 0);
	site->machines[0].runs_without_persistence = false;
	expect_loss(site);
}

/* The only copy is away for much longer than every delay, and then its volume is not mounted at first. */
static void
long_absence(struct site *site)
{
	site_kill(site, 0);
	expect_no_loss(site);
	run_ms(site, 8000);
	site_swap_disk(site, 0);
	expect_no_loss(site);
	site_start(site, 0);
	run_ms(site, 3000);
	if (!site_is_dormant(site))
		sim_fail(&sim, "the slots do not wait for their only disk");
	site_kill(site, 0);
	site_swap_disk(site, 0);
}

/* A node starts without its volume, and has it again at the next start. */
static void
missing_volume(struct site *site)
{
	stop(site, 0);
	site_swap_disk(site, 0);
	expect_loss(site);
	write_for(site, 300);
	stop(site, 0);
	site_swap_disk(site, 0);
}

/* A node with a new disk may have voted before, so it does not complete a majority for the next epoch. */
static void
new_disk(struct site *site)
{
	for_all(site, site_kill);
	site_swap_disk(site, 0);
	site_start(site, 0);
	site_start(site, 1);
	run_ms(site, 3000);
}

/* --- bad disks -------------------------------------------------------------------------------- */

/* Protocol-Aware Recovery: a corrupt block is cut off as a torn tail, and the loss is replicated. */
static void
corrupt_block(struct site *site)
{
	for_all(site, site_kill);
	site_damage_disk(site, 0);
	site_damage_disk(site, 1);
	expect_no_loss(site);
}

/* PostgreSQL: a second fsync succeeds after the first one has lost the data. */
static void
failed_sync(struct site *site)
{
	site_fail_disk(site, 0, 100);
	run_ms(site, 400);
	site_cut_power(site, 0);
	site_await_complete(site);
	site_fail_disk(site, 0, 20);
	write_for(site, 400);
	site_fail_disk(site, 0, 0);
	run_ms(site, 2000);
	site_cut_power(site, 0);
}

/* The others take over the slots of a node whose syncs do not end. It comes back when they do. */
static void
hung_disk(struct site *site)
{
	site_slow_disk(site, 2, SITE_HUNG_NS);
	run_ms(site, 9000);
	for (uint32_t i = 0; i < AUDIT_CLIENTS; i++)
		if (stack_leader(&sim, site->audit.clients[i].slot) >= 2)
			sim_fail(&sim, "a slot has no leader with a working disk");
	site_slow_disk(site, 2, 0);
}

/* A failover needs the vote of a node that takes seconds to save it. Each node has that part once. */
static void
slow_votes(struct site *site)
{
	for (uint16_t slow = 0; slow < 3; slow++) {
		site->machines[slow].storage->votes_ns = (1100 + prng_below(&sim.prng, 1900)) * NS_PER_MS;
		site->audit.is_paused = true;
		site_kill(site, (slow + 1) % 3);
		for (uint32_t seconds = 0; seconds < 30 && !audit_is_settled(&sim, &site->audit); seconds++)
			run_ms(site, 1000);
		write_for(site, 100);
		site->machines[slow].storage->votes_ns = 0;
		site_await_complete(site);
	}
}

/* In mode always a power loss costs no write, and empties nothing. An older disk would bring deleted keys back. */
static void
always_empties(struct site *site)
{
	for_all(site, site_cut_power);
	site_await_complete(site);
	write_for(site, 200);
	stop(site, 2);
	site_settle(site);
	for_all(site, site_kill);
	site_damage_disk(site, 0);
	site_damage_disk(site, 1);
	site_await_complete(site);
	for (uint16_t i = 0; i < site->config.nodes; i++) {
		if (store_count_keys(stack_process(&sim, i)->workers.store, 0, NULL).keys > 0)
			sim_fail(&sim, "n%u has gone on from an older disk", i + 1u);
	}
}

/* Redis rewrites its log in the background. The power fails at each operation of such a checkpoint in turn. */
static void
checkpoint_steps(struct site *site)
{
	for (uint32_t operations = 1; operations <= 40 && !sim.failure[0]; operations++) {
		site_cut_power_within(site, 0, operations);
		save(site, 0);
		await_end(site, 0);
		site_await_complete(site);
		write_for(site, 20);
	}
}

/* All machines lose power at each millisecond of an election. Mode always must not even empty a slot. */
static void
ballots(struct site *site)
{
	for (uint64_t ms = 0; ms < 160 && !sim.failure[0]; ms += 1 + prng_below(&sim.prng, 8)) {
		for_all(site, site_cut_power);
		for (uint16_t i = 0; i < site->config.nodes; i++)
			if (i != ms % site->config.nodes)
				site_start(site, i);
		for (uint64_t n = 0, known = sim.proposal_count; sim.proposal_count == known && n < 3000; n++)
			run_ms(site, 1);
		run_ms(site, ms % 24);
	}
}

/* --- the last copy ---------------------------------------------------------------------------- */

static void
expect_no_resync(struct site *site)
{
	site_await_complete(site);
	for (uint16_t i = 0; i < site->config.nodes; i++)
		if (stack_process(&sim, i)->logic.replication.counters.resyncs > 0)
			sim_fail(&sim, "n%u resyncs an owner whose log was equal to its own", i + 1u);
}

/* Owners with the same writes wake together, also after a resync and a flush. */
static void
equal_logs(struct site *site)
{
	site_kill(site, 1);
	site_await_complete(site);
	site_settle(site);
	audit_flush(&sim, &site->audit);
	write_for(site, 300);
	site_settle(site);
	run_ms(site, 200);
	for_all(site, site_cut_power);
	expect_no_resync(site);
	write_for(site, 300);
	site_settle(site);
	stop_cluster(site);
	expect_no_resync(site);
}

/* Owners evict different keys. When they have woken together, anti-entropy must not report that as a fault. */
static void
unequal_evictions(struct site *site)
{
	struct request request = { .op = OP_SET, .key = view_text("key"), .value = view_text("value") };
	const struct workers *workers = &stack_process(&sim, 0)->workers;
	const struct now now = sim_now(&sim, 0);

	site_settle(site);
	audit_flush(&sim, &site->audit);
	audit_execute(&sim, &site->audit, &request);
	run_ms(site, 100);
	for (uint32_t w = 0; w < workers->count; w++)
		while (shard_evict(store_shard(workers->store, w), &now, SHARD_EVICT_MAX) > 0)
			continue;
	stop_cluster(site);
	expect_no_resync(site);
	run_ms(site, 4000);
	audit_flush(&sim, &site->audit);
}

/* Full caches are killed again and again. mirror.h compares what they load. */
static void
warm_restarts(struct site *site)
{
	for (uint32_t round = 0; round < 6 && !sim.failure[0]; round++) {
		write_for(site, 800);
		for_all(site, site_kill);
		site_await_complete(site);
	}
}

/* n3 has the same last write of each slot as the others, but not their flush. */
static void
missed_flush(struct site *site)
{
	site_settle(site);
	run_ms(site, 200);
	delay_syncs(site, 2);
	audit_flush(&sim, &site->audit);
	run_ms(site, 100);
	for_all(site, site_kill);
	site_cut_power(site, 2);
	site_slow_disk(site, 2, 0);
	site_await_complete(site);
	site_compare_copies(site);
}

/* The first read of each reload fails, for longer than the slot waits. */
static void
fail_reload(struct site *site, uint16_t node)
{
	const struct journal *journal = stack_process(&sim, node)->logic.config.persistence->journal;

	for (uint32_t ms = 0; ms < 8000; ms++) {
		if (!journal->reload.is_asked)
			site->machines[node].storage->disk.reads_left = 1;
		run_ms(site, 1);
	}
	site->machines[node].storage->disk.reads_left = 0;
}

/* A replica has cleared a slot for its resync, and then the only other disk fails. */
static void
lose_source_of_resync(struct site *site, void (*disturb)(struct site *site, uint16_t replica))
{
	struct request request = { .op = OP_SET, .key = view_text("{t}flushed"), .value = view_text("value") };
	const uint16_t slot = slot_of_key(request.key), leader = stack_leader(&sim, slot);
	uint16_t replica = 0;

	site_settle(site);
	audit_execute(&sim, &site->audit, &request);
	audit_flush(&sim, &site->audit);
	request.key = view_text("{t}kept");
	audit_execute(&sim, &site->audit, &request);
	while (replica < 2 && (replica == leader || !stack_item(&sim, replica, request.key)))
		replica++;
	site_kill(site, replica);
	site_start(site, replica);
	for (uint32_t steps = 0; stack_item(&sim, replica, request.key) && steps < 50000; steps++)
		sim_run(&sim, sim.now_ns + 50 * NS_PER_US);
	site_kill(site, leader);
	site_damage_disk(site, leader);
	run_ms(site, 20);
	if (disturb)
		disturb(site, replica);
	site_await_complete(site);
	for_all(site, site_kill);
	site_damage_disk(site, leader);
	site_await_complete(site);
	run_ms(site, 500);
	if (!audit_find(&sim, "{t}kept") || audit_find(&sim, "{t}flushed"))
		sim_fail(&sim, "a log does not count any more although its resync has never ended");
}

static void
lost_source(struct site *site)
{
	lose_source_of_resync(site, NULL);
}

static void
lost_source_and_restart(struct site *site)
{
	lose_source_of_resync(site, site_kill);
}

static void
lost_source_and_read_error(struct site *site)
{
	lose_source_of_resync(site, fail_reload);
}

/* A node starts with the other mapping, under which it would skip every key of its log. */
static void
other_mapping(struct site *site)
{
	struct log_slots *slots = calloc(1, sizeof *slots);
	struct storage *storage = site->machines[0].storage;
	struct log_startup startup;
	struct error error;

	CHECK(slots);
	stop_cluster(site);
	storage->disk.dead = false;
	mapping_set_one_slot(!mapping_has_one_slot());
	if (log_startup_open(&startup, &storage->disk.ops, sim_now(&sim, 0).wall_ms, 1, slots, site->config.mutation,
	    &error) != STATUS_INVALID)
		sim_fail(&sim, "n1 starts with a disk of the other mapping");
	mapping_set_one_slot(!mapping_has_one_slot());
	log_reader_close(&startup.reader);
	free(slots);
	expect_no_loss(site);
}

static const struct {
	const char *name;
	void (*run)(struct site *site);
	struct site_config config;
} all[] = {
	{ "last-replica", last_replica, { SITE(3, 2, BATCH) } },
	{ "clean-stop", clean_stop_after_power_loss, { SITE(3, 2, BATCH) } },
	{ "different-leaders", different_leaders, { SITE(3, 3, BATCH) } },
	{ "durable-writes", durable_writes, { SITE(3, 3, BATCH) } },
	{ "running-owner", running_owner, { SITE(3, 3, BATCH) } },
	{ "stopped-cluster", stopped_cluster, { SITE(3, 3, SNAPSHOT) } },
	{ "deleted-values", deleted_values, { SITE(3, 3, BATCH) } },
	{ "flushed-values", flushed_values, { SITE(3, 2, BATCH) } },
	{ "resynced-disk", resynced_disk, { SITE(3, 3, BATCH) } },
	{ "latecomer", latecomer, { SITE(3, 3, BATCH), .recovery_wait_ns = NS_PER_SEC } },
	{ "unsealed-resync", unsealed_resync, { SITE(3, 3, BATCH), .recovery_wait_ns = NS_PER_SEC } },
	{ "joiner", joiner, { SITE(3, 3, BATCH) } },
	{ "slow-replica", slow_replica, { SITE(3, 3, BATCH) } },
	{ "old-snapshot", old_snapshot,
		{ SITE(3, 3, SNAPSHOT), .recovery_wait_ns = NS_PER_SEC, .snapshot_ns = 60 * NS_PER_SEC } },
	{ "emptied-disk", emptied_disk,
		{ SITE(3, 3, BATCH), .recovery_wait_ns = NS_PER_SEC, .empties_on_rollback = true } },
	{ "half-resync", half_resync, { SITE(3, 3, BATCH) } },
	{ "rollback-empties", rollback_empties, { SITE(3, 3, BATCH), .empties_on_rollback = true } },
	{ "new-disk", new_disk, { SITE(3, 3, BATCH) } },
	{ "missing-volume-always", missing_volume, { SITE(3, 1, ALWAYS) } },
	{ "clock-jump", clock_jump, { SITE(3, 3, BATCH) } },
	{ "persistence-off", persistence_off, { SITE(3, 1, BATCH) } },
	{ "missing-volume", missing_volume, { SITE(3, 1, BATCH) } },
	{ "long-absence", long_absence, { SITE(3, 1, BATCH), .recovery_wait_ns = NS_PER_SEC } },
	{ "corrupt-block", corrupt_block, { SITE(3, 3, BATCH) } },
	{ "failed-sync", failed_sync, { SITE(3, 1, ALWAYS) } },
	{ "hung-disk", hung_disk, { SITE(3, 3, BATCH) } },
	{ "slow-votes", slow_votes, { SITE(3, 3, BATCH) } },
	{ "always-empties", always_empties, { SITE(3, 3, ALWAYS), .empties_on_rollback = true } },
	{ "checkpoint-steps", checkpoint_steps, { SITE(1, 1, ALWAYS) } },
	{ "ballots", ballots, { SITE(3, 3, ALWAYS) } },
	{ "equal-logs", equal_logs, { SITE(3, 3, BATCH) } },
	{ "equal-logs-5", equal_logs, { SITE(5, 3, ALWAYS) } },
	{ "unequal-evictions", unequal_evictions, { SITE(3, 3, SNAPSHOT) } },
	{ "warm-restarts", warm_restarts, { SITE(2, 1, BATCH), .is_full = true } },
	{ "other-mapping", other_mapping, { SITE(3, 3, BATCH) } },
	{ "missed-flush", missed_flush, { SITE(3, 3, BATCH) } },
	{ "lost-source", lost_source, { SITE(3, 2, BATCH), .recovery_wait_ns = NS_PER_SEC } },
	{ "lost-source-error", lost_source_and_read_error, { SITE(3, 2, BATCH), .recovery_wait_ns = NS_PER_SEC } },
	{ "lost-source-restart", lost_source_and_restart, { SITE(3, 2, BATCH), .recovery_wait_ns = NS_PER_SEC } },
};

bool
drills_power_run(uint64_t seed, uint32_t mutation, char *failure, size_t size)
{
	const char *only = getenv("SCENARIO");
	bool good = true;

	for (size_t i = 0; i < sizeof all / sizeof all[0] && good; i++) {
		struct site_config config = all[i].config;
		struct site *site;

		if (only && strcmp(only, all[i].name) != 0)
			continue;
		config.mutation = mutation;
		sim.verbose = only && getenv("VERBOSE");
		site = site_open(&sim, seed, &config);
		run_ms(site, 400);
		all[i].run(site);
		site->audit.is_paused = false;
		site_verify(site);
		good = !sim.failure[0];
		snprintf(failure, size, "%s: %s", all[i].name, sim.failure);
		site_close(site);
		sim_close(&sim);
	}
	return good;
}
