#include "slipringd/live.h"

#include "proto/peer/feature.h"
#include "proto/relay.h"
#include "slipringd/log.h"

#define DAY_NS (86400 * NS_PER_SEC)

static struct insight *
insight_of(const struct node *node)
{
	return node && node_config(node)->serve.relays ? node_config(node)->serve.relays->insight : NULL;
}

void
live_publish_log_level(const struct node *node)
{
	if (insight_of(node))
		insight_set(insight_of(node), LIVE_LOG_LEVEL, log_level_get());
}

void
live_publish(const struct node *node, const struct config *config)
{
	struct insight *insight = insight_of(node);

	if (!insight)
		return;
	insight_set(insight, LIVE_SLOW_US, (int64_t)(config->resp_slow_log_time / NS_PER_US));
	insight_set(insight, LIVE_SLOW_COUNT, config->resp_slow_log_length);
	insight_set(insight, LIVE_SPIKE_MS, (int64_t)((config->resp_latency_time + NS_PER_MS - 1) / NS_PER_MS));
	insight_set(insight, LIVE_MEMORY, (int64_t)config->memory);
	insight_set(insight, LIVE_KEEPS_LEVEL_10, config->cluster_min_feature_level < FEATURE_RELEASE_0_5);
	live_publish_log_level(node);
}

/* Clients may give more than the configuration can hold, and -1 for "never". */
static uint64_t
at_most(int64_t value, uint64_t most)
{
	return (uint64_t)value < most ? (uint64_t)value : most;
}

static enum config_key
adopt_setting(struct config *config, enum live_setting setting, int64_t value)
{
	switch (setting) {
	case LIVE_SLOW_US:
		config->resp_slow_log_time = at_most(value, DAY_NS / NS_PER_US) * NS_PER_US;
		return CONFIG_resp_slow_log_time;
	case LIVE_SLOW_COUNT:
		config->resp_slow_log_length = (uint32_t)at_most(value, 1000000);
		return CONFIG_resp_slow_log_length;
	case LIVE_SPIKE_MS:
		config->resp_latency_time = at_most(value, DAY_NS / NS_PER_MS) * NS_PER_MS;
		return CONFIG_resp_latency_time;
	case LIVE_MEMORY:
		config->memory = (uint64_t)value;
		return CONFIG_memory;
	default:
		config->log_level = (uint32_t)value;
		return CONFIG_log_level;
	}
}

void
live_adopt(const struct node *node, struct config *config)
{
	struct insight *insight = insight_of(node);
	const uint32_t changed = insight ? atomic_exchange(&insight->set_by_client, 0) : 0;
	const struct schema schema = config_schema(0);

	for (uint32_t setting = 0; setting < LIVE_SETTINGS; setting++) {
		char text[CONFIG_VALUE_SIZE];
		enum config_key key;

		if (!(changed >> setting & 1))
			continue;
		key = adopt_setting(config, setting, insight_setting(insight, setting));
		config->origins[key] = (struct origin){ .source = SOURCE_CLIENT };
		schema_print_value(&schema.keys[key], config, text, sizeof text);
		log_warn("a client has changed %s to %s with CONFIG SET, until the next reload or restart",
		    schema.keys[key].path, text);
	}
	if (changed >> LIVE_LOG_LEVEL & 1)
		log_level_set((enum log_level)config->log_level);
}
