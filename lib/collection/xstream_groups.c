#include "collection/xstream_groups.h"

#include "base/check.h"
#include "collection/xstream_trees.h"

enum { SECTION_OF_GROUPS = 1, GROUP_LEN = 32, CONSUMER_LEN = 24, PENDING_LEN = 24 };

static uint64_t
names_of(uint64_t number)
{
	return 2 * number;
}

static uint64_t
ids_of(uint64_t number)
{
	return 2 * number + 1;
}

/* --- records ---------------------------------------------------------------------------------- */

static bool
seek(struct xstream *stream, uint64_t section, struct view rest, struct tree_place *place)
{
	uint8_t room[SECTION_LEN];
	const struct entry_key key = xstream_record_key(room, section, rest);

	workspace_charge(stream->space, WORK_PER_SEARCH + rest.len / 4);
	return tree_seek(place, &stream->records, &key) && stream->space->fault == FAULT_NONE;
}

/* Writes at a place that seek() has found. A record keeps its length. */
static void
put_at(struct tree_place *place, bool is_there, uint64_t section, struct view rest, struct view value)
{
	uint8_t room[SECTION_LEN];
	const struct entry_key key = xstream_record_key(room, section, rest);

	if (!is_there)
		xstream_insert(place, &key, value);
	else if (tree_entry(place).value.len == value.len)
		tree_replace(place, &key, value);
	else
		workspace_fail(place->tree->pages->space, FAULT_DAMAGED);
}

static void
put(struct xstream *stream, uint64_t section, struct view rest, struct view value)
{
	struct tree_place place;

	CHECK(stream->has_changed || stream->space->fault != FAULT_NONE);
	put_at(&place, seek(stream, section, rest, &place), section, rest, value);
}

static void
remove_record(struct xstream *stream, uint64_t section, struct view rest)
{
	struct tree_place place;

	if (seek(stream, section, rest, &place))
		xstream_remove_run(&place, 1);
	else
		xstream_is_damaged(stream);
}

static uint32_t
rank_of(struct xstream *stream, uint64_t section, struct view rest, bool is_behind)
{
	uint8_t room[SECTION_LEN];
	const struct entry_key key = xstream_record_key(room, section, rest);
	bool is_there;
	const uint32_t rank = xstream_rank_of_key(&stream->records, &key, &is_there);

	return rank + (is_there && is_behind && rank < stream->records.count);
}

/* Removes both sections of a group or a consumer. */
static void
remove_sections(struct xstream *stream, uint64_t number)
{
	const uint32_t from = rank_of(stream, names_of(number), view_text(""), false);
	const uint32_t to = rank_of(stream, names_of(number + 1), view_text(""), false);

	if (from == 0 || to < from) /* the state has rank 0 */
		xstream_is_damaged(stream);
	xstream_remove_range(&stream->records, from, to - from);
}

static bool
is_number(const struct xstream *stream, uint64_t number)
{
	return (number > 0 && number <= stream->last_number && number < 1ull << 62) || xstream_is_damaged(stream);
}

static bool
has_form(const struct xstream *stream, struct entry record, uint32_t len)
{
	return record.key.len >= SECTION_LEN && record.value.len == len ?
	    is_number(stream, load_le64(record.value.data)) : xstream_is_damaged(stream);
}

static bool
read_group(const struct xstream *stream, struct entry record, struct xgroup *group)
{
	if (!has_form(stream, record, GROUP_LEN))
		return false;
	*group = (struct xgroup){ view_after(record.key, SECTION_LEN), load_le64(record.value.data),
		xid_load(record.value.data + 8), (int64_t)load_le64(record.value.data + 24) };
	return true;
}

static bool
read_consumer(const struct xstream *stream, struct entry record, struct xconsumer *consumer)
{
	if (!has_form(stream, record, CONSUMER_LEN))
		return false;
	*consumer = (struct xconsumer){ view_after(record.key, SECTION_LEN), load_le64(record.value.data),
		(int64_t)load_le64(record.value.data + 8), (int64_t)load_le64(record.value.data + 16) };
	return true;
}

static bool
read_id(const struct xstream *stream, struct entry record, struct xid *id)
{
	return (record.key.len > SECTION_LEN && xid_read_key(view_after(record.key, SECTION_LEN), id)) ||
	    xstream_is_damaged(stream);
}

static bool
read_pending(const struct xstream *stream, struct entry record, struct xpending *pending)
{
	if (!has_form(stream, record, PENDING_LEN) || !read_id(stream, record, &pending->id))
		return false;
	pending->consumer = load_le64(record.value.data);
	pending->delivered_ms = (int64_t)load_le64(record.value.data + 8);
	pending->deliveries = (int64_t)load_le64(record.value.data + 16);
	return true;
}

