/*
 * keyring.h - the keys with which clients seal native frames, by their ids.
 *
 * Threads: one fills it. It never changes after it was published (secrets.h). Memory: malloc.
 */
#ifndef SERVE_KEYRING_H
#define SERVE_KEYRING_H

#include "seal/aead.h"

struct keyring_key {
	uint64_t id;
	uint64_t user; /* acl_id_of() the name; 0 for a shared key, which has all rights */
	uint8_t bytes[AEAD_KEY_LEN];
	bool is_used;
};

struct keyring;

/* Has room for `count` keys. Returns NULL if memory is short. */
struct keyring *keyring_create(uint32_t count);
/* Wipes the keys. Does nothing for NULL. */
void keyring_destroy(struct keyring *keyring);
/* Returns false if another user has the key already. */
bool keyring_add(struct keyring *keyring, const uint8_t key[AEAD_KEY_LEN], uint64_t user);
/* Returns NULL if there is no such key. */
const struct keyring_key *keyring_find(const struct keyring *keyring, uint64_t id);

#endif
