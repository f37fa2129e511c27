/*
 * value_stream.c - reads a stream of the RDB format for value.h.
 *
 * Format: a counted list of nodes, the state, and the groups. A node is a base id of 16 bytes, and a listpack:
 *     live entries, deleted entries, n, n shared names, 0
 *     for each entry: flags, its id as two differences from the base, its fields, the number of these items
 *   The fields are n values with RDB_ENTRY_SAME_NAMES, and otherwise a count and so many names and values.
 *   A group has all its pending entries with their times, and then its consumers, each with the ids that it owns. From
 *   RDB_FORM_STREAM_5 on, the ids without an owner follow.
 */
#include "rdb/value.h"

enum { ID_LEN = 16 };

static struct xid
id_of_bytes(const uint8_t *bytes)
{
	return (struct xid){ load_be64(bytes), load_be64(bytes + 8) };
}

static struct xid
read_id(struct rdb_input *input)
{
	const uint64_t ms = rdb_read_length(input);

	return (struct xid){ ms, rdb_read_length(input) };
}

static int64_t
read_time(struct rdb_input *input)
{
	return (int64_t)load_le64(rdb_read_fixed(input, 8));
}

/* Pays for a part that gives no element. */
static bool
goes_on(struct rdb_input *input, uint64_t work)
{
	if (input->space && !workspace_charge(input->space, work))
		rdb_fail(input, RDB_STOPPED);
	return rdb_is_sound(input);
}

/* --- entries ---------------------------------------------------------------------------------- */

static void
open_node(struct rdb_value *value)
{
	struct rdb_input *input = value->input;
	struct rdb_stream_reader *stream = &value->stream;
	const struct view base = rdb_read_string(input, &value->buffers[0]);

	if (base.len == ID_LEN)
		stream->base = id_of_bytes(base.data);
	else
		rdb_malformed(input, "a stream has a node without an id");
	value->container = rdb_container_open(input, RDB_LISTPACK, rdb_read_string(input, &value->buffers[0]));
	if (input->passed_len > 0)
		return;
	rdb_container_number(input, &value->container);
	rdb_container_number(input, &value->container);
	stream->name_count = (uint64_t)rdb_container_number(input, &value->container);
	stream->names = value->container;
	for (uint64_t i = 0; i < stream->name_count && goes_on(input, 8); i++)
		rdb_container_next(input, &value->container);
	rdb_container_number(input, &value->container);
}

/* Keeps no more than RDB_FIELDS_MAX, but `len` counts all. */
static void
read_fields(struct rdb_value *value, struct rdb_element *element, bool shares_names)
{
	struct rdb_input *input = value->input;
	struct rdb_container names = value->stream.names, *items = &value->container;
	const uint64_t count = shares_names ? value->stream.name_count : (uint64_t)rdb_container_number(input, items);
	const size_t kept = 2 * (count < RDB_FIELDS_MAX ? count : RDB_FIELDS_MAX);
	uint8_t *decimals, spare[RDB_DECIMAL_SIZE];
	struct view *fields;

	if (count == 0 || count > reader_left(&items->items))
		rdb_malformed(input, "an entry of a stream has an impossible number of fields");
	if (!rdb_reserve(input, &value->stream.fields, kept * (sizeof *fields + RDB_DECIMAL_SIZE)))
		return;
	fields = (struct view *)(void *)value->stream.fields.bytes;
	decimals = (uint8_t *)(fields + kept);
	element->fields = fields;
	element->field_count = (uint32_t)(kept / 2);
	element->len = 0;
	for (size_t i = 0; i < 2 * count && goes_on(input, 8); i++) {
		const struct rdb_item item = rdb_container_next(input, shares_names && i % 2 == 0 ? &names : items);
		const struct view text = rdb_item_text(item, i < kept ? decimals + i * RDB_DECIMAL_SIZE : spare);

		element->len += hash_string_size(text);
		if (i < kept)
			fields[i] = text;
	}
}

