#include "tests/sim/workloads/audit.h"

#include <stdio.h>
#include <stdlib.h>

#include "ring/slot.h"
#include "tests/sim/client.h"
#include "tests/sim/stack.h"

enum { NAME_SIZE = 24, OTHER_CALL = AUDIT_CLIENTS };

static const char *
name_of(char name[NAME_SIZE], uint32_t client, uint32_t key)
{
	snprintf(name, NAME_SIZE, "{c%u}%u", client, key);
	return name;
}

void
audit_open(struct audit *audit, uint64_t seed)
{
	char name[NAME_SIZE];

	audit->prng.state = seed ^ 0xa0d17;
	for (uint32_t i = 0; i < AUDIT_CLIENTS; i++)
		audit->clients[i].slot = slot_of_key(view_text(name_of(name, i, 0)));
}

/* --- writes ----------------------------------------------------------------------------------- */

static void
on_answer(struct sim *sim, uint32_t node, struct call *call, const struct native_result *result)
{
	struct audit *audit = sim->watcher;
	struct audit_client *client;
	struct audit_write *write;

	if (sim->verbose)
		printf("%10.3f n%u client %u: %s\n", (double)sim->now_ns / 1e9, node + 1u, call->number,
		    op_status_name(result->status));
	if (call->number == OTHER_CALL) {
		if (result->status != OP_STATUS_OK)
			sim_fail(sim, "a healthy cluster answers %s", op_status_name(result->status));
		audit->is_executing = false;
		return;
	}
	client = &audit->clients[call->number];
	write = client->pending;
	client->pending = NULL;
	if (client->was_overtaken)
		return;
	if (result->status == OP_STATUS_OK) {
		*write = (struct audit_write){ sim->now_ns, ++client->acknowledged, AUDIT_DONE,
			client->wants_durability || audit->all_durable };
		audit->acknowledged++;
	} else if (calls_is_refusal(result->status) && write->fate == AUDIT_DONE) {
		sim_fail(sim, "a write of client %u was executed, and answered %s", call->number,
		    op_status_name(result->status));
	} else if (calls_is_refusal(result->status)) {
		write->fate = AUDIT_REFUSED;
	}
}

void
audit_node_started(struct sim *sim, uint16_t node)
{
	stack_calls(sim, node)->on_answer = on_answer;
}

void
audit_node_ends(struct audit *audit, uint16_t node)
{
	for (uint32_t i = 0; i < AUDIT_CLIENTS; i++)
		if (audit->clients[i].node == node)
			audit->clients[i].pending = NULL;
}

static bool
send_request(struct sim *sim, struct audit *audit, uint16_t node, struct request *request, uint32_t number)
{
	struct call *call = !stack_ready(sim, node) ? NULL :
	    calls_send(stack_calls(sim, node), sim_now(sim, node), request, 77u + node, prng_next(&audit->prng));

	if (call)
		call->number = number;
	return call != NULL;
}

static void
write_next(struct sim *sim, struct audit *audit, uint32_t number)
{
	struct audit_client *client = &audit->clients[number];
	uint32_t key = (uint32_t)prng_below(&audit->prng, 2ull * client->key_count + 1);
	bool deletes = key < client->key_count && client->keys[key].set.fate == AUDIT_DONE &&
	    client->keys[key].delete.fate == AUDIT_UNSENT;
	struct request request = { .op = deletes ? OP_DELETE : OP_SET };
	char name[NAME_SIZE];

	key = deletes ? key : client->key_count;
	if (key == AUDIT_KEYS)
		return;
	request.key = view_text(name_of(name, number, key));
	request.value = deletes ? request.value : request.key;
	client->wants_durability = prng_below(&audit->prng, 100) < audit->durable_percent;
	request.flags = client->wants_durability ? REQUEST_DURABLE : 0;
	client->node = (uint16_t)prng_below(&audit->prng, sim->node_count);
	if (!send_request(sim, audit, client->node, &request, number))
		return;
	if (sim->verbose)
		printf("%10.3f n%u %s %s in slot %u%s\n", (double)sim->now_ns / 1e9, client->node + 1u,
		    op_name(request.op), name, client->slot, client->wants_durability ? ", durable" : "");
	client->key_count += !deletes;
	client->pending = deletes ? &client->keys[key].delete : &client->keys[key].set;
	client->pending->fate = AUDIT_UNKNOWN;
	client->was_overtaken = false;
	sim_command(sim, client->node, CLUSTER_TICK);
}

