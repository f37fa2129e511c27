#include "slipringd/config/compose_cluster.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <arpa/inet.h>

#include "cluster/factor.h"
#include "slipringd/config/compared.h"
#include "slipringd/config/compose_addresses.h"
#include "slipringd/config/secrets.h"
#include "slipringd/core/floor.h"

static void
name_floor(const struct config *config, char *path, size_t size)
{
	snprintf(path, size, "%s/%s.epoch", config->state_dir, config->node_id);
}

enum status
compose_check_floor(const struct config *config, struct error *error)
{
	char path[VALUE_TEXT_SIZE + VALUE_NAME_SIZE + 8];
	struct cluster_memo memo;

	name_floor(config, path, sizeof path);
	if (config->cluster_enabled && floor_read(path, &memo, error) == STATUS_INVALID)
		return STATUS_INVALID;
	return STATUS_OK; /* a state_dir that cannot be used is reported elsewhere, with its own advice */
}

enum status
compose_floor(const struct config *config, struct core_config *core, struct error *error)
{
	if (mkdir(config->state_dir, 0700) != 0 && errno != EEXIST)
		return error_set(error, STATUS_IO, "state_dir: %s: %s", config->state_dir, strerror(errno));
	name_floor(config, core->floor_file, sizeof core->floor_file);
	return STATUS_OK;
}

static void
compose_net(const struct config *config, struct neighbour_config *net)
{
	memcpy(net->ipv4, config->ipv4.address, 4);
	net->prefix_len = config->ipv4.len;
	for (uint32_t i = 0; i < config->routes.count; i++) {
		struct neighbour_route *route = &net->routes[net->route_count];
		struct ipv4_prefix network;
		struct why why;

		if (!value_route_parse(config->routes.values[i], &network, route->router, &why))
			continue; /* verified before */
		memcpy(route->network, network.address, 4);
		route->prefix_len = network.len;
		net->route_count++;
	}
	net->has_gateway = *config->gateway && inet_pton(AF_INET, config->gateway, net->gateway) == 1;
}

static void
compose_settings(const struct config *config, struct cluster_config *cluster)
{
	cluster_config_default(cluster);
	cluster_config_interval(cluster, config->cluster_gossip_interval);
	snprintf(cluster->id, sizeof cluster->id, "%s", config->node_id);
	snprintf(cluster->name, sizeof cluster->name, "%s", config->cluster_name);
	cluster->weight = (uint16_t)config->cluster_virtual_nodes;
	cluster->workers = (uint8_t)config->workers;
	cluster->replication = config->cluster_replication_factor == NUMBER_AUTO ? (uint8_t)FACTOR_AUTO :
	    (uint8_t)config->cluster_replication_factor;
	cluster->serves_cut_off = config->cluster_serve_when_cut_off;
	cluster->is_weaker = compared_is_weaker;
	cluster->witness = config->cluster_witness;
	cluster->memory_mib = config->cluster_witness ? 0 : (uint32_t)(config->memory >> 20);
	cluster->settings = compared_settings(config, 0);
	cluster->copies = true; /* even a factor of 1 replicates while slots move */
	cluster->recovery_wait_ns = config->persistence_recovery_wait;
	cluster->syncs_always = config->persistence_mode == PERSISTENCE_ALWAYS;
	cluster->saves_snapshots = config->persistence_mode == PERSISTENCE_SNAPSHOT;
	cluster->empties_on_rollback = config->persistence_on_rollback == ROLLBACK_EMPTY;
	cluster->min_feature_level = (uint8_t)config->cluster_min_feature_level;
	cluster->lease_ns = config->cluster_lease_time;
	cluster->phi_threshold = config->cluster_phi_threshold;
	cluster->dead_node_removal_enabled = config->cluster_dead_node_removal_enabled;
	cluster->dead_delay_ns = config->cluster_dead_delay;
	cluster->restart_delay_ns = config->cluster_restart_delay;
	if (*config->cluster_rack) /* 0 means no rack, so the low bit is always set */
		cluster->rack = (uint32_t)ring_member_id(config->cluster_rack, strlen(config->cluster_rack)) | 1;
}

/* Call this when the node's address is known. */
static void
compose_mtu(const struct config *config, struct cluster_config *cluster)
{
	uint32_t ip_len = endpoint_is_mapped(cluster->address.ip) ? (uint32_t)IPV4_HEADER_LEN : IPV6_HEADER_LEN;

	cluster->packet_max = (uint16_t)(config->cluster_mtu - ip_len - UDP_HEADER_LEN);
}

enum status
compose_cluster(const struct config *config, struct core_config *core, struct error *error)
{
	struct cluster_config *cluster = &core->cluster;

	memset(core, 0, sizeof *core);
	compose_settings(config, cluster);
	compose_net(config, &core->net);
	core->port = (uint16_t)config->cluster_port;
	core->replica_reads = config->cluster_replica_reads_enabled && !config->cluster_read_repair_enabled;
	core->write_level = (enum level)config->cluster_write_consistency;
	if (compose_addresses(config, core, NULL, error) != STATUS_OK)
		return error->status;
	compose_mtu(config, cluster);
	if (cluster->witness) /* a witness serves no clients */
		memset(&cluster->api, 0, sizeof cluster->api);
	return secrets_cluster(config, cluster, error);
}
