#include "slipringd/port_log.h"

#include <string.h>

#include "slipringd/log.h"

struct places {
	char text[(SOCK_BIND_MAX + 1) * (SOCK_ADDRESS_TEXT_SIZE + 16) + SOCK_PATH_SIZE];
	enum reach reach;
};

static void
add_place(struct places *places, const struct door *door, const char *place, enum reach reach)
{
	const size_t len = strlen(places->text);

	snprintf(places->text + len, sizeof places->text - len, "%s%s%s", len > 0 ? ", " : "", place,
	    door->kind == SOCK_KIND_UDP ? " (UDP)" : "");
	places->reach = reach > places->reach ? reach : places->reach;
}

/* The native ports of other workers follow from the first one. */
static struct places
find_places(const struct config *config, const struct sock_listeners *listeners, const struct door *door)
{
	struct places places = { "", REACH_NOBODY };
	char address[SOCK_ADDRESS_TEXT_SIZE];
	uint8_t ip[16];

	if (config_has_card(config) && door->reach == REACH_NETWORK) {
		endpoint_map_ipv4(ip, config->ipv4.address);
		sock_ip_print(ip, door->port, address);
		add_place(&places, door, address, REACH_NETWORK);
	}
	for (uint32_t i = 0; i < listeners->count; i++) {
		const struct sock_listener *listener = &listeners->list[i];

		if (listener->kind != door->kind || listener->worker != 0 ||
		    strcmp(listener->setting, door->setting) != 0)
			continue;
		sock_ip_print(listener->ip, listener->port, address);
		add_place(&places, door, listener->kind == SOCK_KIND_UNIX ? listener->path : address,
		    sock_ip_is_loopback(listener->ip) ? REACH_LOOPBACK : REACH_NETWORK);
	}
	return places;
}

static const char *
protection_of(const struct config *config, const struct door *door, bool is_default_user_open)
{
	static const char *const admitted[] = { [ACCESS_OWNER] = "for the node's user",
		[ACCESS_GROUP] = "for the node's user and group", [ACCESS_ALL] = "for all users of this machine" };

	switch (door->guard) {
	case GUARD_USERS:
		return is_default_user_open ? "needs no secret for the rights of the default user" :
		    "needs a login of auth.users_file";
	case GUARD_PASSWORD:
		return "needs a password";
	case GUARD_CERTIFICATE:
		return "needs a client certificate";
	case GUARD_KEY:
		return "needs a key";
	case GUARD_PERMISSIONS:
		return admitted[config->sockets_unix_access];
	default:
		return door->is_sentinel || door->service == SERVICE_ECHO ? "needs no secret, and shows no keys" :
		    "needs no secret";
	}
}

enum reach
port_log(const struct config *config, const struct sock_listeners *listeners, bool is_default_user_open)
{
	enum reach native = REACH_NOBODY;

	for (enum door_id id = 0; id < DOOR_COUNT; id++) {
		const struct door door = ports_door(config, id);
		const struct places places = find_places(config, listeners, &door);

		if (places.reach != REACH_NOBODY)
			log_info("%s: listening on %s; %s", door.setting, places.text,
			    protection_of(config, &door, is_default_user_open));
		else if (door.port != 0 && door.protocol)
			log_info("%s: closed, because it has no secret; to open it, %s%s%sadd %s to auth.open",
			    door.setting, door.secret ? "set " : "", door.secret ? door.secret : "",
			    door.secret ? ", or " : "", door.protocol);
		if (id == DOOR_NATIVE)
			native = places.reach;
	}
	if (*config->control_listen)
		log_info("control.listen: listening on %s; needs a %s", config->control_listen,
		    *config->control_tls_client_ca ? "client certificate" : "token");
	return native;
}
