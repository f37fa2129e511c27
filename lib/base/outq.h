/*
 * outq.h - bytes on their way to a connection's peer: written, perhaps sent, not yet acknowledged.
 *
 * Purpose: composers append; TCP reads at any offset (for the first time or again) and drops what the
 *   peer has acknowledged. Small replies are copied into blocks. Large values are not:
 *   a run of an item's bytes is referred to, and its `pins` keep it (store/item.h), until it is dropped.
 * Threads: the owner lcore's; `pins` are counted atomically, as other lcores free items.
 * Memory: the caller's blocks.
 * Invariants (outq_check): 1. len is the sum of the runs, held that of their blocks. 2. a pinned run holds exactly one pin; every frame
 *   that refers to its bytes (outq_refer) has one of its own, so that the run may go before the frame does.
 * Bounds: what blocks have; a put that finds no room appends nothing.
 */
#ifndef BASE_OUTQ_H
#define BASE_OUTQ_H

#include "base/blocks.h"
#include "base/pkt.h"
#include "base/view.h"

struct outq_run {
	struct outq_run *next;
	const uint8_t *data; /* not yet dropped */
	uint16_t *pins;      /* what data is pinned by; NULL: it stands in this block */
	uint32_t len;
	uint32_t block_size; /* of the block that this header, and copied data, stand in */
	uint8_t bytes[];
};

struct outq {
	struct outq_run *first;
	uint32_t len;         /* bytes from the first not yet dropped */
	uint32_t held;        /* bytes of blocks */
	/* Of two runs and more; with one, nobody looks here (tcp/state.h has these on another cache line). */
	struct outq_run *last;
	struct outq_run *at;  /* where the last read was: a run, or NULL, and the offset where it begins */
	uint32_t at_offset;
};

/* From this many bytes on a value is referred to rather than copied. */
enum { OUTQ_PIN_MIN = 2048 };

/* Appends a copy. False: no block; nothing was appended. */
bool outq_put(struct blocks *blocks, struct outq *q, const void *data, uint32_t len);
/*
 * Appends bytes of an item that stay where they are; takes over one pin, which the caller has counted.
 * False: no block; the pin is the caller's again.
 */
bool outq_put_pinned(struct blocks *blocks, struct outq *q, struct view bytes, uint16_t *pins);
/* The same for bytes that are in no item. A card cannot reach them, so frames get copies. */
bool outq_put_shared(struct blocks *blocks, struct outq *q, struct view bytes, uint16_t *pins);
/* The same for bytes that many queues share, and that are too long for outq_copy_out() ever to copy them. */
bool outq_put_lasting(struct blocks *blocks, struct outq *q, struct view bytes, uint16_t *pins);
/* Counts a pin; false: there are as many as can be counted, so copy. */
bool outq_pin(uint16_t *pins);
void outq_unpin(uint16_t *pins);

/* Copies bytes [offset, offset + len) out, counted from the first not yet dropped; all are there. */
void outq_read(struct outq *q, uint32_t offset, uint8_t *out, uint32_t len);
/*
 * When at least `min` of the last of bytes [offset, offset + len) stand in one pinned run, and one more pin can be
 * counted: they become *tail, which holds that pin. Returns how many; 0: read them.
 */
uint16_t outq_refer(struct outq *q, uint32_t offset, uint16_t len, uint16_t min, struct pkt_tail *tail);
/* The contiguous bytes at `offset`, at most `len` > 0 of them. Takes no pin; `pins` is NULL outside items. */
struct pkt_tail outq_piece(struct outq *q, uint32_t offset, uint16_t len);
/* The first `len` bytes are not needed any more. */
void outq_drop(struct blocks *blocks, struct outq *q, uint32_t len);
/*
 * Pinned runs become copies while half of the blocks stay free. With `is_overdue` all runs in items do, so that a peer
 * that does not answer holds no item. False: no room for those.
 */
bool outq_copy_out(struct blocks *blocks, struct outq *q, bool is_overdue);
/* Moves all of `from` to the end of `to`. */
void outq_splice(struct outq *to, struct outq *from);
void outq_clear(struct blocks *blocks, struct outq *q);

void outq_check(const struct outq *q);

#endif
