#include "slipringd/config/defaults.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "machine/user_dirs.h"
#include "slipringd/config/ports.h"
#include "slipringd/core/peer_text.h"
#include "pubsub/keyspace.h"
#include "sock/address.h"

enum {
	SOCKET_IDLE_POLLS = 16,        /* each is a system call, and the CPU is shared with the clients */
	CLUSTER_PORT_DISTANCE = 1000,  /* resp.port + 1 belongs to the next node of the machine */
	SENTINEL_PORT_DISTANCE = 20000,
};

static bool
is_default(const struct config *config, enum config_key key)
{
	return config->origins[key].source == SOURCE_DEFAULT;
}

bool
config_has_card(const struct config *config)
{
	return !config->cluster_witness &&
	    (config->interfaces.count > 0 || config->ipv4.len > 0 || !is_default(config, CONFIG_profile));
}

bool
config_has_several_interfaces(const struct config *config)
{
	for (uint32_t i = 1; i < config->interfaces.count; i++)
		if (strcmp(config->interfaces.values[i], config->interfaces.values[0]) != 0)
			return true;
	return false;
}

uint32_t
config_devices(const struct config *config, const char *devices[CONFIG_DEVICES_MAX])
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < config->interfaces.count; i++) {
		uint32_t earlier = 0;

		while (earlier < count && strcmp(devices[earlier], config->interfaces.values[i]) != 0)
			earlier++;
		if (earlier == count)
			devices[count++] = config->interfaces.values[i];
	}
	if (*config->spare_interface)
		devices[count++] = config->spare_interface;
	return count;
}

uint32_t
config_keyspace_events(const struct config *config)
{
	uint32_t flags;

	return keyspace_flags_parse(view_text(config->resp_notify_keyspace_events), &flags) ? flags : 0;
}

bool
config_is_loopback(const struct config *config)
{
	uint8_t ip[16];

	for (uint32_t i = 0; i < config->sockets_bind.count; i++)
		if (!sock_ip_parse(config->sockets_bind.values[i], ip) || !sock_ip_is_loopback(ip))
			return false;
	return true;
}

/* --- port_offset ------------------------------------------------------------------------------- */

static uint32_t
shifted(const char *key, uint32_t port, uint32_t offset, struct problems *problems)
{
	if (port != 0 && port + offset > UINT16_MAX)
		problems_add(problems, false, "port_offset: %s would be %u, and there are no ports past 65535", key,
		    port + offset);
	return port != 0 ? port + offset : 0;
}

static void
shift_control_listen(struct config *config, struct problems *problems)
{
	char *colon = strrchr(config->control_listen, ':'), *end = NULL;
	unsigned long port = colon ? strtoul(colon + 1, &end, 10) : 0;

	if (port == 0 || port > UINT16_MAX || *end != '\0')
		return; /* it is empty, or config_verify() refuses it */
	sprintf(colon + 1, "%u", shifted("control.listen", (uint32_t)port, config->port_offset, problems));
}

/* A seed without a port means a node without an offset, so add the unshifted cluster port to it. */
static void
pin_seed_ports(struct config *config, struct problems *problems)
{
	for (uint32_t i = 0; i < config->cluster_seed_nodes.count; i++) {
		char *seed = config->cluster_seed_nodes.values[i];
		char pinned[sizeof(struct peer_text) + 16];
		struct peer_text peer;
		struct why why;

		if (!peer_text_parse(seed, 0, &peer, &why) || peer.port != 0)
			continue;
		snprintf(pinned, sizeof pinned, strchr(peer.host, ':') ? "%s%s[%s]:%hu" : "%s%s%s:%hu", peer.id,
		    *peer.id ? "@" : "", peer.host, (uint16_t)config->cluster_port);
		if (strlen(pinned) < VALUE_ITEM_SIZE)
			memcpy(seed, pinned, strlen(pinned) + 1);
		else
			problems_add(problems, false, "cluster.seed_nodes: with port_offset a seed needs room for its "
			    "port, and %s has more than %d characters", pinned, VALUE_ITEM_SIZE - 1);
	}
}

static void
shift_ports(struct config *config, struct problems *problems)
{
	uint32_t offset = config->port_offset;

	if (offset == 0)
		return;
	if (is_default(config, CONFIG_node_id))
		snprintf(config->node_id, sizeof config->node_id, "n%u", offset + 1);
	pin_seed_ports(config, problems);
	config->native_port = shifted("native.port", config->native_port, offset * config->workers, problems);
	if (!config->is_exact_port[CONFIG_memcached_port])
		config->memcached_port = shifted("memcached.port", config->memcached_port, offset, problems);
	if (!config->is_exact_port[CONFIG_resp_port])
		config->resp_port = shifted("resp.port", config->resp_port, offset, problems);
	config->resp_cluster_port = shifted("resp.cluster_port", config->resp_cluster_port, offset, problems);
	config->memcached_tls_port = shifted("memcached.tls_port", config->memcached_tls_port, offset, problems);
	if (!config->is_exact_port[CONFIG_resp_tls_port])
		config->resp_tls_port = shifted("resp.tls_port", config->resp_tls_port, offset, problems);
	config->resp_tls_cluster_port =
	    shifted("resp.tls_cluster_port", config->resp_tls_cluster_port, offset, problems);
	config->echo_port = shifted("echo.port", config->echo_port, offset, problems);
	config->cluster_port = shifted("cluster.port", config->cluster_port, offset, problems);
	shift_control_listen(config, problems);
}

