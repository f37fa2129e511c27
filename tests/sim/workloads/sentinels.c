#include "tests/sim/workloads/sentinels.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "tests/sim/client.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/draw.h"

/* Node i has the data port DATA_PORT + i, so a port names a master. */
enum { DATA_PORT = 6379, SENTINEL_PORT = 26379, TEXT_SIZE = 4096, STEP_MS = 20, SETTLE_STEPS = 25 };

struct follower {
	struct client_socket socket;
	uint64_t boot;   /* of its node; 0: it is not connected */
	uint32_t master; /* the port that it knows; 0: none yet */
};

static struct {
	struct prng prng;
	struct follower followers[SIM_NODES_MAX], idle;
	uint32_t answers[SIM_NODES_MAX], switches;
} state;

void
sentinels_open(struct sim *sim)
{
	memset(&state, 0, sizeof state);
	state.prng.state = sim->seed;
	for (uint16_t i = 0; i < sim->node_count; i++)
		sim->nodes[i].config.clients = (struct peer_clients){ .known = true, .has_sentinel = true,
			.resp_port = (uint16_t)(DATA_PORT + i), .resp_cluster_port = SENTINEL_PORT };
}

/* Returns NULL if the connection has ended with its node, or was reset. */
static struct pipe *
pipe_of(const struct sim *sim, const struct follower *follower)
{
	const struct sim_node *node = &sim->nodes[follower->socket.node];
	struct pipe *pipe = node->up && node->cluster.config.boot == follower->boot ?
	    stack_pipe(sim, &follower->socket) : NULL;

	return pipe && !pipe->dead ? pipe : NULL;
}

static void
connect_to(struct sim *sim, struct follower *follower, uint16_t node, uint16_t port, const char *text)
{
	struct pipe *pipe;

	*follower = (struct follower){ 0 };
	if (!stack_process(sim, node) ||
	    !stack_connect(sim, node, SERVICE_RESP, (uint16_t)(1 + draw(60000)), &follower->socket))
		return;
	follower->boot = sim->nodes[node].cluster.config.boot;
	pipe = pipe_of(sim, follower);
	pipe->local_port = port;
	CHECK(pipe_write(pipe, (const uint8_t *)text, (uint32_t)strlen(text)) == strlen(text));
	sim_command(sim, node, CLUSTER_TICK);
}

/* A node writes whole replies, and all that it has written fits into `text`. So no line is cut. */
static void
read_lines(struct sim *sim, struct follower *follower, char *text)
{
	const uint16_t node = follower->socket.node;
	char *rest;

	for (char *line = strtok_r(text, "\r\n", &rest); line; line = strtok_r(NULL, "\r\n", &rest)) {
		const uint32_t port = (uint32_t)strtoul(line, NULL, 10);
		unsigned before, after;

		if (sscanf(line, "mymaster %*s %u %*s %u", &before, &after) == 2) {
			/* The event of a handover follows the first answer with the new master. */
			if ((before != follower->master && after != follower->master) || after == before)
				sim_fail(sim, "n%u announces a switch from port %u to %u, but had named %u",
				    node + 1u, before, after, follower->master);
			follower->master = after;
			state.switches++;
		} else if (follower->master == 0 && port - DATA_PORT < sim->node_count) {
			follower->master = port;
			state.answers[node]++;
		}
	}
}

void
sentinels_step(struct sim *sim)
{
	for (uint16_t node = 0; node < sim->node_count; node++) {
		struct follower *follower = &state.followers[node];
		struct pipe *pipe = pipe_of(sim, follower);
		char text[TEXT_SIZE];

		if (!pipe) {
			connect_to(sim, follower, node, SENTINEL_PORT,
			    "SENTINEL get-master-addr-by-name mymaster\nSUBSCRIBE +switch-master\n");
			continue;
		}
		CHECK(pipe->out.len < sizeof text);
		text[pipe_read(stack_pipes(sim, &follower->socket), pipe, (uint8_t *)text, sizeof text - 1)] = 0;
		read_lines(sim, follower, text);
		pipe->dead = pipe->closing && pipe->out.len == 0;
	}
}

static void
settle(struct sim *sim)
{
	for (uint32_t step = 0; step < SETTLE_STEPS; step++) {
		sentinels_step(sim);
		sim_run(sim, sim->now_ns + STEP_MS * NS_PER_MS);
	}
}

void
sentinels_wait_at(struct sim *sim, uint16_t node)
{
	connect_to(sim, &state.idle, node, (uint16_t)(DATA_PORT + node), "PING\n");
	CHECK(state.idle.boot != 0);
}

void
sentinels_check_detached(struct sim *sim, uint16_t node)
{
	struct pipe *idle = pipe_of(sim, &state.idle);
	const uint32_t answers = state.answers[node];

	if (idle && !idle->closing)
		sim_fail(sim, "n%u is detached, and has kept a Redis connection", node + 1u);
	if (idle)
		idle->dead = true;
	settle(sim);
	if (state.answers[node] != answers ||
	    (pipe_of(sim, &state.followers[node]) && state.followers[node].master != 0))
		sim_fail(sim, "n%u is detached, and still names a master", node + 1u);
}

static void
settle_for(struct sim *sim, uint64_t span_ns, bool awaits_copies)
{
	const uint64_t end_ns = sim->now_ns + span_ns;

	while (!sim->failure[0] && (sim->now_ns < end_ns || (awaits_copies && !stack_is_complete(sim)))) {
		if (sim->now_ns > end_ns + 30 * NS_PER_SEC)
			sim_fail(sim, "the keys stay under-replicated without faults");
		settle(sim);
	}
}

static uint16_t
owner_at(const struct sim *sim, unsigned rank)
{
	const struct ring_snapshot *ring = &stack_ring(sim)->snapshot;

	return sim_find(sim, ring->topology.members[ring_owner(&ring->table, 0, rank)].id);
}

static void
expect_leader(struct sim *sim, uint16_t wanted, const char *when)
{
	settle_for(sim, NS_PER_SEC, true);
	if (stack_leader(sim, 0) != wanted)
		sim_fail(sim, "n%u leads %s, and not n%u", stack_leader(sim, 0) + 1u, when, wanted + 1u);
}

void
sentinels_check_succession(struct sim *sim)
{
	uint16_t former, heir;

	settle_for(sim, HANDOVER_NS, true); /* earlier orders end */
	former = owner_at(sim, 0);
	sim_crash(sim, former);
	settle_for(sim, 2 * NS_PER_SEC, false);
	heir = owner_at(sim, 0);
	sim_start(sim, former);
	settle_for(sim, 0, true);
	expect_leader(sim, heir, "after the former leader's return");
	heir = owner_at(sim, 2);
	sim_command_about(sim, (uint16_t)draw(sim->node_count), CLUSTER_HANDOVER, heir);
	expect_leader(sim, heir, "after the order");
}

void
sentinels_close(struct sim *sim)
{
	settle(sim);
	for (uint16_t node = 0; node < sim->node_count; node++) {
		struct pipe *pipe = pipe_of(sim, &state.followers[node]);

		if (!pipe || state.followers[node].master != DATA_PORT + (uint32_t)stack_leader(sim, 0))
			sim_fail(sim, "the subscriber at n%u knows port %u, but n%u leads", node + 1u,
			    state.followers[node].master, stack_leader(sim, 0) + 1u);
		if (pipe)
			pipe->dead = true;
	}
	if (sim->verbose)
		printf("subscribers heard %u switches\n", state.switches);
}
