/* Lives of simulated clients and their connections. */
#include "tests/sim/client.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <xxhash.h>

#include "base/check.h"
#include "forward/forward.h"
#include "serve/ask.h"
#include "tests/sim/nodes/process.h"
#include "tests/sim/stack.h"

/* A pass waits for other nodes no longer, and clocks go up to a fifth slow; the rest of a get that has failed is silent, a transaction
 * has passes of its own, a flush stages. */
#define LATE_NS (FORWARD_PATIENCE_NS * 5 / 4 + 200 * NS_PER_MS)
enum { LATE_ROUNDS = 4 };

void
clients_open(struct sim *sim, struct clients *clients)
{
	clients->prng.state = sim->seed ^ 0xc11e;
	judge_open(clients);
	clients->flushes = prng_below(&clients->prng, 4) == 0;
	for (uint32_t i = 0; i < CLIENTS; i++) {
		struct client *client = &clients->at[i];

		client->out = malloc(OUT_MAX);
		client->in = malloc(IN_MAX);
		CHECK(client->out && client->in);
		memset(client->keys, 0xff, sizeof client->keys);
	}
}

void
clients_close(struct clients *clients)
{
	for (uint32_t i = 0; i < CLIENTS; i++) {
		free(clients->at[i].out);
		free(clients->at[i].in);
	}
	judge_close(clients);
}

static void
close_client(struct sim *sim, struct client *client)
{
	judge_abandon(stack_clients(sim), client);
	client->open = false;
}

void
clients_node_ends(struct sim *sim, uint16_t node)
{
	struct clients *clients = stack_clients(sim);

	for (uint32_t i = 0; i < CLIENTS; i++)
		if (clients->at[i].open && clients->at[i].node == node)
			close_client(sim, &clients->at[i]);
}

static void
connect_client(struct sim *sim, struct client *client, uint16_t node)
{
	struct clients *clients = stack_clients(sim);
	uint8_t service = client - clients->at < CLIENTS * 2 / 3 ? SERVICE_RESP : SERVICE_MEMCACHED_STREAM;

	if (!stack_ready(sim, node) ||
	    !stack_connect(sim, node, service, (uint16_t)(1024 + prng_below(&clients->prng, 60000)), &client->socket))
		return;
	client->open = true;
	client->hung_up = client->watching = client->read = false;
	client->node = node;
	client->service = service;
	client->out_len = client->in_len = client->first = client->count = client->queued_at = 0;
	client->watched = NOBODY;
	client->progress_ns = sim->now_ns;
	memset(client->keys, 0xff, sizeof client->keys);
	client_keys_renew(clients, client);
}

static void
write_some(struct sim *sim, struct client *client, uint32_t len)
{
	uint32_t part = pipe_write(stack_pipe(sim, &client->socket), client->out, len);

	memmove(client->out, client->out + part, client->out_len - part);
	client->out_len -= part;
	if (part > 0)
		client->progress_ns = sim->now_ns;
}

static void
hang_up(struct sim *sim, struct client *client, bool gently)
{
	struct pipe *pipe = stack_pipe(sim, &client->socket);

	if (gently) {
		write_some(sim, client, client->out_len);
		if (client->out_len > 0)
			return;
		client->hung_up = pipe->finished = true;
	} else {
		pipe->dead = true;
		close_client(sim, client);
	}
}

static void
act(struct sim *sim, struct client *client)
{
	struct clients *clients = stack_clients(sim);
	uint32_t commands = 1 + (uint32_t)prng_below(&clients->prng, 12);

	if (prng_below(&clients->prng, 100) == 0) {
		hang_up(sim, client, prng_below(&clients->prng, 2) == 0);
		return;
	}
	while (commands-- > 0 && client->count < COMMANDS_MAX - 2 * QUEUED_MAX && client->out_len < OUT_MAX / 4)
		client_compose(sim, client);
	if (client->out_len > 0)
		write_some(sim, client, prng_below(&clients->prng, 2) ? client->out_len :
		    (uint32_t)prng_below(&clients->prng, client->out_len + 1));
}

void
clients_act(struct sim *sim)
{
	struct clients *clients = stack_clients(sim);
	struct client *client = &clients->at[prng_below(&clients->prng, CLIENTS)];
	uint16_t node = (uint16_t)prng_below(&clients->prng, sim->node_count);

	if (!client->open) {
		connect_client(sim, client, node);
		return;
	}
	node = client->node;
	if (sim->nodes[node].cluster.left) {
		hang_up(sim, client, false);
	} else if (!client->hung_up) {
		act(sim, client);
	}
	if (stack_ready(sim, node))
		sim_command(sim, node, CLUSTER_TICK);
}

/* Each answer that arrives for a forwarded pass, or ahead of it, restarts its deadline (forward/flow.h). */
static void
note_extension(struct sim *sim, struct client *client)
{
	const struct forward *forward = &stack_process(sim, client->node)->logic.forward;

	for (const struct forward_job *job = forward->first_job; job; job = job->after) {
		uint64_t extended_ns = job->deadline_ns - FORWARD_PATIENCE_NS - job->start_ns;

		if (job->ask && job->ask->blocks == &stack_pipes(sim, &client->socket)->blocks &&
		    job->ask->id.index == client->socket.id.index && extended_ns > client->extended_ns)
			client->extended_ns = extended_ns;
	}
}

