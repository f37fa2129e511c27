/*
 * intake.h - the bytes that a stream has received and its application has not read yet.
 *
 * Purpose: keeps the input of a turn (base/turn.h), and carries out its `consumed`, `wanted` and `room`.
 * How: new bytes are offered where the stream has put them for this round. Only what the application leaves unread is
 *   copied into a block, and later bytes are appended to that.
 * Threads: the owner lcore's. Memory: the caller's blocks, at most one of BLOCK_MAX.
 */
#ifndef BASE_INTAKE_H
#define BASE_INTAKE_H

#include "base/turn.h"

struct intake {
	struct view input; /* unread bytes: in `buffer`, or during a round in memory of that round */
	uint8_t *buffer;   /* a block, or NULL */
	uint32_t buffer_size;
	uint32_t wanted;   /* as in struct turn */
	uint8_t *room;     /* likewise; NULL: none is being filled */
	uint32_t room_len, filled;
};

/* Whether the next bytes belong into the room. */
static inline bool
intake_is_filling(const struct intake *in)
{
	return in->room && in->filled < in->room_len;
}

/* Whether the application has the bytes that it asked for. */
static inline bool
intake_is_satisfied(const struct intake *in)
{
	return !intake_is_filling(in) && in->wanted <= in->input.len;
}

/* After intake_keep(): whether a request has begun to arrive. */
static inline bool
intake_is_partial(const struct intake *in)
{
	return in->buffer || in->room || in->wanted > 0;
}

/* The memory that the unread input occupies. */
static inline uint32_t
intake_held(const struct intake *in)
{
	return (in->buffer ? in->buffer_size : 0) + (in->room ? in->room_len : 0);
}

/* Copies bytes behind the unread ones; together they are at most BLOCK_MAX. False: no memory. */
bool intake_append(struct blocks *blocks, struct intake *in, struct view bytes);
/* At the end of a round: copies unread input into a block, or frees a block that is empty. False: no memory. */
bool intake_keep(struct blocks *blocks, struct intake *in);
/* Drops what a turn has consumed, and begins to fill its room. Returns whether that has filled the room. */
bool intake_consume(struct intake *in, const struct turn *turn);
void intake_clear(struct blocks *blocks, struct intake *in);

#endif
