/*
 * A single node with one writer and two more workers, whose steps interleave. In some runs its writes are staged, as
 * with a log. One client sends transactions with flushes anywhere, and compares each reply with a model. Each
 * transaction ends by storing the anchor, so a client of another worker must never miss that.
 */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "ring/mapping.h"
#include "tests/sim/nodes/workers.h"
#include "tests/sim/sim.h"

enum { DATABASES = 3, KEYS = 4, TRANSACTIONS = 300, COMMANDS_MAX = 12, TEXT_SIZE = 2048, STEPS_MAX = 100000 };

struct user {
	struct pipes *pipes;
	struct pipe *pipe;
	uint32_t got;
	char expected[TEXT_SIZE], replies[TEXT_SIZE];
};

static struct {
	struct workers workers;
	struct prng prng;
	struct now now;
	struct user writer, reader;
	uint32_t values[DATABASES][KEYS]; /* 0: missing */
	bool has_anchor;
} run;

static uint32_t
draw(uint32_t below)
{
	return (uint32_t)prng_below(&run.prng, below);
}

#define APPEND(text, ...) snprintf(text + strlen(text), TEXT_SIZE - strlen(text), __VA_ARGS__)

static void
ask(struct user *user, const char *commands, const char *expected)
{
	CHECK(pipe_write(user->pipe, (const uint8_t *)commands, (uint32_t)strlen(commands)) == strlen(commands));
	snprintf(user->expected, sizeof user->expected, "%s", expected);
	user->got = 0;
}

/* Returns whether the user has all its replies. */
static bool
is_answered(struct sim *sim, struct user *user)
{
	user->got += pipe_read(user->pipes, user->pipe, (uint8_t *)user->replies + user->got,
	    TEXT_SIZE - 1 - user->got);
	user->replies[user->got] = 0;
	if (strncmp(user->replies, user->expected, user->got) != 0)
		sim_fail(sim, "expected \"%s\", but got \"%s\"", user->expected, user->replies);
	return user->got == strlen(user->expected);
}

static uint32_t
count_keys(uint32_t database)
{
	uint32_t count = database == 0 && run.has_anchor;

	for (uint32_t key = 0; key < KEYS; key++)
		count += run.values[database][key] != 0;
	return count;
}

/* Runs a random command on the model. */
static void
add_command(char *commands, char *results, uint32_t *database)
{
	const uint32_t kind = draw(12), key = draw(KEYS);
	uint32_t *value = &run.values[*database][key];

	if (kind < 6) {
		APPEND(commands, "INCR k%u\n", key);
		APPEND(results, ":%u\r\n", ++*value);
	} else if (kind < 8) {
		APPEND(commands, kind == 6 ? "EXISTS k%u\n" : "DEL k%u\n", key);
		APPEND(results, ":%u\r\n", *value != 0);
		*value *= kind == 6;
	} else if (kind == 8) {
		APPEND(commands, "DBSIZE\n");
		APPEND(results, ":%u\r\n", count_keys(*database));
	} else if (kind < 11) {
		APPEND(commands, "SELECT %u\n", *database = draw(DATABASES));
		APPEND(results, "+OK\r\n");
	} else {
		const bool is_all = draw(4) == 0;

		APPEND(commands, is_all ? "FLUSHALL\n" : "FLUSHDB\n");
		APPEND(results, "+OK\r\n");
		memset(is_all ? run.values[0] : run.values[*database], 0,
		    is_all ? sizeof run.values : sizeof run.values[0]);
		run.has_anchor &= !is_all && *database != 0;
	}
}

static void
send_transaction(void)
{
	char commands[TEXT_SIZE] = "MULTI\n", results[TEXT_SIZE] = "", expected[TEXT_SIZE] = "+OK\r\n";
	const uint32_t count = draw(COMMANDS_MAX);
	uint32_t database = 0;

	for (uint32_t i = 0; i < count; i++)
		add_command(commands, results, &database);
	APPEND(commands, "SELECT 0\nSET anchor 1\nEXEC\n");
	for (uint32_t i = 0; i < count + 2; i++)
		APPEND(expected, "+QUEUED\r\n");
	APPEND(expected, "*%u\r\n%.1000s+OK\r\n+OK\r\n", count + 2, results);
	run.has_anchor = true;
	ask(&run.writer, commands, expected);
}

static void
connect_to(struct user *user, uint32_t worker)
{
	user->pipes = &run.workers.at[worker]->pipes;
	user->pipe = pipe_open(user->pipes, SERVICE_RESP, run.now);
}

static void
run_transactions(struct sim *sim)
{
	for (uint32_t sent = 0, steps = 0; sent <= TRANSACTIONS && !sim->failure[0]; steps++) {
		if (steps == STEPS_MAX)
			sim_fail(sim, "a transaction gets no answer");
		if (is_answered(sim, &run.writer)) {
			send_transaction();
			sent++;
			steps = 0;
		}
		if (is_answered(sim, &run.reader) && sent > 1)
			ask(&run.reader, "GET anchor\n", "$1\r\n1\r\n");
		sim->now_ns = run.now.mono_ns += 20 * NS_PER_US;
		run.now.wall_ms += draw(50) == 0;
		grace_advance(&run.workers.grace, run.now.mono_ns);
		workers_step(&run.workers, draw(WORKERS_MAX), run.now);
	}
}

bool
alone_run(struct sim *sim, uint64_t seed, uint32_t mutation, bool verbose)
{
	const struct store_config items = { .shard_count = WORKERS_MAX, .memory_bytes = 16ull << 20, .items_max = 16384,
		.secret = "secret of stores", .staged_max = 1024, .one_writer = true };
	struct serve_config serve = { .version = "simulated", .boot = 1, .mutation = mutation, .commit_delay = seed % 4,
		.connections_max = PIPES_MAX, .protocols[SERVICE_RESP] = &resp_stream_protocol };
	struct error error;

	sim_open(sim, seed, 0, &(struct cluster_config){ 0 });
	sim->verbose = verbose;
	mapping_set_one_slot(false);
	memset(&run, 0, sizeof run);
	run.prng.state = seed;
	run.now = (struct now){ .mono_ns = NS_PER_SEC, .wall_ms = serve.start_wall_ms = 1800000000000 };
	run.workers = (struct workers){ .store = store_create(&items, &error), .count = WORKERS_MAX,
		.prng = &run.prng };
	serve.relays = relays_create(WORKERS_MAX, PIPES_MAX);
	CHECK(run.workers.store && serve.relays);
	grace_enter(&run.workers.grace);
	workers_start(&run.workers, &serve);
	connect_to(&run.writer, draw(WORKERS_MAX));
	connect_to(&run.reader, 1 + draw(WORKERS_MAX - 1));
	run_transactions(sim);
	workers_stop(&run.workers);
	relays_destroy(serve.relays);
	store_destroy(run.workers.store);
	grace_enter(NULL);
	return !sim->failure[0];
}
