/*
 * Any client can store any bytes as a HyperLogLog. Those that pass the check must count alike in both encodings, and
 * stay sound when elements are added.
 *
 * The first byte chooses what is done to the rest: 0 and 1 get a header of that encoding, and are filled up.
 */
#include <stdlib.h>

#include "base/check.h"
#include "collection/hyperloglog.h"

static uint8_t room[HLL_DENSE_LEN], other_room[HLL_DENSE_LEN];

/* A sparse value gets the run of zeros that makes it sound, if there is one. Returns its length. */
static uint32_t
complete(uint8_t *value, uint8_t encoding, struct view body)
{
	const uint32_t len = HLL_HEADER_LEN + body.len;
	uint32_t registers = 0;

	memcpy(value, hll_empty().data, HLL_HEADER_LEN);
	memcpy(value + HLL_HEADER_LEN, body.data, body.len);
	value[4] = encoding;
	if (encoding == 0)
		return HLL_DENSE_LEN;
	for (uint32_t at = HLL_HEADER_LEN; at < len; at += value[at] >> 6 == 1 ? 2 : 1)
		registers += 1 + (value[at] >> 6 == 1 ? load_be16(value + at) & 0x3fffu :
		    value[at] & (value[at] < 64 ? 63u : 3u));
	store_be16(value + len, (uint16_t)(0x4000 | ((HLL_REGISTERS - registers - 1) & 0x3fff)));
	return len + 2;
}

static void
exercise(struct view value, struct view elements)
{
	uint8_t registers[HLL_REGISTERS] = { 0 }, again[HLL_REGISTERS] = { 0 };
	struct hll hll = { value, room }, dense;

	hll_merge(registers, value);
	CHECK(hll_count(value) == hll_count_registers(registers));
	CHECK(hll_count(value) == hll_count(hll_compose(registers, true, other_room)));
	dense = (struct hll){ hll_compose(registers, false, other_room), other_room };
	for (uint32_t len = 0; len <= elements.len && len < 40; len++)
		CHECK(hll_add(&hll, view_of(elements.data, len)) == hll_add(&dense, view_of(elements.data, len)));
	CHECK(hll_check(hll.value) == HLL_SOUND);
	hll_merge(registers, hll.value);
	hll_merge(again, dense.value);
	CHECK(memcmp(registers, again, sizeof again) == 0);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	uint8_t made[HLL_DENSE_LEN + 2] = { 0 }, *exact;
	struct view body, value;

	if (size < 1 || size > HLL_DENSE_LEN - HLL_HEADER_LEN)
		return 0;
	value = body = view_of(data + 1, (uint32_t)size - 1);
	if (data[0] < 2)
		value = view_of(made, complete(made, data[0], body));
	exact = malloc(value.len + !value.len); /* so that the sanitizer knows its end */
	CHECK(exact);
	value.data = memcpy(exact, value.data, value.len);
	if (hll_check(value) == HLL_SOUND)
		exercise(value, body);
	free(exact);
	return 0;
}
