#include "slipringd/config/doors.h"

#include "slipringd/config/ports.h"

static const char *
remedy_for(const struct config *config, const struct door *door)
{
	if (door->is_sentinel)
		return "Set auth.required: true, and give clients their login for Sentinel too";
	if (!door->protocol)
		return "Set cluster.key_file in place of cluster.insecure";
	if (ports_is_left_open(config, door->protocol))
		return "When no client needs that any more, take it out of auth.open";
	return "When all clients have the key, remove native.require_auth: false";
}

void
doors_warn(const struct config *config, struct problems *problems)
{
	if (config->cluster_witness || !ports_have_secret(config))
		return;
	for (enum door_id id = 0; id < DOOR_COUNT; id++) {
		const struct door door = ports_door(config, id);

		if (door.reach == REACH_NOBODY || door.guard != GUARD_NONE || id == DOOR_ECHO)
			continue;
		problems_add(problems, true, "%s (%s %u) asks for no secret, so %s can %s. %s.", door.setting,
		    door.kind == SOCK_KIND_UDP ? "UDP" : "TCP", door.port,
		    config_is_exposed(config) ? "anyone who reaches that port" : "any user of this machine",
		    door.is_sentinel ? "ask Sentinel for the nodes' addresses, but for no key" :
		    "read and change all keys", remedy_for(config, &door));
	}
}
