#include "rdb/value.h"

#include <math.h>
#include <stdlib.h>

#include "base/check.h"
#include "rdb/write.h"

enum { SCORE_TEXT_SIZE = 256, SCORE_NAN = 253, SCORE_INFINITE = 254, SCORE_MINUS_INFINITE = 255 };
enum { NODE_PLAIN = 1, NODE_PACKED = 2 }; /* of a list */
enum { MODULE_END, MODULE_SIGNED, MODULE_UNSIGNED, MODULE_FLOAT, MODULE_DOUBLE, MODULE_STRING };
enum { ARRAY_STRING, ARRAY_INTEGER, ARRAY_DOUBLE, ARRAY_SHORT_STRING };

static const struct form {
	enum value_type type;
	enum rdb_container_kind container;
	bool is_known;
	bool is_counted; /* it begins with the number of its elements or containers; otherwise it has one */
} forms[] = {
	[RDB_FORM_STRING] = { TYPE_STRING, RDB_NO_CONTAINER, true, false },
	[RDB_FORM_LIST] = { TYPE_LIST, RDB_NO_CONTAINER, true, true },
	[RDB_FORM_SET] = { TYPE_SET, RDB_NO_CONTAINER, true, true },
	[RDB_FORM_ZSET_TEXT] = { TYPE_SORTED_SET, RDB_NO_CONTAINER, true, true },
	[RDB_FORM_HASH] = { TYPE_HASH, RDB_NO_CONTAINER, true, true },
	[RDB_FORM_ZSET] = { TYPE_SORTED_SET, RDB_NO_CONTAINER, true, true },
	[RDB_FORM_MODULE] = { TYPE_ANY, RDB_NO_CONTAINER, true, false },
	[RDB_FORM_LIST_ZIPLIST] = { TYPE_LIST, RDB_ZIPLIST, true, false },
	[RDB_FORM_SET_INTSET] = { TYPE_SET, RDB_INTSET, true, false },
	[RDB_FORM_ZSET_ZIPLIST] = { TYPE_SORTED_SET, RDB_ZIPLIST, true, false },
	[RDB_FORM_HASH_ZIPLIST] = { TYPE_HASH, RDB_ZIPLIST, true, false },
	[RDB_FORM_LIST_ZIPLISTS] = { TYPE_LIST, RDB_ZIPLIST, true, true },
	[RDB_FORM_STREAM_1] = { TYPE_STREAM, RDB_LISTPACK, true, true },
	[RDB_FORM_HASH_LISTPACK] = { TYPE_HASH, RDB_LISTPACK, true, false },
	[RDB_FORM_ZSET_LISTPACK] = { TYPE_SORTED_SET, RDB_LISTPACK, true, false },
	[RDB_FORM_LIST_LISTPACKS] = { TYPE_LIST, RDB_LISTPACK, true, true },
	[RDB_FORM_STREAM_2] = { TYPE_STREAM, RDB_LISTPACK, true, true },
	[RDB_FORM_SET_LISTPACK] = { TYPE_SET, RDB_LISTPACK, true, false },
	[RDB_FORM_STREAM_3] = { TYPE_STREAM, RDB_LISTPACK, true, true },
	[RDB_FORM_VALKEY_DATED_HASH] = { TYPE_HASH, RDB_NO_CONTAINER, true, true },
	[RDB_FORM_DATED_HASH] = { TYPE_HASH, RDB_NO_CONTAINER, true, true },
	[RDB_FORM_DATED_HASH_LISTPACK] = { TYPE_HASH, RDB_LISTPACK, true, false },
	[RDB_FORM_STREAM_4] = { TYPE_STREAM, RDB_LISTPACK, true, true },
	[RDB_FORM_STREAM_5] = { TYPE_STREAM, RDB_LISTPACK, true, true },
	[RDB_FORM_ARRAY] = { TYPE_ANY, RDB_NO_CONTAINER, true, true },
};

bool
rdb_form_is_known(uint32_t form, uint32_t version)
{
	if (form >= sizeof forms / sizeof *forms || !forms[form].is_known)
		return false;
	/* Previews of Redis 7.4 had another 22. Some tools give all their payloads an old version. */
	if (form == RDB_FORM_VALKEY_DATED_HASH)
		return version < RDB_VERSION_REDIS_7_4 || rdb_version_is_valkeys(version);
	return form <= RDB_FORM_STREAM_3 || !rdb_version_is_valkeys(version);
}

