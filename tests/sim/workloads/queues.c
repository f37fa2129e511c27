#include "tests/sim/workloads/queues.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "replication/types.h"
#include "store/shard.h"
#include "tests/sim/workloads/caller.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/draw.h"

enum {
	QUEUES = 4, PRODUCERS = 2, CONSUMERS = 7, IDLERS = 6, ELEMENTS_MAX = 2048,
	HOARD_MAX = 1500, HOARD_BATCH = 16, HOARD_LEN = 500, SMALL_NODE_KEYS = 100, LARGE_NODE_KEYS = 6000,
	STEP_MS = 20, WAIT_MS_MAX = 800, WAKE_MS_MAX = 60, PATIENCE_STEPS = 1500,
};

struct job {
	enum fate fate;
	uint8_t queue;
	bool is_delivered;
};

static struct {
	struct prng prng;
	struct caller producers[PRODUCERS], consumers[CONSUMERS], idlers[IDLERS], hoarder;
	struct job elements[ELEMENTS_MAX];
	enum fate hoard[HOARD_MAX];
	uint32_t element_count, hoard_max;
	uint32_t doubts[QUEUES]; /* pops */
	uint32_t closed_asleep, out_of_memory;
	bool has_made_room;
} state;

void
queues_open(const struct sim *sim)
{
	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed;
	state.hoard_max = sim->seed / 2 % 2 ? HOARD_MAX : 0;
	for (uint32_t key = 0; key < state.hoard_max; key++)
		state.hoard[key] = REFUSED;
	for (uint16_t node = 0; node < sim->node_count; node++)
		process_protect_keys(node, node == 0 ? SMALL_NODE_KEYS : LARGE_NODE_KEYS);
}

static enum fate
fate_of(struct sim *sim, const char *line)
{
	const bool is_full = strncmp(line, "-OOM", 4) == 0;
	const enum fate fate = line[0] == 0 ? UNKNOWN : line[0] != '-' ? DONE : is_full ? REFUSED :
	    judge_fate(view_text(line));

	state.out_of_memory += is_full;
	if (fate == SENT || (is_full && state.hoard_max == 0))
		sim_fail(sim, "unexpected reply to a client of a queue: %.80s", line);
	return fate;
}

/* --- queues ----------------------------------------------------------------------------------- */

static bool
is_sorted(uint32_t queue)
{
	return queue == QUEUES - 1;
}

static void
push(struct sim *sim, struct caller *caller, uint32_t queue, uint32_t count)
{
	caller->first = state.element_count;
	caller->count = count;
	caller_say(caller, "%s {%u}", is_sorted(queue) ? "ZADD" : "RPUSH", queue);
	for (; count > 0; count--) {
		CHECK(state.element_count < ELEMENTS_MAX);
		state.elements[state.element_count] = (struct job){ .fate = SENT, .queue = (uint8_t)queue };
		caller_say(caller, " %se%u", is_sorted(queue) ? "0 " : "", state.element_count++);
	}
	caller_say(caller, "\n");
	caller_send(sim, caller);
}

static void
pop(struct sim *sim, struct caller *caller, uint32_t queue, const char *timeout)
{
	caller->queue = queue;
	caller->must_take_nothing = caller->ended_in_order = false;
	if (is_sorted(queue))
		caller_say(caller, "BZPOPMIN {%u} %s\n", queue, timeout);
	else if (draw(3)) /* with keys of one slot, or of two */
		caller_say(caller, "BLPOP {%u}none {%u}none {%u} %s\n", queue, queue + draw(2), queue, timeout);
	else
		caller_say(caller, "BLMOVE {%u} {%u}taken RIGHT LEFT %s\n", queue, queue, timeout);
	caller_send(sim, caller);
}

