#include "tests/sim/workloads/heavy.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

static void
send_text(struct sim *sim, const struct client_socket *socket, const char *text)
{
	uint32_t len = (uint32_t)strlen(text);

	CHECK(pipe_write(stack_pipe(sim, socket), (const uint8_t *)text, len) == len);
	sim_command(sim, socket->node, CLUSTER_TICK);
}

static uint16_t
leader_of(const struct sim *sim, const char *key)
{
	const struct ring_snapshot *ring = &stack_ring(sim)->snapshot;

	return sim_find(sim, ring->topology.members[ring_executor(&ring->table, slot_of_key(view_text(key)))].id);
}

void
heavy_write_at(struct sim *sim, uint16_t node, const char *more)
{
	struct client_socket socket;
	char key[32], text[128];
	uint32_t tag = 0;

	do
		snprintf(key, sizeof key, "led-%u", tag);
	while (leader_of(sim, key) != node && ++tag < 1000);
	snprintf(text, sizeof text, "SET %s 1\r\n%s", key, more);
	CHECK(stack_connect(sim, node, SERVICE_RESP, 1, &socket));
	send_text(sim, &socket, text);
	sim_run(sim, sim->now_ns + 500 * NS_PER_MS);
	if (tag == 1000 ||
	    pipe_read(stack_pipes(sim, &socket), stack_pipe(sim, &socket), (uint8_t *)text, sizeof text) == 0 ||
	    text[0] != '+')
		sim_fail(sim, "n%u did not accept a write as a leader", node + 1u);
	stack_pipe(sim, &socket)->dead = true;
}

/* --- long transactions -------------------------------------------------------------------------- */

void
heavy_pair_send(struct sim *sim, struct heavy_pair *pair, uint32_t round, uint16_t count, uint32_t len)
{
	char text[512], change[64];

	*pair = (struct heavy_pair){ .epoch = stack_ring(sim)->epoch, .compared = pair->compared };
	snprintf(pair->first, sizeof pair->first, "{heavy-%u}first", round);
	snprintf(pair->second, sizeof pair->second, "{heavy-%u}second", round);
	pair->leader = leader_of(sim, pair->first);
	snprintf(change, sizeof change, "SETRANGE {heavy-%u} %u x\r\n", round, len);
	/* A delegated transaction would stage only its last value, and a cluster cannot delegate a flush. */
	snprintf(text, sizeof text,
	    "MULTI\r\nINCR %s\r\n%s%s%s%s%sDEL {heavy-%u}\r\nINCR %s\r\nFLUSHDB bad\r\nEXEC\r\n",
	    pair->first, change, change, change, change, change, round, pair->second);
	for (uint16_t port = 1; port <= count; port++)
		if (stack_connect(sim, pair->leader, SERVICE_RESP, port, &pair->socket))
			send_text(sim, &pair->socket, text);
}

static uint64_t
number_at(const struct sim *sim, uint16_t node, const char *key)
{
	const struct item *item = stack_copy(sim, node, key);

	return item ? (uint64_t)(item_value(item).data[0] - '0') : 0;
}

void
heavy_pair_watch(struct sim *sim, struct heavy_pair *pair, uint64_t ms)
{
	for (; ms > 0 && !sim->failure[0]; ms--) {
		sim_run(sim, sim->now_ns + NS_PER_MS);
		for (uint16_t node = 0; node < sim->node_count; node++) {
			uint64_t first = number_at(sim, node, pair->first), second = number_at(sim, node, pair->second);

			if (first != second)
				sim_fail(sim,
				    "n%u has applied only part of a transaction: %s is %" PRIu64 ", %s is %" PRIu64,
				    node + 1u, pair->first, first, pair->second, second);
			if (first < pair->seen[node] && sim->nodes[node].up && stack_ring(sim)->epoch == pair->epoch)
				sim_fail(sim, "on n%u, %s went back from %" PRIu64 " to %" PRIu64, node + 1u,
				    pair->first, pair->seen[node], first);
			pair->seen[node] = first;
			pair->compared += first > 0;
		}
	}
}

