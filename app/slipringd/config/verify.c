/* Rules between keys. Each names the key whose line is to be changed. */
#include <stdarg.h>
#include <string.h>
#include <arpa/inet.h>

#include "slipringd/config/config.h"
#include "slipringd/config/ports.h"
#include "control/listen.h"
#include "net/neighbour.h"
#include "net/net.h"
#include "slipringd/core/peer_text.h"
#include "pubsub/keyspace.h"
#include "serve/admit.h"
#include "sock/listeners.h"

struct verify {
	const struct schema *schema;
	const struct config *config;
	struct problems *problems;
};

/* "place: path: text" for a key; one that was given nowhere has no place. */
static void __attribute__((format(printf, 3, 4)))
complain(const struct verify *verify, enum config_key key, const char *format, ...)
{
	char place[PLACE_SIZE], text[260];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	config_place(verify->config, verify->schema, key, place, sizeof place);
	if (verify->config->origins[key].source == SOURCE_DEFAULT)
		problems_add(verify->problems, false, "%s: %s", verify->schema->keys[key].path, text);
	else
		problems_add(verify->problems, false, "%s: %s: %s", place, verify->schema->keys[key].path, text);
}

static void
verify_interfaces(const struct verify *verify)
{
	const struct texts *list = &verify->config->interfaces;
	uint32_t workers = verify->config->workers;

	if (list->count > 1 && list->count != workers)
		complain(verify, CONFIG_interfaces, "%u interfaces for %u workers; give one for each worker "
		    "(the same again for another of its queues), or one for all", list->count, workers);
}

static void
verify_spare(const struct verify *verify)
{
	const struct texts *list = &verify->config->interfaces;
	const char *spare = verify->config->spare_interface;

	if (!*spare)
		return;
	if (list->count == 0)
		complain(verify, CONFIG_spare_interface, "interfaces is empty; name the first port there");
	else if (config_has_several_interfaces(verify->config))
		complain(verify, CONFIG_spare_interface, "interfaces names several devices; name only one there, with a "
		    "queue for each worker");
	else if (strcmp(spare, list->values[0]) == 0)
		complain(verify, CONFIG_spare_interface, "%s is in interfaces too; name another port", spare);
}

static void
verify_cpus_differ(const struct verify *verify, enum config_key key, const struct numbers *list, const char *threads)
{
	for (uint32_t i = 0; i < list->count && !verify->config->float_lcores; i++)
		for (uint32_t j = 0; j < i; j++)
			if (list->values[i] == list->values[j])
				complain(verify, key,
				    "CPU %u is listed twice; two %s on one CPU stall each other (set "
				    "float_lcores: true to allow it)", list->values[i], threads);
}

static void
verify_cpus(const struct verify *verify)
{
	const struct numbers *list = &verify->config->worker_cpus, *spare = &verify->config->cluster_replication_cpus;

	if (list->count && list->count != verify->config->workers)
		complain(verify, CONFIG_worker_cpus, "%u CPUs for %u workers; give one for each, or none",
		    list->count, verify->config->workers);
	verify_cpus_differ(verify, CONFIG_worker_cpus, list, "workers");
	if (spare->count > REPLICATION_THREADS_MAX)
		complain(verify, CONFIG_cluster_replication_cpus, "%u CPUs; a node has at most %d replication threads",
		    spare->count, REPLICATION_THREADS_MAX);
	verify_cpus_differ(verify, CONFIG_cluster_replication_cpus, spare, "threads");
}

static void
verify_mtu(const struct verify *verify)
{
	const struct config *config = verify->config;

	if (config->cluster_enabled && config_has_card(config) && config->cluster_mtu > MTU &&
	    config->cluster_mtu > config->tcp_mtu)
		complain(verify, CONFIG_cluster_mtu, "%u is more than the card is set up for; set tcp.mtu: %u too, if "
		    "its driver supports jumbo frames", config->cluster_mtu, config->cluster_mtu);
}

