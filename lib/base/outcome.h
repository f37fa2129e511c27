/*
 * outcome.h - the result of a numbered write, in the form in which nodes exchange it.
 *
 * Purpose: a client retries a write whose answer was lost. The slot's leader at that time must know whether the write
 *   was executed (deduplication, as in RIFL). So the outcome travels with the change that the write made
 *   (store/store.h, proto/peer/change.h), and all owners of the slot keep it in their deduplication table
 *   (serve/once.h).
 * Floors: an outcome whose sequence is below its floor only tells that floor, for all slots.
 *   Its result is OUTCOME_UNKNOWN. A resync ends with one for each client.
 * Threads: none. Memory: the caller's.
 */
#ifndef BASE_OUTCOME_H
#define BASE_OUTCOME_H

#include <stdint.h>

/* The numbers are part of the wire format and never change. */
enum outcome_kind {
	OUTCOME_NONE = 0,
	OUTCOME_DONE = 1, /* the write was executed, with this result */
	OUTCOME_VOID = 2, /* no node has the write's effect, so it counts as never sent */
	OUTCOME_DOUBT = 3, /* received from a leader that did not finish its takeover; other owners may lack it */
};

struct outcome {
	uint64_t client, sequence; /* identify the write */
	uint64_t floor;            /* the client's writes with lower numbers are settled or forgotten */
	uint64_t version, number;  /* the result */
	uint8_t status;            /* the result's enum op_status */
	uint8_t kind;              /* enum outcome_kind */
};

#endif
