/*
 * watch.h - invalidations between nodes, for clients that cache keys of another node.
 *
 * Purpose: a leader learns which of its keys other nodes have read for their clients (serve/notify/track.h), and
 *   reports to them when such a key changes.
 * On the caching node: while it has such clients, it subscribes by sending WANTED to every member four times a second.
 *   A member that answers BEGUN becomes a *source*. From then on its keys may be cached here, and the changes that it
 *   reports go to all workers.
 * On the leader: `relays->remote_watch` makes the workers track the keys that other nodes read. When all workers do,
 *   the node sends BEGUN. It sends the changed keys to all subscribers, in one message a round.
 * A *run* is a sequence of reports without a gap, and has a number. Changes can be missed in the following ways, after
 *   which the workers invalidate every cached key (serve/notify/track.h):
 *   - A message with changes is lost or refused by the link. The next BEGUN has a new run, which reveals the gap.
 *   - A WANTED is lost. The member is no longer a source, because it may be partitioned from this node.
 *   - No WANTED arrives for WATCH_LAPSE_NS. The leader stops reporting, and the next WANTED begins a new run.
 *   Messages may be reordered. That is harmless, because no message revokes another.
 * Threads: none of its own; the control core's. Memory: allocated by watch_init. Pure.
 * Bounds: WATCH_NAMES_LEN bytes of key names a round. Further names wait in the workers' event rings. If they are
 *   overwritten there, the empty name is sent, which stands for all keys.
 */
#ifndef FORWARD_WATCH_H
#define FORWARD_WATCH_H

#include "base/now.h"
#include "proto/peer/watch.h"
#include "proto/relay.h"
#include "ring/table.h"

enum { WATCH_NAMES_LEN = 32 << 10 };

#define WATCH_PERIOD_NS (250 * NS_PER_MS)
#define WATCH_LAPSE_NS (1500 * NS_PER_MS)
/* Workers do not wake the core for changes, so it polls at this interval while there are subscribers. */
#define WATCH_LOOK_NS NS_PER_MS

struct watch_peer {
	uint64_t id;
	/* the peer as a subscriber of this node */
	uint64_t until_ns; /* end of its subscription; 0: not subscribed */
	uint64_t run;      /* 0: not begun */
	/* the peer as a source for this node */
	uint64_t remote_run; /* its run; 0: it is not a source */
	uint64_t ask_ns;   /* when to send the next WANTED */
	uint8_t owed;      /* messages to send to it: bit 1 << enum watch_what */
};

struct watch {
	struct relays *relays;    /* NULL: nobody caches */
	uint64_t self;
	struct watch_peer *peers; /* by position in the ring */
	uint32_t peer_count;
	uint32_t next;            /* peers before this one have been posted to in this round */
	uint64_t numbers;         /* counter for run numbers and relays->remote_watch */
	uint64_t at[WORKER_MAX];  /* read positions in the workers' event rings */
	uint32_t names_len;
	bool unknown_changes;     /* `names` has an empty name that does not stand for a flush */
	uint8_t head[WATCH_HEAD_LEN];
	uint8_t names[WATCH_NAMES_LEN];
};

struct watch_post {
	uint64_t member, tag;
	struct view head, body;
};

/* `seed` must differ between process instances, so that run numbers do. Returns false if memory is short. */
bool watch_init(struct watch *watch, uint64_t self, uint64_t seed, struct relays *relays);
void watch_deinit(struct watch *watch);

/* Call with each new table. The pointer is not kept. */
void watch_ring(struct watch *watch, const struct ring_topology *topology);
void watch_message(struct watch *watch, struct now now, uint64_t from, const struct watch_record *record);
/* Call when the message with this tag was lost. Tags of other modules are ignored. */
void watch_lost(struct watch *watch, uint64_t tag);

/* Call once a round. Then send each message that watch_post() returns, and call watch_posted() after each. */
void watch_tick(struct watch *watch, struct now now);
bool watch_post(struct watch *watch, struct watch_post *post);
void watch_posted(struct watch *watch, bool taken);
/* When to call watch_tick() again. */
uint64_t watch_deadline(const struct watch *watch, struct now now);

#endif
