#include "seal/gcm.h"

#include <string.h>
#include <sys/auxv.h>

#include <nettle/gcm.h>

#include "seal/seal.h"

_Static_assert(sizeof(struct aes256_ctx) <= GCM_SCHEDULE_LEN, "room for the round keys");

static void
encrypt_blocks(const void *cipher, size_t len, uint8_t *to, const uint8_t *from)
{
	aes256_encrypt(cipher, len, to, from);
}

static void
expand(void *schedule, const uint8_t key[GCM_KEY_LEN])
{
	aes256_set_encrypt_key(schedule, key);
}

/* The hash key is made for each message, because its 4 KiB would make the keys of all machines four times as large. */
static void
run(const void *schedule, bool seals, const uint8_t *nonce, const void *ad, size_t ad_len, uint8_t *data, size_t len,
    uint8_t tag[GCM_TAG_LEN])
{
	struct gcm_key hash;
	struct gcm_ctx message;

	gcm_set_key(&hash, schedule, encrypt_blocks);
	gcm_set_iv(&message, &hash, GCM_NONCE_LEN, nonce);
	gcm_update(&message, &hash, ad_len, ad);
	(seals ? gcm_encrypt : gcm_decrypt)(&message, &hash, schedule, encrypt_blocks, len, data, data);
	gcm_digest(&message, &hash, schedule, encrypt_blocks, GCM_TAG_LEN, tag);
	explicit_bzero(&hash, sizeof hash);
	explicit_bzero(&message, sizeof message);
}

static void
seal(const void *schedule, const uint8_t nonce[GCM_NONCE_LEN], const void *ad, size_t ad_len, uint8_t *data, size_t len)
{
	run(schedule, true, nonce, ad, ad_len, data, len, data + len);
}

static bool
open_sealed(const void *schedule, const uint8_t nonce[GCM_NONCE_LEN], const void *ad, size_t ad_len, uint8_t *data,
    size_t len)
{
	uint8_t right[GCM_TAG_LEN];
	bool is_genuine;

	run(schedule, false, nonce, ad, ad_len, data, len, right);
	is_genuine = seal_equal(right, data + len, GCM_TAG_LEN);
	if (!is_genuine)
		explicit_bzero(data, len);
	explicit_bzero(right, sizeof right); /* a forged packet would pass with this tag */
	return is_genuine;
}

/* On x86, Nettle is used only where libsodium finds no AES instructions. */
static bool
has_instructions(void)
{
#ifdef __aarch64__
	return (getauxval(AT_HWCAP) & (HWCAP_AES | HWCAP_PMULL)) == (HWCAP_AES | HWCAP_PMULL);
#else
	return false;
#endif
}

const struct gcm *
gcm_nettle(void)
{
	static const struct gcm fast = { expand, seal, open_sealed, false }, slow = { expand, seal, open_sealed, true };

	return has_instructions() ? &fast : &slow;
}
