/*
 * xstream_flat.h - a stream (xstream.h), or a part of it, as one value for exports, backups and other protocols.
 *
 * Format, little-endian: u32 magic (base/tree_format.h), u32 rank of the first element, u32 length of the first leaf,
 *   and two leaves (entries.h) with records and entries. A leaf without elements is 12 zeros. The *elements* of a
 *   stream are its records and then its entries. A whole stream begins at rank 0.
 * Threads: one worker. Memory: the workspace.
 */
#ifndef COLLECTION_XSTREAM_FLAT_H
#define COLLECTION_XSTREAM_FLAT_H

#include "collection/xstream.h"

/* As flatten_walk() (flatten.h), for the elements from rank `first` on. It ends in front of a large entry. */
struct view xstream_flatten(struct paged *paged, uint32_t first, uint32_t *count, uint32_t len);

/*
 * Appends a part. A missing stream takes the first one. Returns false, and changes nothing, if the stream does not end
 * where the part begins.
 */
bool xstream_load(struct xstream *stream, struct collection *collection, struct view part);

#endif
