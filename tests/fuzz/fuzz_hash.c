/*
 * Treats arbitrary bytes as a hash, since any protocol can store them. Checks that no read is out of bounds, that the
 * index finds every field, and that fields survive a round trip.
 */
#include <stdlib.h>

#include "base/check.h"
#include "collection/hash.h"

static void
write_and_read(struct view string)
{
	uint32_t size = hash_string_size(string);
	uint8_t *room = malloc(size);
	struct view rest, again;

	CHECK(room && hash_put_string(room, string) == room + size);
	rest = view_of(room, size);
	CHECK(hash_next_string(&rest, &again) && rest.len == 0 && view_equal(again, string));
	free(room);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct view hash = view_of(data, size < VALUE_LEN_MAX ? (uint32_t)size : VALUE_LEN_MAX), name, value, first;
	void *room = malloc(hash_index_size(hash_count(hash)));
	struct hash_index index;
	uint32_t count = 0;

	CHECK(room && hash_count(hash) <= hash.len / HASH_FIELD_LEN_MIN);
	index = hash_index_build(room, hash, size);
	for (struct view rest = hash, indexed; hash_next(&rest, &name, &value);) {
		CHECK(view_equal(hash_index_at(&index, hash_index_find(&index, name), &indexed), name));
		CHECK(hash_find(hash, name, &first) && first.data == indexed.data);
		CHECK((index.fields[count].to > index.fields[count].from) == (first.data == value.data));
		count++;
		write_and_read(value);
	}
	CHECK(count == index.count);
	free(room);
	return 0;
}
