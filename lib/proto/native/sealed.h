/*
 * sealed.h - the envelope of encrypted native frames, for both sides. doc/reference/PROTOCOL.md has every byte.
 *
 * Purpose: a sealed frame opens into an ordinary one with the flag AUTH, and the cipher's tag takes the place of that
 *   frame's tag. So nothing between parser and composer knows of the envelope, not even the node of a key's owner.
 * Request: SEALED_HEADER_LEN bytes in clear text, and the whole frame.
 * Response: it cannot grow, because an owner fills it without knowing of the envelope. So the nonce replaces the
 *   client's id, which the sender knows, and the request's counter replaces the low bits of the cookie.
 * Keys: each sender has one, derived from the user's key and the sender's random id. Requests have their counter as
 *   nonce, behind four zeros. Any worker of any node may answer a sender, so each begins its nonces at a random place
 *   among those whose first byte is odd.
 * Threads: any; no state. Memory: borrowed.
 */
#ifndef PROTO_NATIVE_SEALED_H
#define PROTO_NATIVE_SEALED_H

#include "proto/native/native.h"
#include "seal/aead.h"

enum {
	SEALED_VERSION = 2,
	SEALED_HEADER_LEN = 48,
	SEALED_SENDER_LEN = 16,
	SEALED_REQUEST_MIN = SEALED_HEADER_LEN + NATIVE_HEADER_LEN + NATIVE_TAG_LEN,
	SEALED_CHALLENGE_LEN = NATIVE_HEADER_LEN + 24 + NATIVE_TAG_LEN,
	/* A request is executed only if its time is at most so far behind the worker's, or ahead of it. */
	SEALED_LATE_MS = 15000,
	SEALED_EARLY_MS = 2000,
	/* A client repeats a write that may have been executed for at most this long. */
	SEALED_RETRY_MS = 30000,
};

#define SEALED_COUNTER_MAX ((1ull << 48) - 1)

_Static_assert(SEALED_CHALLENGE_LEN <= SEALED_REQUEST_MIN, "a challenge amplifies nothing");
_Static_assert(SEALED_RETRY_MS + SEALED_LATE_MS + SEALED_EARLY_MS < ONCE_IDLE_MS,
    "a retry that an intruder has held back expires before its write is forgotten");

struct sealed_header {
	uint8_t sender[SEALED_SENDER_LEN];
	uint64_t key_id;
	uint64_t counter; /* 1 to SEALED_COUNTER_MAX */
	uint64_t time_ms; /* the worker's uptime, as the sender estimates it */
	uint8_t algorithm; /* enum aead_algorithm */
};

/* What follows the header of a sealed challenge. */
struct sealed_challenge {
	uint64_t cookie;
	uint64_t uptime_ms;
	uint64_t node; /* the same in all boots of a node */
};

static inline bool
sealed_is_claimed(const uint8_t *packet, uint32_t len)
{
	return len >= NATIVE_HEADER_LEN && packet[2] == SEALED_VERSION;
}

/* The public name of a user's key. */
uint64_t sealed_key_id(const uint8_t key[AEAD_KEY_LEN]);
/* The key of the header's sender and algorithm. */
void sealed_derive(uint8_t derived[AEAD_KEY_LEN], const uint8_t key[AEAD_KEY_LEN], const struct sealed_header *header);

/* The frame stands at packet + SEALED_HEADER_LEN, and `frame_len` includes its tag. Returns the packet's length. */
uint32_t sealed_request_seal(const struct aead_key *key, const struct sealed_header *header, uint8_t *packet,
    uint32_t frame_len);
/* Returns false if the packet is no sealed request. The algorithm is then one of the two. */
bool sealed_request_parse(struct view packet, struct sealed_header *header);
/* Decrypts a parsed packet in place. Returns false if its tag is wrong, or it holds no frame with the flag AUTH. */
bool sealed_request_open(const struct aead_key *key, uint8_t *packet, uint32_t len);

/* A worker's nonces. Begin with random numbers. */
struct sealed_nonces {
	uint32_t prefix;
	uint64_t next;
};

/* Gives a response frame the header of a sealed one, with a new nonce. `counter` is the request's. */
void sealed_response_begin(struct sealed_nonces *nonces, uint64_t counter, uint8_t *frame);
/* Then encrypts the frame in place; `len` includes its tag. */
void sealed_response_seal(const struct aead_key *key, uint8_t *frame, uint32_t len);
/* The reverse of both. The frame has only the boot id in its cookie then. */
bool sealed_response_open(const struct aead_key *key, uint64_t client, uint8_t *frame, uint32_t len, uint64_t *counter);

/* These are for a frame of SEALED_CHALLENGE_LEN bytes. */
void sealed_challenge_compose(const struct sealed_challenge *challenge, uint8_t *frame);
struct sealed_challenge sealed_challenge_parse(const uint8_t *frame);

/* Whether the packet is what a node without sealed frames answers to this sender. Anybody could have made it. */
bool sealed_is_unsupported(struct view packet, const uint8_t sender[SEALED_SENDER_LEN]);

#endif
