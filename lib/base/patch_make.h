/*
 * patch_make.h - finds what two values of a key have in common, for a patch (patch.h).
 *
 * How: a value is a row of *columns*, and each is compared with its counterpart. A table of offsets is searched for
 *   runs that differ by a constant. Other columns lose their common ends, and the rest is split at a piece that both
 *   have. So commands need not report their edits, and a transaction's sum of edits is found too.
 * Threads: any. Memory: borrowed. Pure.
 * Invariants: a layout that is wrong for its value makes a patch longer, and never wrong.
 * Bounds: time linear in the lengths.
 */
#ifndef BASE_PATCH_MAKE_H
#define BASE_PATCH_MAKE_H

#include "base/patch.h"

enum { PATCH_COLUMN_HEADER, PATCH_COLUMN_TABLE, PATCH_COLUMNS = 5 };

struct patch_source {
	struct view value;
	uint32_t ends[PATCH_COLUMNS]; /* of the columns; ascending up to value.len */
};

/* Whether items with these flags are flat collections. */
bool patch_knows_flags(uint32_t client_flags);
/* The columns of a page, or of a flat collection with these flags. */
struct patch_source patch_source_of(struct view value, bool is_page, uint32_t client_flags);
/* Returns false if the patch would save less than a quarter of the result. */
bool patch_make(struct patch_recipe *recipe, const struct patch_source *base, const struct patch_source *result);

#endif