/* --- groups and consumers --------------------------------------------------------------------- */

bool
xgroup_find(struct xstream *stream, struct view name, struct xgroup *group)
{
	struct tree_place place;
	bool is_there;

	*group = (struct xgroup){ 0 };
	is_there = seek(stream, SECTION_OF_GROUPS, name, &place) && read_group(stream, tree_entry(&place), group);
	group->name = name;
	return is_there;
}

bool
xconsumer_find(struct xstream *stream, const struct xgroup *group, struct view name, struct xconsumer *consumer)
{
	struct tree_place place;
	bool is_there;

	*consumer = (struct xconsumer){ .active_ms = XCONSUMER_NEVER };
	is_there = seek(stream, names_of(group->number), name, &place) &&
	    read_consumer(stream, tree_entry(&place), consumer);
	consumer->name = name;
	return is_there;
}

static uint64_t
take_number(struct xstream *stream)
{
	stream->last_number++;
	is_number(stream, stream->last_number);
	return stream->last_number;
}

void
xgroup_put(struct xstream *stream, struct xgroup *group)
{
	uint8_t value[GROUP_LEN];

	if (group->number == 0)
		group->number = take_number(stream);
	store_le64(value, group->number);
	xid_store(value + 8, group->last_id);
	store_le64(value + 24, (uint64_t)group->entries_read);
	put(stream, SECTION_OF_GROUPS, group->name, view_of(value, sizeof value));
}

void
xconsumer_put(struct xstream *stream, const struct xgroup *group, struct xconsumer *consumer)
{
	uint8_t value[CONSUMER_LEN];

	if (consumer->number == 0) {
		consumer->number = take_number(stream);
		put(stream, names_of(consumer->number), consumer->name, view_of(NULL, 0));
	}
	store_le64(value, consumer->number);
	store_le64(value + 8, (uint64_t)consumer->seen_ms);
	store_le64(value + 16, (uint64_t)consumer->active_ms);
	put(stream, names_of(group->number), consumer->name, view_of(value, sizeof value));
}

void
xgroup_remove(struct xstream *stream, const struct xgroup *group)
{
	struct xlist list;
	struct xconsumer consumer;
	const uint32_t count = xlist_consumers(&list, stream, group);
	uint64_t *numbers = workspace_take(stream->space, count, sizeof *numbers);

	for (uint32_t i = 0; numbers && xlist_next_consumer(&list, &consumer); i++)
		numbers[i] = consumer.number;
	for (uint32_t i = 0; i < count && stream->space->fault == FAULT_NONE; i++)
		remove_sections(stream, numbers[i]);
	remove_sections(stream, group->number);
	remove_record(stream, SECTION_OF_GROUPS, group->name);
}

uint32_t
xconsumer_remove(struct xstream *stream, const struct xgroup *group, const struct xconsumer *consumer)
{
	struct xlist list;
	const uint32_t count = xlist_pending(&list, stream, group, consumer, XID_MIN, XID_MAX);
	struct xid *ids = workspace_take(stream->space, count, sizeof *ids);
	uint8_t room[XID_KEY_MAX];
	struct entry record;

	for (uint32_t i = 0; i < count && xstream_pass(&list.place, false, &record); i++)
		read_id(stream, record, &ids[i]);
	for (uint32_t i = 0; i < count && stream->space->fault == FAULT_NONE; i++)
		remove_record(stream, ids_of(group->number), xid_write_key(room, ids[i]));
	remove_sections(stream, consumer->number);
	remove_record(stream, names_of(group->number), consumer->name);
	return count;
}

struct view
xconsumer_name(struct xstream *stream, uint64_t number)
{
	struct tree_place place;
	struct entry record;

	seek(stream, names_of(number), view_text(""), &place);
	if (xstream_pass(&place, false, &record) && record.key.len >= SECTION_LEN &&
	    load_be64(record.key.data) == names_of(number))
		return view_after(record.key, SECTION_LEN);
	xstream_is_damaged(stream);
	return view_text("");
}

/* --- pending entries -------------------------------------------------------------------------- */

static bool
seek_pending(struct xstream *stream, uint64_t group, struct view id, struct tree_place *place, struct xpending *pending)
{
	return seek(stream, ids_of(group), id, place) && read_pending(stream, tree_entry(place), pending);
}

