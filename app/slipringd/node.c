#include "slipringd/node.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/version.h"
#include "proto/native/native.h"
#include "proto/resp/script_cache.h"
#include "serve/redis/run/step_board.h"
#include "proto/stream.h"
#include "ring/slot.h"
#include "seal/seal.h"
#include "proto/relay.h"
#include "slipringd/connection_file.h"
#include "slipringd/facts.h"
#include "slipringd/log.h"
#include "slipringd/notify.h"
#include "slipringd/sockets.h"
#include "store/hugemem.h"
#include "store/reclaim.h"
#include "slipringd/usage.h"

enum {
	SHARED_POLLS = 64,   /* some 16 us: a client on the same machine has asked again by then */
	TCP_HEADERS_LEN = 52, /* IPv4, TCP and timestamps */
	SLOW_START_MB = 2048, TABLE_TIMEOUT_US = 120000000,
	STAGED_MAX = 32768,  /* writes of a shard that wait for a commit: as many as a worker executes in some 30 ms */
};

_Static_assert(PORT_TAIL_MIN >= sizeof(struct pkt_tail), "a reply's tail leaves room for where it is");

struct node {
	struct node_config config;
	struct serve_secrets *secrets; /* in force: config.secrets and other_secrets take turns */
	struct serve_secrets other_secrets;
	struct store *store;
	struct links links;                  /* with the ports */
	struct sock_group *sockets;          /* NULL without sockets */
	struct worker *workers[WORKER_MAX];
	struct local *local;
	struct connection_file connections;
	struct peer_io *peer_io;             /* these three: NULL for a single node */
	struct senders *senders;
	struct core *core;
	struct net_shared net_shared;        /* of all workers */
	struct script_cache *scripts;        /* likewise */
	struct step_board steps;             /* likewise */
	struct relays *relays;               /* likewise */
	struct stream_usage usage;           /* likewise */
	uint32_t launched;
	bool io_started, reclaim_started;
	struct counters counters[WORKER_MAX], core_counters;
	char worker_facts[IO_SIDES][FACTS_WORKERS_SIZE], socket_facts[FACTS_SOCKETS_SIZE]; /* for STATS */
};

/* By the time, or drawn while the machine does not know it: its clock may begin with the same at every start. */
static uint16_t
boot_id(const struct node_config *config)
{
	uint16_t place = (uint16_t)(4 * slot_crc16(config->name, (uint32_t)strlen(config->name)));

	if ((uint64_t)time(NULL) * MS_PER_SEC < VERSION_EPOCH_MS)
		seal_random(&place, sizeof place);
	return native_boot_id(config->serve.start_wall_ms, place);
}

static void
draw_secrets(struct node_config *config)
{
	seal_random(config->store.secret, sizeof config->store.secret);
	seal_random(config->serve.cookie_secret, sizeof config->serve.cookie_secret);
	seal_random(config->tcp.secret, sizeof config->tcp.secret);
	config->serve.boot = boot_id(config);
}

/* All ports of a node share one MAC and IP address. */
static ON_MAIN enum status
open_side(struct node *node, struct io_config *io, struct error *error)
{
	struct node_config *config = &node->config;

	for (uint32_t i = 0; i < io->worker_count; i++) {
		struct port_info info;
		uint8_t mac[6];

		io_allocate_for(io, i);
		struct port *port = node->links.ports[io->is_spare][i] = port_open(io, i, mac, error);
		io_allocate_for_control(io);
		if (!port)
			return error->status;
		if (!config->has_mac) {
			memcpy(config->mac, mac, 6);
			config->has_mac = true;
		}
		memcpy(io->mac, config->mac, 6);
		port_info(port, &info);
		if (*info.notice)
			log_warn("worker %u: %s", i, info.notice);
	}
	return STATUS_OK;
}

static ON_MAIN enum status
open_ports(struct node *node, struct error *error)
{
	struct node_config *config = &node->config;
	struct io_config spare;

	if (config->has_mac)
		memcpy(config->io.mac, config->mac, 6);
	config->io.mtu = config->tcp.mtu;
	config->io.never_sleeps = config->idle == WORKER_BUSY;
	config->io.tagged = config->vlan != 0;
	if (config->cluster) {
		config->io.peer_port = config->core.port;
		config->io.peer_threads = (uint16_t)(!config->core.on_worker + config->core.threads.count);
	}
	if (open_side(node, &config->io, error) != STATUS_OK)
		return error->status;
	spare = io_spare_config(&config->io);
	if (io_sides(&config->io) > 1 && open_side(node, &spare, error) != STATUS_OK)
		return error->status;
	if (config->ipv6_count)
		net_link_local(config->mac, config->ipv6[0]);
	node->links.io = &config->io;
	node->links.changes = &node->net_shared.link;
	links_look(&node->links);
	return STATUS_OK;
}

