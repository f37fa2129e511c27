/*
 * xstream_groups.h - the consumer groups of a stream (xstream.h), their consumers, and their pending entries.
 *
 * Format: records. Each group and consumer has a number, which the stream never gives out again. Numbers in values are
 *   u64, little-endian, and times are dates in milliseconds.
 *   section           key   value
 *   1                 name  of a group: its number, its last id (16 bytes), the entries that it has read
 *   2 * group         name  of a consumer: its number, when it was seen, when it was active
 *   2 * group + 1     id    of a pending entry: its consumer, when it was delivered, how often
 *   2 * consumer      name  -
 *   2 * consumer + 1  id    - (the pending entries that it has)
 *   No record has a count, because the tree's ranks give those.
 * Threads: one worker. Memory: the workspace. A name that was read lasts until the stream changes.
 * Functions that change something need xstream_begin_change(), and names that are not the stream's own memory.
 */
#ifndef COLLECTION_XSTREAM_GROUPS_H
#define COLLECTION_XSTREAM_GROUPS_H

#include "collection/xstream.h"

enum { XGROUP_UNKNOWN = -1, XCONSUMER_NEVER = -1 };

struct xgroup {
	struct view name;
	uint64_t number;      /* 0: it is new */
	struct xid last_id;   /* that was delivered */
	int64_t entries_read; /* of all that were ever added; or XGROUP_UNKNOWN */
};

struct xconsumer {
	struct view name;
	uint64_t number;   /* 0: it is new */
	int64_t seen_ms;
	int64_t active_ms; /* or XCONSUMER_NEVER */
};

struct xpending {
	struct xid id;
	uint64_t consumer;
	int64_t delivered_ms, deliveries;
};

/* Consecutive records of one kind. A change of the stream ends the list. */
struct xlist {
	struct xstream *stream;
	uint32_t left;
	uint64_t group; /* of a consumer's pending entries; else 0 */
	struct tree_place place;
};

/* A search that finds nothing leaves a new one of that name. A put gives a new one its number. */
bool xgroup_find(struct xstream *stream, struct view name, struct xgroup *group);
bool xconsumer_find(struct xstream *stream, const struct xgroup *group, struct view name, struct xconsumer *consumer);
void xgroup_put(struct xstream *stream, struct xgroup *group);
void xconsumer_put(struct xstream *stream, const struct xgroup *group, struct xconsumer *consumer);
/* With all that belongs to it. The second returns how many entries were pending. */
void xgroup_remove(struct xstream *stream, const struct xgroup *group);
uint32_t xconsumer_remove(struct xstream *stream, const struct xgroup *group, const struct xconsumer *consumer);
struct view xconsumer_name(struct xstream *stream, uint64_t number);

bool xpending_find(struct xstream *stream, const struct xgroup *group, struct xid id, struct xpending *pending);
/* Takes the entry from the consumer that has it, if there is one. */
void xpending_put(struct xstream *stream, const struct xgroup *group, const struct xpending *pending);
/* Begins a change itself if it makes one. Returns whether the entry was pending. */
bool xpending_remove(struct xstream *stream, const struct xgroup *group, struct xid id);

/* These return their counts. Names ascend, and so do ids. Without a consumer, the whole group's entries are listed. */
uint32_t xlist_groups(struct xlist *list, struct xstream *stream);
uint32_t xlist_consumers(struct xlist *list, struct xstream *stream, const struct xgroup *group);
uint32_t xlist_pending(struct xlist *list, struct xstream *stream, const struct xgroup *group,
    const struct xconsumer *consumer, struct xid from, struct xid to);
/* Passes so many records, or all. */
void xlist_skip(struct xlist *list, uint32_t count);
/* These return false at the end, and after a fault. */
bool xlist_next_group(struct xlist *list, struct xgroup *group);
bool xlist_next_consumer(struct xlist *list, struct xconsumer *consumer);
bool xlist_next_pending(struct xlist *list, struct xpending *pending);

#endif
