/*
 * restore.c - RESTORE, which stores a payload of DUMP (rdb/format.h), and SLIPRING.LOAD, which adds one to a key.
 *
 * A collection of any size is a RESTORE and then several SLIPRING.LOAD, each of which may be repeated.
 */
#include "rdb/crc64.h"
#include "rdb/value.h"
#include "serve/redis/pages/string.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/types/hash_expiry.h"
#include "serve/redis/types/stream.h"

enum {
	CRC_STRIDE = 64 << 10,
	/* So many changes are noted, and then fill pages in one go. Notes of all would take too much memory. */
	NOTES_MAX = 1 << 16,
};

static const char bad_payload[] = "-ERR DUMP payload version or checksum are wrong";
static const char bad_format[] = "-ERR Bad data format";

struct loading {
	struct call *call;
	struct view payload;
	struct rdb_input input;
	struct rdb_value value;
	uint64_t repeated; /* elements at the start that a list has already */
	bool has_elements;
};

/* --- the payload ------------------------------------------------------------------------------ */

static bool
has_right_crc(struct call *call, struct view payload)
{
	const uint32_t end = payload.len - RDB_CRC_LEN;
	uint64_t crc = 0;

	for (uint32_t at = 0, len; at < end; at += len) {
		len = end - at < CRC_STRIDE ? end - at : CRC_STRIDE;
		if (!workspace_charge(&call->space, len))
			return false;
		crc = rdb_crc64(crc, payload.data + at, len);
	}
	return crc == load_le64(payload.data + end);
}

/* Returns false after a failure. */
static bool
open_payload(struct loading *loading, struct call *call, struct view payload)
{
	const uint32_t version = payload.len >= RDB_FOOTER_LEN ?
	    load_le16(payload.data + payload.len - RDB_FOOTER_LEN) : 0;

	*loading = (struct loading){ call, payload, .input = { .space = &call->space } };
	if (version < RDB_VERSION_FIRST || !has_right_crc(call, payload))
		call_fail(call, bad_payload);
	if (call_has_failed(call))
		return false;
	loading->input.at = payload.data;
	loading->input.end = payload.data + payload.len - RDB_FOOTER_LEN;
	if (!rdb_value_open(&loading->value, &loading->input, *rdb_read_fixed(&loading->input, 1), version))
		call_fail(call, bad_format);
	else if (loading->value.form == RDB_FORM_ARRAY)
		call_fail(call, "-ERR Bad data format: the value is an array, and a node lacks that type");
	else if (loading->value.type == TYPE_ANY)
		call_fail_naming(call, "-ERR Bad data format: the value has a module's type, %, and a node has no "
		    "modules", view_text(loading->value.module), view_text(""));
	return !call_has_failed(call);
}

static bool
next_element(struct loading *loading, struct rdb_element *element)
{
	const bool is_string = loading->value.type == TYPE_STRING;

	if (!rdb_value_next(&loading->value, element)) {
		if (!rdb_is_sound(&loading->input))
			call_fail(loading->call, bad_format);
		return false;
	}
	if (!rdb_element_fits(&loading->value, element))
		call_refuse(loading->call, is_string ? RESP_REPLY_TOO_LARGE : RESP_REPLY_COLLECTION_TOO_LARGE);
	loading->has_elements = true;
	return !call_has_failed(loading->call);
}

/* A collection borrows the bytes of noted changes, but the reader uses its buffers again. */
static struct view
keep(struct loading *loading, struct view bytes)
{
	const struct view payload = loading->payload;
	uint8_t *copy;

	if (bytes.len == 0 || (uintptr_t)bytes.data - (uintptr_t)payload.data < payload.len)
		return bytes;
	if (bytes.len > PAGED_ELEMENT_MAX) { /* a copy would double the step's memory */
		rdb_value_renew_buffers(&loading->value);
		return bytes;
	}
	copy = workspace_take(&loading->call->space, bytes.len, 1);
	return copy ? view_of(memcpy(copy, bytes.data, bytes.len), bytes.len) : view_text("");
}

/* --- hashes, lists and sets ------------------------------------------------------------------- */

