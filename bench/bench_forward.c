/*
 * bench_forward - a GET at a node that owns the key, and at one that has to ask the owner.
 *
 * How: one thread with a kernel UDP socket, which spins on it or sleeps (--client), speaks the native protocol to one
 *   node of a cluster only, with a closed window of single-GET frames. Keys are picked by the node's own
 *   topology: those it owns ("direct") and those of one other node ("forwarded"). The two take
 *   turns, so that whatever slows the machine slows both. Around every turn the counters of both
 *   nodes are read: TSC cycles of rounds of their workers and control cores that found work; and, where their
 *   processes are given (--pids), what their threads had from the scheduler (bench/schedstat.h).
 * Every value is compared. A request unanswered for 200 ms is lost, and reported as such.
 * One line of JSON a mode and window on stdout.
 */
#include <getopt.h>

#include "bench/node_client.h"
#include "bench/report.h"
#include "bench/schedstat.h"

enum { KEYS = 4096, WINDOWS = 3, MODES = 2, TURNS_MAX = 64 };

static const uint32_t windows[WINDOWS] = { 1, 16, 128 };
static const char *const modes[MODES] = { "direct", "forwarded" };

enum figure { WORKERS, CORE, ANSWERED, FIGURES };
static const char *const figure_names[FIGURES] = { "busy_cycles", "core_busy_cycles", "forward_answered" };

/* Whose time on a CPU, and before it, is told: two nodes' threads and the client. */
enum who { ASKED_WORKER, ASKED_CORE, OWNER_CORE, OWNER_WORKER, CLIENT, WHO };
static const char *const who_names[WHO] = { "asked_worker", "asked_core", "owner_core", "owner_worker", "client" };

struct outcome {
	struct node_load load;
	struct schedstat had[WHO];
	double cycles[TURNS_MAX], asked[TURNS_MAX], owner[TURNS_MAX], core[TURNS_MAX];
	uint32_t turns;
};

struct bench {
	const char *server, *other;
	uint16_t port;
	double seconds;
	bool sleeps; /* the client */
	long asked_pid, owner_pid; /* 0: not given */
	struct node_client asked, owner;
	uint32_t keys[MODES][KEYS];
	struct outcome outcomes[WINDOWS][MODES];
	struct prng prng;
};

static void
prepare(struct bench *b)
{
	static struct node_ring ring;
	struct node_client *owners[MODES] = { &b->asked, &b->owner };

	node_read_ring(&b->asked, &ring);
	for (int mode = 0; mode < MODES; mode++) {
		node_pick_keys(&ring, owners[mode], b->keys[mode], KEYS);
		for (uint32_t i = 0; i < KEYS; i++)
			node_set(owners[mode], b->keys[mode][i]);
	}
}

/* Nothing was measured yet. */
static void
begin(struct bench *b)
{
	memset(b->outcomes, 0, sizeof b->outcomes);
	for (uint32_t w = 0; w < WINDOWS; w++)
		for (int mode = 0; mode < MODES; mode++) {
			struct node_load *load = &b->outcomes[w][mode].load;

			*load = (struct node_load){ .op = OP_GET, .window = windows[w], .keys = b->keys[mode], .key_count = KEYS, .prng = &b->prng };
			histogram_init(&load->times);
		}
}

static void
read_threads(const struct bench *b, struct schedstat had[WHO])
{
	const struct { long pid; const char *name; } threads[WHO] = { [ASKED_WORKER] = { b->asked_pid, "rte-worker" },
		[ASKED_CORE] = { b->asked_pid, "core" }, [OWNER_CORE] = { b->owner_pid, "core" },
		[OWNER_WORKER] = { b->owner_pid, "rte-worker" }, [CLIENT] = { getpid(), "" } };

	for (int i = 0; i < WHO && b->asked_pid; i++)
		if (!schedstat_read(&had[i], threads[i].pid, threads[i].name) && i != ASKED_CORE && i != OWNER_CORE)
			node_fail("no thread with this name", threads[i].name);
}

static void
add_threads(struct outcome *outcome, const struct schedstat before[WHO], const struct schedstat after[WHO])
{
	for (int i = 0; i < WHO; i++) {
		outcome->had[i].run_ns += after[i].run_ns - before[i].run_ns;
		outcome->had[i].wait_ns += after[i].wait_ns - before[i].wait_ns;
		outcome->had[i].slices += after[i].slices - before[i].slices;
	}
}

static void
turn(struct bench *b, int mode, struct outcome *outcome)
{
	uint64_t before[2][FIGURES], after[2][FIGURES], answered = outcome->load.answered;
	struct schedstat had[2][WHO] = { 0 };

	node_figures(&b->asked, figure_names, FIGURES, before[0]);
	node_figures(&b->owner, figure_names, FIGURES, before[1]);
	read_threads(b, had[0]);
	node_run(&b->asked, &outcome->load, b->seconds);
	read_threads(b, had[1]);
	add_threads(outcome, had[0], had[1]);
	node_figures(&b->asked, figure_names, FIGURES, after[0]);
	node_figures(&b->owner, figure_names, FIGURES, after[1]);
	answered = outcome->load.answered - answered;
	if (answered == 0 || outcome->turns == TURNS_MAX)
		return;
	outcome->asked[outcome->turns] = (double)(after[0][WORKERS] - before[0][WORKERS]) / (double)answered;
	outcome->owner[outcome->turns] = (double)(after[1][WORKERS] - before[1][WORKERS]) / (double)answered;
	outcome->core[outcome->turns] = (double)(after[0][CORE] - before[0][CORE] + after[1][CORE] - before[1][CORE]) /
	    (double)answered;
	outcome->cycles[outcome->turns] = outcome->asked[outcome->turns] +
	    (mode ? outcome->owner[outcome->turns] + outcome->core[outcome->turns] : 0);
	outcome->turns++;
}

