#include "slipringd/config/compose.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/check.h"
#include "base/release.h"
#include "base/table_size.h"
#include "slipringd/clock.h"
#include "slipringd/clock_file.h"
#include "slipringd/config/compose_addresses.h"
#include "slipringd/config/compose_cluster.h"
#include "slipringd/config/compose_sockets.h"
#include "slipringd/config/compose_tls.h"
#include "slipringd/config/limits.h"
#include "slipringd/config/ports.h"
#include "slipringd/core/peer_text.h"
#include "slipringd/log.h"
#include "slipringd/logins.h"
#include "slipringd/refusals.h"
#include "machine/cpus.h"
#include "slipringd/memory.h"
#include "slipringd/persistence/volume.h"
#include "slipringd/preflight.h"
#include "slipringd/config/secrets.h"
#include "slipringd/sockets.h"
#include "store/keymap_rte.h"

static bool
is_allowed(const cpu_set_t *allowed, uint32_t cpu)
{
	return cpu < CPU_SETSIZE && CPU_ISSET(cpu, allowed);
}

/* The n-th CPU this process may use, counted from 0. */
static uint32_t
nth_allowed(const cpu_set_t *allowed, uint32_t n)
{
	uint32_t cpu = 0;

	for (;; cpu++)
		if (CPU_ISSET(cpu, allowed) && n-- == 0)
			return cpu;
}

/* The first CPU goes to the main thread and the kernel's housekeeping when there are enough. */
static void
choose_cpus(const struct config *config, const cpu_set_t *allowed, struct io_config *io)
{
	uint32_t count = (uint32_t)CPU_COUNT(allowed), first = count > config->workers;

	for (uint32_t i = 0; i < config->workers; i++)
		io->worker_cpus[i] = config->worker_cpus.count ? config->worker_cpus.values[i] :
		    nth_allowed(allowed, (first + i) % count);
	io->control_cpu = config->control_cpu != NUMBER_AUTO ? config->control_cpu : nth_allowed(allowed, 0);
}

static enum status
fill_cpus(const struct config *config, struct io_config *io, struct error *error)
{
	cpu_set_t allowed;

	if (!cpus_usable("", &allowed))
		return error_set(error, STATUS_IO, "cannot get the allowed CPUs: %s", strerror(errno));
	io->float_lcores = config->float_lcores;
	if (!config->float_lcores && config->workers > (uint32_t)CPU_COUNT(&allowed))
		return error_set(error, STATUS_INVALID,
		    "workers: %u, but only %d CPUs may be used; two workers on one CPU stall each other (set "
		    "float_lcores: true to allow it)", config->workers, CPU_COUNT(&allowed));
	choose_cpus(config, &allowed, io);
	for (uint32_t i = 0; i < config->workers; i++)
		if (!is_allowed(&allowed, io->worker_cpus[i]))
			return error_set(error, STATUS_INVALID, "worker_cpus: CPU %u is not one this process may use "
			    "(see Cpus_allowed_list in /proc/self/status)", io->worker_cpus[i]);
	if (!is_allowed(&allowed, io->control_cpu))
		return error_set(error, STATUS_INVALID, "control_cpu: CPU %u is not one this process may use "
		    "(see Cpus_allowed_list in /proc/self/status)", io->control_cpu);
	return STATUS_OK;
}

/* One name for several workers gives each a queue of it (lib/io/device.c). */
static void
fill_interfaces(const struct config *config, struct io_config *io)
{
	for (uint32_t i = 0; i < config->workers && config->interfaces.count; i++)
		snprintf(io->interfaces[i], sizeof io->interfaces[i], "%s",
		    config->interfaces.values[config->interfaces.count == 1 ? 0 : i]);
	if (config_has_card(config))
		snprintf(io->spare, sizeof io->spare, "%.63s", config->spare_interface);
}

