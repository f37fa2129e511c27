/*
 * track_table.h - which clients have cached which keys.
 *
 * Purpose: when a key changes, finds the clients that have read it. When a client reads a key, remembers that, once.
 * How: an entry is one key of one client. It is in two hash tables: by its key, to find all clients of a key, and by key and client, to find out
 *   whether it is there. So a key that ten thousand clients read costs a read no more than any other.
 *   A client is known by its `life`, a number that nobody else ever has. One that forgets everything gets another one, and its
 *   old entries say nothing any more. They go when their key changes, or when their place is needed.
 * Threads: one owner. Memory: taken by track_table_init; pages come with their first use.
 * Bounds: TRACK_ENTRIES. When all are in use, the oldest place is used again, and the caller has to tell its client.
 */
#ifndef SERVE_TRACK_TABLE_H
#define SERVE_TRACK_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/view.h"

enum {
	TRACK_ENTRIES = 1 << 17,  /* 12 MiB a worker, when all are in use */
	TRACK_NAME_MAX = 64,      /* of longer keys only so much is kept */
};

struct track_entry {
	uint64_t digest;              /* of the key, under a secret */
	uint32_t life;                /* 0: the entry is free */
	uint32_t connection;          /* the client's index */
	uint32_t next, before;        /* of the same key, or of one in the same place; 0: none. Entries are counted from 1 */
	uint32_t next_of_client;
	uint16_t len;                 /* of the key */
	uint8_t name[TRACK_NAME_MAX];
};

struct track_table {
	struct track_entry *entries;  /* NULL: there are none */
	uint32_t *by_key, *by_client; /* first entries, by hash */
	uint32_t free, fresh, hand;   /* given back; never used from here on; the next one to be used again */
};

/* False: no memory. */
bool track_table_init(struct track_table *table);
void track_table_deinit(struct track_table *table);

/* Remembers a key of a client. True: *out is an entry that had to go for it; its name is whole up to TRACK_NAME_MAX. */
bool track_table_put(struct track_table *table, uint64_t digest, struct view key, uint32_t connection, uint32_t life, struct track_entry *out);

/* Takes out one of the entries of a key. False: there is none. */
bool track_table_take(struct track_table *table, uint64_t digest, struct view key, struct track_entry *out);

#endif
