/*
 * step.h - steps: consecutive requests of a pass that other clients must see as one.
 *
 * Purpose: a parser joins the requests of a transaction, or of a command with several keys, if one worker owns all of
 *   their keys. They then travel to that worker together, and serve/isolation.h hides their intermediate states.
 * How: every request of a step except the last has REQUEST_JOINS_NEXT. Nodes without a feature level ignore it.
 * Threads: any. Memory: none.
 */
#ifndef PROTO_STEP_H
#define PROTO_STEP_H

#include "proto/request.h"

/* In `options`; enum request_option has no room for this bit. */
#define REQUEST_JOINS_NEXT (1u << 31)

static inline void
step_join(struct request *requests, uint32_t count)
{
	for (uint32_t i = 0; i + 1 < count; i++)
		requests[i].options |= REQUEST_JOINS_NEXT;
}

/* Extends a set of a pass's requests to their whole steps. Bit i is request i. */
static inline uint64_t
step_extend(const struct request *requests, uint32_t count, uint64_t ops)
{
	uint64_t step = 0;

	for (uint32_t i = 0; i < count; i++) {
		step |= 1ull << i;
		ops |= ops & step ? step : 0;
		if (!(requests[i].options & REQUEST_JOINS_NEXT))
			step = 0;
	}
	return ops;
}

#endif
