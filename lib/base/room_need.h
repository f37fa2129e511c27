/*
 * room_need.h - what a large write needs of each of its owners (store/reservation.h, replication/reserve.c).
 *
 * Threads: any. Memory: the caller's.
 */
#ifndef BASE_ROOM_NEED_H
#define BASE_ROOM_NEED_H

#include <stdint.h>

/* A write is large if it stores more than this, as replicas get it. One flat value never does. */
enum { LARGE_WRITE_BYTES = 1280 << 10 };

/* The values of both enums are part of the protocol between nodes. */
enum room_kind {
	ROOM_ADDS,      /* data */
	ROOM_EXCHANGES, /* a large value for a smaller one; both take room until the sweep */
	ROOM_REWRITES,  /* it lengthens nothing, but may add expiries */
	ROOM_KIND_END
};

enum room_verdict { ROOM_PENDING, ROOM_GRANTED, ROOM_REFUSED };

struct room_need {
	uint32_t item_bytes;   /* of its new items, as allocated */
	uint32_t gain_bytes;   /* the same, less the items that it replaces or removes */
	uint32_t record_bytes; /* of its changes, which a replica keeps until they are committed */
	uint32_t writes, stores, new_keys;
	uint32_t gain_keys;    /* the new keys, less the removed ones */
	uint16_t slot;
	uint8_t kind;          /* enum room_kind */
};

#endif
