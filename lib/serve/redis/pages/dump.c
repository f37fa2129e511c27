#include "serve/redis/pages/dump.h"

#include "collection/field_expiry.h"
#include "rdb/crc64.h"

enum { WORK_PER_ELEMENT = 16, HIDDEN_MAX = 1024, OVERFLOW_LEN_MIN = 256 /* in a part, even behind a long name */ };

/* Each function that takes this returns false if the part ends before the phase does. */
struct part {
	struct dump_source *source;
	struct dump_cursor *cursor;
	struct writer out;
	uint8_t *start;
};

void
dump_open(struct dump_source *source, struct workspace *space, enum value_type type, const struct tree_head *head,
    struct view value)
{
	source->space = space;
	source->type = type;
	source->fields = (struct rdb_buffer){ 0 };
	if (type == TYPE_STRING)
		source->string = head ? string_of_head(space, head) : string_of_value(space, value);
	else if (head)
		collection_init_paged(&source->collection, space, type, head);
	else
		collection_init(&source->collection, space, type, value, true);
	if (type == TYPE_STREAM)
		xstream_open(&source->stream, &source->collection);
}

static uint32_t
used(const struct part *part)
{
	return (uint32_t)(part->out.at - part->start);
}

/* Whether `len` more bytes go into this part. Pays for them. */
static bool
admit(struct part *part, uint64_t len)
{
	return (used(part) == 0 || used(part) + len < DUMP_PART_LEN) &&
	    workspace_charge(part->source->space, WORK_PER_ELEMENT + len);
}

static bool
enter(struct part *part, enum dump_phase phase)
{
	part->cursor->phase = phase;
	part->cursor->done = 0;
	return true;
}

static bool
write_head(struct part *part)
{
	const struct dump_source *source = part->source;

	if (source->type == TYPE_STRING) {
		writer_u8(&part->out, RDB_FORM_STRING);
		rdb_write_length(&part->out, source->string.len);
	} else {
		rdb_write_head(&part->out, part->cursor->form,
		    source->type == TYPE_STREAM ? part->cursor->all_nodes : source->collection.count);
	}
	return enter(part, DUMP_ELEMENTS);
}

/* --- strings, hashes, lists and sets ---------------------------------------------------------- */

static ON_WORKER bool
write_bytes(struct part *part)
{
	const struct string *string = &part->source->string;
	const uint32_t left = string->len - part->cursor->done, room = DUMP_PART_LEN - used(part);
	const uint32_t len = left < room ? left : room;

	if (!admit(part, len))
		return false;
	string_read(string, part->cursor->done, len, writer_take(&part->out, len));
	part->cursor->done += len;
	return len == left && enter(part, DUMP_FOOTER);
}

static bool
write_flat_members(struct part *part)
{
	struct collection *collection = &part->source->collection;
	struct dump_cursor *cursor = part->cursor;
	struct collection_iterator all =
	    collection_iterate(collection, (struct ranks){ cursor->done, collection->count }, false);

	for (struct paged_element next = { 0 }; collection_next(&all, &next.element); cursor->done++) {
		if (collection->type == TYPE_HASH)
			hash_index_at(&collection->fields, cursor->done, &next.value);
		if (!admit(part, next.element.member.len + next.value.len))
			return false;
		rdb_write_member(&part->out, cursor->form, &next, 0);
	}
	return enter(part, DUMP_FOOTER);
}

/* Copies as many of `left` bytes from `offset` on as the part has room for. Returns how many. */
static uint32_t
copy_overflow(struct part *part, const struct overflow *overflow, uint32_t offset, uint32_t left)
{
	const uint32_t room =
	    used(part) + OVERFLOW_LEN_MIN < DUMP_PART_LEN ? DUMP_PART_LEN - used(part) : OVERFLOW_LEN_MIN;
	const uint32_t len = left < room ? left : room;

	if (part->cursor->sums && workspace_charge(part->source->space, len))
		overflow_read(overflow, offset, len, &part->out);
	else
		writer_take(&part->out, len);
	return len;
}

/* Writes on within a string that follows `start` bytes of the element's overflow pages. True: it has ended. */
static bool
write_string(struct part *part, const struct element *string, uint32_t start)
{
	const struct overflow *overflow = element_overflow(string);
	const uint32_t at = part->cursor->written - start;

	if (at == 0)
		rdb_write_length(&part->out, string->member.len);
	if (!overflow) {
		writer_bytes(&part->out, string->member.data, at == 0 ? string->member.len : 0);
		return true;
	}
	if (at < overflow->len)
		part->cursor->written += copy_overflow(part, overflow, at, overflow->len - at);
	return part->cursor->written - start >= overflow->len;
}

