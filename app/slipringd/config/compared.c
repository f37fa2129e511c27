#include "slipringd/config/compared.h"

#include <stdio.h>

#include "base/check.h"
#include "base/now.h"
#include "pubsub/keyspace.h"

/* The order is part of the wire format, so append only. A witness uses only the first two. */
static const enum config_key compared[] = {
	CONFIG_cluster_gossip_interval,
	CONFIG_cluster_dead_delay,
	CONFIG_cluster_dead_node_removal_enabled,
	CONFIG_cluster_lease_time,
	CONFIG_cluster_write_consistency,
	CONFIG_cluster_read_consistency,
	CONFIG_persistence_mode,
	CONFIG_persistence_on_rollback,
	CONFIG_persistence_recovery_wait,
	CONFIG_resp_cluster,
	CONFIG_resp_non_atomic,
	CONFIG_resp_notify_keyspace_events, /* the only text */
	CONFIG_eviction,
};
enum { WITNESS_COUNT = 2, COUNT = sizeof compared / sizeof compared[0], USERS_AT = 13 };
_Static_assert(COUNT == USERS_AT, "the digest of the users follows these; a further setting must follow that");
_Static_assert((int)COUNT < (int)PEER_SETTINGS_MAX, "a heartbeat has room for them");

static const struct key *
key_at(uint32_t index)
{
	return &config_schema(0).keys[compared[index]];
}

static uint32_t
encode(const struct key *key, const struct config *config)
{
	const void *field = (const char *)config + key->offset;

	if (key->kind == KIND_DURATION)
		return (uint32_t)(*(const uint64_t *)field / NS_PER_MS);
	if (key->kind == KIND_BOOL)
		return *(const bool *)field;
	if (key->kind == KIND_TEXT)
		return config_keyspace_events(config);
	CHECK(key->kind == KIND_CHOICE);
	return *(const uint32_t *)field;
}

static void
print_keyspace_events(uint32_t flags, char *text, size_t size)
{
	char letters[KEYSPACE_TEXT_SIZE];

	keyspace_flags_print(flags, letters);
	snprintf(text, size, "\"%s\"", letters);
}

static void
print(const struct key *key, uint32_t value, char *text, size_t size)
{
	struct key alone = *key;

	alone.offset = 0;
	if (key->kind == KIND_DURATION)
		value_duration_print(value * NS_PER_MS, text, size);
	else if (key->kind == KIND_TEXT)
		print_keyspace_events(value, text, size);
	else if (key->kind == KIND_BOOL)
		schema_print_value(&alone, &(bool){ value != 0 }, text, size);
	else
		schema_print_value(&alone, &value, text, size);
}

struct peer_settings
compared_settings(const struct config *config, uint32_t users_digest)
{
	struct peer_settings settings = { .count = config->cluster_witness ? WITNESS_COUNT : COUNT };

	for (uint32_t i = 0; i < settings.count; i++)
		settings.values[i] = encode(key_at(i), config);
	if (users_digest != 0)
		settings.values[settings.count++] = users_digest;
	return settings;
}

uint32_t
compared_users(const struct peer_settings *settings)
{
	return settings->count > USERS_AT ? settings->values[USERS_AT] : 0;
}

bool
compared_differ(const struct peer_settings *own, const struct peer_settings *other, uint32_t index,
    struct setting_difference *difference)
{
	if (index >= COUNT || index >= own->count || index >= other->count ||
	    own->values[index] == other->values[index])
		return false;
	difference->name = key_at(index)->path;
	print(key_at(index), own->values[index], difference->own, sizeof difference->own);
	print(key_at(index), other->values[index], difference->other, sizeof difference->other);
	return true;
}
