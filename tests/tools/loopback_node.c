/*
 * loopback_node.c - nodes on loopback sockets, for tests of the client side.
 *
 * Purpose: the real lib/sock, lib/serve, lib/store and lib/node, on model leaves, without DPDK,
 *   root or a lab; every worker takes its turn in one thread. A shim
 *   between socket and serve loses, doubles and reorders datagrams both ways.
 * Usage: loopback_node [--port N] [--workers N] [--one-writer] [--no-lua] [--memory-mb N] [--key-file FILE]
 *   [--loss PERCENT] [--duplicate PERCENT] [--reorder PERCENT] [--seed N] [--nodes N] [--events LETTERS]
 *   [--memcached PORT] [--resp PORT] [--memcached-password TEXT] [--portions BYTES] [--hash ports|addresses]
 *   With --hash, a datagram's worker is chosen as a card does it, under another key in each boot.
 *   Prints "ready PORT..." (of each node) when it answers; ends with its parent or on SIGTERM.
 *   Binds 127.0.0.1, or 127.0.0.N with --host N; port 0 (the default) takes free ones, one after another.
 * With more nodes than one they are a cluster n1, n2, ... of epoch 1, and lines on the
 *   standard input, each answered by "ok", do to node I:
 *	pause I, wake I      it runs no more, as under SIGSTOP; and goes on
 *	cut I, mend I        clients' datagrams are lost, but not those between nodes
 *	slow I MS            it reads each datagram so much later; 0: at once
 *	kill I, start I      it is gone, with its memory; and another boot of it is there
 *	state I STATE        of the topology to come: 1 alive, 3 dead, ... (enum ring_state)
 *	replication N        of the topology to come; no copies are kept, so level `all` is refused
 *	topology EPOCH [I]   a topology of the states as they are, for all nodes or one
 */
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "base/release.h"
#include "proto/native/native.h"
#include "pubsub/keyspace.h"
#include "seal/seal.h"
#include "store/reclaim.h"
#include "tests/support/serving.h"
#include "tests/tools/loopback_cluster.h"
#include "tests/tools/loopback_sockets.h"

struct settings {
	bool one_writer, no_lua;
	const char *hash;
	uint32_t keyspace_events;
	uint32_t nodes, workers, memory_mb, port, memcached, resp, host;
	double loss, duplicate, reorder;
	uint64_t seed;
	bool authenticate;
	const char *memcached_password;
	uint8_t key[SEAL_SHARED_KEY_LEN];
	struct keyring *keyring;
};

static struct settings settings = { .nodes = 1, .host = 1, .workers = 1, .memory_mb = 64, .seed = 1, .memcached_password = "" };
static volatile sig_atomic_t stopping;

static void
on_signal(int number)
{
	(void)number;
	stopping = 1;
}

static struct now
now_read(void)
{
	struct timespec mono, wall;

	clock_gettime(CLOCK_MONOTONIC, &mono);
	clock_gettime(CLOCK_REALTIME, &wall);
	return (struct now){ (uint64_t)mono.tv_sec * NS_PER_SEC + (uint64_t)mono.tv_nsec,
		(uint64_t)wall.tv_sec * MS_PER_SEC + (uint64_t)wall.tv_nsec / NS_PER_MS, 0 };
}

/* Into the burst; one that is full loses the datagram, as a NIC does. */
static void
pass_in(struct worker *worker, const uint8_t *bytes, uint16_t len, const struct endpoint *peer)
{
	struct burst *burst = &all.burst;
	struct pkt *pkt = &all.rx_pkts[all.received];

	(void)worker;
	if (all.received == BURST_MAX || burst->datagram_count == BURST_MAX)
		return;
	*pkt = (struct pkt){ .data = all.rx_bytes[all.received++], .room = PACKET_SIZE,
		.len = (uint16_t)(PKT_UDP_PAYLOAD_OFFSET + len) };
	memcpy(pkt->data + PKT_UDP_PAYLOAD_OFFSET, bytes, len);
	burst->datagrams[burst->datagram_count++] = (struct datagram){ .pkt = pkt,
		.payload = pkt->data + PKT_UDP_PAYLOAD_OFFSET, .payload_len = len, .service = SERVICE_NATIVE,
		.peer = *peer };
}

