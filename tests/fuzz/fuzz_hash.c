/*
 * Treats arbitrary bytes as a hash, since any protocol can store them. Checks that no read is out of bounds, that the
 * index finds every field, that fields survive a round trip, and that a field can be set and removed.
 */
#include <stdlib.h>

#include "base/check.h"
#include "collection/collection.h"

/* Checks a round trip. Returns whether *text begins with the written string, and moves behind that. */
static bool
is_written_so(struct view *text, struct view string)
{
	uint32_t size = hash_string_size(string);
	uint8_t *room = malloc(size);
	struct view rest, again;
	bool is_same;

	CHECK(room && hash_put_string(room, string) == room + size);
	rest = view_of(room, size);
	CHECK(hash_next_string(&rest, &again) && rest.len == 0 && view_equal(again, string));
	is_same = view_begins_with(*text, view_of(room, size));
	*text = view_after(*text, is_same ? size : 0);
	free(room);
	return is_same;
}

static void
set_and_remove(struct view value, struct view name)
{
	static uint64_t region[(16 << 20) / 8];
	struct workspace space = { .region = writer_of(region, sizeof region),
		.allowance = &(struct allowance){ .left = 1 << 26 },
		.source = &(struct page_source){ .page_size = PAGE_SIZE_DEFAULT } };
	struct collection hash;
	struct hash_spot spot;
	const bool is_new = !hash_find(value, name, &spot);

	collection_init(&hash, &space, TYPE_HASH, value, false);
	CHECK(collection_put_field(&hash, name, view_text("new")) == is_new);
	collection_apply(&hash);
	if (space.fault == FAULT_TOO_LONG)
		return;
	CHECK(hash_find(hash.value, name, &spot) && view_equal(spot.value, view_text("new")));
	collection_init(&hash, &space, TYPE_HASH, hash.value, false);
	CHECK(collection_remove(&hash, name));
	collection_apply(&hash);
	CHECK(!hash_find(hash.value, name, &spot) && (hash.count > 0) == (hash_count(hash.value) > 0));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct view hash = view_of(data, size < VALUE_LEN_MAX ? (uint32_t)size : VALUE_LEN_MAX), name, value;
	void *room = malloc(hash_index_size(hash_count(hash)));
	struct hash_index index;
	struct hash_spot first;
	struct view canonical = hash;
	bool is_canonical = true;
	uint32_t count = 0;

	CHECK(room && hash_count(hash) <= hash.len / HASH_FIELD_LEN_MIN);
	index = hash_index_build(room, hash, size);
	for (struct view rest = hash, indexed; hash_next(&rest, &name, &value);) {
		CHECK(view_equal(hash_index_at(&index, hash_index_find(&index, name), &indexed), name));
		CHECK(hash_find(hash, name, &first) && first.value.data == indexed.data);
		CHECK((index.fields[count].to > index.fields[count].from) == (first.value.data == value.data));
		count++;
		is_canonical &= is_written_so(&canonical, name) && is_written_so(&canonical, value);
	}
	set_and_remove(hash, count > 0 && size % 4 ? hash_index_at(&index, size % count, NULL) : view_text("name"));
	CHECK(count == index.count && count == hash_count(hash));
	CHECK(hash_is_canonical(hash) == (is_canonical && canonical.len == 0));
	free(room);
	return 0;
}