/* The path of a Unix socket is short. If run_dir is too long for this socket, the node does without it. */
static void
fill_telemetry(const struct config *config, struct io_config *io)
{
	const size_t most = sizeof ((struct sockaddr_un *)0)->sun_path - sizeof "/dpdk//dpdk_telemetry.v2:1";

	if (strlen(config->run_dir) + strlen(config->node_id) > most ||
	    strlen(config->run_dir) >= sizeof io->runtime_dir) {
		log_warn("run_dir and node_id are too long for DPDK's telemetry socket; it is disabled");
		return;
	}
	snprintf(io->runtime_dir, sizeof io->runtime_dir, "%.*s", (int)sizeof io->runtime_dir - 1, config->run_dir);
	snprintf(io->name, sizeof io->name, "%s", config->node_id);
}

/* With table: auto, rte_hash may take this fraction of the budget. */
enum { RTE_HASH_BUDGET_PART = 3 };

static bool
has_one_writer(const struct config *config)
{
	if (config->writers != WRITERS_AUTO)
		return config->writers == WRITERS_ONE;
	return !config_has_card(config) && !config->cluster_enabled;
}

/* A table that grows has room for the pages of collections without reserving it. */
static void
replace_rte_hash(struct store_config *store)
{
	store->grows = store_has_page_room(store);
	store->table = NULL;
}

static void
fill_store(const struct config *config, struct store_config *store)
{
	store->shard_count = config->workers;
	store->one_writer = has_one_writer(config);
	store->memory_bytes = config->memory;
	store->extra_all = config->memcached_last_access;
	store->eviction = config_eviction_policy(config->eviction, config->persistence_mode);
	store->loads_all = config->eviction == EVICTION_AUTO;
	store->items_max = config->items_max;
	store->expected_item_size = config->expected_item_size;
	store->page_size = config->resp_enabled ? config->resp_page_size : 0;
	store->grows = config->table == TABLE_COMPACT || (config->table == TABLE_AUTO && !config_has_card(config));
	store->table = store->grows ? NULL : &keymap_rte_hash;
	if (config->table == TABLE_AUTO && store->table && (store_table_bytes(store) > TABLES_BYTES_MAX ||
	    store_table_bytes(store) > config->memory / RTE_HASH_BUDGET_PART ||
	    (store->one_writer && store_lacks_entries(store))))
		replace_rte_hash(store);
}

void
compose_check_tables(const struct config *config, struct problems *problems)
{
	struct store_config store = { 0 };
	struct error error;

	if (config->cluster_witness)
		return;
	fill_store(config, &store);
	if (store_check_config(&store, &error) != STATUS_OK)
		problems_add(problems, false, "%s", error.text);
	/* Unless the user has asked for one writer, the log may be of several, and would not load whole. */
	if (store.one_writer && store_lacks_entries(&store))
		problems_add(problems, config->writers == WRITERS_ONE || config->workers == 1,
		    "with table: rte_hash, one writer holds at most %u million keys, which is too few for this node; "
		    "remove that setting, or set writers: all", table_items_in(TABLE_ENTRIES_MAX) / 1000000);
}

static bool
has_huge_pages(const struct config *config, const struct memory_supply *supply, uint32_t memory_mb)
{
	return config->huge_pages != HUGE_PAGES_NO && memory_page_kb(supply, (uint64_t)memory_mb << 20) != 0;
}

/*
 * Falls back to a smaller table if the free huge pages are enough only for that. Machines that were set up for earlier
 * releases have reserved only that number of pages.
 */
static void
fit_table(const struct config *config, const struct memory_supply *supply, struct store_config *store,
    struct io_config *io)
{
	struct store_config smaller = *store;
	uint32_t smaller_mb;

	if (!store->table || has_huge_pages(config, supply, io->memory_mb))
		return;
	if (config->table == TABLE_AUTO)
		replace_rte_hash(&smaller);
	else
		smaller.page_size = 0;
	smaller_mb = io_memory_mb(io, store_table_bytes(&smaller));
	/* In small pages, rte_hash's room for collections would come on top of `memory`. Growing avoids that. */
	if (!has_huge_pages(config, supply, smaller_mb) && !smaller.grows)
		return;
	*store = smaller;
	io->memory_mb = smaller_mb;
}

