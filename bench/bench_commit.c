/*
 * bench_commit - cycles of a SET with three copies at each thread that works on it, without a NIC.
 *
 * How: three nodes in one thread, each with one worker and a control core of its own (node/logic.h). They form a
 *   cluster under simulated time and exchange encrypted packets. A round gives the leader one batch of numbered native
 *   SETs, and runs all workers and cores in turn until every SET is acknowledged. Each turn is timed.
 *   A core's figure includes one copy of each packet that it sends. Not measured: the NIC, IP and UDP headers, the
 *   workers' copies of packets between nodes, mailboxes, and cache lines that move between CPUs.
 *   With --threads, data is encrypted and decrypted outside the cores' turns, as replication threads do it.
 *   With --load, a RESP connection sends the batch: SETs, or ZADDs that give members of one large set new scores.
 * At the end every node must have the last value of every key. One line of JSON per batch size goes to stdout.
 */
#include <getopt.h>
#include <stdio.h>
#include <unistd.h>

#include <rte_cycles.h>
#include <rte_eal.h>

#include "base/histogram.h"
#include "bench/workload.h"
#include "link/parts.h"
#include "node/host.h"
#include "node/logic.h"
#include "proto/native/native.h"
#include "seal/seal.h"
#include "store/arena.h"
#include "store/reclaim.h"

enum { NODES = 3, KEYS = 20000, VALUE_MAX = 1024, ROOM = 2048, SPARES = 256, PACKETS = 1024, STEPS_MAX = 20000 };
enum { BATCH_MAX = 256, MEMBERS = 100000 };
enum party { LEADER_WORKER, LEADER_CORE, REPLICA_CORE, REPLICA_WORKER, THREADS, PARTIES };

static const char *const party_names[PARTIES] = { "leader worker", "leader core", "replica core", "replica worker",
	"all replication threads" };
static const uint32_t batches[] = { 1, 32, 256 };

struct packet {
	uint16_t from, len;
	bool opened;
	uint8_t *bytes;
};

struct side {
	struct cluster cluster;
	struct envelope envelope; /* of its replication threads */
	struct node_logic logic;
	struct counters counters, core_counters;
	struct cluster_actions actions;
	struct store *store;
	struct serve *serve;
	struct burst burst;
	struct pkt pkts[BURST_MAX], spares[SPARES];
	uint8_t buffers[BURST_MAX][ROOM], spare_buffers[SPARES][ROOM];
	struct mail_line for_worker, for_core;
	struct packet packets[PACKETS]; /* that have arrived */
	uint32_t packet_count, bytes_used;
	uint8_t bytes[PACKETS * UDP_PAYLOAD_MAX]; /* of those packets; workers have assembled the bundles */
};

struct connection_end {
	struct blocks blocks;
	struct outq out;
	struct turn turn;
	bool is_open, is_paused;
	uint32_t len, consumed;
	char input[BATCH_MAX * (VALUE_MAX + 128)];
};

static struct bench {
	struct side sides[NODES]; /* the first one leads all keys that are written */
	struct now now;
	struct prng prng;
	bool threads;
	enum { LOAD_NATIVE, LOAD_SET, LOAD_ZADD } load;
	struct connection_end client; /* for the loads of RESP */
	uint32_t value_len, keys[KEYS], values[KEYS]; /* values: the number of each key's last write */
	uint64_t cookie, sequence, acknowledged, packets, cycles[PARTIES];
} bench = { .value_len = 64, .now = { .mono_ns = NS_PER_SEC, .wall_ms = 1800000000000 }, .sequence = 1 };

static _Noreturn void
fail(const char *text)
{
	fprintf(stderr, "bench_commit: %s\n", text);
	exit(1);
}

/* --- a core's turn ------------------------------------------------------------------------------ */

