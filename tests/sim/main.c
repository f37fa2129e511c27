/* sim: run one seed, many, the mutations, or the measured promises. */
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <sys/wait.h>

#include "base/mutation.h"
#include "ring/mapping.h"
#include "seal/seal.h"
#include "tests/sim/sim.h"
#include "tests/support/measure.h"

static struct sim sim;

typedef bool simulation(struct sim *, uint64_t seed, uint32_t mutation, bool verbose);

/* The kinds of runs that a seed can have. The name is the mode on the command line, and KIND for make. */
static const struct kind {
	const char *name;
	simulation *run;
} kinds[] = {
	{ "copies", swarm_copies }, { "witness", swarm_witness },
	{ "traffic", swarm_traffic }, { "streams", swarm_streams },
	{ "replicas", swarm_replicas }, { "stalls", promise_run },
	{ "versions", versions_run }, { "power", power_run },
	{ "volumes", volumes_run }, { "transactions", promise_run_transactions },
	{ "pubsub", promise_run_pubsub }, { "queues", promise_run_queues },
	{ "databases", promise_run_databases }, { "sentinel", promise_run_sentinel },
	{ "collections", promise_run_collections }, { "steps", promise_run_steps },
	{ "groups", promise_run_groups }, { "feeds", promise_run_feeds },
	{ "strings", promise_run_strings }, { "dates", promise_run_dates },
	{ "patches", promise_run_patches }, { "crowd", power_run_crowd }, { "policies", power_run_policies },
	{ "reads", promise_run_reads }, { "pipelines", promise_run_pipelines }, { "restarts", restarts_run },
	{ "defaults", defaults_run }, { "floor", floor_run }, { "membership", swarm_run },
	{ "alone", alone_run },
};

enum { KINDS = sizeof kinds / sizeof *kinds };

/* The k-th of many: most have members alone, some copies, some stores and operations on top, a few connections as well. */
static simulation *
mixed(uint64_t k)
{
	if (k % 20 == 11)
		return swarm_replicas;
	if (k % 15 == 2)
		return promise_run;
	if (k % 8 == 7)
		return k % 40 == 39 ? swarm_streams : swarm_traffic;
	return k % 24 == 19 ? swarm_witness : k % 8 == 3 ? swarm_copies : swarm_run;
}

static const char *
kind_of(simulation *run)
{
	for (size_t i = 0; i < KINDS; i++)
		if (kinds[i].run == run)
			return kinds[i].name;
	return "membership";
}

/* A quarter of the seeds have all keys in one slot, unless WRITERS is `one` or `all`. That table has no versions. */
static bool
run_seed(simulation *run, uint64_t seed, uint32_t mutation, bool verbose)
{
	const char *writers = getenv("WRITERS");
	const bool has_one_slot = writers ? strcmp(writers, "one") == 0 : prng_first(seed ^ 0x736c6f74) % 4 == 0;

	mapping_set_one_slot((has_one_slot && run != versions_run) || run == promise_run_sentinel);
	if (verbose && mapping_has_one_slot())
		printf("all keys have one slot\n");
	return run(&sim, seed, mutation, verbose);
}

/* What a node believed at the end. */
static void
node_print(uint16_t node)
{
	const struct sim_node *n = &sim.nodes[node];
	const struct authority *authority = &n->cluster.authority;
	const struct ring_topology *ring = &authority->committed.ring;

	printf("n%u %s, floor %" PRIu64, node + 1u, n->up ? n->paused ? "paused" : "up" : "down", n->floor);
	if (n->up) {
		printf(", epoch %" PRIu64 " digest %016" PRIx64 ", health %u, votes on %" PRIu64 ", phase %d, voters:", ring->epoch,
		    authority->committed.digest, n->cluster.health, authority->instance, authority->phase);
		for (uint16_t i = 0; i < ring->count; i++) {
			const struct member *member = members_find(&n->cluster.members, ring->members[i].id);

			printf(" n%u:%u%s", sim_find(&sim, ring->members[i].id) + 1u, ring->members[i].state,
			    member && member->record.boot == authority->committed.boots[i] ? "" : "(former)");
		}
	}
	if (n->up)
		printf("; differs %.3f changed %.3f retry %.3f now %.3f", (double)authority->differs_ns / 1e9,
		    (double)authority->changed_ns / 1e9, (double)authority->retry_ns / 1e9, (double)n->cluster.now_ns / 1e9);
	printf("\n");
}

