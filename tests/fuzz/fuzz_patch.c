/*
 * Fuzzes patches (base/patch.h). Input: a byte that chooses the layout, u16 length of the base, the base, the rest.
 *
 * The rest is used twice: as a patch, which gets the base's checksum, and as a value to make a patch for.
 */
#include <xxhash.h>

#include "base/limits.h"
#include "tests/support/patch_check.h"

static void
apply_if_it_fits(struct view base, struct view rest)
{
	uint8_t *bytes = malloc(8 + (size_t)rest.len), *result;
	const struct view patch = view_of(bytes, 8 + rest.len);

	CHECK(bytes);
	store_le64(bytes, XXH3_64bits(base.data, base.len));
	memcpy(bytes + 8, rest.data, rest.len);
	if (patch_fits(patch, base) && (result = malloc(patch_result_len(patch) + 1)) != NULL) {
		patch_apply(patch, base, result + 1); /* so that an empty result has an address too */
		free(result);
	}
	free(bytes);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const uint32_t flags[] = { 0x48534831, 0x53455431, 0x5a535431, 0 };
	struct view base, rest;
	uint8_t *copy;

	if (size < 4 || size > VALUE_LEN_MAX || load_le16(data + 1) == 0 || load_le16(data + 1) > size - 3)
		return 0;
	copy = malloc(load_le16(data + 1));
	CHECK(copy);
	base = view_of(memcpy(copy, data + 3, load_le16(data + 1)), load_le16(data + 1));
	rest = view_of(data + 3 + base.len, (uint32_t)size - 3 - base.len);
	apply_if_it_fits(base, rest);
	patch_round_trip(base, rest, flags[data[0] % 4] == 0, flags[data[0] % 4]);
	free(copy);
	return 0;
}
