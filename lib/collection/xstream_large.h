/*
 * xstream_large.h - the entries of a stream (xstream.h) that have overflow pages; private to this folder.
 *
 * Threads: one worker. Memory: the workspace.
 */
#ifndef COLLECTION_XSTREAM_LARGE_H
#define COLLECTION_XSTREAM_LARGE_H

#include "collection/xstream.h"

enum { LARGE_ENTRY_LEN = 4 + REFERENCE_LEN }; /* of its value in the leaf */

/* The text of a new entry, with the arguments of xstream_add(). Empty if the entry is not large, and after a fault. */
struct view xstream_text_of(struct pages *pages, const struct view *fields, uint32_t count, struct view command);

/* These three keep the head's counts of overflow pages and of their bytes. The first two return the leaf's value. */
struct view xstream_write_text(struct pages *pages, struct view text, uint32_t count, uint8_t room[LARGE_ENTRY_LEN]);
struct view xstream_copy_text(struct pages *to, struct pages *from, struct view value, uint8_t room[LARGE_ENTRY_LEN]);
void xstream_free_text(struct pages *pages, struct view value);

/* Sets all but the id. Returns false after a fault. */
bool xstream_read_large(struct pages *pages, struct view value, struct xstream_entry *entry);

#endif