void
audit_execute(struct sim *sim, struct audit *audit, struct request *request)
{
	const uint64_t limit_ns = sim->now_ns + 3 * NS_PER_SEC;

	audit->is_executing = true;
	if (send_request(sim, audit, 0, request, OTHER_CALL))
		sim_command(sim, 0, CLUSTER_TICK);
	while (audit->is_executing && sim->now_ns < limit_ns && !sim->failure[0])
		sim_run(sim, sim->now_ns + NS_PER_MS);
	if (audit->is_executing)
		sim_fail(sim, "a healthy cluster does not answer");
}

void
audit_flush(struct sim *sim, struct audit *audit)
{
	audit_execute(sim, audit, &(struct request){ .op = OP_FLUSH });
	for (uint32_t i = 0; i < AUDIT_CLIENTS; i++)
		for (uint32_t k = 0; k < audit->clients[i].key_count; k++) {
			struct audit_key *key = &audit->clients[i].keys[k];

			if (key->delete.fate != AUDIT_DONE)
				key->delete = (struct audit_write){ sim->now_ns, 0, AUDIT_DONE, audit->all_durable };
		}
}

void
audit_make_durable(struct audit *audit, uint64_t from_ns, uint64_t until_ns)
{
	for (uint32_t i = 0; i < AUDIT_CLIENTS; i++)
		for (uint32_t k = 0; k < audit->clients[i].key_count; k++) {
			struct audit_write *set = &audit->clients[i].keys[k].set;
			struct audit_write *delete = &audit->clients[i].keys[k].delete;

			set->durable |= set->done_ns > from_ns && set->done_ns <= until_ns;
			delete->durable |= delete->done_ns > from_ns && delete->done_ns <= until_ns;
		}
}

bool
audit_note_eviction(struct audit *audit, struct view key)
{
	char name[NAME_SIZE];

	snprintf(name, sizeof name, "%.*s", (int)key.len, (const char *)key.data);
	if (name[0] == '{')
		audit->clients[name[2] - '0'].keys[strtoul(name + 4, NULL, 10)].was_evicted = true;
	return name[0] == '{';
}

void
audit_keep_hot(const struct sim *sim, const struct audit *audit)
{
	char name[NAME_SIZE];

	for (uint32_t i = 0; i < AUDIT_CLIENTS; i++)
		for (uint32_t k = 0; k < audit->clients[i].key_count; k++) {
			const struct view key = view_text(name_of(name, i, k));

			for (uint16_t node = 0; node < sim->node_count; node++) {
				const struct item *item = sim->nodes[node].up ? stack_item(sim, node, key) : NULL;

				if (item)
					item_read(item);
			}
		}
}

/* --- checks ----------------------------------------------------------------------------------- */

static bool
is_unbounded(const struct audit *audit, const struct audit_client *client)
{
	return audit->accepts_loss || client->is_from_older_disk;
}

void
audit_fork(struct audit *audit)
{
	for (struct audit_client *client = audit->clients; client < audit->clients + AUDIT_CLIENTS; client++)
		client->rolled_back = client->was_overtaken = client->is_from_older_disk = true;
}

bool
audit_table(struct audit *audit, const struct ring_in_sync *in_sync, bool has_rollbacks)
{
	bool any_emptied = false;

	for (uint32_t i = 0; i < AUDIT_CLIENTS; i++) {
		struct audit_client *client = &audit->clients[i];
		bool is_dormant = in_sync->eligible[client->slot] & RING_DORMANT;
		bool emptied = !is_dormant && in_sync->synced[client->slot] == 0;
		bool rolled_back = client->is_dormant && !is_dormant && has_rollbacks;

		any_emptied |= emptied && !client->emptied;
		client->emptied |= emptied;
		client->rolled_back |= rolled_back;
		client->was_overtaken |= emptied || rolled_back;
		client->is_from_older_disk |=
		    rolled_back && audit->may_use_older_disk && !(in_sync->synced[client->slot] & client->candidates);
		client->candidates = in_sync->eligible[client->slot] & RING_OWNER_BITS;
		client->is_dormant = is_dormant;
	}
	return any_emptied;
}

const struct item *
audit_find(const struct sim *sim, const char *key)
{
	uint16_t leader = stack_leader(sim, slot_of_key(view_text(key)));

	return leader == SIM_NOBODY ? NULL : stack_item(sim, leader, view_text(key));
}

static void
note_loss(struct sim *sim, struct audit_client *client, struct audit_write *write, const char *what, const char *name)
{
	struct audit *audit = sim->watcher;

	if (!client->rolled_back && !client->emptied)
		sim_fail(sim, "the %s of %s is lost without a declared rollback", what, name);
	if (!client->emptied && !is_unbounded(audit, client) && write->durable)
		sim_fail(sim, "a rollback has lost the durable %s of %s", what, name);
	write->fate = AUDIT_DISCARDED;
	audit->discarded++;
}

