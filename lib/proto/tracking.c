#include "proto/tracking.h"

#include "base/bytes.h"
#include "collection/packed.h"

enum { END_LEN = 4 };

/* The block has the u32 ends of all prefixes, and then their bytes. */
struct view
tracking_prefix(const struct tracking *tracking, uint32_t index)
{
	const uint32_t start = index > 0 ? load_le32(tracking->prefixes + END_LEN * (size_t)(index - 1)) : 0;

	return view_of(tracking->prefixes + END_LEN * (size_t)tracking->prefix_count + start,
	    load_le32(tracking->prefixes + END_LEN * (size_t)index) - start);
}

uint32_t
tracking_count_up_to(const struct tracking *tracking, struct view text)
{
	uint32_t from = 0;

	for (uint32_t to = tracking->prefix_count; from < to;) {
		const uint32_t middle = from + (to - from) / 2;

		if (packed_byte_order(tracking_prefix(tracking, middle), text) <= 0)
			from = middle + 1;
		else
			to = middle;
	}
	return from;
}

/* Any other prefix between that one and the key would overlap it. */
uint32_t
tracking_find_prefix(const struct tracking *tracking, struct view key)
{
	const uint32_t count = tracking_count_up_to(tracking, key);

	if (count > 0 && view_begins_with(key, tracking_prefix(tracking, count - 1)))
		return count - 1;
	return tracking_has_empty_prefix(tracking) ? 0 : TRACKING_NO_PREFIX;
}

uint64_t
tracking_len_with(const struct tracking *tracking, const struct view *prefixes, uint32_t count)
{
	uint64_t len = tracking->prefixes_len;

	for (uint32_t i = 0; i < count; i++)
		len += END_LEN + prefixes[i].len;
	return len;
}

/* Merges both into a new block, because prefixes are rarely added. */
bool
tracking_add_prefixes(struct tracking *tracking, struct blocks *blocks, const struct view *prefixes, uint32_t count)
{
	const uint32_t len = (uint32_t)tracking_len_with(tracking, prefixes, count);
	const uint32_t total = tracking->prefix_count + count;
	uint8_t *block = blocks_take(blocks, len);
	uint32_t end = 0;

	if (!block)
		return false;
	for (uint32_t old = 0, added = 0; old + added < total;) {
		const bool is_old = added == count || (old < tracking->prefix_count &&
		    packed_byte_order(tracking_prefix(tracking, old), prefixes[added]) < 0);
		const struct view next = is_old ? tracking_prefix(tracking, old++) : prefixes[added++];

		memcpy(block + END_LEN * (size_t)total + end, next.data, next.len);
		store_le32(block + END_LEN * (size_t)(old + added - 1), end += next.len);
	}
	if (tracking->prefixes)
		blocks_give(blocks, tracking->prefixes, tracking->prefixes_len);
	tracking->prefixes = block;
	tracking->prefixes_len = len;
	tracking->prefix_count = total;
	return true;
}

void
tracking_clear(struct tracking *tracking, struct blocks *blocks)
{
	if (tracking->prefixes)
		blocks_give(blocks, tracking->prefixes, tracking->prefixes_len);
	*tracking = (struct tracking){ 0 };
}