static void
pass_out(struct worker *worker, const uint8_t *bytes, uint16_t len, const struct endpoint *peer)
{
	uint8_t packet[PACKET_SIZE];
	struct reply reply = { .pkt = &(struct pkt){ .data = packet }, .payload_len = len, .peer = peer };

	memcpy(packet + PKT_UDP_PAYLOAD_OFFSET, bytes, len);
	if (!worker->node->cut)
		sock_reply(worker->sock, &reply, 1);
}

static void
receive_mail(struct worker *worker)
{
	struct burst *burst = &all.burst;

	while (worker->mail_count > 0 && burst->datagram_count < BURST_MAX / 2 && burst->answered_count < BURST_MAX) {
		struct mail *mail = worker->mails[worker->mail_first];

		worker->mail_first = (worker->mail_first + 1) % MAIL_MAX;
		worker->mail_count--;
		CHECK(host_accept(worker->serve, burst, &worker->counters, mail));
	}
}

static void
send_mail(struct node *node)
{
	struct outbox *outbox = &all.burst.outbox;

	for (uint32_t i = 0; i < outbox->count; i++) {
		if (outbox->mails[i].to != MAIL_CORE) {
			mail_worker(&node->workers[outbox->mails[i].to], outbox->mails[i].mail);
			continue;
		}
		CHECK(node->core_count < MAIL_MAX);
		node->core_mails[node->core_count++] = outbox->mails[i].mail;
	}
}

/* A slow node's datagrams wait in line; one that is full loses them. */
static void
take_late(struct worker *worker, const uint8_t *bytes, uint16_t len, const struct endpoint *peer)
{
	struct late *late;

	if (!worker->late)
		worker->late = calloc(LATE_MAX, sizeof *worker->late);
	if (worker->late_count == LATE_MAX)
		return;
	late = &worker->late[(worker->late_first + worker->late_count++) % LATE_MAX];
	memcpy(late->bytes, bytes, len);
	late->len = len;
	late->peer = *peer;
	late->due_ns = all.now.mono_ns + worker->node->slow_ns;
}

static bool
has_room(void)
{
	return all.received < BURST_MAX / 2 && all.burst.datagram_count < BURST_MAX - 2;
}

static void
receive_late(struct worker *worker)
{
	while (worker->late_count > 0 && has_room()) {
		struct late *late = &worker->late[worker->late_first];

		if (late->due_ns > all.now.mono_ns)
			break;
		worker->late_first = (worker->late_first + 1) % LATE_MAX;
		worker->late_count--;
		shim_take(worker, &worker->in, pass_in, late->bytes, late->len, &late->peer);
	}
}

static struct worker *
hashed_worker(struct node *node, const struct endpoint *peer)
{
	struct prng hash = { node->hash_key + (strcmp(settings.hash, "ports") == 0 ? peer->port : 0) };

	return &node->workers[prng_below(&hash, node->worker_count)];
}

static void
receive_datagrams(struct worker *worker)
{
	struct burst *burst = &all.burst;
	struct datagram datagrams[BURST_MAX];
	uint32_t room = (BURST_MAX - burst->datagram_count) / 2; /* the shim may double each */
	uint32_t count = sock_datagrams(worker->sock, &burst->spares, datagrams, 0, room);

	for (const struct datagram *d = datagrams; d < datagrams + count && !worker->node->cut; d++) {
		if (settings.hash)
			take_late(hashed_worker(worker->node, &d->peer), d->payload, d->payload_len, &d->peer);
		else if (worker->node->slow_ns > 0)
			take_late(worker, d->payload, d->payload_len, &d->peer);
		else
			shim_take(worker, &worker->in, pass_in, d->payload, d->payload_len, &d->peer);
	}
	receive_late(worker);
	if (count == 0)
		shim_release(worker, &worker->in, pass_in, true);
}

