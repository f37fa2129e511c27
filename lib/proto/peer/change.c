#include "proto/peer/change.h"

#include "base/tree_format.h"
#include "ring/slot.h"

/* Whether a record's slot and lengths are valid for its kind. */
static bool
is_valid_change(const struct change *change, uint32_t key_len, uint32_t left)
{
	if (change->slot >= SLOT_COUNT || key_len > left || key_len > STORED_KEY_LEN_MAX ||
	    left - key_len > VALUE_LEN_MAX)
		return false;
	if (change->scope >= SCOPE_COUNT)
		return false;
	if (change_is_flush(change->kind))
		return key_len == sizeof(struct slot_set) && left == key_len;
	if (change->kind == CHANGE_OUTCOME)
		return key_len == CHANGE_OUTCOME_KEY && left == key_len;
	return key_len > 0 && (change_is_store(change->kind) || left == key_len);
}

/* Only the receiver of a patch can check the rest. */
static bool
is_valid_patch(struct view patch)
{
	return patch.len >= PATCH_HEADER_LEN && patch_result_len(patch) <= VALUE_LEN_MAX;
}

/* Whether change_next() returns records of this kind. */
static bool
is_change(uint8_t kind)
{
	return change_is_write(kind) || kind == CHANGE_OUTCOME || kind == CHANGE_COMPARE || change_is_flush(kind);
}

static bool
has_key(const struct change *change)
{
	return change_is_write(change->kind) || change->kind == CHANGE_COMPARE;
}

/* Releases without pages or the empty key refuse a log with such a key, because this is not the key's database. */
static uint8_t
mark_of_key(struct view key)
{
	return key_database(key) | (key_is_page(key) ? CHANGE_MARK_OF_PAGE : 0) |
	    (key_has_empty_name(key) ? CHANGE_MARK_OF_LEVEL_10 : 0);
}

/* Likewise for the value of a SET, and releases below feature level 9, 10 or 11. */
static uint8_t
mark_of_value(uint32_t client_flags, struct view value)
{
	return (value_needs_level_9(client_flags, value) ? CHANGE_MARK_OF_STREAM : 0) |
	    (tree_is_overflow_head(client_flags, value) ? CHANGE_MARK_OF_LEVEL_10 : 0) |
	    (value_needs_level_11(client_flags, value) ? CHANGE_MARK_OF_LEVEL_11 : 0);
}

bool
change_next(struct reader *in, struct change *change)
{
	struct view reply = { 0 };
	uint64_t cas = 0;

	while (!in->failed && reader_left(in) > 0) {
		uint32_t len = reader_left(in) >= CHANGE_HEADER_LEN ? load_le32(in->at) : 0;
		uint32_t left = len - CHANGE_HEADER_LEN, key_len;
		const uint8_t *at = len >= CHANGE_HEADER_LEN ? reader_take(in, len) : NULL;

		if (!at) {
			in->failed = true;
			return false;
		}
		if (!is_change(at[4])) {
			if (at[4] == CHANGE_CAS)
				cas = load_le64(at + 8);
			else if (at[4] == CHANGE_REPLY && left <= VALUE_LEN_MAX)
				reply = view_of(at + CHANGE_HEADER_LEN, left);
			continue;
		}
		key_len = load_le16(at + 28);
		*change = (struct change){ .kind = at[4], .state = at[5], .slot = load_le16(at + 6),
			.version = load_le64(at + 8), .expiry_ms = load_le64(at + 16),
			.client_flags = load_le32(at + 24), .cas = cas, .heat = at[30],
			.scope = at[4] == CHANGE_FLUSH_SLOTS ? at[31] : SCOPE_ALL };
		in->failed = !is_valid_change(change, key_len, left);
		if (in->failed)
			return false;
		change->key = view_of(at + CHANGE_HEADER_LEN, key_len);
		change->value = view_of(at + CHANGE_HEADER_LEN + key_len, left - key_len);
		if (change->kind == CHANGE_OUTCOME)
			change->value = reply;
		in->failed = change->kind == CHANGE_PATCH && !is_valid_patch(change->value);
		if (in->failed)
			return false;
		if (!has_key(change) || (at[31] == 0 && !key_is_reserved(change->key)))
			return true;
		if (at[31] != 0) {
			const uint8_t optional =
			    change->kind == CHANGE_SET ? mark_of_value(change->client_flags, change->value) : 0;

			in->failed = (at[31] | optional) != (mark_of_key(change->key) | optional);
			return !in->failed;
		}
		cas = 0;
	}
	return false;
}

void
change_compose(struct writer *out, const struct change *change)
{
	uint8_t *at = writer_take(out, change_len(change));

	if (!at)
		return;
	if (change->cas) {
		memset(at, 0, CHANGE_HEADER_LEN);
		store_le32(at, CHANGE_HEADER_LEN);
		at[4] = CHANGE_CAS;
		store_le64(at + 8, change->cas);
		at += CHANGE_HEADER_LEN;
	}
	store_le32(at, (uint32_t)(out->at - at));
	at[4] = change->kind;
	at[5] = change->state;
	store_le16(at + 6, change->slot);
	store_le64(at + 8, change->version);
	store_le64(at + 16, change->expiry_ms);
	store_le32(at + 24, change->client_flags);
	store_le16(at + 28, (uint16_t)change->key.len);
	at[30] = change->heat;
	at[31] = has_key(change) ? mark_of_key(change->key) : change->scope;
	if (change->key.len > 0)
		memcpy(at + CHANGE_HEADER_LEN, change->key.data, change->key.len);
	if (change->recipe)
		patch_compose(change->recipe, change->value, at + CHANGE_HEADER_LEN + change->key.len);
	else if (change->value.len > 0)
		memcpy(at + CHANGE_HEADER_LEN + change->key.len, change->value.data, change->value.len);
}

void
changes_mark_streams(uint8_t *records, uint32_t len)
{
	for (uint32_t at = 0, step; len - at >= CHANGE_HEADER_LEN; at += step) {
		uint8_t *record = records + at;
		const uint32_t value_at = CHANGE_HEADER_LEN + load_le16(record + 28);

		step = load_le32(record);
		if (step < CHANGE_HEADER_LEN || step > len - at)
			return;
		if (record[4] == CHANGE_SET && value_at <= step)
			record[31] |=
			    mark_of_value(load_le32(record + 24), view_of(record + value_at, step - value_at));
	}
}

void
change_outcome_compose(struct writer *out, uint16_t slot, const struct outcome *outcome)
{
	uint8_t key[CHANGE_OUTCOME_KEY];
	struct change change = { .kind = CHANGE_OUTCOME, .slot = slot, .version = outcome->version,
		.expiry_ms = outcome->number, .state = outcome->status, .client_flags = outcome->kind,
		.key = view_of(key, sizeof key) };

	store_le64(key, outcome->client);
	store_le64(key + 8, outcome->sequence);
	store_le64(key + 16, outcome->floor);
	change_compose(out, &change);
}

struct outcome
change_outcome(const struct change *change)
{
	const uint8_t *key = change->key.data;

	return (struct outcome){ .client = load_le64(key), .sequence = load_le64(key + 8), .floor = load_le64(key + 16),
		.version = change->version, .number = change->expiry_ms, .status = change->state,
		.kind = (uint8_t)change->client_flags };
}
