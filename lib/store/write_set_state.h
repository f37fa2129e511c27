/*
 * write_set_state.h - what write_set.c and write_set_close.c share.
 *
 * Threads: the shard's owner. Memory: as in write_set.h.
 */
#ifndef STORE_WRITE_SET_STATE_H
#define STORE_WRITE_SET_STATE_H

#include "store/shard.h"
#include "store/write_set.h"

enum { OWN_INDEX_SIZE = 2 * WRITE_SET_KEYS_MAX };

enum action { ACTION_RESTAGE, ACTION_STORE, ACTION_REMOVE };
enum closing { CLOSING_NONE, CLOSING_INSTALLS, CLOSING_DISCARDS };

struct entry {
	struct item *item; /* of a removal: any item with the key */
	uint64_t digest;
	uint32_t place;    /* in the index */
	uint8_t action;
	uint8_t keeps;     /* item_keep_state() */
	bool is_private;   /* the set owns the item */
};

/* What the first `count` entries do to the shard. */
struct weight {
	uint32_t count, stores, new_keys;
	struct gain gain;
};

struct write_set {
	struct shard *shard;
	struct write_set_usage usage;
	uint64_t private_bytes; /* without those of replaced items */
	uint64_t stored_bytes;  /* the part of usage.record_bytes that is not of removals */
	uint64_t flush_stamp;   /* when it was opened */
	struct demand demand;   /* when it was attached */
	uint64_t version;       /* of all its items, once it is prepared */
	uint64_t page_bits;     /* page_bit() of each page that it has */
	uint32_t count, replaced_count;
	uint32_t mask;          /* of the part of the index that is used */
	uint32_t flushed;       /* a bit for each scope that it flushes */
	uint16_t slot;
	bool is_long;           /* write_set_make_long() */
	bool refuses_large;     /* write_set_refuse_large() */
	uint8_t verdict;        /* enum room_verdict */
	uint8_t heat;           /* with which its new keys begin */
	bool may_borrow;        /* write_set_lend_reserve() */
	uint32_t *index;        /* linear probing; an entry's number plus 1 */
	struct entry *entries;  /* own_entries, or memory that also has the index */
	struct weight weight;
	/* while it closes in slices */
	enum closing closing;
	uint32_t cursor;        /* an installation passes the entries twice */
	uint64_t author, group_from;
	struct item *replaced[FRAME_OPS_MAX];
	uint32_t own_index[OWN_INDEX_SIZE];
	struct entry own_entries[WRITE_SET_KEYS_MAX];
};

static inline void
write_set_fail(struct write_set *set, enum write_set_state state)
{
	if (set->usage.state == WRITE_SET_OK)
		set->usage.state = state;
}

static inline void
write_set_exceed(struct write_set *set, enum write_set_bound bound)
{
	if (set->usage.state == WRITE_SET_OK)
		set->usage.bound = bound;
	write_set_fail(set, WRITE_SET_TOO_LARGE);
}

/* The set has needed `more` bytes beside its items. Also checks its bytes against the bounds. */
void write_set_note_demand(struct write_set *set, uint64_t more);

#endif
