#include "store/slots.h"

#include <stdlib.h>

enum status
slots_init(struct slot_counts *slots, struct error *error)
{
	*slots = (struct slot_counts){ .counts = calloc(SLOT_COUNT, sizeof *slots->counts),
		.expiring = calloc(SLOT_COUNT, sizeof *slots->expiring),
		.fences = calloc(SLOT_COUNT, sizeof *slots->fences) };
	if (slots->counts && slots->expiring && slots->fences)
		return STATUS_OK;
	return error_set(error, STATUS_NO_MEMORY, "store: no memory to count the keys of slots");
}

void
slots_deinit(struct slot_counts *slots)
{
	free(slots->counts);
	free(slots->expiring);
	free(slots->fences);
}

static void
count_up(uint32_t *count)
{
	__atomic_store_n(count, *count + 1, __ATOMIC_RELAXED);
}

/* A fence that is being raised just now may have reset the count already. */
static void
count_down(uint32_t *count)
{
	__atomic_store_n(count, *count - (*count > 0), __ATOMIC_RELAXED);
}

static void
reset_slot(struct slot_counts *slots, uint32_t slot)
{
	if (slots->counts[slot] == 0 && slots->expiring[slot] == 0)
		return;
	__atomic_store_n(&slots->counts[slot], 0, __ATOMIC_RELAXED);
	__atomic_store_n(&slots->expiring[slot], 0, __ATOMIC_RELAXED);
}

/* Resets the counts of the slots that were fenced since the last call. */
static void
see_fences(struct slot_counts *slots, const struct fence *fence)
{
	uint64_t raised = fence_raised(fence);

	if (raised == slots->fenced)
		return;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		uint64_t since = fence_since(fence, (uint16_t)slot);

		if (since != 0 && since != slots->fences[slot])
			reset_slot(slots, slot);
		__atomic_store_n(&slots->fences[slot], since, __ATOMIC_RELEASE);
	}
	slots->fenced = raised;
}

static bool
is_counted(const struct slot_counts *slots, const struct fence *fence, const struct item *item)
{
	return item->version >= slots->floor && !fence_hides(fence, item);
}

void
slots_add(struct slot_counts *slots, const struct fence *fence, const struct item *item)
{
	uint16_t slot = slot_of_key(item_key(item));

	see_fences(slots, fence);
	if (fence_hides(fence, item))
		return; /* a leader may send an item after the flush that hides it */
	count_up(&slots->counts[slot]);
	if (item_expiry_ms(item) != 0)
		count_up(&slots->expiring[slot]);
}

void
slots_remove(struct slot_counts *slots, const struct fence *fence, const struct item *item)
{
	uint16_t slot;

	see_fences(slots, fence);
	if (!is_counted(slots, fence, item))
		return;
	slot = slot_of_key(item_key(item));
	count_down(&slots->counts[slot]);
	if (item_expiry_ms(item) != 0)
		count_down(&slots->expiring[slot]);
}

void
slots_replace(struct slot_counts *slots, const struct fence *fence, const struct item *old, const struct item *item)
{
	if (!is_counted(slots, fence, old)) {
		slots_add(slots, fence, item);
	} else if ((item_expiry_ms(old) != 0) != (item_expiry_ms(item) != 0)) {
		slots_remove(slots, fence, old);
		slots_add(slots, fence, item);
	}
}

void
slots_flush(struct slot_counts *slots, uint64_t floor)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		reset_slot(slots, slot);
	__atomic_store_n(&slots->floor, floor, __ATOMIC_RELEASE);
}

uint32_t
slots_count(struct slot_counts *slots, const struct fence *fence, uint16_t slot)
{
	see_fences(slots, fence);
	return slots->counts[slot];
}

/* The owner resets counts only at its next write. Until then, a flush or a fence that it has not seen makes them 0. */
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
		sum->keys += __atomic_load_n(&slots->counts[slot], __ATOMIC_RELAXED);
		sum->expiring += __atomic_load_n(&slots->expiring[slot], __ATOMIC_RELAXED);
	}
}