static void
note_pop(struct sim *sim, const struct caller *caller)
{
	const char *name = strstr(caller->text, "\r\ne");
	struct job *element = name && caller->text[0] != '-' ? &state.elements[atoi(name + 3)] : NULL;

	if (!element) {
		const bool took_nothing = caller->must_take_nothing || (caller->ended_in_order && !caller->text[0]);

		state.doubts[caller->queue] += fate_of(sim, caller->text) == UNKNOWN && !took_nothing;
		return;
	}
	if (element->is_delivered || element->queue != caller->queue)
		sim_fail(sim, "element %d was delivered twice, or from another queue", atoi(name + 3));
	if (caller->must_take_nothing)
		sim_fail(sim, "a client of n%u took an element after it had closed", caller->socket.node + 1u);
	element->is_delivered = true;
}

/* Whether the caller's pop waits, and no try is under way. */
static bool
is_waiting(const struct sim *sim, const struct caller *caller)
{
	const struct pipes *pipes = caller_pipe(sim, caller) ? stack_pipes(sim, &caller->socket) : NULL;

	return pipes && workers_is_waiting(&stack_process(sim, caller->socket.node)->workers, pipes, caller->socket.id);
}

/* It goes on reading, so that an element cannot vanish unseen. */
static void
hang_up(struct sim *sim, struct caller *caller)
{
	caller->must_take_nothing = is_waiting(sim, caller);
	state.closed_asleep += caller->must_take_nothing;
	caller_pipe(sim, caller)->finished = true;
	sim_command(sim, caller->socket.node, CLUSTER_TICK);
}

/* --- protected keys --------------------------------------------------------------------------- */

/* Refused keys are tried again and again, so that the others outgrow n1 while it is away. */
static void
hoard(struct sim *sim, struct caller *caller)
{
	uint32_t key = caller->first + caller->count;

	while (key < state.hoard_max && state.hoard[key] != REFUSED)
		key++;
	caller->first = key % state.hoard_max;
	for (caller->count = 0; caller->count < HOARD_BATCH && key < state.hoard_max && state.hoard[key] == REFUSED;
	    caller->count++)
		caller_say(caller, "SET k%u %0*d\n", key++, HOARD_LEN, 0);
	if (caller->count > 0)
		caller_send(sim, caller);
}

static void
check_overshoot(struct sim *sim)
{
	const struct process *process = stack_process(sim, 0);

	for (uint32_t i = 0; process && i < process->workers.count; i++) {
		const struct shard *shard = store_shard(process->workers.store, i);

		if (shard->items > shard->items_limit + REPL_MESSAGE_LEN / HOARD_LEN + 2 * QUEUES)
			sim_fail(sim, "a shard of n1 for %u keys has taken %u", shard->items_limit,
			    (unsigned)shard->items);
	}
}

/* --- steps ------------------------------------------------------------------------------------ */

static void
read_queues(struct sim *sim)
{
	for (struct caller *caller = state.producers; caller < state.producers + PRODUCERS; caller++)
		for (uint32_t i = caller_receive(sim, caller) ? caller->count : 0; i-- > 0;)
			state.elements[caller->first + i].fate = fate_of(sim, caller->text);
	for (struct caller *caller = state.consumers; caller < state.consumers + CONSUMERS; caller++)
		if (caller_receive(sim, caller))
			note_pop(sim, caller);
}

static void
read_hoarder(struct sim *sim)
{
	const char *line = state.hoarder.text;

	if (!caller_receive(sim, &state.hoarder))
		return;
	for (uint32_t i = 0; i < state.hoarder.count; i++, line = caller_next_line(line))
		state.hoard[state.hoarder.first + i] = fate_of(sim, line);
}

