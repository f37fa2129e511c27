/*
 * admit_native.h - decides whether a native frame from the network is executed, and protects the answers.
 *
 * Purpose: a frame is plain, signed with the shared key, or sealed (sessions.h). It must be of a kind that the node
 *   accepts, prove its source address, and ask only for what its user may.
 * Threads: the worker's lcore. Memory: none.
 */
#ifndef SERVE_ADMIT_NATIVE_H
#define SERVE_ADMIT_NATIVE_H

#include "proto/native/native.h"
#include "serve/state.h"

/*
 * Takes a frame that native_parse() has judged; `fresh` is the cookie of its source. Returns true if its requests are
 * to be executed. Otherwise the frame has been answered or dropped.
 */
bool admit_native(struct serve *serve, struct burst *burst, struct frame *frame, enum native_verdict verdict,
    uint64_t fresh) ON_WORKER;

/*
 * The same for a datagram that claims to be sealed, which this function opens and parses. Needs serve->sessions.
 * The frame keeps its own cookie, of which the answers show only the boot id.
 */
bool admit_sealed(struct serve *serve, struct burst *burst, struct frame *frame) ON_WORKER;

/* Signs or seals the answers to a frame with the flag AUTH. Nothing may change them afterwards. */
void admit_protect(struct serve *serve, const struct frame_key *key, const struct reply *replies, uint32_t count);

/* The answers to one such frame. */
struct answers {
	const struct frame_key *key;
	const struct reply *replies;
	uint32_t count;
};

/* The same for several frames, which is faster than one by one. */
void admit_protect_all(struct serve *serve, const struct answers *answers, uint32_t count);

#endif
