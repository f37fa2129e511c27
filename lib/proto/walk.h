/*
 * walk.h - a walk through all keys, for SCAN, KEYS, DBSIZE, RANDOMKEY and memcached's metadump.
 *
 * Purpose: decides which page of which shard to request next, and whether the answer is valid.
 * How: a walk visits the leaders in the order of their node indexes, and each leader's shards position by position.
 *   A leader lists only the slots that it leads, and an item keeps its position while its node leads the slot. So a
 *   walk sees every key that exists throughout, provided that no slot changes its leader. If one does, its keys may
 *   now be behind the walk, and the walk starts again.
 *   Rejected: a walk in slot order, which would survive such changes. A shard has no index by slot.
 * Threads: the worker's lcore. Memory: the caller's. Pure.
 * Invariants: 1. A page counts only if the walk's epoch and the page's epoch both have the current leaders.
 *   2. A walk that is all zero has not started.
 * Bounds: a walk that gets no page for WALK_TIMEOUT_S seconds, or up to one more, fails.
 */
#ifndef PROTO_WALK_H
#define PROTO_WALK_H

#include "base/now.h"
#include "proto/request.h"
#include "proto/stream_facts.h"

/*
 * A cursor has 53 bits, because some clients keep it in a double: the position, the shard, the member and the epoch.
 * Where one writer has all keys, the position also takes the bits of the shard, and the highest of the member.
 */
enum { WALK_POSITION_BITS = 28, WALK_SHARD_BITS = 4, WALK_MEMBER_BITS = 10, WALK_EPOCH_BITS = 11 };
enum { WALK_PLACE_BITS = 35 };
enum { WALK_TIMEOUT_S = 3 };

/* Bit fields, because a memcached session has eight bytes for it. */
struct walk {
	uint64_t place : WALK_PLACE_BITS;   /* the position, and above it the shard if there are several */
	uint64_t member : WALK_MEMBER_BITS; /* node index */
	uint64_t epoch : WALK_EPOCH_BITS;   /* low bits of the epoch of the last page */
	uint64_t has_one_writer : 1;
	uint64_t started : 1;
	uint64_t lost : 1;                  /* the table has no such member, so nobody was asked */
	uint64_t waiting : 1;               /* the last answer was no page */
	uint64_t waiting_since_s : 4;       /* low bits of the monotonic clock */
};

enum walk_scope { WALK_NODE, WALK_CLUSTER };

enum walk_step {
	WALK_PAGE,      /* use the page, and call walk_advance() */
	WALK_AGAIN,     /* ask again */
	WALK_RESTARTED, /* leaders have changed, and the walk is back at its start */
	WALK_FAILED,    /* the response's status says why */
	WALK_TIMEOUT,
};

/* Cursor 0 is the start. Any other number is accepted, too. */
struct walk walk_of_cursor(uint64_t cursor, bool has_one_writer);
/*
 * The same for a step at the only leader, which has this position in the ring. Its cursors must suit a SCAN outside it,
 * and must not continue at a position of another leader's table.
 */
struct walk walk_in_step(uint64_t cursor, const struct ring_snapshot *ring, uint16_t self);
uint64_t walk_cursor(const struct walk *walk);
/* The position in the shard that the walk is in. */
uint64_t walk_position(const struct walk *walk);
void walk_go_to(struct walk *walk, uint64_t position);

/* Makes `request`, an OP_KEYS, ask for the next page. `facts` may be NULL for a single node, here and below. */
void walk_ask(struct walk *walk, const struct stream_facts *facts, enum walk_scope scope, struct request *request);

/* Judges the response to that request. */
enum walk_step walk_judge(struct walk *walk, const struct stream_facts *facts, const struct now *now,
    const struct response *response);

/* Advances past a page. A response without a page ends the member. Returns false after the last page. */
bool walk_advance(struct walk *walk, const struct stream_facts *facts, enum walk_scope scope,
    const struct response *response);

#endif