static void
note_element(struct loading *loading, struct collection *collection, const struct paged_element *field)
{
	const struct view member = keep(loading, field->element.member);

	if (collection->type == TYPE_HASH)
		collection_put_field(collection, member, keep(loading, field->value));
	else if (collection->type == TYPE_LIST)
		collection_insert(collection, collection->applied_count, member);
	else
		collection_put(collection, member, field->element.score);
}

static ON_WORKER void
load_members(struct loading *loading, struct collection *collection)
{
	struct call *call = loading->call;
	struct rdb_element element;

	for (uint64_t count = 0; next_element(loading, &element); count++) {
		if (count < loading->repeated ||
		    (element.date_ms != 0 && element.date_ms <= call->space.source->date_ms))
			continue;
		if (collection->edit_count == NOTES_MAX)
			collection_apply(collection);
		if (collection->paged && collection->edit_count == 0 &&
		    !paged_overflows(call->space.source, collection->type, &element.field))
			collection_put_in_pages(collection, &element.field);
		else
			note_element(loading, collection, &element.field);
		if (loading->value.has_dates)
			hash_set_date(call, collection, element.field.element.member, element.date_ms);
	}
}

/* --- streams ---------------------------------------------------------------------------------- */

static void
load_state(struct xstream *stream, const struct rdb_stream_state *state)
{
	stream->last_id = state->last_id;
	stream->max_deleted = state->max_deleted;
	stream->removed = state->added > xstream_count(stream) ? state->added - xstream_count(stream) : 0;
}

static ON_WORKER void
load_stream(struct loading *loading, struct stream_key *key)
{
	struct xstream *stream = &key->stream;
	struct xconsumer consumer = { 0 };
	struct xgroup group = { 0 };
	struct rdb_element element;
	struct xid top;

	xstream_open(stream, key->collection);
	xstream_begin_change(stream);
	top = xstream_top_id(stream);
	while (next_element(loading, &element)) {
		if (element.part == RDB_ENTRY && xid_is_below(top, element.id)) {
			xstream_add(stream, element.id, element.fields, element.field_count, view_text(""));
		} else if (element.part == RDB_STATE) {
			load_state(stream, &element.state);
		} else if (element.part == RDB_GROUP) {
			xgroup_find(stream, element.group.name, &group);
			element.group.number = group.number;
			group = element.group;
			xgroup_put(stream, &group);
		} else if (element.part == RDB_CONSUMER) {
			xconsumer_find(stream, &group, element.consumer.name, &consumer);
			element.consumer.number = consumer.number;
			consumer = element.consumer;
			xconsumer_put(stream, &group, &consumer);
		} else if (element.part == RDB_PENDING) {
			element.pending.consumer = consumer.number;
			xpending_put(stream, &group, &element.pending);
		}
	}
	stream_store_and_wake(loading->call, key);
}

static ON_WORKER void
load_collection(struct loading *loading, struct collection *collection)
{
	struct call *call = loading->call;

	if (call_has_failed(call))
		return;
	if (loading->value.type == TYPE_STREAM)
		load_stream(loading, &(struct stream_key){ .collection = collection, .opened = call->last_opened });
	else
		load_members(loading, collection);
	if (!loading->has_elements)
		call_fail(call, bad_format);
}

/* --- RESTORE ---------------------------------------------------------------------------------- */

static ON_WORKER void
store_string(struct loading *loading, uint64_t expiry_ms, uint32_t flags)
{
	struct call *call = loading->call;
	struct string string = string_of_value(&call->space, view_of(NULL, 0));
	struct rdb_element element;
	struct view bytes;

	if (!next_element(loading, &element))
		return;
	bytes = element.field.element.member;
	if (bytes.len <= VALUE_LEN_MAX) {
		call_write(call, 1, (struct request){ .op = OP_SET, .value = bytes, .expiry_ms = expiry_ms });
		return;
	}
	call_prepare_string(call, 1, &string, bytes.len, bytes.len);
	string_write(&string, 0, bytes);
	tree_set_string_flags(&string.head, flags);
	call_write_string(call, call->database, 1, &string, (struct request){ .op = OP_SET, .expiry_ms = expiry_ms });
}