static void
verify_ports(const struct verify *verify)
{
	const struct config *config = verify->config;
	uint32_t last = config->native_port + config->workers - 1;

	if (last > 65535)
		complain(verify, CONFIG_native_port, "%u workers need ports %u..%u, but the highest port is 65535",
		    config->workers, config->native_port, last);
	if (config->memcached_udp && config->memcached_port >= config->native_port &&
	    config->memcached_port <= last)
		complain(verify, CONFIG_memcached_port, "%u is one of the native ports %u..%u",
		    config->memcached_port, config->native_port, last);
	if (config->echo_port >= config->native_port && config->echo_port <= last)
		complain(verify, CONFIG_echo_port, "%u is one of the native ports %u..%u",
		    config->echo_port, config->native_port, last);
	if (config->memcached_udp && config->echo_port == config->memcached_port)
		complain(verify, CONFIG_echo_port, "%u is also memcached.port", config->echo_port);
	if (config->memcached_tcp && config->resp_enabled && config->resp_port == config->memcached_port)
		complain(verify, CONFIG_resp_port, "%u is also memcached.port; each protocol needs its own TCP port",
		    config->resp_port);
	if (config->memcached_tcp && config->resp_enabled && config->resp_cluster_port == config->memcached_port)
		complain(verify, CONFIG_resp_cluster_port,
		    "%u is also memcached.port; each protocol needs its own TCP port",
		    config->resp_cluster_port);
}

static void
verify_tls_ports(const struct verify *verify)
{
	const struct client_ports plain = ports_plain(verify->config), tls = ports_tls(verify->config);
	const struct {
		enum config_key key;
		uint16_t port;
	} ports[] = {
		{ CONFIG_resp_tls_port, tls.resp }, { CONFIG_resp_tls_cluster_port, tls.resp_cluster },
		{ CONFIG_memcached_tls_port, tls.memcached }, { CONFIG_resp_port, plain.resp },
		{ CONFIG_resp_cluster_port, plain.resp_cluster }, { CONFIG_memcached_port, plain.memcached },
	};
	const size_t count = sizeof ports / sizeof *ports, tls_count = count / 2;

	for (size_t i = 0; i < tls_count; i++)
		for (size_t k = i + 1; k < count; k++)
			if (ports[i].port != 0 && ports[i].port == ports[k].port)
				complain(verify, ports[i].key, "%u is also %s; choose another port%s", ports[i].port,
				    verify->schema->keys[ports[k].key].path,
				    k < tls_count ? "" : ", or close the clear-text ones with tls.only: true");
}

static void
verify_tls(const struct verify *verify)
{
	const struct config *config = verify->config;

	if (*config->tls_cert && !*config->tls_key)
		complain(verify, CONFIG_tls_cert, "tls.key is empty; a certificate needs its key");
	if (*config->tls_key && !*config->tls_cert)
		complain(verify, CONFIG_tls_key, "tls.cert is empty; a key needs its certificate");
	if (*config->tls_client_ca && !*config->tls_cert)
		complain(verify, CONFIG_tls_client_ca, "tls.cert is empty; client certificates need TLS");
	if (config->auth_certificate_users && (!*config->tls_client_ca || !*config->auth_users_file))
		complain(verify, CONFIG_auth_certificate_users, "this needs tls.client_ca and auth.users_file");
	if (config->tls_only && !*config->tls_cert)
		complain(verify, CONFIG_tls_only, "tls.cert is empty, so no Redis or memcached client could connect");
	if (config->tls_only && config->memcached_udp)
		complain(verify, CONFIG_memcached_udp, "these datagrams are clear text, and tls.only is set");
	verify_tls_ports(verify);
}

static void
verify_memory(const struct verify *verify)
{
	char memory[32], ram[32];
	uint64_t ram_bytes = verify->schema->ram_bytes;

	if (verify->config->memory <= ram_bytes)
		return;
	value_size_print(verify->config->memory, memory, sizeof memory);
	value_size_print(ram_bytes >> 20 << 20, ram, sizeof ram);
	complain(verify, CONFIG_memory, "%s is more than the machine's RAM of %s; try 50%%", memory, ram);
}

