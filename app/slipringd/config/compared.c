#include "slipringd/config/compared.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/now.h"
#include "proto/level.h"
#include "proto/stream_facts.h"
#include "pubsub/keyspace.h"
#include "ring/table.h"

/* The order is part of the wire format, so append only. A witness uses only the first two. */
enum {
	AT_WRITES = 4, AT_READS, AT_PERSISTENCE, AT_NON_ATOMIC = 10, AT_EVICTION = 12, AT_USERS, AT_SENTINEL,
	AT_CUT_OFF, COUNT, WITNESS_COUNT = 2,
};
static const enum config_key compared[COUNT] = {
	CONFIG_cluster_gossip_interval,
	CONFIG_cluster_dead_delay,
	CONFIG_cluster_dead_node_removal_enabled,
	CONFIG_cluster_lease_time,
	[AT_WRITES] = CONFIG_cluster_write_consistency,
	[AT_READS] = CONFIG_cluster_read_consistency,
	[AT_PERSISTENCE] = CONFIG_persistence_mode,
	CONFIG_persistence_on_rollback,
	CONFIG_persistence_recovery_wait,
	CONFIG_resp_cluster,
	[AT_NON_ATOMIC] = CONFIG_resp_non_atomic,
	CONFIG_resp_notify_keyspace_events,
	[AT_EVICTION] = CONFIG_eviction,
	[AT_SENTINEL] = CONFIG_resp_sentinel_name, /* a digest; 0 without Sentinel */
	[AT_CUT_OFF] = CONFIG_cluster_serve_when_cut_off,
};
_Static_assert((int)COUNT <= (int)PEER_SETTINGS_MAX, "a heartbeat has room for them");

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
	if (key == key_at(AT_SENTINEL))
		return config->resp_cluster != RESP_SENTINEL ? 0 :
		    (uint32_t)ring_member_id(field, strlen(field)) | 1;
	if (key->kind == KIND_TEXT)
		return config_keyspace_events(config);
	if (key == key_at(AT_NON_ATOMIC)) /* release 0.4.0 has 0 for plain, and 1 for a value that is gone */
		return config->resp_non_atomic == NON_ATOMIC_NONE ? NON_ATOMIC_NONE : 0;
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
	else if (key == key_at(AT_SENTINEL))
		snprintf(text, size, "the name with digest %08x", value);
	else if (key == key_at(AT_NON_ATOMIC) && value != NON_ATOMIC_NONE)
		snprintf(text, size, "%s", value == 0 ? "commands or plain" : "all");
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
		settings.values[i] = i == AT_USERS ? users_digest : encode(key_at(i), config);
	return settings;
}

uint32_t
compared_users(const struct peer_settings *settings)
{
	return settings->count > AT_USERS ? settings->values[AT_USERS] : 0;
}

/* Before 0.5.0 the default of `eviction` was `all`, and `auto` means that while the cluster has such a node. */
static bool
are_both_defaults(const struct peer_settings *newer, const struct peer_settings *older)
{
	return older->count < COUNT && older->values[AT_EVICTION] == EVICTION_ALL &&
	    newer->values[AT_EVICTION] == EVICTION_AUTO;
}

bool
compared_differ(const struct peer_settings *own, const struct peer_settings *other, uint32_t index,
    struct setting_difference *difference)
{
	if (index >= COUNT || index >= own->count || index >= other->count || index == AT_USERS ||
	    own->values[index] == other->values[index])
		return false;
	if ((index == AT_EVICTION && (are_both_defaults(own, other) || are_both_defaults(other, own))) ||
	    (index == AT_SENTINEL && (own->values[index] == 0 || other->values[index] == 0)))
		return false;
	difference->name = key_at(index)->path;
	print(key_at(index), own->values[index], difference->own, sizeof difference->own);
	print(key_at(index), other->values[index], difference->other, sizeof difference->other);
	return true;
}

/* --- settings that promise something ---------------------------------------------------------- */

static enum eviction_policy
eviction_of(const struct peer_settings *settings)
{
	return config_eviction_policy(settings->values[AT_EVICTION], settings->values[AT_PERSISTENCE]);
}

static uint32_t
rank_level(uint32_t level)
{
	return level == LEVEL_DEFAULT ? (uint32_t)LEVEL_QUORUM : level;
}

/* For two settings that differ. */
static bool
promises_less(const struct peer_settings *own, const struct peer_settings *other, uint32_t index)
{
	switch (index) {
	case AT_WRITES:
	case AT_READS:
		return rank_level(own->values[index]) < rank_level(other->values[index]);
	case AT_PERSISTENCE:
		return own->values[index] < other->values[index];
	case AT_EVICTION:
		return !eviction_covers(eviction_of(own), eviction_of(other));
	case AT_SENTINEL:
		return true;
	case AT_CUT_OFF:
		return own->values[index] != 0;
	default:
		return false;
	}
}

bool
compared_find_weakness(const struct peer_settings *own, const struct peer_settings *other,
    struct setting_difference *difference)
{
	for (uint32_t index = 0; index < COUNT; index++)
		if (compared_differ(own, other, index, difference) && promises_less(own, other, index))
			return true;
	return false;
}

bool
compared_is_weaker(const struct peer_settings *own, const struct peer_settings *other)
{
	return compared_find_weakness(own, other, &(struct setting_difference){});
}