/* Returns false if the part ends before the element does. */
static bool
write_paged_member(struct part *part, struct paged *paged, const struct paged_element *next)
{
	const bool is_field = type_has(paged->type, TRAIT_VALUES);
	const struct element member = paged_member(next), value = paged_content(TYPE_HASH, next);
	const uint32_t member_len = element_overflow(&member) ? member.member.len : 0; /* in overflow pages */
	uint64_t date_ms;

	if (!admit(part, member.member.len - member_len +
	    (is_field && !element_overflow(&value) ? next->value.len : 0)))
		return false;
	date_ms = paged->pages.head.expiring > 0 ? field_expiry_of(paged, next) : 0;
	if (part->cursor->written == 0)
		rdb_begin_member(&part->out, part->cursor->form, date_ms);
	if (!write_string(part, &member, 0) || (is_field && !write_string(part, &value, member_len)))
		return false;
	part->cursor->written = 0;
	rdb_end_member(&part->out, part->cursor->form, next, date_ms);
	return true;
}

static bool
write_paged_members(struct part *part)
{
	struct paged *paged = part->source->collection.paged;
	struct dump_cursor *cursor = part->cursor;
	uint32_t hidden_left = HIDDEN_MAX;
	struct paged_element next;
	struct paged_walk walk;

	if (cursor->has_mark)
		paged_walk_on(&walk, paged, &cursor->mark);
	else
		paged_walk(&walk, paged, 0);
	for (; cursor->done < paged_count(paged) && paged_pass_hidden(&walk, &hidden_left); cursor->done++) {
		if (!paged_next(&walk, false, &next)) {
			workspace_fail(part->source->space, FAULT_DAMAGED); /* the head has promised it */
			return false;
		}
		if (!write_paged_member(part, paged, &next)) {
			paged_next(&walk, true, &next);
			break;
		}
	}
	if (cursor->done == paged_count(paged))
		return enter(part, DUMP_FOOTER);
	if (part->source->space->fault == FAULT_NONE)
		cursor->mark = tree_mark_of(&walk.place);
	cursor->has_mark = true;
	return false;
}

/* --- streams ---------------------------------------------------------------------------------- */

/* Returns NULL after a fault. */
static const struct view *
list_fields(struct dump_source *source, struct xstream_entry entry, uint64_t *len)
{
	const size_t count = 2 * (size_t)entry.count;
	struct view *fields;

	if (count == 0 || count > 2 * (size_t)entry.rest.len)
		workspace_fail(source->space, FAULT_DAMAGED);
	if (source->space->fault != FAULT_NONE ||
	    !rdb_reserve(&(struct rdb_input){ .space = source->space }, &source->fields, count * sizeof *fields))
		return NULL;
	fields = (struct view *)(void *)source->fields.bytes;
	*len = 0;
	for (size_t i = 0; i < count && xstream_next_field(&source->stream, &entry, &fields[i], &fields[i + 1]); i += 2)
		*len += hash_string_size(fields[i]) + hash_string_size(fields[i + 1]);
	return source->space->fault == FAULT_NONE ? fields : NULL;
}

static uint32_t
measure_texts(const struct xstream_entry *entry, bool pads)
{
	uint32_t size = 0;

	for (uint32_t at = 0; at < entry->text->len && entry->text->pages->space->fault == FAULT_NONE;) {
		const uint32_t len = xstream_next_len(entry->text, &at);

		size += rdb_text_size(len, pads);
		at += len + 2;
	}
	return size;
}

/* Such an entry has a node to itself. */
static bool
write_large_entry(struct part *part, const struct xstream_entry *entry)
{
	struct dump_cursor *cursor = part->cursor;

	for (uint32_t len; cursor->written < entry->text->len; cursor->written += len) {
		if (!admit(part, 0))
			return false;
		if (cursor->written == 0) {
			rdb_begin_lone_entry(&part->out, entry->id, entry->count, measure_texts(entry, cursor->pads));
			cursor->nodes++;
		}
		if (cursor->text_left == 0) {
			cursor->text_left = cursor->text_len = xstream_next_len(entry->text, &cursor->written);
			rdb_begin_text(&part->out, cursor->text_len);
		}
		len = copy_overflow(part, entry->text, cursor->written, cursor->text_left);
		cursor->text_left -= len;
		if (cursor->text_left == 0) {
			rdb_end_text(&part->out, cursor->text_len, cursor->pads);
			len += 2; /* its line end */
		}
	}
	cursor->written = 0;
	rdb_end_lone_entry(&part->out, entry->count);
	return true;
}

static bool
write_entries(struct part *part)
{
	struct xstream *stream = &part->source->stream;
	struct dump_cursor *cursor = part->cursor;
	struct rdb_node node = { 0 };
	struct xstream_entry entry;
	struct tree_place walk;

	xstream_walk(&walk, stream, cursor->done);
	for (; cursor->done < xstream_count(stream) && xstream_next(stream, &walk, false, &entry); cursor->done++) {
		const struct view *fields;
		uint64_t len;

		if (entry.text) {
			rdb_end_node(&part->out, &node);
			if (!write_large_entry(part, &entry))
				break;
			continue;
		}
		fields = list_fields(part->source, entry, &len);
		if (!fields || !admit(part, len))
			break;
		if (rdb_node_is_full(&node, &part->out, len)) {
			rdb_end_node(&part->out, &node);
			cursor->nodes++;
		}
		rdb_write_entry(&part->out, &node, entry.id, fields, entry.count, cursor->pads);
	}
	rdb_end_node(&part->out, &node);
	return cursor->done == xstream_count(stream) && enter(part, DUMP_STATE);
}

