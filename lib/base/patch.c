#include "base/patch.h"

#define XXH_INLINE_ALL /* for the vector instructions of -march */
#include <xxhash.h>

#include "base/check.h"

enum { INSTRUCTIONS_LEN_AT = 11, NUMBER_LEN_MAX = 5, INSTRUCTION_LEN_MAX = 4 * NUMBER_LEN_MAX };

/* --- instructions ----------------------------------------------------------------------------- */

static uint8_t *
put_number(uint8_t *at, uint32_t number)
{
	for (; number >= 0x80; number >>= 7)
		*at++ = (uint8_t)(number | 0x80);
	*at++ = (uint8_t)number;
	return at;
}

static inline uint32_t
take_number(struct reader *in)
{
	uint32_t number = 0;

	for (uint32_t i = 0; i < NUMBER_LEN_MAX && reader_left(in) > 0; i++) {
		const uint8_t byte = *in->at++;

		number |= (uint32_t)(byte & 0x7f) << 7 * i;
		if (byte < 0x80)
			return number;
	}
	in->failed = true;
	return 0;
}

static struct reader
instructions_of(const uint8_t *patch)
{
	return reader_of(patch + PATCH_HEADER_LEN, patch[INSTRUCTIONS_LEN_AT]);
}

/* Returns false at the end, or if the instruction is malformed (in->failed). */
static inline bool
next_instruction(struct reader *in, struct patch_instruction *instruction)
{
	uint32_t size, zigzag;

	if (reader_left(in) == 0)
		return false;
	instruction->gap = take_number(in);
	size = take_number(in);
	instruction->len = size / 2;
	instruction->offset = take_number(in);
	zigzag = size % 2 ? take_number(in) : 0;
	instruction->addend = zigzag >> 1 ^ (0 - (zigzag & 1));
	in->failed |= size % 2 && instruction->len % 4 != 0;
	return !in->failed;
}

/* --- reading ---------------------------------------------------------------------------------- */

bool
patch_fits(struct view patch, struct view base)
{
	struct patch_instruction instruction;
	uint64_t literals, gaps = 0, copied = 0;
	struct reader in;

	if (patch.len < PATCH_HEADER_LEN || patch.len - PATCH_HEADER_LEN < patch.data[INSTRUCTIONS_LEN_AT])
		return false;
	literals = patch.len - PATCH_HEADER_LEN - patch.data[INSTRUCTIONS_LEN_AT];
	for (in = instructions_of(patch.data); next_instruction(&in, &instruction);) {
		if ((uint64_t)instruction.offset + instruction.len > base.len)
			return false;
		gaps += instruction.gap;
		copied += instruction.len;
	}
	return !in.failed && gaps <= literals && literals + copied == patch_result_len(patch) &&
	    load_le64(patch.data) == XXH3_64bits(base.data, base.len);
}

static void
add_words(uint8_t *restrict to, const uint8_t *restrict from, uint32_t len, uint32_t addend)
{
	for (size_t at = 0; at < len; at += 4)
		store_le32(to + at, load_le32(from + at) + addend);
}

void
patch_apply(struct view patch, struct view base, uint8_t *result)
{
	struct reader in = instructions_of(patch.data);
	const uint8_t *literals = in.at + reader_left(&in);
	struct patch_instruction instruction;

	while (next_instruction(&in, &instruction)) {
		memcpy(result, literals, instruction.gap);
		literals += instruction.gap;
		result += instruction.gap;
		if (instruction.addend != 0)
			add_words(result, base.data + instruction.offset, instruction.len, instruction.addend);
		else
			memcpy(result, base.data + instruction.offset, instruction.len);
		result += instruction.len;
	}
	memcpy(result, literals, (size_t)(patch.data + patch.len - literals));
}

/* --- writing ---------------------------------------------------------------------------------- */

void
patch_recipe_begin(struct patch_recipe *recipe, uint32_t result_len)
{
	CHECK(result_len < 1 << 24);
	store_le32(recipe->bytes + 8, result_len);
	recipe->len = PATCH_HEADER_LEN + result_len;
}

bool
patch_recipe_add(struct patch_recipe *recipe, const struct patch_instruction *instruction)
{
	const uint32_t used = PATCH_HEADER_LEN + recipe->bytes[INSTRUCTIONS_LEN_AT], addend = instruction->addend;
	uint8_t bytes[INSTRUCTION_LEN_MAX], *end = put_number(bytes, instruction->gap);
	uint32_t len;

	end = put_number(end, 2 * instruction->len + (addend != 0));
	end = put_number(end, instruction->offset);
	if (addend != 0)
		end = put_number(end, addend << 1 ^ (0 - (addend >> 31)));
	len = (uint32_t)(end - bytes);
	if (used + len > PATCH_RECIPE_LEN)
		return false;
	for (uint32_t i = 0; i < len; i++)
		recipe->bytes[used + i] = bytes[i];
	recipe->bytes[INSTRUCTIONS_LEN_AT] += (uint8_t)len;
	recipe->len += len - instruction->len;
	return true;
}

void
patch_recipe_end(struct patch_recipe *recipe, struct view base)
{
	store_le64(recipe->bytes, XXH3_64bits(base.data, base.len));
}

void
patch_compose(const struct patch_recipe *recipe, struct view result, uint8_t *patch)
{
	struct reader in = instructions_of(recipe->bytes);
	uint32_t len = PATCH_HEADER_LEN + (uint32_t)reader_left(&in), at = 0;
	struct patch_instruction instruction;

	memcpy(patch, recipe->bytes, len);
	while (next_instruction(&in, &instruction)) {
		memcpy(patch + len, result.data + at, instruction.gap);
		len += instruction.gap;
		at += instruction.gap + instruction.len;
	}
	CHECK(at <= result.len && len + (result.len - at) == recipe->len);
	memcpy(patch + len, result.data + at, result.len - at);
}
