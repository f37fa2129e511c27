/*
 * long_text.h - contiguous memory for commands that are too long for a block (blocks.h).
 *
 * How: a text has addresses for LONG_TEXT_MAX bytes, so it never moves. Only the bytes that it has asked for count
 *   against its pool. Announcing a long command therefore costs nothing, and a stalled one holds what it has sent.
 *   Texts that grow side by side could all run out of memory half way. So one at a time may leave the pool, and grow
 *   beyond its limit.
 *   A text that was given back stays for a moment as a *spare*, because fresh pages cost more than filling them.
 * Threads: a pool is shared. Each thread has a `struct long_texts`, and gives back the texts that it has taken.
 * Memory: malloc. Bounds: the pool's limit, one more text, and what must grow.
 */
#ifndef BASE_LONG_TEXT_H
#define BASE_LONG_TEXT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"
#include "base/now.h"

/* Whoever lacks memory waits until none has been given back for so long. */
enum { LONG_TEXT_WAIT_MS = 10000 };

/* All zero at first. */
struct long_text_pool {
	_Atomic uint64_t bytes;
	_Atomic uint32_t given;    /* texts that have been given back, ever */
	_Atomic uint32_t refusals; /* rises while somebody lacks memory */
	_Atomic bool is_exceeded;  /* a text has left it */
};

struct long_texts {
	struct long_text_pool *pool;
	uint64_t limit;
	struct long_text *spares;
};

struct long_text {
	struct long_texts *owner;
	struct long_text *next;   /* spare */
	uint64_t idle_since_ns;   /* of a spare; 0: no tick has seen it */
	uint32_t size;            /* the bytes that may be written */
	bool exceeds;
	bool is_lent;             /* a spare that had readers when it was given back; they count its bytes */
	_Atomic uint32_t holders; /* its owner, and readers */
	_Alignas(8) uint8_t bytes[]; /* like those of a block */
};

/* Returns a text of at least `size` bytes, or NULL. */
struct long_text *long_text_take(struct long_texts *texts, uint32_t size, bool must_grow);
/* With `must_grow`, the limit does not apply. */
bool long_text_grow(struct long_text *text, uint32_t size, bool must_grow);
void long_text_give(struct long_text *text);

/* All zero while its holder does not lack memory. */
struct long_text_wait {
	uint64_t until_ns;
	uint32_t given; /* by the pool, when the wait began */
};

/* Whether a text that cannot grow should try again. */
bool long_text_may_wait(struct long_text_wait *wait, const struct long_texts *texts, const struct now *now);

/*
 * How much a text of `len` bytes sets aside for bytes that may never come. More would queue up before other clients.
 */
static inline uint32_t
long_text_room(uint32_t len)
{
	enum { ROOM_MAX = 256 << 10 };

	return len < ROOM_MAX / 2 ? len + ROOM_MAX / 8 : ROOM_MAX;
}

/* For a reader on any thread, which may outlive the owner when the process stops. */
void long_text_hold(struct long_text *text);
void long_text_let_go(struct long_text *text);

/* Frees the spares that are idle; with `now` NULL, all. */
void long_texts_tick(struct long_texts *texts, const struct now *now);

#endif
