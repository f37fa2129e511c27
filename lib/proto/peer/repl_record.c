#include "proto/peer/repl_record.h"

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
