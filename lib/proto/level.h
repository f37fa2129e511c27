/*
 * level.h - consistency levels: how many replicas a request needs, and which node may answer it.
 *
 * Purpose: with replication, each request has a level. The request names it, or the node's setting applies.
 *
 *   level    a write needs in sync                   a read is answered by
 *   one      one replica                             any replica in sync, if it knows the value to be committed
 *   quorum   a majority of the replication factor    the leader, while it has its lease
 *   all      the full replication factor             the leader, after all replicas in sync confirm that it leads
 *
 *   A plain read without a level is as strong as quorum, but a replica may answer it (serve/replica_read.h).
 *   Every write waits for all replicas in sync, whatever its level. The level only sets their minimum number.
 *   The synonyms of the three levels are eventual, lease and linearizable.
 * Encoding: two bits of request.flags (REQUEST_LEVEL), and in native frames a byte that was reserved and 0 in earlier
 *   releases (native.h).
 * Threads: any. Memory: none. Pure.
 */
#ifndef PROTO_LEVEL_H
#define PROTO_LEVEL_H

#include "proto/request.h"

/* The numbers are part of the wire format. */
enum level {
	LEVEL_DEFAULT = 0, /* the request names none */
	LEVEL_ONE = 1,
	LEVEL_QUORUM = 2,
	LEVEL_ALL = 3,
};

enum { LEVEL_SHIFT = 14 };

_Static_assert(LEVEL_ALL << LEVEL_SHIFT == REQUEST_LEVEL, "all levels fit their bits");

static inline enum level
request_level(const struct request *request)
{
	return (enum level)((request->flags & REQUEST_LEVEL) >> LEVEL_SHIFT);
}

static inline uint32_t
level_flags(enum level level)
{
	return (uint32_t)level << LEVEL_SHIFT;
}

/* How many replicas in sync a level requires. */
static inline unsigned
level_wants(enum level level, unsigned replication)
{
	if (level == LEVEL_ALL)
		return replication;
	return level == LEVEL_QUORUM ? replication / 2 + 1 : 1;
}

/*
 * Whether a request was refused because too few replicas are in sync. Nothing was executed then, and the response's
 * value names the missing replicas.
 */
static inline bool
level_has_refused(uint8_t status)
{
	return status == OP_STATUS_NO_QUORUM || status == OP_STATUS_NOT_ALL_IN_SYNC;
}

/*
 * Whether a leader refused a write that a former leader may hold uncommitted, if it was sent there before. The former
 * leader may lead again, so the outcome of such a write is in doubt.
 */
static inline bool
level_refusal_is_local(uint8_t op, uint8_t status)
{
	return level_has_refused(status) || (op == OP_UPLOAD_COMMIT && status == OP_STATUS_UPLOAD_UNKNOWN);
}

const char *level_name(enum level level); /* "one", ...; "default" */
/* Parses a level's name or synonym. Returns false if the name is unknown. */
bool level_parse(const char *text, enum level *level);

#endif
