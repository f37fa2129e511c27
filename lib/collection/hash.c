#include "collection/hash.h"

#include "base/check.h"
#include "base/prng.h"

bool
hash_next_string(struct view *rest, struct view *string)
{
	uint32_t at = 1, len = 0;

	if (rest->len == 0 || rest->data[0] != '$')
		return false;
	for (; at < rest->len && len <= VALUE_LEN_MAX && rest->data[at] >= '0' && rest->data[at] <= '9'; at++)
		len = len * 10 + (rest->data[at] - '0');
	if (at == 1 || rest->len - at < len + 4 || rest->data[at] != '\r')
		return false;
	*string = view_of(rest->data + at + 2, len);
	*rest = view_of(string->data + len + 2, rest->len - at - len - 4);
	return true;
}

bool
hash_next(struct view *rest, struct view *name, struct view *value)
{
	return hash_next_string(rest, name) && hash_next_string(rest, value);
}

static uint32_t
count_strings(struct view list)
{
	struct view string;
	uint32_t count = 0;

	while (hash_next_string(&list, &string))
		count++;
	return count;
}

uint32_t
hash_count(struct view hash)
{
	return count_strings(hash) / 2;
}

bool
hash_find(struct view hash, struct view name, struct view *value)
{
	struct view here;

	while (hash_next(&hash, &here, value))
		if (view_equal(here, name))
			return true;
	return false;
}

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

/* A string takes six bytes at least, so the longest list fills two thirds of HASH_PLACES_MAX. */
uint32_t
hash_index_places(struct view list, bool values)
{
	uint32_t count = count_strings(list) >> values, places = 16;

	CHECK(list.len <= VALUE_LEN_MAX);
	while (places < count + count / 2)
		places *= 2;
	return places;
}

static uint64_t
digest_of(uint64_t seed, struct view name)
{
	uint64_t digest = prng_first(seed + name.len);

	for (uint32_t at = 0; at < name.len; at += 8) {
		uint64_t word = 0;

		memcpy(&word, name.data + at, name.len - at < 8 ? name.len - at : 8);
		digest = prng_first(digest ^ word);
	}
	return digest;
}

/* Returns the rest of the list, starting at an entry's name. */
static struct view
list_at(const struct hash_index *index, uint32_t place)
{
	uint32_t at = place % HASH_MARK - 1;

	return view_of(index->list.data + at, index->list.len - at);
}

uint32_t *
hash_index_find(const struct hash_index *index, struct view name)
{
	uint32_t i = (uint32_t)digest_of(index->seed, name) & index->mask;

	for (; index->places[i] != 0; i = (i + 1) & index->mask) {
		struct view rest = list_at(index, index->places[i]), there;

		if (hash_next_string(&rest, &there) && view_equal(there, name))
			break;
	}
	return &index->places[i];
}

void
hash_index_build(struct hash_index *index, uint32_t *places, struct view list, bool values, uint64_t seed)
{
	struct view rest = list, name, value;

	*index = (struct hash_index){
		.list = list, .places = places, .mask = hash_index_places(list, values) - 1, .seed = seed
	};
	memset(places, 0, ((size_t)index->mask + 1) * sizeof *places);
	for (uint32_t at = 0; hash_next_string(&rest, &name) && (!values || hash_next_string(&rest, &value));
	    at = list.len - rest.len)
		*hash_index_find(index, name) = at + 1;
}

struct view
hash_index_value(const struct hash_index *index, const uint32_t *place)
{
	struct view rest = list_at(index, *place), name, value;

	CHECK(hash_next(&rest, &name, &value));
	return value;
}
