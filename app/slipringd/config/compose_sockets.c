#include "slipringd/config/compose_sockets.h"

#include <string.h>

#include "base/check.h"
#include "base/pkt.h"
#include "slipringd/config/ports.h"

struct offer {
	const char *setting;
	enum sock_kind kind;
	enum service service;
	uint32_t port; /* 0: disabled */
	bool guarded;  /* by a password, a key or a list of sources */
	uint32_t worker;
};

static struct sock_listener *
append(struct sock_listeners *listeners, const struct offer *offer, const uint8_t ip[16])
{
	struct sock_listener *listener = &listeners->list[listeners->count++];

	CHECK(listeners->count <= SOCK_LISTENERS_MAX);
	*listener = (struct sock_listener){ .setting = offer->setting, .kind = (uint8_t)offer->kind,
		.service = (uint8_t)offer->service, .worker = (uint8_t)offer->worker, .port = (uint16_t)offer->port,
		.fd = -1 };
	memcpy(listener->ip, ip, sizeof listener->ip);
	return listener;
}

static void
add_port(const struct config *config, struct sock_listeners *listeners, struct offer offer)
{
	for (uint32_t i = 0; offer.port != 0 && i < config->sockets_bind.count; i++) {
		bool everywhere = offer.guarded || config->sockets_insecure, implied = config->binds_by_default;
		uint8_t ip[16];

		if (!sock_ip_parse(config->sockets_bind.values[i], ip))
			continue; /* verified before */
		if (!everywhere && sock_ip_is_wildcard(ip)) {
			sock_ip_to_loopback(ip);
			implied = true; /* :: can be bound even where IPv6 is disabled and ::1 is missing */
		}
		if (everywhere || sock_ip_is_loopback(ip))
			append(listeners, &offer, ip)->optional = implied && !endpoint_is_mapped(ip);
	}
}

static void
add_path(struct sock_listeners *listeners, const char *path, struct offer offer)
{
	uint8_t ip[16];

	if (*path && sock_ip_parse("127.0.0.1", ip))
		snprintf(append(listeners, &offer, ip)->path, SOCK_PATH_SIZE, "%.*s", SOCK_PATH_SIZE - 1, path);
}

/* With a network card, peers and cluster-aware clients connect through the card. */
static void
add_tcp_ports(const struct config *config, struct sock_listeners *listeners, bool tls)
{
	const struct client_ports ports = tls ? ports_tls(config) : ports_plain(config);
	const bool certified = tls && *config->tls_client_ca, resp_guarded = certified || config_guards_resp(config);

	add_port(config, listeners, (struct offer){ tls ? "resp.tls_port" : "resp.port", SOCK_KIND_TCP, SERVICE_RESP,
	    ports.resp, resp_guarded, 0 });
	add_port(config, listeners, (struct offer){ tls ? "resp.tls_cluster_port" : "resp.cluster_port", SOCK_KIND_TCP,
	    SERVICE_RESP, config_has_card(config) ? 0 : ports.resp_cluster, resp_guarded, 0 });
	add_port(config, listeners, (struct offer){ tls ? "memcached.tls_port" : "memcached.port", SOCK_KIND_TCP,
	    SERVICE_MEMCACHED_STREAM, ports.memcached, certified || config_guards_memcached(config), 0 });
}

static void
add_client_ports(const struct config *config, struct sock_listeners *listeners)
{
	add_tcp_ports(config, listeners, true);
	add_tcp_ports(config, listeners, false);
	add_port(config, listeners, (struct offer){ "memcached.port", SOCK_KIND_UDP, SERVICE_MEMCACHED,
	    config->memcached_udp ? config->memcached_port : 0, true, 0 });
	for (uint32_t i = 0; i < config->workers && ports_serve_native(config); i++)
		add_port(config, listeners, (struct offer){ "native.port", SOCK_KIND_UDP, SERVICE_NATIVE,
		    config->native_port + i, config->native_require_auth, i });
	add_port(config, listeners,
	    (struct offer){ "echo.port", SOCK_KIND_UDP, SERVICE_ECHO, config->echo_port, true, 0 });
	/* The number of a closed port may belong to TLS, which Unix sockets do not use. */
	add_path(listeners, config->resp_socket, (struct offer){ "resp.socket", SOCK_KIND_UNIX, SERVICE_RESP,
	    ports_plain(config).resp, true, 0 });
	add_path(listeners, config->memcached_socket, (struct offer){ "memcached.socket", SOCK_KIND_UNIX,
	    SERVICE_MEMCACHED_STREAM, ports_plain(config).memcached, true, 0 });
}

void
compose_sockets(const struct config *config, struct sock_listeners *listeners)
{
	memset(listeners, 0, sizeof *listeners);
	if (!config->cluster_witness)
		add_client_ports(config, listeners);
	if (config->cluster_enabled && !config_has_card(config))
		add_port(config, listeners,
		    (struct offer){ "cluster.port", SOCK_KIND_UDP, SERVICE_PEER, config->cluster_port, true, 0 });
}

enum reach
compose_sockets_reach(const struct sock_listeners *listeners, enum sock_kind kind, uint32_t port)
{
	enum reach reach = REACH_NOBODY;

	for (uint32_t i = 0; i < listeners->count && reach != REACH_NETWORK; i++)
		if (listeners->list[i].kind == kind && listeners->list[i].port == port)
			reach = sock_ip_is_loopback(listeners->list[i].ip) ? REACH_LOOPBACK : REACH_NETWORK;
	return reach;
}

void
compose_sockets_warn(const struct config *config, struct problems *problems)
{
	const struct client_ports plain = ports_plain(config), tls = ports_tls(config);
	const bool open_tls = !*config->tls_client_ca, resp = plain.resp || (tls.resp && open_tls);
	const bool memcached = plain.memcached || (tls.memcached && open_tls);
	const struct {
		const char *protocol, *setting;
		bool unguarded;
	} protocols[] = {
		{ open_tls ? "Redis" : "clear-text Redis", "resp.password_file", resp && !config_guards_resp(config) },
		{ open_tls ? "memcached" : "clear-text memcached", "memcached.password_file",
		    memcached && !config_guards_memcached(config) },
		{ "native", "native.require_auth", !config->native_require_auth },
	};

	if (config->sockets_insecure || config_is_loopback(config))
		return;
	for (size_t i = 0; i < sizeof protocols / sizeof *protocols; i++)
		if (protocols[i].unguarded)
			problems_add(problems, true, "sockets.bind: %s clients are served on loopback at most, as "
			    "%s is not set", protocols[i].protocol, protocols[i].setting);
}
