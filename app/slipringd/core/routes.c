/*
 * Tells the link the MTU of the kernel's route to each member, on a node with sockets. Overlay networks often have less
 * than cluster.mtu, and the kernel would fragment every full packet. Routes change, also by path MTU discovery, so the
 * core asks again from time to time.
 */
#include "slipringd/core/peer_text.h"
#include "slipringd/core/state.h"
#include "slipringd/log.h"
#include "sock/route.h"

#define ROUTES_AGAIN_NS (5 * NS_PER_SEC)

enum { ROUTES_PER_ROUND = 8 }; /* each takes five system calls */

static ON_CORE void
check_route(struct core *core, const struct member *member)
{
	static struct log_limit limit = LOG_LIMIT(10000);
	const struct cluster_config *config = &core->cluster.config;
	const uint8_t *ip = member->record.address.ip;
	const uint32_t headers =
	    UDP_HEADER_LEN + (endpoint_is_mapped(ip) ? (uint32_t)IPV4_HEADER_LEN : IPV6_HEADER_LEN);
	const uint32_t mtu = sock_route_mtu(config->address.ip, ip, member->record.address.port);
	const bool is_narrow = mtu > headers && mtu - headers < config->packet_max;

	if (mtu == 0) /* there is no route for the moment */
		return;
	if (cluster_set_route(&core->cluster, member, is_narrow ? (uint16_t)(mtu - headers) : 0) && is_narrow)
		log_limited(&limit, LOG_LEVEL_INFO, "cluster: the route to %s has an MTU of %u, which is less than "
		    "cluster.mtu; packets are shortened to fit", member->record.id, mtu);
}

void
core_routes_tick(struct core *core)
{
	const struct members *members = &core->cluster.members;
	struct core_routes *routes = &core->routes;

	if (routes->digest != members->digest || core->now.mono_ns >= routes->again_ns)
		*routes = (struct core_routes){ .digest = members->digest,
			.again_ns = core->now.mono_ns + ROUTES_AGAIN_NS };
	for (uint32_t n = 0; n < ROUTES_PER_ROUND && routes->next < members->count; n++) {
		const struct member *member = members_at(members, routes->next++);

		if (member != core->cluster.self && member_live(member))
			check_route(core, member);
	}
}
