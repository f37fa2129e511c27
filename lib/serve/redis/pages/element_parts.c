#include "serve/redis/pages/element_parts.h"

#include "collection/field_expiry.h"
#include "collection/flatten.h"
#include "collection/piece.h"
#include "collection/xstream_flat.h"
#include "proto/resp/writing.h"
#include "serve/redis/pages/long_reply.h"
#include "serve/redis/run/reply.h"

enum { HIDDEN_MAX = 1024, OVERFLOW_LEN_MIN = 256 /* that a part takes, even behind the longest name */ };

struct part {
	struct paged *paged;
	const struct long_range *range;
	struct element_cursor *cursor;
	struct writer out;
	uint8_t *start;
};

static uint32_t
used(const struct part *part)
{
	return (uint32_t)(part->out.at - part->start);
}

static void
begin_writing(struct part *part)
{
	part->out = workspace_writer(part->paged->pages.space, VALUE_LEN_MAX);
	part->start = part->out.at;
}

/* The head has promised the element. */
static bool
take_next(struct part *part, struct paged_walk *walk, struct paged_element *next)
{
	if (paged_next(walk, part->range->backwards, next))
		return true;
	workspace_fail(part->paged->pages.space, FAULT_DAMAGED);
	return false;
}

/*
 * Writes on within the overflow pages of an element, up to its byte `end`. Those of `overflow` begin at its byte
 * `start`. Returns whether the cursor has passed them.
 */
static bool
write_overflow(struct part *part, const struct overflow *overflow, uint32_t start, uint32_t end)
{
	const uint32_t room = used(part) + OVERFLOW_LEN_MIN < PART_LEN ? PART_LEN - used(part) : OVERFLOW_LEN_MIN;
	const uint32_t at = part->cursor->written - start, left = overflow->len - at;
	uint32_t len = left < room ? left : room;

	if (at >= overflow->len)
		return true;
	len = len < end - part->cursor->written ? len : end - part->cursor->written;
	overflow_read(overflow, at, len, &part->out);
	part->cursor->written += len;
	return len == left;
}

/* --- RESP ------------------------------------------------------------------------------------- */

/* Likewise as a bulk string. */
static bool
write_bulk(struct part *part, const struct overflow *overflow, uint32_t start)
{
	if (part->cursor->written >= start + overflow->len)
		return true;
	if (part->cursor->written == start)
		resp_write_head(&part->out, '$', overflow->len);
	if (!write_overflow(part, overflow, start, UINT32_MAX))
		return false;
	writer_text(&part->out, "\r\n");
	return true;
}

/* These two return false if the part ends before the element does. */
static bool
write_element(struct part *part, const struct paged_element *next)
{
	const struct long_range *range = part->range;
	const bool is_field = type_has(range->type, TRAIT_VALUES), has_name = is_field && range->form != FORM_VALUES;
	const bool has_content = !is_field || range->form != FORM_MEMBERS;
	const struct element content = has_content ? paged_content(range->type, next) : (struct element){ 0 };
	const struct overflow *overflow = element_overflow(&content), *name = has_name ? next->whole : NULL;
	const uint32_t len = (has_name ? next->element.member.len : 0) + (overflow ? 0 : content.member.len);
	struct workspace *space = part->paged->pages.space;

	if (used(part) > 0 && used(part) + len > PART_LEN)
		return false;
	if (has_name && !name && part->cursor->written == 0)
		workspace_charge(space, reply_write_element(&part->out, &next->element, FORM_MEMBERS, false));
	if (name && !write_bulk(part, name, 0))
		return false;
	if (has_content && !overflow)
		workspace_charge(space,
		    reply_write_element(&part->out, &content, is_field ? FORM_MEMBERS : range->form, range->resp3));
	if (overflow && part->cursor->written == 0 && !is_field && range->form == FORM_PAIRS)
		resp_write_head(&part->out, '*', 2);
	if (overflow && !write_bulk(part, overflow, name ? name->len : 0))
		return false;
	if (overflow && !is_field && range->form != FORM_MEMBERS)
		reply_write_score(&part->out, next->element.score, range->resp3);
	part->cursor->written = 0;
	return space->fault == FAULT_NONE;
}

static bool
write_entry(struct part *part, struct xstream *stream, const struct xstream_entry *entry)
{
	const struct writer before = part->out;

	if (used(part) >= PART_LEN)
		return false;
	if (part->cursor->written == 0)
		workspace_charge(stream->space, reply_write_entry(&part->out, stream, *entry));
	if (part->out.failed && before.at > part->start) { /* it needs a whole part */
		part->out = before;
		return false;
	}
	if (entry->text && !write_overflow(part, entry->text, 0, UINT32_MAX))
		return false;
	part->cursor->written = 0;
	return true;
}

/* Ranks find a place in a stream, so it needs no mark. */
static void
write_entries(struct part *part)
{
	const struct long_range *range = part->range;
	uint32_t *left = &part->cursor->left;
	struct xstream_entry entry;
	struct xstream stream;
	struct tree_place walk;

	xstream_open_paged(&stream, part->paged->pages.space, part->paged);
	xstream_walk(&walk, &stream, range->backwards ? range->ranks.from + *left : range->ranks.to - *left);
	while (*left > 0 && xstream_next(&stream, &walk, range->backwards, &entry) &&
	    write_entry(part, &stream, &entry))
		--*left;
}

static void
write_walked(struct part *part, struct paged_walk *walk)
{
	uint32_t hidden_left = HIDDEN_MAX;
	struct paged_element next;

	for (; part->cursor->left > 0 && paged_pass_hidden(walk, &hidden_left) && take_next(part, walk, &next);
	    part->cursor->left--)
		if (!write_element(part, &next)) {
			paged_next(walk, !part->range->backwards, &next);
			return;
		}
}

