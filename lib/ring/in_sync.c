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
ring_apply_in_sync(struct ring_table *table, const struct ring_in_sync *marks)
{
	const unsigned count = table->owner_count;

	table->copied = true;
	memcpy(table->synced, marks->synced, sizeof table->synced);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		table->eligible[slot] = marks->eligible[slot] & ~marks->synced[slot];
		table->returning[slot] = marks->eligible[slot] & marks->synced[slot];
	}
	for (uint32_t slot = 0; count > 0 && slot < SLOT_COUNT; slot++)
		if (marks->keeper[slot])
			table->owners[marks->synced[slot] >> count ? count : count - 1][slot] = (uint16_t)(marks->keeper[slot] - 1);
}

void
ring_lead(struct ring_table *table, const struct ring_in_sync *marks)
{
	ring_apply_in_sync(table, marks);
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
ring_in_sync_set_all(struct ring_in_sync *marks, uint16_t owner_count)
{
	memset(marks->synced, (1 << owner_count) - 1, sizeof marks->synced);
	memset(marks->keeper, 0, sizeof marks->keeper);
	memset(marks->eligible, 0, sizeof marks->eligible);
}

bool
ring_in_sync_is_full(const struct ring_in_sync *marks, uint16_t owner_count)
{
	const uint8_t all = (uint8_t)((1 << owner_count) - 1);
	uint32_t differ = 0;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		differ |= (uint32_t)(marks->synced[slot] ^ all) | marks->keeper[slot] | marks->eligible[slot];
	return differ == 0;
}

bool
ring_in_sync_check(const struct ring_in_sync *marks, const struct ring_topology *topology)
{
	uint16_t owner_count = ring_owner_count(topology), room = owner_count > 0 && owner_count < RING_OWNERS_MAX, keeper = 0;
	uint32_t beyond = 0;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		beyond |= (uint32_t)marks->synced[slot] >> (owner_count + (marks->keeper[slot] ? room : 0));
		beyond |= (uint32_t)marks->eligible[slot] >> owner_count;
		beyond |= marks->eligible[slot] && !(marks->synced[slot] & ~marks->eligible[slot]); /* no leader */
		keeper = marks->keeper[slot] > keeper ? marks->keeper[slot] : keeper;
	}
	return beyond == 0 && keeper <= topology->count;
}

bool
ring_is_keeper(const struct ring_in_sync *marks, uint16_t position)
{
	uint32_t found = 0;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		found |= marks->keeper[slot] == position + 1u;
	return found != 0;
}

/* Words are mixed apart, each with its place, and then added: so the processor works on several at a time. */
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
ring_in_sync_digest(const struct ring_in_sync *marks)
{
	uint64_t digest = score_mix(digest_bytes(marks->keeper, sizeof marks->keeper));
	uint8_t eligible = 0;

	digest = score_mix(digest_bytes(marks->synced, sizeof marks->synced) ^ digest);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		eligible |= marks->eligible[slot];
	return eligible ? score_mix(digest ^ digest_bytes(marks->eligible, sizeof marks->eligible)) : digest;
}