/* The id is the name in 9 letters of 6 bits, and then 10 bits of the module's own version. */
void
rdb_pass_module(struct rdb_input *input, struct rdb_buffer *buffer, char name[RDB_MODULE_NAME_SIZE])
{
	static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
	const uint64_t id = rdb_read_length(input);

	for (uint32_t i = 0; i < RDB_MODULE_NAME_SIZE - 1; i++)
		name[i] = letters[id >> (58 - 6 * i) & 63];
	name[RDB_MODULE_NAME_SIZE - 1] = '\0';
	for (uint64_t kind; (kind = rdb_read_length(input)) != MODULE_END;) {
		if (kind == MODULE_SIGNED || kind == MODULE_UNSIGNED)
			rdb_read_length(input);
		else if (kind == MODULE_FLOAT || kind == MODULE_DOUBLE)
			rdb_read_fixed(input, kind == MODULE_FLOAT ? 4 : 8);
		else if (kind == MODULE_STRING)
			rdb_read_string(input, buffer);
		else
			rdb_malformed(input, "a module's data has an unknown part");
		if (input->space && !workspace_charge(input->space, WORK_PER_SEARCH))
			rdb_fail(input, RDB_STOPPED);
	}
}

/* An array has its count, an optional position for ARINSERT, and then an index, a kind and a value for each element. */
static void
pass_array(struct rdb_input *input, struct rdb_buffer *buffer)
{
	uint64_t left = rdb_read_length(input);

	if (rdb_read_length(input) != 0)
		rdb_read_length(input);
	for (uint64_t kind; left > 0 && rdb_is_sound(input); left--) {
		rdb_read_length(input);
		kind = rdb_read_length(input);
		if (kind == ARRAY_INTEGER || kind == ARRAY_DOUBLE)
			rdb_read_fixed(input, 8);
		else if (kind == ARRAY_STRING || kind == ARRAY_SHORT_STRING)
			rdb_read_string(input, buffer);
		else
			rdb_malformed(input, "an array has an unknown kind of element");
		if (input->space && !workspace_charge(input->space, WORK_PER_SEARCH))
			rdb_fail(input, RDB_STOPPED);
	}
}

bool
rdb_value_open(struct rdb_value *value, struct rdb_input *input, uint32_t form, uint32_t version)
{
	value->input = input;
	value->form = form;
	value->left = 0;
	value->container = (struct rdb_container){ 0 };
	if (!rdb_form_is_known(form, version))
		return rdb_fail(input, RDB_UNKNOWN);
	value->type = forms[form].type;
	value->has_dates = value->type == TYPE_HASH && form >= RDB_FORM_VALKEY_DATED_HASH;
	if (value->type == TYPE_STREAM)
		value->stream = (struct rdb_stream_reader){ RDB_ENTRY, .fields = value->stream.fields,
			.pending = value->stream.pending };
	if (form == RDB_FORM_DATED_HASH || form == RDB_FORM_DATED_HASH_LISTPACK)
		value->first_date_ms = load_le64(rdb_read_fixed(input, 8));
	if (form == RDB_FORM_MODULE)
		rdb_pass_module(input, value->buffers, value->module);
	else if (form == RDB_FORM_ARRAY)
		pass_array(input, value->buffers);
	else
		value->left = forms[form].is_counted ? rdb_read_length(input) : 1;
	return rdb_is_sound(input);
}

void
rdb_value_deinit(struct rdb_value *value)
{
	if (!value->input)
		return;
	rdb_release(value->input, &value->buffers[0]);
	rdb_release(value->input, &value->buffers[1]);
	rdb_release(value->input, &value->stream.fields);
	rdb_release(value->input, &value->stream.pending);
	rdb_release(value->input, &value->input->compressed);
}

/* --- scores and dates ------------------------------------------------------------------------- */

/* Returns NAN for anything but a number. */
static double
score_of_text(struct view text)
{
	char copy[SCORE_TEXT_SIZE], *end;
	double score;

	if (text.len == 0 || text.len >= sizeof copy)
		return NAN;
	memcpy(copy, text.data, text.len);
	copy[text.len] = '\0';
	score = strtod(copy, &end);
	return end == copy + text.len ? score : NAN;
}

static double
read_score(struct rdb_value *value)
{
	uint8_t text[SCORE_TEXT_SIZE], len;
	double score;

	if (value->form == RDB_FORM_ZSET) {
		memcpy(&score, rdb_read_fixed(value->input, sizeof score), sizeof score);
		return score;
	}
	len = *rdb_read_fixed(value->input, 1);
	if (len >= SCORE_NAN)
		return len == SCORE_INFINITE ? INFINITY : len == SCORE_MINUS_INFINITE ? -INFINITY : NAN;
	for (uint32_t i = 0; i < len; i++)
		text[i] = *rdb_read_fixed(value->input, 1);
	return score_of_text(view_of(text, len));
}

/* Valkey allows later dates than Redis, and some Redis versions do too. Those are after the year 4199. */
static uint64_t
limit_date(uint64_t date_ms)
{
	return date_ms == 0 ? 1 : date_ms < FIELD_DATE_MAX ? date_ms : FIELD_DATE_MAX;
}

/* --- elements --------------------------------------------------------------------------------- */