static void
send_packets(const struct side *side)
{
	for (uint32_t i = 0; i < side->actions.count; i++) {
		const struct cluster_action *action = &side->actions.list[i];
		struct packet *packet;
		struct side *to;

		if (action->kind != CLUSTER_SEND)
			continue;
		to = &bench.sides[action->to.port - 1];
		CHECK(to->packet_count < PACKETS && to->bytes_used + action->len <= sizeof to->bytes);
		packet = &to->packets[to->packet_count++];
		packet->from = side->cluster.config.address.port;
		packet->len = action->len;
		packet->opened = false;
		packet->bytes = memcpy(to->bytes + to->bytes_used, action->packet, action->len);
		to->bytes_used += action->len;
		bench.packets += action->part_len > 0 ? parts_count(action->len, action->part_len) : 1;
	}
}

static void
read_packets(struct side *side)
{
	for (uint32_t i = 0; i < side->packet_count; i++) {
		struct packet *packet = &side->packets[i];
		const struct cluster_event event = { .kind = CLUSTER_PACKET, .from.port = packet->from,
			.data = packet->bytes, .len = packet->len, .opened = packet->opened };

		if (node_logic_event(&side->logic, &event))
			send_packets(side);
	}
	side->packet_count = side->bytes_used = 0;
}

static void
run_core(struct side *side)
{
	struct node_action action;
	struct mail *mail;

	node_logic_begin(&side->logic, bench.now);
	while (node_logic_next(&side->logic, &action)) {
		if (action.kind == NODE_READ_PACKETS)
			read_packets(side);
		if (action.kind == NODE_STEPPED)
			send_packets(side);
		while (action.kind == NODE_READ_MAIL && (mail = mail_line_take(&side->for_core)) != NULL)
			node_logic_take(&side->logic, bench.now, mail);
		for (uint32_t i = 0; action.kind == NODE_SEND_MAIL && i < action.count; i++)
			mail_line_add(&side->for_worker, action.mails[i]);
	}
}

/* The work of the senders' replication threads and of this node's, for the packets that have arrived. */
static void
run_threads(struct side *side)
{
	for (struct packet *packet = side->packets; packet < side->packets + side->packet_count; packet++) {
		uint8_t *payload;
		uint64_t boot;
		size_t len;

		packet->opened = envelope_is_deferred(packet->bytes);
		if (!packet->opened)
			continue;
		envelope_seal_deferred(&bench.sides[packet->from - 1].envelope, packet->bytes, packet->len);
		CHECK(envelope_open(&side->envelope, packet->bytes, packet->len, &boot, &payload, &len) == ENVELOPE_OK);
	}
}

/* --- a worker's turn ---------------------------------------------------------------------------- */

/* The transport's part of a turn, for the one connection at the leader. */
static void
begin_turn(struct burst *burst)
{
	struct connection_end *client = &bench.client;

	client->is_paused &= burst->resumed_count == 0;
	client->turn = (struct turn){ .service = SERVICE_RESP, .opened = !client->is_open, .out = &client->out,
		.blocks = &client->blocks,
		.input = view_of(client->input + client->consumed, client->len - client->consumed) };
	burst->turns = &client->turn;
	burst->turn_count = !client->is_paused;
	burst->resumed_count = 0;
	client->is_open = true;
}

static void
end_turn(struct burst *burst)
{
	struct connection_end *client = &bench.client;
	uint8_t reply;

	if (burst->turn_count == 0)
		return;
	client->is_paused = client->turn.pause;
	client->consumed += client->turn.consumed;
	for (uint32_t at = 0; at < client->out.len; at += reply == '+' ? sizeof "+OK\r" : sizeof ":0\r") {
		bench.acknowledged++;
		outq_read(&client->out, at, &reply, 1);
		if (reply != '+' && reply != ':')
			fail("a command was refused");
	}
	outq_clear(&client->blocks, &client->out);
}