static void
run_worker(struct worker *worker)
{
	struct burst *burst = &all.burst;

	burst->now = all.now = now_read();
	burst->datagram_count = all.received = 0;
	burst->spares.used = 0;
	for (uint32_t i = 0; i < SPARES; i++)
		all.spare_pkts[i] = (struct pkt){ .data = all.spare_bytes[i], .room = PACKET_SIZE };
	receive_mail(worker);
	sock_poll(worker->sock, burst->now.mono_ns);
	receive_datagrams(worker);
	sockets_resume(worker, burst);
	burst->turn_count = sock_turns(worker->sock, burst->now.mono_ns, all.turns, BURST_MAX);
	serve_parse(worker->serve, burst);
	serve_run(worker->serve, burst);
	serve_compose(worker->serve, burst);
	for (uint32_t i = 0; i < burst->reply_count; i++)
		shim_take(worker, &worker->out, pass_out, burst->replies[i].pkt->data + PKT_UDP_PAYLOAD_OFFSET,
		    burst->replies[i].payload_len, burst->replies[i].peer);
	sock_apply(worker->sock, all.turns, burst->turn_count);
	sockets_resume(worker, burst);
	if (burst->datagram_count == 0)
		shim_release(worker, &worker->out, pass_out, true);
	send_mail(worker->node);
	worker->unfinished = serve_tick(worker->serve, &burst->now, 64);
	reclaim_quiescent();
}

/* One turn of each worker and of what is between nodes. Returns whether anything moved. */
static bool
run_all(void)
{
	bool some = false;

	for (uint32_t n = 0; n < all.node_count; n++) {
		struct node *node = &all.nodes[n];

		for (uint32_t i = 0; i < node->worker_count && node->running && !node->paused; i++) {
			run_worker(&node->workers[i]);
			some |= all.burst.datagram_count > 0 || node->workers[i].mail_count > 0 || all.burst.reply_count > 0 ||
			    all.burst.turn_count > 0 || sock_deadline(node->workers[i].sock) == 0 ||
			    serve_waits(node->workers[i].serve) || serve_take_wakes(node->workers[i].serve) != 0 ||
			    node->workers[i].unfinished;
		}
		for (uint32_t i = 0; i < node->worker_count && settings.hash && !node->paused; i++)
			some |= node->workers[i].late_count > 0;
		if (all.node_count > 1 && node->running && !node->paused)
			some |= core_run(node);
	}
	return (all.first && link_deliver()) || some;
}

static bool
bind_from(struct node *node, uint16_t first, struct error *error)
{
	node->first_port = first;
	node->listeners.count = 0;
	for (uint32_t i = 0; i < settings.workers; i++)
		sockets_add(node, (struct sock_listener){ .setting = "--port", .kind = SOCK_KIND_UDP,
		    .service = SERVICE_NATIVE, .worker = (uint8_t)i, .port = (uint16_t)(first + i) }, settings.host);
	sockets_add_tcp(node, "--memcached", SERVICE_MEMCACHED_STREAM, settings.memcached);
	sockets_add_tcp(node, "--resp", SERVICE_RESP, settings.resp);
	if (sock_listeners_open(&node->listeners, error) != STATUS_OK)
		return false;
	node->group = sock_group_create(&node->listeners, settings.workers, UINT32_MAX, error);
	return node->group != NULL;
}

static bool
bind_all(struct node *node, uint16_t port, struct error *error)
{
	uint16_t guess;

	if (port != 0)
		return bind_from(node, port, error);
	for (int tries = 0; tries < 100; tries++) {
		seal_random(&guess, sizeof guess);
		if (bind_from(node, (uint16_t)(20000 + guess % 12000), error))
			return true;
	}
	return false;
}

static struct store *
start_store(uint32_t index, struct error *error)
{
	struct store_config config = { .shard_count = settings.workers, .expected_item_size = 256,
		.memory_bytes = (uint64_t)settings.memory_mb << 20, .items_max = settings.nodes > 1 ? 80000 : 200000, .node = (uint16_t)index,
		.staged_max = 4 * serving_staged_max(), /* for the pages of the longest string */
		.one_writer = settings.one_writer };

	seal_random(config.secret, sizeof config.secret);
	return store_create(&config, error);
}

static struct serve *
start_worker(struct worker *worker, struct serve_config *config, uint32_t number, struct error *error)
{
	worker->in = worker->out = (struct shim){ .loss = settings.loss, .duplicate = settings.duplicate,
		.reorder = settings.reorder };
	worker->in.prng.state = settings.seed + 2 * number + 64 * (worker->node->number - 1);
	worker->out.prng.state = worker->in.prng.state + 1;
	worker->counters = (struct counters){ 0 };
	worker->mail_count = worker->late_count = 0;
	config->worker = number;
	config->counters = &worker->counters;
	if (!sockets_start(worker, number, error))
		return NULL;
	return serve_create(config, error);
}