/* Less than a connection's own bound, or more than there is to share, is a slip of the pen. */
static void
verify_tcp(const struct verify *verify)
{
	enum { CONNECTION_BYTES = 65536, SUBSCRIBER_DEFAULT_BYTES = 32 << 20 };
	const struct config *config = verify->config;
	char given[32], memory[32];

	value_size_print(config->tcp_out_of_order, given, sizeof given);
	value_size_print(config->tcp_memory, memory, sizeof memory);
	if (config->tcp_out_of_order > config->tcp_memory)
		complain(verify, CONFIG_tcp_out_of_order, "%s is more than tcp.memory (%s), of which it is a part",
		    given, memory);
	else if (config->tcp_out_of_order && config->tcp_out_of_order < CONNECTION_BYTES)
		complain(verify, CONFIG_tcp_out_of_order,
		    "%s is less than one connection may need (64K); 0 gives a quarter of tcp.memory", given);
	if (config->resp_subscriber_memory > SUBSCRIBER_DEFAULT_BYTES &&
	    config->resp_subscriber_memory > config->tcp_memory / 2)
		complain(verify, CONFIG_resp_subscriber_memory,
		    "subscribers get at most half of tcp.memory (%s); raise that too", memory);
}

/* Frames from there are executed unproven: with these the node answers no forged address of the Internet. */
static void
verify_test_networks(const struct verify *verify)
{
	static const struct serve_prefix private[] = { /* RFC 1918, RFC 2544, RFC 4193 */
		{ { [10] = 0xff, 0xff, 10 }, 104 }, { { [10] = 0xff, 0xff, 172, 16 }, 108 },
		{ { [10] = 0xff, 0xff, 192, 168 }, 112 }, { { [10] = 0xff, 0xff, 198, 18 }, 111 },
		{ { 0xfc }, 7 },
	};
	const struct prefixes *networks = &verify->config->native_test_networks;

	for (uint32_t i = 0; i < networks->count; i++) {
		bool found = false;

		for (size_t k = 0; !found && k < sizeof private / sizeof private[0]; k++)
			found = networks->values[i].len >= private[k].bits &&
			    admit_listed(&private[k], 1, networks->values[i].ip);
		if (!found)
			complain(verify, CONFIG_native_test_networks,
			    "number %u is not a private network; frames with an unverified source address are accepted "
			    "only from 10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, 198.18.0.0/15 and fc00::/7", i + 1);
	}
}

static void
verify_access(const struct verify *verify)
{
	const struct config *config = verify->config;

	if (!config->ipv4.len && config_has_card(config))
		complain(verify, CONFIG_ipv4, "not given; the node needs an address to answer on: "
		    "ipv4: 10.9.0.1/24 in the configuration, or --ipv4 10.9.0.1/24");
	if (config->memcached_udp && !config->memcached_allow.count)
		complain(verify, CONFIG_memcached_udp,
		    "memcached.allow is empty, so no client would be answered; list the clients' networks");
	if (*config->native_user_keys_file && !*config->auth_users_file)
		complain(verify, CONFIG_native_user_keys_file, "auth.users_file is empty, so there are no such users");
	if (config->native_require_auth && !config_has_native_keys(config) && !config->auth_required)
		complain(verify,
		    config->native_require_sealed ? CONFIG_native_require_sealed : CONFIG_native_require_auth,
		    "native.shared_key_file is empty, so no client could authenticate; make a key: "
		    "head -c 32 /dev/urandom | od -An -tx1 | tr -d ' \\n'");
}

static void
verify_open(const struct verify *verify)
{
	const struct config *config = verify->config;

	for (uint32_t i = 0; i < config->auth_open.count; i++)
		if (!ports_is_protocol(config->auth_open.values[i]))
			complain(verify, CONFIG_auth_open, "'%s' is not one of resp, memcached, memcached_udp and native",
			    config->auth_open.values[i]);
	if (config->auth_required && config->auth_open.count > 0)
		complain(verify, CONFIG_auth_open, "auth.required allows no open port; use only one of the two");
	else if (config->native_require_auth && ports_is_left_open(config, "native"))
		complain(verify, CONFIG_auth_open, "native is listed, but native.require_%s demands a key; use only one "
		    "of the two", config->native_require_sealed ? "sealed" : "auth");
	if (config->auth_required && config->cluster_enabled && config->cluster_insecure)
		complain(verify, CONFIG_cluster_insecure, "anyone could join, and auth.required is set; use "
		    "cluster.key_file");
}

