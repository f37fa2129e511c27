#include "store/slots.h"

#include <stdlib.h>
#include <string.h>

enum status
slots_init(struct slot_counts *slots, struct error *error)
{
	*slots = (struct slot_counts){ .counts = calloc(SLOT_COUNT, sizeof *slots->counts), .fences = calloc(SLOT_COUNT, sizeof *slots->fences) };
	return slots->counts && slots->fences ? STATUS_OK : error_set(error, STATUS_NO_MEMORY, "store: no memory to count the keys of slots");
}

void
slots_deinit(struct slot_counts *slots)
{
	free(slots->counts);
	free(slots->fences);
}

static uint32_t *
count_of(struct slot_counts *slots, const struct item *item)
{
	return &slots->counts[slot_of_key(item_key(item))];
}

/* Slots that were fenced since the last time have no key but those that come now. */
static void
see_fences(struct slot_counts *slots, const struct fence *fence)
{
	uint64_t raised = fence_raised(fence);

	if (raised == slots->fenced)
		return;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		uint64_t since = fence_since(fence, (uint16_t)slot);

		if (since != 0 && since != slots->fences[slot])
			slots->counts[slot] = 0;
		slots->fences[slot] = since;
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
	see_fences(slots, fence);
	*count_of(slots, item) += !fence_hides(fence, item); /* a leader may tell of an item after the flush that hides it */
}

void
slots_remove(struct slot_counts *slots, const struct fence *fence, const struct item *item)
{
	uint32_t *count;

	see_fences(slots, fence);
	if (!is_counted(slots, fence, item))
		return;
	count = count_of(slots, item);
	*count -= *count > 0; /* a fence that is being raised just now may have taken it off */
}

void
slots_replace(struct slot_counts *slots, const struct fence *fence, const struct item *old, const struct item *item)
{
	if (!is_counted(slots, fence, old))
		slots_add(slots, fence, item);
}

void
slots_flush(struct slot_counts *slots, uint64_t floor)
{
	slots->floor = floor;
	memset(slots->counts, 0, SLOT_COUNT * sizeof *slots->counts);
}

uint32_t
slots_count(struct slot_counts *slots, const struct fence *fence, uint16_t slot)
{
	see_fences(slots, fence);
	return slots->counts[slot];
}
