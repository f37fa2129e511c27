/*
 * rig.h - a store, a serve and packets in one process: what benchmarks of the worker's stages run on.
 *
 * Purpose: the daemon's own stages without threads and without a NIC; buffers are reused as a port's
 *   pool reuses them.
 * Threads: one for each rig. Memory: until the process ends.
 */
#ifndef BENCH_RIG_H
#define BENCH_RIG_H

#include <stdio.h>
#include <time.h>

#include <rte_cycles.h>
#include <rte_eal.h>

#include "base/check.h"
#include "bench/workload.h"
#include "serve/serve.h"
#include "store/arena.h"
#include "store/keymap_rte.h"
#include "store/reclaim.h"

enum {
	RIG_BUFFER_SIZE = 2048, RIG_BUFFER_HEADROOM = 128,
	RIG_RECEIVE_COUNT = 1024, /* as many as a port's pool keeps warm */
	RIG_BUFFER_COUNT = RIG_RECEIVE_COUNT + SPARE_MAX,
};

#define RIG_STEADY_ROUND_NS (20 * NS_PER_US)
#define RIG_OPTIONS_HELP \
	"--rte-hash: the table of a node with a card, instead of the compact one.\n" \
	"--steady: each round takes 20 us by the node's clock, so that timers do not change a count of instructions.\n"

struct rig {
	const char *name;
	const struct keymap_ops *table; /* for rig_start(); NULL: the compact one */
	struct counters counters;
	struct serve_config config;
	struct serve *serve;
	struct store *store;
	struct burst burst;
	struct pkt spares[SPARE_MAX];
	uint8_t (*buffers)[RIG_BUFFER_SIZE];
	uint32_t next_buffer;
};

static inline void
rig_fail(const char *text)
{
	fprintf(stderr, "benchmark: %s\n", text);
	exit(1);
}

static inline void
rig_now(struct now *now)
{
	struct timespec mono, wall;

	clock_gettime(CLOCK_MONOTONIC, &mono);
	clock_gettime(CLOCK_REALTIME, &wall);
	now->mono_ns = (uint64_t)mono.tv_sec * NS_PER_SEC + (uint64_t)mono.tv_nsec;
	now->wall_ms = (uint64_t)wall.tv_sec * MS_PER_SEC + (uint64_t)wall.tv_nsec / NS_PER_MS;
	now->stepped_ms = 0;
}

static double rig_ns_per_cycle;

/* As costly as the daemon's clock. */
static inline uint64_t
rig_clock(void)
{
	return (uint64_t)(int64_t)((double)(int64_t)rte_rdtsc() * rig_ns_per_cycle);
}

static inline struct pkt
rig_pkt(struct rig *rig)
{
	uint8_t *buffer = rig->buffers[rig->next_buffer++ % RIG_RECEIVE_COUNT];

	return (struct pkt){ .data = buffer + RIG_BUFFER_HEADROOM, .room = RIG_BUFFER_SIZE - RIG_BUFFER_HEADROOM };
}

/* Spare i has a buffer of its own: many are in use at once. */
static inline struct pkt
rig_spare(struct rig *rig, uint32_t i)
{
	return (struct pkt){ .data = rig->buffers[RIG_RECEIVE_COUNT + i] + RIG_BUFFER_HEADROOM,
		.room = RIG_BUFFER_SIZE - RIG_BUFFER_HEADROOM };
}

/* Fresh packets in the place of those that replies took. */
static inline void
rig_refill(struct rig *rig)
{
	for (uint32_t i = 0; i < rig->burst.spares.used; i++)
		rig->spares[i] = rig_spare(rig, i);
	rig->burst.spares.used = 0;
}

static inline void
rig_start_eal(const char *name, bool huge)
{
	char program[32];
	char *on_huge[] = { program, "-l0", "--no-pci", "--no-telemetry", "--in-memory", "--iova-mode=va", "--log-level=error" };
	char *plain[] = { program, "-l0", "--no-pci", "--no-telemetry", "--no-huge", "--no-shconf", "-m768", "--log-level=error" };

	snprintf(program, sizeof program, "%s", name);
	arena_use_huge_pages(ARENA_HUGE_ALL);
	if ((huge ? rte_eal_init(7, on_huge) : rte_eal_init(8, plain)) < 0)
		rig_fail("EAL does not start (with --huge: are there free huge pages?)");
}

static inline void
rig_start_burst(struct rig *rig)
{
	rig->buffers = aligned_alloc(4096, (size_t)RIG_BUFFER_COUNT * RIG_BUFFER_SIZE);
	rig->burst.requests = calloc(BURST_REQUESTS_MAX, sizeof *rig->burst.requests);
	rig->burst.responses = calloc(BURST_REQUESTS_MAX, sizeof *rig->burst.responses);
	rig->burst.replies = calloc(BURST_MAX + SPARE_MAX, sizeof *rig->burst.replies);
	CHECK(rig->buffers && rig->burst.requests && rig->burst.responses && rig->burst.replies);
	for (uint32_t i = 0; i < SPARE_MAX; i++)
		rig->spares[i] = rig_spare(rig, i);
	rig->burst.spares = (struct spares){ rig->spares, SPARE_MAX, 0 };
}

/* One shard with room for `keys` items. */
static inline struct store_config
rig_store_config(uint32_t keys, uint32_t value_len)
{
	return (struct store_config){ .shard_count = 1, .memory_bytes = 1ull << 30, .items_max = keys + keys / 8,
		.expected_item_size = WORKLOAD_KEY_LEN + value_len, .secret = "bench pipeline!" };
}

static inline struct store *
rig_start_store(const struct store_config *config)
{
	struct error error;
	struct store *store = reclaim_start(&error) == STATUS_OK ? store_create(config, &error) : NULL;

	if (!store)
		rig_fail(error.text);
	return store;
}

/* What rig->config says beyond a single node's needs is kept. */
static inline void
rig_start_serve(struct rig *rig, struct store *store)
{
	struct serve_config *config = &rig->config;
	struct error error;

	rig_start_burst(rig);
	rig_now(&rig->burst.now);
	config->worker_count = store_shard_count(store);
	config->counters = &rig->counters;
	config->all_counters[config->worker] = &rig->counters;
	config->native_port = 7411;
	config->epoch = config->boot = 1;
	memcpy(config->cookie_secret, "bench pipeline?", 16);
	config->version = "bench";
	rig_ns_per_cycle = (double)NS_PER_SEC / (double)rte_get_tsc_hz();
	config->read_clock = rig_clock;
	config->store = rig->store = store;
	config->start_wall_ms = rig->burst.now.wall_ms;
	rig->serve = serve_create(config, &error);
	if (!rig->serve)
		rig_fail(error.text);
}

/* All of the above for one worker, which is the calling thread. */
static inline void
rig_start(struct rig *rig, const char *name, bool huge, uint32_t keys, uint32_t value_len)
{
	struct store_config store = rig_store_config(keys, value_len);

	store.table = rig->table;
	rig_start_eal(name, huge);
	rig_start_serve(rig, rig_start_store(&store));
	reclaim_register();
}

#endif