/* Describes a worker's port of one side, with the abilities that both sides have, and the losses of both. */
static void
describe_port(const struct node *node, uint32_t side, uint32_t worker, struct port_info *info)
{
	struct port_info other;

	if (!node->links.ports[side][worker]) {
		*info = (struct port_info){ .device = "-", .driver = "sockets", .numa_node = -1,
			.tails = PORT_TAILS_OFF, .accepts_runs = true, .notice = "" };
		return;
	}
	port_info(node->links.ports[side][worker], info);
	if (!node->links.ports[!side][worker])
		return;
	port_info(node->links.ports[!side][worker], &other);
	info->mtu = other.mtu < info->mtu ? other.mtu : info->mtu;
	info->tails = other.tails == PORT_TAILS_REFERRED ? info->tails : other.tails;
	info->tx_checksum &= other.tx_checksum;
	info->accepts_runs &= other.accepts_runs;
	info->rx_missed += other.rx_missed;
	info->rx_nombuf += other.rx_nombuf;
	info->tx_errors += other.tx_errors;
}

static void
add_port(struct net_config *net, uint16_t port, enum service service)
{
	if (port == 0)
		return;
	CHECK(net->port_count < NET_PORTS_MAX);
	net->ports[net->port_count].port = port;
	net->ports[net->port_count++].service = service;
}

static void
fill_net(struct node *node, uint32_t worker, struct net_config *net)
{
	const struct node_config *config = &node->config;
	struct port_info info;

	node_port_info(node, worker, &info);
	memset(net, 0, sizeof *net);
	memcpy(net->mac, config->mac, 6);
	memcpy(net->ipv4, config->ipv4, 4);
	net->ipv4_len = config->ipv4_len;
	net->vlan = config->vlan;
	net->echoes_per_s = config->echoes_per_s;
	net->unreachables_per_s = config->unreachables_per_s;
	net->ipv6_count = config->ipv6_count;
	memcpy(net->ipv6, config->ipv6, sizeof net->ipv6);
	net->announces = worker == 0;
	net->shared = &node->net_shared;
	net->verify_checksums = config->io.profile.verify_checksums;
	net->tx_checksum_offload = info.tx_checksum;
	net->tcp = config->tcp.listen_count > 0;
	for (uint32_t i = 0; i < config->io.worker_count && !config->native_is_closed; i++)
		add_port(net, (uint16_t)(config->serve.native_port + i), SERVICE_NATIVE);
	add_port(net, config->memcached_port, SERVICE_MEMCACHED);
	add_port(net, config->echo_port, SERVICE_ECHO);
	if (config->cluster) {
		add_port(net, config->core.port, SERVICE_PEER);
		net->tell_arp = true;
	}
}

static void
compose_facts(struct node *node)
{
	struct facts_worker facts;
	struct port_info info;

	for (uint32_t side = 0; side < io_sides(&node->config.io); side++) {
		size_t at = 0;

		for (uint32_t i = 0; i < node->config.io.worker_count; i++) {
			describe_port(node, side, i, &info);
			facts_worker(&node->config, &info, i, &facts);
			facts_print_worker(&facts, i, node->worker_facts[side], sizeof node->worker_facts[side], &at);
		}
	}
	facts_print_sockets(&node->config, node->socket_facts, sizeof node->socket_facts);
	node->config.serve.worker_facts = node->worker_facts[0];
	node->config.serve.socket_facts = node->socket_facts;
}

