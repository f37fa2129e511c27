#include "tests/sim/workloads/pipelines.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "tests/sim/stack.h"
#include "tests/sim/workloads/caller.h"

enum {
	LOADERS = 4, PIPELINE_MAX = 2048, LARGE_LEN = 3000, TEXT_SIZE = 256 << 10, COMMAND_LEN_MAX = LARGE_LEN + 128,
	COUNTERS = 3, LIST = COUNTERS, FIRST_STRING, KEYS = FIRST_STRING + 3, NAME_SIZE = 32,
	CALM_WRITES = PIPELINE_MAX,
	CALM_LOADS_MAX = 8,
};

#define CALM_DELAY_NS (2500 * NS_PER_US)
#define CALM_LOAD_NS (CALM_WRITES * 2 * CALM_DELAY_NS / PIPELINES_PER_ROUND_TRIP)

struct key {
	char name[NAME_SIZE];
	uint32_t sent;         /* writes; a string's value is the number of its write */
	uint32_t acknowledged; /* the last reply, or the last value that was stored */
	uint64_t failed[16];   /* bits by number, cyclic: writes that have failed, and may take effect at any time */
	bool is_unsure;        /* there is such a write */
};

struct sent {
	struct key *key; /* NULL: SELECT */
	uint32_t number; /* key->sent with this command */
	bool is_read;
};

struct loader {
	struct caller caller; /* only its connection, and the replies that are incomplete */
	struct key keys[KEYS];
	struct sent commands[PIPELINE_MAX];
	uint32_t count, answered, text_len, text_sent;
	char text[TEXT_SIZE];
};

static struct {
	struct prng prng;
	struct loader loaders[LOADERS];
	uint32_t connections;
	bool is_ending, is_calm;
} run;

static uint32_t
draw(uint32_t below)
{
	return (uint32_t)prng_below(&run.prng, below);
}

void
pipelines_open(struct sim *sim)
{
	run.prng.state = prng_next(&sim->prng);
	run.connections = 0;
	run.is_ending = run.is_calm = false;
	for (struct loader *loader = run.loaders; loader < run.loaders + LOADERS; loader++)
		memset(loader, 0, offsetof(struct loader, text));
}

/* --- requests --------------------------------------------------------------------------------- */

static void
add_command(struct loader *loader, struct sent command, const char *verb, const char *value)
{
	const char *const words[] = { verb, command.key ? command.key->name : value, value };
	const uint32_t count = command.key && value ? 3 : 2;

	loader->commands[loader->count++] = command;
	loader->text_len += (uint32_t)sprintf(loader->text + loader->text_len, "*%u\r\n", count);
	for (uint32_t i = 0; i < count; i++)
		loader->text_len +=
		    (uint32_t)sprintf(loader->text + loader->text_len, "$%zu\r\n%s\r\n", strlen(words[i]), words[i]);
}

static void
add_write(struct loader *loader, uint32_t index, bool is_large)
{
	struct key *key = &loader->keys[index];
	const struct sent command = { .key = key, .number = ++key->sent };
	char value[LARGE_LEN + 1];

	snprintf(value, sizeof value, "%0*u", is_large ? LARGE_LEN : 1, key->sent);
	if (index < COUNTERS)
		add_command(loader, command, "INCR", NULL);
	else
		add_command(loader, command, index == LIST ? "RPUSH" : "SET", index == LIST ? "x" : value);
}

static void
add_read(struct loader *loader, uint32_t index)
{
	struct key *key = &loader->keys[index];

	add_command(loader, (struct sent){ .key = key, .number = key->sent, .is_read = true },
	    index == LIST ? "LLEN" : "GET", NULL);
}

static void
fill_pipeline(struct loader *loader)
{
	const uint32_t count = 1 + draw(400), reads_gap = draw(2) ? 150 : 100000, large_gap = draw(4) ? 100000 : 8;

	for (uint32_t i = 0; i < count && loader->text_len < TEXT_SIZE - (KEYS + 1) * COMMAND_LEN_MAX; i++)
		if (draw(reads_gap) == 0)
			add_read(loader, draw(KEYS));
		else
			add_write(loader, draw(KEYS), draw(large_gap) == 0);
	for (uint32_t i = draw(2) ? KEYS : 0; i < KEYS; i++)
		add_read(loader, i);
}

