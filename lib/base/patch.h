/*
 * patch.h - a value that is written as its differences from the key's previous value, the *base*.
 *
 * Purpose: an update of a collection changes a few of its bytes, and replicas and logs need only those.
 * Format, little-endian. Logs contain it, so it never changes.
 *    0 u64 XXH3 of the base   8 u24 length of the result   11 u8 length of the instructions
 *   12 instructions, then the *literals*
 *   An instruction is three or four numbers, each in LEB128:
 *     gap       so many literals come first
 *     size      twice the number of bytes that then come from the base, plus 1 if there is an addend
 *     offset    of those bytes in the base
 *     addend    a signed number in zigzag form, which is added to each u32 of those bytes
 *   The remaining literals end the result. Addends serve the tables of offsets that pages and packed values have.
 * Threads: any. Memory: borrowed. Pure.
 * Invariants: no function touches a byte outside its arguments, whatever the patch says.
 */
#ifndef BASE_PATCH_H
#define BASE_PATCH_H

#include "base/bytes.h"

enum { PATCH_HEADER_LEN = 12, PATCH_RECIPE_LEN = 60 };

/* A patch without its literals, which are all in the result. */
struct patch_recipe {
	uint32_t len; /* of the whole patch */
	uint8_t bytes[PATCH_RECIPE_LEN];
};

/* `patch` has at least a header. */
static inline uint32_t
patch_result_len(struct view patch)
{
	return load_le32(patch.data + 8) & 0xffffff;
}

/* Whether the patch is well formed, and was made for this base. */
bool patch_fits(struct view patch, struct view base);
/* Writes the result of a patch that fits. */
void patch_apply(struct view patch, struct view base, uint8_t *result);
/* Writes the recipe->len bytes of a patch. */
void patch_compose(const struct patch_recipe *recipe, struct view result, uint8_t *patch);

/* For patch_make.c. */

struct patch_instruction {
	uint32_t gap, len, offset;
	uint32_t addend; /* if it is not 0, `len` is a multiple of 4 */
};

void patch_recipe_begin(struct patch_recipe *recipe, uint32_t result_len);
/* Returns false, and changes nothing, if the recipe is full. */
bool patch_recipe_add(struct patch_recipe *recipe, const struct patch_instruction *instruction);
void patch_recipe_end(struct patch_recipe *recipe, struct view base);

#endif
