/*
 * digest_four.h - SipHash-1-3 of four inputs at once, one in each lane of AVX2's registers.
 *
 * Purpose: a burst hashes many keys and addresses under one secret. A round for four of them takes 20 instructions,
 *   and a round for one takes 14. The results are those of digest.h.
 * Threads: any. Memory: borrowed. Pure.
 * Bounds: the four take as many rounds as the longest one needs.
 */
#ifndef SEAL_DIGEST_FOUR_H
#define SEAL_DIGEST_FOUR_H

#include "base/view.h"
#include "seal/digest.h"

#ifdef __AVX2__

#include <immintrin.h>

typedef uint64_t digest_lanes __attribute__((vector_size(32)));

#define DIGEST_INLINE static inline __attribute__((always_inline))

DIGEST_INLINE digest_lanes
digest_lanes_rotate(digest_lanes v, int bits)
{
	const digest_lanes by_16 = { 0x0504030201000706, 0x0d0c0b0a09080f0e, 0x0504030201000706, 0x0d0c0b0a09080f0e };

	if (bits == 32)
		return (digest_lanes)_mm256_shuffle_epi32((__m256i)v, 0xb1);
	if (bits == 16)
		return (digest_lanes)_mm256_shuffle_epi8((__m256i)v, (__m256i)by_16);
	return v << bits | v >> (64 - bits);
}

DIGEST_INLINE void
digest_lanes_round(digest_lanes v[4])
{
	v[0] += v[1];
	v[2] += v[3];
	v[1] = digest_lanes_rotate(v[1], 13) ^ v[0];
	v[3] = digest_lanes_rotate(v[3], 16) ^ v[2];
	v[0] = digest_lanes_rotate(v[0], 32);
	v[2] += v[1];
	v[0] += v[3];
	v[1] = digest_lanes_rotate(v[1], 17) ^ v[2];
	v[3] = digest_lanes_rotate(v[3], 21) ^ v[0];
	v[2] = digest_lanes_rotate(v[2], 32);
}

DIGEST_INLINE void
digest_lanes_absorb(digest_lanes v[4], digest_lanes words)
{
	v[3] ^= words;
	digest_lanes_round(v);
	v[0] ^= words;
}

/* The word at this offset, or the final one if no whole word is left. */
DIGEST_INLINE uint64_t
digest_word(struct view input, uint32_t at)
{
	return at + 8 <= input.len ? load_le64(input.data + at) : digest_tail(input.data, input.len);
}

/* Absorbs the words from offset `at` on, of inputs that may end at different ones. */
DIGEST_INLINE void
digest_lanes_absorb_rest(digest_lanes v[4], const struct view in[4], uint32_t at, uint32_t longest)
{
	const digest_lanes lens = { in[0].len, in[1].len, in[2].len, in[3].len };

	for (; at <= longest; at += 8) {
		const digest_lanes has_ended = (digest_lanes)(lens < (digest_lanes){ at, at, at, at });
		digest_lanes next[4] = { v[0], v[1], v[2], v[3] };

		digest_lanes_absorb(next, (digest_lanes){ digest_word(in[0], at), digest_word(in[1], at),
		    digest_word(in[2], at), digest_word(in[3], at) });
		for (int i = 0; i < 4; i++)
			v[i] = (digest_lanes)_mm256_blendv_epi8((__m256i)next[i], (__m256i)v[i], (__m256i)has_ended);
	}
}

DIGEST_INLINE void
digest_siphash13_four(const uint8_t secret[16], const struct view in[4], uint64_t digests[4])
{
	const digest_lanes k0 = (digest_lanes){ 0 } + load_le64(secret);
	const digest_lanes k1 = (digest_lanes){ 0 } + load_le64(secret + 8);
	digest_lanes v[4] = { k0 ^ DIGEST_V0, k1 ^ DIGEST_V1, k0 ^ DIGEST_V2, k1 ^ DIGEST_V3 };
	uint32_t shortest = in[0].len, longest = in[0].len, at = 0;

	for (int i = 1; i < 4; i++) {
		shortest = in[i].len < shortest ? in[i].len : shortest;
		longest = in[i].len > longest ? in[i].len : longest;
	}
	for (; at + 8 <= shortest; at += 8)
		digest_lanes_absorb(v, (digest_lanes){ load_le64(in[0].data + at), load_le64(in[1].data + at),
		    load_le64(in[2].data + at), load_le64(in[3].data + at) });
	if (at + 8 > longest)
		digest_lanes_absorb(v, (digest_lanes){ digest_tail(in[0].data, in[0].len),
		    digest_tail(in[1].data, in[1].len), digest_tail(in[2].data, in[2].len),
		    digest_tail(in[3].data, in[3].len) });
	else
		digest_lanes_absorb_rest(v, in, at, longest);
	v[2] ^= 0xff;
	for (int i = 0; i < 3; i++)
		digest_lanes_round(v);
	v[0] ^= v[1] ^ v[2] ^ v[3];
	memcpy(digests, &v[0], sizeof v[0]);
}

#else

static inline void
digest_siphash13_four(const uint8_t secret[16], const struct view in[4], uint64_t digests[4])
{
	for (int i = 0; i < 4; i++)
		digests[i] = digest_siphash13(secret, in[i].data, in[i].len);
}

#endif
#endif
