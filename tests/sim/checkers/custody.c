#include "tests/sim/checkers/custody.h"

#include "tests/sim/client.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"

enum { NAME_SIZE = 16 };

static struct view
name_of(char name[NAME_SIZE], uint32_t key)
{
	snprintf(name, NAME_SIZE, "k%u", key);
	return view_text(name);
}

static uint16_t
mounted_bit(uint16_t node)
{
	return (uint16_t)(1u << 2 * node);
}

/* --- writes ----------------------------------------------------------------------------------- */

static void
on_answer(struct sim *sim, uint32_t node, struct call *call, const struct native_result *result)
{
	const struct site *site = sim->watcher;
	struct custody_key *key = &site->custody->keys[call->number];

	if (sim->verbose)
		printf("%10.3f n%u k%u: %s\n", (double)sim->now_ns / 1e9, node + 1u, call->number,
		    op_status_name(result->status));
	if (result->status != OP_STATUS_OK)
		return;
	key->history = sim->nodes[node].cluster.authority.history.id;
	key->epoch = sim->nodes[node].epoch;
	for (const struct sim_node *other = sim->nodes; other < sim->nodes + sim->node_count; other++)
		if (other->up && (other->epoch != key->epoch || cluster_has_unsaved_votes(&other->cluster)))
			key->epoch = 0;
}

void
custody_write(struct site *site, uint16_t node)
{
	struct custody *custody = site->custody;
	struct sim *sim = site->sim;
	char name[NAME_SIZE];
	struct request request = { .op = OP_SET, .key = name_of(name, custody->key_count), .value = view_text("v") };
	struct call *call;

	if (custody->key_count == CUSTODY_KEYS || !stack_ready(sim, node) || sim->nodes[node].config.witness)
		return;
	stack_calls(sim, node)->on_answer = on_answer;
	call = calls_send(stack_calls(sim, node), sim_now(sim, node), &request, 77u + node, prng_next(&sim->prng));
	if (!call)
		return;
	call->number = custody->key_count++;
	custody->keys[call->number].slot = slot_of_key(request.key);
	sim_command(sim, node, CLUSTER_TICK);
}

/* --- tables ----------------------------------------------------------------------------------- */

static struct custody_history *
find_history(struct custody *custody, uint32_t id)
{
	for (uint32_t i = 0; i < custody->history_count; i++)
		if (custody->histories[i].id == id)
			return &custody->histories[i];
	return NULL;
}

static bool
descends_from(struct custody *custody, uint32_t id, uint32_t ancestor)
{
	while (id != 0 && id != ancestor)
		id = find_history(custody, id)->parent;
	return id != 0;
}

void
custody_on_table(struct site *site, const struct authority *authority)
{
	const struct authority_table *table = &authority->committed;
	struct custody *custody = site->custody;
	struct custody_history *history = find_history(custody, authority->history.id);
	const uint64_t base = site->sim->nodes[sim_find(site->sim, authority->config.id)].epoch; /* not updated yet */

	if (!history) {
		CHECK(custody->history_count < CUSTODY_HISTORIES);
		history = &custody->histories[custody->history_count++];
		*history = (struct custody_history){ .id = authority->history.id, .parent = authority->history.parent };
	}
	if (site->sim->verbose)
		printf("%10.3f n%u epoch %llu of history %08x, %llu rollbacks\n", (double)site->sim->now_ns / 1e9,
		    sim_find(site->sim, authority->config.id) + 1u, (unsigned long long)table->ring.epoch, history->id,
		    (unsigned long long)table->rollbacks);
	if (table->ring.epoch <= history->epoch)
		return;
	sync_owners(authority);
	for (struct custody_key *key = custody->keys; key < custody->keys + custody->key_count; key++) {
		if (!descends_from(custody, history->id, key->history))
			continue;
		for (uint16_t node = 0; node < site->config.nodes; node++)
			if (!ring_owns(&authority->config.sync->before, key->slot,
			    ring_find_id(&table->ring, sim_id(site->sim, node))))
				key->overlooked |= key->holders & mounted_bit(node);
		key->is_bypassed |= base < key->epoch;
		key->is_declared |=
		    table->rollbacks > history->rollbacks || ring_in_sync_is_emptied(table->marks, key->slot);
	}
	history->epoch = table->ring.epoch;
	history->rollbacks = table->rollbacks;
}

/* --- volumes ---------------------------------------------------------------------------------- */

static bool
is_log_behind(const struct storage *storage)
{
	const struct recorder *recorder = storage->process.recorder;

	for (uint32_t w = 0; w < recorder->worker_count; w++)
		if (recorder->shards[w].logged.job < storage->process.state.journal->shards[w].count)
			return true;
	return false;
}

static uint16_t
find_holders(const struct site *site, uint32_t number)
{
	const struct custody_key *key = &site->custody->keys[number];
	uint16_t holders = key->holders;
	char name[NAME_SIZE];
	const struct view text = name_of(name, number);

	for (uint16_t node = 0; node < site->config.nodes; node++) {
		const struct process *process = stack_process(site->sim, node);
		const struct storage *storage = process ? process->config.storage : NULL;

		if (!storage || storage->config.slots->former_ends[key->slot] != 0)
			continue;
		if (storage->config.slots->states[key->slot].grade != SLOT_UNUSABLE &&
		    stack_item(site->sim, node, text))
			holders |= mounted_bit(node);
		else if (!is_log_behind(storage))
			holders &= (uint16_t)~mounted_bit(node);
	}
	return holders;
}

void
custody_step(struct site *site)
{
	for (uint32_t number = 0; number < site->custody->key_count; number++) {
		struct custody_key *key = &site->custody->keys[number];
		const uint16_t before = key->holders;

		key->holders = key->history != 0 ? find_holders(site, number) : 0;
		if (before == 0 || key->holders != 0)
			continue;
		if (!key->is_declared || key->is_bypassed ||
		    (site->config.recovery_wait_ns == 0 && (before & ~key->overlooked)))
			sim_fail(site->sim, "n%d gives up the last copy of k%u in slot %u, %s",
			    __builtin_ctz(before) / 2 + 1, number, key->slot, key->is_declared ?
			    "which the cluster could have kept" : "and no table has declared a loss");
	}
}

void
custody_on_swap(struct site *site, uint16_t node)
{
	const uint16_t both = (uint16_t)(3 * mounted_bit(node));

	for (uint32_t number = 0; number < site->custody->key_count; number++) {
		struct custody_key *key = &site->custody->keys[number];

		if (__builtin_popcount(key->holders & both) == 1)
			key->holders ^= both;
		key->overlooked |= key->holders & both;
	}
}

void
custody_release(struct site *site, uint16_t node)
{
	for (uint32_t number = 0; number < site->custody->key_count; number++)
		site->custody->keys[number].holders &= (uint16_t)~mounted_bit(node);
}

void
custody_verify(struct site *site)
{
	const uint32_t kept = site->sim->nodes[0].cluster.authority.history.id;
	uint32_t acknowledged = 0;
	char name[NAME_SIZE];

	for (uint32_t number = 0; number < site->custody->key_count; number++) {
		const struct custody_key *key = &site->custody->keys[number];

		name_of(name, number);
		acknowledged += key->history != 0;
		if (key->history == kept && !key->is_declared && !audit_find(site->sim, name))
			sim_fail(site->sim, "%s is missing, and no table has declared a loss", name);
	}
	if (acknowledged == 0)
		sim_fail(site->sim, "no write was ever acknowledged");
}