/* Chooses the table, and then the kind of pages. `replaced` is a running node that this one will replace, or 0. */
static void
choose_memory(const struct config *config, pid_t replaced, struct store_config *store, struct io_config *io,
    struct problems *problems)
{
	struct memory_supply supply;
	struct store_config for_keys;
	struct error error;
	uint64_t page_kb;

	memory_read(replaced, &supply);
	fill_store(config, store);
	fit_table(config, &supply, store, io);
	for_keys = *store;
	for_keys.page_size = 0;
	page_kb = memory_decide(config, &supply, (uint64_t)io->memory_mb << 20, store_table_bytes(&for_keys),
	    io_check_small_pages(io, &error) == STATUS_OK ? NULL : error.text, problems);
	io->no_huge = page_kb == 0;
	io->giant_pages = page_kb > 2048;
	if (io_locks_memory(io))
		memory_check_locked((uint64_t)io->memory_mb << 20, problems);
}

static void
listen_on(struct tcp_config *tcp, uint16_t port, enum service service, bool announces)
{
	if (port == 0)
		return;
	tcp->listen[tcp->listen_count].port = port;
	tcp->listen[tcp->listen_count].announces = announces;
	tcp->listen[tcp->listen_count++].service = (uint8_t)service;
}

/* Rounds up, because 0 means no timeout. */
static uint32_t
whole_seconds(uint64_t ns)
{
	return (uint32_t)((ns + NS_PER_SEC - 1) / NS_PER_SEC);
}

/* CLIENT LIST shows silent connections, and a handshake's time limit begins before its first byte. */
static void
listen_on_card(struct tcp_config *tcp, struct client_ports ports, bool tls)
{
	listen_on(tcp, ports.memcached, SERVICE_MEMCACHED_STREAM, tls);
	listen_on(tcp, ports.resp, SERVICE_RESP, true);
	listen_on(tcp, ports.resp_cluster, SERVICE_RESP, true);
}

static void
compose_sentinel(const struct config *config, struct node_config *node)
{
	struct why why;

	if (config->resp_cluster != RESP_SENTINEL)
		return;
	snprintf(node->sentinel_name, sizeof node->sentinel_name, "%.*s", SENTINEL_NAME_MAX, config->resp_sentinel_name);
	node->serve.sentinel_needs_login = config->auth_required;
	if (!config->cluster_enabled && *config->cluster_client_host) /* members learn their hosts by gossip */
		CHECK(peer_text_bare_host(config->cluster_client_host, node->client_host, &why));
}

static void
fill_tcp(const struct config *config, struct tcp_config *tcp)
{
	tcp_defaults(tcp);
	if (config_has_card(config)) {
		listen_on_card(tcp, ports_tcp(config, false, REACH_NETWORK), false);
		listen_on_card(tcp, ports_tcp(config, true, REACH_NETWORK), true);
	}
	tcp->zero_window_s = whole_seconds(config->tcp_zero_window);
	tcp->partial_s = whole_seconds(config->tcp_partial);
	tcp->connections_max = config->tcp_connections;
	tcp->memory_bytes = config->tcp_memory;
	tcp->per_source_max = config->tcp_per_source;
	tcp->report_refusal = refusals_report;
	tcp->half_open_max = config->tcp_half_open;
	tcp->idle_timeout_s = whole_seconds(config->tcp_idle_timeout);
	tcp->keepalive_s = whole_seconds(config->tcp_keepalive);
	tcp->wait_max = config->tcp_time_wait;
	tcp->ooo_bytes_max = config->tcp_out_of_order ? config->tcp_out_of_order : config->tcp_memory / 4;
	tcp->resets_per_s = config->tcp_resets;
	tcp->challenges_per_s = config->tcp_challenges;
	tcp->mtu = (uint16_t)config->tcp_mtu;
	tcp->rto_min_us = (uint32_t)(config->tcp_rto_min / NS_PER_US);
}