static int
run_one(uint64_t seed, bool verbose, uint32_t mutation, simulation *run)
{
	bool good = run_seed(run, seed, mutation, verbose);

	printf("seed %" PRIu64 ": %s, %u nodes, %.1f simulated s, %" PRIu64 " packets, %zu epochs, trace %016" PRIx64 "\n", seed,
	    good ? "ok" : sim.failure, sim.node_count, (double)sim.now_ns / 1e9, sim.delivered, sim.epoch_count, sim.trace);
	for (uint16_t i = 0; verbose && i < sim.node_count; i++)
		node_print(i);
	sim_close(&sim);
	return good ? 0 : 1;
}

/* `count` seeds from `first` on, or as many as fit `limit` seconds; `run` NULL: mixed. Counts failures. */
static int
run_many(uint64_t first, uint64_t count, double limit, simulation *run, uint32_t mutation)
{
	double begin = now_seconds(), simulated = 0, took;
	uint64_t done = 0, failed = 0;

	for (; done < count && (limit <= 0 || now_seconds() < begin + limit); done++) {
		uint64_t seed = first + done;
		simulation *one = run ? run : mixed(done);
		bool good = run_seed(one, seed, mutation, false);

		simulated += (double)sim.now_ns / 1e9;
		if (!good) {
			printf("  FAIL  seed %" PRIu64 ": %s\n        replay: make sim KIND=%s SEED=%" PRIu64 "\n", seed, sim.failure, kind_of(one), seed);
			failed++;
		}
		sim_close(&sim);
		if (done % 1000 == 999 && done + 1 < count)
			printf("  %" PRIu64 " seeds so far, %" PRIu64 " failed\n", done + 1, failed);
	}
	took = now_seconds() - begin;
	printf("%" PRIu64 " seeds from %" PRIu64 ", %" PRIu64 " failed; %.0f simulated s in %.1f s: %.0f times real time\n", done,
	    first, failed, simulated, took, simulated / took);
	if (site_warm_restarts() > 0)
		printf("  %" PRIu64 " warm restarts\n", site_warm_restarts());
	return failed > 0;
}

/* The same seed twice gives the same trace, another one another; so with connections. */
static int
run_twice(uint64_t seed)
{
	bool good = true;

	for (int clients = 0; clients < 2; clients++) {
		uint64_t trace[3];

		for (int i = 0; i < 3; i++) {
			(clients ? swarm_streams : swarm_run)(&sim, seed + (i == 2), MUTATION_NONE, false);
			trace[i] = sim.trace;
			sim_close(&sim);
		}
		printf("seed %" PRIu64 " twice%s: %016" PRIx64 " %016" PRIx64 ", next seed: %016" PRIx64 "\n", seed,
		    clients ? " with connections" : "", trace[0], trace[1], trace[2]);
		good &= trace[0] == trace[1] && trace[0] != trace[2];
	}
	return !good;
}

static const char *const mutation_texts[] = { "none",
#define MUTATION(suffix, text) #suffix ": " text,
#include "base/mutation.def"
#undef MUTATION
};

enum { COPIES_TRIES = 12, STALLS_TRIES = 16, POWER_TRIES = 20 /* in each round */ };

static bool
seed_shows(simulation *run, uint64_t seed, uint32_t mutation)
{
	alarm(300); /* one that never ends is found as well */
	if (!run_seed(run, seed, mutation, false)) {
		printf("      KIND=%s SEED=%" PRIu64 ": %s\n", kind_of(run), seed, sim.failure);
		return true;
	}
	alarm(0);
	sim_close(&sim);
	mapping_set_one_slot(false); /* for the drills */
	return false;
}

static bool
drill_shows(uint64_t seed, const char *failure)
{
	printf("      drill with seed %" PRIu64 ": %s\n", seed, failure);
	return true;
}

