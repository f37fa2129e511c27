/*
 * bench_workers - what a second worker adds: the stages of one or two workers on prebuilt frames, without a NIC.
 *
 * Each worker is a thread on a CPU of its own, and writes its own requests, which costs the same for any number of
 * workers. They share one store and exchange mails as in the daemon. Any worker gets GETs of any key. A SET comes to
 * the worker of its slot, as from the client library; with --one-writer, the second worker hands its SETs over.
 * In the last load, each of two workers gets the other's SETs, as from a client that does not know the owner.
 * Only results that report success count. Prints one line of JSON.
 */
#include <getopt.h>
#include <pthread.h>

#include "bench/crew.h"
#include "bench/frames.h"
#include "net/net.h"
#include "serve/state.h"
#include "store/keymap_rte.h"

enum { WORKERS_MAX = 2, VALUE_LEN = 64, VERIFY_EVERY = 64, PORT = 7411 };
enum load { LOAD_GET, LOAD_SET, LOAD_MIXED, LOAD_HOT, LOAD_ASTRAY, LOAD_COUNT };

static const char *const load_names[] = { "GET", "SET", "10 % SET", "GET of one key", "SET at another worker" };

struct options {
	uint32_t workers, keys, first_cpu;
	double seconds;
	bool one_writer, rte_hash, huge;
};

struct worker {
	struct crew_member *member;
	struct rig *rig;
	struct net net;
	struct pkt pkts[BURST_MAX];
	struct template get, set;
	pthread_t thread;
	uint32_t index;
	uint32_t *any_keys, *own_keys, *other_keys, position; /* traces */
	uint64_t cookie, sequence, rounds, succeeded;
	double rates[LOAD_COUNT];
} __attribute__((aligned(128)));

static struct options options = { .workers = 1, .keys = 1000000, .seconds = 1 };
static struct crew_member members[WORKERS_MAX];
static struct worker workers[WORKERS_MAX];
static const uint32_t hot_keys[BURST_MAX];
static uint16_t *slots;
static pthread_barrier_t barrier;
static _Atomic uint32_t phases_ended;

/* --- a round ---------------------------------------------------------------------------------- */

static void
receive(struct worker *w, const struct template *t, const uint32_t *keys, uint32_t n)
{
	struct burst *burst = &w->rig->burst;

	for (uint32_t i = 0; i < n; i++) {
		w->pkts[i] = rig_pkt(w->rig);
		w->pkts[i].len = t->len;
		template_write(t, w->pkts[i].data, w->sequence++, w->cookie, &keys[i], slots);
	}
	burst->datagram_count +=
	    net_input(&w->net, burst->now.mono_ns, w->pkts, n, burst->datagrams + burst->datagram_count);
}

/* `asked`: the keys of the frames in w->pkts, if their values are to be verified. */
static void
take_replies(struct worker *w, const uint32_t *asked)
{
	const struct burst *burst = &w->rig->burst;

	for (uint32_t i = 0; i < burst->reply_count; i++) {
		const struct pkt *pkt = burst->replies[i].pkt;
		const struct view payload = view_of(pkt->data + TEMPLATE_NATIVE, pkt->len - (uint32_t)TEMPLATE_NATIVE);
		struct reader in = reader_of(payload.data + NATIVE_HEADER_LEN, payload.len - NATIVE_HEADER_LEN);
		struct native_header header;
		struct native_result result;

		CHECK(native_header_parse(payload, &header));
		w->cookie = w->cookie ? w->cookie : header.cookie;
		if (header.error || !native_result_parse(&in, &result) || result.status != OP_STATUS_OK)
			continue;
		w->succeeded++;
		if (asked && pkt >= w->pkts && pkt < w->pkts + BURST_MAX && (result.value.len != VALUE_LEN ||
		    !workload_value_is(result.value.data, VALUE_LEN, asked[pkt - w->pkts])))
			rig_fail("a GET has returned a wrong value");
	}
}

