#include "tests/sim/workloads/policies.h"

#include "store/protection.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/caller.h"
#include "tests/sim/workloads/draw.h"

enum { STRINGS = 300, BUSY_KEYS = 24, NAME_SIZE = 16, PATIENCE_STEPS = 3000, SHARD_BYTES = 12 << 20 };

static struct {
	struct prng prng;
	enum eviction_policy policy;
	struct caller caller;
	bool is_quiet, tries_auto;
} state;

static void
choose_policy(enum eviction_policy policy)
{
	state.policy = policy;
	for (uint32_t node = 0; node < SITE_NODES_MAX; node++)
		process_set_shards(node, (struct process_shards){ 1 + draw(3), SHARD_BYTES, .eviction = policy });
}

void
policies_open(uint64_t seed)
{
	memset(&state, 0, sizeof state);
	state.prng.state = seed ^ 0x901c;
	state.tries_auto = seed % 4 == 2;
	process_set_page_size(64);
	choose_policy(draw(4) == 0 ? EVICTION_VOLATILE : EVICTION_ALL);
}

void
policies_close(void)
{
	for (uint32_t node = 0; node < SITE_NODES_MAX; node++)
		process_set_shards(node, (struct process_shards){ 0 });
	process_set_page_size(0);
}

static enum eviction_policy
policy_of(const struct sim *sim, uint16_t node)
{
	return store_eviction(stack_process(sim, node)->workers.store);
}

bool
policies_is_outdated(const struct sim *sim, uint16_t node)
{
	return stack_process(sim, node) && policy_of(sim, node) != state.policy;
}

/* --- checks ----------------------------------------------------------------------------------- */

/* The strings with odd numbers have an expiry. For EVICTION_AUTO, every fourth one is a hash instead. */
static struct view
name_string(uint32_t number, char name[NAME_SIZE])
{
	snprintf(name, NAME_SIZE, "s%u", number);
	return view_text(name);
}

static enum eviction_policy
protector_of(uint32_t number)
{
	return number % 2 ? EVICTION_NONE : state.tries_auto && number % 4 == 0 ? EVICTION_AUTO : EVICTION_VOLATILE;
}

static uint32_t
count_copies(const struct sim *sim, struct view key)
{
	const struct ring_snapshot *ring = &stack_ring(sim)->snapshot;
	uint32_t copies = 0;

	for (unsigned n = 0; n < ring->table.owner_count; n++) {
		const uint64_t id = ring->topology.members[ring_owner(&ring->table, slot_of_key(key), n)].id;

		copies += stack_item(sim, sim_find(sim, id), key) != NULL;
	}
	return copies;
}

/* Returns the number of nodes that report all copies. */
static uint32_t
check_reports(struct sim *sim)
{
	enum eviction_policy weakest = EVICTION_NONE;
	uint32_t reports = 0;
	char name[NAME_SIZE];

	if (!stack_is_complete(sim))
		return 0;
	for (uint16_t node = 0; node < sim->node_count; node++) {
		reports += replication_find_doubt(&stack_process(sim, node)->logic.replication).id == 0;
		weakest = eviction_covers(policy_of(sim, node), weakest) ? weakest : policy_of(sim, node);
	}
	for (uint32_t i = 0; i < STRINGS && reports > 0; i++) {
		const uint32_t copies =
		    eviction_covers(weakest, protector_of(i)) ? count_copies(sim, name_string(i, name)) : 0;

		if (copies != 0 && copies != stack_ring(sim)->snapshot.table.owner_count)
			sim_fail(sim, "%u nodes report all copies, but the protected key %s has %u", reports,
			    name, copies);
	}
	return reports;
}

/* --- clients ---------------------------------------------------------------------------------- */

/* The reads make each node prefer other keys. */
static void
evict_some(struct sim *sim, uint16_t node, uint32_t count)
{
	struct process *process = stack_process(sim, node);
	const struct now now = sim_now(sim, node);
	char name[NAME_SIZE];

	if (!process || process_is_in_round(process))
		return;
	for (uint32_t i = 0; i < 8 * count; i++) {
		const struct item *item = stack_item(sim, node, name_string(draw(STRINGS), name));

		if (item)
			item_read(item);
	}
	shard_evict(store_shard(process->workers.store, draw(process->workers.count)), &now, count);
}

