#include "ring/runs.h"

enum { BALANCE_PASSES_MAX = 8 }; /* up to 32 members, five were the most that changed anything */

/* --- first owners ----------------------------------------------------------------------------------------------- */

/* Returns the first slot after `first` that begins a run or has other owners. */
static uint32_t
range_end(const struct ring_table *table, uint32_t first)
{
	uint32_t end = first - first % RING_RUN_SLOTS + RING_RUN_SLOTS;

	if (end > SLOT_COUNT)
		end = SLOT_COUNT;
	for (unsigned n = 0; n < table->owner_count; n++)
		for (uint32_t slot = first + 1; slot < end; slot++)
			if (table->owners[n][slot] != table->owners[n][first])
				end = slot;
	return end;
}

/* Puts the owner with the least excess first, if that evens out the two. Returns whether it did. */
static bool
balance_range(struct ring_table *table, int32_t *excess, uint32_t first, uint32_t end)
{
	const int32_t length = (int32_t)(end - first);
	const uint16_t from = table->owners[0][first];
	uint16_t to = from;
	unsigned rank = 0;

	for (unsigned n = 1; n < table->owner_count; n++)
		if (excess[table->owners[n][first]] < excess[to]) {
			to = table->owners[n][first];
			rank = n;
		}
	if (excess[from] - excess[to] <= length)
		return false;
	excess[from] -= length;
	excess[to] += length;
	for (uint32_t slot = first; slot < end; slot++) {
		table->owners[0][slot] = to;
		table->owners[rank][slot] = from;
	}
	return true;
}

void
runs_balance(const struct share *share, const struct ring_topology *topology, struct ring_table *table)
{
	int32_t excess[RING_MEMBERS_MAX] = { 0 }; /* slots owned first, less the first capacity */
	bool changed = table->owner_count > 1;

	for (uint16_t i = 0; i < topology->count; i++)
		if (share->rack[i] != RING_NOBODY)
			excess[i] = -share_capacity(share, topology, i, share->owner_count);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		excess[table->owners[0][slot]]++;
	for (unsigned pass = 0; changed && pass < BALANCE_PASSES_MAX; pass++) {
		changed = false;
		for (uint32_t first = 0, end; first < SLOT_COUNT; first = end) {
			end = range_end(table, first);
			changed |= balance_range(table, excess, first, end);
		}
	}
}

/* --- between the versions --------------------------------------------------------------------------------------- */

static bool
is_listed(const uint16_t *owners, unsigned count, uint16_t position)
{
	for (unsigned n = 0; n < count; n++)
		if (owners[n] == position)
			return true;
	return false;
}

/*
 * Replaces one of `owners` that is not wanted by a wanted one. Replacements within a rack come first. After them an
 * owner that goes is either not the last one of its rack, or its rack is not wanted. So the slot never has fewer racks.
 */
static void
replace_owner(const struct share *share, uint16_t *owners, const uint16_t *wanted)
{
	const unsigned count = share->owner_count;
	uint16_t *going = NULL, coming = RING_NOBODY;

	for (unsigned n = count; n-- > 0;) {
		if (is_listed(wanted, count, owners[n]))
			continue;
		for (unsigned m = 0; m < count; m++) {
			if (is_listed(owners, count, wanted[m]))
				continue;
			if (share->rack[wanted[m]] == share->rack[owners[n]]) {
				owners[n] = wanted[m];
				return;
			}
			if (!going) {
				going = &owners[n];
				coming = wanted[m];
			}
		}
	}
	if (going)
		*going = coming;
}

static void
blend_slot(const struct share *share, const struct ring_table *target, struct ring_table *table, uint32_t slot,
    unsigned steps)
{
	const unsigned count = share->owner_count;
	uint16_t owners[RING_OWNERS_MAX], wanted[RING_OWNERS_MAX];

	for (unsigned n = 0; n < count; n++) {
		owners[n] = table->owners[n][slot];
		wanted[n] = target->owners[n][slot];
	}
	for (unsigned step = 0; steps < count && step < steps; step++)
		replace_owner(share, owners, wanted);
	for (unsigned n = 0; n < count; n++)
		table->owners[n][slot] = steps < count ? owners[n] : wanted[n];
}

void
runs_blend(const struct share *share, const struct ring_topology *topology, const struct ring_table *target,
    struct ring_table *table)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		unsigned part = slot / (SLOT_COUNT / RING_MOVE_PARTS);

		if (part < topology->stage)
			blend_slot(share, target, table, slot, topology->stage - part);
	}
}
