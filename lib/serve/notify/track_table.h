/*
 * track_table.h - which clients have cached which keys.
 *
 * Purpose: records, without duplicates, that a client has read a key. Finds these clients when the key changes.
 * How: an entry is one key of one client. It is in two hash tables: by key, to find all clients of a key, and by key
 *   and client, to find duplicates. So reading a key that ten thousand clients track costs no more than any other read.
 *   A client is identified by its `cache_id`, which is never reused. A client that drops its whole cache gets a new id,
 *   and its old entries become stale. They are removed when their key changes or their space is needed.
 * Threads: one owner. Memory: allocated by track_table_init; pages are mapped on first use.
 * Names: an invalidation has to name its key, so every key is kept in full. A long one is appended to the ring buffer
 *   `names`, after a header that points back to its entry.
 * Bounds: `capacity` and TRACK_NAMES_SIZE. When either is used up, the oldest entries are evicted, and the caller has
 *   to invalidate them. That spares a client with less than half of an equal share, so nobody can evict all others.
 */
#ifndef SERVE_NOTIFY_TRACK_TABLE_H
#define SERVE_NOTIFY_TRACK_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/view.h"

enum {
	TRACK_ENTRIES_MIN = 1 << 17, /* 12 MiB, when all are in use */
	TRACK_ENTRIES_MAX = 1 << 20, /* about Redis' default */
	TRACK_MEMORY_PER_ENTRY = 4096,
	TRACK_NAME_MAX = 64,      /* longer keys are kept in `names` */
	TRACK_NAMES_SIZE = 8 << 20,
};

struct track_entry {
	uint64_t digest;              /* keyed hash of the key */
	uint32_t cache_id;            /* 0: the entry is free */
	uint32_t connection;          /* the client's index */
	uint32_t next, before;        /* links in the chain of by_key; entries count from 1, and 0 is none */
	uint32_t next_of_client;
	uint16_t len;                 /* of the key */
	bool ignores_own;             /* the client has read the key after its own write of it */
	union {
		uint8_t name[TRACK_NAME_MAX];
		uint64_t name_at;     /* of a longer key: position of its header in `names` */
	};
};

/* What the present cache of a connection has in the table. */
struct track_share {
	uint32_t cache_id, entries, name_bytes;
};

struct track_table {
	struct track_share *shares;   /* by connection, and then one for any higher index */
	uint32_t capacity, connections, sharers;
	struct track_entry *entries;  /* NULL: the table is not allocated */
	uint32_t *by_key, *by_client; /* first entries, by hash */
	uint32_t free, fresh, hand;   /* head of the free list; first entry never used; next entry to evict */
	uint8_t *names;
	uint64_t names_head, names_tail; /* bytes ever appended, and ever released */
};

/* The capacity follows the worker's share of `memory`. False: no memory. */
bool track_table_init(struct track_table *table, uint32_t connections, uint64_t memory);
void track_table_deinit(struct track_table *table);

/*
 * Remembers a key of a client and returns false. If there is no room, it evicts one entry into *out instead and
 * returns true; the caller then tries again.
 */
bool track_table_put(struct track_table *table, uint64_t digest, struct view key, uint32_t connection,
    uint32_t cache_id, struct track_entry *out);

/* The connection's entries have become stale. */
void track_table_forget(struct track_table *table, uint32_t connection);

/* Takes out one of the entries of a key. False: there is none. */
bool track_table_take(struct track_table *table, uint64_t digest, struct view key, struct track_entry *out);

/* Sets `ignores_own` of a client's entry, which must exist. */
void track_table_ignore_own(struct track_table *table, uint64_t digest, struct view key, uint32_t cache_id);

/* Removes one client's entry of a key. False: there is none. */
bool track_table_remove(struct track_table *table, uint64_t digest, struct view key, uint32_t cache_id);

/* Takes out entry `number` (1..capacity). False: it is not in use. */
bool track_table_take_at(struct track_table *table, uint32_t number, struct track_entry *out);

/* The key of an entry. For one that was taken out, the view dies with the next track_table_put(). */
struct view track_table_name(const struct track_table *table, const struct track_entry *entry);

#endif