/* Takes mails and then up to `most` frames with these keys. Returns how many frames that were. */
static uint32_t
run_round(struct worker *w, const struct template *t, const uint32_t *keys, uint32_t most)
{
	struct burst *burst = &w->rig->burst;
	uint32_t n;

	crew_take_mails(w->member);
	/* This counts SETs that wait for memory too. Without a free mail they are refused, and lose their keys. */
	n = w->rig->serve->mails.out >= TRANSFERS_EAGER ? 0 : BURST_MAX - burst->datagram_count;
	n = n < most ? n : most;
	receive(w, t, keys, n);
	crew_serve(w->member);
	net_output(&w->net, burst->replies, burst->reply_count);
	take_replies(w, t == &w->get && w->rounds++ % VERIFY_EVERY == 0 ? keys : NULL);
	crew_end_round(w->member, 4);
	return n;
}

/* --- phases ----------------------------------------------------------------------------------- */

/* Serves the others' mails until all workers have ended so many phases. */
static void
end_phase(struct worker *w, uint32_t phases)
{
	while (w->rig->serve->mails.out > 0)
		run_round(w, &w->set, NULL, 0);
	phases_ended++;
	while (phases_ended < phases * options.workers)
		run_round(w, &w->set, NULL, 0);
	reclaim_offline();
	pthread_barrier_wait(&barrier);
	reclaim_online();
}

static bool
is_own(const struct worker *w, uint32_t key)
{
	return slot_worker(slots[key], options.workers) == w->index;
}

static void
preload(struct worker *w)
{
	run_round(w, &w->get, hot_keys, 1); /* the challenge brings a cookie */
	for (uint32_t key = 0; key < options.keys;) {
		uint32_t keys[BURST_MAX], count = 0;

		for (; key < options.keys && count < BURST_MAX; key++)
			if (is_own(w, key))
				keys[count++] = key;
		for (uint32_t sent = 0; sent < count;)
			sent += run_round(w, &w->set, keys + sent, count - sent);
	}
}

static double
run_load(struct worker *w, enum load load, double seconds)
{
	const struct now *now = &w->rig->burst.now;
	uint64_t begun_ns, before = w->succeeded, turn = 0;

	rig_now(&w->rig->burst.now);
	for (begun_ns = now->mono_ns; (double)(now->mono_ns - begun_ns) < seconds * 1e9;) {
		if (load == LOAD_SET || (load == LOAD_MIXED && ++turn % 10 == 0))
			w->position += run_round(w, &w->set, w->own_keys + w->position, BURST_MAX);
		else if (load == LOAD_ASTRAY)
			w->position += run_round(w, &w->set, w->other_keys + w->position, BURST_MAX);
		else if (load == LOAD_HOT)
			run_round(w, &w->get, hot_keys, BURST_MAX);
		else
			w->position += run_round(w, &w->get, w->any_keys + w->position, BURST_MAX);
		w->position = w->position + BURST_MAX <= TRACE_LEN ? w->position : 0;
	}
	return (double)(w->succeeded - before) * 1e9 / (double)(now->mono_ns - begun_ns);
}

static void *
worker_main(void *argument)
{
	struct worker *w = argument;

	crew_allow_cpus(options.first_cpu + w->index, 1);
	reclaim_register();
	preload(w);
	end_phase(w, 1);
	for (enum load load = 0; load < LOAD_COUNT; load++) {
		run_load(w, load, options.seconds / 4);
		w->rates[load] = run_load(w, load, options.seconds);
		end_phase(w, 2 + load);
	}
	reclaim_unregister();
	return NULL;
}

/* --- start ------------------------------------------------------------------------------------ */

