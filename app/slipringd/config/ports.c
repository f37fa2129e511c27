#include "slipringd/config/ports.h"

/* The default yields to the port of memcached, so that every older configuration stays valid. */
static struct client_ports
ports_of(const struct config *config, bool certified, uint32_t resp, uint32_t resp_cluster, uint32_t memcached)
{
	const bool needs_password = config->auth_required && !certified;
	const bool serves_resp = config->resp_enabled && (!needs_password || config_guards_resp(config));
	const bool serves_memcached = config->memcached_tcp && (!needs_password || config_guards_memcached(config));
	struct client_ports ports = { .resp = serves_resp ? (uint16_t)resp : 0,
		.memcached = serves_memcached ? (uint16_t)memcached : 0 };
	uint32_t second = resp_cluster ? resp_cluster : resp + 1;

	if ((config->resp_cluster == RESP_SENTINEL || (config->cluster_enabled && config->resp_cluster != RESP_OFF)) &&
	    ports.resp != 0 && second != resp && second <= UINT16_MAX && second != ports.memcached)
		ports.resp_cluster = (uint16_t)second;
	return ports;
}

struct client_ports
ports_plain(const struct config *config)
{
	if (config->tls_only)
		return (struct client_ports){ 0 };
	return ports_of(config, false, config->resp_port, config->resp_cluster_port, config->memcached_port);
}

struct client_ports
ports_tls(const struct config *config)
{
	if (!config_has_tls(config))
		return (struct client_ports){ 0 };
	return ports_of(config, *config->tls_client_ca, config->resp_tls_port, config->resp_tls_cluster_port,
	    config->memcached_tls_port);
}

bool
ports_serve_native(const struct config *config)
{
	return !config->auth_required || config_has_native_keys(config);
}
