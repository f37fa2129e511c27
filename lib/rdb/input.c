#include "rdb/input.h"

#include <liblzf/lzf.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/limits.h"
#include "rdb/crc64.h"

enum {
	FIXED_LEN_MAX = 16,
	LZF_RATIO_MAX = 88, /* its longest back reference has 3 bytes, and stands for 264 */
};

bool
rdb_fail(struct rdb_input *input, enum rdb_fault fault)
{
	if (rdb_is_sound(input))
		input->fault = fault;
	return false;
}

bool
rdb_malformed(struct rdb_input *input, const char *problem)
{
	if (rdb_is_sound(input))
		input->problem = problem;
	return rdb_fail(input, RDB_MALFORMED);
}

uint64_t
rdb_input_crc(struct rdb_input *input)
{
	if (input->summed)
		input->crc = rdb_crc64(input->crc, input->summed, (size_t)(input->at - input->summed));
	input->summed = input->at;
	return input->crc;
}

bool
rdb_refill(struct rdb_input *input)
{
	bool has_more;

	if (!input->refill)
		return false;
	rdb_input_crc(input);
	has_more = input->refill(input);
	input->summed = input->at;
	return has_more;
}

/* --- buffers ---------------------------------------------------------------------------------- */

bool
rdb_reserve(struct rdb_input *input, struct rdb_buffer *buffer, size_t size)
{
	uint8_t *bytes = NULL;

	if (size <= buffer->size || !rdb_is_sound(input))
		return rdb_is_sound(input);
	size = size > 2 * buffer->size ? size : 2 * buffer->size;
	if (!input->space)
		bytes = realloc(buffer->bytes, size);
	else if (size > UINT32_MAX)
		workspace_fail(input->space, FAULT_MEMORY);
	else if ((bytes = workspace_take(input->space, (uint32_t)size, 1)) != NULL && buffer->size > 0)
		memcpy(bytes, buffer->bytes, buffer->size);
	if (bytes)
		*buffer = (struct rdb_buffer){ bytes, size };
	return bytes || rdb_fail(input, RDB_STOPPED);
}

void
rdb_release(const struct rdb_input *input, struct rdb_buffer *buffer)
{
	if (!input->space)
		free(buffer->bytes);
	*buffer = (struct rdb_buffer){ 0 };
}

/* --- numbers ---------------------------------------------------------------------------------- */

static bool
has_bytes(struct rdb_input *input, uint64_t len)
{
	while (rdb_is_sound(input) && (uint64_t)(input->end - input->at) < len)
		if (!rdb_refill(input))
			rdb_fail(input, RDB_TRUNCATED);
	return rdb_is_sound(input);
}

const uint8_t *
rdb_read_fixed(struct rdb_input *input, uint32_t len)
{
	static const uint8_t zeros[FIXED_LEN_MAX];

	CHECK(len <= FIXED_LEN_MAX);
	if (!has_bytes(input, len))
		return zeros;
	input->at += len;
	return input->at - len;
}

static uint64_t
read_rest_of_length(struct rdb_input *input, uint8_t first)
{
	if (first < RDB_LENGTH_14)
		return first;
	if (first < RDB_LENGTH_32)
		return (uint64_t)(first - RDB_LENGTH_14) << 8 | *rdb_read_fixed(input, 1);
	if (first == RDB_LENGTH_32)
		return load_be32(rdb_read_fixed(input, 4));
	if (first == RDB_LENGTH_64)
		return load_be64(rdb_read_fixed(input, 8));
	rdb_malformed(input, "a length has an unknown encoding");
	return 0;
}

uint64_t
rdb_read_length(struct rdb_input *input)
{
	return read_rest_of_length(input, *rdb_read_fixed(input, 1));
}

int64_t
rdb_signed(const uint8_t *bytes, uint32_t len)
{
	uint64_t number = 0;

	CHECK(len >= 1 && len <= 8);
	memcpy(&number, bytes, len);
	return (int64_t)(number << (64 - 8 * len)) >> (64 - 8 * len);
}

struct view
rdb_decimal(int64_t number, uint8_t room[RDB_DECIMAL_SIZE])
{
	uint64_t rest = number < 0 ? -(uint64_t)number : (uint64_t)number;
	uint32_t at = RDB_DECIMAL_SIZE;

	do
		room[--at] = (uint8_t)('0' + rest % 10);
	while ((rest /= 10) > 0);
	if (number < 0)
		room[--at] = '-';
	return view_of(room + at, RDB_DECIMAL_SIZE - at);
}

/* --- strings ---------------------------------------------------------------------------------- */

/* Without a buffer, the bytes are dropped. */
static void
take_bytes(struct rdb_input *input, struct rdb_buffer *buffer, uint64_t len)
{
	for (uint64_t done = 0; done < len && has_bytes(input, 1);) {
		const uint64_t there = (uint64_t)(input->end - input->at);
		const uint64_t part = there < len - done ? there : len - done;

		if (buffer && rdb_reserve(input, buffer, done + part))
			memcpy(buffer->bytes + done, input->at, part);
		input->at += part;
		done += part;
	}
}

static struct view
pass_over(struct rdb_input *input, uint64_t stored_len, uint64_t len)
{
	take_bytes(input, NULL, stored_len);
	input->passed_len = len;
	return view_text("");
}

static struct view
read_bytes(struct rdb_input *input, struct rdb_buffer *buffer, uint64_t len)
{
	const uint8_t *start = input->at;

	if (len > RDB_STRING_MAX)
		return pass_over(input, len, len);
	take_bytes(input, input->refill ? buffer : NULL, len);
	if (len == 0 || !rdb_is_sound(input))
		return view_text("");
	return view_of(input->refill ? buffer->bytes : start, (uint32_t)len);
}

static struct view
read_compressed(struct rdb_input *input, struct rdb_buffer *buffer)
{
	const uint64_t stored_len = rdb_read_length(input), len = rdb_read_length(input);
	struct view stored;
	uint32_t got;

	if (len == 0 || stored_len == 0 || (len - 1) / LZF_RATIO_MAX >= stored_len)
		rdb_malformed(input, "a compressed string claims an impossible length");
	if (len > RDB_STRING_MAX || stored_len > RDB_STRING_MAX)
		return pass_over(input, stored_len, len > stored_len ? len : stored_len);
	stored = read_bytes(input, &input->compressed, stored_len);
	if (!rdb_reserve(input, buffer, len) || (input->space && !workspace_begin_apart(input->space, len))) {
		rdb_fail(input, RDB_STOPPED);
		return view_text("");
	}
	got = lzf_decompress(stored.data, stored.len, buffer->bytes, (uint32_t)len);
	if (input->space)
		workspace_end_apart(input->space);
	if (got == len)
		return view_of(buffer->bytes, got);
	rdb_malformed(input, "a compressed string cannot be decompressed");
	return view_text("");
}

struct view
rdb_read_string(struct rdb_input *input, struct rdb_buffer *buffer)
{
	const uint8_t first = *rdb_read_fixed(input, 1);
	uint32_t len;
	int64_t number;

	if (first == RDB_TEXT_LZF)
		return read_compressed(input, buffer);
	if (first < RDB_TEXT_INT8 || first > RDB_TEXT_INT32)
		return read_bytes(input, buffer, read_rest_of_length(input, first));
	len = 1u << (first - RDB_TEXT_INT8);
	number = rdb_signed(rdb_read_fixed(input, len), len);
	return rdb_reserve(input, buffer, RDB_DECIMAL_SIZE) ? rdb_decimal(number, buffer->bytes) : view_text("");
}