static void
write_named(struct part *part)
{
	struct view rest = view_after(part->range->names, part->range->names.len - part->cursor->left), name;
	struct paged_element field;

	for (; used(part) < PART_LEN && hash_next_string(&rest, &name); part->cursor->left = rest.len)
		if (!paged_find(part->paged, name, &field))
			writer_text(&part->out, part->range->resp3 ? "_\r\n" : "$-1\r\n");
		else if (!write_element(part, &field))
			return;
	if (used(part) < PART_LEN && rest.len > 0) /* a malformed name, which would be tried for ever */
		workspace_fail(part->paged->pages.space, FAULT_DAMAGED);
}

/* --- flat values ------------------------------------------------------------------------------ */

/*
 * Writes the next piece of the bytes of `first` and `second`, either of which may be NULL. `last` is the last piece,
 * but for its offset and its share of those bytes. Returns whether it has written that one.
 */
static bool
write_piece(struct part *part, struct piece last, const struct overflow *first, const struct overflow *second)
{
	const uint32_t first_len = first ? first->len : 0, len = first_len + (second ? second->len : 0);
	const uint32_t end = len < STRING_LEN_MAX ? len : STRING_LEN_MAX, offset = part->cursor->written;

	begin_writing(part);
	if (offset < end) {
		piece_write(&part->out, &(struct piece){ .offset = offset });
		write_overflow(part, offset < first_len ? first : second, offset < first_len ? 0 : first_len, end);
		return false;
	}
	last.offset = offset;
	last.is_last = true;
	piece_write(&part->out, &last);
	if (len > end)
		overflow_read(second ? second : first, (second ? second->len : first_len) - (len - end), len - end,
		    &part->out);
	part->cursor->written = 0;
	part->cursor->left--;
	return true;
}

/* Only a backup has pieces, and it hides no fields. Returns false if the next element needs none. */
static bool
write_next_piece(struct part *part, struct paged_walk *walk)
{
	const enum value_type type = part->range->type;
	const bool is_field = type_has(type, TRAIT_VALUES);
	struct piece last = { .is_tail = type == TYPE_SET };
	struct paged_element next;
	struct element content;
	bool has_pieces;

	if (part->range->head.overflows == 0 || !take_next(part, walk, &next))
		return false;
	content = paged_content(type, &next);
	has_pieces = (next.whole || element_overflow(&content)) && paged_element_len(type, &next) > PAGED_ELEMENT_MAX;
	if (has_pieces && is_field)
		last = (struct piece){ .is_tail = next.whole != NULL, .date_ms = field_expiry_of(part->paged, &next),
			.second = next.value.len, .bytes = next.whole ? view_text("") : next.element.member };
	else if (type_has(type, TRAIT_SCORES))
		last.score = next.element.score;
	if (!has_pieces || !write_piece(part, last, element_overflow(&content), is_field ? next.whole : NULL))
		paged_next(walk, true, &next);
	return has_pieces;
}

static struct view
write_flat_entries(struct part *part, uint32_t count)
{
	const uint32_t rank = part->range->ranks.to - part->cursor->left;
	const struct view flat = xstream_flatten(part->paged, rank, &count, PART_LEN);
	struct xstream_entry entry;
	struct xstream stream;
	struct tree_place walk;

	part->cursor->left -= count;
	if (count > 0)
		return flat;
	xstream_open_paged(&stream, part->paged->pages.space, part->paged);
	xstream_walk(&walk, &stream, rank - stream.records.count);
	if (xstream_next(&stream, &walk, false, &entry) && entry.text)
		write_piece(part, (struct piece){ .is_tail = true, .first = entry.id.ms, .second = entry.id.sequence },
		    entry.text, NULL);
	else
		workspace_fail(stream.space, FAULT_DAMAGED);
	return flat;
}

static struct view
write_members(struct part *part, uint32_t count)
{
	const struct long_range *range = part->range;
	struct element_cursor *cursor = part->cursor;
	struct view flat = { 0 };
	struct paged_walk walk;

	if (cursor->has_mark)
		paged_walk_on(&walk, part->paged, &cursor->mark);
	else
		paged_walk(&walk, part->paged, range->backwards ? range->ranks.to : range->ranks.from);
	if (!range->is_flat) {
		write_walked(part, &walk);
	} else if (!write_next_piece(part, &walk)) {
		flat = flatten_walk(&walk, &count, PART_LEN);
		cursor->left -= count;
	}
	if (part->paged->pages.space->fault == FAULT_NONE)
		cursor->mark = tree_mark_of(&walk.place);
	cursor->has_mark = true;
	return flat;
}

struct view
element_part_write(struct paged *paged, const struct long_range *range, struct element_cursor *cursor, uint32_t most)
{
	struct part part = { .paged = paged, .range = range, .cursor = cursor };
	const uint32_t count = most > 0 && most < cursor->left ? most : cursor->left;
	struct view flat = { 0 };

	if (!range->is_flat)
		begin_writing(&part);
	if (range->names.len > 0)
		write_named(&part);
	else if (!type_has(range->type, TRAIT_IDS))
		flat = write_members(&part, count);
	else if (range->is_flat)
		flat = write_flat_entries(&part, count);
	else
		write_entries(&part);
	if (part.out.failed)
		workspace_fail(paged->pages.space, FAULT_DAMAGED);
	return part.start ? view_of(part.start, used(&part)) : flat;
}