static int
by_value(const void *a, const void *b)
{
	double x = *(const double *)a, y = *(const double *)b;

	return (x > y) - (x < y);
}

/* Least, median and most of the turns. */
static void
print_figure(const char *name, const double *values, uint32_t n)
{
	double sorted[TURNS_MAX];

	memcpy(sorted, values, n * sizeof *values);
	qsort(sorted, n, sizeof *sorted, by_value);
	printf("\"%s\":{\"min\":%.0f,\"median\":%.0f,\"max\":%.0f},", name, sorted[0], sorted[n / 2], sorted[n - 1]);
}

/* Of one operation: microseconds on a CPU and waiting for one, and how often it was put on one. */
static void
print_threads(const struct outcome *o)
{
	double ops = o->load.answered ? (double)o->load.answered : 1;

	printf("\"threads\":{");
	for (int i = 0; i < WHO; i++)
		printf("%s\"%s\":{\"run_us\":%.2f,\"wait_us\":%.2f,\"slices\":%.3f}", i ? "," : "", who_names[i],
		    (double)o->had[i].run_ns / ops / 1e3, (double)o->had[i].wait_ns / ops / 1e3, (double)o->had[i].slices / ops);
	printf("},");
}

static void
print_report(const struct bench *b, uint32_t w, int mode)
{
	const struct outcome *o = &b->outcomes[w][mode];

	printf("{\"bench\":\"forward\",\"client\":\"%s\",\"mode\":\"%s\",\"window\":%u,\"value_len\":%d,\"answered\":%lu,"
	    "\"lost\":%lu,\"ops_per_s\":%.0f,", b->sleeps ? "sleeps" : "spins", modes[mode], windows[w], NODE_VALUE_LEN,
	    o->load.answered, o->load.lost, (double)o->load.answered / o->load.seconds);
	if (b->asked_pid)
		print_threads(o);
	if (o->turns > 0) {
		print_figure("busy_cycles", o->cycles, o->turns);
		print_figure("asked_worker_cycles", o->asked, o->turns);
		print_figure("owner_worker_cycles", o->owner, o->turns);
		print_figure("cores_cycles", o->core, o->turns);
	}
	report_latencies(&o->load.times);
	printf("}\n");
}

static void
parse_options(struct bench *b, int argc, char **argv, uint32_t *turns)
{
	static const struct option longs[] = { { "server", 1, 0, 'S' }, { "owner", 1, 0, 'o' }, { "port", 1, 0, 'p' },
		{ "seconds", 1, 0, 't' }, { "turns", 1, 0, 'n' }, { "client", 1, 0, 'c' }, { "pids", 1, 0, 'P' }, { 0 } };

	for (int letter; (letter = getopt_long(argc, argv, "", longs, NULL)) != -1;) {
		switch (letter) {
		case 'S': b->server = optarg; break;
		case 'o': b->other = optarg; break;
		case 'p': b->port = (uint16_t)atoi(optarg); break;
		case 't': b->seconds = atof(optarg); break;
		case 'n': *turns = (uint32_t)atoi(optarg); break;
		case 'c': b->sleeps = strcmp(optarg, "sleeps") == 0; break;
		case 'P': sscanf(optarg, "%ld,%ld", &b->asked_pid, &b->owner_pid); break;
		default: b->server = NULL; break;
		}
	}
	if (!b->server || !b->other || b->seconds <= 0 || *turns == 0 || *turns > TURNS_MAX) {
		fputs("usage: bench_forward --server IP --owner IP [--port N] [--seconds S] [--turns N] [--client spins|sleeps]\n"
		    "  [--pids ASKED,OWNER]\n", stderr);
		exit(2);
	}
}

int
main(int argc, char **argv)
{
	static struct bench bench = { .port = 7411, .seconds = 0.5 };
	struct bench *b = &bench;
	uint32_t turns = 3;
	uint64_t client;

	parse_options(b, argc, argv, &turns);
	b->prng.state = node_now_ns();
	client = prng_next(&b->prng) | 1;
	node_open(&b->asked, b->server, b->port, client);
	node_open(&b->owner, b->other, b->port, client);
	b->asked.sleeps = b->sleeps;
	prepare(b);
	for (uint32_t t = 0; t <= turns; t++) {
		if (t <= 1) /* the first one warms up */
			begin(b);
		for (uint32_t w = 0; w < WINDOWS; w++)
			for (int mode = 0; mode < MODES; mode++)
				turn(b, mode, &b->outcomes[w][mode]);
	}
	for (uint32_t w = 0; w < WINDOWS; w++)
		for (int mode = 0; mode < MODES; mode++)
			print_report(b, w, mode);
	return 0;
}
