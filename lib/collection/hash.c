#include "collection/hash.h"

#include <xxhash.h>

#include "base/check.h"
#include "base/prefetch.h"

enum { SEARCHES_WITHOUT_TABLE = 16, PREFETCH_AHEAD = 768 };

static inline __attribute__((always_inline)) bool
take_string(struct view *rest, struct view *string)
{
	const uint8_t *bytes = rest->data;
	uint32_t at = 2, len, digit;

	if (rest->len < HASH_FIELD_LEN_MIN / 2 || bytes[0] != '$' || (len = bytes[1] - (uint32_t)'0') > 9)
		return false;
	if (bytes[at] != '\r' && (digit = bytes[at] - (uint32_t)'0') <= 9) { /* most lengths need no loop */
		len = len * 10 + digit;
		at++;
	}
	for (; bytes[at] != '\r'; len = len * 10 + digit)
		if ((digit = bytes[at] - (uint32_t)'0') > 9 || len > STRING_LEN_MAX || ++at == rest->len)
			return false;
	if (rest->len - at < len + 4)
		return false;
	*string = view_of(bytes + at + 2, len);
	*rest = view_of(string->data + len + 2, rest->len - at - len - 4);
	return true;
}

bool
hash_next_string(struct view *rest, struct view *string)
{
	return take_string(rest, string);
}

bool
hash_next(struct view *rest, struct view *name, struct view *value)
{
	return take_string(rest, name) && take_string(rest, value);
}

bool
hash_has_field(struct view value)
{
	struct view name, content;

	return take_string(&value, &name) && take_string(&value, &content);
}

/* --- scanning --------------------------------------------------------------------------------- */

/*
 * The last short name or value that a scan has passed. The next one mostly has the same length. One comparison then
 * shows that, and the CPU need not wait for the digits to know where the string ends.
 */
struct stride {
	uint32_t head; /* the first four bytes, which have all digits */
	uint32_t len;
	size_t size;   /* with the head and the line end */
};

#define FIRST_STRIDE ((struct stride){ load_le32("$0\r\n"), 0, HASH_FIELD_LEN_MIN / 2 })

/* Moves *at behind a string, and sets *len. Returns false if there is none. */
static inline __attribute__((always_inline)) bool
pass_string(const uint8_t **at, const uint8_t *end, struct stride *last, uint32_t *len)
{
	struct view rest, string;

	if ((size_t)(end - *at) >= last->size && load_le32(*at) == last->head) {
		*at += last->size;
		*len = last->len;
		return true;
	}
	rest = view_of(*at, (uint32_t)(end - *at));
	if (!take_string(&rest, &string))
		return false;
	if (string.data - *at <= 5)
		*last = (struct stride){ load_le32(*at), string.len, (size_t)(rest.data - *at) };
	*at = rest.data;
	*len = string.len;
	return true;
}

uint32_t
hash_count(struct view hash)
{
	const uint8_t *at = hash.data, *end = view_after(hash, hash.len).data;
	struct stride names = FIRST_STRIDE, values = FIRST_STRIDE;
	uint32_t count = 0, len;

	while (pass_string(&at, end, &names, &len) && pass_string(&at, end, &values, &len))
		count++;
	return count;
}

/* As pass_string(), but only for a canonical one. */
static inline __attribute__((always_inline)) bool
pass_canonical(const uint8_t **at, const uint8_t *end, struct stride *last)
{
	const uint16_t line_end = load_le16("\r\n");
	const uint8_t *start = *at;
	uint32_t len;

	return pass_string(at, end, last, &len) && load_le16(*at - 2) == line_end &&
	    load_le16(*at - len - 4) == line_end && (start[1] != '0' || start[2] == '\r');
}

uint32_t
hash_count_canonical(struct view hash)
{
	const uint8_t *at = hash.data, *end = view_after(hash, hash.len).data;
	struct stride names = FIRST_STRIDE, values = FIRST_STRIDE;
	uint32_t count = 0;

	for (; at != end; count++)
		if (!pass_canonical(&at, end, &names) || !pass_canonical(&at, end, &values))
			return 0;
	return count;
}

/* Names of one length mostly differ at their ends. */
static inline uint32_t
ending_of(const uint8_t *end, uint32_t len)
{
	return len >= 4 ? load_le32(end - 4) : len > 0 ? end[-1] : 0;
}

/* Passes the fields that have the lengths of the last one, up to one whose name may be the wanted one. */
static inline const uint8_t *
pass_alike(const uint8_t *at, const uint8_t *end, const struct stride *names, const struct stride *values,
    struct view name, uint32_t ending)
{
	const size_t size = names->size + values->size;

	if (names->len == name.len && name.len < 4)
		return at;
	for (size_t left = (size_t)(end - at); left >= size; left -= size, at += size) {
		prefetch_read((const void *)((uintptr_t)at + PREFETCH_AHEAD));
		if (load_le32(at) != names->head || load_le32(at + names->size) != values->head ||
		    load_le32(at + names->size - 6) == ending)
			break;
	}
	return at;
}

