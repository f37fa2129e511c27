#include "slipringd/config/doors.h"

#include "slipringd/config/compose_sockets.h"
#include "slipringd/config/ports.h"

struct door {
	const char *setting; /* of its port */
	enum sock_kind kind;
	uint32_t port;       /* 0: closed */
	bool has_secret;
	const char *remedy;
};

static const char for_sentinel[] = "Set auth.required: true, and give clients their login for Sentinel too";

static bool
has_client_secret(const struct config *config)
{
	return config_guards_resp(config) || config_guards_memcached(config) || config_has_native_keys(config) ||
	    *config->tls_client_ca;
}

static void
warn_of(const struct config *config, const struct sock_listeners *listeners, const struct door *door,
    struct problems *problems)
{
	enum reach reach;

	if (door->port == 0 || door->has_secret)
		return;
	reach = config_has_card(config) ? REACH_NETWORK : compose_sockets_reach(listeners, door->kind, door->port);
	if (reach != REACH_NOBODY)
		problems_add(problems, true, "%s (%s %u) asks for no secret, so %s can %s. %s.",
		    door->setting, door->kind == SOCK_KIND_UDP ? "UDP" : "TCP", door->port,
		    reach == REACH_LOOPBACK ? "any user of this machine" : "anyone who reaches that port",
		    door->remedy == for_sentinel ? "ask Sentinel for the nodes' addresses, but for no key" :
		    "read and change all keys", door->remedy);
}

void
doors_warn(const struct config *config, struct problems *problems)
{
	static const char for_resp[] = "Set resp.password_file, or close the port with auth.required: true";
	static const char for_memcached[] = "Set memcached.password_file, or close the port with auth.required: true";
	const struct client_ports plain = ports_plain(config), tls = ports_tls(config);
	const bool resp = config_guards_resp(config), memcached = config_guards_memcached(config);
	const bool certified = *config->tls_client_ca;
	const bool has_users = *config->auth_users_file; /* users_file.h warns of a default user that is open */
	const bool is_sentinel = config->resp_cluster == RESP_SENTINEL;
	const bool second = resp && (!is_sentinel || config->auth_required);
	const char *const for_second = is_sentinel ? for_sentinel : for_resp;
	const struct door doors[] = {
		{ "resp.port", SOCK_KIND_TCP, plain.resp, resp, for_resp },
		{ "resp.cluster_port", SOCK_KIND_TCP, plain.resp_cluster, second, for_second },
		{ "resp.tls_port", SOCK_KIND_TCP, tls.resp, resp || certified, for_resp },
		{ "resp.tls_cluster_port", SOCK_KIND_TCP, tls.resp_cluster, second || certified, for_second },
		{ "memcached.port", SOCK_KIND_TCP, plain.memcached, memcached, for_memcached },
		{ "memcached.tls_port", SOCK_KIND_TCP, tls.memcached, memcached || certified, for_memcached },
		{ "memcached.port", SOCK_KIND_UDP, config->memcached_udp ? config->memcached_port : 0, has_users,
		    "memcached.allow only checks source addresses; set memcached.udp: false" },
		{ "native.port", SOCK_KIND_UDP, config->native_port, config->native_require_auth || has_users,
		    config_has_native_keys(config) ? "Set native.require_auth: true, or auth.required: true" :
		    "Set native.shared_key_file and native.require_auth, or close the port with auth.required: true" },
		{ "cluster.port", SOCK_KIND_UDP, config->cluster_enabled ? config->cluster_port : 0,
		    !config->cluster_insecure, "Set cluster.key_file in place of cluster.insecure" },
	};
	struct sock_listeners listeners;

	if (config->cluster_witness || !has_client_secret(config))
		return;
	compose_sockets(config, &listeners);
	for (size_t i = 0; i < sizeof doors / sizeof *doors; i++)
		warn_of(config, &listeners, &doors[i], problems);
}
