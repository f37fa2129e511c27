/*
 * track.h - sends invalidations to clients that cache values.
 *
 * Purpose: a client that has read a key over RESP may cache the value, and gets an invalidation when it must stop using
 *   it (CLIENT TRACKING, doc/use/REDIS.md). A cached value is never older than the client's last invalidation.
 * How, once a round, before anything is read for clients:
 *   1. The worker reads which keys have changed in any shard (store_events). It invalidates these keys for their
 *      clients and removes them from its table.
 *   2. Then requests run. The keys that they read enter the table when the reply is composed. A later change is among
 *      the next round's events.
 *   A reply that has waited for others (proto/ask.h) may be older than an invalidation that was sent meanwhile.
 *   `recent` says whether its keys may have changed since. If so, another invalidation follows the reply.
 * Own writes are invalidated with their reply. A script reports what it has read and written (accessed.h). A key that
 *   it has read after writing it stays tracked when the event of that write arrives, or lock holders would renew for
 *   ever. So another node's report of a script's write names the connection, by a token.
 * Start: other workers report changes only a grace period after this one has begun to watch. Until then, the commands
 *   that follow CLIENT TRACKING ON wait, so that nothing is read whose change could be missed.
 * A flush is sent as the null invalidation. Nothing else is, because clients such as Lettuce ignore that message.
 * Changes may have been missed when
 *   - slots have other leaders, or this node's lease has expired, so that other nodes may write its keys;
 *   - this worker was too slow to read an event ring, or reports of another node were lost.
 *   Then a sweep through the table invalidates every key by its name. The keys of a BCAST client are not known, so the
 *   connection that receives its invalidations is closed.
 * Keys of other nodes: a leader reports changes to this node while it is listed in `sources` (forward/watch.h). For
 *   keys of any other leader, an invalidation directly follows the reply, so clients do not cache them. In the other
 *   direction, each worker treats all other nodes together as one more client (TRACK_REMOTE).
 * Nothing blocks: writers publish events without looking at readers, and notices (invalidations and related messages)
 *   are queued beside a connection's output until its next turn.
 * Threads: the worker's lcore.
 * Memory: allocated at creation, touched when clients track. Notices are stored in the connections' blocks.
 * Invariants: 1. No events are read between reading a value and adding its key to the table.
 *   2. A tracker that is in no list has cache_id 0.
 * Bounds: track_table.h and track_notice.h; TRACK_EVENTS_MAX changes and TRACK_SWEEP_MAX swept keys a round.
 *   Each change costs a binary search of the prefixes of each BCAST client. While no client of the node tracks, a write
 *   costs a branch.
 */
#ifndef SERVE_NOTIFY_TRACK_H
#define SERVE_NOTIFY_TRACK_H

#include "proto/tracking.h"
#include "proto/relay.h"
#include "serve/serve.h"
#include "serve/notify/track_table.h"

enum {
	TRACK_EVENTS_MAX = 1024,
	TRACK_SWEEP_MAX = 256,
	TRACK_BATCH_SIZE = 32 << 10,
	TRACK_RECENT = 4096, /* buckets of `recent`; a key counts as changed if any key in its bucket has changed */
};

#define TRACK_REMOTE UINT32_MAX /* a connection index that stands for all other nodes */

/* The tracking state of a connection. All zero if the connection takes no part in caching. */
struct tracker {
	struct tracking tracking;      /* must be first; the protocol writes it */
	struct tracker *next, **at;    /* links in by_key or by_prefix; `at` is NULL if it is in neither */
	uint32_t cache_id;             /* identifies the client's current cache (track_table.h) */
};

/* The last changes of the keys in a bucket. */
struct track_recent {
	uint64_t round, author;
	uint64_t other_round; /* of the last change by somebody else than `author` */
};

struct tracks {
	/* set once */
	struct tracker *trackers;      /* by connection index; NULL: tracking is not available */
	struct relays *relays;
	/* owner lcore */
	struct tracker *by_key, *by_prefix; /* lists of tracking clients: default mode, and BCAST */
	uint32_t count, last_cache_id;
	bool watching;                 /* this worker reads the events */
	bool settled;                  /* all other workers know that, and report their changes */
	bool leased, behind;
	uint64_t stamp;                /* the grace period after which `settled` is set */
	uint64_t round;
	uint64_t flush_stamp, move_stamp, epoch, leaders_digest; /* as they were at the beginning of the round */
	uint64_t reset_round;          /* last round that found a flush, or that changes may have been missed */
	uint32_t sweep_at, sweep_left; /* the last entry that the sweep has visited; entries still to visit */
	uint64_t at[WORKER_MAX], relayed[WORKER_MAX]; /* read positions in the event rings of shards, and of relays */
	/* other nodes */
	uint64_t remote_watch;         /* copy of relays->remote_watch; 0: no other node wants invalidations */
	uint64_t remote_at;            /* read position in relays->remote_events */
	uint64_t sources_version, lost_changes;
	uint64_t sources_round;        /* the round in which `sources` last changed */
	uint32_t remote_cache_id, source_count;
	uint64_t sources[RING_MEMBERS_MAX]; /* copy of relays->sources from the beginning of the round */
	struct track_recent recent[TRACK_RECENT];
	struct track_table table;
	/* Changes of this round for BCAST clients: the author in 8 bytes, the key's length in 2, the key. */
	uint32_t batch_len;
	uint8_t batch[TRACK_BATCH_SIZE];
};

static inline uint32_t
track_index(const struct tracks *tracks, const struct tracker *tracker)
{
	return (uint32_t)(tracker - tracks->trackers);
}

/* Tracking is available only with config->relays. Returns false if memory is short. */
bool track_init(struct tracks *tracks, const struct serve_config *config);
void track_deinit(struct tracks *tracks);

/* Whether other nodes have started or stopped watching this node's keys since the last round. */
static inline bool
track_remote_watch_changed(const struct tracks *tracks)
{
	return tracks->relays &&
	    __atomic_load_n(&tracks->relays->remote_watch, __ATOMIC_ACQUIRE) != tracks->remote_watch;
}

/* Call once a burst, before its turns. Reads the events, and queues notices. */
void track_round(struct serve *serve, const struct now *now) ON_WORKER;
/* Whether the connection's next command must wait until `settled`. It is resumed then if its queue says is_paused. */
bool track_must_wait(const struct serve *serve, uint32_t connection);
/* Tracks the keys of a reply that was just composed. Its values were read in round `since` or later. */
void track_reply(struct serve *serve, const struct stream_reply *reply, uint32_t connection, uint64_t since) ON_WORKER;
/* Puts a key into the table, and invalidates the entries that have to make room for it. */
void track_put_key(struct serve *serve, uint64_t digest, struct view key, uint32_t connection,
    uint32_t cache_id) ON_WORKER;
/* Call when a connection has closed. */
void track_close(struct serve *serve, uint32_t connection) ON_WORKER;
/* Attributes the following writes to the frame's connection, if it has one (for NOLOOP). */
void track_author(struct serve *serve, const struct frame *frame) ON_WORKER;
/* In another node's frame: attributes the following writes to a delegated request's author, or with NULL to nobody. */
void track_foreign_author(struct serve *serve, const struct frame *frame, const struct request *request) ON_WORKER;
/* Whether a change is by a connection of this worker. */
bool track_is_author(const struct serve *serve, uint32_t index, uint64_t author);

#endif