static uint32_t
fill_prefixes(const struct prefixes *from, struct serve_prefix *to)
{
	for (uint32_t i = 0; i < from->count; i++) {
		memcpy(to[i].ip, from->values[i].ip, 16);
		to[i].bits = from->values[i].len;
	}
	return from->count;
}

static void
fill_services(const struct config *config, struct node_config *node)
{
	const struct client_ports plain = ports_plain(config), tls = ports_tls(config);

	node->serve.native_port = (uint16_t)config->native_port;
	node->native_is_closed = ports_door(config, DOOR_NATIVE).reach != REACH_NETWORK;
	node->serve.require_auth = config->native_require_auth;
	node->serve.require_sealed = config->native_require_sealed;
	node->serve.report_login = logins_report;
	node->serve.item_len_max = (uint32_t)config->memcached_max_item_size;
	node->serve.notes_reads = config->memcached_last_access;
	node->serve.resp_work_limit_ns = config->resp_work_limit;
	node->serve.resp_subscriber_bytes = (uint32_t)config->resp_subscriber_memory;
	node->serve.idle_timeout_s = (uint32_t)((config->tcp_idle_timeout + NS_PER_SEC - 1) / NS_PER_SEC);
	node->serve.report_refusal = refusals_report;
	node->serve.page_size = config->resp_page_size;
	node->serve.resp_scripts_off = !config->resp_scripts;
	node->serve.resp_database = config->resp_database;
	node->serve.keyspace_events = config_keyspace_events(config);
	node->serve.resp_non_atomic = (uint8_t)config->resp_non_atomic;
	node->serve.resp_redirect = config->resp_cluster == RESP_REDIRECT;
	node->serve.resp_standalone = config_looks_standalone(config);
	compose_sentinel(config, node);
	node->serve.resp_cluster_port = plain.resp_cluster;
	node->serve.resp_tls_cluster_port = tls.resp_cluster;
	node->serve.read_repair = config->cluster_read_repair_enabled;
	node->serve.read_level = (uint8_t)compose_read_level(config);
	node->serve.resp_port = plain.resp;
	node->serve.resp_tls_port = tls.resp;
	node->serve.memcached_port = plain.memcached ? plain.memcached : tls.memcached;
	node->serve.process_id = (uint64_t)getpid();
	node->echo_port = (uint16_t)config->echo_port;
	fill_tcp(config, &node->tcp);
	compose_sockets(config, &node->sockets);
	node->serve.sockets_forward = config_has_card(config);
	/* Each transport has its own connections. */
	node->serve.connections_max = config->tcp_connections * (node->tcp.listen_count && node->sockets.count ? 2 : 1);
	node->serve.test_network_count = fill_prefixes(&config->native_test_networks, node->serve.test_networks);
	if (node->serve.test_network_count)
		log_warn(
		    "native.test_networks is set: anyone who can forge an address in these networks can have answers "
		    "sent to it");
	if (!config->memcached_udp)
		return;
	if (ports_door(config, DOOR_MEMCACHED_UDP).reach == REACH_NETWORK)
		node->memcached_port = (uint16_t)config->memcached_port;
	node->serve.memcached_allow_count = fill_prefixes(&config->memcached_allow, node->serve.memcached_allow);
}

_Static_assert((int)VALUE_LIST_MAX <= (int)SERVE_PREFIXES_MAX, "every prefix of the configuration fits");

