/*
 * patch_check.h - checks that a patch gives the value that it was made from. For unit tests and the fuzzer.
 */
#ifndef TESTS_SUPPORT_PATCH_CHECK_H
#define TESTS_SUPPORT_PATCH_CHECK_H

#include <stdlib.h>

#include "base/check.h"
#include "base/patch_make.h"

/* Returns the patch's length, or 0 if none was made. Buffers have their exact lengths, for the sanitizers. */
static inline uint32_t
patch_round_trip(struct view base, struct view result, bool is_page, uint32_t client_flags)
{
	const struct patch_source from = patch_source_of(base, is_page, client_flags);
	const struct patch_source to = patch_source_of(result, is_page, client_flags);
	struct patch_recipe recipe;
	uint8_t *patch, *again;

	if (!patch_make(&recipe, &from, &to))
		return 0;
	patch = malloc(recipe.len);
	again = malloc(result.len > 0 ? result.len : 1);
	CHECK(patch && again);
	patch_compose(&recipe, result, patch);
	CHECK(patch_fits(view_of(patch, recipe.len), base));
	CHECK(patch_result_len(view_of(patch, recipe.len)) == result.len);
	patch_apply(view_of(patch, recipe.len), base, again);
	CHECK(memcmp(again, result.data, result.len) == 0);
	free(patch);
	free(again);
	return recipe.len;
}

#endif
