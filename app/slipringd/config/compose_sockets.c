#include "slipringd/config/compose_sockets.h"

#include <string.h>

#include "base/check.h"
#include "slipringd/config/ports.h"

static struct sock_listener *
append(struct sock_listeners *listeners, const struct door *door, uint32_t worker, const uint8_t ip[16])
{
	struct sock_listener *listener = &listeners->list[listeners->count++];

	CHECK(listeners->count <= SOCK_LISTENERS_MAX);
	*listener = (struct sock_listener){ .setting = door->setting, .kind = (uint8_t)door->kind,
		.service = (uint8_t)door->service, .worker = (uint8_t)worker, .port = (uint16_t)(door->port + worker),
		.fd = -1 };
	memcpy(listener->ip, ip, sizeof listener->ip);
	return listener;
}

static void
add_port(const struct config *config, struct sock_listeners *listeners, const struct door *door, uint32_t worker)
{
	for (uint32_t i = 0; i < config->sockets_bind.count; i++) {
		bool everywhere = door->reach == REACH_NETWORK, implied = config->binds_by_default;
		uint8_t ip[16];

		if (!sock_ip_parse(config->sockets_bind.values[i], ip))
			continue; /* verified before */
		if (!everywhere && sock_ip_is_wildcard(ip)) {
			sock_ip_to_loopback(ip);
			implied = true; /* :: can be bound even where IPv6 is disabled and ::1 is missing */
		}
		if (everywhere || sock_ip_is_loopback(ip))
			append(listeners, door, worker, ip)->optional = implied && !endpoint_is_mapped(ip);
	}
}

static void
add_path(const struct config *config, struct sock_listeners *listeners, const struct door *door)
{
	static const uint16_t modes[] = { [ACCESS_OWNER] = 0600, [ACCESS_GROUP] = 0660, [ACCESS_ALL] = 0666 };
	struct sock_listener *listener;
	uint8_t ip[16];

	CHECK(sock_ip_parse("127.0.0.1", ip));
	listener = append(listeners, door, 0, ip);
	listener->mode = modes[config->sockets_unix_access];
	snprintf(listener->path, SOCK_PATH_SIZE, "%.*s", SOCK_PATH_SIZE - 1, door->path);
}

void
compose_sockets(const struct config *config, struct sock_listeners *listeners)
{
	memset(listeners, 0, sizeof *listeners);
	for (enum door_id id = 0; id < DOOR_COUNT; id++) {
		const struct door door = ports_door(config, id);
		/* With a network card, peers and cluster-aware clients connect through the card. */
		const bool prefers_card = id == DOOR_CLUSTER || id == DOOR_RESP_SECOND || id == DOOR_RESP_TLS_SECOND;

		if (door.reach == REACH_NOBODY || (prefers_card && config_has_card(config)))
			continue;
		if (door.kind == SOCK_KIND_UNIX)
			add_path(config, listeners, &door);
		else
			for (uint32_t worker = 0; worker < (id == DOOR_NATIVE ? config->workers : 1); worker++)
				add_port(config, listeners, &door, worker);
	}
}