static void
check_present(struct sim *sim, struct audit_client *client, struct audit_key *key, const char *name)
{
	const struct audit *audit = sim->watcher;
	const bool is_new = client->pending == &key->set || key->set.fate == AUDIT_UNKNOWN;

	if (key->set.fate == AUDIT_REFUSED || (key->set.fate == AUDIT_DISCARDED && !is_unbounded(audit, client)))
		sim_fail(sim, "%s exists, although its SET was %s", name,
		    key->set.fate == AUDIT_REFUSED ? "refused" : "discarded");
	if (client->emptied && !is_new && !is_unbounded(audit, client))
		sim_fail(sim, "%s has survived although its slot was declared empty", name);
	if (key->set.fate != AUDIT_DONE)
		key->set = (struct audit_write){ .fate = AUDIT_DONE };
	if (key->delete.fate == AUDIT_DONE)
		note_loss(sim, client, &key->delete, "DELETE", name);
}

static void
check_absent(struct sim *sim, struct audit_client *client, struct audit_key *key, const char *name)
{
	if (key->set.fate != AUDIT_DONE || key->was_evicted)
		return;
	if (key->delete.fate == AUDIT_UNKNOWN && !client->rolled_back && !client->emptied)
		key->delete = (struct audit_write){ .fate = AUDIT_DONE };
	else if (key->delete.fate == AUDIT_UNKNOWN) /* the SET was lost, or the DELETE was executed */
		key->set.fate = AUDIT_UNKNOWN;
	else if (key->delete.fate != AUDIT_DONE)
		note_loss(sim, client, &key->set, "SET", name);
}

/* A write that is kept, though it followed one that is lost, shows a state that the slot never had. */
static void
check_prefix(struct sim *sim, uint32_t number, uint32_t first_lost)
{
	const struct audit_client *client = &((const struct audit *)sim->watcher)->clients[number];
	uint32_t last_kept = 0;
	char name[NAME_SIZE];

	for (uint32_t k = client->key_count; k-- > 0;) {
		const struct audit_key *key = &client->keys[k];
		bool is_present = audit_find(sim, name_of(name, number, k)) != NULL;
		bool was_deleted = key->set.fate == AUDIT_DONE && key->set.order != 0 && key->set.order < last_kept &&
		    key->delete.fate == AUDIT_DONE && key->delete.order > first_lost && !key->was_evicted;

		if (is_present ? key->set.order > first_lost : was_deleted)
			sim_fail(sim, "a rollback keeps a write of %s, but not an earlier one of the slot", name);
		if (is_present && key->set.order > last_kept)
			last_kept = key->set.order;
	}
}

static void
check_slot(struct sim *sim, struct audit *audit, uint32_t number, uint16_t leader)
{
	struct audit_client *client = &audit->clients[number];
	uint32_t first_lost = UINT32_MAX;
	char name[NAME_SIZE];

	for (uint32_t k = 0; k < client->key_count; k++) {
		struct audit_key *key = &client->keys[k];
		bool is_present = stack_item(sim, leader, view_text(name_of(name, number, k))) != NULL;
		const struct audit_write *at_risk = is_present ? &key->delete : &key->set;
		const uint32_t discarded = audit->discarded;

		(is_present ? check_present : check_absent)(sim, client, key, name);
		if (audit->discarded != discarded && at_risk->order != 0 && at_risk->order < first_lost)
			first_lost = at_risk->order;
	}
	if (first_lost != UINT32_MAX && !client->emptied && !is_unbounded(audit, client))
		check_prefix(sim, number, first_lost);
	client->rolled_back = client->emptied = client->is_from_older_disk = false;
}

void
audit_step(struct sim *sim, struct audit *audit)
{
	for (uint32_t i = 0; i < AUDIT_CLIENTS; i++) {
		const struct audit_client *client = &audit->clients[i];
		uint16_t leader = stack_leader(sim, client->slot);
		bool has_news = client->rolled_back || client->emptied;

		if (leader != SIM_NOBODY && (has_news || audit->is_paused || prng_below(&audit->prng, 8) == 0))
			check_slot(sim, audit, i, leader);
		if (!audit->is_paused && !client->pending && !client->rolled_back && !client->emptied &&
		    prng_below(&audit->prng, leader == SIM_NOBODY ? 32 : 3) == 0)
			write_next(sim, audit, i);
	}
}

bool
audit_is_settled(const struct sim *sim, const struct audit *audit)
{
	for (uint32_t i = 0; i < AUDIT_CLIENTS; i++)
		if (audit->clients[i].pending || stack_leader(sim, audit->clients[i].slot) == SIM_NOBODY)
			return false;
	return true;
}
