#include "store/slots.h"

#include <stdlib.h>

static bool
tally_init(struct slot_tally *tally)
{
	tally->visible = calloc(2 * (size_t)SLOT_COUNT, sizeof *tally->visible);
	tally->hidden = tally->visible ? tally->visible + SLOT_COUNT : NULL;
	return tally->visible != NULL;
}

enum status
slots_init(struct slot_counts *slots, struct error *error)
{
	*slots = (struct slot_counts){ .fences = calloc(SLOT_COUNT, sizeof *slots->fences) };
	if (slots->fences && tally_init(&slots->keys) && tally_init(&slots->expiring))
		return STATUS_OK;
	return error_set(error, STATUS_NO_MEMORY, "store: no memory to count the keys of slots");
}

void
slots_deinit(struct slot_counts *slots)
{
	free(slots->keys.visible);
	free(slots->expiring.visible);
	free(slots->fences);
}

static void
tally_set_visible(struct slot_tally *tally, uint32_t slot, uint32_t count)
{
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
hide_slot(struct slot_counts *slots, uint32_t slot)
{
	tally_hide(&slots->keys, slot);
	tally_hide(&slots->expiring, slot);
}

/* Hides the keys of the slots that were fenced since the last call. */
static void
see_fences(struct slot_counts *slots, const struct fence *fence)
{
	uint64_t raised = fence_raised(fence);

	if (raised == slots->fenced)
		return;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		uint64_t since = fence_since(fence, (uint16_t)slot);

		if (since != 0 && since != slots->fences[slot])
			hide_slot(slots, slot);
		__atomic_store_n(&slots->fences[slot], since, __ATOMIC_RELEASE);
	}
	slots->fenced = raised;
}

static bool
is_visible(const struct slot_counts *slots, const struct fence *fence, const struct item *item)
{
	return item->version >= slots->floor && !fence_hides(fence, item);
}

void
slots_add(struct slot_counts *slots, const struct fence *fence, const struct item *item)
{
	uint16_t slot = slot_of_key(item_key(item));
	bool visible;

	see_fences(slots, fence);
	visible = !fence_hides(fence, item);
	if (!visible)
		slots->needs_sweep = true; /* a leader may send an item after the flush that hides it */
	tally_add(&slots->keys, slot, visible);
	if (item_expiry_ms(item) != 0)
		tally_add(&slots->expiring, slot, visible);
}

void
slots_remove(struct slot_counts *slots, const struct fence *fence, const struct item *item)
{
	uint16_t slot = slot_of_key(item_key(item));
	bool visible;

	see_fences(slots, fence);
	visible = is_visible(slots, fence, item);
	tally_remove(&slots->keys, slot, visible);
	if (item_expiry_ms(item) != 0)
		tally_remove(&slots->expiring, slot, visible);
}

void
slots_replace(struct slot_counts *slots, const struct fence *fence, const struct item *old, const struct item *item)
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
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		hide_slot(slots, slot);
	__atomic_store_n(&slots->floor, floor, __ATOMIC_RELEASE);
}

void
slots_swept(struct slot_counts *slots, const struct fence *fence, uint64_t raised)
{
	see_fences(slots, fence);
	if (slots->fenced != raised || slots->needs_sweep)
		return; /* another sweep follows */
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		tally_show(&slots->keys, slot);
		tally_show(&slots->expiring, slot);
	}
}

uint32_t
slots_count(struct slot_counts *slots, const struct fence *fence, uint16_t slot)
{
	see_fences(slots, fence);
	return slots->keys.visible[slot];
}

/* The owner hides keys only at its next write. Until then, a flush or a fence that it has not seen makes them 0. */
void
slots_sum(const struct slot_counts *slots, const struct fence *fence, uint64_t floor, const struct slot_set *wanted,
    struct store_keys *sum)
{
	bool fenced = fence_raised(fence) != 0;

	if (floor > __atomic_load_n(&slots->floor, __ATOMIC_ACQUIRE))
		return;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		if (wanted && !slot_set_has(wanted, (uint16_t)slot))
			continue;
		if (fenced && fence_since(fence, slot) > __atomic_load_n(&slots->fences[slot], __ATOMIC_ACQUIRE))
			continue;
		sum->keys += __atomic_load_n(&slots->keys.visible[slot], __ATOMIC_RELAXED);
		sum->expiring += __atomic_load_n(&slots->expiring.visible[slot], __ATOMIC_RELAXED);
	}
}
