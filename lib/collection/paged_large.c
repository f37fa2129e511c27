/* paged_large.c - the elements of a collection (paged.h) that have overflow pages (overflow.h). */
#include "collection/paged_keys.h"

bool
paged_admits(enum value_type type, const struct paged_element *element)
{
	const uint32_t len = paged_element_len(type, element), content_len = paged_content(type, element).member.len;

	return len <= PAGED_ELEMENT_MAX ||
	    (type_has(type, TRAIT_OVERFLOWS) && content_len <= STRING_LEN_MAX &&
		len - content_len <= PAGED_ELEMENT_MAX);
}

bool
paged_overflows(const struct page_source *source, enum value_type type, const struct paged_element *element)
{
	if (!type_has(type, TRAIT_OVERFLOWS))
		return false;
	if (paged_element_len(type, element) > PAGED_ELEMENT_MAX)
		return true;
	/* A stem has one length, whatever the pages have. */
	return source->page_size < PAGE_SIZE_ORDINARY && !type_has(type, TRAIT_SCORES) &&
	    paged_content(type, element).member.len > source->page_size / 2;
}

struct view
write_large_value(struct paged *paged, const struct paged_element *element, struct entry_key *key,
    uint8_t room[REFERENCE_LEN])
{
	const struct view value = paged_content(paged->type, element).member;

	key->has_reference = paged_overflows(paged->pages.space->source, paged->type, element);
	if (key->has_reference)
		return overflow_write(&paged->pages, value, room);
	if (paged_element_len(paged->type, element) <= PAGED_ELEMENT_MAX)
		return value;
	workspace_fail(paged->pages.space, FAULT_TOO_LARGE);
	return view_text("");
}

bool
read_reference(struct paged *paged, struct view reference, struct paged_element *read)
{
	if (!type_has(paged->type, TRAIT_OVERFLOWS))
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
	if (!(read->element.overflow = overflow_open(&paged->pages, reference)))
		return false;
	read->value = view_of(NULL, read->element.overflow->len);
	if (!type_has(paged->type, TRAIT_VALUES))
		read->element.member = read->value;
	return true;
}

void
read_stem(struct paged *paged, uint32_t score_len, struct paged_element *read)
{
	struct overflow overflow;

	if (read->value.len == score_len + REFERENCE_LEN && read->element.member.len == PAGED_STEM_LEN &&
	    overflow_parse(read->value = view_after(read->value, score_len), &overflow) &&
	    overflow.len >= PAGED_STEM_LEN)
		return;
	workspace_fail(paged->pages.space, FAULT_DAMAGED);
}

struct element
paged_open_content(struct paged *paged, const struct paged_element *element)
{
	const struct overflow *overflow;

	if (!paged_is_stem(paged->type, element))
		return paged_content(paged->type, element);
	if (!(overflow = overflow_open(&paged->pages, element->value)))
		return (struct element){ .member = view_text("") };
	return (struct element){ view_of(NULL, overflow->len), .overflow = overflow };
}

bool
paged_load(struct paged *paged, struct paged_element *element)
{
	const struct element content = paged_open_content(paged, element);

	if (element_overflow(&content) && type_has(paged->type, TRAIT_VALUES))
		element->value = element_bytes(&content);
	else if (element_overflow(&content))
		*element = (struct paged_element){ .element = { element_bytes(&content),
			.score = type_has(paged->type, TRAIT_SCORES) ? element->element.score : 1 } };
	return paged->pages.space->fault == FAULT_NONE;
}

bool
completes_stem(struct paged *paged, const struct tree_place *place, struct view member)
{
	struct paged_element stem;
	struct element content;

	if (!read_entry(paged, place->tree, tree_entry(place), &stem))
		return false;
	content = paged_open_content(paged, &stem);
	return element_overflow(&content) && overflow_equals(content.overflow, member);
}

int
compare_with_stem(struct paged *paged, const struct tree_place *place, struct view member)
{
	struct paged_element stem;

	if (!read_entry(paged, place->tree, tree_entry(place), &stem) || !paged_load(paged, &stem))
		return 0;
	return packed_member_order(member, stem.element.member);
}