static void
read_plain(struct rdb_value *value, struct rdb_element *element)
{
	struct rdb_input *input = value->input;

	if (value->form == RDB_FORM_DATED_HASH) {
		const uint64_t later_ms = rdb_read_length(input); /* than the first date, plus 1 */

		element->date_ms = later_ms == 0 ? 0 : limit_date(value->first_date_ms + later_ms - 1);
	}
	element->field.element.member = rdb_read_string(input, &value->buffers[0]);
	if (value->type == TYPE_HASH)
		element->field.value = rdb_read_string(input, &value->buffers[1]);
	else if (value->type == TYPE_SORTED_SET)
		element->field.element.score = read_score(value);
	if (value->form == RDB_FORM_VALKEY_DATED_HASH) {
		const int64_t date_ms = (int64_t)load_le64(rdb_read_fixed(input, 8));

		element->date_ms = date_ms < 0 ? 0 : limit_date((uint64_t)date_ms);
	}
}

static void
read_packed(struct rdb_value *value, struct rdb_element *element)
{
	struct rdb_item item = rdb_container_next(value->input, &value->container);

	element->field.element.member = rdb_item_text(item, value->decimals[0]);
	if (value->type == TYPE_HASH || value->type == TYPE_SORTED_SET)
		item = rdb_container_next(value->input, &value->container);
	if (value->type == TYPE_HASH)
		element->field.value = rdb_item_text(item, value->decimals[1]);
	else if (value->type == TYPE_SORTED_SET)
		element->field.element.score = item.text.data ? score_of_text(item.text) : (double)item.number;
	if (value->has_dates && (item.number = rdb_container_number(value->input, &value->container)) != 0)
		element->date_ms = limit_date((uint64_t)item.number);
}

/* Returns false if the list's next node is a single element instead. */
static bool
open_container(struct rdb_value *value)
{
	struct rdb_input *input = value->input;
	const uint64_t node = value->form == RDB_FORM_LIST_LISTPACKS ? rdb_read_length(input) : NODE_PACKED;

	if (node == NODE_PLAIN)
		return false;
	if (node != NODE_PACKED)
		rdb_malformed(input, "a list has an unknown kind of node");
	value->container = rdb_container_open(input, forms[value->form].container,
	    rdb_read_string(input, &value->buffers[0]));
	return true;
}

/* A container that was passed over stands for one element that is too long. */
static bool
read_member(struct rdb_value *value, struct rdb_element *element)
{
	struct rdb_input *input = value->input;

	while (!rdb_container_has_items(&value->container)) {
		if (value->left == 0 || !rdb_is_sound(input))
			return false;
		if (input->space && !workspace_charge(input->space, 8))
			return rdb_fail(input, RDB_STOPPED);
		value->left--;
		if (forms[value->form].container == RDB_NO_CONTAINER || !open_container(value)) {
			read_plain(value, element);
			return true;
		}
		if (input->passed_len > 0)
			return true;
	}
	read_packed(value, element);
	return true;
}

bool
rdb_element_fits(const struct rdb_value *value, const struct rdb_element *element)
{
	if (value->type == TYPE_STRING)
		return element->len <= STRING_LEN_MAX;
	if (element->len <= PAGED_ELEMENT_MAX || value->input->passed_len > 0)
		return element->len <= PAGED_ELEMENT_MAX;
	if (element->part == RDB_ENTRY)
		return element->len <= OVERFLOW_LEN_MAX && element->field_count < RDB_FIELDS_MAX;
	return element->part == RDB_MEMBER && element->len + RDB_OVERHEAD_MAX <= PAYLOAD_LEN_MAX &&
	    paged_admits(value->type, &element->field);
}

void
rdb_value_renew_buffers(struct rdb_value *value)
{
	CHECK(value->input->space);
	memset(value->buffers, 0, sizeof value->buffers);
}

bool
rdb_value_next(struct rdb_value *value, struct rdb_element *element)
{
	struct rdb_input *input = value->input;
	struct element *member = &element->field.element;

	*element = (struct rdb_element){ .field = { { view_text(""), .score = 1 }, .value = view_text("") } };
	input->passed_len = 0;
	if (!rdb_is_sound(input) || !(value->type == TYPE_STREAM ? rdb_stream_next : read_member)(value, element))
		return false;
	if (element->part == RDB_MEMBER) {
		if (isnan(member->score))
			rdb_malformed(input, "a score is not a number");
		member->score += 0.0; /* -0 becomes 0, as in ZADD */
		element->len = (uint64_t)member->member.len + element->field.value.len;
	}
	element->len += input->passed_len;
	if (input->space && !workspace_charge(input->space, 8 + (input->passed_len > 0 ? 0 : element->len / 8)))
		rdb_fail(input, RDB_STOPPED);
	return rdb_is_sound(input);
}
