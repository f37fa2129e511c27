#include "serve/redis/pages/element_parts.h"

#include "collection/field_expiry.h"
#include "collection/flatten.h"
#include "collection/piece.h"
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

/* Returns whether all bytes have been written now. */
static bool
write_overflow(struct part *part, const struct overflow *overflow)
{
	const uint32_t room = used(part) + OVERFLOW_LEN_MIN < PART_LEN ? PART_LEN - used(part) : OVERFLOW_LEN_MIN;
	const uint32_t left = overflow->len - part->cursor->written, len = left < room ? left : room;

	overflow_read(overflow, part->cursor->written, len, &part->out);
	part->cursor->written += len;
	return len == left;
}

/* --- RESP ------------------------------------------------------------------------------------- */

/* Returns false if the part ends before the element does. */
static bool
write_element(struct part *part, const struct paged_element *next)
{
	const struct long_range *range = part->range;
	const bool is_field = type_has(range->type, TRAIT_VALUES), has_name = is_field && range->form != FORM_VALUES;
	const struct element content = is_field && range->form == FORM_MEMBERS ? (struct element){ 0 } :
	    paged_open_content(part->paged, next);
	const struct overflow *overflow = element_overflow(&content);
	const uint32_t len = (has_name ? next->element.member.len : 0) + (overflow ? 0 : content.member.len);
	struct workspace *space = part->paged->pages.space;

	if (used(part) > 0 && used(part) + len > PART_LEN)
		return false;
	if (has_name && part->cursor->written == 0)
		workspace_charge(space, reply_write_element(&part->out, &next->element, FORM_MEMBERS, false));
	if (is_field && range->form == FORM_MEMBERS)
		return true;
	if (!overflow)
		return workspace_charge(space,
		    reply_write_element(&part->out, &content, is_field ? FORM_MEMBERS : range->form, range->resp3));
	if (part->cursor->written == 0 && !is_field && range->form == FORM_PAIRS)
		resp_write_head(&part->out, '*', 2);
	if (part->cursor->written == 0)
		resp_write_head(&part->out, '$', overflow->len);
	if (!write_overflow(part, overflow))
		return false;
	part->cursor->written = 0;
	writer_text(&part->out, "\r\n");
	if (!is_field && range->form != FORM_MEMBERS)
		reply_write_score(&part->out, next->element.score, range->resp3);
	return true;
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
}

/* --- flat values ------------------------------------------------------------------------------ */

/* Returns whether that was the element's last piece. */
static bool
write_piece(struct part *part, const struct paged_element *next, const struct overflow *overflow)
{
	struct piece piece = { .offset = part->cursor->written, .is_last = part->cursor->written == overflow->len };

	if (piece.is_last && type_has(part->range->type, TRAIT_VALUES)) {
		piece.bytes = next->element.member;
		piece.date_ms = field_expiry_of(part->paged, piece.bytes);
	} else if (piece.is_last && type_has(part->range->type, TRAIT_SCORES)) {
		piece.score = next->element.score;
	}
	piece_write(&part->out, &piece);
	if (piece.is_last)
		part->cursor->written = 0;
	else
		write_overflow(part, overflow);
	return piece.is_last;
}

/* Only a backup has pieces, and it hides no fields. Returns false if the next element needs none. */
static bool
write_next_piece(struct part *part, struct paged_walk *walk)
{
	const enum value_type type = part->range->type;
	struct paged_element next;
	struct element content;
	bool has_pieces;

	if (part->range->head.overflows == 0 || !take_next(part, walk, &next))
		return false;
	content = paged_open_content(part->paged, &next);
	has_pieces = element_overflow(&content) && paged_element_len(type, &next) > PAGED_ELEMENT_MAX;
	if (has_pieces)
		begin_writing(part);
	if (has_pieces && write_piece(part, &next, content.overflow))
		part->cursor->left--;
	else
		paged_next(walk, true, &next);
	return has_pieces;
}

struct view
element_part_write(struct paged *paged, const struct long_range *range, struct element_cursor *cursor, uint32_t most)
{
	struct part part = { .paged = paged, .range = range, .cursor = cursor };
	uint32_t count = most > 0 && most < cursor->left ? most : cursor->left;
	struct workspace *space = paged->pages.space;
	struct view flat = { 0 };
	struct paged_walk walk;

	if (!range->is_flat)
		begin_writing(&part);
	if (range->names.len > 0) {
		write_named(&part);
	} else {
		if (cursor->has_mark)
			paged_walk_on(&walk, paged, &cursor->mark);
		else
			paged_walk(&walk, paged, range->backwards ? range->ranks.to : range->ranks.from);
		if (!range->is_flat) {
			write_walked(&part, &walk);
		} else if (!write_next_piece(&part, &walk)) {
			flat = flatten_walk(&walk, &count, PART_LEN);
			cursor->left -= count;
		}
		if (space->fault == FAULT_NONE)
			cursor->mark = tree_mark_of(&walk.place);
		cursor->has_mark = true;
	}
	if (part.out.failed)
		workspace_fail(space, FAULT_DAMAGED);
	return part.start ? view_of(part.start, used(&part)) : flat;
}