static bool
serves_clients(const struct config *config)
{
	for (enum door_id id = 0; id < DOOR_CLIENT_PORTS; id++)
		if (ports_door(config, id).reach != REACH_NOBODY)
			return true;
	return *config->resp_socket || *config->memcached_socket;
}

/* ports.h keeps every such node safe. These rules refuse one that would not serve those whom it is meant for. */
static void
verify_reach(const struct verify *verify)
{
	const struct config *config = verify->config;

	if (config->memcached_udp && ports_door(config, DOOR_MEMCACHED_UDP).reach == REACH_NOBODY)
		complain(verify, CONFIG_memcached_udp, "these datagrams carry no password, and other clients need a "
		    "secret; turn them off, or add memcached_udp to auth.open");
	if (!serves_clients(config))
		complain(verify, CONFIG_auth_required, "no protocol has a secret and is enabled, so no client could "
		    "connect; set resp.password_file, memcached.password_file, native.shared_key_file or tls.client_ca");
	else if (config_is_exposed(config) && !ports_have_secret(config) && !config->auth_required &&
	    !config->sockets_insecure && config->auth_open.count == 0)
		complain(verify, config_has_card(config) ? CONFIG_ipv4 : CONFIG_sockets_bind, "other machines can reach "
		    "this address, and no protocol has a password; set resp.password_file, or, on a network that you "
		    "trust, add this line to the configuration: sockets.insecure: true");
}

/* A wildcard has every address of its family, and the kernel lets no port be bound twice. */
static bool
overlaps(const uint8_t a[16], const uint8_t b[16])
{
	return endpoint_is_mapped(a) == endpoint_is_mapped(b) &&
	    (memcmp(a, b, 16) == 0 || sock_ip_is_wildcard(a) || sock_ip_is_wildcard(b));
}

static bool
verify_bind(const struct verify *verify)
{
	const struct texts *texts = &verify->config->sockets_bind;
	uint8_t ips[VALUE_LIST_MAX][16];

	if (texts->count > SOCK_BIND_MAX)
		complain(verify, CONFIG_sockets_bind, "%u addresses are more than %d", texts->count, SOCK_BIND_MAX);
	for (uint32_t i = 0; i < texts->count; i++) {
		if (!sock_ip_parse(texts->values[i], ips[i])) {
			complain(verify, CONFIG_sockets_bind,
			    "'%s' is not an address such as 127.0.0.1, ::1 or 0.0.0.0; host names and ports are not "
			    "allowed", texts->values[i]);
			return false;
		}
		for (uint32_t j = 0; j < i; j++)
			if (overlaps(ips[i], ips[j]))
				complain(verify, CONFIG_sockets_bind, "%s and %s overlap; give one of them",
				    texts->values[j], texts->values[i]);
	}
	return true;
}

static void
verify_sockets(const struct verify *verify)
{
	const struct config *c = verify->config;

	if (!verify_bind(verify) || c->cluster_witness)
		return;
	verify_reach(verify);
	if (*c->resp_socket && !c->resp_enabled)
		complain(verify, CONFIG_resp_socket, "resp.enabled is false, so no client would be answered");
	if (*c->resp_socket && strcmp(c->resp_socket, c->memcached_socket) == 0)
		complain(verify, CONFIG_resp_socket,
		    "this is also memcached.socket; each protocol needs its own socket");
	if (c->ipv6.count > 0 && !config_has_card(c))
		complain(verify, CONFIG_ipv6,
		    "this setting is for a network card, but interfaces is empty; list the kernel's addresses in "
		    "sockets.bind");
}

static void
verify_keyspace_events(const struct verify *verify)
{
	const uint32_t channels = KEYSPACE_BY_KEY | KEYSPACE_BY_EVENT;
	uint32_t flags;

	if (!keyspace_flags_parse(view_text(verify->config->resp_notify_keyspace_events), &flags))
		complain(verify, CONFIG_resp_notify_keyspace_events,
		    "the letters are K, E, A, g, $, l, s, h, z, x, e, t, d and n; misses (m) are not published");
	else if (flags != 0 && (!(flags & channels) || !(flags & ~channels)))
		complain(verify, CONFIG_resp_notify_keyspace_events,
		    "this would publish nothing; give K or E for the channels, and a class of events, as in Ex or KEA");
}