/* A little of everything in each round, as most bugs show at once in one kind of run and never in the others. */
static bool
shows(uint32_t mutation, uint64_t first, uint64_t tries)
{
	enum { ROUNDS = 8 }; /* in some drills it matters who is first to propose */
	char failure[SIM_TEXT_MAX];

	for (uint64_t round = 0; round < ROUNDS; round++) {
		uint64_t seed = first + round;

		if (!drills_run(seed, mutation, failure, sizeof failure) ||
		    (round < 2 && !(drills_replication_run(seed, mutation, failure, sizeof failure) && drills_witness_run(seed, mutation, failure, sizeof failure))) ||
		    !in_sync_run(seed, mutation, failure, sizeof failure))
			return drill_shows(seed, failure);
		for (uint64_t k = 0; k < STALLS_TRIES; k++)
			if (seed_shows(promise_run, first + round * STALLS_TRIES + k, mutation) ||
			    seed_shows(promise_run_transactions, first + round * STALLS_TRIES + k, mutation) ||
			    seed_shows(promise_run_pubsub, first + round * STALLS_TRIES + k, mutation) ||
			    seed_shows(promise_run_sentinel, first + round * STALLS_TRIES + k, mutation) ||
			    seed_shows(promise_run_reads, first + round * STALLS_TRIES + k, mutation) ||
			    seed_shows(promise_run_pipelines, first + round * STALLS_TRIES + k, mutation) ||
			    seed_shows(promise_run_steps, first + round * STALLS_TRIES + k, mutation) ||
			    seed_shows(promise_run_groups, first + round * STALLS_TRIES + k, mutation) ||
			    seed_shows(promise_run_queues, first + round * STALLS_TRIES + k, mutation) ||
			    seed_shows(promise_run_collections, first + round * STALLS_TRIES + k, mutation) ||
			    seed_shows(promise_run_patches, first + round * STALLS_TRIES + k, mutation) ||
			    seed_shows(promise_run_databases, first + round * STALLS_TRIES + k, mutation))
				return true;
		if (!mistakes_run(seed, mutation, failure, sizeof failure) ||
		    !drills_power_run(seed, mutation, failure, sizeof failure))
			return drill_shows(seed, failure);
		for (uint64_t k = 0; k < POWER_TRIES; k++)
			if (seed_shows(power_run, first + round * POWER_TRIES + k, mutation) ||
			    seed_shows(restarts_run, first + round * POWER_TRIES + k, mutation) ||
			    seed_shows(volumes_run, first + round * POWER_TRIES + k, mutation))
				return true;
		for (uint64_t k = round * tries / ROUNDS; k < (round + 1) * tries / ROUNDS; k++)
			if (seed_shows(mixed(k), first + k, mutation))
				return true;
		for (uint64_t k = round; k < COPIES_TRIES; k += ROUNDS)
			if (seed_shows(swarm_replicas, first + k, mutation))
				return true;
	}
	return false;
}

/* Looks for one bug with up to `tries` seeds, in a process of its own: a broken CHECK finds it too. */
static bool
mutant_found(uint32_t mutation, uint64_t first, uint64_t tries)
{
	pid_t child;
	int status = 0;

	fflush(stdout);
	child = fork();
	if (child == 0)
		exit(shows(mutation, first, tries));
	if (child < 0 || waitpid(child, &status, 0) != child)
		return false;
	if (WIFSIGNALED(status))
		printf("      stopped by signal %d (a CHECK)\n", WTERMSIG(status));
	return WIFSIGNALED(status) || WEXITSTATUS(status) == 1;
}

/* Every deliberate bug; fails when one does not show. */
static int
run_mutants(uint64_t first, uint64_t tries, int only)
{
	int found = 0, total = 0;

	if (!only && mutant_found(MUTATION_NONE, first, tries)) {
		printf("  FAIL  this fails without a deliberate bug, so every bug would seem to be found\n");
		return 1;
	}
	for (int m = MUTATION_NONE + 1; m < MUTATION_COUNT; m++) {
		bool shown;

		if (only && m != only)
			continue;
		shown = mutant_found((uint32_t)m, first, tries);
		total++;
		found += shown;
		printf("  %s %2d %s\n", shown ? "found" : "MISS ", m, mutation_texts[m]);
	}
	printf("%d of %d deliberate bugs found, %.0f %%\n", found, total, 100.0 * found / total);
	return found < total;
}

static int
run_drills(const char *what, bool (*run)(uint64_t seed, uint32_t mutation, char *failure, size_t size), uint64_t first, uint64_t count,
    uint32_t mutation)
{
	char failure[SIM_TEXT_MAX];
	bool good = true;

	for (uint64_t k = 0; k < count && good; k++) {
		good = run(first + k, mutation, failure, sizeof failure);
		printf("  %s  %s, seed %" PRIu64 " %s\n", good ? "ok  " : "FAIL", what, first + k, good ? "" : failure);
	}
	return !good;
}

