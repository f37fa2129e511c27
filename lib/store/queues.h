/*
 * queues.h - notices the eviction of a key that clients read with blocking commands. Such a key is a queue of jobs,
 *   which the application cannot compute again, so the operator must be told.
 *
 * How: a queue that is long enough to be evicted has busy consumers, and no waiter. So every blocking read marks its
 *   keys, also one that finds an element. A mark stays until another key takes its place in the table.
 * Threads: the shard's owner, and its step thread. Any thread reads what was evicted. Memory: by value, in the shard.
 */
#ifndef STORE_QUEUES_H
#define STORE_QUEUES_H

#include "store/store.h"

enum { QUEUE_MARKS = 4096, QUEUE_NAME_MAX = 128 };

struct queues {
	uint32_t marks[QUEUE_MARKS];
	uint64_t evicted; /* atomic; the next two never change once it is not 0 */
	uint32_t name_len;
	uint8_t name[QUEUE_NAME_MAX];
};

void shard_mark_queue(struct shard *shard, uint64_t digest) ON_WORKER;
/* The beginning of the name of the first queue that the shard has evicted; empty if there was none. */
struct view shard_first_evicted_queue(const struct shard *shard);

/* For lib/store. */
void queues_note_eviction(struct queues *queues, struct view key, uint64_t digest);

#endif