/* Fills a bound node with life: a boot of its own, an empty store. */
static bool
start_node(struct node *node, struct error *error)
{
	struct serve_config config = { .worker_count = settings.workers, .start_wall_ms = now_read().wall_ms,
		.native_port = node->first_port, .epoch = 1, .require_auth = settings.authenticate,
		.resp_non_atomic = NON_ATOMIC_PLAIN, /* for comparisons with Redis, which has no slots */
		.version = SLIPRING_VERSION, .process_id = (uint64_t)getpid(), .connections_max = CONNECTIONS_MAX,
		.protocols = { [SERVICE_MEMCACHED_STREAM] = &memcached_stream_protocol,
			[SERVICE_RESP] = &resp_stream_protocol },
		.keyspace_events = settings.keyspace_events, .resp_scripts_off = settings.no_lua,
		.commit_delay = serving_commit_delay(), .page_size = serving_page_size(),
		.resp_step_memory = 64 << 20, .attempt_work = serving_attempt_work() };

	seal_random(&node->hash_key, sizeof node->hash_key);
	node->secrets.key_count = 1;
	seal_tag_key(&node->secrets.tag_keys[0], settings.key);
	node->secrets.keyring = settings.keyring;
	snprintf(node->secrets.memcached, sizeof node->secrets.memcached, "%s", settings.memcached_password);
	config.secrets = &node->secrets;
	config.steps = &node->steps;
	config.scripts = node->scripts = script_cache_create();
	config.relays = node->relays = relays_create(settings.workers, CONNECTIONS_MAX);
	if (!node->relays)
		return false;
	node->store = config.store = start_store(node->number - 1, error);
	if (!node->store)
		return false;
	if (all.node_count > 1) {
		core_start(node);
		node_logic_connect(&node->logic, 0, &config); /* without replicas it is the same for all workers */
	}
	seal_random(config.cookie_secret, sizeof config.cookie_secret);
	while (config.boot == 0 || config.boot == NATIVE_BOOT_NOBODY)
		seal_random(&config.boot, sizeof config.boot);
	for (uint32_t i = 0; i < settings.workers; i++)
		config.all_counters[i] = &node->workers[i].counters;
	for (uint32_t i = 0; i < settings.workers; i++) {
		node->workers[i].node = node;
		node->workers[i].serve = start_worker(&node->workers[i], &config, i, error);
		if (!node->workers[i].serve)
			return false;
	}
	node->running = true;
	node->paused = node->cut = false;
	node->core_count = 0;
	return true;
}

static void
stop_node(struct node *node)
{
	for (uint32_t i = 0; i < settings.workers; i++) {
		serve_destroy(node->workers[i].serve);
		sockets_stop(&node->workers[i]);
		free(node->workers[i].late);
		node->workers[i].late = NULL;
	}
	if (all.node_count > 1) {
		node_logic_deinit(&node->logic);
		cluster_deinit(&node->cluster);
	}
	sock_group_destroy(node->group);
	sock_listeners_close(&node->listeners);
	store_destroy(node->store);
	script_cache_destroy(node->scripts);
	relays_destroy(node->relays);
	node->running = false;
}

static void
start_again(struct node *node)
{
	struct error error = { .text = "" };

	CHECK(!node->running && bind_from(node, node->first_port, &error));
	CHECK(start_node(node, &error));
	node_publish(node, all.epoch);
}

static void
publish(uint64_t epoch, uint32_t only)
{
	if (only == 0)
		all.epoch = epoch;
	for (uint32_t i = 0; i < all.node_count; i++)
		if (all.nodes[i].running && (only == 0 || only == i + 1))
			node_publish(&all.nodes[i], epoch);
}

static void
set_state(struct node *node, uint32_t state)
{
	node->state = (uint8_t)state;
	if (state == RING_DEAD)
		node_gone(node);
}

