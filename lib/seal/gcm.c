#include "seal/gcm.h"

#ifdef __x86_64__

#include <string.h>

#include <intel-ipsec-mb.h>

#include "base/bytes.h"
#include "base/check.h"

_Static_assert(sizeof(struct gcm_key_data) <= GCM_SCHEDULE_LEN, "room for keys and powers of the hash key");
_Static_assert(_Alignof(struct gcm_key_data) <= GCM_SCHEDULE_ALIGN, "its alignment");
_Static_assert(IMB_GCM_256_KEY_LEN == GCM_KEY_LEN && IMB_GCM_IV_DATA_LEN == GCM_NONCE_LEN, "key and nonce");

#ifndef IMB_FEATURE_AESNI_EMU /* version 2 has no emulation */
#define IMB_FEATURE_AESNI_EMU 0
#endif

/* Zeros that no compiler leaves out, written in place. */
static inline void
wipe(void *secret, size_t len)
{
	memset(secret, 0, len);
	__asm__ volatile("" : : "r"(secret) : "memory");
}

/* Takes the same time wherever the tags differ, as seal_equal() does. */
static inline bool
is_same_tag(const uint8_t a[GCM_TAG_LEN], const uint8_t b[GCM_TAG_LEN])
{
	uint64_t differs = (load_le64(a) ^ load_le64(b)) | (load_le64(a + 8) ^ load_le64(b + 8));

	__asm__("" : "+r"(differs)); /* the compiler cannot branch on the halves */
	return differs == 0;
}

static IMB_MGR *manager; /* written by gcm_ipsec only; NULL: not for this machine */

/* No emulation of AES, which would be slow and read tables by secret indexes. */
static bool
sound(IMB_MGR *fresh)
{
	uint64_t tested = IMB_FEATURE_SELF_TEST | IMB_FEATURE_SELF_TEST_PASS;

	return imb_get_errno(fresh) == 0 && (fresh->features & IMB_CPUFLAGS_SSE) == IMB_CPUFLAGS_SSE &&
	    !(fresh->features & IMB_FEATURE_AESNI_EMU) && (fresh->features & tested) == tested && fresh->gcm256_pre &&
	    fresh->gcm256_enc && fresh->gcm256_dec;
}

static void
expand(void *schedule, const uint8_t key[GCM_KEY_LEN])
{
	CHECK(manager && (uintptr_t)schedule % GCM_SCHEDULE_ALIGN == 0);
	memset(schedule, 0, sizeof(struct gcm_key_data)); /* narrower code leaves some of it alone */
	IMB_AES256_GCM_PRE(manager, key, schedule);
}

static void
seal(const void *schedule, const uint8_t nonce[GCM_NONCE_LEN], const void *ad, size_t ad_len, uint8_t *data, size_t len)
{
	struct gcm_context_data context;

	IMB_AES256_GCM_ENC(manager, schedule, &context, data, data, len, nonce, ad, ad_len, data + len, GCM_TAG_LEN);
	wipe(&context, sizeof context); /* the end of the key stream */
}

static bool
open_sealed(const void *schedule, const uint8_t nonce[GCM_NONCE_LEN], const void *ad, size_t ad_len, uint8_t *data,
    size_t len)
{
	struct gcm_context_data context;
	uint8_t right[GCM_TAG_LEN] = { 0 };
	bool genuine;

	IMB_AES256_GCM_DEC(manager, schedule, &context, data, data, len, nonce, ad, ad_len, right, GCM_TAG_LEN);
	genuine = is_same_tag(right, data + len);
	if (!genuine)
		explicit_bzero(data, len);
	wipe(right, sizeof right); /* of a forged packet it would be the tag to send */
	wipe(&context, sizeof context);
	return genuine;
}

/* The library's error word is shared by all threads. It says nothing about one call, and is read only here. */
const struct gcm *
gcm_ipsec(void)
{
	static const struct gcm functions = { expand, seal, open_sealed, false };
	static bool tried;
	IMB_MGR *fresh = tried ? NULL : alloc_mb_mgr(0);

	tried = true;
	if (fresh) {
		init_mb_mgr_auto(fresh, NULL);
		if (sound(fresh))
			manager = fresh;
		else
			free_mb_mgr(fresh);
	}
	return manager ? &functions : NULL;
}

#else

const struct gcm *
gcm_ipsec(void)
{
	return NULL;
}

#endif
