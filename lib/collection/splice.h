/*
 * splice.h - finds and changes single fields of a short flat hash without an index; private to this folder.
 *
 * Purpose: most commands name one field. A scan up to it and one copy cost much less than an index and a merge.
 *   When either function returns false, the caller builds the index, and goes on with notes (collection.h).
 * Threads: one worker. Memory: the workspace; each change takes room for a whole value.
 */
#ifndef COLLECTION_SPLICE_H
#define COLLECTION_SPLICE_H

#include "collection/collection.h"

enum { SPLICED_LEN_MAX = 32 << 10 }; /* few longer hashes are flat */

/* Sets *spot, also of a missing field. False: the hash has an index, was scanned often enough, or has a fault. */
bool splice_find(struct collection *hash, struct view name, struct hash_spot *spot);
/* Puts a field into that spot, or nothing if `value` is NULL. False: the hash is due for pages, too long, or forged. */
bool splice_put(struct collection *hash, const struct hash_spot *spot, struct view name, const struct view *value);

#endif
