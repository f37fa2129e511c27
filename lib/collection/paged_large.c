/* paged_large.c - the elements of a collection (paged.h) that have overflow pages (overflow.h). */
#include "collection/paged_keys.h"

_Static_assert(LONG_STEM_LEN == PAGED_ELEMENT_MAX - 13, "the shortest member that a sorted set's leaf cannot have");

/* --- which ------------------------------------------------------------------------------------ */

bool
paged_admits(enum value_type type, const struct paged_element *element)
{
	const uint32_t member_len = paged_member(element).member.len;
	const uint32_t value_len = type_has(type, TRAIT_VALUES) ? element->value.len : 0;

	return member_len <= STRING_LEN_MAX && value_len <= STRING_LEN_MAX &&
	    member_len + value_len <= STRING_LEN_MAX + PAGED_ELEMENT_MAX;
}

static bool
is_tiny_overflow(const struct page_source *source, uint32_t len)
{
	return source->page_size < PAGE_SIZE_ORDINARY && len > source->page_size / 2;
}

bool
paged_overflows(const struct page_source *source, enum value_type type, const struct paged_element *element)
{
	return paged_element_len(type, element) > PAGED_ELEMENT_MAX ||
	    is_tiny_overflow(source, element->element.member.len) ||
	    is_tiny_overflow(source, paged_content(type, element).member.len);
}

bool
needs_stem(const struct paged *paged, const struct paged_element *element)
{
	const struct page_source *source = paged->pages.space->source;
	const uint32_t len = element->element.member.len, stem_len = stem_len_for(source, &paged->pages.head);
	const uint32_t value_len = type_has(paged->type, TRAIT_VALUES) ? element->value.len : 0;

	if (!type_has(paged->type, TRAIT_MEMBERS))
		return false;
	return paged_element_len(paged->type, element) - value_len > PAGED_ELEMENT_MAX ||
	    (stem_len != 0 && len > stem_len && is_tiny_overflow(source, len / 2));
}

/* --- writing ---------------------------------------------------------------------------------- */

/* The member is missing. At feature level 10 its digest is that of its stem, so its equals would be its neighbours. */
static bool
is_stem_taken(struct paged *paged, struct view stem)
{
	uint8_t room[DIGEST_LEN];
	const struct entry_key key = digest_key(room, digest_of(paged, stem), stem);
	struct tree_place place;
	struct entry next;

	tree_seek(&place, &paged->by_member, &key);
	return tree_next(&place, &next) && next.key.len >= DIGEST_LEN &&
	    view_equal(view_after(next.key, DIGEST_LEN), stem);
}

static uint32_t
choose_stem_len(struct paged *paged, struct view member)
{
	struct pages *pages = &paged->pages;

	if (stem_len_for(pages->space->source, &pages->head) == 0 && type_has(paged->type, TRAIT_SCORES) &&
	    !is_stem_taken(paged, view_of(member.data, LONG_STEM_LEN)))
		return LONG_STEM_LEN;
	return stem_begin(pages);
}

bool
write_stem(struct paged *paged, struct paged_element *element)
{
	const uint32_t len = choose_stem_len(paged, element->element.member);
	uint8_t room[REFERENCE_LEN];

	paged->pages.head.overflows++;
	element->whole = overflow_open(&paged->pages, overflow_write(&paged->pages, element->element.member, room));
	element->element.member.len = len;
	return element->whole != NULL;
}

struct view
write_stem_value(struct paged *paged, const struct paged_element *element, struct entry_key *key,
    uint8_t room[2 * REFERENCE_LEN])
{
	const uint32_t at =
	    type_has(paged->type, TRAIT_VALUES) ? REFERENCE_LEN : type_has(paged->type, TRAIT_SCORES) ? SCORE_LEN : 0;

	/* gaps.h finds the pages of a sorted set's member in its other tree. */
	key->has_reference = at != SCORE_LEN;
	if (at == REFERENCE_LEN && element->value.len > 0)
		overflow_write(&paged->pages, element->value, room);
	else if (at == REFERENCE_LEN)
		memset(room, 0, REFERENCE_LEN);
	overflow_reference(element->whole, room + at);
	return view_of(room, at + REFERENCE_LEN);
}

struct view
write_large_value(struct paged *paged, const struct paged_element *element, struct entry_key *key,
    uint8_t room[REFERENCE_LEN])
{
	const struct view value = paged_content(paged->type, element).member;

	key->has_reference = value.len > 0 && (paged_element_len(paged->type, element) > PAGED_ELEMENT_MAX ||
	    is_tiny_overflow(paged->pages.space->source, value.len));
	if (!key->has_reference)
		return value;
	paged->pages.head.overflows++;
	return overflow_write(&paged->pages, value, room);
}

void
free_overflows(struct paged *paged, const struct paged_element *element, bool keeps_member)
{
	const struct element content = paged_content(paged->type, element);

	if (element_overflow(&content) && content.overflow != element->whole)
		overflow_free(content.overflow);
	if (element->whole && keeps_member)
		return;
	if (element->whole)
		overflow_free(element->whole);
	paged->pages.head.overflows--;
}

/* --- reading ---------------------------------------------------------------------------------- */

static struct overflow *
open_whole(struct paged *paged, struct view reference, struct view stem)
{
	struct overflow *whole = overflow_open(&paged->pages, reference);

	if (whole && whole->len < stem.len)
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
	return paged->pages.space->fault == FAULT_NONE ? whole : NULL;
}

bool
read_stem(struct paged *paged, struct view reference, struct paged_element *read)
{
	read->whole = open_whole(paged, reference, read->element.member);
	return read->whole != NULL;
}

bool
read_references(struct paged *paged, const struct tree *tree, struct entry entry, struct paged_element *read)
{
	const struct view reference = stem_reference(tree, entry);

	if (reference.len > 0) {
		struct overflow *whole = open_whole(paged, reference, read->element.member);

		if (!whole)
			return false;
		whole->digest = load_be32(entry.key.data);
		whole->has_digest = tree == &paged->by_member;
		read->whole = whole;
		read->value = view_text("");
		if (!type_has(paged->type, TRAIT_VALUES) || load_le32(entry.value.data) == 0)
			return true;
	} else if (tree->stems == STEMS_BY_LENGTH) {
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
		return false;
	}
	if (!(read->element.overflow = overflow_open(&paged->pages, entry.value)))
		return false;
	read->value = view_of(NULL, read->element.overflow->len);
	if (!type_has(paged->type, TRAIT_VALUES))
		read->element.member = read->value;
	return true;
}

uint32_t
digest_of_stem(const struct paged *paged, const struct paged_element *element)
{
	if (element->whole->has_digest)
		return element->whole->digest;
	if (element->element.member.len == LONG_STEM_LEN)
		return digest_of(paged, element->element.member);
	return (uint32_t)overflow_hash(element->whole, paged->pages.head.name.id);
}

bool
paged_load_stem(struct paged *paged, struct paged_element *element)
{
	element->element.member = overflow_load(element->whole);
	element->whole = NULL;
	return paged->pages.space->fault == FAULT_NONE;
}

bool
paged_load(struct paged *paged, struct paged_element *element)
{
	struct element content;

	if (!paged_load_member(paged, element))
		return false;
	content = paged_content(paged->type, element);
	if (element_overflow(&content) && type_has(paged->type, TRAIT_VALUES))
		element->value = element_bytes(&content);
	else if (element_overflow(&content))
		*element = (struct paged_element){ .element = { element_bytes(&content), .score = 1 } };
	return paged->pages.space->fault == FAULT_NONE;
}
