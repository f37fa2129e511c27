#include "slipringd/config/limits.h"

#include "replication/types.h"

/* Memory that the process uses in addition to `memory`, in MiB. `bench/run footprint` measures it. */
enum {
	IDLE_MIB = 24,         /* an idle node */
	IDLE_CLUSTER_MIB = 8,  /* more for an idle node of a cluster */
	CARD_MIB = 24,         /* packet buffers of each worker with a card */
	LOAD_MIB = 16,         /* more for each worker under load */
	LOAD_CLUSTER_MIB = 32, /* more for each worker of a cluster under load */
	/* Pools and rings stay as large as their peaks. `make endurance` measures their sum in a cluster. */
	PEAKS_CLUSTER_MIB = 32, PEAKS_WORKER_MIB = 16,
	SLACK_PART = 8,        /* divisor of `memory`: freed pages that are not yet given back */
	BACKLOG_PART = 64, BACKLOG_MIB_MAX = 2048, /* the keys that an absent owner has missed */
	TCP_MIB = 16,          /* the least that the default of tcp.memory is lowered to */
	STEP_PART = 4, STEP_MIB = 64, STEP_MIB_MAX = 2048, /* the default of resp.step_memory */
	STEP_MIB_MIN = 32,     /* the least that it is lowered to */
	OVERHEAD_MIB = 8, OVERHEAD_PART = 32, /* of the above, for the buffers and entries of large writes */
	HUGE_HEAP_MIB = 384,   /* a worker's sparse tables on huge pages */
	HUGE_ALL_MIB = 1024,   /* with a smaller budget per worker, those tables are too large a share of it */
	HUGE_ITEMS_MIB = 128,  /* with a smaller budget, partly used huge pages are too large a share of it */
};

static uint64_t
mib(uint64_t bytes)
{
	return bytes >> 20;
}

static uint64_t
clamp(uint64_t value, uint64_t least, uint64_t most)
{
	return value < least ? least : value > most ? most : value;
}

static uint64_t
idle_mib(const struct config *config)
{
	return IDLE_MIB + (config->cluster_enabled ? IDLE_CLUSTER_MIB : 0);
}

static uint64_t
peaks_mib(const struct config *config)
{
	return (config->cluster_enabled ? PEAKS_CLUSTER_MIB : 0) + (uint64_t)config->workers * PEAKS_WORKER_MIB;
}

/* The overhead of a node under load that does not depend on the budget. */
static uint64_t
fixed_mib(const struct config *config)
{
	uint64_t worker_mib = LOAD_MIB + TCP_MIB;

	if (config->cluster_enabled)
		worker_mib += LOAD_CLUSTER_MIB;
	if (config_has_card(config))
		worker_mib += CARD_MIB;
	return idle_mib(config) + config->workers * worker_mib + peaks_mib(config);
}

static uint64_t
backlog_mib(uint64_t budget_mib)
{
	const uint64_t wanted_mib = clamp(budget_mib / BACKLOG_PART, mib(REPL_BACKLOG_BYTES), BACKLOG_MIB_MAX);

	return 1ull << (63 - __builtin_clzll(wanted_mib));
}

uint32_t
limits_backlog_bytes(const struct config *config)
{
	return (uint32_t)(backlog_mib(mib(config->memory)) << 20);
}

/* The overhead that grows with the budget. The smallest backlog counts as a part of a cluster node's load. */
static uint64_t
growing_mib(const struct config *config, uint64_t budget_mib)
{
	return budget_mib / SLACK_PART + (config->cluster_enabled ? backlog_mib(budget_mib) - backlog_mib(0) : 0);
}

/* The total overhead of a node under load, in addition to the budget. */
static uint64_t
loaded_mib(const struct config *config)
{
	return fixed_mib(config) + growing_mib(config, mib(config->memory));
}

