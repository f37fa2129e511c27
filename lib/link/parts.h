/*
 * parts.h - cuts a bundle into datagrams, and assembles it again.
 *
 * Purpose: a bundle (link.h) is one sealed packet that is longer than the path's MTU. It travels as datagrams of one
 *   length, of which the last may be shorter, so the kernel or a card can send them as a run (base/datagram_out.h).
 *   IP fragments would do the same, but many networks drop or throttle them.
 * Format of a part, little-endian, in clear text:
 *   0 u8 PART_MARK, where a packet has its envelope's version  1 u8 index, plus PART_LAST for the last part
 *   2 u16 length of the bundle  4 u32 the low bits of its envelope's counter  8 u64 boot nonce of the sender
 *   16 bytes of the bundle. All parts but the last have equally many.
 * Trust: parts are not authenticated, but the assembled bundle is. So a forged part can only destroy a bundle, like the
 *   loss of a part. The link then sends those segments again, in single packets.
 * Threads: one caller at a time. Memory: the caller's, also the buffers.
 * Bounds: ASSEMBLIES_MAX incomplete bundles. A new one replaces the one that has waited longest for a part.
 */
#ifndef LINK_PARTS_H
#define LINK_PARTS_H

#include "base/bytes.h"
#include "base/datagram_out.h"

enum {
	PART_MARK = 2,
	PART_LAST = 128,
	PART_HEAD_LEN = 16,
	PARTS_MAX = DATAGRAM_OUT_MAX,
	BUNDLE_LEN_MAX = DATAGRAM_RUN_BYTES_MAX,
	ASSEMBLIES_MAX = 64,
};

struct part {
	struct view bytes;
	uint64_t boot;
	uint32_t number;
	uint16_t total, offset;
	uint8_t index;
};

/* The longest bundle whose parts, of at most `datagram_max` bytes each, form one run. */
static inline uint32_t
parts_bundle_max(uint32_t datagram_max)
{
	const uint32_t count = DATAGRAM_RUN_BYTES_MAX / datagram_max;

	return (count < PARTS_MAX ? count : (uint32_t)PARTS_MAX) * (datagram_max - PART_HEAD_LEN);
}

static inline uint32_t
parts_count(uint32_t bundle_len, uint32_t datagram_max)
{
	return (bundle_len + datagram_max - PART_HEAD_LEN - 1) / (datagram_max - PART_HEAD_LEN);
}

/* Writes the head of part `index` of a sealed bundle. Returns the bytes that follow that head. */
struct view part_compose(uint8_t head[PART_HEAD_LEN], struct view bundle, uint32_t datagram_max, uint32_t index);

static inline bool
part_is_claimed(struct view datagram)
{
	return datagram.len > 0 && datagram.data[0] == PART_MARK;
}

/* False: the datagram is no part, or its bytes do not lie within its bundle. */
bool part_parse(struct view datagram, struct part *part);

/* An incomplete bundle. */
struct assembly {
	uint8_t *bytes;   /* the caller's buffer of BUNDLE_LEN_MAX bytes, or NULL. Only the caller changes this */
	uint64_t boot;    /* 0: the entry is free */
	uint64_t indexes; /* bit i: part i has arrived */
	uint64_t used;    /* assemblies.clock of its last part */
	uint32_t number, filled;
	uint16_t total;
};

/* All zero at first. */
struct assemblies {
	struct assembly list[ASSEMBLIES_MAX];
	uint64_t clock; /* counts parts */
	uint32_t last;  /* the entry of the last part */
};

/* Finds or begins the assembly of a part's bundle. */
struct assembly *assembly_of(struct assemblies *assemblies, const struct part *part);
/* Copies the part to assembly->bytes. True: these hold the bundle's part->total bytes now, and the entry is free. */
bool assembly_add(struct assembly *assembly, const struct part *part);

#endif
