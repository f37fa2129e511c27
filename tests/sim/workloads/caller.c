#include "tests/sim/workloads/caller.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "tests/sim/stack.h"

enum { STEP_MS = 10, PATIENCE_STEPS = 3000 };

struct pipe *
caller_pipe(const struct sim *sim, const struct caller *caller)
{
	const struct sim_node *node = &sim->nodes[caller->socket.node];

	return caller->boot != 0 && node->up && node->cluster.config.boot == caller->boot ?
	    stack_pipe(sim, &caller->socket) : NULL;
}

bool
caller_is_ready(struct sim *sim, struct prng *prng, struct caller *caller)
{
	const uint16_t node = (uint16_t)prng_below(prng, sim->node_count);

	if (caller->boot == 0 && stack_process(sim, node) &&
	    stack_connect(sim, node, SERVICE_RESP, (uint16_t)(1 + prng_below(prng, 60000)), &caller->socket))
		caller->boot = sim->nodes[node].cluster.config.boot;
	return caller_pipe(sim, caller) && !caller->is_busy;
}

void
caller_say(struct caller *caller, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	caller->len += (uint32_t)vsnprintf(caller->text + caller->len, CALLER_TEXT_SIZE - caller->len, format, args);
	va_end(args);
	CHECK(caller->len < CALLER_TEXT_SIZE);
}

void
caller_send(struct sim *sim, struct caller *caller)
{
	caller_say(caller, "PING\n");
	CHECK(pipe_write(caller_pipe(sim, caller), (const uint8_t *)caller->text, caller->len) == caller->len);
	caller->len = 0;
	caller->is_busy = true;
	sim_command(sim, caller->socket.node, CLUSTER_TICK);
}

bool
caller_receive(struct sim *sim, struct caller *caller)
{
	struct pipe *pipe = caller_pipe(sim, caller);
	const bool was_busy = caller->is_busy;

	if (pipe && !pipe->dead)
		caller->len += pipe_read(stack_pipes(sim, &caller->socket), pipe, (uint8_t *)caller->text + caller->len,
		    CALLER_TEXT_SIZE - 1 - caller->len);
	caller->text[caller->len] = 0;
	if (!pipe || pipe->dead || (pipe->closing && !stack_pipes(sim, &caller->socket)->in_round && !pipe->out.len)) {
		caller->ended_in_order = pipe && !pipe->dead && pipe->finished;
		if (pipe)
			pipe->dead = true;
		caller->boot = 0;
	} else if (pipe->finished || !strstr(caller->text, "+PONG\r\n")) {
		return false;
	}
	caller->is_busy = false;
	caller->len = 0;
	return was_busy;
}

bool
caller_wait(struct sim *sim, uint32_t steps, const char *complaint)
{
	if (steps == PATIENCE_STEPS)
		sim_fail(sim, "without faults, %s", complaint);
	sim_run(sim, sim->now_ns + STEP_MS * NS_PER_MS);
	return !sim->failure[0];
}

const char *
caller_next_line(const char *line)
{
	return strchr(line, '\n') ? strchr(line, '\n') + 1 : "";
}