struct restore_options {
	bool replaces, is_date;
	uint32_t string_flags; /* for a large string that RENAME moves to another worker */
};

/* IDLETIME and FREQ are checked, and have no effect: eviction begins to watch a key when it is stored. */
static struct restore_options
parse_options(struct call *call)
{
	struct restore_options options = { 0 };
	bool has_idle = false, has_frequency = false;

	for (uint32_t i = 4; i < call->count && !call_has_failed(call); i++) {
		const bool has_number = i + 1 < call->count;

		if (call_is(call, i, "replace")) {
			options.replaces = true;
		} else if (call_is(call, i, "absttl")) {
			options.is_date = true;
		} else if (call_is(call, i, "idletime") && has_number && !has_frequency) {
			has_idle = true;
			if (call_integer(call, ++i) < 0)
				call_fail(call, "-ERR Invalid IDLETIME value, must be >= 0");
		} else if (call_is(call, i, "freq") && has_number && !has_idle) {
			has_frequency = true;
			if ((uint64_t)call_integer(call, ++i) > UINT8_MAX)
				call_fail(call, "-ERR Invalid FREQ value, must be >= 0 and <= 255");
		} else if (call_is(call, i, "slipring.flags") && has_number) {
			options.string_flags = call_string_flags(call, ++i);
		} else {
			call_refuse(call, RESP_REPLY_SYNTAX);
		}
	}
	return options;
}

/* As an item has it. 1 stands for any time that has passed. */
static uint64_t
parse_expiry(struct call *call, bool is_date)
{
	const struct now *now = call->attempt->now;
	const int64_t ms = call_integer(call, 2), today = (int64_t)now->wall_ms;
	int64_t at;

	if (ms < 0)
		call_fail(call, "-ERR Invalid TTL value, must be >= 0");
	if (ms <= 0)
		return 0;
	at = is_date ? now_of_date(now, ms) : ms < INT64_MAX - today ? today + ms : INT64_MAX;
	return at <= today ? 1 : expiry_at(at);
}

static ON_WORKER void
remove_key(struct loading *loading)
{
	struct rdb_element element;

	while (next_element(loading, &element))
		;
	if (!loading->has_elements)
		call_fail(loading->call, bad_format);
	loading->call->event = KEY_EVENT_NONE;
	call_write(loading->call, 1, (struct request){ .op = OP_DELETE });
}

/* RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]; RESTORE-ASKING likewise. */
void
handle_restore(struct call *call)
{
	const struct restore_options options = parse_options(call);
	struct loading loading;

	if (!options.replaces && call_find(call, 1).exists)
		call_fail(call, "-BUSYKEY Target key name already exists.");
	call->new_expiry_ms = parse_expiry(call, options.is_date);
	if (call_has_failed(call) || !open_payload(&loading, call, call->args[3]))
		return;
	if (call->new_expiry_ms == 1)
		remove_key(&loading);
	else if (loading.value.type == TYPE_STRING)
		store_string(&loading, call->new_expiry_ms, options.string_flags);
	else
		load_collection(&loading, call_replace(call, 1, loading.value.type));
	reply_ok(call);
}

/*
 * SLIPRING.LOAD key position payload. The position is the number of elements that earlier pieces have brought. Unless
 * it is 0, a missing key is an error, because it was evicted or has expired.
 */
void
handle_load(struct call *call)
{
	static const char no_pieces[] =
	    "-NOPIECES the key lacks the earlier pieces: it was evicted, or has changed or expired";
	const int64_t position = call_count(call, 2);
	struct collection *collection;
	struct loading loading;
	bool is_list;

	if (position > 0 && !call_find(call, 1).exists)
		call_fail(call, no_pieces);
	if (call_has_failed(call) || !open_payload(&loading, call, call->args[3]))
		return;
	if (loading.value.type == TYPE_STRING) {
		call_fail(call, "-ERR a string has no pieces");
		return;
	}
	is_list = loading.value.type == TYPE_LIST;
	collection = call_open(call, 1, loading.value.type);
	if (is_list && collection->count < position)
		call_fail(call, no_pieces);
	else if (is_list)
		loading.repeated = collection->count - (uint64_t)position;
	load_collection(&loading, collection);
	reply_ok(call);
}