static void
run_worker(struct side *side)
{
	const bool has_client = bench.load != LOAD_NATIVE && side == bench.sides;
	struct burst *burst = &side->burst;
	struct mail *mail;

	for (uint32_t i = 0; i < burst->spares.used; i++)
		side->spares[i] = (struct pkt){ .data = side->spare_buffers[i], .room = ROOM };
	burst->spares = (struct spares){ side->spares, SPARES, 0 };
	burst->now = bench.now;
	burst->ran_ns = bench.now.mono_ns;
	while ((mail = mail_line_take(&side->for_worker)) != NULL)
		if (!host_accept(side->serve, burst, &side->counters, mail))
			mail_line_add(&side->for_core, mail);
	if (has_client)
		begin_turn(burst);
	serve_parse(side->serve, burst);
	serve_run(side->serve, burst);
	serve_compose(side->serve, burst);
	if (has_client)
		end_turn(burst);
	for (uint32_t i = 0; i < burst->outbox.count; i++)
		mail_line_add(burst->outbox.mails[i].to == MAIL_CORE ? &side->for_core : &side->for_worker,
		    burst->outbox.mails[i].mail);
	burst->datagram_count = 0;
	serve_tick(side->serve, &bench.now, 4);
	reclaim_quiescent();
}

/* --- the client --------------------------------------------------------------------------------- */

static void
compose_set(struct writer *out)
{
	uint32_t index = (uint32_t)prng_below(&bench.prng, KEYS);
	uint8_t key[WORKLOAD_KEY_LEN], value[VALUE_MAX];
	struct request request = { .op = OP_SET, .key = view_of(key, sizeof key),
		.value = view_of(value, bench.value_len) };

	bench.values[index] = (uint32_t)bench.sequence++;
	workload_key(key, bench.keys[index]);
	workload_value(value, bench.value_len, bench.values[index]);
	request.slot = slot_of_key(request.key);
	native_request_compose(out, &request);
	if (out->failed)
		fail("the batch does not fit a burst: choose a smaller --batch or --value");
}

/* Puts `count` SETs into the leader's next burst, in as many frames as it takes. */
static void
request_sets(uint32_t count)
{
	struct side *leader = &bench.sides[0];
	uint32_t per_frame = (count + BURST_MAX - 1) / BURST_MAX;

	for (uint32_t i = 0, left = count; left > 0; i++) {
		uint8_t *payload = leader->buffers[i] + PKT_UDP_PAYLOAD_OFFSET;
		struct writer out = writer_of(payload, NATIVE_FRAME_MAX);
		const struct native_header header = { .version = NATIVE_VERSION, .client = 77, .cookie = bench.cookie,
			.op_count = (uint8_t)(left < per_frame ? left : per_frame), .sequence = bench.sequence,
			.window = 1024 };

		native_header_compose(&header, writer_take(&out, NATIVE_HEADER_LEN));
		for (uint32_t k = 0; k < header.op_count; k++, left--)
			compose_set(&out);
		leader->pkts[i] = (struct pkt){ .data = leader->buffers[i], .room = ROOM };
		leader->burst.datagrams[leader->burst.datagram_count++] = (struct datagram){ .pkt = &leader->pkts[i],
			.service = SERVICE_NATIVE, .payload = payload, .payload_len = (uint16_t)(out.at - payload),
			.peer = { .port = 4000, .local_port = 7411 } };
	}
}

static void
add_word(struct view word)
{
	struct connection_end *client = &bench.client;

	client->len += (uint32_t)sprintf(client->input + client->len, "$%u\r\n", word.len);
	memcpy(client->input + client->len, word.data, word.len);
	memcpy(client->input + client->len + word.len, "\r\n", 2);
	client->len += word.len + 2;
}