static ON_MAIN enum status
create_worker(struct node *node, uint32_t i, struct error *error)
{
	struct worker_config config = { .idle = node->config.idle, .idle_polls = node->config.idle_polls,
		.idle_sleep_ms = node->config.idle_sleep_ms, .serve = node->config.serve, .tcp = node->config.tcp,
		.tls = node->config.tls.filter };
	struct port_info info;

	/* Other nodes want this CPU, too, and the work there is may wait for one of them. */
	if (node->config.io.float_lcores && node->core && config.idle_polls > SHARED_POLLS)
		config.idle_polls = SHARED_POLLS;
	config.serve.worker = i;
	config.serve.node_name = node->config.name;
	config.serve.sentinel_name = *node->config.sentinel_name ? node->config.sentinel_name : NULL;
	config.serve.client_host = *node->config.client_host ? node->config.client_host : NULL;
	memcpy(config.serve.ip, node->config.address, sizeof config.serve.ip);
	config.sockets = node->sockets;
	config.tcp.hops_max = (uint8_t)(node->config.io.worker_count - 1);
	connection_file_assign(&node->connections, &node->config, i, &config.tcp);
	config.serve.worker_count = node->config.io.worker_count;
	config.serve.store = node->store;
	config.serve.usage = &node->usage;
	config.serve.scripts = node->scripts;
	config.serve.steps = &node->steps;
	config.serve.times_scripts = true;
	config.serve.read_clock = io_mono_ns;
	config.serve.counters = &node->counters[i];
	config.serve.unlinked = &node->links.unlinked;
	config.standby = (struct standby){ .port = node->links.ports[1][i], .wanted = &node->links.side,
		.facts = { node->worker_facts[0], node->worker_facts[1] } };
	if (node->core)
		core_connect_worker(node->core, i, &config.serve);
	else if (node->config.persistence)
		config.serve.commit = persistence_commit(node->config.persistence, i);
	config.serve.protocols[SERVICE_MEMCACHED_STREAM] = &memcached_stream_protocol;
	config.serve.protocols[SERVICE_RESP] = &resp_stream_protocol;
	config.serve.core_counters = node->core ? &node->core_counters : NULL;
	for (uint32_t w = 0; w < node->config.io.worker_count; w++)
		config.serve.all_counters[w] = &node->counters[w];
	fill_net(node, i, &config.net);
	node_port_info(node, i, &info);
	if (node->links.ports[0][i])
		config.tcp.mtu = info.mtu;
	if (strcmp(node->config.io.profile.driver, "net_vhost") != 0) /* a guest keeps its frames until we take them */
		config.tcp.queue_bytes = node->config.io.profile.rx_descriptors * (uint32_t)(MTU - TCP_HEADERS_LEN);
	config.tcp.refer_min = config.serve.refer_min = info.tails == PORT_TAILS_REFERRED ? PORT_TAIL_MIN : 0;
	seal_random(config.fragment_secret, sizeof config.fragment_secret);
	io_allocate_for(&node->config.io, i);
	node->workers[i] = worker_create(&config, node->links.ports[0][i], &node->counters[i], error);
	io_allocate_for_control(&node->config.io);
	return node->workers[i] ? STATUS_OK : error->status;
}

static ON_MAIN enum status
create_workers(struct node *node, struct error *error)
{
	uint32_t count = node->config.io.worker_count;

	for (uint32_t i = 0; i < count; i++)
		if (create_worker(node, i, error) != STATUS_OK)
			return error->status;
	for (uint32_t i = 0; i < count; i++) {
		worker_connect(node->workers[i], node->workers, count);
		worker_connect_local(node->workers[i], local_mailbox(node->local));
		if (node->core)
			worker_connect_core(node->workers[i], node->peer_io, node->senders, core_mailbox(node->core));
	}
	if (node->core) {
		peer_io_connect(node->peer_io, node->workers[0]->mailbox);
		core_connect(node->core, node->workers[0]->mailboxes);
	}
	if (node->core && node->config.core.on_worker) {
		mailbox_move(peer_io_bell(node->peer_io), node->workers[0]->mailbox);
		worker_connect_guest(node->workers[0], &(struct worker_guest){ core_round, core_wait_us, core_take, node->core });
		core_connect_host(node->core, &(struct core_host){ worker_run, node->workers[0] });
	}
	return STATUS_OK;
}

static ON_MAIN enum status
launch_workers(struct node *node, int (*main)(void *worker), struct error *error)
{
	for (; node->launched < node->config.io.worker_count; node->launched++)
		if (io_launch(node->launched, main, node->workers[node->launched]) != STATUS_OK)
			return error_set(error, STATUS_UNAVAILABLE, "lcore of worker %u is busy", node->launched);
	return STATUS_OK;
}

static ON_MAIN void
join_workers(struct node *node)
{
	for (uint32_t i = 0; i < node->launched; i++)
		worker_stop(node->workers[i]);
	for (uint32_t i = 0; i < node->launched; i++)
		io_join(i);
	node->launched = 0;
}

