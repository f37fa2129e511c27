/*
 * Flushes that this node is unsure of, as it tells them to leaders. Each leader that hears of a flush flushes once more, so their number would grow with each table.
 * But in a slot only the last flush counts, and most flushes take all slots of a leader: so few versions are left when each slot has one.
 */
#include "copies/state.h"

#include <string.h>

static void
take(uint64_t *below, const void *named, uint64_t version)
{
	struct slot_set slots;

	if (!named)
		return;
	memcpy(&slots, named, sizeof slots); /* in a message it is not aligned */
	for (uint32_t word = 0; word < SLOT_COUNT / 64; word++)
		for (uint64_t left = slots.bits[word]; left != 0; left &= left - 1) {
			uint64_t *here = &below[word * 64 + (uint32_t)__builtin_ctzll(left)];

			*here = version > *here ? version : *here;
		}
}

/* Below which version each slot was flushed, by what this node is unsure of. False: none was. `below` is all zero between messages. */
static bool
find(const struct copies *copies)
{
	bool any = false;

	for (const struct copies_batch *batch = copies->orphans.first; batch; batch = batch->next) {
		struct reader in = reader_of(batch->bytes, batch->len);
		struct change change;

		while (change_next(&in, &change))
			if (change_is_flush(&change)) {
				take(copies->below, change.kind == CHANGE_FLUSH_SLOTS ? (const void *)change.key.data : batch->flushed, change.version);
				any = true;
			}
	}
	return any;
}

void
copies_flushes_compose(const struct copies *copies, struct writer *out)
{
	if (!find(copies))
		return;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		struct change flush = { .kind = CHANGE_FLUSH_SLOTS, .version = copies->below[slot] };
		struct slot_set slots;

		if (flush.version == 0)
			continue;
		memset(&slots, 0, sizeof slots);
		flush.key = view_of((const uint8_t *)&slots, sizeof slots);
		for (uint32_t other = slot; other < SLOT_COUNT; other++)
			if (copies->below[other] == flush.version) {
				slot_set_add(&slots, (uint16_t)other);
				copies->below[other] = 0;
			}
		change_compose(out, &flush);
	}
}