/* Each member is added once before any gets a new score. */
static void
request_commands(uint32_t count)
{
	struct connection_end *client = &bench.client;
	uint8_t key[WORKLOAD_KEY_LEN], value[VALUE_MAX];

	client->len = client->consumed = 0;
	for (uint32_t i = 0; i < count; i++, bench.sequence++) {
		const uint32_t index = bench.load == LOAD_SET ? (uint32_t)prng_below(&bench.prng, KEYS - 1) : KEYS - 1;
		char number[16];

		client->len +=
		    (uint32_t)sprintf(client->input + client->len, "*%d\r\n", bench.load == LOAD_SET ? 3 : 4);
		add_word(view_text(bench.load == LOAD_SET ? "SET" : "ZADD"));
		workload_key(key, bench.keys[index]);
		add_word(view_of(key, sizeof key));
		if (bench.load == LOAD_SET) {
			workload_value(value, bench.value_len, bench.values[index] = (uint32_t)bench.sequence);
			add_word(view_of(value, bench.value_len));
			continue;
		}
		sprintf(number, "%u", (uint32_t)prng_below(&bench.prng, MEMBERS));
		add_word(view_text(number));
		sprintf(number, "m%u",
		    (uint32_t)(bench.sequence < MEMBERS ? bench.sequence : prng_below(&bench.prng, MEMBERS)));
		add_word(view_text(number));
	}
}

static void
read_replies(const struct burst *burst)
{
	for (const struct reply *reply = burst->replies; reply < burst->replies + burst->reply_count; reply++) {
		struct view payload = view_of(reply->pkt->data + PKT_UDP_PAYLOAD_OFFSET, reply->payload_len);
		struct reader in = reader_of(payload.data + NATIVE_HEADER_LEN, payload.len - NATIVE_HEADER_LEN);
		struct native_header header;
		struct native_result result;

		CHECK(native_header_parse(payload, &header));
		if (header.error == OP_STATUS_UNPROVEN)
			bench.cookie = header.cookie;
		for (uint32_t i = 0; i < header.op_count && !header.error; i++, bench.acknowledged++)
			if (!native_result_parse(&in, &result) || result.status != OP_STATUS_OK)
				fail("a SET was refused");
	}
}

/* --- rounds ------------------------------------------------------------------------------------- */

static void
take_turn(enum party party, void (*run)(struct side *), struct side *side)
{
	uint64_t start = rte_rdtsc();

	run(side);
	bench.cycles[party] += rte_rdtsc() - start;
}

static void
take_core_turn(enum party party, struct side *side)
{
	if (bench.threads)
		take_turn(THREADS, run_threads, side);
	take_turn(party, run_core, side);
}

/* The way of a write: to the replicas, and back to the client. */
static void
step_all(uint64_t ns)
{
	struct side *leader = &bench.sides[0];

	bench.now.mono_ns += ns;
	take_turn(LEADER_WORKER, run_worker, leader);
	read_replies(&leader->burst);
	take_core_turn(LEADER_CORE, leader);
	for (struct side *replica = leader + 1; replica < bench.sides + NODES; replica++) {
		take_core_turn(REPLICA_CORE, replica);
		take_turn(REPLICA_WORKER, run_worker, replica);
		take_core_turn(REPLICA_CORE, replica);
	}
	take_core_turn(LEADER_CORE, leader);
	take_turn(LEADER_WORKER, run_worker, leader);
	read_replies(&leader->burst);
}

static void
commit_batch(uint32_t count)
{
	memset(bench.cycles, 0, sizeof bench.cycles);
	bench.acknowledged = 0;
	(bench.load == LOAD_NATIVE ? request_sets : request_commands)(count);
	for (uint32_t steps = 0; bench.acknowledged < count; steps++) {
		if (steps == STEPS_MAX)
			fail("a SET was not acknowledged");
		step_all(100 * NS_PER_US);
	}
}