static void
fill_address(const struct config *config, struct node_config *node)
{
	static const uint8_t none[6];

	memcpy(node->ipv4, config->ipv4.address, 4);
	node->ipv4_len = config->ipv4.len;
	if (config_has_card(config))
		endpoint_map_ipv4(node->address, node->ipv4);
	else if (sock_ip_parse(config->sockets_bind.values[0], node->address) && sock_ip_is_wildcard(node->address))
		sock_ip_to_loopback(node->address);
	node->has_mac = memcmp(config->mac, none, 6) != 0;
	memcpy(node->mac, config->mac, 6);
	node->vlan = (uint16_t)config->vlan;
	node->echoes_per_s = config->icmp_echoes;
	node->unreachables_per_s = config->icmp_unreachables;
	node->ipv6_count = config->ipv6.count ? 1 : 0;
	for (uint32_t i = 0; i < config->ipv6.count && node->ipv6_count < NET_IPV6_MAX; i++) {
		struct ipv6_prefix prefix;
		struct why why;

		if (value_ipv6_prefix_parse(config->ipv6.values[i], &prefix, &why)) /* verified before */
			memcpy(node->ipv6[node->ipv6_count++], prefix.address, 16);
	}
}

enum status
compose_io(const struct config *config, const struct io_profile *profile, struct io_config *io, struct error *error)
{
	struct store_config store = { 0 };

	fill_store(config, &store);
	io->worker_count = config->workers;
	io->profile = *profile;
	fill_interfaces(config, io);
	io->memory_mb = io_memory_mb(io, store_table_bytes(&store));
	return fill_cpus(config, io, error);
}

/* If the core's own thread shares the worker's CPU, the two wait for each other's time slices. */
static bool
core_on_worker(const struct config *config, const struct io_config *io)
{
	if (config->cluster_core == CORE_AUTO)
		return io->float_lcores || io->control_cpu == io->worker_cpus[0];
	return config->cluster_core == CORE_WORKER;
}

/* Whether a worker or the control core runs on this CPU. */
static bool
is_taken(const struct io_config *io, uint32_t cpu)
{
	for (uint32_t i = 0; i < io->worker_count; i++)
		if (io->worker_cpus[i] == cpu)
			return true;
	return cpu == io->control_cpu;
}

static enum status
fill_threads(const struct config *config, const struct io_config *io, struct replication_threads_config *threads,
    struct error *error)
{
	const struct numbers *list = &config->cluster_replication_cpus;
	cpu_set_t allowed;

	if (!config->cluster_enabled || !cpus_usable("", &allowed))
		return STATUS_OK;
	threads->floating = io->float_lcores;
	for (; threads->count < list->count; threads->count++) {
		uint32_t cpu = threads->cpus[threads->count] = list->values[threads->count];

		if (!is_allowed(&allowed, cpu))
			return error_set(error, STATUS_INVALID, "cluster.replication_cpus: CPU %u is not one this "
			    "process may use (see Cpus_allowed_list in /proc/self/status)", cpu);
		if (!io->float_lcores && is_taken(io, cpu))
			return error_set(error, STATUS_INVALID, "cluster.replication_cpus: a worker or the control "
			    "core runs on CPU %u; choose a spare one, or change worker_cpus and control_cpu", cpu);
	}
	return STATUS_OK;
}

/* With a cluster or persistence, the clock does not start before the time that the node's versions have reached. */
static void
start_clock(const struct config *config, struct node_config *node)
{
	uint64_t least_ms = 0;
	struct error error;

	if (node->cluster || node->persistence) {
		snprintf(node->clock_file, sizeof node->clock_file, "%s/%s.clock", config->state_dir, config->node_id);
		if (clock_file_read(node->clock_file, &least_ms, &error) != STATUS_OK)
			log_warn("%s; versions begin at the wall clock's time", error.text);
	}
	if (node->persistence && persistence_least_ms(node->persistence) > least_ms)
		least_ms = persistence_least_ms(node->persistence);
	io_clock_start(least_ms);
	node->serve.start_wall_ms = io_wall_ms();
	node->started_ms = clock_ms();
}

enum status
compose_node(const struct config *config, const struct io_profile *profile, struct persistence *persistence,
    struct node_config *node, struct error *error)
{
	const struct cgroup_limits limits = cgroup_limits_read("");
	struct problems problems = { 0 };

