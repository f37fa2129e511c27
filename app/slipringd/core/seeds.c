#include "slipringd/core/seeds.h"

#include <string.h>

#include "slipringd/log.h"

enum status
seeds_watch(
    const struct core_config *core, struct resolver_config *config, struct resolver **resolver, struct error *error)
{
	config->count = core->cluster.seed_count;
	config->step_ms = RESOLVER_STEP_MS;
	config->family = core->family;
	config->lookup = resolver_lookup;
	for (uint8_t i = 0; i < core->cluster.seed_count; i++) {
		memcpy(config->names[i].host, core->seed_hosts[i], sizeof config->names[i].host);
		config->names[i].address = core->cluster.seeds[i];
	}
	return resolver_start(config, resolver, error);
}

void
seeds_log_moved(const struct core_config *core, const struct resolver_name *name)
{
	const char *conflict = resolver_conflict(core->family, &core->cluster.address, &name->address);
	char ip[PEER_TEXT_SIZE];

	peer_text_print_ip(name->address.ip, ip);
	if (conflict)
		log_error("cluster: seed %s is at %s now, but %s", name->host, ip, conflict);
	else
		log_info("cluster: seed %s is at %s now", name->host, ip);
}

uint32_t
seeds_absent(const struct cluster *cluster)
{
	uint32_t bits = 0;

	if (cluster_topology(cluster)->epoch == 0)
		return (1u << cluster->config.seed_count) - 1;
	for (uint8_t i = 0; i < cluster->config.seed_count; i++)
		bits |= (uint32_t)!cluster_lives_at(cluster, &cluster->config.seeds[i]) << i;
	return bits;
}