/* The memory left under the limit once `used_mib` are in use. */
static uint64_t
spare_mib(const struct cgroup_limits *limits, uint64_t used_mib)
{
	return mib(limits->memory_bytes) > used_mib ? mib(limits->memory_bytes) - used_mib : 0;
}

uint64_t
limits_ram_bytes(const struct cgroup_limits *limits, uint64_t machine_bytes)
{
	return limits->memory_bytes && limits->memory_bytes < machine_bytes ? limits->memory_bytes : machine_bytes;
}

/* The largest budget that leaves room for `rest_mib` and for its own overhead, or the smallest that is allowed. */
static uint64_t
fitting_bytes(const struct cgroup_limits *limits, const struct config *config, uint64_t rest_mib)
{
	const struct key *key = &config_schema(0).keys[CONFIG_memory];
	uint64_t left_mib = spare_mib(limits, rest_mib), budget_mib = left_mib * SLACK_PART / (SLACK_PART + 1);

	left_mib -= growing_mib(config, budget_mib) - budget_mib / SLACK_PART;
	budget_mib = left_mib * SLACK_PART / (SLACK_PART + 1);
	return clamp(budget_mib << 20, key->min, key->max);
}

/* A long command or a script can take the smallest step's memory. A node that is smaller still holds no such values. */
static uint64_t
step_room_mib(const struct cgroup_limits *limits)
{
	return clamp(mib(limits->memory_bytes) / SLACK_PART, 0, STEP_MIB_MIN);
}

static void
lower_defaults(const struct cgroup_limits *limits, struct config *config, bool loads_earlier_data)
{
	const bool is_default = config->origins[CONFIG_memory].source == SOURCE_DEFAULT;
	const uint64_t step_mib = is_default && !loads_earlier_data ? step_room_mib(limits) : 0;
	const uint64_t rest_mib = fixed_mib(config) + step_mib - (loads_earlier_data ? peaks_mib(config) : 0);

	if (is_default)
		config->memory = clamp(fitting_bytes(limits, config, rest_mib), 0, config->memory);
	if (config->origins[CONFIG_tcp_memory].source == SOURCE_DEFAULT) {
		const uint64_t used_mib = mib(config->memory) + loaded_mib(config) + step_mib;
		uint64_t extra_mib = spare_mib(limits, used_mib) / config->workers;
		uint64_t bytes = (TCP_MIB + extra_mib) << 20;

		if (bytes < config->tcp_memory && bytes >= config->tcp_out_of_order)
			config->tcp_memory = bytes;
	}
}

/* Names the key, the limit and the remedies. */
static void
report_memory(const struct cgroup_limits *limits, const struct config *config, bool warning, struct problems *problems)
{
	const struct schema schema = config_schema(0);
	unsigned long long fitting_mib = mib(fitting_bytes(limits, config, fixed_mib(config) + step_room_mib(limits)));
	unsigned long long budget_mib = mib(config->memory), rest_mib = loaded_mib(config);
	char place[PLACE_SIZE] = "", other[48] = "";

	if (config->origins[CONFIG_memory].source != SOURCE_DEFAULT)
		config_place(config, &schema, CONFIG_memory, place, sizeof place);
	if (fitting_mib + growing_mib(config, fitting_mib) + fixed_mib(config) <= mib(limits->memory_bytes))
		snprintf(other, sizeof other, ", or set memory to %lluM", fitting_mib);
	problems_add(problems, warning, "%s%smemory: %lluM %s the limit of %lluM that the container or cgroup sets, "
	    "because the rest of the process takes about %lluM under load; raise the limit to %lluM%s",
	    place, *place ? ": " : "", budget_mib, warning ? "may not fit into" : "does not fit into",
	    (unsigned long long)mib(limits->memory_bytes), rest_mib, budget_mib + rest_mib, other);
}

