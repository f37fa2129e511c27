/*
 * bench_replication - the cost of a SET and of a GET, summed over all nodes of a replicated cluster.
 *
 * One thread sends single-operation frames of the native protocol to one node, in a closed loop with a fixed window. It
 * uses a kernel UDP socket and sleeps while it waits. That node leads all keys, so nothing is forwarded and the other
 * nodes only act as replicas. Each combination of operation and window is measured in turn.
 *
 * Two figures of every node are read before and after each turn: the TSC cycles of the rounds in which its workers and
 * control core found work, and the CPU time of its process, including kernel time and idle rounds. The cost of an
 * idle cluster is measured first in each turn and subtracted. Otherwise a slow client would be charged for more
 * heartbeats and leases than a fast one.
 *
 * The result is one line of JSON per operation and window on stdout.
 */
#include <getopt.h>

#include "bench/node_client.h"
#include "bench/report.h"
#include "bench/schedstat.h"

enum { KEYS = 4096, WINDOWS = 3, OPS = 2, NODES_MAX = 16, TURNS_MAX = 64 };

static const uint32_t windows[WINDOWS] = { 1, 16, 128 };
static const enum op ops[OPS] = { OP_SET, OP_GET };

enum figure { WORKERS, CORE, FIGURES };
static const char *const figure_names[FIGURES] = { "busy_cycles", "core_busy_cycles" };

/* Sums over all nodes. */
struct usage {
	double cycles, cpu_ns, at_ns;
};

struct outcome {
	struct node_load load;
	double cycles[TURNS_MAX], cpu_ns[TURNS_MAX]; /* per operation */
	uint32_t turns;
};

struct bench {
	uint32_t node_count, turns;
	double seconds;
	const char *op; /* measure only this operation; NULL for all */
	uint32_t window; /* measure only this window; 0 for all */
	struct usage idle; /* usage of the idle cluster per nanosecond */
	struct node_client nodes[NODES_MAX]; /* the first one receives the requests */
	long pids[NODES_MAX];
	uint32_t keys[KEYS];
	struct outcome outcomes[WINDOWS][OPS];
	struct prng prng;
};

static struct usage
read_usage(struct bench *b)
{
	struct usage sum = { .at_ns = (double)node_now_ns() };

	for (uint32_t i = 0; i < b->node_count; i++) {
		uint64_t figures[FIGURES];
		struct schedstat times;

		node_figures(&b->nodes[i], figure_names, FIGURES, figures);
		if (!schedstat_read(&times, b->pids[i], ""))
			node_fail("threads of a node", "the kernel has no scheduler statistics for them");
		sum.cycles += (double)(figures[WORKERS] + figures[CORE]);
		sum.cpu_ns += (double)times.run_ns;
	}
	return sum;
}

static struct usage
usage_since(struct bench *b, const struct usage *before)
{
	struct usage now = read_usage(b);

	return (struct usage){ now.cycles - before->cycles, now.cpu_ns - before->cpu_ns, now.at_ns - before->at_ns };
}

static void
measure_idle(struct bench *b)
{
	struct usage before = read_usage(b), usage;

	usleep((useconds_t)(b->seconds * 1e6));
	usage = usage_since(b, &before);
	b->idle = (struct usage){ usage.cycles / usage.at_ns, usage.cpu_ns / usage.at_ns, 1 };
}

static void
measure_turn(struct bench *b, struct outcome *outcome)
{
	uint64_t answered = outcome->load.answered;
	struct usage before = read_usage(b), usage;

	node_run(&b->nodes[0], &outcome->load, b->seconds);
	usage = usage_since(b, &before);
	answered = outcome->load.answered - answered;
	if (answered == 0)
		node_fail(op_name(outcome->load.op), "no request was answered");
	outcome->cycles[outcome->turns] = (usage.cycles - b->idle.cycles * usage.at_ns) / (double)answered;
	outcome->cpu_ns[outcome->turns++] = (usage.cpu_ns - b->idle.cpu_ns * usage.at_ns) / (double)answered;
}

static bool
is_selected(const struct bench *b, const struct outcome *outcome)
{
	return (!b->op || strcmp(b->op, op_name(outcome->load.op)) == 0) &&
	    (b->window == 0 || b->window == outcome->load.window);
}

