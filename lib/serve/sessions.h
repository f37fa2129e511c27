/*
 * sessions.h - what a worker knows of each sender of sealed frames, so that it executes a frame at most once.
 *
 * Purpose: opens requests and seals responses (proto/native/sealed.h). A frame is executed only if all of this holds:
 *   1. Its counter is new to the sender's session.
 *   2. Its cookie is that of the session and the source address. Each session has other cookies, so a recorded frame is
 *      worthless at another worker, after a restart, and after its session was replaced.
 *   3. Its time is close to the worker's, so it cannot be held back until once.h has forgotten its write. The sender
 *      advances the time of the last challenge by its own clock, so a pause costs no round trip.
 * How: an 8-way set-associative table, where the sender that was silent for longest makes room. Only a frame with a
 *   valid tag gets a session. AES schedules are large, so there are fewer of them, in a cache by key. That cache also
 *   serves the answers to frames that other workers have opened.
 * Threads: the worker's lcore. Memory: fixed, 5 MiB, of which pages are mapped on first use.
 */
#ifndef SERVE_SESSIONS_H
#define SERVE_SESSIONS_H

#include "proto/native/sealed.h"
#include "serve/keyring.h"

enum { SESSIONS_MAX = 16384 };

enum sessions_verdict {
	SESSIONS_PROVEN,
	SESSIONS_UNPROVEN, /* rule 2 or 3 does not hold, so the answer is a challenge */
	SESSIONS_MALFORMED,
	SESSIONS_FORGED, /* the key is unknown, or the tag is wrong */
	SESSIONS_REPLAYED,
};

struct sessions_config {
	uint64_t seeds[5]; /* random, and different for each worker and boot */
	uint64_t node;     /* for challenges */
	uint16_t boot;
};

/* What is known of a frame that is PROVEN or UNPROVEN. */
struct sessions_frame {
	struct frame_key key;
	struct sealed_challenge challenge;
	uint64_t user; /* of struct keyring_key */
};

struct sessions;

/* Returns NULL if memory is short. */
struct sessions *sessions_create(const struct sessions_config *config);
/* Does nothing for NULL. */
void sessions_destroy(struct sessions *sessions);

/* The uptime counts from the first call of this or of sessions_open(). */
void sessions_tick(struct sessions *sessions, const struct now *now);

/* Decrypts a datagram in place. If it is PROVEN or UNPROVEN, its payload is then the frame that was inside. */
enum sessions_verdict sessions_open(struct sessions *sessions, const struct keyring *keyring, const struct now *now,
    struct datagram *datagram, struct sessions_frame *frame);
/* These two encrypt a response frame in place, in this order; `len` includes its tag. */
void sessions_begin_seal(struct sessions *sessions, const struct frame_key *key, uint8_t *frame);
void sessions_seal(struct sessions *sessions, const struct frame_key *key, uint8_t *frame, uint32_t len);

#endif
