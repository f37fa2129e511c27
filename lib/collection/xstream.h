/*
 * xstream.h - a Redis stream and its entries, during one command. The x, as in XADD, sets it apart from a connection.
 *
 * Format: a head (base/tree_format.h) with two counted trees. Its count is that of both, so an empty stream exists.
 *   roots[1]  *entries*: id (xstream_id.h) -> fields. A number is LEB128, and a string is its length and its bytes.
 *             The fields are twice their count, plus 1 if they have the usual names. Then come the name, unless it is
 *             a usual one, and the value of each.
 *             A *large* entry has the u32 count of its fields instead, and a reference to overflow pages (overflow.h).
 *             These have its *text*: the names and values as RESP has them, so that a reply can copy them.
 *   roots[0]  *records*, whose keys begin with a u64 *section*, big-endian. The only one of section 0 is the *state*:
 *             the usual names -> last id, highest deleted id, u64 removed, u64 last number, u32 records.
 *             xstream_groups.h has the others.
 *   The state's last id counts only if no entry is above it, and the entries are not counted there. So an addition
 *   rewrites only the head and one leaf.
 * A stream always gets pages. Only an import or a move leaves a flat value (xstream_flat.h), until the next change.
 * Threads: one worker. Memory: the workspace. A change ends all walks and views.
 * Bounds: those of paged.h, for entries and records together.
 */
#ifndef COLLECTION_XSTREAM_H
#define COLLECTION_XSTREAM_H

#include "collection/collection.h"
#include "collection/xstream_id.h"

enum { XSTREAM_USUAL_MAX = 160, XSTREAM_STATE_LEN = 52 };

struct xstream {
	struct workspace *space;
	struct paged *paged; /* NULL: it is missing or flat */
	struct tree entries, records;
	bool exists, has_changed;
	/* the state */
	struct xid last_id;     /* see xstream_last_id() */
	struct xid max_deleted;
	uint64_t removed;       /* entries that were ever added, and are gone */
	uint64_t last_number;   /* of a group or a consumer */
	uint32_t usual_len;
	uint8_t usual[XSTREAM_USUAL_MAX];
	/* private to this folder */
	uint8_t stored_state[XSTREAM_STATE_LEN];
	struct pages unstored;  /* of both trees, without `paged` */
	uint64_t end_edits;     /* of the pages, when `end` was found; UINT64_MAX: it was not */
	struct tree_place end;  /* of the entries */
};

struct xstream_entry {
	struct xid id;
	uint32_t count;    /* of its fields that are left */
	struct view names; /* the usual ones that are left; no data if it has its own */
	struct view rest;
	const struct overflow *text; /* of a large entry, which has nothing in `rest`; or NULL */
};

/* The struct must not move afterwards. After a fault the stream is missing. */
void xstream_open(struct xstream *stream, struct collection *collection);
void xstream_open_paged(struct xstream *stream, struct workspace *space, struct paged *paged);
/* Must precede all changes, also of the state's fields. Creates a missing stream, and gives a flat one pages. */
void xstream_begin_change(struct xstream *stream);
/* Makes the changes those of the collection, which may be stored then. */
void xstream_close(struct xstream *stream, struct collection *collection);
/* A new stream with the same contents. NULL after a fault. */
struct paged *xstream_copy(struct paged *from);

static inline uint32_t
xstream_count(const struct xstream *stream)
{
	return stream->entries.count;
}

static inline uint64_t
xstream_added(const struct xstream *stream)
{
	return stream->removed + xstream_count(stream);
}

/* The ids of the first and the last entry; XID_MIN if there is none. */
struct xid xstream_first_id(struct xstream *stream);
struct xid xstream_top_id(struct xstream *stream);
/* New entries must be above this. */
struct xid xstream_last_id(struct xstream *stream);

/* How many entries are below an id; how many are not above it. */
uint32_t xstream_rank(struct xstream *stream, struct xid id);
uint32_t xstream_rank_behind(struct xstream *stream, struct xid id);
bool xstream_find(struct xstream *stream, struct xid id, struct xstream_entry *entry);

/* Begins in front of a rank, which may be the count. */
void xstream_walk(struct tree_place *walk, struct xstream *stream, uint32_t rank);
/* The caller knows that there is an entry, so this returns false only after a fault. */
bool xstream_next(struct xstream *stream, struct tree_place *walk, bool backwards, struct xstream_entry *entry);
/* Takes the next field of an entry that is not large. Returns false at their end, and after a fault. */
bool xstream_next_field(struct xstream *stream, struct xstream_entry *entry, struct view *name, struct view *value);

/* The length of a name or value whose head is at *at in a large entry's text. Moves *at to its first byte. */
uint32_t xstream_next_len(const struct overflow *text, uint32_t *at);
/* About the length of an entry's reply. */
static inline uint32_t
xstream_entry_len(const struct xstream_entry *entry)
{
	return entry->text ? entry->text->len : entry->names.len + entry->rest.len + 16 * entry->count + 48;
}

/*
 * `id` is above the last one. `fields` are `count` names, each followed by its value. If they are the end of `command`,
 * which lasts until the command ends, a large entry needs no copy.
 */
void xstream_add(struct xstream *stream, struct xid id, const struct view *fields, uint32_t count, struct view command);
/* The same for a large entry's text, which is borrowed. */
void xstream_add_text(struct xstream *stream, struct xid id, struct view text, uint32_t count);
/* These two begin a change themselves if they make one. The first returns whether the entry was there. */
bool xstream_delete(struct xstream *stream, struct xid id);
/* Removes the first `count` entries, or with `whole_pages` those that fill pages of their own. Returns how many. */
uint32_t xstream_trim(struct xstream *stream, uint32_t count, bool whole_pages);

#endif