void
queues_step(struct sim *sim)
{
	static const char *const timeouts[] = { "0", "0", "0.03", "0.7", "1" };

	read_queues(sim);
	read_hoarder(sim);
	check_overshoot(sim);
	for (struct caller *caller = state.consumers; caller < state.consumers + CONSUMERS; caller++)
		if (caller_is_ready(sim, &state.prng, caller))
			pop(sim, caller, draw(QUEUES), timeouts[draw(5)]);
		else if (caller_pipe(sim, caller) && !caller_pipe(sim, caller)->finished && draw(25) == 0)
			hang_up(sim, caller);
	for (struct caller *caller = state.producers; caller < state.producers + PRODUCERS; caller++)
		if (caller_is_ready(sim, &state.prng, caller) && draw(3) == 0)
			push(sim, caller, draw(QUEUES), 1 + draw(3));
	if (state.hoard_max > 0 && !state.has_made_room && caller_is_ready(sim, &state.prng, &state.hoarder))
		hoard(sim, &state.hoarder);
}

/* Returns false once the run has failed. */
static bool
wait_a_step(struct sim *sim, uint32_t *steps, const char *for_what)
{
	if (++*steps == PATIENCE_STEPS)
		sim_fail(sim, "without faults, %s takes too long", for_what);
	sim_run(sim, sim->now_ns + STEP_MS * NS_PER_MS);
	read_queues(sim);
	return !sim->failure[0];
}

void
queues_wait_at(struct sim *sim, uint16_t node)
{
	for (struct caller *caller = state.idlers; caller < state.idlers + IDLERS; caller++) {
		if (!stack_connect(sim, node, SERVICE_RESP, 1, &caller->socket)) /* one worker has them all */
			return;
		caller->boot = sim->nodes[node].cluster.config.boot;
		caller_say(caller, "BLPOP idle %s 0\n", sim->seed % 2 ? "" : "idle-too");
		caller_send(sim, caller);
	}
}

void
queues_check_detached(struct sim *sim, uint16_t node)
{
	for (struct caller *caller = state.idlers; caller < state.idlers + IDLERS; caller++) {
		if (caller->is_busy && !caller_receive(sim, caller))
			sim_fail(sim, "n%u is detached, and a client still waits there", node + 1u);
		if (caller_pipe(sim, caller))
			caller_pipe(sim, caller)->dead = true;
	}
}

/* --- the end ---------------------------------------------------------------------------------- */

/* Returns the number of keys that are not settled yet. */
static uint32_t
note_deletions(struct sim *sim, const struct caller *caller)
{
	const char *line = caller->text;
	uint32_t left = 0;

	for (uint32_t key = caller->first; key < caller->first + caller->count; key++, line = caller_next_line(line)) {
		const enum fate fate = fate_of(sim, line), stored = state.hoard[key];

		if (fate == DONE && stored == (line[1] == '0' ? DONE : REFUSED))
			sim_fail(sim, "protected key k%u %s", key,
			    stored == DONE ? "has vanished" : "was refused, but stored");
		if (fate != REFUSED)
			state.hoard[key] = fate == DONE ? REFUSED : UNKNOWN;
		left += fate != DONE;
	}
	return left;
}

void
queues_make_room(struct sim *sim)
{
	struct caller *caller = &state.hoarder;
	uint32_t steps = 0;

	state.has_made_room = true;
	while (caller->is_busy && wait_a_step(sim, &steps, "a SET"))
		read_hoarder(sim);
	for (caller->first = 0; caller->first < state.hoard_max && wait_a_step(sim, &steps, "deleting keys");) {
		if (caller_receive(sim, caller) && note_deletions(sim, caller) == 0)
			caller->first += caller->count;
		if (caller->first == state.hoard_max || !caller_is_ready(sim, &state.prng, caller))
			continue;
		for (caller->count = 0; caller->count < 100 && caller->first + caller->count < state.hoard_max;)
			caller_say(caller, "DEL k%u\n", caller->first + caller->count++);
		caller_send(sim, caller);
	}
}

static bool
has_elements(const struct sim *sim, uint32_t queue)
{
	const char name[] = { '{', (char)('0' + queue), '}' };
	const uint16_t leader = stack_leader(sim, slot_of_key(view_of(name, sizeof name)));

	return leader != SIM_NOBODY && stack_item(sim, leader, view_of(name, sizeof name));
}