/* Each connection has new keys, because the last one's writes may still be on their way. */
static bool
is_connected(struct sim *sim, struct loader *loader)
{
	const uint32_t number = run.connections + 1;

	if (loader->caller.boot != 0)
		return true;
	memset(loader, 0, offsetof(struct loader, commands));
	loader->count = loader->answered = loader->text_len = loader->text_sent = 0;
	if (run.is_ending || !caller_is_ready(sim, &run.prng, &loader->caller))
		return false;
	run.connections = number;
	for (uint32_t i = 0; i < KEYS; i++)
		snprintf(loader->keys[i].name, NAME_SIZE, "{%u.%u}%u", number, i % 4, i);
	if (draw(4) == 0)
		add_command(loader, (struct sent){ .key = NULL }, "SELECT", "1");
	return true;
}

static void
send_piece(struct sim *sim, struct loader *loader, struct pipe *pipe)
{
	const uint32_t left = loader->text_len - loader->text_sent;
	const uint32_t len = run.is_calm || draw(3) == 0 ? left : 1 + draw(draw(2) ? 200 : 4000);

	loader->text_sent +=
	    pipe_write(pipe, (const uint8_t *)loader->text + loader->text_sent, len < left ? len : left);
	pipe->finished = !run.is_calm && loader->text_sent == loader->text_len && draw(20) == 0;
	sim_command(sim, loader->caller.socket.node, CLUSTER_TICK);
}

/* --- replies ---------------------------------------------------------------------------------- */

static bool
has_failed(const struct key *key, uint32_t number)
{
	return key->failed[number / 64 % 16] >> number % 64 & 1;
}

static void
note_failure(struct key *key, uint32_t number)
{
	key->failed[number / 64 % 16] |= 1ull << number % 64;
	key->is_unsure = true;
}

static void
check_reply(struct sim *sim, const struct loader *loader, const struct sent *command, uint32_t value)
{
	struct key *key = command->key;
	const bool is_string = key >= loader->keys + FIRST_STRING;
	bool is_right;

	if (is_string && !command->is_read)
		value = command->number;
	if (is_string && command->is_read)
		is_right = value == key->acknowledged || has_failed(key, value);
	else
		is_right = key->is_unsure ? value >= key->acknowledged + !command->is_read : value == command->number;
	if (!is_right || value > command->number)
		sim_fail(sim, "a pipeline at n%u got %u for %s %s after %u writes; it had got %u before",
		    loader->caller.socket.node + 1u, value, command->is_read ? "reading" : "writing", key->name,
		    command->number, key->acknowledged);
	key->acknowledged = value;
}

/* Returns what follows the reply, or NULL if that is incomplete. */
static const char *
take_reply(struct sim *sim, struct loader *loader, const char *reply)
{
	const struct sent *command = &loader->commands[loader->answered];
	const bool has_value = reply[0] == '$' && reply[1] != '-';
	const char *value = has_value ? caller_next_line(reply) : reply;

	if (!strchr(value, '\n'))
		return NULL;
	CHECK(loader->answered++ < loader->count);
	if (reply[0] == '-' && run.is_calm)
		sim_fail(sim, "without faults, a pipeline got %.100s", reply);
	if (reply[0] == '-' && strstr(reply, "has not run yet"))
		sim_fail(sim, "a client was told of a predecessor");
	if (reply[0] == '-' && command->key && !command->is_read)
		note_failure(command->key, command->number);
	else if (reply[0] != '-' && command->key)
		check_reply(sim, loader, command,
		    has_value || reply[0] == ':' ? (uint32_t)strtoul(value + !has_value, NULL, 10) : 0);
	return caller_next_line(value);
}

