/*
 * bench_writer - what a Redis command costs the one writer if another worker has received it.
 *
 * The second worker has all connections. They are turns without a transport, and each sends its next pipeline when it
 * has all replies. The writer only takes mails, and its rounds that find any are timed. So the inverse of its cycles is
 * the rate that enough other workers could draw from it. With --alone one worker does everything.
 * Prints one line of JSON.
 */
#include <getopt.h>
#include <pthread.h>

#include "bench/crew.h"
#include "proto/stream.h"
#include "serve/redis/run/step_board.h"
#include "serve/state.h"

enum { CONNECTIONS = 128, PIPELINE_MAX = 16, VALUE_MAX = 65536, TEXT_MAX = 96 /* beside the value */ };

static const struct command {
	const char *name, *head, *middle; /* the text in front of the key, and behind it */
	bool has_value;
} commands[] = {
	{ "SET", "*3\r\n$3\r\nSET\r\n$16\r\n", "", true },
	{ "INCR", "*2\r\n$4\r\nINCR\r\n$16\r\n", "", false },
	{ "HSET", "*4\r\n$4\r\nHSET\r\n$16\r\n", "\r\n$5\r\nfield", true },
	{ "LPUSH", "*3\r\n$5\r\nLPUSH\r\n$16\r\n", "", true },
};

struct client {
	struct outq out;
	struct view unread;
	uint32_t awaited; /* replies */
	bool is_open;
	uint8_t *text;
};

static struct {
	const struct command *command;
	uint32_t keys, value_len;
	double seconds;
	bool alone;
} options = { commands, 2000000, 64, 1, false };

static char value_head[16];

static struct crew_member workers[2];
static struct client clients[CONNECTIONS];
static struct { uint32_t at[CONNECTIONS], first, count; } due; /* connections that get a turn */
static struct blocks blocks;
static struct prng prng = { 1 };
static uint32_t preloaded;
static uint64_t replies;
static _Atomic uint64_t writer_cycles;
static _Atomic bool is_stored, is_settled, is_over;

/* --- clients ---------------------------------------------------------------------------------- */

static uint8_t *
put_text(uint8_t *out, const char *text)
{
	return mempcpy(out, text, strlen(text));
}

/* Every key is written once before any is drawn. */
static void
send_pipeline(struct client *client, uint32_t depth)
{
	uint8_t *at = client->text;

	for (uint32_t i = 0; i < depth; i++) {
		const uint32_t key = preloaded < options.keys ? preloaded++ : (uint32_t)prng_below(&prng, options.keys);

		workload_key(at = put_text(at, options.command->head), key);
		at = put_text(at + WORKLOAD_KEY_LEN, options.command->middle);
		if (options.command->has_value) {
			workload_value(at = put_text(at, value_head), 64, key); /* the rest stays as it is */
			at += options.value_len;
		}
		at = put_text(at, "\r\n");
	}
	client->unread = view_of(client->text, (uint32_t)(at - client->text));
	client->awaited = depth;
}

static void
take_replies(struct client *client)
{
	uint8_t text[PIPELINE_MAX * TEXT_MAX];
	const uint32_t len = client->out.len;

	if (len == 0)
		return;
	CHECK(len <= sizeof text);
	outq_read(&client->out, 0, text, len);
	outq_drop(&blocks, &client->out, len);
	for (uint32_t i = 0; i < len; i++) {
		if (text[i] == '-')
			rig_fail("a command was refused");
		client->awaited -= text[i] == '\n';
		replies += text[i] == '\n';
	}
}

static void
make_due(uint32_t connection)
{
	CHECK(due.count < CONNECTIONS);
	due.at[(due.first + due.count++) % CONNECTIONS] = connection;
}

/* --- rounds ----------------------------------------------------------------------------------- */

static void
serve_clients(struct crew_member *w, uint32_t depth)
{
	struct burst *burst = &w->rig.burst;
	struct turn turns[BURST_MAX];

	crew_take_mails(w);
	for (uint32_t i = 0; i < burst->resumed_count; i++)
		make_due(burst->resumed[i].index);
	burst->resumed_count = 0;
	burst->turns = turns;
	for (burst->turn_count = 0; burst->turn_count < BURST_MAX && due.count > 0; due.count--) {
		const uint32_t index = due.at[due.first++ % CONNECTIONS];
		struct client *client = &clients[index];

		if (client->awaited == 0)
			send_pipeline(client, depth);
		turns[burst->turn_count++] = (struct turn){ .id = { index, 1 }, .service = SERVICE_RESP,
			.opened = !client->is_open, .input = client->unread, .out = &client->out, .blocks = &blocks };
		client->is_open = true;
	}
	crew_serve(w);
	for (const struct turn *turn = turns; turn < turns + burst->turn_count; turn++) {
		struct client *client = &clients[turn->id.index];

		client->unread = view_after(client->unread, turn->consumed);
		take_replies(client);
		if (!turn->pause)
			make_due(turn->id.index);
	}
	crew_end_round(w, BURST_MAX);
}

/* The table may still be growing. That work is done in each round, so it would weigh most on short pipelines. */
static void
settle(struct crew_member *w)
{
	for (uint32_t quiet = 0; quiet < 1000; reclaim_quiescent()) {
		rig_now(&w->rig.burst.now);
		quiet = serve_tick(w->rig.serve, &w->rig.burst.now, 64) ? 0 : quiet + 1;
	}
	is_settled = true;
}