bool
xpending_find(struct xstream *stream, const struct xgroup *group, struct xid id, struct xpending *pending)
{
	uint8_t room[XID_KEY_MAX];
	struct tree_place place;

	return seek_pending(stream, group->number, xid_write_key(room, id), &place, pending);
}

void
xpending_put(struct xstream *stream, const struct xgroup *group, const struct xpending *pending)
{
	uint8_t room[XID_KEY_MAX], value[PENDING_LEN];
	const struct view id = xid_write_key(room, pending->id);
	struct xpending old = { 0 };
	struct tree_place place;
	const bool is_there = seek_pending(stream, group->number, id, &place, &old);

	store_le64(value, pending->consumer);
	store_le64(value + 8, (uint64_t)pending->delivered_ms);
	store_le64(value + 16, (uint64_t)pending->deliveries);
	put_at(&place, is_there, ids_of(group->number), id, view_of(value, sizeof value));
	if (old.consumer == pending->consumer)
		return;
	if (is_there)
		remove_record(stream, ids_of(old.consumer), id);
	put(stream, ids_of(pending->consumer), id, view_of(NULL, 0));
}

bool
xpending_remove(struct xstream *stream, const struct xgroup *group, struct xid id)
{
	uint8_t room[XID_KEY_MAX];
	const struct view key = xid_write_key(room, id);
	const bool has_pages = stream->paged != NULL;
	struct tree_place place;
	struct xpending old;

	if (!seek_pending(stream, group->number, key, &place, &old))
		return false;
	xstream_begin_change(stream);
	if (has_pages)
		xstream_remove_run(&place, 1);
	else
		remove_record(stream, ids_of(group->number), key);
	remove_record(stream, ids_of(old.consumer), key);
	return true;
}

/* --- lists ------------------------------------------------------------------------------------ */

static uint32_t
begin_list(struct xlist *list, struct xstream *stream, uint64_t section, struct view from, uint32_t end)
{
	uint32_t rank;

	seek(stream, section, from, &list->place);
	rank = tree_rank(&list->place);
	list->stream = stream;
	list->group = 0;
	return list->left = end > rank && stream->space->fault == FAULT_NONE ? end - rank : 0;
}

static uint32_t
list_section(struct xlist *list, struct xstream *stream, uint64_t section)
{
	return begin_list(list, stream, section, view_text(""), rank_of(stream, section + 1, view_text(""), false));
}

uint32_t
xlist_groups(struct xlist *list, struct xstream *stream)
{
	return list_section(list, stream, SECTION_OF_GROUPS);
}

uint32_t
xlist_consumers(struct xlist *list, struct xstream *stream, const struct xgroup *group)
{
	return list_section(list, stream, names_of(group->number));
}

uint32_t
xlist_pending(struct xlist *list, struct xstream *stream, const struct xgroup *group, const struct xconsumer *consumer,
    struct xid from, struct xid to)
{
	const uint64_t section = ids_of(consumer ? consumer->number : group->number);
	uint8_t first[XID_KEY_MAX], last[XID_KEY_MAX];

	begin_list(list, stream, section, xid_write_key(first, from),
	    rank_of(stream, section, xid_write_key(last, to), true));
	list->group = consumer ? group->number : 0;
	return list->left;
}

void
xlist_skip(struct xlist *list, uint32_t count)
{
	const uint32_t rank = tree_rank(&list->place);

	if (count >= list->left) {
		list->left = 0;
	} else if (count > 0 && rank + list->left <= list->stream->records.count) {
		tree_seek_rank(&list->place, &list->stream->records, rank + count);
		list->left -= count;
	}
}

static bool
next_record(struct xlist *list, struct entry *record)
{
	if (list->left == 0)
		return false;
	list->left--;
	return xstream_pass(&list->place, false, record);
}

bool
xlist_next_group(struct xlist *list, struct xgroup *group)
{
	struct entry record;

	return next_record(list, &record) && read_group(list->stream, record, group);
}

bool
xlist_next_consumer(struct xlist *list, struct xconsumer *consumer)
{
	struct entry record;

	return next_record(list, &record) && read_consumer(list->stream, record, consumer);
}

bool
xlist_next_pending(struct xlist *list, struct xpending *pending)
{
	struct entry record;
	struct xid id;

	if (!next_record(list, &record))
		return false;
	if (list->group == 0)
		return read_pending(list->stream, record, pending);
	return read_id(list->stream, record, &id) &&
	    (xpending_find(list->stream, &(struct xgroup){ .number = list->group }, id, pending) ||
	    xstream_is_damaged(list->stream));
}
