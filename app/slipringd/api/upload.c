#include "slipringd/api/upload.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/shortest.h"
#include "collection/dated_hash.h"
#include "collection/piece.h"
#include "proto/resp/writing.h"
#include "ring/slot.h"
#include "serve/decimal.h"

enum { IDLE_MS = 60000, TAG_LEN = 4 };
#define AFTER_TAG "}slipring-upload:"

/* Four letters reach every slot. */
static struct view
temporary_key(uint8_t room[UPLOAD_KEY_SIZE], struct view key, uint64_t id)
{
	static const char letters[] = "0123456789abcdefghijklmnopqrstuvwxyz";
	const uint16_t slot = slot_of_key(key);
	char tag[TAG_LEN + 1] = "";

	for (uint32_t number = 0; number == 0 || slot_of_key(view_of(tag, TAG_LEN)) != slot; number++)
		for (uint32_t i = 0, rest = number; i < TAG_LEN; i++, rest /= sizeof letters - 1)
			tag[i] = letters[rest % (sizeof letters - 1)];
	return view_of(room,
	    (uint32_t)snprintf((char *)room, UPLOAD_KEY_SIZE, "{%s" AFTER_TAG "%" PRIu64, tag, id));
}

bool
upload_is_temporary(struct view name)
{
	return name.len > 1 + TAG_LEN + strlen(AFTER_TAG) && name.data[0] == '{' &&
	    memcmp(name.data + 1 + TAG_LEN, AFTER_TAG, strlen(AFTER_TAG)) == 0;
}

/* `more` arguments must follow. */
static void
begin_command(struct writer *out, const char *name, struct view key, uint32_t more)
{
	resp_write_head(out, '*', 2 + (int64_t)more);
	resp_write_bulk(out, view_text(name));
	resp_write_bulk(out, key);
}

static void
put_number(struct writer *out, uint64_t number)
{
	char text[DECIMAL_LEN_MAX];

	resp_write_bulk(out, view_of(text, decimal_compose(number, text)));
}

static void
put_score(struct writer *out, double score)
{
	char text[SHORTEST_LEN_MAX];

	resp_write_bulk(out, view_of(text, shortest_compose(score, text)));
}

static void
put_expiry(struct writer *out, struct view key, uint64_t ttl_ms)
{
	begin_command(out, ttl_ms != 0 ? "PEXPIRE" : "PERSIST", key, ttl_ms != 0);
	if (ttl_ms != 0)
		put_number(out, ttl_ms);
}

/* Returns false if the value is damaged. */
static bool
put_elements(struct writer *out, struct view key, enum value_type type, struct view value)
{
	struct workspace space = { 0 };
	struct view name, field;
	const struct packed packed = type_open_packed(&space, type, value);
	const bool has_values = type_has(type, TRAIT_VALUES);

	/* No command of Redis could restore all that a stream's group knows. */
	if (type == TYPE_STRING || type_has(type, TRAIT_IDS)) {
		begin_command(out, type_facts(type)->add, key, 1);
		resp_write_bulk(out, value);
		return true;
	}
	begin_command(out, type_facts(type)->add, key,
	    has_values ? 2 * hash_count(value) : packed.count << packed.has_scores);
	while (has_values && hash_next(&value, &name, &field)) {
		resp_write_bulk(out, name);
		resp_write_bulk(out, field);
	}
	for (uint32_t rank = 0; rank < packed.count && !out->failed; rank++) {
		const struct element element = packed_at(&packed, rank);

		if (packed.has_scores)
			put_score(out, element.score);
		resp_write_bulk(out, element.member);
	}
	return has_values ? value.len == 0 : space.fault == FAULT_NONE;
}

/*
 * Fields may expire between two parts, and the key with them. That must not look like an eviction. So one more field,
 * which has the name of the key, counts the others until the end.
 */
static void
put_tally(struct writer *out, struct view key, uint32_t more)
{
	begin_command(out, "HINCRBY", key, 2);
	resp_write_bulk(out, key);
	put_number(out, more);
}

static bool
put_dated_fields(struct writer *out, struct view key, struct view value)
{
	const uint32_t count = dated_hash_count(value);

	put_tally(out, key, 0);
	begin_command(out, "SLIPRING.HLOAD", key, 1);
	resp_write_bulk(out, value);
	put_expiry(out, key, IDLE_MS);
	put_tally(out, key, count);
	return count > 0;
}

/* The string in which the pieces of a large element are gathered. */
static struct view
gathering_key(uint8_t room[UPLOAD_KEY_SIZE], struct view key)
{
	return view_of(room, (uint32_t)snprintf((char *)room, UPLOAD_KEY_SIZE, "%.*s:piece", (int)key.len, key.data));
}

static void
put_count(struct writer *out, struct view key, uint32_t client_flags, uint32_t more)
{
	if (client_flags == DATED_HASH_FLAGS)
		put_tally(out, key, more);
	else
		begin_command(out, type_facts(type_of_flags(client_flags))->count, key, 0);
}