/* One line of the standard input. */
static void
obey(const char *line)
{
	unsigned number = 0, argument = 0;
	struct node *node;
	char word[16];

	CHECK(sscanf(line, "%15s %u %u", word, &number, &argument) >= 2);
	if (strcmp(word, "topology") == 0) {
		publish(number, argument);
		return;
	}
	CHECK(number >= 1 && number <= all.node_count);
	node = &all.nodes[number - 1];
	if (strcmp(word, "replication") == 0) {
		all.replication = (uint8_t)number;
	} else if (strcmp(word, "pause") == 0 || strcmp(word, "wake") == 0) {
		node->paused = word[0] == 'p';
	} else if (strcmp(word, "cut") == 0 || strcmp(word, "mend") == 0) {
		node->cut = word[0] == 'c';
	} else if (strcmp(word, "slow") == 0) {
		node->slow_ns = argument * NS_PER_MS;
	} else if (strcmp(word, "kill") == 0) {
		stop_node(node);
	} else if (strcmp(word, "start") == 0) {
		start_again(node);
		node_gone(node);
	} else if (strcmp(word, "state") == 0) {
		set_state(node, argument);
	} else {
		CHECK(!"a command");
	}
}

/* Lines that have come on the standard input, one after another. False: it has ended, and none will come. */
static bool
take_commands(void)
{
	static char text[256];
	static size_t len;
	ssize_t n = read(STDIN_FILENO, text + len, sizeof text - 1 - len);
	char *end;

	if (n <= 0)
		return n < 0 && errno == EAGAIN;
	len += (size_t)n;
	text[len] = '\0';
	while ((end = strchr(text, '\n'))) {
		*end = '\0';
		obey(text);
		len -= (size_t)(end + 1 - text);
		memmove(text, end + 1, len + 1);
		printf("ok\n");
		fflush(stdout);
	}
	return true;
}

static void
loop(void)
{
	static struct pollfd fds[NODES_MAX * WORKER_MAX + 1];
	bool commanded = all.node_count > 1;

	while (!stopping) {
		nfds_t n = 0;

		commanded = commanded && take_commands();
		if (run_all())
			continue;
		for (uint32_t i = 0; i < all.node_count; i++)
			for (uint32_t w = 0; w < settings.workers && all.nodes[i].running && !all.nodes[i].paused; w++)
				fds[n++] = (struct pollfd){ sock_fd(all.nodes[i].workers[w].sock), POLLIN, 0 };
		if (commanded)
			fds[n++] = (struct pollfd){ STDIN_FILENO, POLLIN, 0 };
		poll(fds, n, 1);
	}
}

static void
read_key(const char *path)
{
	FILE *file = fopen(path, "r");
	unsigned byte;

	for (int i = 0; i < SEAL_SHARED_KEY_LEN; i++) {
		CHECK(file && fscanf(file, "%2x", &byte) == 1);
		settings.key[i] = (uint8_t)byte;
	}
	fclose(file);
	settings.authenticate = true;
}

static void
parse_arguments(int argc, char **argv)
{
	static const struct option options[] = { { "port", 1, NULL, 'p' }, { "host", 1, NULL, 'h' }, { "workers", 1, NULL, 'w' },
		{ "one-writer", 0, NULL, '1' }, { "no-lua", 0, NULL, 'L' }, { "events", 1, NULL, 'E' },
		{ "memory-mb", 1, NULL, 'm' }, { "loss", 1, NULL, 'l' }, { "duplicate", 1, NULL, 'd' },
		{ "reorder", 1, NULL, 'r' }, { "seed", 1, NULL, 's' }, { "key-file", 1, NULL, 'k' },
		{ "nodes", 1, NULL, 'n' }, { "memcached", 1, NULL, 'M' }, { "resp", 1, NULL, 'R' },
		{ "memcached-password", 1, NULL, 'P' }, { "portions", 1, NULL, 'o' }, { "hash", 1, NULL, 'H' },
		{ 0 } };
	int option;

	while ((option = getopt_long(argc, argv, "", options, NULL)) != -1) {
		switch (option) {
		case 'p': settings.port = (uint32_t)atoi(optarg); break;
		case 'h': settings.host = (uint32_t)atoi(optarg); break;
		case '1': settings.one_writer = true; break;
		case 'H': settings.hash = optarg; break;
		case 'L': settings.no_lua = true; break;
		case 'E': CHECK(keyspace_flags_parse(view_text(optarg), &settings.keyspace_events)); break;
		case 'w': settings.workers = (uint32_t)atoi(optarg); break;
		case 'm': settings.memory_mb = (uint32_t)atoi(optarg); break;
		case 'l': settings.loss = atof(optarg) / 100; break;
		case 'd': settings.duplicate = atof(optarg) / 100; break;
		case 'r': settings.reorder = atof(optarg) / 100; break;
		case 's': settings.seed = strtoull(optarg, NULL, 10); break;
		case 'k': read_key(optarg); break;
		case 'n': settings.nodes = (uint32_t)atoi(optarg); break;
		case 'P': settings.memcached_password = optarg; break;
		case 'o': portion_max = (uint32_t)atoi(optarg); break;
		case 'M': settings.memcached = (uint32_t)atoi(optarg); break;
		case 'R': settings.resp = (uint32_t)atoi(optarg); break;
		default: exit(2);
		}
	}
	portion_prng.state = settings.seed;
	mapping_set_one_slot(settings.one_writer && settings.nodes > 1);
	CHECK(settings.workers >= 1 && settings.workers <= WORKER_MAX);
	CHECK(settings.nodes >= 1 && settings.nodes <= NODES_MAX);
}

