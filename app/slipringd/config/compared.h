/*
 * compared.h - the settings that nodes compare with each other.
 *
 * Purpose: these may differ, as they do during a rolling restart. But the cluster's behaviour then depends on which
 *   node acts, so heartbeats carry them and the status names each difference. Some of them promise clients something.
 *   A new node that has a weaker one does not join, and `slipring status --wait` fails while a member has.
 * Threads: any. Memory: the caller's.
 */
#ifndef SLIPRINGD_CONFIG_COMPARED_H
#define SLIPRINGD_CONFIG_COMPARED_H

#include "proto/peer/peer.h"
#include "slipringd/config/config.h"

struct setting_difference {
	const char *name;
	char own[32], other[32];
};

/* `users_digest` is that of the users file (acl/users.h), or 0. */
struct peer_settings compared_settings(const struct config *config, uint32_t users_digest);
/* That digest. */
uint32_t compared_users(const struct peer_settings *settings);

/* Whether both nodes use the setting at this index, with different values. Fills *difference if so. */
bool compared_differ(const struct peer_settings *own, const struct peer_settings *other, uint32_t index,
    struct setting_difference *difference);
/* Whether a node with `own` promises its clients less than one with `other`. Fills *difference if so. */
bool compared_find_weakness(const struct peer_settings *own, const struct peer_settings *other,
    struct setting_difference *difference);
bool compared_is_weaker(const struct peer_settings *own, const struct peer_settings *other);

#endif