static void
put_adoption(struct writer *out, struct view gathered, struct view key, enum value_type type, const struct piece *last)
{
	begin_command(out, "SLIPRING.ADOPT", gathered,
	    last->is_tail ? 6 : type == TYPE_HASH ? 4 : type == TYPE_SORTED_SET ? 3 : 2);
	resp_write_bulk(out, key);
	put_number(out, last->offset);
	if (last->is_tail || type == TYPE_HASH) {
		resp_write_bulk(out, last->bytes);
		put_number(out, last->first);
	} else if (type == TYPE_SORTED_SET) {
		put_score(out, last->score);
	}
	if (last->is_tail) {
		put_number(out, last->second);
		resp_write_bulk(out, view_text(type_facts(type)->name));
	}
}

static bool
put_piece(struct writer *out, struct view key, const struct cache_op *op)
{
	const enum value_type type = op->client_flags == DATED_HASH_FLAGS ? TYPE_HASH : type_of_flags(op->client_flags);
	const struct piece piece = piece_read(op->value);
	uint8_t room[UPLOAD_KEY_SIZE];
	const struct view gathered = gathering_key(room, key);

	if (type == TYPE_SORTED_SET && isnan(piece.score))
		return false;
	put_count(out, key, op->client_flags, 0);
	if (!piece.is_last) {
		begin_command(out, "APPEND", gathered, 1);
		resp_write_bulk(out, piece.bytes);
		put_expiry(out, gathered, IDLE_MS);
	} else {
		put_adoption(out, gathered, key, type, &piece);
		begin_command(out, "DEL", gathered, 0);
	}
	put_expiry(out, key, IDLE_MS);
	put_count(out, key, op->client_flags, piece.is_last);
	return type != TYPE_STRING && !tree_has_flags(op->client_flags);
}

static bool
put_addition(struct writer *out, struct view key, const struct cache_op *op)
{
	const enum value_type type = type_of(op->client_flags, op->value);

	if (value_is_piece(op->client_flags, op->value))
		return put_piece(out, key, op);
	if (op->client_flags == DATED_HASH_FLAGS)
		return put_dated_fields(out, key, op->value);
	if ((type == TYPE_STRING && !string_may_have_flags(op->client_flags)) || tree_has_flags(op->client_flags) ||
	    (type_has(type, TRAIT_VALUES) && hash_count(op->value) == 0))
		return false;
	begin_command(out, type_facts(type)->count, key, 0);
	if (!put_elements(out, key, type, op->value))
		return false;
	if (type == TYPE_STRING && op->client_flags != 0) {
		begin_command(out, "SLIPRING.FLAGS", key, 1);
		put_number(out, op->client_flags);
	}
	put_expiry(out, key, IDLE_MS);
	begin_command(out, type_facts(type)->count, key, 0);
	return true;
}

bool
upload_compose(struct cache_op *op, enum upload_step step, uint64_t id, uint8_t *room)
{
	const struct view key = temporary_key(room, op->key, id);
	struct writer out = writer_of(room + UPLOAD_KEY_SIZE, VALUE_LEN_MAX);
	uint8_t gathered[UPLOAD_KEY_SIZE];

	if (step == UPLOAD_ADD && !put_addition(&out, key, op))
		return false;
	if (step == UPLOAD_END) {
		put_expiry(&out, key, op->ttl_ms);
		begin_command(&out, op->flags & REQUEST_ADD ? "RENAMENX" : "RENAME", key, 1);
		resp_write_bulk(&out, op->key);
	}
	if (step != UPLOAD_ADD) {
		begin_command(&out, "DEL", key, 1);
		resp_write_bulk(&out, gathering_key(gathered, key));
	}
	if (step == UPLOAD_END && op->client_flags == DATED_HASH_FLAGS) {
		begin_command(&out, "HDEL", op->key, 1);
		resp_write_bulk(&out, key);
	}
	*op = (struct cache_op){ .op = OP_COMMAND, .key = key, .database = op->database, .long_key = true,
		.value = view_of(room + UPLOAD_KEY_SIZE, (uint32_t)(out.at - room - UPLOAD_KEY_SIZE)),
		.flags = op->flags & (REQUEST_LEVEL | REQUEST_DURABLE) };
	return !out.failed;
}

/* Every reply of these commands is one line. */
static struct view
take_line(struct view *replies)
{
	const uint8_t *end = replies->len > 0 ? memchr(replies->data, '\r', replies->len) : NULL;
	const struct view line = view_of(replies->data, end ? (uint32_t)(end - replies->data) : replies->len);

	*replies = view_after(*replies, line.len + 2 < replies->len ? line.len + 2 : replies->len);
	return line;
}

struct upload_result
upload_read(enum upload_step step, struct view replies)
{
	struct upload_result result = { .status = OP_STATUS_OK };

	for (uint32_t i = 0; replies.len > 0 && result.status == OP_STATUS_OK; i++) {
		const struct view line = take_line(&replies);

		if (view_begins_with(line, view_text("-"))) {
			result.status = step == UPLOAD_END || view_begins_with(line, view_text("-NOPIECES")) ?
			    OP_STATUS_NOT_FOUND : OP_STATUS_BAD_REQUEST;
			result.error = view_after(line, 1);
		} else if (step == UPLOAD_END && i == 1 && view_equal(line, view_text(":0"))) {
			result.status = OP_STATUS_NOT_STORED;
		} else if (step == UPLOAD_ADD && line.len > 0) {
			decimal_parse(view_after(line, 1), i == 0 ? &result.before : &result.after);
		}
	}
	return result;
}
