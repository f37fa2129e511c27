#include "proto/resp/delegate/changed_keys.h"

#include <stdlib.h>

void
changed_key_put(struct writer *out, struct changed_key key)
{
	writer_u8(out, key.before);
	writer_u8(out, key.after);
	writer_le16(out, (uint16_t)key.name.len);
	writer_bytes(out, key.name.data, key.name.len);
}

static struct changed_key
key_at(const void *place)
{
	const uint8_t *record = *(const uint8_t *const *)place;

	return (struct changed_key){ view_of(record + 4, load_le16(record + 2)), record[0], record[1] };
}

static int
compare_with_name(const void *name, const void *place)
{
	const struct view a = *(const struct view *)name, b = key_at(place).name;

	return a.len != b.len ? (a.len < b.len ? -1 : 1) : memcmp(a.data, b.data, a.len);
}

static int
compare_places(const void *first, const void *second)
{
	const struct view name = key_at(first).name;

	return compare_with_name(&name, second);
}

bool
changed_keys_read(struct changed_keys *keys, struct blocks *blocks)
{
	struct reader in = resp_piece_reader(&keys->reply);

	CHECK(keys->count == 0);
	while (!in.failed && reader_u8(&in) != '\n')
		;
	while (!in.failed && reader_left(&in) > 2) { /* the bulk string's line end remains */
		const uint8_t *record = reader_take(&in, 2);

		reader_take(&in, reader_le16(&in));
		in.failed |= !resp_piece_add(&keys->order, blocks, &record, sizeof record);
	}
	if (in.failed)
		return false;
	keys->count = keys->order.len / sizeof(uint8_t *);
	if (keys->count > 1)
		qsort(keys->order.bytes, keys->count, sizeof(uint8_t *), compare_places);
	return true;
}

struct changed_key
changed_keys_at(const struct changed_keys *keys, uint32_t index)
{
	CHECK(index < keys->count);
	return key_at(keys->order.bytes + index * sizeof(uint8_t *));
}

bool
changed_keys_has(const struct changed_keys *keys, struct view name)
{
	return keys->count > 0 && bsearch(&name, keys->order.bytes, keys->count, sizeof(uint8_t *), compare_with_name);
}

void
changed_keys_clear(struct changed_keys *keys, struct blocks *blocks)
{
	resp_piece_give(&keys->reply, blocks);
	resp_piece_give(&keys->order, blocks);
	keys->count = 0;
}