static void
reset_outcomes(struct bench *b)
{
	memset(b->outcomes, 0, sizeof b->outcomes);
	for (uint32_t w = 0; w < WINDOWS; w++)
		for (int o = 0; o < OPS; o++) {
			struct node_load *load = &b->outcomes[w][o].load;

			*load = (struct node_load){
				.op = ops[o], .window = windows[w], .keys = b->keys, .key_count = KEYS, .prng = &b->prng
			};
			histogram_init(&load->times);
		}
}

static void
store_keys(struct bench *b)
{
	static struct node_ring ring;

	node_read_ring(&b->nodes[0], &ring);
	node_pick_keys(&ring, &b->nodes[0], b->keys, KEYS);
	for (uint32_t i = 0; i < KEYS; i++)
		node_set(&b->nodes[0], b->keys[i]);
}

static int
by_value(const void *a, const void *b)
{
	double x = *(const double *)a, y = *(const double *)b;

	return (x > y) - (x < y);
}

static double
median(double *values, uint32_t count)
{
	qsort(values, count, sizeof *values, by_value);
	return values[count / 2];
}

static void
print_report(struct outcome *o)
{
	printf("{\"bench\":\"copies\",\"op\":\"%s\",\"window\":%u,\"answered\":%lu,\"lost\":%lu,\"ops_per_s\":%.0f,"
	    "\"busy_cycles\":%.0f,\"cpu_ns\":%.0f,",
	    op_name(o->load.op), o->load.window, o->load.answered, o->load.lost,
	    (double)o->load.answered / o->load.seconds, median(o->cycles, o->turns), median(o->cpu_ns, o->turns));
	report_latencies(&o->load.times);
	printf("}\n");
}

static void
add_node(struct bench *b, char *text)
{
	char *pid = strchr(text, ',');

	if (!pid || b->node_count == NODES_MAX)
		node_fail(text, "not IP,PID, or too many nodes");
	*pid++ = '\0';
	node_open(&b->nodes[b->node_count], text, 7411, prng_next(&b->prng) | 1);
	b->nodes[b->node_count].sleeps = true;
	b->pids[b->node_count++] = atol(pid);
}

static void
parse_options(struct bench *b, int argc, char **argv)
{
	static const struct option longs[] = { { "seconds", 1, 0, 't' }, { "turns", 1, 0, 'n' }, { "op", 1, 0, 'o' },
		{ "window", 1, 0, 'w' }, { 0 } };
	bool wrong = false;

	for (int letter; (letter = getopt_long(argc, argv, "", longs, NULL)) != -1;) {
		switch (letter) {
		case 't': b->seconds = atof(optarg); break;
		case 'n': b->turns = (uint32_t)atoi(optarg); break;
		case 'o': b->op = optarg; break;
		case 'w': b->window = (uint32_t)atoi(optarg); break;
		default: wrong = true; break;
		}
	}
	for (; optind < argc; optind++)
		add_node(b, argv[optind]);
	if (wrong || b->node_count == 0 || b->seconds <= 0 || b->turns == 0 || b->turns > TURNS_MAX) {
		fputs("usage: bench_replication [--seconds S] [--turns N] [--op get|set] "
		    "[--window 1|16|128] IP,PID...\n"
		    "List all nodes of the cluster. The first one receives the requests.\n", stderr);
		exit(2);
	}
}

int
main(int argc, char **argv)
{
	static struct bench bench = { .seconds = 0.5, .turns = 3 };
	struct bench *b = &bench;

	b->prng.state = node_now_ns();
	parse_options(b, argc, argv);
	store_keys(b);
	for (uint32_t t = 0; t <= b->turns; t++) {
		if (t <= 1) /* turn 0 is a warm-up, so discard its results */
			reset_outcomes(b);
		measure_idle(b);
		for (uint32_t w = 0; w < WINDOWS; w++)
			for (int o = 0; o < OPS; o++)
				if (is_selected(b, &b->outcomes[w][o]))
					measure_turn(b, &b->outcomes[w][o]);
	}
	for (uint32_t w = 0; w < WINDOWS; w++)
		for (int o = 0; o < OPS; o++)
			if (is_selected(b, &b->outcomes[w][o]))
				print_report(&b->outcomes[w][o]);
	return 0;
}
