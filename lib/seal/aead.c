#include "seal/aead.h"

#include <sodium.h>

#include "base/bytes.h"
#include "base/check.h"
#include "seal/seal.h"

_Static_assert(sizeof(crypto_aead_aes256gcm_state) <= sizeof(((struct aead_key *)0)->schedule), "room for AES");
_Static_assert(crypto_aead_aes256gcm_KEYBYTES == 32 && crypto_aead_chacha20poly1305_ietf_KEYBYTES == 32, "one key");
_Static_assert(crypto_aead_aes256gcm_NPUBBYTES == 12 && crypto_aead_chacha20poly1305_ietf_NPUBBYTES == 12, "one nonce");
_Static_assert(crypto_aead_aes256gcm_ABYTES == AEAD_TAG_LEN && crypto_aead_chacha20poly1305_ietf_ABYTES == AEAD_TAG_LEN,
    "one tag");
_Static_assert((int)GCM_TAG_LEN == (int)AEAD_TAG_LEN && (int)GCM_NONCE_LEN == (int)AEAD_NONCE_LEN, "as gcm.h");

static void
sodium_expand(void *schedule, const uint8_t key[GCM_KEY_LEN])
{
	crypto_aead_aes256gcm_beforenm(schedule, key);
}

static void
sodium_seal(const void *schedule, const uint8_t nonce[GCM_NONCE_LEN], const void *ad, size_t ad_len, uint8_t *data,
    size_t len)
{
	crypto_aead_aes256gcm_encrypt_detached_afternm(data, data + len, NULL, data, len, ad, ad_len, NULL, nonce,
	    schedule);
}

static bool
sodium_open(const void *schedule, const uint8_t nonce[GCM_NONCE_LEN], const void *ad, size_t ad_len, uint8_t *data,
    size_t len)
{
	return crypto_aead_aes256gcm_decrypt_detached_afternm(data, NULL, data, len, data + len, ad, ad_len, nonce,
	    schedule) == 0;
}

static const struct gcm *chosen; /* by aead_use() */

void
aead_use(const struct gcm *gcm)
{
	chosen = gcm;
}

/* Returns NULL if there is none. */
static const struct gcm *
find_gcm(void)
{
	static const struct gcm sodium = { sodium_expand, sodium_seal, sodium_open, false };

	return chosen ? chosen : crypto_aead_aes256gcm_is_available() ? &sodium : NULL;
}

bool
aead_supported(enum aead_algorithm algorithm)
{
	return algorithm == AEAD_CHACHA20_POLY1305 || (algorithm == AEAD_AES256_GCM && find_gcm());
}

enum aead_algorithm
aead_best(void)
{
	const struct gcm *gcm = find_gcm();

	return gcm && !gcm->uses_tables ? AEAD_AES256_GCM : AEAD_CHACHA20_POLY1305;
}

void
aead_expand(struct aead_key *key, const uint8_t bytes[AEAD_KEY_LEN], enum aead_algorithm algorithm)
{
	CHECK(aead_supported(algorithm));
	memcpy(key->bytes, bytes, sizeof key->bytes);
	key->algorithm = (uint8_t)algorithm;
	key->gcm = algorithm == AEAD_AES256_GCM ? find_gcm() : NULL;
	if (key->gcm)
		key->gcm->expand(key->schedule, key->bytes);
}

void
aead_derive(struct aead_key *key, const uint8_t cluster_key[AEAD_CLUSTER_KEY_LEN], uint64_t boot,
    enum aead_algorithm algorithm)
{
	unsigned char purpose[] = "slipring peer packet v1 algorithm ? boot ????????";
	size_t len = sizeof purpose - 1;
	uint8_t bytes[AEAD_KEY_LEN];

	purpose[len - 15] = (unsigned char)('0' + algorithm);
	store_le64(purpose + len - 8, boot);
	seal_derive(bytes, sizeof bytes, cluster_key, purpose, len);
	aead_expand(key, bytes, algorithm);
	sodium_memzero(bytes, sizeof bytes);
}

void
aead_wipe(struct aead_key *key)
{
	sodium_memzero(key, sizeof *key);
}

uint8_t
aead_key_tag(const uint8_t cluster_key[AEAD_CLUSTER_KEY_LEN])
{
	static const unsigned char purpose[] = "slipring key tag v1";
	unsigned char out[crypto_generichash_BYTES_MIN];

	seal_derive(out, sizeof out, cluster_key, purpose, sizeof purpose - 1);
	return out[0];
}

/* Twelve bytes, 0 and the counter, of one store of sixteen: AES reads them in one piece a moment later, and would wait for two. */
static inline void
nonce_of(uint8_t nonce[16], uint64_t counter)
{
	typedef uint64_t pair __attribute__((vector_size(16)));
	pair both = { counter << 32, counter >> 32 };

	memcpy(nonce, &both, sizeof both);
}

void
aead_seal_with(const struct aead_key *key, const uint8_t nonce[AEAD_NONCE_LEN], const void *ad, size_t ad_len,
    uint8_t *data, size_t len)
{
	if (key->gcm)
		key->gcm->seal(key->schedule, nonce, ad, ad_len, data, len);
	else
		crypto_aead_chacha20poly1305_ietf_encrypt_detached(data, data + len, NULL, data, len, ad, ad_len, NULL,
		    nonce, key->bytes);
}

bool
aead_open_with(const struct aead_key *key, const uint8_t nonce[AEAD_NONCE_LEN], const void *ad, size_t ad_len,
    uint8_t *data, size_t len)
{
	if (key->gcm)
		return key->gcm->open(key->schedule, nonce, ad, ad_len, data, len);
	return crypto_aead_chacha20poly1305_ietf_decrypt_detached(data, NULL, data, len, data + len, ad, ad_len, nonce,
	    key->bytes) == 0;
}

void
aead_seal(const struct aead_key *key, uint64_t counter, const void *ad, size_t ad_len, uint8_t *data, size_t len)
{
	uint8_t nonce[16];

	nonce_of(nonce, counter);
	aead_seal_with(key, nonce, ad, ad_len, data, len);
}

bool
aead_open(const struct aead_key *key, uint64_t counter, const void *ad, size_t ad_len, uint8_t *data, size_t len)
{
	uint8_t nonce[16];

	nonce_of(nonce, counter);
	return aead_open_with(key, nonce, ad, ad_len, data, len);
}