/* Whoever can reach the control plane can change the node: no way in without a token, none in clear text. */
static void
verify_control(const struct verify *verify)
{
	const struct config *config = verify->config;
	struct sockaddr_storage address;

	if (*config->control_tls_cert && !*config->control_tls_key)
		complain(verify, CONFIG_control_tls_cert, "control.tls_key is empty; a certificate needs its key");
	if (*config->control_tls_key && !*config->control_tls_cert)
		complain(verify, CONFIG_control_tls_key, "control.tls_cert is empty; a key needs its certificate");
	if (*config->control_tls_client_ca && !*config->control_tls_cert)
		complain(verify, CONFIG_control_tls_client_ca,
		    "control.tls_cert is empty; client certificates need TLS");
	if (!*config->control_listen)
		return;
	if (!listen_parse(config->control_listen, &address)) {
		complain(verify, CONFIG_control_listen,
		    "'%s' is not an address and port such as 127.0.0.1:7480 or [::1]:7480", config->control_listen);
		return;
	}
	if (!*config->control_tokens_file)
		complain(verify, CONFIG_control_listen,
		    "control.tokens_file is empty, so no caller could authenticate");
	if (!listen_is_loopback(&address) && !*config->control_tls_cert && !config->control_insecure)
		complain(verify, CONFIG_control_listen,
		    "others can reach %s, and tokens would travel in clear text; give control.tls_cert and "
		    "control.tls_key (or set control.insecure: true)", config->control_listen);
}

static bool
is_near(const struct ipv4_prefix *prefix, const uint8_t ip[4])
{
	uint32_t differs = 0;

	for (int i = 0; i < 4; i++)
		differs = differs << 8 | (uint32_t)(prefix->address[i] ^ ip[i]);
	return prefix->len == 0 || differs >> (32 - prefix->len) == 0;
}

static void
verify_gateway(const struct verify *verify)
{
	const struct config *config = verify->config;
	uint8_t gateway[4], ipv6[16];

	if (!*config->gateway)
		return;
	if (inet_pton(AF_INET6, config->gateway, ipv6) == 1)
		complain(verify, CONFIG_gateway,
		    "'%s' is an IPv6 address, but no IPv6 router is needed: nodes use IPv4 between them, and replies "
		    "to clients go back through the router that delivered the request", config->gateway);
	else if (inet_pton(AF_INET, config->gateway, gateway) != 1)
		complain(verify, CONFIG_gateway, "'%s' is not an IPv4 address", config->gateway);
	else if (!is_near(&config->ipv4, gateway) || memcmp(gateway, config->ipv4.address, 4) == 0)
		complain(verify, CONFIG_gateway, "%s is %s; the router must be another host in ipv4's network",
		    config->gateway,
		    is_near(&config->ipv4, gateway) ? "this node's own address" : "outside ipv4's network");
}

static void
verify_routes(const struct verify *verify)
{
	const struct config *config = verify->config;

	for (uint32_t i = 0; i < config->routes.count; i++) {
		const char *text = config->routes.values[i];
		struct ipv4_prefix network;
		uint8_t router[4];
		struct why why;

		if (!value_route_parse(text, &network, router, &why))
			complain(verify, CONFIG_routes, "%s", why.text);
		else if (!is_near(&config->ipv4, router) || memcmp(router, config->ipv4.address, 4) == 0)
			complain(verify, CONFIG_routes, "the router of '%s' is not another host of ipv4's network",
			    text);
	}
}

_Static_assert((int)VALUE_LIST_MAX <= (int)NEIGHBOUR_ROUTES_MAX, "every route of the configuration fits");

