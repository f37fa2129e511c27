#include "tests/sim/workloads/filler.h"

#include <stdio.h>

#include "base/check.h"
#include "store/evicted.h"
#include "tests/sim/stack.h"

enum { SHARD_BYTES = 200 << 10, KEYS = 1500, VALUE_MAX = 6000, FIELDS = 3, WRITES_PER_STEP = 12 };

static struct filler *current;

// NOLINTBEGIN(bugprone-reserved-identifier): the linker's names (scripts/sim.mk)
__typeof__(evicted_put) __real_evicted_put, __wrap_evicted_put;
__typeof__(shard_apply) __real_shard_apply, __wrap_shard_apply;

void
__wrap_evicted_put(struct shard *shard, const struct item *item)
{
	const struct view key = item_key(item);

	__real_evicted_put(shard, item);
	if (!current || audit_note_eviction(current->audit, key))
		return;
	current->evictions++;
	snprintf(current->evicted, sizeof current->evicted, "%.*s", (int)key.len, (const char *)key.data);
}

bool
__wrap_shard_apply(struct shard *shard, const struct now *now, const struct store_copy *copy)
{
	const bool is_stored = __real_shard_apply(shard, now, copy);

	if (current && !is_stored)
		audit_note_eviction(current->audit, copy->key);
	return is_stored;
}
// NOLINTEND(bugprone-reserved-identifier)

void
filler_open(struct sim *sim, struct filler *filler, struct audit *audit)
{
	CHECK(sim->node_count <= FILLER_CLIENTS);
	*filler = (struct filler){ .audit = audit };
	current = filler;
	stack_accept_connections(sim, SHARD_BYTES);
}

void
filler_close(void)
{
	current = NULL;
}

static void
name_key(char key[16], uint64_t number)
{
	snprintf(key, 16, "%c%u", number % 4 ? 's' : 'h', (uint32_t)number);
}

/* Some writes follow the eviction of their key at once, so that their order in the log matters. */
static void
send_write(struct sim *sim, struct filler *filler, struct pipe *pipe)
{
	const int len = (int)prng_below(&sim->prng, VALUE_MAX), kind = (int)prng_below(&sim->prng, 10);
	const uint32_t number = ++filler->writes;
	char text[VALUE_MAX + 64], key[16];

	name_key(key, prng_below(&sim->prng, KEYS));
	if (filler->evicted[0] && number % 2 == 0)
		memcpy(key, filler->evicted, sizeof key);
	if (kind == 0)
		snprintf(text, sizeof text, "DEL %s\r\n", key);
	else if (key[0] == 'h')
		snprintf(text, sizeof text, "HSET %s f%u %0*u\r\n", key, number % FIELDS, len / 2, number);
	else if (kind <= 3)
		snprintf(text, sizeof text, "SET %s %0*u PX %d\r\n", key, len, number, 1 + len);
	else
		snprintf(text, sizeof text, "SET %s %0*u\r\n", key, len, number);
	CHECK(pipe_write(pipe, (const uint8_t *)text, (uint32_t)strlen(text)) == strlen(text));
}

void
filler_step(struct sim *sim, struct filler *filler)
{
	for (uint16_t node = 0; node < sim->node_count; node++) {
		struct filler_client *client = &filler->clients[node];
		uint8_t replies[WRITES_PER_STEP * 256];
		struct pipe *pipe;

		if (!sim->nodes[node].up || client->life != sim->nodes[node].lives) {
			*client = (struct filler_client){ 0 };
			if (!sim->nodes[node].up || !stack_connect(sim, node, SERVICE_RESP, 1, &client->socket))
				continue;
			client->life = sim->nodes[node].lives;
		}
		pipe = stack_pipe(sim, &client->socket);
		CHECK(pipe);
		for (uint32_t len = pipe_read(stack_pipes(sim, &client->socket), pipe, replies, sizeof replies); len--;)
			client->pending -= replies[len] == '\n';
		if (client->pending > 0 || filler->audit->is_paused)
			continue;
		for (; client->pending * sim->node_count < WRITES_PER_STEP; client->pending++)
			send_write(sim, filler, pipe);
		sim_command(sim, node, CLUSTER_TICK);
	}
}

bool
filler_is_settled(const struct filler *filler)
{
	for (uint32_t i = 0; i < FILLER_CLIENTS; i++)
		if (filler->clients[i].pending > 0)
			return false;
	return true;
}

void
filler_compare_copies(struct sim *sim)
{
	for (uint32_t number = 0; number < KEYS; number++) {
		const struct item *first = NULL;
		char key[16];

		name_key(key, number);
		for (uint16_t node = 0; node < sim->node_count; node++) {
			const struct item *item = stack_copy(sim, node, key);

			if (item && first && !view_equal(item_value(item), item_value(first)))
				sim_fail(sim, "n%u has another value of %s than an earlier owner", node + 1u, key);
			first = first ? first : item;
		}
	}
}