static void
receive(struct sim *sim, struct loader *loader, struct pipe *pipe)
{
	struct caller *caller = &loader->caller;
	const char *at, *next;

	do {
		caller->len += pipe_read(stack_pipes(sim, &caller->socket), pipe, (uint8_t *)caller->text + caller->len,
		    CALLER_TEXT_SIZE - 1 - caller->len);
		caller->text[caller->len] = 0;
		for (at = caller->text; (next = take_reply(sim, loader, at)) != NULL;)
			at = next;
		caller->len -= (uint32_t)(at - caller->text);
		memmove(caller->text, at, caller->len);
	} while (at != caller->text);
}

static void
step_loader(struct sim *sim, struct loader *loader)
{
	struct pipe *pipe = is_connected(sim, loader) ? caller_pipe(sim, &loader->caller) : NULL;

	if (pipe && !pipe->dead)
		receive(sim, loader, pipe);
	if (pipe && pipe->closing && !pipe->dead && !pipe->out.len &&
	    !stack_pipes(sim, &loader->caller.socket)->in_round) {
		if (pipe->finished && loader->answered < loader->count)
			sim_fail(sim, "a client that has hung up got %u of %u replies",
			    loader->answered, loader->count);
		pipe->dead = true;
	}
	if (pipe && !run.is_calm && draw(300) == 0)
		pipe->dead = true;
	if (!pipe || pipe->dead) {
		loader->caller.boot = 0;
		return;
	}
	if (pipe->finished || pipe->closing)
		return;
	if (loader->answered == loader->count && !run.is_ending && !run.is_calm && draw(8) == 0) {
		loader->count = loader->answered = loader->text_len = loader->text_sent = 0;
		fill_pipeline(loader);
	}
	if (loader->text_sent < loader->text_len)
		send_piece(sim, loader, pipe);
}

void
pipelines_step(struct sim *sim)
{
	for (struct loader *loader = run.loaders; loader < run.loaders + LOADERS; loader++)
		step_loader(sim, loader);
}

/* --- a calm cluster --------------------------------------------------------------------------- */

static bool
is_waiting(const struct loader *loader)
{
	return loader->caller.boot != 0 && loader->answered < loader->count;
}

/* Returns the time that the writes have taken. */
static uint64_t
load_calmly(struct sim *sim, struct loader *loader)
{
	const uint64_t start_ns = sim->now_ns;

	loader->count = loader->answered = loader->text_len = loader->text_sent = 0;
	while (loader->count < CALM_WRITES)
		add_write(loader, FIRST_STRING + draw(KEYS - FIRST_STRING), false);
	while (is_waiting(loader) && sim->now_ns < start_ns + 5 * NS_PER_SEC) {
		step_loader(sim, loader);
		sim_run(sim, sim->now_ns + NS_PER_MS);
	}
	return sim->now_ns - start_ns;
}

void
pipelines_finish(struct sim *sim)
{
	struct loader *loader = run.loaders;
	uint64_t took_ns = UINT64_MAX;

	run.is_ending = true;
	for (uint32_t i = 0, steps = 0; i < LOADERS && caller_wait(sim, steps++, "a pipeline is not answered");) {
		pipelines_step(sim);
		i += !is_waiting(&run.loaders[i]);
	}
	sim->network.delay_min_ns = sim->network.delay_max_ns = CALM_DELAY_NS;
	sim_run(sim, sim->now_ns + NS_PER_SEC);
	loader->caller.boot = 0;
	run.is_ending = false;
	run.is_calm = true;
	if (sim->failure[0] || !is_connected(sim, loader))
		return;
	/* After the faults, a link's congestion window grows by only one segment in a round trip. */
	for (uint32_t i = 0; i < (mapping_has_one_slot() ? 1 : CALM_LOADS_MAX) && took_ns > CALM_LOAD_NS; i++)
		took_ns = load_calmly(sim, loader);
	if (sim->verbose)
		printf("%.0f writes in a round trip\n", (double)CALM_WRITES * 2 * CALM_DELAY_NS / (double)took_ns);
	if (!mapping_has_one_slot() && took_ns > CALM_LOAD_NS)
		sim_fail(sim, "%u writes of one connection took %.0f ms", CALM_WRITES, (double)took_ns / NS_PER_MS);
}
