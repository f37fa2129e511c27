/*
 * feature.h - feature levels: what all members of a cluster must understand before any of them uses it.
 *
 * Purpose: older nodes refuse unknown operations and skip unknown records. So each member announces its level in its
 *   record, and a new format waits until ring_snapshot.feature_level, the lowest of them, has reached the format's.
 *   That level falls again if an older node joins. A level includes all lower ones, and its number never changes.
 * Stored data that older nodes would misread needs more, because it is still there when such a node joins. From its
 *   first use on the cluster has a *minimum level*, and ignores nodes below it. That rules out a downgrade, so a
 *   cluster stores such data only if its founder had the level, or if the operator has set the minimum.
 */
#ifndef PROTO_PEER_FEATURE_H
#define PROTO_PEER_FEATURE_H

enum feature_level {
	FEATURE_NONE = 0, /* the member announces no level. No release has had 1 to 5 */
#define FEATURE(suffix, number) FEATURE_##suffix = (number),
#include "proto/peer/feature.def"
#undef FEATURE
	FEATURE_END,
	FEATURE_LATEST = FEATURE_END - 1,
};

/* Whether all processes that a table names have FEATURE_RELEASE_0_4, so that replicas may answer reads under it. */
enum named_levels {
	NAMED_UNKNOWN, /* this node has not had the record of one of them */
	NAMED_OLDER,
	NAMED_CURRENT,
};

#endif
