#include "store/slots.h"

#include <stdlib.h>

struct database_arrays {
	uint32_t keys[2][SLOT_COUNT], expiring[2][SLOT_COUNT];
	uint64_t fences[SLOT_COUNT];
};

enum status
slots_init(struct slot_counts *slots, struct error *error)
{
	struct database_arrays *arrays = calloc(DATABASE_COUNT, sizeof *arrays);

	*slots = (struct slot_counts){ 0 };
	if (!arrays)
		return error_set(error, STATUS_NO_MEMORY, "store: no memory to count the keys of slots");
	for (uint32_t i = 0; i < DATABASE_COUNT; i++)
		slots->in[i] = (struct database_counts){ .keys = { arrays[i].keys[0], arrays[i].keys[1], 0 },
			.expiring = { arrays[i].expiring[0], arrays[i].expiring[1], 0 }, .fences = arrays[i].fences };
	return STATUS_OK;
}

void
slots_deinit(struct slot_counts *slots)
{
	free(slots->in[0].keys.visible); /* the start of all arrays */
}

static void
tally_set_visible(struct slot_tally *tally, uint32_t slot, uint32_t count)
{
	tally->total += (uint64_t)count - tally->visible[slot];
	__atomic_store_n(&tally->visible[slot], count, __ATOMIC_RELAXED);
}

static void
tally_add(struct slot_tally *tally, uint32_t slot, bool visible)
{
	if (visible)
		tally_set_visible(tally, slot, tally->visible[slot] + 1);
	else
		tally->hidden[slot]++;
}

/* Until the sweep ends, the item may be in the other count than its version says. */
static void
tally_remove(struct slot_tally *tally, uint32_t slot, bool visible)
{
	if (tally->visible[slot] > 0 && (visible || tally->hidden[slot] == 0))
		tally_set_visible(tally, slot, tally->visible[slot] - 1);
	else
		tally->hidden[slot]--;
}

/* This and tally_show() write only where there are keys, so that unused pages stay untouched. */
static void
tally_hide(struct slot_tally *tally, uint32_t slot)
{
	if (tally->visible[slot] == 0)
		return;
	tally->hidden[slot] += tally->visible[slot];
	tally_set_visible(tally, slot, 0);
}

static void
tally_show(struct slot_tally *tally, uint32_t slot)
{
	if (tally->hidden[slot] == 0)
		return;
	tally_set_visible(tally, slot, tally->visible[slot] + tally->hidden[slot]);
	tally->hidden[slot] = 0;
}

static void
hide_slot(struct database_counts *counts, uint32_t slot)
{
	tally_hide(&counts->keys, slot);
	tally_hide(&counts->expiring, slot);
}

static void __attribute__((noinline))
hide_fenced(struct database_counts *counts, const struct fence *fence, uint8_t database)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		uint64_t since = fence_below(fence, database, (uint16_t)slot);

		if (since == counts->fences[slot])
			continue;
		if (since != 0)
			hide_slot(counts, slot);
		__atomic_store_n(&counts->fences[slot], since, __ATOMIC_RELEASE);
	}
}

/* Returns a database's counts, after hiding the keys of the slots that were fenced since the last call. */
static inline struct database_counts *
see_fences(struct slot_counts *slots, const struct fence *fence, uint8_t database)
{
	struct database_counts *counts = &slots->in[database];
	const uint64_t raised = fence_raised_for(fence, database);

	if (raised != counts->fenced) {
		hide_fenced(counts, fence, database);
		counts->fenced = raised;
	}
	return counts;
}

static bool
is_visible(const struct slot_counts *slots, const struct fence *fence, const struct item *item)
{
	return item->version >= slots->floor && !fence_hides(fence, item);
}

void
slots_add(struct slot_counts *slots, struct fence *fence, const struct item *item)
{
	const uint16_t slot = slot_of_key(item_key(item));
	const uint8_t database = key_database(item_key(item));
	struct database_counts *counts = see_fences(slots, fence, database);
	const bool visible = !fence_hides(fence, item);

	if (database != 0)
		fence_use_scope(fence, scope_of_database(database));
	if (!visible)
		slots->needs_sweep = true; /* a leader may send an item after the flush that hides it */
	counts->items++;
	if (item_is_page(item))
		return;
	tally_add(&counts->keys, slot, visible);
	if (item_expiry_ms(item) != 0)
		tally_add(&counts->expiring, slot, visible);
}

void
slots_remove(struct slot_counts *slots, const struct fence *fence, const struct item *item)
{
	const uint16_t slot = slot_of_key(item_key(item));
	struct database_counts *counts = see_fences(slots, fence, key_database(item_key(item)));
	const bool visible = is_visible(slots, fence, item);

	counts->items--;
	if (item_is_page(item))
		return;
	tally_remove(&counts->keys, slot, visible);
	if (item_expiry_ms(item) != 0)
		tally_remove(&counts->expiring, slot, visible);
}

void
slots_replace(struct slot_counts *slots, struct fence *fence, const struct item *old, const struct item *item)
{
	if (is_visible(slots, fence, old) && !fence_hides(fence, item) &&
	    (item_expiry_ms(old) != 0) == (item_expiry_ms(item) != 0))
		return;
	slots_remove(slots, fence, old);
	slots_add(slots, fence, item);
}

void
slots_flush(struct slot_counts *slots, uint64_t floor)
{
	for (struct database_counts *counts = slots->in; counts < slots->in + DATABASE_COUNT; counts++)
		for (uint32_t slot = 0; counts->items > 0 && slot < SLOT_COUNT; slot++)
			hide_slot(counts, slot);
	__atomic_store_n(&slots->floor, floor, __ATOMIC_RELEASE);
}

void
slots_swept(struct slot_counts *slots, const struct fence *fence, uint64_t raised)
{
	for (uint8_t database = 0; database < (uint8_t)DATABASE_COUNT; database++)
		if (slots->in[database].items > 0)
			see_fences(slots, fence, database);
	if (fence_raised(fence) != raised || slots->needs_sweep)
		return; /* another sweep follows */
	for (struct database_counts *counts = slots->in; counts < slots->in + DATABASE_COUNT; counts++)
		for (uint32_t slot = 0; counts->items > 0 && slot < SLOT_COUNT; slot++) {
			tally_show(&counts->keys, slot);
			tally_show(&counts->expiring, slot);
		}
}

const struct slot_tally *
slots_count(struct slot_counts *slots, const struct fence *fence, uint8_t database)
{
	return &see_fences(slots, fence, database)->keys;
}

/* The owner hides keys only at its next write. Until then, a flush or a fence that it has not seen makes them 0. */
void
slots_sum(const struct slot_counts *slots, const struct fence *fence, uint64_t floor, uint8_t database,
    const struct slot_set *wanted, struct store_keys *sum)
{
	const struct database_counts *counts = &slots->in[database];
	const bool fenced = fence_raised_for(fence, database) != 0;

	if (floor > __atomic_load_n(&slots->floor, __ATOMIC_ACQUIRE))
		return;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		if (wanted && !slot_set_has(wanted, (uint16_t)slot))
			continue;
		if (fenced && fence_below(fence, database, (uint16_t)slot) >
		    __atomic_load_n(&counts->fences[slot], __ATOMIC_ACQUIRE))
			continue;
		sum->keys += __atomic_load_n(&counts->keys.visible[slot], __ATOMIC_RELAXED);
		sum->expiring += __atomic_load_n(&counts->expiring.visible[slot], __ATOMIC_RELAXED);
	}
}
