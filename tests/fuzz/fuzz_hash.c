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
	uint32_t *places = malloc(hash_index_places(hash, true) * sizeof *places), count = 0;
	struct hash_index index;

	CHECK(places);
	hash_index_build(&index, places, hash, true, size);
	for (struct view rest = hash; hash_next(&rest, &name, &value); count++) {
		const uint32_t *place = hash_index_find(&index, name);

		CHECK(*place != 0 && hash_index_value(&index, place).data >= value.data);
		CHECK(hash_find(hash, name, &first) && first.data <= value.data);
		write_and_read(value);
	}
	CHECK(count == hash_count(hash));
	free(places);
	return 0;
}