/* Clients are refused meanwhile. A request that waited would be executed after its client has given up. */
static ON_MAIN enum status
load_data(struct node *node, struct error *error)
{
	if (node->core && persistence_start_votes(node->config.persistence, node->config.core.floor_file,
	    peer_io_bell(node->peer_io), error) != STATUS_OK)
		return error->status;
	if ((io_has_card(&node->config.io) && launch_workers(node, worker_refuse, error) != STATUS_OK) ||
	    persistence_start(node->config.persistence, node->store, node->workers, error) != STATUS_OK)
		return error->status;
	join_workers(node);
	return sock_listeners_begin(&node->config.sockets, error);
}

enum status
node_launch(struct node *node, struct error *error)
{
	if ((node->config.persistence ? load_data(node, error) : persistence_outdate(node->config.data_dir, error)) !=
	    STATUS_OK || launch_workers(node, worker_main, error) != STATUS_OK)
		return error->status;
	return node->core ? core_start(node->core, error) : STATUS_OK;
}

static bool
all_accept_runs(const struct node *node)
{
	struct port_info info = { .accepts_runs = true };

	for (uint32_t i = 0; i < node->config.io.worker_count && info.accepts_runs; i++)
		node_port_info(node, i, &info);
	return info.accepts_runs;
}

static ON_MAIN struct senders *
create_senders(struct node *node, struct error *error)
{
	struct node_config *config = &node->config;
	struct senders_config senders = { .card = { .port = node->links.ports[0][0], .vlan = config->vlan },
		.spare = node->links.ports[1][0], .side = &node->links.side,
		.listeners = &config->sockets, .counters = &node->counters[0],
		.thread_count = config->core.threads.count, .core_on_worker = config->core.on_worker };

	memcpy(senders.card.mac, config->mac, sizeof config->mac);
	memcpy(senders.card.ipv4, config->ipv4, sizeof config->ipv4);
	return senders_create(&senders, error);
}

static ON_MAIN enum status
create_core(struct node *node, struct error *error)
{
	struct core_config *config = &node->config.core;

	if (!node->config.cluster)
		return STATUS_OK;
	memcpy(config->net.mac, node->config.mac, 6);
	config->link = &node->net_shared.link;
	config->store = node->store;
	config->relays = node->relays;
	config->persistence = node->config.persistence;
	config->boot = node->config.serve.boot;
	config->cluster.clients.resp_port = node->config.serve.resp_port;
	config->cluster.clients.resp_cluster_port = node->config.serve.resp_cluster_port;
	config->cluster.clients.resp_tls_port = node->config.serve.resp_tls_port;
	config->cluster.clients.resp_tls_cluster_port = node->config.serve.resp_tls_cluster_port;
	config->cluster.clients.resp_redirects = node->config.serve.resp_redirect;
	config->cluster.clients.has_sentinel = *node->config.sentinel_name != 0;
	config->cards_know_items = node->config.store.share != NULL;
	config->net.vlan = node->config.vlan;
	config->on_sockets = !io_has_card(&node->config.io);
	config->worker0 = &node->counters[0];
	config->accepts_runs = all_accept_runs(node);
	node->peer_io =
	    peer_io_create(node->config.io.worker_count, config->threads.count, config->cluster.packet_max, error);
	node->senders = node->peer_io ? create_senders(node, error) : NULL;
	if (!node->senders)
		return error->status;
	node->core = core_create(config, node->peer_io, node->senders, &node->core_counters, error);
	explicit_bzero(config->cluster.keys, sizeof config->cluster.keys);
	return node->core ? STATUS_OK : error->status;
}

static ON_MAIN enum status
start_handshakers(struct node_tls *tls, struct error *error)
{
	if (!tls->credentials)
		return STATUS_OK;
	tls->filter.handshakers = tls_handshakers_create(tls->credentials, &tls->cpus, tls->thread_count, error);
	tls->credentials = NULL;
	return tls->filter.handshakers ? STATUS_OK : error->status;
}

/* Large tables take seconds each, so the operator and the service manager learn of the progress. */
static ON_MAIN void
prepare_shard(void *context, uint32_t shard)
{
	const struct io_config *io = &((const struct node *)context)->config.io;

	io_allocate_for(io, shard);
	if (io->memory_mb < SLOW_START_MB)
		return;
	log_info("making hash table %u of %u", shard + 1, io->worker_count);
	notify_send("EXTEND_TIMEOUT_USEC=%u\nSTATUS=making hash table %u of %u", TABLE_TIMEOUT_US, shard + 1,
	    io->worker_count);
}

