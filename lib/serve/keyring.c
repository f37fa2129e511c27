#include "serve/keyring.h"

#include <stdlib.h>

#include "base/check.h"
#include "proto/native/sealed.h"
#include "seal/seal.h"

/* An open hash table, of which less than half is used. Ids are random already. */
struct keyring {
	uint32_t size, room;
	struct keyring_key keys[];
};

struct keyring *
keyring_create(uint32_t count)
{
	struct keyring *keyring;
	uint32_t size = 4;

	while (size <= 2 * count)
		size *= 2;
	keyring = calloc(1, sizeof *keyring + size * sizeof *keyring->keys);
	if (keyring)
		*keyring = (struct keyring){ size, count };
	return keyring;
}

void
keyring_destroy(struct keyring *keyring)
{
	if (keyring)
		seal_wipe(keyring->keys, keyring->size * sizeof *keyring->keys);
	free(keyring);
}

static uint32_t
place_of(const struct keyring *keyring, uint64_t id)
{
	uint32_t at = (uint32_t)id & (keyring->size - 1);

	while (keyring->keys[at].is_used && keyring->keys[at].id != id)
		at = (at + 1) & (keyring->size - 1);
	return at;
}

bool
keyring_add(struct keyring *keyring, const uint8_t key[AEAD_KEY_LEN], uint64_t user)
{
	const uint64_t id = sealed_key_id(key);
	struct keyring_key *entry = &keyring->keys[place_of(keyring, id)];

	if (entry->is_used)
		return entry->user == user;
	CHECK(keyring->room-- > 0);
	*entry = (struct keyring_key){ .id = id, .user = user, .is_used = true };
	memcpy(entry->bytes, key, sizeof entry->bytes);
	return true;
}

const struct keyring_key *
keyring_find(const struct keyring *keyring, uint64_t id)
{
	const struct keyring_key *entry = &keyring->keys[place_of(keyring, id)];

	return entry->is_used ? entry : NULL;
}