/* Returns false if the entry was deleted. */
static bool
read_entry(struct rdb_value *value, struct rdb_element *element)
{
	struct rdb_input *input = value->input;
	struct rdb_stream_reader *stream = &value->stream;
	const int64_t flags = rdb_container_number(input, &value->container);

	element->id.ms = stream->base.ms + (uint64_t)rdb_container_number(input, &value->container);
	element->id.sequence = stream->base.sequence + (uint64_t)rdb_container_number(input, &value->container);
	read_fields(value, element, flags & RDB_ENTRY_SAME_NAMES);
	rdb_container_number(input, &value->container);
	if (flags & RDB_ENTRY_DELETED)
		return false;
	if (!xid_is_below(stream->last_id, element->id))
		rdb_malformed(input, "the ids of a stream do not ascend");
	stream->last_id = element->id;
	if (stream->entries++ == 0)
		stream->first_id = element->id;
	return true;
}

static bool
next_entry(struct rdb_value *value, struct rdb_element *element)
{
	element->part = RDB_ENTRY;
	while (goes_on(value->input, 8)) {
		if (rdb_container_has_items(&value->container)) {
			if (read_entry(value, element))
				return true;
			continue;
		}
		if (value->left == 0)
			break;
		value->left--;
		open_node(value);
		if (value->input->passed_len > 0) { /* it stands for one entry that is too long */
			*element = (struct rdb_element){ .part = RDB_ENTRY };
			return true;
		}
	}
	return false;
}

static void
read_state(struct rdb_value *value, struct rdb_element *element)
{
	struct rdb_input *input = value->input;
	struct rdb_stream_state state = { .added = rdb_read_length(input) };

	if (state.added < value->stream.entries)
		rdb_malformed(input, "a stream has more entries than it claims");
	state.last_id = value->stream.last_id = xid_later(read_id(input), value->stream.last_id);
	if (value->form >= RDB_FORM_STREAM_2) {
		read_id(input); /* of the first entry */
		state.max_deleted = read_id(input);
		state.added = rdb_read_length(input);
	}
	*element = (struct rdb_element){ RDB_STATE, .state = state };
	value->stream.groups_left = rdb_read_length(input);
	value->stream.next = RDB_GROUP;
}

/* --- groups ----------------------------------------------------------------------------------- */

static struct xpending *
pending_of(const struct rdb_stream_reader *stream)
{
	return (struct xpending *)(void *)stream->pending.bytes;
}

static void
read_pending_entries(struct rdb_input *input, struct rdb_stream_reader *stream)
{
	const uint64_t count = rdb_read_length(input);

	for (stream->pending_count = 0; stream->pending_count < count && goes_on(input, 16); stream->pending_count++) {
		struct xpending pending = { id_of_bytes(rdb_read_fixed(input, ID_LEN)), 0, 0, 0 };

		pending.delivered_ms = read_time(input);
		pending.deliveries = (int64_t)rdb_read_length(input);
		if (stream->pending_count > 0 &&
		    !xid_is_below(pending_of(stream)[stream->pending_count - 1].id, pending.id))
			rdb_malformed(input, "the pending entries of a stream do not ascend");
		if (rdb_reserve(input, &stream->pending, (stream->pending_count + 1) * sizeof pending))
			pending_of(stream)[stream->pending_count] = pending;
	}
	stream->unowned = count;
}

/* The first form lacks this count. Only the ends of a stream tell it, and they move with the next entry. */
static int64_t
count_entries_up_to(const struct rdb_stream_reader *stream, struct xid id)
{
	if (stream->entries == 0 || xid_equal(id, stream->last_id))
		return (int64_t)stream->entries;
	return xid_is_below(stream->first_id, id) ? XGROUP_UNKNOWN : xid_equal(id, stream->first_id);
}