static void
verify_ipv6(const struct verify *verify)
{
	const struct texts *texts = &verify->config->ipv6;
	struct ipv6_prefix prefixes[VALUE_LIST_MAX];
	struct why why;

	if (texts->count >= NET_IPV6_MAX)
		complain(verify, CONFIG_ipv6, "%u addresses are more than %d", texts->count, NET_IPV6_MAX - 1);
	for (uint32_t i = 0; i < texts->count; i++) {
		if (!value_ipv6_prefix_parse(texts->values[i], &prefixes[i], &why)) {
			complain(verify, CONFIG_ipv6, "%s", why.text);
			return;
		}
		for (uint32_t j = 0; j < i; j++)
			if (memcmp(prefixes[i].address, prefixes[j].address, 16) == 0)
				complain(verify, CONFIG_ipv6, "'%s' is given twice", texts->values[i]);
	}
}

static void
verify_family(const struct verify *verify, enum config_key key, const char *host)
{
	if (verify->config->ipv4.len != 0 && strchr(host, ':'))
		complain(verify, key, "%s is an IPv6 address, but a node that is configured with ipv4 reaches other "
		    "nodes only over IPv4", host);
}

static void
verify_told(const struct verify *verify, enum config_key key, const char *text)
{
	struct peer_text peer;
	struct why why;

	if (!*text)
		return;
	if (key == CONFIG_cluster_client_host ? !peer_text_bare_host(text, peer.host, &why) :
	    !peer_text_host(text, 1, &peer, &why))
		complain(verify, key, "%s", why.text);
	else if (key == CONFIG_cluster_gossip_addr)
		verify_family(verify, key, peer.host);
}

/* Events are split at blanks, and INFO's line at commas. */
static bool
is_sentinel_name(const char *name)
{
	for (const char *at = name; *at; at++)
		if (*at < '!' || *at > '~' || *at == ',')
			return false;
	return *name != 0;
}

static void
verify_sentinel(const struct verify *verify)
{
	const struct config *config = verify->config;
	const struct client_ports plain = ports_plain(config), tls = ports_tls(config);

	if (!is_sentinel_name(config->resp_sentinel_name))
		complain(verify, CONFIG_resp_sentinel_name, "use ASCII without blanks and commas, such as mymaster");
	if (config->resp_cluster != RESP_SENTINEL)
		return;
	if (config->cluster_enabled && !config_has_one_slot(config))
		complain(verify, CONFIG_resp_cluster, "Sentinel names one master for all keys, but this cluster has slots; "
		    "set writers: one on every node of a new cluster, or use clients with cluster support");
	if (plain.resp != 0 && plain.resp_cluster == 0)
		complain(verify, CONFIG_resp_cluster_port, "%u is taken by resp.port or memcached.port; Sentinel needs "
		    "a TCP port of its own", config->resp_cluster_port);
	if (tls.resp != 0 && tls.resp_cluster == 0)
		complain(verify, CONFIG_resp_tls_cluster_port, "%u is taken by resp.tls_port or memcached.tls_port; "
		    "Sentinel needs a TCP port of its own", config->resp_tls_cluster_port);
	if (!config->cluster_enabled)
		verify_told(verify, CONFIG_cluster_client_host, config->cluster_client_host);
}

static void
verify_seeds(const struct verify *verify)
{
	const struct config *config = verify->config;
	struct peer_text peer;
	struct why why;

	for (uint32_t i = 0; i < config->cluster_seed_nodes.count; i++)
		if (!peer_text_parse(config->cluster_seed_nodes.values[i], (uint16_t)config->cluster_port, &peer, &why))
			complain(verify, CONFIG_cluster_seed_nodes, "%s", why.text);
		else
			verify_family(verify, CONFIG_cluster_seed_nodes, peer.host);
}

static void
verify_cluster_port(const struct verify *verify)
{
	const struct config *config = verify->config;
	uint32_t port = config->cluster_port;

	if (port >= config->native_port && port < config->native_port + config->workers)
		complain(verify, CONFIG_cluster_port, "%u is one of the native ports", port);
	if ((config->memcached_udp && port == config->memcached_port) || port == config->echo_port)
		complain(verify, CONFIG_cluster_port, "%u is also %s", port,
		    port == config->echo_port ? "echo.port" : "memcached.port");
}

