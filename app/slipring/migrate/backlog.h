/*
 * backlog.h - the keys that migrate has to read, each at most once a second.
 *
 * How: a marked key is *ready*, and is taken in its order of arrival. Then it *rests* for a second, or longer if it
 *   is large. If it was marked again meanwhile, it is ready again, and otherwise it is forgotten.
 * Threads: one. Memory: malloc, for the keys that are ready or resting.
 */
#ifndef SLIPRING_MIGRATE_BACKLOG_H
#define SLIPRING_MIGRATE_BACKLOG_H

#include "base/bytes.h"

struct backlog_key {
	struct backlog_key *next_in_bucket, *next;
	uint64_t digest, database;
	uint64_t marked_ns;     /* first since it was taken; 0: it is not marked */
	uint64_t last_marked_ns, rests_until_ns;
	uint64_t round_ns;      /* when it has to be looked at, while it rests */
	uint32_t reads;         /* in a row, without a quiet rest */
	uint32_t len;
	uint8_t name[];
};

struct backlog_queue {
	struct backlog_key *first, *last;
	uint64_t count;
};

/* All zero: empty. */
struct backlog {
	struct backlog_queue ready, resting;
	uint64_t marked; /* keys */
	struct backlog_key **buckets;
	uint64_t bucket_count;
};

void backlog_mark(struct backlog *backlog, uint64_t database, struct view name, uint64_t now_ns);
/* Whether the key was marked since then, and is not forgotten yet. */
bool backlog_is_changing(const struct backlog *backlog, uint64_t database, struct view name, uint64_t since_ns);
/* Ends the rests of the marked keys. It takes time for each resting key. */
void backlog_wake(struct backlog *backlog);
/* Ends the rests that are over. Only this function frees keys. */
void backlog_tick(struct backlog *backlog, uint64_t now_ns);
/* Sorts the first ready keys by database, because a batch has only one. */
void backlog_group(struct backlog *backlog);
/* Takes ready.first, which must exist. The key must be read afterwards. */
struct backlog_key *backlog_take(struct backlog *backlog, uint64_t now_ns);
/* When the key that has waited longest was marked, or UINT64_MAX. It takes time for each key. */
uint64_t backlog_oldest_ns(const struct backlog *backlog);
void backlog_free(struct backlog *backlog);

#endif