/* --- floods ------------------------------------------------------------------------------------- */

enum { FLOODERS = FLOOD_NODES * FLOOD_CONNECTIONS };

static const char *
flood_key(uint32_t tag, char key[32])
{
	snprintf(key, 32, "flood-%u", tag);
	return key;
}

void
heavy_flood_open(struct sim *sim, struct heavy_flood *flood, uint64_t bytes_per_s)
{
	uint32_t tag = 0;
	char key[32];

	*flood = (struct heavy_flood){ .bytes_per_s = bytes_per_s };
	for (uint32_t i = 0; i < FLOODERS; i++) {
		CHECK(stack_connect(sim, i % FLOOD_NODES, SERVICE_RESP, (uint16_t)(i + 1), &flood->at[i].socket));
		for (uint32_t k = 0; k < FLOOD_KEYS; tag++)
			if (leader_of(sim, flood_key(tag, key)) == i % FLOOD_NODES)
				flood->at[i].tags[k++] = tag;
	}
}

static void
flood_send(struct sim *sim, struct flooder *flooder)
{
	char text[FLOOD_VALUE_LEN + 128], key[32];

	if (flooder->sent - flooder->answered == FLOOD_WAITING)
		return;
	flooder->sent++;
	flood_key(flooder->tags[flooder->sent % FLOOD_KEYS], key);
	snprintf(text, sizeof text, "*3\r\n$3\r\nSET\r\n$%zu\r\n%s\r\n$%d\r\n%-*u\r\n", strlen(key), key,
	    FLOOD_VALUE_LEN, FLOOD_VALUE_LEN, flooder->sent);
	send_text(sim, &flooder->socket, text);
}

static void
flood_read(struct sim *sim, struct heavy_flood *flood, struct flooder *flooder)
{
	static uint8_t text[FLOOD_WAITING * 256];
	uint32_t len =
	    pipe_read(stack_pipes(sim, &flooder->socket), stack_pipe(sim, &flooder->socket), text, sizeof text);

	for (uint32_t i = 0; i < len; i++) {
		if (i > 0 && text[i - 1] != '\n')
			continue;
		flooder->answered++;
		if (text[i] == '+')
			flooder->acknowledged[flooder->answered % FLOOD_KEYS] = flooder->answered;
		flood->acknowledged += text[i] == '+';
		flood->refused += text[i] != '+';
	}
}

void
heavy_flood_run(struct sim *sim, struct heavy_flood *flood, uint64_t ms)
{
	for (; ms > 0 && !sim->failure[0]; ms--) {
		for (uint64_t n = FLOOD_NODES * flood->bytes_per_s / 1000 / FLOOD_VALUE_LEN; n > 0; n--)
			flood_send(sim, &flood->at[flood->offered++ % FLOODERS]);
		sim_run(sim, sim->now_ns + NS_PER_MS);
		for (uint32_t i = 0; i < FLOODERS; i++)
			flood_read(sim, flood, &flood->at[i]);
	}
}

void
heavy_flood_close(struct sim *sim, struct heavy_flood *flood)
{
	char key[32];
	bool whole;

	flood->bytes_per_s = 0;
	for (struct flooder *flooder = flood->at; flooder < flood->at + FLOODERS; flooder++) {
		for (uint32_t tries = 0; tries < 200 && flooder->answered < flooder->sent; tries++)
			heavy_flood_run(sim, flood, 100);
		if (flooder->answered != flooder->sent)
			sim_fail(sim, "only %u of %u flood writes were answered", flooder->answered, flooder->sent);
		for (uint32_t k = 0; k < FLOOD_KEYS; k++)
			if (stack_number(sim, flood_key(flooder->tags[k], key), &whole) < flooder->acknowledged[k])
				sim_fail(sim, "write %u of %s was acknowledged but is lost", flooder->acknowledged[k],
				    key);
	}
	for (uint32_t i = 0; i < FLOODERS; i++)
		stack_pipe(sim, &flood->at[i].socket)->dead = true;
}
