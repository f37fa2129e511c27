/*
 * follower.h - follows one primary by PSYNC, as its replica, and notes its commands as changes (changes.h).
 *
 * How: the primary's snapshot is dropped, or left empty from Redis 7.0 on. A scan that begins after the snapshot finds
 *   all that the commands do not name, and does not hold them up in the primary's memory.
 * Threads: one. Memory: the commands that were not read yet.
 */
#ifndef SLIPRING_MIGRATE_FOLLOWER_H
#define SLIPRING_MIGRATE_FOLLOWER_H

#include "slipring/migrate/changes.h"

enum follower_state { FOLLOWER_APART, FOLLOWER_ASKING, FOLLOWER_AWAITS_SNAPSHOT, FOLLOWER_IN_SNAPSHOT, FOLLOWER_FOLLOWS,
	FOLLOWER_FORBIDDEN };

/* All zero at first, but for the first three. */
struct follower {
	struct server *source;
	struct server_node *primary;
	struct changes_to_copy *changes;
	enum follower_state state;
	struct conn conn;       /* its `problem` also says why it is forbidden */
	uint64_t offset;        /* of the commands that were noted */
	uint64_t copied_offset; /* the caller has copied their keys. Only this is acknowledged, so WAIT stays true */
	char id[REPLICATION_ID_LEN + 1]; /* "": it cannot go on from its offset */
	bool has_new_history;   /* the primary's data may no longer descend from what was followed */
	/* private */
	char end_mark[REPLICATION_ID_LEN + 1];
	bool has_followed;
	uint32_t failures;      /* before it has followed */
	uint64_t snapshot_left, database;
	uint64_t retry_ns, acknowledged_ns, heard_ns;
	struct resp_mark mark;
};

/*
 * Reads what has come, without waiting for more. With `is_free`, it may also connect, and ask the primary.
 * Returns whether anything has come.
 */
bool follower_poll(struct follower *follower, bool is_free);

#endif
