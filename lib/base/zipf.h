/*
 * zipf.h - draws ranks from a Zipf distribution, in which a few keys get most of the requests.
 *
 * Threads: a struct zipf is read-only once made. Memory: by value.
 * Source: Gray et al., "Quickly Generating Billion-Record Synthetic Databases"
 *   (SIGMOD 1994).
 */
#ifndef BASE_ZIPF_H
#define BASE_ZIPF_H

#include <math.h>
#include <stdint.h>

#include "base/prng.h"

struct zipf {
	double n, theta, alpha, zeta, eta, second;
};

/* Requires n >= 1 and 0 <= theta < 1. Takes O(n) time. */
static inline struct zipf
zipf_of(uint32_t n, double theta)
{
	struct zipf zipf = { .n = n, .theta = theta, .alpha = 1 / (1 - theta) };

	for (uint32_t i = 1; i <= n; i++)
		zipf.zeta += pow(i, -theta);
	zipf.second = 1 + pow(0.5, theta);
	zipf.eta = (1 - pow(2.0 / n, 1 - theta)) / (1 - zipf.second / zipf.zeta);
	return zipf;
}

/* Returns a rank. Rank 0 is the most frequent. */
static inline uint32_t
zipf_draw(const struct zipf *zipf, struct prng *prng)
{
	double u = prng_unit(prng), uz = u * zipf->zeta;
	uint32_t rank;

	if (uz < 1)
		return 0;
	if (uz < zipf->second)
		return 1;
	rank = (uint32_t)(zipf->n * pow(zipf->eta * u - zipf->eta + 1, zipf->alpha));
	return rank < (uint32_t)zipf->n ? rank : (uint32_t)zipf->n - 1;
}

#endif
