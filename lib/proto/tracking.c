#include "proto/tracking.h"

#include "base/bytes.h"

enum { LEN_SIZE = 4 };

bool
tracking_next_prefix(const struct tracking *tracking, uint32_t *at, struct view *prefix)
{
	if (*at == tracking->prefixes_len)
		return false;
	*prefix = view_of(tracking->prefixes + *at + LEN_SIZE, load_le32(tracking->prefixes + *at));
	*at += LEN_SIZE + prefix->len;
	return true;
}

static int
compare_prefixes(struct view a, struct view b)
{
	uint32_t len = a.len < b.len ? a.len : b.len;
	int order = len > 0 ? memcmp(a.data, b.data, len) : 0;

	return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

/* Finds the offset at which a prefix belongs. Returns true if it is already there. */
static bool
find_place(const struct tracking *tracking, struct view prefix, uint32_t *place)
{
	struct view other;

	for (uint32_t at = *place = 0; tracking_next_prefix(tracking, &at, &other); *place = at) {
		int order = compare_prefixes(other, prefix);

		if (order >= 0)
			return order == 0;
	}
	return false;
}

/* Copies all prefixes into a new block, because prefixes are rarely added. */
bool
tracking_add_prefix(struct tracking *tracking, struct blocks *blocks, struct view prefix)
{
	uint64_t len = (uint64_t)tracking->prefixes_len + LEN_SIZE + prefix.len;
	uint32_t place;
	uint8_t *bytes;

	if (find_place(tracking, prefix, &place))
		return true;
	if (tracking->prefix_count == TRACKING_PREFIXES_MAX || len > BLOCK_MAX)
		return false;
	bytes = blocks_take(blocks, (uint32_t)len);
	if (!bytes)
		return false;
	if (place > 0)
		memcpy(bytes, tracking->prefixes, place);
	store_le32(bytes + place, prefix.len);
	if (prefix.len > 0)
		memcpy(bytes + place + LEN_SIZE, prefix.data, prefix.len);
	if (place < tracking->prefixes_len)
		memcpy(bytes + place + LEN_SIZE + prefix.len, tracking->prefixes + place,
		    tracking->prefixes_len - place);
	if (tracking->prefixes)
		blocks_give(blocks, tracking->prefixes, tracking->prefixes_size);
	tracking->prefixes = bytes;
	tracking->prefixes_size = tracking->prefixes_len = (uint32_t)len;
	tracking->prefix_count++;
	return true;
}

bool
tracking_has_prefix_of(const struct tracking *tracking, struct view key)
{
	struct view prefix;

	for (uint32_t at = 0; tracking_next_prefix(tracking, &at, &prefix);)
		if (view_begins_with(key, prefix))
			return true;
	return false;
}

void
tracking_clear(struct tracking *tracking, struct blocks *blocks)
{
	if (tracking->prefixes)
		blocks_give(blocks, tracking->prefixes, tracking->prefixes_size);
	*tracking = (struct tracking){ 0 };
}
