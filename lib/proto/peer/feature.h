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
	FEATURE_NONE = 0,  /* the member announces no level */
	FEATURE_STEPS = 1, /* it marks and isolates steps (proto/step.h) */
	FEATURE_LEASE_TIMES = 2, /* it announces its lease time, and waits for the longest (cluster/lease.h) */
	FEATURE_COMMANDS = 3,    /* it runs OP_COMMAND and OP_QUERY, and keeps their replies */
	FEATURE_SCRIPTS = 4,     /* these may contain Lua scripts (proto/resp/delegate/eval.h) */
	FEATURE_HANDLERS = 5,    /* ... and commands on sets, sorted sets and bits (serve/redis/run/call.h) */
	FEATURE_LISTS = 6,       /* ... and commands on lists, and blocking pops (proto/resp/delegate/blocking.h) */
	FEATURE_DATABASES = 7,   /* it knows prefixes of keys, and scopes of flushes (base/database.h) */
	FEATURE_PAGES = 8,       /* it knows large collections (base/tree_format.h) */
	FEATURE_LATEST = FEATURE_PAGES,
};

#endif
