#include "proto/peer/repl_record.h"

#include "ring/slot.h"

bool
repl_is_message(struct view message)
{
	return message.len >= REPL_HEAD_LEN && message.data[5] >= REPL_CHANGES;
}

bool
repl_record_next(struct reader *in, struct repl_record *record)
{
	while (!in->failed && reader_left(in) > 0) {
		uint32_t len = reader_left(in) >= REPL_HEAD_LEN ? load_le32(in->at) : 0;
		const uint8_t *at = len >= REPL_HEAD_LEN ? reader_take(in, len) : NULL;

		if (!at) {
			in->failed = true;
			return false;
		}
		if (at[4] != REPL_VERSION || at[5] < REPL_CHANGES || at[5] >= REPL_KIND_END)
			continue;
		*record = (struct repl_record){ .kind = at[5], .stream = at[6], .flags = at[7],
			.epoch = load_le64(at + 8), .run = load_le64(at + 16), .message = load_le64(at + 24),
			.upto = load_le64(at + 32), .committed = load_le64(at + 40), .wall_ms = load_le64(at + 48),
			.body = view_of(at + REPL_HEAD_LEN, len - REPL_HEAD_LEN) };
		in->failed = record->stream >= WORKER_MAX;
		return !in->failed;
	}
	return false;
}

void
repl_record_compose(const struct repl_record *record, uint8_t out[REPL_HEAD_LEN])
{
	store_le32(out, REPL_HEAD_LEN + record->body.len);
	out[4] = REPL_VERSION;
	out[5] = record->kind;
	out[6] = record->stream;
	out[7] = record->flags;
	store_le64(out + 8, record->epoch);
	store_le64(out + 16, record->run);
	store_le64(out + 24, record->message);
	store_le64(out + 32, record->upto);
	store_le64(out + 40, record->committed);
	store_le64(out + 48, record->wall_ms);
}

bool
repl_need_parse(struct view body, struct room_need *need)
{
	struct reader in = reader_of(body.data, body.len);

	need->item_bytes = reader_le32(&in);
	need->gain_bytes = reader_le32(&in);
	need->record_bytes = reader_le32(&in);
	need->writes = reader_le32(&in);
	need->stores = reader_le32(&in);
	need->new_keys = reader_le32(&in);
	need->gain_keys = reader_le32(&in);
	need->slot = reader_le16(&in);
	need->kind = reader_u8(&in);
	return !in.failed && need->slot < SLOT_COUNT && need->kind < ROOM_KIND_END;
}

void
repl_need_compose(struct writer *out, const struct room_need *need)
{
	writer_le32(out, need->item_bytes);
	writer_le32(out, need->gain_bytes);
	writer_le32(out, need->record_bytes);
	writer_le32(out, need->writes);
	writer_le32(out, need->stores);
	writer_le32(out, need->new_keys);
	writer_le32(out, need->gain_keys);
	writer_le16(out, need->slot);
	writer_u8(out, need->kind);
}

bool
repl_nominee_next(struct reader *in, struct tree_name *name)
{
	name->id = reader_le64(in);
	name->tag = reader_le16(in);
	name->database = reader_u8(in);
	return !in->failed;
}

void
repl_nominee_compose(struct writer *out, const struct tree_name *name)
{
	writer_le64(out, name->id);
	writer_le16(out, name->tag);
	writer_u8(out, name->database);
}