static void *
writer_main(void *argument)
{
	struct crew_member *w = argument;

	crew_allow_cpus(0, 1);
	reclaim_register();
	while (!atomic_load_explicit(&is_over, memory_order_relaxed)) {
		const uint64_t began = rte_rdtsc();
		const uint32_t mails = crew_take_mails(w);

		crew_serve(w);
		/* An idle round would free what the writes have retired, and nobody would time that. */
		crew_end_round(w, mails > 0 || !is_settled ? 4 : 0);
		if (mails > 0)
			writer_cycles += rte_rdtsc() - began;
		else if (is_stored && !is_settled)
			settle(w);
	}
	reclaim_unregister();
	return NULL;
}

static void
run_for(struct crew_member *w, uint32_t depth, double seconds)
{
	const uint64_t end = rte_rdtsc() + (uint64_t)(seconds * (double)rte_get_tsc_hz());

	while (rte_rdtsc() < end)
		serve_clients(w, depth);
}

static void
measure(struct crew_member *w, uint32_t depth)
{
	run_for(w, depth, options.seconds / 4);
	const uint64_t began = rte_rdtsc(), replies_before = replies, cycles_before = writer_cycles;

	run_for(w, depth, options.seconds);
	const double count = (double)(replies - replies_before), all = (double)(rte_rdtsc() - began);

	printf(",\"pipeline_%u\":{\"writer_cycles\":%.0f,\"ops_per_s\":%.0f}", depth,
	    (options.alone ? all : (double)(writer_cycles - cycles_before)) / count,
	    count / all * (double)rte_get_tsc_hz());
}

/* --- start ------------------------------------------------------------------------------------ */

static void
parse_options(int argc, char **argv)
{
	static const struct option longs[] = { { "command", 1, 0, 'c' }, { "keys", 1, 0, 'k' },
		{ "seconds", 1, 0, 't' }, { "value-len", 1, 0, 'v' }, { "alone", 0, 0, 'a' }, { 0 } };
	const struct command *end = commands + sizeof commands / sizeof *commands;
	bool is_wrong = false;

	for (int letter; (letter = getopt_long(argc, argv, "", longs, NULL)) != -1;) {
		switch (letter) {
		case 'c':
			options.command = commands;
			while (options.command < end && strcmp(options.command->name, optarg) != 0)
				options.command++;
			break;
		case 'k': options.keys = (uint32_t)strtoul(optarg, NULL, 10); break;
		case 'v': options.value_len = (uint32_t)strtoul(optarg, NULL, 10); break;
		case 't': options.seconds = strtod(optarg, NULL); break;
		case 'a': options.alone = true; break;
		default: is_wrong = true; break;
		}
	}
	if (is_wrong || options.command == end || options.keys < 1024 || options.seconds <= 0 ||
	    options.value_len < 64 || options.value_len > VALUE_MAX) {
		fputs("usage: bench_writer [--command SET|INCR|HSET|LPUSH] [--keys N] [--value-len 64..65536] "
		    "[--seconds S] [--alone]\n", stderr);
		exit(2);
	}
	snprintf(value_head, sizeof value_head, "\r\n$%u\r\n", options.value_len);
}

int
main(int argc, char **argv)
{
	static struct step_board steps;
	struct crew_member *receiver;
	struct shard_stats stats;
	struct store *store;
	pthread_t writer;

	parse_options(argc, argv);
	rig_start_eal("bench_writer", false);
	crew_allow_cpus(0, 2); /* for the thread of the grace periods */
	store = rig_start_store(&(struct store_config){ .shard_count = options.alone ? 1 : 2, .one_writer = true,
	    .memory_bytes = 20ull << 30, .expected_item_size = 256, .grows = true, .grows_on_huge_pages = true,
	    .saves_cpu = true, .secret = "bench pipeline!" });
	for (uint32_t i = 0; i < store_shard_count(store); i++) {
		workers[i].rig.config = (struct serve_config){ .connections_max = CONNECTIONS, .steps = &steps,
			.protocols[SERVICE_RESP] = &resp_stream_protocol };
		crew_start(workers, i, store);
	}
	receiver = &workers[store_shard_count(store) - 1];
	CHECK(blocks_init(&blocks, 1 << 30));
	for (uint32_t i = 0; i < CONNECTIONS; i++) {
		clients[i].text = calloc(PIPELINE_MAX, TEXT_MAX + options.value_len);
		CHECK(clients[i].text);
		make_due(i);
	}
	CHECK(options.alone || pthread_create(&writer, NULL, writer_main, &workers[0]) == 0);
	crew_allow_cpus(1, 1);
	reclaim_register();
	while (preloaded < options.keys)
		serve_clients(receiver, PIPELINE_MAX);
	is_stored = true;
	if (options.alone)
		settle(receiver);
	while (!is_settled)
		reclaim_quiescent();
	printf("{\"bench\":\"writer\",\"command\":\"%s\",\"keys\":%u", options.command->name, options.keys);
	measure(receiver, PIPELINE_MAX);
	measure(receiver, 1);
	puts("}");
	is_over = true;
	CHECK(options.alone || pthread_join(writer, NULL) == 0);
	store_stats(store, &stats);
	if (stats.items != options.keys)
		rig_fail("not all keys were stored");
	return 0;
}