static uint32_t
second_port(uint32_t first, uint32_t distance)
{
	return first + distance <= UINT16_MAX ? first + distance : first - distance;
}

static void
derive_second_ports(struct config *config, uint32_t distance)
{
	if (config->resp_cluster_port == 0)
		config->resp_cluster_port = second_port(config->resp_port, distance);
	if (config->resp_tls_cluster_port == 0 && config->resp_tls_port != 0)
		config->resp_tls_cluster_port = second_port(config->resp_tls_port, distance);
}

/* --- a node without a card --------------------------------------------------------------------- */

/* Root uses the system directories. So do other users if a service manager or an image has made them writable. */
static void
derive_directories(struct config *config)
{
	char path[USER_DIR_SIZE];

	if (geteuid() == 0)
		return;
	if (is_default(config, CONFIG_run_dir) && access(config->run_dir, W_OK) != 0) {
		user_run_dir(config->run_dir);
		config->run_dir_is_users = true;
	}
	if (is_default(config, CONFIG_state_dir) && access(config->state_dir, W_OK) != 0 && user_state_dir(path)) {
		memcpy(config->state_dir, path, sizeof path);
		config->state_dir_is_users = true;
	}
}

static void
derive_cluster(struct config *config)
{
	derive_second_ports(config, CLUSTER_PORT_DISTANCE);
	if (!*config->cluster_key_file && !config->cluster_insecure && config_is_loopback(config)) {
		snprintf(config->cluster_key_file, sizeof config->cluster_key_file, "%.80s/cluster.key",
		    config->state_dir);
		config->generates_key = true;
	}
}

static void
derive_for_sockets(struct config *config)
{
	if (config->sockets_bind.count == 0) {
		config->sockets_bind = (struct texts){ 2, { "127.0.0.1", "::1" } };
		config->binds_by_default = true;
	}
	if (is_default(config, CONFIG_float_lcores))
		config->float_lcores = config->worker_cpus.count == 0 && config->control_cpu == NUMBER_AUTO;
	if (is_default(config, CONFIG_huge_pages))
		config->huge_pages = HUGE_PAGES_NO;
	if (is_default(config, CONFIG_idle_polls))
		config->idle_polls = SOCKET_IDLE_POLLS;
	if (is_default(config, CONFIG_resp_cluster) && !config->cluster_enabled)
		config->resp_cluster = RESP_OFF;
	if (is_default(config, CONFIG_tcp_stop_timeout) && !config->cluster_enabled)
		config->tcp_stop_timeout = 0; /* its clients have no other node to move to */
	derive_directories(config);
	if (config->cluster_enabled)
		derive_cluster(config);
}

/* A users file judges frames without a key itself, but tls.only leaves no room for their clear text. */
static void
derive_native_auth(struct config *config)
{
	if (is_default(config, CONFIG_native_require_auth))
		config->native_require_auth = config_has_native_keys(config) && !ports_is_left_open(config, "native") &&
		    (!*config->auth_users_file || config->tls_only);
	config->native_require_auth |= config->auth_required || config->native_require_sealed;
}

void
config_derive(struct config *config, struct problems *problems)
{
	config->cluster_enabled |= config->cluster_witness;
	if (is_default(config, CONFIG_cluster_restart_delay) && !is_default(config, CONFIG_cluster_dead_delay))
		config->cluster_restart_delay = config->cluster_dead_delay;
	derive_native_auth(config);
	if (is_default(config, CONFIG_resp_cluster) && config_has_one_slot(config))
		config->resp_cluster = RESP_OFF;
	shift_ports(config, problems);
	if (config->resp_cluster == RESP_SENTINEL)
		derive_second_ports(config, SENTINEL_PORT_DISTANCE);
	if (config->cluster_witness && config->ipv4.len > 0) {
		uint8_t ip[16];

		/* Such a witness listens on this address, and keeps the system's directories. */
		endpoint_map_ipv4(ip, config->ipv4.address);
		sock_ip_print(ip, 0, config->sockets_bind.values[0]);
		config->sockets_bind.count = 1;
	} else if (!config_has_card(config)) {
		derive_for_sockets(config);
	}
}