void
limits_fit(const struct cgroup_limits *limits, struct config *config, bool loads_earlier_data,
    struct problems *problems)
{
	if (!limits->memory_bytes || config->cluster_witness)
		return;
	lower_defaults(limits, config, loads_earlier_data);
	if (mib(config->memory) + idle_mib(config) > mib(limits->memory_bytes))
		report_memory(limits, config, false, problems);
}

void
limits_warn(const struct cgroup_limits *limits, const struct config *config, struct problems *problems)
{
	double cpus = (double)limits->cpu_millis / 1000;

	if (limits->memory_bytes && mib(config->memory) + loaded_mib(config) > mib(limits->memory_bytes))
		report_memory(limits, config, true, problems);
	if (limits->cpu_millis && config->cluster_enabled)
		problems_add(problems, true, "the container or cgroup has a CPU quota of %g: when it is used up, the "
		    "kernel may stop the node for as long as a lease, and its peers then take over its keys; remove "
		    "the CPU limit, and reserve CPUs with a request or a cpuset instead", cpus);
	else if (limits->cpu_millis && cpus < config->workers)
		problems_add(problems, true, "workers: %u, but the container or cgroup has a CPU quota of %g, so the "
		    "kernel will stall requests under load; raise the CPU limit to %u%s", config->workers, cpus,
		    config->workers, cpus >= 1 ? ", or use fewer workers" : "");
}

/*
 * The allocator may round a script's objects up by a quarter. Long commands take half as much as the step, or as much
 * as the longest of them, and one more comes on top (base/long_text.h). The longest has the step's size, up to 64 MiB.
 */
uint64_t
limits_step_memory(const struct cgroup_limits *limits, const struct config *config)
{
	const uint64_t wanted_mib = clamp(mib(config->memory) / STEP_PART, STEP_MIB, STEP_MIB_MAX);
	const uint64_t tcp_mib = mib(config->tcp_memory) > TCP_MIB ? mib(config->tcp_memory) - TCP_MIB : 0;
	const uint64_t left_mib =
	    spare_mib(limits, mib(config->memory) + loaded_mib(config) + config->workers * tcp_mib);
	const uint64_t text_mib = mib(LONG_TEXT_MAX);
	const uint64_t fitting_mib = left_mib * 4 / 13 < text_mib ? left_mib * 4 / 13 :
	    clamp((left_mib - 2 * text_mib) * 4 / 5, 0, (left_mib - text_mib) * 4 / 7);

	if (config->resp_step_memory != 0)
		return config->resp_step_memory;
	return (limits->memory_bytes ? clamp(fitting_mib, STEP_MIB_MIN, wanted_mib) : wanted_mib) << 20;
}

/* Long commands and steps count on what the limit leaves too, so large writes get only a part of that. */
uint64_t
limits_write_overhead(const struct cgroup_limits *limits, const struct config *config)
{
	const uint64_t left_mib = spare_mib(limits, mib(config->memory) + loaded_mib(config));

	return limits->memory_bytes ? (OVERHEAD_MIB + mib(config->memory) / OVERHEAD_PART + left_mib / 4) << 20 : 0;
}

/*
 * A socket node under a limit has no huge pages at all: khugepaged fills the holes that evicted items leave in them,
 * and the budget does not count those. A node with a card that asks for the compact table is treated likewise.
 */
enum arena_huge
limits_huge_pages(const struct cgroup_limits *limits, const struct config *config)
{
	if (!config_has_card(config) || config->table == TABLE_COMPACT)
		return !limits->memory_bytes && mib(config->memory) >= HUGE_ITEMS_MIB ? ARENA_HUGE_ITEMS :
		    ARENA_HUGE_NOTHING;
	if (limits->memory_bytes && spare_mib(limits, mib(config->memory)) < (uint64_t)config->workers * HUGE_HEAP_MIB)
		return ARENA_HUGE_NOTHING;
	return mib(config->memory) >= (uint64_t)config->workers * HUGE_ALL_MIB ? ARENA_HUGE_ALL : ARENA_HUGE_ITEMS;
}
