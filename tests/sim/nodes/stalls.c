#include "tests/sim/nodes/stalls.h"

#include <math.h>

#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"

enum { STEPS_MAX = 40 }; /* steps before a stall begins: a few rounds */

uint64_t
stalls_draw_gap(struct sim *sim)
{
	return (40 * NS_PER_MS) << prng_below(&sim->prng, 4);
}

/*
 * Half of the stalls are spread over all orders of magnitude. The others are about as long as the cluster's timeouts.
 */
static uint64_t
draw_length(struct prng *prng)
{
	uint64_t least_ns = NS_PER_MS << prng_below(prng, 9);

	if (prng_below(prng, 2))
		return least_ns + prng_below(prng, least_ns);
	return 100 * NS_PER_MS + prng_below(prng, prng_below(prng, 2) ? 200 * NS_PER_MS : 900 * NS_PER_MS);
}

static void
draw_stall(struct sim *sim)
{
	struct process *process = stack_process(sim, (uint16_t)prng_below(&sim->prng, sim->node_count));
	struct thread *thread;

	if (!process)
		return;
	thread = process_thread(process, (uint32_t)prng_below(&sim->prng, process_thread_count(process)));
	thread->stall_ns = draw_length(&sim->prng);
	thread->stall_steps = (uint32_t)prng_below(&sim->prng, STEPS_MAX);
	thread->stall_process = prng_below(&sim->prng, 3) == 0;
}

void
stalls_run(struct sim *sim, uint64_t until_ns, uint64_t gap_ns)
{
	while (gap_ns > 0 && !sim->failure[0]) {
		uint64_t at_ns = sim->now_ns + (uint64_t)(-log(1 - prng_unit(&sim->prng)) * (double)gap_ns);

		if (at_ns >= until_ns)
			break;
		sim_run(sim, at_ns);
		draw_stall(sim);
	}
	sim_run(sim, until_ns);
}

void
stalls_end(struct sim *sim)
{
	uint64_t left_ns = 0;

	for (uint16_t node = 0; sim->stack && node < sim->node_count; node++) {
		struct process *process = stack_process(sim, node);

		for (uint32_t i = 0; process && i < process_thread_count(process); i++) {
			struct thread *thread = process_thread(process, i);
			uint64_t now_ns = sim_now(sim, node).mono_ns;

			thread->stall_ns = 0;
			if (thread->stalled_until_ns > now_ns + left_ns)
				left_ns = thread->stalled_until_ns - now_ns;
		}
	}
	if (left_ns > 0)
		sim_run(sim, sim->now_ns + left_ns * 5 / 4); /* clocks may be slow */
}
