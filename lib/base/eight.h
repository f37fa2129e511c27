/*
 * eight.h - searches the eight words of a cache line at once.
 *
 * Purpose: searches a hash table bucket of one cache line in ten instructions, without a branch to mispredict.
 * Threads: other threads may write the words atomically meanwhile. Each word is read atomically, but the eight together
 *   are not a snapshot.
 */
#ifndef BASE_EIGHT_H
#define BASE_EIGHT_H

#include <stdint.h>
#ifdef __AVX2__
#include <immintrin.h>
#endif

#include "base/race.h"

/* Bit i is set when words[i] >> shift is equal to `wanted`. `words` must be aligned to a cache line. */
static inline uint32_t
eight_equal(const uint64_t words[8], int shift, uint64_t wanted)
{
#if defined(__AVX2__) && !defined(BASE_RACE_TSAN)
	const __m256i *half = (const __m256i *)(const void *)words;
	__m256i all = _mm256_set1_epi64x((long long)wanted);
	__m256i low = _mm256_cmpeq_epi64(_mm256_srli_epi64(_mm256_load_si256(half), shift), all);
	__m256i high = _mm256_cmpeq_epi64(_mm256_srli_epi64(_mm256_load_si256(half + 1), shift), all);

	return (uint32_t)_mm256_movemask_pd((__m256d)low) | (uint32_t)_mm256_movemask_pd((__m256d)high) << 4;
#else
	uint32_t found = 0;

	for (int i = 0; i < 8; i++)
		found |= (uint32_t)(__atomic_load_n(&words[i], __ATOMIC_RELAXED) >> shift == wanted) << i;
	return found;
#endif
}

#endif