static void
measure(uint32_t batch, uint32_t rounds)
{
	static struct histogram cycles[PARTIES];
	uint64_t packets;

	while (bench.load == LOAD_ZADD && bench.sequence < MEMBERS)
		commit_batch(BATCH_MAX);
	for (uint32_t r = 0; r < rounds / 4; r++)
		commit_batch(batch);
	packets = bench.packets;
	for (int p = 0; p < PARTIES; p++)
		histogram_init(&cycles[p]);
	for (uint32_t r = 0; r < rounds; r++) {
		commit_batch(batch);
		for (int p = 0; p < PARTIES; p++)
			histogram_record(&cycles[p],
			    bench.cycles[p] / (p == REPLICA_CORE || p == REPLICA_WORKER ? NODES - 1 : 1));
	}
	printf("{\"bench\":\"commit\",\"value\":%u,\"batch\":%u,\"hz\":%lu,\"packets_per_set\":%.2f,\"cycles\":{",
	    bench.value_len, batch, rte_get_tsc_hz(), (double)(bench.packets - packets) / rounds / batch);
	for (int p = 0; p < THREADS + bench.threads; p++)
		printf("%s\"%s\":%.0f", p ? "," : "", party_names[p],
		    (double)histogram_percentile(&cycles[p], 50) / batch);
	printf("}}\n");
}

static void
verify_copies(const struct side *side)
{
	for (uint32_t i = 0; i < KEYS; i++) {
		uint8_t bytes[WORKLOAD_KEY_LEN];
		struct view key = view_of(bytes, sizeof bytes);
		const struct item *item;

		workload_key(bytes, bench.keys[i]);
		item = shard_find(store_shard(side->store, 0), &bench.now, key, store_digest(side->store, key));
		if (bench.values[i] != 0 &&
		    (!item || !workload_value_is(item_value(item).data, bench.value_len, bench.values[i])))
			fail("a node lacks an acknowledged write");
	}
}

/* --- the cluster -------------------------------------------------------------------------------- */

static void
open_core(struct side *side, uint16_t number)
{
	const struct node_logic_config logic = { .cluster = &side->cluster, .actions = &side->actions,
		.store = side->store, .counters = &side->core_counters };
	struct cluster_config config;

	cluster_config_default(&config);
	snprintf(config.id, sizeof config.id, "n%u", number);
	config.boot = 1000u + number;
	config.address.port = number;
	config.members_max = NODES;
	config.key_count = 1;
	config.copies = config.assembles_parts = true;
	for (int i = 1; i <= NODES; i++)
		config.seeds[config.seed_count++].port = (uint16_t)i;
	if (!cluster_init(&side->cluster, &config, bench.now, number) || !node_logic_init(&side->logic, &logic) ||
	    !envelope_init(&side->envelope, &side->cluster.envelope.config, config.boot))
		fail("no memory");
	side->cluster.envelope.defers_data = bench.threads;
	side->logic.linked = true;
}

static void
open_side(struct side *side, uint16_t number)
{
	const struct store_config store = { .shard_count = 1, .memory_bytes = 128ull << 20, .items_max = 4ull * KEYS,
		.expected_item_size = 128, .node = number, .secret = "store's secret..", .staged_max = 32768 };
	struct serve_config serve = { .worker_count = 1, .counters = &side->counters, .native_port = 7411,
		.all_counters = { &side->counters }, .cookie_secret = "cookie's secret", .version = "bench",
		.connections_max = 1, .protocols[SERVICE_RESP] = &resp_stream_protocol };
	struct error error;

	serve.store = side->store = store_create(&store, &error);
	if (!side->store)
		fail(error.text);
	open_core(side, number);
	serve.boot = (uint16_t)side->cluster.config.boot;
	node_logic_connect(&side->logic, 0, &serve);
	side->serve = serve_create(&serve, &error);
	side->burst.requests = calloc(BURST_REQUESTS_MAX, sizeof *side->burst.requests);
	side->burst.responses = calloc(BURST_REQUESTS_MAX, sizeof *side->burst.responses);
	side->burst.replies = calloc(BURST_MAX + SPARE_MAX, sizeof *side->burst.replies);
	side->burst.spares.used = SPARES;
	if (!side->serve || !side->burst.requests || !side->burst.responses || !side->burst.replies)
		fail("no memory");
}

