/*
 * sealer.h - seals the benchmarks' request frames as one sender does, and opens the answers.
 *
 * Lengths are those of Ethernet frames. Threads: one for each sealer.
 */
#ifndef BENCH_SEALER_H
#define BENCH_SEALER_H

#include "bench/frames.h"
#include "proto/native/sealed.h"
#include "seal/seal.h"

struct sealer {
	struct aead_key key;
	struct sealed_header header; /* of the last request */
	struct sealed_challenge challenge;
};

static inline void
sealer_shared_key(uint8_t key[AEAD_KEY_LEN])
{
	memset(key, WORKLOAD_KEY_BYTE, AEAD_KEY_LEN);
}

static inline void
sealer_init(struct sealer *sealer)
{
	uint8_t key[AEAD_KEY_LEN], derived[AEAD_KEY_LEN];

	CHECK(seal_start());
	aead_start();
	sealer_shared_key(key);
	sealer->header = (struct sealed_header){ .key_id = sealed_key_id(key), .algorithm = (uint8_t)aead_best() };
	seal_random(sealer->header.sender, sizeof sealer->header.sender);
	sealed_derive(derived, key, &sealer->header);
	aead_expand(&sealer->key, derived, sealer->header.algorithm);
}

/* Returns the frame's new length. */
static inline uint16_t
sealer_seal(struct sealer *sealer, const struct link *link, uint8_t *frame, uint16_t len)
{
	uint8_t *packet = frame + TEMPLATE_NATIVE, *inner = packet + SEALED_HEADER_LEN;
	uint32_t payload_len = len - TEMPLATE_NATIVE;

	memmove(inner, packet, payload_len);
	inner[3] = NATIVE_FLAG_AUTH;
	store_le64(inner + 24, sealer->challenge.cookie);
	sealer->header.counter++;
	payload_len = sealed_request_seal(&sealer->key, &sealer->header, packet, payload_len + NATIVE_TAG_LEN);
	link_headers(link, frame, (uint16_t)payload_len);
	return (uint16_t)(TEMPLATE_NATIVE + payload_len);
}

static inline bool
sealer_open(const struct sealer *sealer, uint64_t client, uint8_t *frame, uint32_t len)
{
	uint64_t counter;

	return sealed_response_open(&sealer->key, client, frame + TEMPLATE_NATIVE, len - TEMPLATE_NATIVE, &counter);
}

/* Returns false if the frame is no challenge for this sender. */
static inline bool
sealer_take_challenge(struct sealer *sealer, const uint8_t *frame, uint32_t len)
{
	uint8_t copy[TEMPLATE_NATIVE + SEALED_CHALLENGE_LEN];

	if (len != sizeof copy || !sealer_open(sealer, 0, memcpy(copy, frame, len), len))
		return false;
	sealer->challenge = sealed_challenge_parse(copy + TEMPLATE_NATIVE);
	return true;
}

static inline void
sealer_set_time(struct sealer *sealer, uint64_t since_challenge_ms)
{
	sealer->header.time_ms = sealer->challenge.uptime_ms + since_challenge_ms;
}

#endif
