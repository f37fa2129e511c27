/*
 * pause.h - gives a handle new identities when its process may have been restored from a snapshot.
 *
 * Purpose: two copies of a process would send different writes under the same client id and sequence number, and seal
 *   different frames with the same nonce. A child of fork() is recognized for certain (handle.h), but a restored
 *   process or machine only by its clocks: they have jumped, or the wall clock has moved against the monotonic one.
 * How: all lanes are retired, so that new operations get new lanes, with random ids and keys of their own. Operations
 *   in flight keep their numbers, which is right for both copies, but are sealed with new keys.
 * Bounds: a node remembers each client id for ONCE_IDLE_MS, so a shorter PAUSE_IDLE_MS would multiply its entries.
 * Threads: the handle's. Memory: none of its own.
 */
#ifndef CLIENT_PAUSE_H
#define CLIENT_PAUSE_H

#include <stdint.h>

struct slipring;

enum {
	PAUSE_IDLE_MS = 30000, /* between two calls */
	PAUSE_STEP_MS = 1000,  /* of the wall clock against the monotonic one */
};

/* The clocks at the last check. */
struct pause {
	int64_t mono_ms, wall_ms;
};

void pause_init(struct pause *pause);
/* Call before an operation gets its lane, and before a round sends. Runs no completion, and closes no lane. */
void pause_check(struct slipring *handle);

#endif
