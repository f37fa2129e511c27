#include "tests/sim/workloads/leases.h"

#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/caller.h"
#include "tests/sim/workloads/draw.h"

enum {
	LEASES = 120, SHORT_STEP_MS = 100, LONG_MS = 7200000, TRANSIT_MS = 150,
	NAME_SIZE = 32, LONE_WRITES = 8, LONG_KEYS = 1000, LONG_KEYS_AT_ONCE = 50, PATIENCE_STEPS = 3000,
};

static struct {
	struct prng prng;
	struct caller caller;
	uint32_t serial;
} state;

void
leases_open(uint64_t seed)
{
	memset(&state, 0, sizeof state);
	state.prng.state = seed ^ 0x1ea5e;
}

/* --- writes ----------------------------------------------------------------------------------- */

/* Runs until the caller has a connection, and all of its answers. */
static bool
await_caller(struct site *site)
{
	struct sim *sim = site->sim;

	for (uint32_t steps = 0; !sim->failure[0]; steps++) {
		caller_receive(sim, &state.caller);
		if (caller_is_ready(sim, &state.prng, &state.caller))
			return true;
		if (steps == PATIENCE_STEPS)
			sim_fail(sim, "a request gets no answer");
		site_run(site, SITE_STEP_NS);
	}
	return false;
}

/* The owners differ while the writes are on their way. */
static void
send_and_wait(struct site *site)
{
	void (*on_step)(struct sim *sim) = site->on_step;

	site->on_step = NULL;
	caller_send(site->sim, &state.caller);
	await_caller(site);
	site->on_step = on_step;
}

void
leases_renew(struct site *site)
{
	if (!await_caller(site))
		return;
	for (uint32_t i = 0; i < LEASES; i++)
		caller_say(&state.caller, "SET lease%u held PX %u\n", i, i % 4 ? SHORT_STEP_MS * i : 1 + draw(LONG_MS));
	for (uint32_t i = 0; i < LEASES / 2; i++)
		caller_say(&state.caller, "SET lasting%u %u\n", draw(LEASES), state.serial++);
	send_and_wait(site);
}

void
leases_persist_some(struct site *site)
{
	if (!await_caller(site))
		return;
	for (uint32_t i = 0; i < LEASES / 8; i++)
		caller_say(&state.caller, draw(2) ? "PERSIST lease%u\n" : "DEL lease%u\n", draw(LEASES));
	send_and_wait(site);
}

void
leases_flush(struct site *site)
{
	if (!await_caller(site))
		return;
	caller_say(&state.caller, "FLUSHALL\n");
	send_and_wait(site);
}

void
leases_overflow_backlog(struct site *site)
{
	for (uint32_t first = 0; first < LONG_KEYS && await_caller(site); first += LONG_KEYS_AT_ONCE) {
		for (uint32_t i = first; i < first + LONG_KEYS_AT_ONCE; i++)
			caller_say(&state.caller, "SET %0240u %u\n", i, state.serial++);
		send_and_wait(site);
	}
}

void
leases_write_at(struct sim *sim, uint16_t node)
{
	static struct caller lone;
	char name[NAME_SIZE];

	lone = (struct caller){ .boot = sim->nodes[node].cluster.config.boot };
	if (!stack_connect(sim, node, SERVICE_RESP, (uint16_t)(60001 + draw(5000)), &lone.socket))
		return;
	for (uint32_t tries = 0, count = 0; tries < 100 && count < LONE_WRITES; tries++) {
		snprintf(name, sizeof name, "lone%u", state.serial++);
		if (stack_leader(sim, slot_of_key(view_text(name))) != node)
			continue;
		caller_say(&lone, "SET %s v\n", name);
		count++;
	}
	caller_send(sim, &lone);
}

/* --- checks ----------------------------------------------------------------------------------- */

/* 0: the key is missing. UINT32_MAX: it has no expiry. */
static uint64_t
lifetime_at(const struct sim *sim, uint16_t node, struct view key)
{
	const struct item *item = stack_item(sim, node, key);

	return !item ? 0 : item_expiry_ms(item) == 0 ? UINT32_MAX : item_expiry_ms(item) - sim_now(sim, node).wall_ms;
}

void
leases_check(struct sim *sim)
{
	const struct serve_ring *newest = stack_ring(sim);
	char name[NAME_SIZE];

	for (uint32_t i = 0; i < LEASES && newest && !sim->failure[0]; i++) {
		const struct view key = view_of(name, (uint32_t)snprintf(name, sizeof name, "lease%u", i));
		uint64_t least = UINT64_MAX, most = 0;

		for (uint16_t node = 0; node < sim->node_count; node++) {
			const struct process *process = stack_process(sim, node);
			uint64_t lifetime;

			if (!process || process->logic.replication.epoch != newest->epoch ||
			    !slot_set_has(&process->logic.replication.synced, slot_of_key(key)))
				continue;
			lifetime = lifetime_at(sim, node, key);
			least = lifetime < least ? lifetime : least;
			most = lifetime > most ? lifetime : most;
		}
		if (least != UINT64_MAX && most - least > TRANSIT_MS + 2 * most / EXPIRY_LEEWAY_DIVISOR)
			sim_fail(sim, "%s lasts for %llu ms at one owner in sync, and for %llu at another", name,
			    (unsigned long long)least, (unsigned long long)most);
	}
}
