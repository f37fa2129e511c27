/*
 * Replaces lib/seal/gcm.c with stubs. The simulated nodes of a rehearsal do not encrypt, so this program need not load
 * the library behind gcm.c, which client machines do not have.
 */
#include "seal/gcm.h"

#include "base/check.h"

bool
gcm_start(void)
{
	return false;
}

bool
gcm_ready(void)
{
	return false;
}

void
gcm_expand(uint8_t *schedule, const uint8_t key[GCM_KEY_LEN])
{
	(void)schedule;
	(void)key;
	CHECK(false);
}

void
gcm_seal(const uint8_t *schedule, const uint8_t nonce[GCM_NONCE_LEN], const void *ad, size_t ad_len, uint8_t *data,
    size_t len, uint8_t tag[GCM_TAG_LEN])
{
	(void)schedule;
	(void)nonce;
	(void)ad;
	(void)ad_len;
	(void)data;
	(void)len;
	(void)tag;
	CHECK(false);
}

bool
gcm_open(const uint8_t *schedule, const uint8_t nonce[GCM_NONCE_LEN], const void *ad, size_t ad_len, uint8_t *data,
    size_t len, const uint8_t tag[GCM_TAG_LEN])
{
	(void)schedule;
	(void)nonce;
	(void)ad;
	(void)ad_len;
	(void)data;
	(void)len;
	(void)tag;
	return false;
}
