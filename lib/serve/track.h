/*
 * track.h - tells clients that cache values when these have changed.
 *
 * Purpose: a client that has read a key over RESP may keep the value, and is told when it is not to be used any more (CLIENT TRACKING, doc/COMPATIBILITY.md).
 *   Whatever a client keeps is as new as what it was told last.
 * How, once a round, before anything is read for clients:
 *   1. The worker reads which keys have changed in any shard (store_events). Their clients are told, and the keys forgotten.
 *   2. Then requests are run. What they read is remembered when the reply is composed. A change after that is in the next round's news.
 *   A reply that has waited for others (proto/ask.h) may be older than what was told meanwhile. `recent` says whether its keys may have
 *   changed since. If so, the client is told again, behind the reply.
 * Start: other workers report changes only a grace period after this one has begun to watch. Until then, the commands
 *   that follow CLIENT TRACKING ON wait, so that nothing is read whose change could be missed.
 * A flush is sent as the null invalidation. Nothing else is, because clients such as Lettuce ignore that message.
 * Changes may have been missed when
 *   - slots have other leaders, or this node's lease has expired, so that other nodes may write its keys;
 *   - this worker was too slow to read a ring buffer of changes, or reports of another node were lost.
 *   Then a sweep through the table invalidates every key by its name. The keys of a BCAST client are not known, so the
 *   connection that receives its invalidations is closed.
 * Keys of other nodes: their leader tells this node when they change (forward/watch.h), as long as it is `heard`. Else clients are told right behind
 *   the reply, so that they cache none of them. The other way round, all other nodes together are one more client (TRACK_REMOTE) of each worker.
 * Nobody waits: writers write news without looking at readers, and notices wait beside a connection's output until it has a turn.
 * Threads: the worker's lcore. Memory: taken at creation, touched when clients track; notices stand in the connections' blocks.
 * Invariants: 1. between reading a value and remembering it, no news are read. 2. a tracker in no list has no life.
 * Bounds: track_table.h and track_notice.h; TRACK_EVENTS_MAX changes, TRACK_SWEEP_MAX swept keys and TRACK_WAKES
 *   connections a round. Each change costs a comparison for each prefix of each BCAST client. While no client of the
 *   node tracks, a write costs a branch.
 */
#ifndef SERVE_TRACK_H
#define SERVE_TRACK_H

#include "base/outq.h"
#include "proto/tracking.h"
#include "proto/relay.h"
#include "serve/serve.h"
#include "serve/track_table.h"

enum {
	TRACK_EVENTS_MAX = 1024,
	TRACK_WAKES = BURST_MAX / 2,
	TRACK_SWEEP_MAX = 256,
	TRACK_BATCH_SIZE = 32 << 10,
	TRACK_RECENT = 4096, /* a key that was told counts as changed when one of so many others was */
};

#define TRACK_REMOTE UINT32_MAX /* in the place of a connection: other nodes */

struct stream;

/* A connection; all zero when it has nothing to do with caching. */
struct tracker {
	struct tracking tracking;      /* first; the protocol writes it */
	struct tracker *next, **at;    /* in its list; at NULL: it is in none */
	struct tracker *next_scheduled;
	struct outq pending;           /* notices that it has not been sent */
	struct outq deferred;          /* ... and that wait for the reply to its own write */
	uint32_t cache_id;                 /* of what it has cached since (track_table.h) */
	bool scheduled;                     /* it is in the line of those that are to have a turn */
	bool lost;                     /* a notice could not be queued, so the connection is reset */
	bool paused;                   /* its next command waits until `settled` */
};

struct tracks {
	/* set once */
	struct tracker *trackers;      /* by index of connection; NULL: nobody can track */
	struct relays *relays;
	/* owner lcore */
	struct tracker *by_key, *by_prefix; /* lists of those that track */
	struct tracker *first_scheduled, *last_scheduled;
	uint32_t count, waiting, last_cache_id;
	bool watching;                 /* this worker reads the events */
	bool settled;                  /* ... and every other one knows it */
	bool leased, behind;
	uint64_t stamp;                /* the grace period after which they do */
	uint64_t round, queued_bytes;
	uint64_t flush_stamp, move_stamp, epoch, leaders_digest; /* as they were at the beginning of the round */
	uint64_t reset_round;          /* last round that found a flush, or that changes may have been missed */
	uint32_t sweep_at, sweep_left; /* the last entry that the sweep has visited; how many it still has to */
	uint64_t at[WORKER_MAX], relayed[WORKER_MAX]; /* places in news */
	/* other nodes */
	uint64_t remote_watch;               /* as relays->abroad; 0: they read nothing that is to be remembered */
	uint64_t remote_at;              /* place in relays->remote_events */
	uint64_t sources_version, lost_changes;
	uint64_t sources_round;          /* since when `heard` is as it is */
	uint32_t remote_cache_id, source_count;
	uint64_t sources[RING_MEMBERS_MAX]; /* as relays->heard was at the beginning of the round */
	uint64_t recent[TRACK_RECENT]; /* by digest: round in which such a key was last told */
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

/* Nobody can track without config->relays. False: no memory. */
bool track_init(struct tracks *tracks, const struct serve_config *config);
void track_deinit(struct tracks *tracks);

/* Whether other nodes begin or end to want to know what changes here. */
static inline bool
track_remote_watch_changed(const struct tracks *tracks)
{
	return tracks->relays && __atomic_load_n(&tracks->relays->remote_watch, __ATOMIC_ACQUIRE) != tracks->remote_watch;
}

/* Once a burst, before its turns: reads the events; connections that are to be told something join burst->resumed. */
void track_round(struct serve *serve, struct burst *burst) ON_WORKER;
/* Delivers notices at the beginning of a connection's turn. False: nothing more may happen in this turn. */
bool track_begin_turn(struct serve *serve, struct turn *turn, const struct stream *stream) ON_WORKER;
/* Notices go to the connection's output, if no reply is under way there. */
void track_deliver(struct serve *serve, struct turn *turn, const struct stream *stream) ON_WORKER;
/* A reply was composed; what it tells was read in round `since`, or later. */
void track_reply(struct serve *serve, const struct stream_reply *reply, uint32_t connection, uint64_t since) ON_WORKER;
/* Requests of another node, before they are run: what they read is remembered. */
void track_foreign(struct serve *serve, const struct request *requests, uint32_t count) ON_WORKER;
/* The connection is gone. */
void track_close(struct serve *serve, uint32_t connection) ON_WORKER;
/* The writes that follow are a connection's, or nobody's. */
void track_author(struct serve *serve, const struct frame *frame) ON_WORKER;

#endif
