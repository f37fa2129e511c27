/*
 * watch.h - clients here cache keys of other nodes, and clients there cache ours.
 *
 * Purpose: a key's leader learns which of its keys other nodes have read for their clients (serve/track.h), and tells them when one changes.
 * How, where clients cache: while there are such clients, this node says WANTED to every member four times a second. A member that answers BEGUN is
 *   heard: from then on its keys may be cached here, and what it says has changed goes to all workers.
 * How, where keys are led: `relays->abroad` has the workers remember what other nodes read. When all of them do, BEGUN is said. What they
 *   notice is sent to all nodes that have asked, in one message a round.
 * Changes can be missed in these ways, after which the workers invalidate every cached key (serve/track.h):
 *   - A message with changes is lost. The link says so, or it was not taken: the next BEGUN has another run, by which the other side knows.
 *   - A WANTED is lost: the member is not heard any more. It may be cut off, and its leader's changes with it.
 *   - Nothing was WANTED for WATCH_LAPSE_NS: nothing is told any more; the next one begins another run.
 *   Messages may overtake each other. That does no harm, as none of them takes back what another one says.
 * Threads: none of its own; the control core's. Memory: taken by watch_init. Pure.
 * Bounds: WATCH_NAMES_LEN bytes of names a round; more wait in the workers' news, and when those are lost, the name of all keys is sent.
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
/* Workers tell the core nothing: it looks so often, while there is somebody to be told. */
#define WATCH_LOOK_NS NS_PER_MS

struct watch_peer {
	uint64_t id;
	/* it is told */
	uint64_t until_ns; /* it wants to be, until then; 0: it does not */
	uint64_t run;      /* 0: not begun */
	/* it tells us */
	uint64_t remote_run;    /* its run; 0: it does not */
	uint64_t ask_ns;   /* when it is asked again */
	uint8_t owed;      /* messages to it: bit 1 << enum watch_what */
};

struct watch {
	struct relays *relays;    /* NULL: nobody caches */
	uint64_t self;
	struct watch_peer *peers; /* by position in the ring */
	uint32_t peer_count;
	uint32_t next;            /* peers before this one have been posted to in this round */
	uint64_t numbers;         /* of runs and watches */
	uint64_t at[WORKER_MAX];  /* places in the workers' news */
	uint32_t names_len;
	bool unknown_changes;     /* `names` has an empty name that does not stand for a flush */
	uint8_t head[WATCH_HEAD_LEN];
	uint8_t names[WATCH_NAMES_LEN];
};

struct watch_post {
	uint64_t member, tag;
	struct view head, body;
};

/* `seed`: other lives of this node begin with other numbers. False: no memory. */
bool watch_init(struct watch *watch, uint64_t self, uint64_t seed, struct relays *relays);
void watch_deinit(struct watch *watch);

/* A new table; it is looked at only now. */
void watch_ring(struct watch *watch, const struct ring_topology *topology);
void watch_message(struct watch *watch, struct now now, uint64_t from, const struct watch_record *record);
/* A message with this tag did not arrive. Tags of others are passed over. */
void watch_lost(struct watch *watch, uint64_t tag);

/* Once a round; then all that watch_post() gives is to be posted, each followed by watch_posted(). */
void watch_tick(struct watch *watch, struct now now);
bool watch_post(struct watch *watch, struct watch_post *post);
void watch_posted(struct watch *watch, bool taken);
/* When to call watch_tick() again. */
uint64_t watch_deadline(const struct watch *watch, struct now now);

#endif