/* How long the first answer took. */
static void
check_late(struct sim *sim, struct client *client)
{
	const struct command *command = &client->commands[client->first];
	uint64_t took = sim->now_ns - client->progress_ns;
	uint32_t rounds = sim->nodes[0].config.copies ? 2 + ASK_REPEATS_MAX : 2; /* an owner that waits for a commit can lose the slot meanwhile */

	for (uint32_t i = 0; i < client->count; i++) {
		uint8_t kind = client->commands[(client->first + i) % COMMANDS_MAX].kind;

		if ((kind == EXEC || kind == FLUSH) && rounds < LATE_ROUNDS)
			rounds = LATE_ROUNDS;
	}
	if (client->count > 0 && took > rounds * LATE_NS + client->extended_ns &&
	    sim->nodes[client->node].disturbed_ns + 2 * NS_PER_SEC < client->progress_ns &&
	    !stack_stood(sim, client->node, took))
		sim_fail(sim, "client %ld waited %" PRIu64 " ms for its command of kind %u at n%u", (long)(client - stack_clients(sim)->at),
		    (uint64_t)(took / NS_PER_MS), command->kind, client->node + 1u);
}

static void
read_client(struct sim *sim, struct client *client)
{
	struct pipes *pipes = stack_pipes(sim, &client->socket);
	struct pipe *pipe = stack_pipe(sim, &client->socket);
	uint32_t part;

	if (!pipe || pipe->aborted) {
		sim_fail(sim, "client %ld: n%u broke the connection", (long)(client - stack_clients(sim)->at), client->node + 1u);
		return;
	}
	note_extension(sim, client);
	while ((part = pipe_read(pipes, pipe, client->in + client->in_len, IN_MAX - client->in_len)) > 0) {
		check_late(sim, client);
		sim->trace = XXH3_64bits_withSeed(client->in + client->in_len, part, sim->trace ^ sim->now_ns);
		client->in_len += part;
		while (judge_answer(sim, client)) {
			client->progress_ns = sim->now_ns;
			client->extended_ns = 0;
		}
	}
	if (!pipe->closing || pipes->in_round)
		return;
	if (!client->hung_up || client->count > 0 || client->in_len > 0)
		sim_fail(sim, "client %ld: n%u ended the connection with %u commands unanswered", (long)(client - stack_clients(sim)->at),
		    client->node + 1u, client->count);
	pipe->dead = true;
	client->open = false;
}

void
clients_read(struct sim *sim, uint16_t node)
{
	struct clients *clients = stack_clients(sim);

	for (uint32_t i = 0; i < CLIENTS && !sim->failure[0]; i++)
		if (clients->at[i].open && clients->at[i].node == node)
			read_client(sim, &clients->at[i]);
}

/* --- in the end ---------------------------------------------------------------------------------- */

static void
each(struct sim *sim, void (*what)(struct sim *, struct client *))
{
	struct clients *clients = stack_clients(sim);

	for (uint32_t i = 0; i < CLIENTS && !sim->failure[0]; i++)
		if (clients->at[i].open && stack_ready(sim, clients->at[i].node)) {
			what(sim, &clients->at[i]);
			sim_command(sim, clients->at[i].node, CLUSTER_TICK);
		}
}

static void
write_rest(struct sim *sim, struct client *client)
{
	write_some(sim, client, client->out_len);
}

static void
check_answered(struct sim *sim, struct client *client)
{
	if (client->count > 0 && !client->hung_up)
		sim_fail(sim, "client %ld: n%u never answered its command of kind %u, nor %u more", (long)(client - stack_clients(sim)->at),
		    client->node + 1u, client->commands[client->first].kind, client->count - 1);
}

static void
check_ended(struct sim *sim, struct client *client)
{
	sim_fail(sim, "client %ld: n%u never ended its connection", (long)(client - stack_clients(sim)->at), client->node + 1u);
}

static void
leave(struct sim *sim, struct client *client)
{
	if (!client->hung_up)
		hang_up(sim, client, (client - stack_clients(sim)->at) % 2);
}

void
clients_drain(struct sim *sim)
{
	struct clients *clients = stack_clients(sim);

	for (uint32_t i = 0; i < 4; i++) {
		each(sim, write_rest);
		sim_run(sim, sim->now_ns + NS_PER_SEC);
	}
	each(sim, check_answered);
	each(sim, leave);
	sim_run(sim, sim->now_ns + 2 * NS_PER_SEC);
	each(sim, check_ended);
	for (uint16_t i = 0; i < sim->node_count && !sim->failure[0]; i++) {
		const char *leak = stack_ready(sim, i) ? process_leak(stack_process(sim, i)) : NULL;

		if (leak)
			sim_fail(sim, "n%u without connections still has %s", i + 1u, leak);
	}
	if (sim->verbose)
		printf("%" PRIu64 " commands answered, %" PRIu64 " reads judged, %" PRIu64 " of them exactly; %" PRIu64
		    " transactions compared, %" PRIu64 " void\n", clients->answers, clients->judged, clients->exact, clients->good_execs,
		    clients->void_execs);
}