	memset(node, 0, sizeof *node);
	snprintf(node->name, sizeof node->name, "%s", config->node_id);
	node->idle = config->idle == IDLE_BUSY ? WORKER_BUSY : WORKER_ADAPTIVE;
	node->idle_polls = config->idle_polls;
	node->idle_sleep_ms = (uint32_t)(config->idle_sleep / NS_PER_MS);
	node->serve.version = SLIPRING_VERSION;
	snprintf(node->connection_file, sizeof node->connection_file, "%.80s/%s.connections", config->run_dir,
	    config->node_id);
	fill_telemetry(config, &node->io);
	fill_services(config, node);
	fill_address(config, node);
	if (secrets_clients(config, &node->secrets, error) != STATUS_OK)
		return error->status;
	config_data_path(config, node->data_dir);
	node->persistence = persistence;
	node->serve.persistence = persistence ? persistence_state(persistence) : NULL;
	node->cluster = config->cluster_enabled;
	if (node->cluster && (compose_cluster(config, &node->core, error) != STATUS_OK ||
	    compose_floor(config, &node->core, error) != STATUS_OK))
		return error->status;
	start_clock(config, node);
	if (compose_io(config, profile, &node->io, error) != STATUS_OK ||
	    fill_threads(config, &node->io, &node->core.threads, error) != STATUS_OK)
		return error->status;
	node->core.on_worker = core_on_worker(config, &node->io);
	node->transparent_huge = limits_huge_pages(&limits, config);
	node->serve.resp_step_memory = limits_step_memory(&limits, config);
	limits_warn(&limits, config, &problems);
	memory_start_lock();
	choose_memory(config, 0, &node->store, &node->io, &problems);
	node->store.overhead_max = limits_write_overhead(&limits, config);
	node->core.backlog_bytes = limits_backlog_bytes(config);
	volume_warn(config, node->store.memory_bytes, &problems);
	if (config->table == TABLE_AUTO && config_has_card(config) && !node->store.table)
		log_info("using the compact table: rte_hash needs more huge pages, over a third of `memory` or "
		    "over 56 GiB");
	if (preflight_verdict(&problems, error) != STATUS_OK)
		return error->status;
	if (!node->io.no_huge || (config->huge_pages == HUGE_PAGES_NO && config_has_card(config)))
		log_info("%s huge pages: %u MiB for packets and tables", node->io.no_huge ? "no" : "using",
		    node->io.memory_mb);
	return compose_tls(config, node, error);
}

void
compose_look(const struct config *config, const struct io_profile *profile, pid_t self, struct problems *problems)
{
	const struct cgroup_limits limits = cgroup_limits_read("");
	static struct sock_listeners sockets;
	static struct core_config core;
	static struct io_config io;
	struct store_config store = { 0 };
	struct node_tls tls;
	struct error error;

	limits_warn(&limits, config, problems);
	memset(&io, 0, sizeof io);
	if (compose_io(config, profile, &io, &error) != STATUS_OK ||
	    (config_has_tls(config) && compose_tls_cpus(config, &io, &tls, &error) != STATUS_OK))
		problems_add(problems, false, "%s", error.text);
	choose_memory(config, self, &store, &io, problems);
	volume_warn(config, store.memory_bytes, problems);
	compose_sockets(config, &sockets);
	if (!self && sockets_try(&sockets, &error) != STATUS_OK)
		problems_add(problems, false, "%s", error.text);
	if (config_has_state(config) && !config->state_dir_is_users) /* that one is created with its parents */
		preflight_look_at_folder("state_dir", config->state_dir, problems);
	if (!config->cluster_enabled)
		return;
	memset(&core, 0, sizeof core);
	if (compose_check_floor(config, &error) != STATUS_OK ||
	    compose_addresses(config, &core, problems, &error) != STATUS_OK ||
	    fill_threads(config, &io, &core.threads, &error) != STATUS_OK)
		problems_add(problems, false, "%s", error.text);
}
