#include "slipringd/neighbour.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "slipringd/config/compose_sockets.h"
#include "slipringd/config/defaults.h"
#include "slipringd/log.h"
#include "slipringd/usocket.h"

#define PORT_MARK "port:"

static bool has_moved;

static bool
is_default(const struct config *config, enum config_key key)
{
	return config->origins[key].source == SOURCE_DEFAULT;
}

/*
 * Binds an abstract socket, which the kernel releases when this process ends. Returns -1 if another process has it.
 * The mark distinguishes several claims for one control socket.
 */
static int
claim(const struct config *config, const char *mark)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "%s%.100s", mark, config->control_socket);
	if (bind(fd, (struct sockaddr *)&address,
		(socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + strlen(address.sun_path + 1))) == 0 ||
	    errno != EADDRINUSE)
		return fd;
	close(fd);
	return -1;
}

/* Nodes that a script starts together would all find the control socket free, so a claim chooses one of them. */
static bool
claim_control_socket(const struct config *config)
{
	return claim(config, "") >= 0 && !usocket_is_listening(config->control_socket);
}

/* Whether a node with --port has taken the usual control socket and ports, because it came first. */
static bool
has_neighbour_with_port(const struct config *config)
{
	const int fd = claim(config, PORT_MARK);

	if (fd >= 0)
		close(fd);
	return fd < 0;
}

/* A real memcached may have the port, or another user's node, whose control socket is elsewhere. */
static bool
are_default_ports_free(const struct config *config)
{
	static struct sock_listeners listeners;
	struct error error;
	uint32_t count = 0;

	compose_sockets(config, &listeners);
	for (uint32_t i = 0; i < listeners.count; i++) {
		const char *setting = listeners.list[i].setting;

		if ((strcmp(setting, "native.port") == 0 && is_default(config, CONFIG_native_port)) ||
		    (strcmp(setting, "memcached.port") == 0 && is_default(config, CONFIG_memcached_port)))
			listeners.list[count++] = listeners.list[i];
	}
	listeners.count = count;
	if (sock_listeners_open(&listeners, &error) != STATUS_OK)
		return false;
	sock_listeners_close(&listeners);
	return true;
}

static bool
must_move(const struct config *config)
{
	/* A node without --port also makes its claim, so that one with --port and a slower start yields to it. */
	const bool has_claim = claim_control_socket(config);

	/* Beside any other node, a start without --port is more likely a mistake, and is refused. */
	if (!config->is_exact_port[CONFIG_resp_port])
		return !has_claim && config->resp_port != 0 && has_neighbour_with_port(config);
	if (!has_claim || !are_default_ports_free(config))
		return true;
	claim(config, PORT_MARK);
	return false;
}

static void
change_default(const struct config *config, enum config_key key, const char *value)
{
	char name[2 * SCHEMA_PATH_SIZE];

	config_environment_name(config_schema(0).keys[key].path, name, sizeof name);
	if (is_default(config, key))
		CHECK(setenv(name, value, 1) == 0);
}

bool
neighbour_make_room(const struct config *config)
{
	char port[8], control_socket[VALUE_TEXT_SIZE + 32];

	/* The nodes of a cluster need names and ports that the others can rely on, which port_offset gives them. */
	if (config_has_card(config) || config->cluster_enabled || config->port_offset != 0)
		return false;
	if (!must_move(config))
		return false;
	snprintf(port, sizeof port, "%u", config->resp_port);
	snprintf(control_socket, sizeof control_socket, "%s/port-%s.sock", config->run_dir, port);
	if (is_default(config, CONFIG_node_id))
		change_default(config, CONFIG_control_socket, control_socket);
	change_default(config, CONFIG_native_port, port);
	if (is_default(config, CONFIG_memcached_port))
		change_default(config, CONFIG_memcached_tcp, "false");
	has_moved = true;
	return true;
}

void
neighbour_log(const struct config *config)
{
	if (has_moved && is_default(config, CONFIG_node_id))
		log_info("another process has this node's usual ports or control socket, so reach it by: "
		    "slipring -H port-%u", config->resp_port);
	if (has_moved && !config->memcached_tcp && is_default(config, CONFIG_memcached_port))
		log_info("memcached clients are not served; to serve them, give a free port with --memcached.port");
}
