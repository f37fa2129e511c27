/*
 * replies.h - the replies of recent transactions, for retries.
 *
 * Purpose: the deduplication table (serve/once.h) has room only for a reply's checksum. The reply itself is kept here,
 *   by the leader and by every replica that gets it with the outcome (CHANGE_REPLY).
 * How: a ring of bytes in which new replies overwrite the oldest, and a set-associative index of their positions. The
 *   checksum is part of the name, because a takeover may void a write and its retry then has another reply.
 * Threads: the owner. Memory: REPLIES_BYTES and a sixteenth more, mapped on first use.
 * Bounds: a reply has at most REPLY_LEN_MAX bytes. A resync brings none. A miss is OUTCOME_UNKNOWN.
 */
#ifndef SERVE_REDIS_RUN_REPLIES_H
#define SERVE_REDIS_RUN_REPLIES_H

#include "base/view.h"

enum {
#ifdef MUTATIONS
	REPLIES_BYTES = 128 << 10, /* the simulator starts millions of nodes */
#else
	REPLIES_BYTES = 8 << 20,
#endif
	REPLY_LEN_MAX = 64 << 10,
};

struct replies;

/* Returns NULL if memory is short. */
struct replies *replies_create(void);
void replies_destroy(struct replies *replies);

uint64_t replies_checksum(struct view reply);
void replies_put(struct replies *replies, uint64_t client, uint64_t sequence, uint64_t checksum, struct view reply);
/* The view lasts until the next replies_put(). Its `data` is NULL if the reply is not kept. */
struct view replies_find(const struct replies *replies, uint64_t client, uint64_t sequence, uint64_t checksum);

#endif
