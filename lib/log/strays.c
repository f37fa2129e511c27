#include "log/strays.h"

#include <search.h>
#include <stdlib.h>

#include "base/tree_format.h"
#include "proto/peer/change.h"
#include "ring/slot.h"

struct stray {
	uint64_t id;
	uint16_t slot; /* of the head */
};

static int
compare_ids(const void *one, const void *other)
{
	const struct stray *a = one, *b = other;

	return (a->id > b->id) - (a->id < b->id);
}

static struct stray *
find_stray(const struct log_strays *strays, uint64_t id)
{
	struct stray **found = tfind(&(struct stray){ .id = id }, &strays->root, compare_ids);

	return found ? *found : NULL;
}

static bool
note_head(struct log_strays *strays, struct tree_name name, uint16_t slot)
{
	struct stray *stray = find_stray(strays, name.id);

	if (stray)
		stray->slot = slot;
	if (stray || slot_of_tag(name.tag) == slot)
		return true;
	stray = malloc(sizeof *stray);
	if (!stray)
		return false;
	*stray = (struct stray){ name.id, slot };
	if (tsearch(stray, &strays->root, compare_ids))
		return true;
	free(stray);
	return false;
}

bool
log_strays_note(struct log_strays *strays, struct view records)
{
	struct reader in = reader_of(records.data, records.len);
	struct change change;

	while (change_next(&in, &change))
		if (change.kind == CHANGE_SET && tree_is_head(change.client_flags, change.value) &&
		    !note_head(strays, tree_head_read(change.value, 0).name, change.slot))
			return false;
	return true;
}

void
log_strays_route(const struct log_strays *strays, struct view records)
{
	struct reader in = reader_of(records.data, records.len);
	const struct stray *stray;
	struct change change;

	while (strays->root && change_next(&in, &change))
		if (key_is_page(change.key) && (stray = find_stray(strays, page_key_tree(change.key).id)))
			change_set_slot(&change, stray->slot);
}

void
log_strays_free(struct log_strays *strays)
{
	tdestroy(strays->root, free);
	strays->root = NULL;
}