bool
hash_find(struct view hash, struct view name, struct hash_spot *spot)
{
	const uint8_t *at = hash.data, *end = view_after(hash, hash.len).data, *field;
	const uint32_t ending = ending_of(view_after(name, name.len).data, name.len);
	struct stride names = FIRST_STRIDE, values = FIRST_STRIDE;
	uint32_t len;

	for (field = at; pass_string(&at, end, &names, &len); field = at) {
		const bool is_it = len == name.len && ending_of(at - 2, name.len) == ending &&
		    view_equal(view_of(at - 2 - len, len), name);

		if (!pass_string(&at, end, &values, &len))
			break;
		if (is_it) {
			*spot = (struct hash_spot){ (uint32_t)(field - hash.data), (uint32_t)(at - hash.data),
				view_of(at - 2 - len, len) };
			return true;
		}
		at = pass_alike(at, end, &names, &values, name, ending);
	}
	*spot = (struct hash_spot){ (uint32_t)(field - hash.data), (uint32_t)(field - hash.data), { 0 } };
	return false;
}

/* --- writing ---------------------------------------------------------------------------------- */

static uint32_t
digits_of(uint32_t number)
{
	uint32_t digits = 1;

	for (; number >= 10; number /= 10)
		digits++;
	return digits;
}

uint32_t
hash_string_size(struct view string)
{
	return 1 + digits_of(string.len) + 2 + string.len + 2;
}

static uint8_t *
end_line(uint8_t *at)
{
	at[0] = '\r';
	at[1] = '\n';
	return at + 2;
}

uint8_t *
hash_put_string(uint8_t *at, struct view string)
{
	uint32_t digits = digits_of(string.len);

	at[0] = '$';
	for (uint32_t i = digits, number = string.len; i > 0; i--, number /= 10)
		at[i] = (uint8_t)('0' + number % 10);
	at = end_line(at + 1 + digits);
	if (string.len > 0)
		memcpy(at, string.data, string.len);
	return end_line(at + string.len);
}

/* --- the index ---------------------------------------------------------------------------------- */

static uint32_t
places_for(uint32_t count)
{
	uint32_t places = 4;

	while (places <= count + count / 2)
		places *= 2;
	return places;
}

uint32_t
hash_index_size(uint32_t count)
{
	return count * (uint32_t)sizeof(struct hash_span) + places_for(count) * (uint32_t)sizeof(uint32_t);
}

struct view
hash_index_at(const struct hash_index *index, uint32_t rank, struct view *value)
{
	struct view rest, name;

	CHECK(rank < index->count);
	rest = view_after(index->hash, index->fields[rank].from);
	CHECK(hash_next_string(&rest, &name) && (!value || hash_next_string(&rest, value)));
	return name;
}

static uint32_t
tag_of(struct view name)
{
	if (name.len >= 4)
		return name.len + load_le32(name.data + name.len - 4);
	return name.len > 0 ? name.len << 8 | name.data[name.len - 1] : 0;
}

struct hash_index
hash_index_build(void *room, struct view hash, uint64_t seed)
{
	struct hash_span *fields = room;
	struct view rest = hash, name, value;
	uint32_t count = 0;

	for (uint32_t from = 0; take_string(&rest, &name) && take_string(&rest, &value); from = hash.len - rest.len)
		fields[count++] = (struct hash_span){ from, hash.len - rest.len, tag_of(name) };
	return (struct hash_index){ .hash = hash, .fields = fields, .count = count, .seed = seed };
}

/* The name's place in the table, or the free one that it would get. */
static uint32_t *
place_of(const struct hash_index *index, struct view name)
{
	uint32_t i = (uint32_t)XXH3_64bits_withSeed(name.data, name.len, index->seed) & index->mask;

	while (index->places[i] != 0 && !view_equal(hash_index_at(index, index->places[i] - 1, NULL), name))
		i = (i + 1) & index->mask;
	return &index->places[i];
}

static void
build_table(struct hash_index *index)
{
	index->places = (uint32_t *)(index->fields + index->count);
	index->mask = places_for(index->count) - 1;
	memset(index->places, 0, ((size_t)index->mask + 1) * sizeof *index->places);
	for (uint32_t rank = 0; rank < index->count; rank++) {
		uint32_t *place = place_of(index, hash_index_at(index, rank, NULL));

		if (*place == 0)
			*place = rank + 1;
		else
			index->fields[rank].to = index->fields[rank].from;
	}
}

uint32_t
hash_index_find(struct hash_index *index, struct view name)
{
	const uint32_t tag = tag_of(name);
	uint32_t found = HASH_NO_RANK;

	if (index->searches++ == SEARCHES_WITHOUT_TABLE)
		build_table(index);
	if (index->places)
		return *place_of(index, name) - 1;
	for (uint32_t rank = 0; rank < index->count; rank++) {
		if (index->fields[rank].tag != tag || !view_equal(hash_index_at(index, rank, NULL), name))
			continue;
		if (found == HASH_NO_RANK)
			found = rank;
		else
			index->fields[rank].to = index->fields[rank].from;
	}
	return found;
}
