/*
 * aead.h - authenticated encryption of packets (leaf: libsodium, and gcm.h).
 *
 * Purpose: seals and opens one packet under a key that belongs to one life of one
 *   sender. Each life (boot nonce) has a sub-key derived from the cluster key, so that a
 *   96-bit nonce made of a counter alone can never repeat under a key, whatever a
 *   restarted node forgot. A machine seals with AES-256-GCM if its CPU has instructions for that, and else with
 *   ChaCha20-Poly1305-IETF. The packet names which, and after aead_start() every machine opens both.
 * Threads: any, after seal_start and aead_start. Memory: the caller's; a key is large,
 *   because AES keeps its schedule ready, and wants its alignment: not from calloc.
 * Invariants: a key keeps the implementation of AES that it was made for.
 * Rejected: random nonces: 96 bits collide after 2^32 packets and give no replay window.
 */
#ifndef SEAL_AEAD_H
#define SEAL_AEAD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "seal/gcm.h"

enum { AEAD_KEY_LEN = 32, AEAD_CLUSTER_KEY_LEN = 32, AEAD_NONCE_LEN = 12, AEAD_TAG_LEN = 16 };

/* On the wire. */
enum aead_algorithm {
	AEAD_NONE = 0,       /* clear text; not for aead_seal */
	AEAD_AES256_GCM = 1,
	AEAD_CHACHA20_POLY1305 = 2,
};

struct aead_key {
	uint8_t bytes[AEAD_KEY_LEN];
	const struct gcm *gcm; /* NULL: ChaCha20 */
	uint8_t algorithm;     /* enum aead_algorithm */
	uint8_t pad[23];
	_Alignas(GCM_SCHEDULE_ALIGN) uint8_t schedule[GCM_SCHEDULE_LEN]; /* AES only */
};

/* Chooses the best of gcm.h. Main thread, after seal_start, once or more; without it libsodium does everything. */
void aead_start(void);
/* Keys that are made from now on use this implementation of AES. NULL is libsodium's. */
void aead_use(const struct gcm *gcm);

/* Whether this machine can do it. */
bool aead_supported(enum aead_algorithm algorithm);

/* The faster one of those supported. */
enum aead_algorithm aead_best(void);

/* Makes a key of these bytes. The algorithm must be supported. */
void aead_expand(struct aead_key *key, const uint8_t bytes[AEAD_KEY_LEN], enum aead_algorithm algorithm);

/* The key of one life of one sender. The algorithm must be supported. */
void aead_derive(struct aead_key *key, const uint8_t cluster_key[AEAD_CLUSTER_KEY_LEN], uint64_t boot,
    enum aead_algorithm algorithm);

/* Leaves nothing of the key. */
void aead_wipe(struct aead_key *key);

/* A byte that tells two cluster keys apart, most likely; it tells nothing else of the key. */
uint8_t aead_key_tag(const uint8_t cluster_key[AEAD_CLUSTER_KEY_LEN]);

/* Encrypts len bytes in place and writes AEAD_TAG_LEN bytes behind them. counter must not repeat under a key. */
void aead_seal(const struct aead_key *key, uint64_t counter, const void *ad, size_t ad_len, uint8_t *data, size_t len);

/* Decrypts len bytes in place, the tag behind them; false, and the data is wiped: not made by a holder of the key. */
bool aead_open(const struct aead_key *key, uint64_t counter, const void *ad, size_t ad_len, uint8_t *data, size_t len);

/* The same two with a whole nonce. That of a counter is four zeros and its eight bytes, little-endian. */
void aead_seal_with(const struct aead_key *key, const uint8_t nonce[AEAD_NONCE_LEN], const void *ad, size_t ad_len,
    uint8_t *data, size_t len);
bool aead_open_with(const struct aead_key *key, const uint8_t nonce[AEAD_NONCE_LEN], const void *ad, size_t ad_len,
    uint8_t *data, size_t len);

#endif