/* Whether the node executes the slots that it leads, and all of them have three copies. */
static bool
is_ready(const struct side *side)
{
	const struct serve_ring *ring = node_logic_table(&side->logic);

	if (!ring || !ring->copied || ring->unfinished || !slot_set_any(&ring->own))
		return false;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (ring->snapshot.table.synced[slot] != (1u << NODES) - 1)
			return false;
	return true;
}

static void
form_cluster(void)
{
	const struct serve_ring *ring;

	for (uint32_t steps = 0; !is_ready(bench.sides) || !is_ready(bench.sides + 1) || !is_ready(bench.sides + 2);
	    steps++) {
		if (steps == STEPS_MAX)
			fail("the nodes did not form a cluster");
		step_all(5 * NS_PER_MS);
		usleep(200); /* grace periods take real time */
	}
	ring = node_logic_table(&bench.sides[0].logic);
	for (uint32_t index = 0, count = 0; count < KEYS; index++) {
		uint8_t key[WORKLOAD_KEY_LEN];

		workload_key(key, index);
		if (slot_set_has(&ring->own, slot_of_key(view_of(key, sizeof key))))
			bench.keys[count++] = index;
	}
	request_sets(1); /* the leader answers with a cookie, and stores nothing */
	step_all(NS_PER_MS);
	memset(bench.values, 0, sizeof bench.values);
}

static void
parse_options(int argc, char **argv, uint32_t *rounds, uint32_t *batch)
{
	static const struct option longs[] = { { "rounds", 1, 0, 'r' }, { "batch", 1, 0, 'b' }, { "value", 1, 0, 'v' },
		{ "threads", 0, 0, 't' }, { "load", 1, 0, 'l' }, { 0 } };
	bool wrong = false;

	for (int letter; (letter = getopt_long(argc, argv, "", longs, NULL)) != -1;) {
		switch (letter) {
		case 'r': *rounds = (uint32_t)atoi(optarg); break;
		case 'b': *batch = (uint32_t)atoi(optarg); break;
		case 'v': bench.value_len = (uint32_t)atoi(optarg); break;
		case 't': bench.threads = true; break;
		case 'l':
			bench.load = strcmp(optarg, "set") == 0 ? LOAD_SET : LOAD_ZADD;
			wrong |= bench.load == LOAD_ZADD && strcmp(optarg, "zadd") != 0;
			break;
		default: wrong = true; break;
		}
	}
	if (wrong || optind < argc || *rounds == 0 || *batch > BATCH_MAX || bench.value_len > VALUE_MAX) {
		fputs("usage: bench_commit [--rounds N] [--batch 1..256] [--value 0..1024] [--threads]\n"
		    "    [--load set|zadd]\n", stderr);
		exit(2);
	}
}

int
main(int argc, char **argv)
{
	char *eal[] = { "bench_commit", "-l0", "--no-pci", "--no-telemetry", "--no-huge", "--no-shconf", "-m64",
		"--log-level=error" };
	uint32_t rounds = 2000, only = 0;
	struct error error;

	parse_options(argc, argv, &rounds, &only);
	arena_use_huge_pages(ARENA_HUGE_ALL);
	if (reclaim_start(&error) != STATUS_OK) /* before EAL pins this thread, so that it gets another CPU */
		fail(error.text);
	if (rte_eal_init(sizeof eal / sizeof *eal, eal) < 0)
		fail("EAL did not start");
	CHECK(seal_start());
	aead_start();
	role_worker_begin();
	reclaim_register();
	if (!blocks_init(&bench.client.blocks, 64 << 20))
		fail("no memory");
	for (int i = 0; i < NODES; i++)
		open_side(&bench.sides[i], (uint16_t)(i + 1));
	form_cluster();
	for (size_t i = 0; i < (only ? 1 : sizeof batches / sizeof *batches); i++)
		measure(only ? only : batches[i], rounds);
	for (int i = 0; i < NODES; i++)
		verify_copies(&bench.sides[i]);
	return 0;
}
