#include "slipring/backup/data_patches.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

struct followed {
	struct view key;
	uint8_t *value; /* NULL: the key does not exist */
	uint32_t len;
	uint8_t key_bytes[];
};

static int
compare_keys(const void *one, const void *other)
{
	const struct view *a = one, *b = other;

	return a->len != b->len ? (a->len > b->len) - (a->len < b->len) : memcmp(a->data, b->data, a->len);
}

static bool
needs_base(const struct change *change)
{
	return change->kind == CHANGE_PATCH && (change->state & PATCH_NEEDS_BASE);
}

void
data_patches_note(struct data_patches *patches, const struct change *change)
{
	struct followed *item;

	if (!needs_base(change) || tfind(&change->key, &patches->root, compare_keys))
		return;
	item = calloc(1, sizeof *item + change->key.len);
	if (item)
		item->key = view_of(memcpy(item->key_bytes, change->key.data, change->key.len), change->key.len);
	if (item && tsearch(item, &patches->root, compare_keys))
		return;
	free(item);
	patches->lacks_memory = true;
}

bool
data_patches_follow(struct data_patches *patches, const struct change *change)
{
	struct followed **found = tfind(&change->key, &patches->root, compare_keys), *item;
	uint8_t *value = NULL;
	bool fits;

	if (!found || change_is_flush(change->kind))
		return true;
	item = *found;
	fits = change->kind == CHANGE_PATCH && item->value &&
	    patch_fits(change->value, view_of(item->value, item->len));
	if (fits || change->kind == CHANGE_SET) {
		value = malloc(change_stored_len(change) + 1u);
		patches->lacks_memory |= !value;
	}
	if (value && fits)
		patch_apply(change->value, view_of(item->value, item->len), value);
	else if (value)
		memcpy(value, change->value.data, change->value.len);
	free(item->value);
	item->value = value;
	item->len = change_stored_len(change);
	return fits || !needs_base(change);
}

static void
free_item(void *item)
{
	free(((struct followed *)item)->value);
	free(item);
}

void
data_patches_free(struct data_patches *patches)
{
	tdestroy(patches->root, free_item);
	patches->root = NULL;
}