/* All that nodes share. */
static void
prepare(void)
{
	all.nodes = aligned_alloc(_Alignof(struct node), settings.nodes * sizeof *all.nodes);
	all.node_count = settings.nodes;
	all.last = &all.first;
	all.now = now_read();
	all.burst.turns = all.turns;
	all.burst.requests = calloc(BURST_REQUESTS_MAX, sizeof *all.burst.requests);
	all.burst.responses = calloc(BURST_REQUESTS_MAX, sizeof *all.burst.responses);
	all.burst.replies = calloc(BURST_MAX + SPARE_MAX, sizeof *all.burst.replies);
	all.burst.spares = (struct spares){ all.spare_pkts, SPARES, 0 };
	CHECK(all.nodes && all.burst.requests && all.burst.responses && all.burst.replies);
	memset(all.nodes, 0, settings.nodes * sizeof *all.nodes);
}

static bool
start_all(struct error *error)
{
	for (uint32_t i = 0; i < all.node_count; i++) {
		struct node *node = &all.nodes[i];
		char name[16];

		snprintf(name, sizeof name, "n%u", i + 1);
		node->id = ring_member_id(name, strlen(name));
		node->number = i + 1;
		node->state = RING_ALIVE;
		node->worker_count = settings.workers;
		if (!bind_all(node, i == 0 ? (uint16_t)settings.port : 0, error) || !start_node(node, error))
			return false;
	}
	if (all.node_count > 1)
		publish(1, 0);
	return true;
}

static void
free_all(void)
{
	for (struct link_message *next; all.first; all.first = next) {
		next = all.first->next;
		free(all.first);
	}
	free(all.burst.requests);
	free(all.burst.responses);
	free(all.burst.replies);
	free(all.nodes);
}

int
main(int argc, char **argv)
{
	struct error error = { .text = "" };

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	signal(SIGTERM, on_signal);
	signal(SIGINT, on_signal);
	parse_arguments(argc, argv);
	CHECK(seal_start());
	if (settings.authenticate)
		CHECK((settings.keyring = keyring_create(1)) && keyring_add(settings.keyring, settings.key, 0));
	prepare();
	if (reclaim_start(&error) == STATUS_OK)
		reclaim_register();
	if (error.text[0] || !start_all(&error)) {
		fprintf(stderr, "loopback_node: %s\n", error.text);
		return 1;
	}
	if (all.node_count > 1)
		fcntl(STDIN_FILENO, F_SETFL, O_NONBLOCK);
	printf("ready");
	for (uint32_t i = 0; i < all.node_count; i++)
		printf(" %u", all.nodes[i].first_port);
	printf("\n");
	fflush(stdout);
	loop();
	for (uint32_t i = 0; i < all.node_count; i++)
		if (all.nodes[i].running)
			stop_node(&all.nodes[i]);
	reclaim_unregister();
	reclaim_stop();
	free_all();
	return 0;
}
