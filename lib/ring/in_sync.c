#include "ring/in_sync.h"

#include <string.h>

#include "ring/score.h"

/* Returns the bits of a slot's owners after owner n has moved to the front. */
static uint8_t
bits_put_first(uint8_t bits, unsigned n)
{
	return (uint8_t)((bits & ~((2u << n) - 1)) | (bits & ((1u << n) - 1)) << 1 | (bits >> n & 1));
}

/* Moves owner n of a slot to the front. */
static void
put_first(struct ring_table *table, uint32_t slot, unsigned n)
{
	uint16_t leader = table->owners[n][slot];

	for (unsigned i = n; i > 0; i--)
		table->owners[i][slot] = table->owners[i - 1][slot];
	table->owners[0][slot] = leader;
	table->synced[slot] = bits_put_first(table->synced[slot], n);
	table->eligible[slot] = bits_put_first(table->eligible[slot], n);
	table->returning[slot] = bits_put_first(table->returning[slot], n);
}

void
ring_apply_in_sync(struct ring_table *table, const struct ring_in_sync *in_sync)
{
	const unsigned count = table->owner_count;

	table->copied = true;
	memcpy(table->synced, in_sync->synced, sizeof table->synced);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		table->dormant[slot] = in_sync->eligible[slot] & RING_DORMANT ? in_sync->eligible[slot] : 0;
		table->eligible[slot] = in_sync->eligible[slot] & ~in_sync->synced[slot] & ~table->dormant[slot];
		table->returning[slot] = in_sync->eligible[slot] & in_sync->synced[slot];
	}
	for (uint32_t slot = 0; count > 0 && slot < SLOT_COUNT; slot++)
		if (in_sync->keeper[slot]) {
			unsigned listed = (in_sync->synced[slot] | table->dormant[slot]) & RING_OWNER_BITS;

			table->owners[listed >> count ? count : count - 1][slot] =
			    (uint16_t)(in_sync->keeper[slot] - 1);
		}
}

void
ring_lead(struct ring_table *table, const struct ring_in_sync *in_sync)
{
	ring_apply_in_sync(table, in_sync);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (ring_leader_bit(table, slot) > 1)
			put_first(table, slot, (unsigned)__builtin_ctz(ring_leader_bit(table, slot)));
}

uint16_t
ring_owner_count(const struct ring_topology *topology)
{
	uint16_t count = 0;

	for (uint16_t i = 0; i < topology->count && count < topology->replication; i++)
		count = (uint16_t)(count + ring_state_owns(topology->members[i].state));
	return count;
}

void
ring_in_sync_set_all(struct ring_in_sync *in_sync, uint16_t owner_count)
{
	memset(in_sync->synced, (1 << owner_count) - 1, sizeof in_sync->synced);
	memset(in_sync->keeper, 0, sizeof in_sync->keeper);
	memset(in_sync->eligible, 0, sizeof in_sync->eligible);
}

bool
ring_in_sync_is_full(const struct ring_in_sync *in_sync, uint16_t owner_count)
{
	const uint8_t all = (uint8_t)((1 << owner_count) - 1);
	uint32_t differ = 0;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		differ |= (uint32_t)(in_sync->synced[slot] ^ all) | in_sync->keeper[slot] | in_sync->eligible[slot];
	return differ == 0;
}

bool
ring_in_sync_check(const struct ring_in_sync *in_sync, const struct ring_topology *topology)
{
	uint16_t owner_count = ring_owner_count(topology);
	uint16_t room = owner_count > 0 && owner_count < RING_OWNERS_MAX, keeper = 0;
	uint32_t beyond = 0;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		bool is_dormant = in_sync->eligible[slot] & RING_DORMANT;
		uint32_t eligible = is_dormant ? 0 : in_sync->eligible[slot];
		uint32_t listed = is_dormant ? in_sync->eligible[slot] ^ RING_DORMANT : in_sync->synced[slot];

		beyond |= listed >> (owner_count + (in_sync->keeper[slot] ? room : 0)) | eligible >> owner_count;
		beyond |= is_dormant && in_sync->synced[slot];
		/* A slot with eligible replicas must have an owner that can lead. */
		beyond |= eligible && !(in_sync->synced[slot] & ~eligible);
		keeper = in_sync->keeper[slot] > keeper ? in_sync->keeper[slot] : keeper;
	}
	return beyond == 0 && keeper <= topology->count;
}

bool
ring_is_keeper(const struct ring_in_sync *in_sync, uint16_t position)
{
	uint32_t found = 0;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		found |= in_sync->keeper[slot] == position + 1u;
	return found != 0;
}

/* Each word is mixed with its offset independently and then added, so the processor can work on several at a time. */
static uint64_t
digest_bytes(const void *data, size_t len)
{
	const uint8_t *at = data;
	uint64_t digest = len;

	for (size_t i = 0; i < len; i += 8) {
		uint64_t word;

		memcpy(&word, at + i, sizeof word);
		digest += score_mix(word ^ (i + 1) * 0x9e3779b97f4a7c15ull);
	}
	return digest;
}

uint64_t
ring_in_sync_digest(const struct ring_in_sync *in_sync)
{
	uint64_t digest = score_mix(digest_bytes(in_sync->keeper, sizeof in_sync->keeper));
	uint8_t eligible = 0;

	digest = score_mix(digest_bytes(in_sync->synced, sizeof in_sync->synced) ^ digest);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		eligible |= in_sync->eligible[slot];
	return eligible ? score_mix(digest ^ digest_bytes(in_sync->eligible, sizeof in_sync->eligible)) : digest;
}