/* The ladder up; node_stop is the same ladder down, from wherever this got to. */
static ON_MAIN enum status
start(struct node *node, struct error *error)
{
	if (node->config.sockets.count > 0) {
		const uint32_t wanted = node->config.tcp.connections_max * node->config.io.worker_count;
		const uint32_t allowed = sockets_descriptors(&node->config.sockets, node->config.io.worker_count);

		node->config.serve.descriptors_lacking = wanted > allowed ? wanted - allowed : 0;
		node->config.sockets.is_deferred = node->config.persistence != NULL;
		node->sockets = sockets_open(&node->config.sockets, node->config.io.worker_count, error);
		if (!node->sockets)
			return error->status;
	}
	if (io_start(&node->config.io, error) != STATUS_OK)
		return error->status;
	node->io_started = true;
	if (reclaim_start(error) != STATUS_OK)
		return error->status;
	node->reclaim_started = true;
	/* Each shard's arena takes addresses for twice its budget, and begins at a whole GiB. */
	node->config.io.shares = io_can_share(&node->config.io.profile,
	    2 * node->config.store.memory_bytes + node->config.io.worker_count * (2ull << 30));
	node->config.store.share = node->config.io.shares ? io_share : NULL;
	if ((node->config.cluster && node->config.core.cluster.copies) || node->config.persistence)
		node->config.store.staged_max = STAGED_MAX;
	node->config.store.saves_cpu = !io_has_card(&node->config.io);
	node->config.store.step_keys_max = STORE_STEP_KEYS;
	node->config.store.grows_on_huge_pages = node->config.transparent_huge != ARENA_HUGE_NOTHING;
	node->config.store.before_shard = prepare_shard;
	node->config.store.context = node;
	node->store = store_create(&node->config.store, error);
	io_allocate_for_control(&node->config.io);
	if (!node->store)
		return error->status;
	node->relays = relays_create(node->config.io.worker_count, node->config.serve.connections_max);
	node->config.serve.relays = node->relays;
	node->scripts = script_cache_create();
	if (!node->relays || !node->scripts)
		return error_set(error, STATUS_NO_MEMORY, "no memory for the workers' shared connection state");
	if (io_has_card(&node->config.io) && open_ports(node, error) != STATUS_OK)
		return error->status;
	connection_file_open(&node->connections, &node->config);
	compose_facts(node);
	node->local = local_create(error);
	if (!node->local || start_handshakers(&node->config.tls, error) != STATUS_OK)
		return error->status;
	if (create_core(node, error) != STATUS_OK || create_workers(node, error) != STATUS_OK)
		return error->status;
	return io_has_card(&node->config.io) ? links_watch(&node->links, node->workers[0]->mailboxes, error) : STATUS_OK;
}

struct node *
node_create(const struct node_config *config, struct error *error)
{
	struct node *node;

	arena_use_huge_pages(config->transparent_huge);
	if (config->transparent_huge == ARENA_HUGE_NOTHING) /* memory is scarce (limits_huge_pages) */
		arena_purge_early();
	node = aligned_alloc(64, (sizeof *node + 63) / 64 * 64);
	if (!node) {
		error_set(error, STATUS_NO_MEMORY, "no memory for the node");
		return NULL;
	}
	memset(node, 0, sizeof *node);
	node->config = *config;
	node->config.store.shard_count = config->io.worker_count;
	CHECK(seal_start());
	aead_start();
	draw_secrets(&node->config);
	node->config.serve.secrets = node->secrets = &node->config.secrets;
	if (start(node, error) == STATUS_OK)
		return node;
	node_stop(node);
	return NULL;
}

static ON_MAIN void
stop_workers(struct node *node)
{
	join_workers(node);
	tls_handshakers_destroy(node->config.tls.filter.handshakers);
	tls_credentials_release(node->config.tls.credentials);
	if (node->config.persistence)
		persistence_stop(node->config.persistence);
	for (uint32_t i = 0; i < WORKER_MAX; i++)
		if (node->workers[i])
			worker_destroy(node->workers[i]);
}

static ON_MAIN void
close_ports(struct port *const ports[WORKER_MAX])
{
	for (uint32_t i = 0; i < WORKER_MAX; i++)
		if (ports[i])
			port_stop(ports[i]);
	for (uint32_t i = 0; i < WORKER_MAX; i++)
		if (ports[i])
			port_close(ports[i]);
}