/* Whoever has the key can join, read and write: none, or one that others can read, must be meant. */
static void
verify_cluster(const struct verify *verify)
{
	const struct config *config = verify->config;

	verify_gateway(verify);
	verify_routes(verify);
	verify_ipv6(verify);
	if (config->cluster_read_repair_enabled && config->cluster_replication_factor < 2)
		complain(verify, CONFIG_cluster_read_repair_enabled,
		    "read repair needs replicas, but cluster.replication_factor is 1; set that to 2 or more, or leave "
		    "this false");
	if (!config->cluster_enabled)
		return;
	if (config_has_one_slot(config) && !config_looks_standalone(config))
		complain(verify, CONFIG_resp_cluster, "a cluster with writers: one has no slots to show to Redis "
		    "clients; set this to off or sentinel, and use clients without cluster support");
	if (!*config->cluster_key_file && !config->cluster_insecure)
		complain(verify, CONFIG_cluster_enabled,
		    "cluster.key_file is empty, so anybody could join; make a key: "
		    "head -c 32 /dev/urandom | od -An -tx1 | tr -d ' \\n' (or set cluster.insecure: true)");
	if (*config->cluster_key_file && config->cluster_insecure)
		complain(verify, CONFIG_cluster_insecure, "cluster.key_file is also set; use only one of the two");
	if (*config->cluster_previous_key_file && !*config->cluster_key_file)
		complain(verify, CONFIG_cluster_previous_key_file,
		    "cluster.key_file is empty; set the current key there first");
	verify_told(verify, CONFIG_cluster_gossip_addr, config->cluster_gossip_addr);
	verify_told(verify, CONFIG_cluster_api_addr, config->cluster_api_addr);
	verify_told(verify, CONFIG_cluster_client_host, config->cluster_client_host);
	verify_seeds(verify);
	verify_cluster_port(verify);
}

/* It needs no card, but it cannot found a cluster. */
static void
verify_witness(const struct verify *verify)
{
	if (verify->config->cluster_witness && verify->config->cluster_seed_nodes.count == 0)
		complain(verify, CONFIG_cluster_witness,
		    "cluster.seed_nodes is empty; a witness joins nodes that own keys, so list some of them");
}

static void
verify_persistence(const struct verify *verify)
{
	const struct config *config = verify->config;

	if (config->persistence_snapshot_interval != 0 && config->persistence_mode != PERSISTENCE_SNAPSHOT)
		complain(verify, CONFIG_persistence_snapshot_interval, "it needs persistence.mode: snapshot");
	if (config->persistence_on_rollback == ROLLBACK_EMPTY && !config->cluster_enabled)
		problems_add(verify->problems, true, "persistence.on_rollback has no effect without a cluster");
}

/* The control socket's name follows from run_dir and node_id unless it is given. */
static void
verify_socket(const struct verify *verify, struct config *config)
{
	char path[VALUE_TEXT_SIZE + VALUE_NAME_SIZE + 8];

	if (*config->control_socket)
		return;
	snprintf(path, sizeof path, "%s/%s.sock", config->run_dir, config->node_id);
	if (strlen(path) > verify->schema->keys[CONFIG_control_socket].max)
		complain(verify, CONFIG_run_dir, "%s is too long a name for a socket", path);
	else
		memcpy(config->control_socket, path, strlen(path) + 1);
}

void
config_verify(const struct schema *schema, struct config *config, struct problems *problems)
{
	struct verify verify = { schema, config, problems };

	verify_socket(&verify, config);
	if (problems->errors)
		return; /* values that were refused hold defaults: rules about them would mislead */
	verify_witness(&verify);
	verify_interfaces(&verify);
	verify_spare(&verify);
	verify_access(&verify);
	verify_open(&verify);
	verify_sockets(&verify);
	verify_keyspace_events(&verify);
	verify_test_networks(&verify);
	verify_control(&verify);
	verify_cpus(&verify);
	verify_mtu(&verify);
	verify_memory(&verify);
	verify_tcp(&verify);
	verify_ports(&verify);
	verify_tls(&verify);
	verify_sentinel(&verify);
	verify_cluster(&verify);
	verify_persistence(&verify);
}
