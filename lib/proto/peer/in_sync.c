#include "proto/peer/in_sync.h"

#include "proto/peer/peer.h"

enum {
	SYNCED_BITS = RING_OWNERS_MAX,
	WITH_KEEPERS = 16,
	WITH_ELIGIBLE = 2 * SYNCED_BITS,
	WITH_BOTH = WITH_KEEPERS + SYNCED_BITS,
};

_Static_assert(SYNCED_BITS + 11 == WITH_KEEPERS && RING_MEMBERS_MAX < 1 << 11, "in-sync set and keeper fit 16 bits");
_Static_assert(PEER_HEADER_LEN + PEER_HISTORY_LEN + PEER_SECTION_LEN + PEER_IN_SYNC_LEN_MAX <= PEER_PAYLOAD_MAX,
    "a range fits a packet");

uint8_t
peer_in_sync_bits(const struct ring_in_sync *in_sync, uint8_t range, uint16_t owner_count)
{
	uint32_t first = range * (uint32_t)PEER_IN_SYNC_SLOTS, keepers = 0, eligible = 0;

	for (uint32_t slot = first; slot < first + PEER_IN_SYNC_SLOTS; slot++) {
		keepers |= in_sync->keeper[slot];
		eligible |= in_sync->eligible[slot];
	}
	if (eligible)
		return keepers ? WITH_BOTH : WITH_ELIGIBLE;
	return keepers ? WITH_KEEPERS : (uint8_t)owner_count;
}

/* The eligible replicas are the highest bits of a slot. In the other formats they lie beyond it. */
static unsigned
eligible_shift(uint8_t bits)
{
	return bits == WITH_ELIGIBLE ? SYNCED_BITS : WITH_KEEPERS;
}

void
peer_in_sync_compose(struct writer *out, const struct peer_in_sync *part, const struct ring_in_sync *in_sync)
{
	uint32_t first = part->range * (uint32_t)PEER_IN_SYNC_SLOTS, held = 0, bits = 0;

	if (writer_left(out) < peer_in_sync_len(part->bits)) {
		out->failed = true;
		return;
	}
	writer_le64(out, part->epoch);
	writer_le64(out, part->digest);
	writer_u8(out, part->range);
	writer_u8(out, part->bits);
	writer_le16(out, 0);
	for (uint32_t slot = first; slot < first + PEER_IN_SYNC_SLOTS; slot++) {
		uint32_t no_candidate = in_sync->eligible[slot] == RING_DORMANT;
		uint32_t eligible = (in_sync->eligible[slot] & RING_OWNER_BITS) | no_candidate;
		uint32_t word = in_sync->synced[slot] | no_candidate | eligible << eligible_shift(part->bits);

		if (part->bits >= WITH_KEEPERS)
			word |= (uint32_t)in_sync->keeper[slot] << SYNCED_BITS;
		held |= word << bits;
		for (bits += part->bits; bits >= 8; bits -= 8, held >>= 8)
			writer_u8(out, (uint8_t)held);
	}
}

bool
peer_in_sync_parse(struct view body, struct peer_in_sync *part)
{
	struct reader in = reader_of(body.data, body.len);

	part->epoch = reader_le64(&in);
	part->digest = reader_le64(&in);
	part->range = reader_u8(&in);
	part->bits = reader_u8(&in);
	reader_take(&in, 2);
	if (in.failed || part->epoch == 0 || part->range >= PEER_IN_SYNC_RANGES || part->bits == 0 ||
	    (part->bits > SYNCED_BITS && part->bits != WITH_KEEPERS && part->bits != WITH_ELIGIBLE &&
	    part->bits != WITH_BOTH))
		return false;
	part->slots = reader_view(&in, peer_in_sync_len(part->bits) - PEER_IN_SYNC_HEAD_LEN);
	return !in.failed;
}

void
peer_in_sync_read(const struct peer_in_sync *part, struct ring_in_sync *in_sync)
{
	const uint32_t first = part->range * (uint32_t)PEER_IN_SYNC_SLOTS, mask = (1u << part->bits) - 1;
	const unsigned shift = eligible_shift(part->bits);
	struct reader in = reader_of(part->slots.data, part->slots.len);
	uint32_t held = 0, bits = 0;

	for (uint32_t slot = first; slot < first + PEER_IN_SYNC_SLOTS; slot++) {
		for (; bits < part->bits; bits += 8)
			held |= (uint32_t)reader_u8(&in) << bits;
		in_sync->synced[slot] = (uint8_t)(held & mask & ((1u << SYNCED_BITS) - 1));
		in_sync->keeper[slot] = (uint16_t)((held & mask & ((1u << shift) - 1)) >> SYNCED_BITS);
		in_sync->eligible[slot] = (uint8_t)((held & mask) >> shift);
		if (in_sync->eligible[slot] == 1 && in_sync->synced[slot] == 1) {
			in_sync->eligible[slot] = RING_DORMANT;
			in_sync->synced[slot] = 0;
		} else if (in_sync->eligible[slot] != 0 && in_sync->synced[slot] == 0) {
			in_sync->eligible[slot] |= RING_DORMANT;
		}
		held >>= part->bits;
		bits -= part->bits;
	}
}