static bool
write_state(struct part *part)
{
	struct xstream *stream = &part->source->stream;
	const struct rdb_stream_state state = { xstream_last_id(stream), stream->max_deleted, xstream_added(stream) };
	struct xlist groups;

	rdb_write_state(&part->out, &state, xstream_count(stream), xstream_first_id(stream),
	    xlist_groups(&groups, stream));
	return enter(part, DUMP_GROUP);
}

/* Writes the pending entries of a group, or the ids of a consumer's. */
static bool
write_pending(struct part *part, const struct xgroup *group, const struct xconsumer *consumer)
{
	struct xstream *stream = &part->source->stream;
	struct xpending pending;
	struct xlist list;

	xlist_pending(&list, stream, group, consumer, XID_MIN, XID_MAX);
	xlist_skip(&list, part->cursor->done);
	for (; xlist_next_pending(&list, &pending); part->cursor->done++) {
		if (!admit(part, sizeof pending))
			return false;
		if (consumer)
			rdb_write_id(&part->out, pending.id);
		else
			rdb_write_pending(&part->out, &pending);
	}
	if (!consumer)
		rdb_write_length(&part->out, xlist_consumers(&list, stream, group));
	part->cursor->consumer = consumer ? part->cursor->consumer + 1 : 0;
	return enter(part, DUMP_CONSUMER);
}

static bool
write_of_consumer(struct part *part, const struct xgroup *group)
{
	struct xstream *stream = &part->source->stream;
	struct xconsumer consumer;
	struct xlist list;

	xlist_consumers(&list, stream, group);
	xlist_skip(&list, part->cursor->consumer);
	if (!xlist_next_consumer(&list, &consumer)) {
		part->cursor->group++;
		return enter(part, DUMP_GROUP);
	}
	if (part->cursor->phase == DUMP_OWNED)
		return write_pending(part, group, &consumer);
	if (!admit(part, consumer.name.len))
		return false;
	rdb_write_consumer(&part->out, part->cursor->form, &consumer,
	    xlist_pending(&list, stream, group, &consumer, XID_MIN, XID_MAX));
	return enter(part, DUMP_OWNED);
}

static bool
write_of_group(struct part *part)
{
	struct xstream *stream = &part->source->stream;
	struct xgroup group;
	struct xlist list;

	xlist_groups(&list, stream);
	xlist_skip(&list, part->cursor->group);
	if (!xlist_next_group(&list, &group))
		return enter(part, DUMP_FOOTER);
	if (part->cursor->phase == DUMP_PENDING)
		return write_pending(part, &group, NULL);
	if (part->cursor->phase != DUMP_GROUP)
		return write_of_consumer(part, &group);
	if (!admit(part, group.name.len))
		return false;
	rdb_write_group(&part->out, &group, xlist_pending(&list, stream, &group, NULL, XID_MIN, XID_MAX));
	return enter(part, DUMP_PENDING);
}

/* --- parts ------------------------------------------------------------------------------------ */

static ON_WORKER bool
write_phase(struct part *part)
{
	const struct dump_source *source = part->source;

	if (part->cursor->phase == DUMP_HEAD)
		return write_head(part);
	if (part->cursor->phase != DUMP_ELEMENTS)
		return part->cursor->phase == DUMP_STATE ? write_state(part) : write_of_group(part);
	if (source->type == TYPE_STRING)
		return write_bytes(part);
	if (source->type == TYPE_STREAM)
		return write_entries(part);
	return source->collection.paged ? write_paged_members(part) : write_flat_members(part);
}

uint32_t
dump_write_part(struct dump_source *source, struct dump_cursor *cursor, uint8_t *room)
{
	struct part part = { source, cursor, writer_of(room, DUMP_ROOM), room };

	CHECK(cursor->phase != DUMP_ENDED);
	while (cursor->phase != DUMP_FOOTER && source->space->fault == FAULT_NONE && write_phase(&part))
		;
	if (cursor->sums)
		cursor->crc = rdb_crc64(cursor->crc, room, used(&part));
	if (cursor->phase == DUMP_FOOTER) {
		rdb_write_footer(&part.out, part.out.at, cursor->crc, rdb_version_of(cursor->form));
		cursor->phase = DUMP_ENDED;
	}
	if (part.out.failed) /* only a forged element is so long */
		workspace_fail(source->space, FAULT_DAMAGED);
	return used(&part);
}