static void
change_busy_key(struct sim *sim)
{
	const uint32_t key = draw(BUSY_KEYS), choice = draw(8);

	if (choice < 3)
		caller_say(&state.caller, choice == 0 ? "DEL b%u" : choice == 1 ? "PERSIST b%u" : "EXPIRE b%u 9999",
		    key);
	else
		caller_say(&state.caller, "HSET b%u", key);
	for (uint32_t fields = choice < 3 ? 0 : 1 + key % 2 * draw(40); fields > 0; fields--)
		caller_say(&state.caller, " f%u %020u", draw(key % 2 ? 60 : 3), draw(1000));
	caller_say(&state.caller, "\n");
	caller_send(sim, &state.caller);
}

void
policies_step(struct sim *sim)
{
	check_reports(sim);
	caller_receive(sim, &state.caller);
	if (state.is_quiet)
		return;
	if (draw(10) == 0)
		evict_some(sim, (uint16_t)draw(sim->node_count), 1);
	if (draw(3) == 0 && caller_is_ready(sim, &state.prng, &state.caller))
		change_busy_key(sim);
}

static void
await_caller(struct site *site)
{
	for (uint32_t steps = 0; !caller_is_ready(site->sim, &state.prng, &state.caller) &&
	    caller_wait(site->sim, steps, "a request gets no answer"); steps++)
		caller_receive(site->sim, &state.caller);
}

void
policies_begin_round(struct site *site)
{
	await_caller(site);
	if (site->sim->failure[0])
		return;
	for (uint32_t i = 0; i < STRINGS; i++)
		caller_say(&state.caller, protector_of(i) == EVICTION_AUTO ? "HSET s%u f %u%s\n" : "SET s%u %u%s\n", i,
		    draw(1000), i % 2 ? " EX 9999" : "");
	caller_send(site->sim, &state.caller);
	await_caller(site);
	state.is_quiet = false;
	site_run(site, 50 * SITE_STEP_NS);
	for (uint16_t node = 0; node < site->config.nodes; node++)
		evict_some(site->sim, node, draw(STRINGS / 6));
	if (state.tries_auto && state.policy != EVICTION_AUTO)
		choose_policy(EVICTION_AUTO);
	else
		choose_policy((state.policy + 1 + draw(2)) % (EVICTION_NONE + 1));
}

/* --- the end of a round ----------------------------------------------------------------------- */

static void
lose_protected_copy(struct site *site)
{
	struct sim *sim = site->sim;
	char name[NAME_SIZE];
	const struct view key = name_string(2 * draw(STRINGS / 2) & (state.tries_auto ? ~3u : ~0u), name);
	const uint16_t node = (uint16_t)draw(sim->node_count);
	const struct workers *workers = &stack_process(sim, node)->workers;
	const struct item *item = stack_item(sim, node, key);

	if (!item)
		return;
	stack_expect_damage(sim);
	shard_apply_delete(store_shard(workers->store, slot_worker(slot_of_key(key), workers->count)), key,
	    store_digest(workers->store, key), item->version);
	for (uint32_t seconds = 0; count_copies(sim, key) % site->config.replication != 0 && seconds < 20; seconds++)
		sim_run(sim, sim->now_ns + NS_PER_SEC);
	check_reports(sim);
}

void
policies_end_round(struct site *site)
{
	for (uint32_t steps = 0; check_reports(site->sim) < site->config.nodes && !site->sim->failure[0]; steps++) {
		if (steps == PATIENCE_STEPS)
			sim_fail(site->sim, "without faults, a reconciliation does not end");
		site_run(site, SITE_STEP_NS);
	}
	state.is_quiet = true;
	site_run(site, 150 * SITE_STEP_NS);
	if (state.policy == EVICTION_ALL)
		return;
	site_compare_copies(site);
	if (!site->sim->failure[0] && draw(3) == 0)
		lose_protected_copy(site);
}
