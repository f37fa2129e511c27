#include "slipringd/config/ports.h"

#include <string.h>

static const struct door doors[DOOR_COUNT] = {
#define RESP(name) { name, "resp", "resp.password_file", SOCK_KIND_TCP, .service = SERVICE_RESP }
#define MEMCACHED(name) \
	{ name, "memcached", "memcached.password_file", SOCK_KIND_TCP, .service = SERVICE_MEMCACHED_STREAM }
	[DOOR_RESP_TLS] = RESP("resp.tls_port"),
	[DOOR_RESP_TLS_SECOND] = RESP("resp.tls_cluster_port"),
	[DOOR_MEMCACHED_TLS] = MEMCACHED("memcached.tls_port"),
	[DOOR_RESP] = RESP("resp.port"),
	[DOOR_RESP_SECOND] = RESP("resp.cluster_port"),
	[DOOR_MEMCACHED] = MEMCACHED("memcached.port"),
#undef RESP
#undef MEMCACHED
	[DOOR_MEMCACHED_UDP] = { "memcached.port", "memcached_udp", NULL, SOCK_KIND_UDP, .service = SERVICE_MEMCACHED },
	[DOOR_NATIVE] = { "native.port", "native", "native.shared_key_file", SOCK_KIND_UDP, .service = SERVICE_NATIVE },
	[DOOR_ECHO] = { "echo.port", .kind = SOCK_KIND_UDP, .service = SERVICE_ECHO },
	[DOOR_RESP_SOCKET] = { "resp.socket", .kind = SOCK_KIND_UNIX, .service = SERVICE_RESP },
	[DOOR_MEMCACHED_SOCKET] = { "memcached.socket", .kind = SOCK_KIND_UNIX, .service = SERVICE_MEMCACHED_STREAM },
	[DOOR_CLUSTER] = { "cluster.port", NULL, "cluster.key_file", SOCK_KIND_UDP, .service = SERVICE_PEER },
};

bool
ports_have_secret(const struct config *config)
{
	return config_has_resp_password(config) || *config->memcached_password_file || *config->auth_users_file ||
	    *config->tls_client_ca || config_has_native_keys(config);
}

bool
ports_is_protocol(const char *name)
{
	for (enum door_id id = 0; id < DOOR_CLIENT_PORTS; id++)
		if (strcmp(doors[id].protocol, name) == 0)
			return true;
	return false;
}

bool
ports_is_left_open(const struct config *config, const char *protocol)
{
	for (uint32_t i = 0; i < config->auth_open.count; i++)
		if (strcmp(config->auth_open.values[i], protocol) == 0)
			return true;
	return false;
}

static struct door
door_at(enum door_id id, uint32_t port, enum guard guard)
{
	struct door door = doors[id];

	door.port = (uint16_t)port;
	door.guard = guard;
	door.reach = port != 0 ? REACH_NETWORK : REACH_NOBODY;
	return door;
}

static struct door
apply_rule(const struct config *config, struct door door)
{
	if (door.port == 0 || door.guard != GUARD_NONE || ports_is_left_open(config, door.protocol))
		return door;
	door.reach = config->auth_required || ports_have_secret(config) ? REACH_NOBODY :
	    config->sockets_insecure ? REACH_NETWORK : REACH_LOOPBACK;
	return door;
}

static enum guard
guard_of_stream(const struct config *config, bool tls, bool has_password)
{
	return tls && *config->tls_client_ca ? GUARD_CERTIFICATE : *config->auth_users_file ? GUARD_USERS :
	    has_password ? GUARD_PASSWORD : GUARD_NONE;
}

static bool
offers_tcp(const struct config *config, bool tls)
{
	return tls ? config_has_tls(config) : !config->tls_only;
}

static struct door
resp_door(const struct config *config, bool tls)
{
	const uint32_t port = tls ? config->resp_tls_port : config->resp_port;

	return apply_rule(config, door_at(tls ? DOOR_RESP_TLS : DOOR_RESP,
	    config->resp_enabled && offers_tcp(config, tls) ? port : 0,
	    guard_of_stream(config, tls, config_has_resp_password(config))));
}

static struct door
memcached_door(const struct config *config, bool tls)
{
	const uint32_t port = tls ? config->memcached_tls_port : config->memcached_port;

	return apply_rule(config, door_at(tls ? DOOR_MEMCACHED_TLS : DOOR_MEMCACHED,
	    config->memcached_tcp && offers_tcp(config, tls) ? port : 0,
	    guard_of_stream(config, tls, *config->memcached_password_file)));
}

