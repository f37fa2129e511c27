/*
 * gcm.h - implementations of AES-256-GCM, which all give the same bytes. aead.c uses one of them.
 *
 *   intel-ipsec-mb (gcm.c)   for x86-64. It uses the CPU's widest instructions, so a packet of 200 bytes takes a
 *                            fraction of the time of libsodium 1.0.18.
 *   libsodium (aead.c)       needs AES instructions, and before 1.0.19 those of x86. The client library has no other.
 *   Nettle (gcm_nettle.c)    runs anywhere: with ARM's instructions, or else with tables.
 *
 * Threads: gcm_ipsec() on the main thread before others begin, and everything else on any.
 * Memory: schedules are the caller's, and as secret as keys. intel-ipsec-mb takes some 100 KiB for good.
 * Invariants: a schedule is used by the implementation and the process that have expanded it.
 * Rejected: the job queue of intel-ipsec-mb, because packets come one at a time. GnuTLS' interface to Nettle, because
 *   it allocates its schedules, and keys are copied by value.
 */
#ifndef SEAL_GCM_H
#define SEAL_GCM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { GCM_KEY_LEN = 32, GCM_NONCE_LEN = 12, GCM_TAG_LEN = 16, GCM_SCHEDULE_LEN = 1280, GCM_SCHEDULE_ALIGN = 64 };

struct gcm {
	/* `schedule` has GCM_SCHEDULE_LEN bytes, and is aligned to GCM_SCHEDULE_ALIGN. */
	void (*expand)(void *schedule, const uint8_t key[GCM_KEY_LEN]);
	/* These work in place, and the tag follows the data. If the tag is wrong, open() leaves zeros. */
	void (*seal)(const void *schedule, const uint8_t nonce[GCM_NONCE_LEN], const void *ad, size_t ad_len,
	    uint8_t *data, size_t len);
	bool (*open)(const void *schedule, const uint8_t nonce[GCM_NONCE_LEN], const void *ad, size_t ad_len,
	    uint8_t *data, size_t len);
	bool uses_tables; /* it is slow, and its timing depends on the key */
};

/* Returns NULL if the CPU lacks the instructions, or the library fails its own tests. Needs seal_start(). */
const struct gcm *gcm_ipsec(void);
const struct gcm *gcm_nettle(void);

#endif