static void
read_group(struct rdb_value *value, struct rdb_element *element)
{
	struct rdb_input *input = value->input;
	struct xgroup group = { .name = rdb_read_string(input, &value->buffers[0]) };

	group.last_id = read_id(input);
	group.entries_read = value->form >= RDB_FORM_STREAM_2 ? (int64_t)rdb_read_length(input) :
	    count_entries_up_to(&value->stream, group.last_id);
	value->stream.expects_released = value->form >= RDB_FORM_STREAM_5;
	read_pending_entries(input, &value->stream);
	value->stream.consumers_left = rdb_read_length(input);
	*element = (struct rdb_element){ RDB_GROUP, group.name.len, .group = group };
}

static void
read_consumer(struct rdb_value *value, struct rdb_element *element)
{
	struct rdb_input *input = value->input;
	struct xconsumer consumer = { .name = rdb_read_string(input, &value->buffers[0]) };

	consumer.seen_ms = read_time(input);
	consumer.active_ms = value->form >= RDB_FORM_STREAM_3 ? read_time(input) : consumer.seen_ms;
	value->stream.owned_left = rdb_read_length(input);
	*element = (struct rdb_element){ RDB_CONSUMER, consumer.name.len, .consumer = consumer };
}

/* The field `consumer` marks the pending entries that have one. */
static bool
read_owned(struct rdb_input *input, struct rdb_stream_reader *stream, struct rdb_element *element)
{
	const struct xid id = id_of_bytes(rdb_read_fixed(input, ID_LEN));
	struct xpending *all = pending_of(stream);
	uint64_t low = 0, high = stream->pending_count;

	while (low < high) {
		const uint64_t middle = low + (high - low) / 2;

		if (xid_is_below(all[middle].id, id))
			low = middle + 1;
		else
			high = middle;
	}
	if (low == stream->pending_count || !xid_equal(all[low].id, id) || all[low].consumer != 0)
		return rdb_malformed(input, "a consumer has an entry that is not pending, or is another's");
	*element = (struct rdb_element){ RDB_PENDING, .pending = all[low] };
	all[low].consumer = 1;
	stream->unowned--;
	return true;
}

/* Redis keeps these ids for a short time, for options of XADD that a node lacks. */
static void
pass_producers(struct rdb_value *value)
{
	struct rdb_input *input = value->input;

	read_id(input); /* two settings */
	for (uint64_t producers = rdb_read_length(input); producers > 0 && goes_on(input, 16); producers--) {
		rdb_read_string(input, &value->buffers[0]);
		for (uint64_t ids = rdb_read_length(input); ids > 0 && goes_on(input, 16); ids--) {
			rdb_read_string(input, &value->buffers[0]);
			read_id(input);
		}
	}
	read_id(input); /* two counters */
}

static bool
next_of_groups(struct rdb_value *value, struct rdb_element *element)
{
	struct rdb_stream_reader *stream = &value->stream;

	if (stream->owned_left > 0) {
		stream->owned_left--;
		return read_owned(value->input, stream, element);
	}
	if (stream->consumers_left > 0) {
		stream->consumers_left--;
		read_consumer(value, element);
		return true;
	}
	if (stream->expects_released) {
		stream->expects_released = false;
		stream->owned_left = rdb_read_length(value->input);
		*element = (struct rdb_element){ RDB_CONSUMER,
			.consumer = { .name = view_text(""), .active_ms = XCONSUMER_NEVER } };
		if (stream->owned_left > 0)
			return true;
	}
	if (stream->unowned > 0)
		return rdb_malformed(value->input, "a pending entry has no consumer");
	if (stream->groups_left > 0) {
		stream->groups_left--;
		read_group(value, element);
		return true;
	}
	if (value->form >= RDB_FORM_STREAM_4)
		pass_producers(value);
	stream->next = RDB_MEMBER;
	return false;
}

bool
rdb_stream_next(struct rdb_value *value, struct rdb_element *element)
{
	if (value->stream.next != RDB_ENTRY)
		return value->stream.next == RDB_GROUP && next_of_groups(value, element);
	if (!next_entry(value, element))
		read_state(value, element);
	return true;
}