static uint16_t
port_within(struct door door, enum reach reach)
{
	return door.reach >= reach ? door.port : 0;
}

/* It is open where the first is. Its default yields to the port of memcached. */
static struct door
second_resp_door(const struct config *config, bool tls)
{
	const struct door first = resp_door(config, tls);
	const uint32_t given = tls ? config->resp_tls_cluster_port : config->resp_cluster_port;
	const uint32_t port = given != 0 ? given : first.port + 1u;
	const bool is_sentinel = config->resp_cluster == RESP_SENTINEL;
	const bool is_offered = (is_sentinel || (config->cluster_enabled && config->resp_cluster != RESP_OFF)) &&
	    first.port != 0 && port != first.port && port <= UINT16_MAX &&
	    port != port_within(memcached_door(config, tls), REACH_LOOPBACK);
	struct door door = door_at(tls ? DOOR_RESP_TLS_SECOND : DOOR_RESP_SECOND, is_offered ? port : 0, first.guard);

	door.reach = is_offered ? first.reach : REACH_NOBODY;
	door.is_sentinel = is_sentinel;
	if (is_sentinel && !config->auth_required && first.guard != GUARD_CERTIFICATE)
		door.guard = GUARD_NONE;
	return door;
}

/* With a users file, a frame without a key has the rights of the default user. */
static struct door
native_door(const struct config *config)
{
	struct door door = door_at(DOOR_NATIVE, config->native_port,
	    *config->auth_users_file ? GUARD_USERS : GUARD_NONE);

	/* config_derive() leaves require_auth off only for the users file, or because the user has said so. */
	if (config_has_native_keys(config) && config->native_require_auth)
		door.guard = GUARD_KEY;
	if (config_has_native_keys(config) || ports_is_left_open(config, door.protocol))
		return door;
	if (config->auth_required || config->tls_only)
		door.guard = GUARD_NONE;
	door = apply_rule(config, door);
	/* No client can log in here, and its frames are clear text. */
	if (door.reach == REACH_NETWORK && (!config->sockets_insecure || config->tls_only))
		door.reach = REACH_LOOPBACK;
	return door;
}

/* The number of a closed port may belong to TLS, which Unix sockets do not use. */
static struct door
unix_door(enum door_id id, const char *path, struct door tcp)
{
	struct door door = door_at(id, port_within(tcp, REACH_LOOPBACK), GUARD_PERMISSIONS);

	door.path = path;
	door.reach = *path ? REACH_LOOPBACK : REACH_NOBODY;
	return door;
}

struct door
ports_door(const struct config *config, enum door_id id)
{
	if (config->cluster_witness && id != DOOR_CLUSTER)
		return doors[id];
	switch (id) {
	case DOOR_RESP: case DOOR_RESP_TLS:
		return resp_door(config, id == DOOR_RESP_TLS);
	case DOOR_RESP_SECOND: case DOOR_RESP_TLS_SECOND:
		return second_resp_door(config, id == DOOR_RESP_TLS_SECOND);
	case DOOR_MEMCACHED: case DOOR_MEMCACHED_TLS:
		return memcached_door(config, id == DOOR_MEMCACHED_TLS);
	case DOOR_MEMCACHED_UDP:
		return apply_rule(config, door_at(id, config->memcached_udp ? config->memcached_port : 0,
		    *config->auth_users_file && !config->auth_required ? GUARD_USERS : GUARD_NONE));
	case DOOR_NATIVE:
		return native_door(config);
	case DOOR_ECHO:
		return door_at(id, config->echo_port, GUARD_NONE);
	case DOOR_RESP_SOCKET:
		return unix_door(id, config->resp_socket, resp_door(config, false));
	case DOOR_MEMCACHED_SOCKET:
		return unix_door(id, config->memcached_socket, memcached_door(config, false));
	default:
		return door_at(id, config->cluster_enabled ? config->cluster_port : 0,
		    config->cluster_insecure ? GUARD_NONE : GUARD_KEY);
	}
}

struct client_ports
ports_tcp(const struct config *config, bool tls, enum reach reach)
{
	return (struct client_ports){ port_within(resp_door(config, tls), reach),
		port_within(second_resp_door(config, tls), reach), port_within(memcached_door(config, tls), reach) };
}