/* Lets time pass without new pops, until those that are left wait for good. */
static void
check_waiters(struct sim *sim)
{
	uint32_t beside_ms[CONSUMERS] = { 0 }, steps = 0;

	while (steps < 4 * WAIT_MS_MAX / STEP_MS && wait_a_step(sim, &steps, "a wait"))
		for (uint32_t i = 0; i < CONSUMERS; i++) {
			const struct caller *caller = &state.consumers[i];

			beside_ms[i] = is_waiting(sim, caller) && has_elements(sim, caller->queue) ?
			    beside_ms[i] + STEP_MS : 0;
			if (beside_ms[i] > WAIT_MS_MAX)
				sim_fail(sim, "a client of n%u sleeps beside an element", caller->socket.node + 1u);
		}
}

static void
check_wake(struct sim *sim, const struct caller *consumer)
{
	const uint32_t number = state.element_count;
	uint32_t steps = 0;

	if (!is_waiting(sim, consumer) || has_elements(sim, consumer->queue) ||
	    !caller_is_ready(sim, &state.prng, state.producers))
		return;
	push(sim, state.producers, consumer->queue, 1);
	while (steps < WAKE_MS_MAX / STEP_MS)
		wait_a_step(sim, &steps, "a push");
	if (state.elements[number].fate == DONE && !state.elements[number].is_delivered)
		sim_fail(sim, "a push has not woken a waiter within %d ms", WAKE_MS_MAX);
}

static void
close_all(struct sim *sim)
{
	uint32_t steps = 0;

	for (struct caller *caller = state.consumers; caller < state.consumers + CONSUMERS; caller++)
		if (caller_pipe(sim, caller) && !caller_pipe(sim, caller)->finished)
			hang_up(sim, caller);
	for (struct caller *caller = state.consumers; caller < state.consumers + CONSUMERS; caller++)
		while (caller->boot != 0 && wait_a_step(sim, &steps, "closing a waiter"))
			;
	for (struct caller *caller = state.producers; caller < state.producers + PRODUCERS; caller++)
		while (caller->is_busy && wait_a_step(sim, &steps, "a push"))
			;
}

static void
drain(struct sim *sim, uint32_t queue)
{
	struct caller *caller = state.consumers;
	uint32_t steps = 0, missing = 0;

	while ((has_elements(sim, queue) || caller->is_busy) && wait_a_step(sim, &steps, "emptying a queue"))
		if (has_elements(sim, queue) && caller_is_ready(sim, &state.prng, caller))
			pop(sim, caller, queue, "0.001");
	for (uint32_t n = 0; n < state.element_count; n++) {
		const struct job *element = &state.elements[n];

		missing += element->queue == queue && element->fate == DONE && !element->is_delivered;
		if (element->fate == REFUSED && element->is_delivered)
			sim_fail(sim, "element %u was delivered, although its push was refused", n);
	}
	if (missing > state.doubts[queue])
		sim_fail(sim, "queue %u has lost %u elements, and only %u pops are in doubt", queue, missing,
		    state.doubts[queue]);
}

void
queues_close(struct sim *sim)
{
	struct caller *const left[] = { &state.producers[0], &state.producers[1], &state.consumers[0], &state.hoarder };

	check_waiters(sim);
	for (uint32_t i = 0; i < CONSUMERS; i++)
		check_wake(sim, &state.consumers[i]);
	close_all(sim);
	for (uint32_t queue = 0; queue < QUEUES; queue++)
		drain(sim, queue);
	for (uint32_t i = 0; i < sizeof left / sizeof left[0]; i++)
		if (caller_pipe(sim, left[i]))
			caller_pipe(sim, left[i])->dead = true;
	if (sim->verbose)
		printf("%u elements, %u pops in doubt, %u waiters closed, %u keys, %u replies OOM\n",
		    state.element_count, state.doubts[0] + state.doubts[1] + state.doubts[2] + state.doubts[3],
		    state.closed_asleep, state.hoard_max, state.out_of_memory);
}
