#include "proto/peer/hot_key.h"

#include "ring/slot.h"

enum { VALUE_LEN_BITS = 24, VALUE_LEN_MASK = (1 << VALUE_LEN_BITS) - 1 };

_Static_assert((int)VALUE_LEN_MAX <= VALUE_LEN_MASK, "a value's length fits its field");

bool
hot_key_next(struct reader *in, struct hot_key *hot)
{
	const uint8_t *header, *key;

	if (in->failed || reader_left(in) == 0)
		return false;
	header = reader_take(in, HOT_KEY_HEADER_LEN);
	key = header ? reader_take(in, load_le16(header + 2)) : NULL;
	if (!key) {
		in->failed = true;
		return false;
	}
	*hot = (struct hot_key){ .slot = load_le16(header), .key = view_of(key, load_le16(header + 2)),
		.value_len = load_le32(header + 4) & VALUE_LEN_MASK, .heat = header[7] };
	in->failed = hot->slot >= SLOT_COUNT || hot->key.len == 0 || hot->key.len > STORED_KEY_LEN_MAX ||
	    hot->value_len > VALUE_LEN_MAX;
	return !in->failed;
}

void
hot_key_compose(struct writer *out, const struct hot_key *hot)
{
	uint8_t *at = writer_take(out, hot_key_len(hot));

	if (!at)
		return;
	memmove(at + HOT_KEY_HEADER_LEN, hot->key.data, hot->key.len);
	store_le16(at, hot->slot);
	store_le16(at + 2, (uint16_t)hot->key.len);
	store_le32(at + 4, hot->value_len | (uint32_t)hot->heat << VALUE_LEN_BITS);
}