/* Increments of one number while leaders die. */
static int
run_counts(uint64_t first, uint64_t count, uint32_t mutation, bool verbose)
{
	char failure[SIM_TEXT_MAX];
	uint64_t failed = 0;

	for (uint64_t k = 0; k < count; k++) {
		if (!counts_run(first + k, mutation, verbose, failure, sizeof failure)) {
			printf("  FAIL  seed %" PRIu64 ": %s\n", first + k, failure);
			failed++;
		}
		if (k % 1000 == 999)
			printf("  %" PRIu64 " seeds so far, %" PRIu64 " failed\n", k + 1, failed);
	}
	printf("%" PRIu64 " seeds from %" PRIu64 ", %" PRIu64 " failed\n", count, first, failed);
	return failed > 0;
}

int
main(int argc, char **argv)
{
	const char *mode = argc > 1 ? argv[1] : "";
	uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 0) : (uint64_t)time(NULL);
	uint64_t count = argc > 3 ? strtoull(argv[3], NULL, 0) : 100, rounds = argc > 3 ? count : 1;
	uint32_t mutation = argc > 4 ? (uint32_t)atoi(argv[4]) : MUTATION_NONE;
	bool verbose = argc > 3 && strcmp(argv[3], "-v") == 0;

	setvbuf(stdout, NULL, _IOLBF, 0);
	mallopt(M_MMAP_THRESHOLD, 1 << 20); /* else nodes that restart clear megabytes that they never use: twice the time */
	if (!seal_start())
		return 1;
	aead_start();
	if (strcmp(mode, "seed") == 0)
		return run_one(seed, verbose, mutation, swarm_run);
	for (size_t i = 0; i < KINDS; i++)
		if (strcmp(mode, kinds[i].name) == 0)
			return verbose ? run_one(seed, true, mutation, kinds[i].run) :
			    run_many(seed, count, 0, kinds[i].run, mutation);
	if (strcmp(mode, "many") == 0)
		return run_many(seed, count, 0, swarm_run, mutation);
	if (strcmp(mode, "for") == 0)
		return run_many(seed, UINT64_MAX, (double)count, NULL, MUTATION_NONE);
	if (strcmp(mode, "scale") == 0)
		return scale_run(seed, (uint16_t)(argc > 3 ? count : 1000));
	if (strcmp(mode, "twice") == 0)
		return run_twice(seed);
	if (strcmp(mode, "promises") == 0)
		return scenarios_run(seed, argc <= 3 || strcmp(argv[3], "long") != 0) > 0;
	if (strcmp(mode, "drills") == 0)
		return run_drills("drills", drills_run, seed, rounds, mutation) ||
		    run_drills("drills with copies", drills_replication_run, seed, rounds, mutation) ||
		    run_drills("drills with a witness", drills_witness_run, seed, rounds, mutation);
	if (strcmp(mode, "counts") == 0)
		return run_counts(seed, verbose ? 1 : count, mutation, verbose);
	if (strcmp(mode, "mistakes") == 0)
		return run_drills("mistakes that others made", mistakes_run, seed, rounds, mutation);
	if (strcmp(mode, "in-sync") == 0)
		return run_drills("scenarios for the in-sync set", in_sync_run, seed, rounds, mutation);
	if (strcmp(mode, "copies-drills") == 0)
		return run_drills("drills with copies", drills_replication_run, seed, rounds, mutation);
	if (strcmp(mode, "witness-drills") == 0)
		return run_drills("drills with a witness", drills_witness_run, seed, rounds, mutation);
	if (strcmp(mode, "power-drills") == 0)
		return run_drills("scenarios with disks", drills_power_run, seed, rounds, mutation);
	if (strcmp(mode, "mutants") == 0)
		return run_mutants(seed, count, (int)mutation);
	fprintf(stderr, "sim KIND FIRST COUNT [BUG] | KIND N -v [BUG] | seed N [-v [BUG]] | many FIRST COUNT [BUG] |\n"
	    "    DRILLS FIRST [COUNT [BUG]] | for FIRST SECONDS | twice N | promises N [long] | scale N [NODES] |\n"
	    "    mutants FIRST TRIES [BUG]\n"
	    "KIND: membership, copies, witness, traffic, streams, replicas, stalls, versions, power, volumes, transactions,\n"
	    "      pubsub, queues, feeds, databases, collections, steps, groups, strings, dates, patches, crowd,\n"
	    "      policies, sentinel, reads, pipelines, restarts, defaults, floor\n"
	    "      or counts\n"
	    "DRILLS: drills, copies-drills, witness-drills, power-drills, mistakes or in-sync\n"
	    "BUG: the number of a deliberate bug in lib/base/mutation.def, from 1\n");
	return 2;
}
