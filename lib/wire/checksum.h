/*
 * checksum.h - the Internet checksum.
 *
 * Purpose: one's-complement sums over headers and payloads. Sums are kept in
 *   64 bits and folded at the end; byte order does not matter to the sum as long
 *   as loads and the final store agree (RFC 1071 section 2 (B)).
 * Sources: RFC 1071, RFC 768 (UDP pseudo-header; 0 is sent as 0xffff).
 */
#ifndef WIRE_CHECKSUM_H
#define WIRE_CHECKSUM_H

#include <stdint.h>
#include <string.h>

#include "wire/wire.h"

typedef uint64_t checksum_block __attribute__((vector_size(32)));

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "checksum_of_blocks() shifts bytes to odd places");

/*
 * The sum of at least 32 bytes. The vectors are explicit because GCC does not vectorize a loop that its profile calls
 * cold. The last block ends with the data, and a mask clears the bytes that it shares with the block before. If that
 * block begins at an odd place, its sum counts 256 times (RFC 1071 2 (B)). So no branch depends on the last bytes.
 */
static inline uint64_t
checksum_of_blocks(const uint8_t *p, uint32_t len)
{
	static const uint64_t masks[8] = { 0, 0, 0, 0, UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX };
	const uint8_t *last = p + len - sizeof(checksum_block);
	checksum_block sums, block, mask;

	memcpy(&block, last, sizeof block);
	memcpy(&mask, (const uint8_t *)masks + (len - 1) % sizeof block + 1, sizeof mask);
	block &= mask;
	sums = ((block & UINT32_MAX) + (block >> 32)) << (len % 2 * 8);
#pragma GCC unroll 1
	for (; p < last; p += sizeof block) {
		memcpy(&block, p, sizeof block);
		sums += (block & UINT32_MAX) + (block >> 32);
	}
	return sums[0] + sums[1] + sums[2] + sums[3];
}

/* Adds len bytes to a running sum; len up to 64 KiB cannot overflow 64 bits. */
static inline uint64_t
checksum_add(uint64_t sum, const void *data, uint32_t len)
{
	const uint8_t *p = data;
	uint32_t words[4];
	uint16_t half = 0;

	if (len >= sizeof(checksum_block))
		return sum + checksum_of_blocks(p, len);
	if (len & 16) {
		memcpy(words, p, 16);
		sum += (uint64_t)words[0] + words[1] + words[2] + words[3];
		p += 16;
	}
	if (len & 8) {
		memcpy(words, p, 8);
		sum += (uint64_t)words[0] + words[1];
		p += 8;
	}
	if (len & 4) {
		memcpy(words, p, 4);
		sum += words[0];
		p += 4;
	}
	if (len & 1) {
		memcpy(&half, p + (len & 2), 1);
		sum += half;
	}
	if (len & 2) {
		memcpy(&half, p, 2);
		sum += half;
	}
	return sum;
}

/* Folds a running sum to its 16-bit complement, ready to be stored as it is. */
static inline uint16_t
checksum_finish(uint64_t sum)
{
	/* Adding a number to itself with its halves swapped leaves their sum, carry included, in the upper half. */
	uint32_t half = (uint32_t)((sum + (sum << 32 | sum >> 32)) >> 32);

	return (uint16_t)~((half + (half << 16 | half >> 16)) >> 16);
}

/* Adds data that stands `at` bytes behind where the sum began: what lies at an odd place counts swapped (RFC 1071 2 (B)). */
static inline uint64_t
checksum_add_at(uint64_t sum, uint32_t at, const void *data, uint32_t len)
{
	uint16_t part;

	if (at % 2 == 0)
		return checksum_add(sum, data, len);
	part = (uint16_t)~checksum_finish(checksum_add(0, data, len));
	return sum + __builtin_bswap16(part);
}

/* Sum of the IPv4 pseudo-header of a UDP datagram of udp_len bytes, header included. */
static inline uint64_t
checksum_pseudo_ipv4(const struct wire_ipv4 *ip, uint16_t udp_len)
{
	return checksum_add((uint64_t)be16(udp_len) + be16(ip->protocol), ip->source, 8);
}

#endif
