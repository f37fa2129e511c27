/*
 * feature.h - feature levels: what all members of a cluster must understand before any of them uses it.
 *
 * Purpose: older nodes refuse unknown operations and skip unknown records. So each member announces its level in its
 *   record, and a new message waits until ring_snapshot.feature_level, the lowest of them, has reached the message's.
 *   That level falls again if an older node joins. A level includes all lower ones, and its number never changes.
 * Stored data that older nodes would misread needs more, because it is still there when such a node joins. It waits for
 *   the cluster's *minimum level*, below which nodes are ignored. The minimum never falls.
 * A node serves only if the minimum is at least FEATURE_FLOOR (cluster/feature_level.c), so no code asks for a level up
 *   to that.
 */
#ifndef PROTO_PEER_FEATURE_H
#define PROTO_PEER_FEATURE_H

/* All formats that are added between two releases share one level. The numbers are consecutive, and at most 255. */
enum feature_level {
	FEATURE_NONE = 0, /* the member announces no level */
	FEATURE_FIRST = 6, /* the lowest that any release has announced */
	FEATURE_RELEASE_0_4 = 10,
	FEATURE_RELEASE_0_5 = 11,
	FEATURE_FLOOR = FEATURE_RELEASE_0_4, /* the oldest release that may run beside this one */
	FEATURE_LATEST = FEATURE_RELEASE_0_5,
};

#endif