static void
start_worker(struct worker *w, struct store *store)
{
	const struct link link = { .mac = { 2, 0, 0, 0, 0, 2 }, .peer_mac = { 2, 0, 0, 0, 0, 1 }, .ip = { 10, 9, 0, 2 },
		.peer_ip = { 10, 9, 0, 1 }, .port = 40000, .peer_port = PORT };
	const struct net_config net = { .mac = { 2, 0, 0, 0, 0, 1 }, .ipv4 = { 10, 9, 0, 1 },
		.tx_checksum_offload = true, .port_count = 1,
		.ports = { { .port = PORT, .service = SERVICE_NATIVE } } };

	w->index = (uint32_t)(w - workers);
	w->member = &members[w->index];
	w->rig = &w->member->rig;
	crew_start(members, w->index, store);
	net_init(&w->net, &net, &w->rig->counters);
	CHECK(template_init(&w->get, &link, 1 + w->index, OP_GET, 1, VALUE_LEN));
	CHECK(template_init(&w->set, &link, 1 + w->index, OP_SET, 1, VALUE_LEN));
	w->any_keys = trace_create(options.keys, 0, 1 + w->index);
	w->own_keys = trace_create(options.keys, 0, 11 + w->index);
	for (uint32_t i = 0; i < TRACE_LEN; i++)
		while (!is_own(w, w->own_keys[i]))
			w->own_keys[i] = (w->own_keys[i] + 1) % options.keys;
}

static void
parse_options(int argc, char **argv)
{
	static const struct option longs[] = { { "workers", 1, 0, 'w' }, { "keys", 1, 0, 'k' },
		{ "seconds", 1, 0, 't' }, { "first-cpu", 1, 0, 'c' }, { "one-writer", 0, 0, 'o' },
		{ "rte-hash", 0, 0, 'r' }, { "huge", 0, 0, 'H' }, { 0 } };
	bool is_wrong = false;

	for (int letter; (letter = getopt_long(argc, argv, "", longs, NULL)) != -1;) {
		switch (letter) {
		case 'w': options.workers = (uint32_t)strtoul(optarg, NULL, 10); break;
		case 'k': options.keys = (uint32_t)strtoul(optarg, NULL, 10); break;
		case 'c': options.first_cpu = (uint32_t)strtoul(optarg, NULL, 10); break;
		case 't': options.seconds = strtod(optarg, NULL); break;
		case 'o': options.one_writer = true; break;
		case 'r': options.rte_hash = true; break;
		case 'H': options.huge = true; break;
		default: is_wrong = true; break;
		}
	}
	if (is_wrong || options.workers < 1 || options.first_cpu + options.workers > WORKERS_MAX ||
	    options.keys < 1024 || options.seconds <= 0) {
		fputs("usage: bench_workers [--workers 1|2] [--first-cpu 0|1] [--one-writer] [--rte-hash] [--keys N]\n"
		    "                     [--seconds S] [--huge]\n", stderr);
		exit(2);
	}
}

int
main(int argc, char **argv)
{
	struct store_config config;
	struct shard_stats stats;
	struct store *store;

	parse_options(argc, argv);
	rig_start_eal("bench_workers", options.huge);
	crew_allow_cpus(0, WORKERS_MAX); /* for the thread of the grace periods */
	config = rig_store_config(options.keys, VALUE_LEN);
	config.shard_count = options.workers;
	config.one_writer = options.one_writer;
	config.table = options.rte_hash ? &keymap_rte_hash : NULL;
	store = rig_start_store(&config);
	slots = slots_create(options.keys);
	pthread_barrier_init(&barrier, NULL, options.workers);
	for (uint32_t i = 0; i < options.workers; i++)
		start_worker(&workers[i], store);
	for (uint32_t i = 0; i < options.workers; i++)
		workers[i].other_keys = workers[(i + 1) % options.workers].own_keys;
	for (uint32_t i = 0; i < options.workers; i++)
		CHECK(pthread_create(&workers[i].thread, NULL, worker_main, &workers[i]) == 0);
	for (uint32_t i = 0; i < options.workers; i++)
		pthread_join(workers[i].thread, NULL);
	store_stats(store, &stats);
	if (stats.items != options.keys)
		rig_fail("not all keys were stored");
	printf("{\"bench\":\"workers\",\"workers\":%u,\"keys\":%u,\"cycles_hz\":%llu,\"ops_per_s\":{",
	    options.workers, options.keys, (unsigned long long)io_cycles_hz());
	for (enum load load = 0; load < LOAD_COUNT; load++)
		printf("%s\"%s\":%.0f", load ? "," : "", load_names[load],
		    workers[0].rates[load] + workers[1].rates[load]);
	printf("}}\n");
	return 0;
}