void
node_stop(struct node *node)
{
	links_stop(&node->links);
	if (node->core)
		core_stop(node->core);
	stop_workers(node);
	core_destroy(node->core);
	sockets_close(&node->config.sockets, node->sockets);
	connection_file_close(&node->connections, &node->config);
	senders_destroy(node->senders);
	peer_io_destroy(node->peer_io);
	local_destroy(node->local);
	for (uint32_t side = 0; side < IO_SIDES; side++)
		close_ports(node->links.ports[side]);
	relays_destroy(node->relays);
	hugemem_abandon();
	if (node->store)
		store_destroy(node->store);
	if (node->reclaim_started)
		reclaim_stop();
	if (node->io_started)
		io_stop();
	script_cache_destroy(node->scripts);
	keyring_destroy(node->secrets->keyring);
	free(node);
}

const struct node_config *
node_config(const struct node *node)
{
	return &node->config;
}

const struct counters *
node_counters(const struct node *node, uint32_t worker)
{
	CHECK(worker < node->config.io.worker_count);
	return &node->counters[worker];
}

uint32_t
node_duplicates(const struct node *node)
{
	return atomic_load_explicit(&node->net_shared.duplicates, memory_order_relaxed);
}

const char *
node_port_failure(struct node *node, uint32_t worker, const char **interface)
{
	return io_has_card(&node->config.io) ? links_failure(&node->links, worker, interface) : NULL;
}

uint32_t
node_unlinked(const struct node *node)
{
	return node->links.unlinked;
}

void
node_links(const struct node *node, struct links_report *report)
{
	if (io_has_card(&node->config.io))
		links_report(&node->links, report);
	else
		*report = (struct links_report){ .count = 0 };
}

void
node_port_info(const struct node *node, uint32_t worker, struct port_info *info)
{
	CHECK(worker < node->config.io.worker_count);
	describe_port(node, node->links.side, worker, info);
}

void
node_note_usage(struct node *node)
{
	usage_update(&node->usage, node->store);
}

struct store *
node_store(const struct node *node)
{
	return node->store;
}

struct core *
node_core(const struct node *node)
{
	return node->core;
}

const struct counters *
node_core_counters(const struct node *node)
{
	return node->core ? &node->core_counters : NULL;
}

void
node_hand_over(struct node *node, const atomic_bool *hurry)
{
	if (node->core)
		core_hand_over(node->core, hurry);
}

bool
node_close(struct node *node, enum tcp_stopping how, uint32_t *left)
{
	bool all = true;

	*left = 0;
	for (uint32_t i = 0; i < node->config.io.worker_count; i++) {
		uint32_t of_worker;

		all &= worker_close(node->workers[i], how, &of_worker);
		*left += of_worker;
	}
	return all;
}

void
node_send_clients_away(struct node *node)
{
	for (uint32_t i = 0; i < node->config.io.worker_count; i++)
		serve_send_clients_away(node->workers[i]->serve);
}

void
node_reload(struct node *node, enum level read_level, enum non_atomic non_atomic, uint32_t keyspace_events)
{
	for (uint32_t i = 0; i < node->config.io.worker_count; i++) {
		serve_reload(node->workers[i]->serve, read_level, non_atomic);
		serve_reload_keyspace(node->workers[i]->serve, keyspace_events);
	}
}

void
node_reload_secrets(struct node *node, const struct serve_secrets *secrets)
{
	struct serve_secrets *former = node->secrets;

	if (memcmp(former, secrets, sizeof *secrets) == 0)
		return;
	node->secrets = former == &node->config.secrets ? &node->other_secrets : &node->config.secrets;
	*node->secrets = *secrets;
	for (uint32_t i = 0; i < node->config.io.worker_count; i++)
		serve_reload_secrets(node->workers[i]->serve, node->secrets);
	reclaim_wait();
	keyring_destroy(former->keyring);
	explicit_bzero(former, sizeof *former);
}

void
node_leave(struct node *node, const atomic_bool *hurry)
{
	if (node->core)
		core_leave(node->core, hurry);
}

struct local *
node_local(const struct node *node)
{
	return node->local;
}

void
node_mail(const struct node *node, uint32_t worker, struct mail *mail)
{
	CHECK(worker < node->config.io.worker_count && mail->home == MAIL_HOME_LOCAL);
	CHECK(mailbox_send(node->workers[worker]->mailbox, mail));
}
