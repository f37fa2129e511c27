#include "collection/flatten.h"

#include "collection/collection.h"
#include "collection/dated_hash.h"
#include "collection/field_expiry.h"
#include "collection/merge.h"
#include "collection/xstream_flat.h"

enum { WORK_PER_FIELD = 16, ELEMENTS_MAX = UINT16_MAX, HIDDEN_MAX = 1024 };

uint32_t
flatten_flags(enum value_type type, const struct tree_head *head, uint64_t date_ms)
{
	if (type == TYPE_STRING)
		return head->string_flags;
	return head->expiring > 0 && date_ms == 0 ? DATED_HASH_FLAGS : type_flags(type);
}

static bool
has_dates(const struct paged *paged)
{
	return flatten_flags(paged->type, &paged->pages.head, paged->date_ms) == DATED_HASH_FLAGS;
}

bool
flatten_fits(enum value_type type, const struct tree_head *head)
{
	if (head->expiring > 0)
		return head->flat_len <= VALUE_LEN_MAX && dated_hash_len(head) <= VALUE_LEN_MAX;
	if (type_has(type, TRAIT_IDS) && head->overflows > 0)
		return false;
	return type != TYPE_STRING && head->flat_len <= VALUE_LEN_MAX &&
	    collection_size(type, head->count, head->flat_len) <= COLLECTION_SIZE_MAX;
}

/* Returns false if the next element would exceed *len_left. The walk stays in front of it then. */
static bool
take_next(struct paged_walk *walk, bool is_first, uint32_t *len_left, struct paged_element *element)
{
	uint32_t len;

	if (!paged_next(walk, false, element)) {
		workspace_fail(walk->paged->pages.space, FAULT_DAMAGED); /* the head has promised it */
		return false;
	}
	len = paged_element_len(walk->paged->type, element);
	if (has_dates(walk->paged))
		len += dated_date_len(field_expiry_of(walk->paged, element) != 0);
	if (len > *len_left && !is_first) {
		paged_next(walk, true, element);
		return false;
	}
	if (len > VALUE_LEN_MAX) /* the caller makes pieces of such an element, unless the head is forged */
		workspace_fail(walk->paged->pages.space, FAULT_DAMAGED);
	*len_left -= len < *len_left ? len : *len_left;
	return len <= VALUE_LEN_MAX && paged_load(walk->paged, element);
}

static struct view
flatten_fields(struct paged_walk *walk, uint32_t *count, uint32_t len)
{
	struct workspace *space = walk->paged->pages.space;
	uint8_t *value = workspace_take(space, 2 * VALUE_LEN_MAX, 1), *at = value;
	const uint32_t most = *count;
	const bool is_dated = has_dates(walk->paged);
	uint32_t hidden_left = HIDDEN_MAX;
	struct paged_element field;

	if (value && is_dated)
		at = (uint8_t *)memcpy(at, DATED_HASH_MAGIC, DATED_MAGIC_LEN) + DATED_MAGIC_LEN;
	for (*count = 0; value && *count < most && paged_pass_hidden(walk, &hidden_left) &&
	    take_next(walk, *count == 0, &len, &field); ++*count) {
		const struct view name = field.element.member;
		const uint64_t date_ms = is_dated ? field_expiry_of(walk->paged, &field) : 0;

		workspace_charge(space, WORK_PER_FIELD + (name.len + field.value.len) / 4);
		at = is_dated ? dated_hash_put(at, &(struct dated_field){ field, date_ms }) :
		    hash_put_string(hash_put_string(at, name), field.value);
	}
	return view_of(value, space->fault == FAULT_NONE ? (uint32_t)(at - value) : 0);
}

static struct view
flatten_members(struct paged_walk *walk, uint32_t *count, uint32_t len)
{
	const enum value_type type = walk->paged->type;
	const uint32_t limit = type_has(type, TRAIT_SCORES) ? ELEMENTS_MAX : VALUE_LEN_MAX / type_facts(type)->overhead;
	const uint32_t most = *count < limit ? *count : limit;
	struct workspace *space = walk->paged->pages.space;
	const struct packed empty = type_open_packed(space, type, view_of(NULL, 0));
	uint64_t no_removals = 0;
	struct changes changes = { .removals = &no_removals, .is_list = !type_has(type, TRAIT_MEMBERS),
		.additions = workspace_take(space, most, sizeof *changes.additions) };
	struct paged_element next;

	len -= PACKED_HEADER_LEN;
	while (changes.additions && changes.addition_count < most &&
	    take_next(walk, changes.addition_count == 0, &len, &next))
		changes.additions[changes.addition_count++] = (struct addition){ .element = next.element };
	*count = changes.addition_count;
	return merge_packed(&empty, &changes);
}

struct view
flatten_walk(struct paged_walk *walk, uint32_t *count, uint32_t len)
{
	const struct view value =
	    (type_has(walk->paged->type, TRAIT_PACKED) ? flatten_members : flatten_fields)(walk, count, len);

	if (value.len > VALUE_LEN_MAX)
		workspace_fail(walk->paged->pages.space, FAULT_DAMAGED);
	return value.len > VALUE_LEN_MAX ? view_of(NULL, 0) : value;
}

struct view
flatten_all(struct paged *paged)
{
	uint32_t count = paged_count(paged);
	struct paged_walk walk;
	struct view value;

	if (type_has(paged->type, TRAIT_IDS)) {
		value = xstream_flatten(paged, 0, &count, VALUE_LEN_MAX);
	} else {
		paged_walk(&walk, paged, 0);
		value = flatten_walk(&walk, &count, VALUE_LEN_MAX);
	}
	if (count != paged_count(paged))
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
	return value;
}
