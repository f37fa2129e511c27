#include "proto/peer/broadcast.h"

#include "proto/peer/link.h"

_Static_assert(BROADCAST_HEAD_LEN + MESSAGE_RECORD_MAX <= LINK_MESSAGE_MAX, "any record fits into a batch");
_Static_assert(LOSS_KINDS == 2, "the head has two counts");

bool
broadcast_parse(struct view message, struct broadcast_record *record)
{
	const uint8_t *at = message.data;

	if (message.len < BROADCAST_HEAD_LEN || at[4] != BROADCAST_VERSION || at[5] != BROADCAST_KIND ||
	    load_le32(at) != message.len)
		return false;
	*record = (struct broadcast_record){ .what = at[6], .is_full = at[7] & 1, .boot = load_le64(at + 8),
		.number = load_le64(at + 16), .position = load_le64(at + 24),
		.losses = { load_le32(at + 32), load_le32(at + 36) },
		.records = view_of(at + BROADCAST_HEAD_LEN, message.len - BROADCAST_HEAD_LEN) };
	record->has_offset = (at[6] == BROADCAST_PART || at[6] == BROADCAST_ACK) &&
	    message.len >= BROADCAST_HEAD_LEN_MAX;
	if (record->has_offset) {
		record->offset = load_le32(at + BROADCAST_HEAD_LEN);
		record->records = view_after(message, BROADCAST_HEAD_LEN_MAX);
	}
	return true;
}

struct view
broadcast_compose(const struct broadcast_record *record, uint8_t out[BROADCAST_HEAD_LEN_MAX])
{
	const uint32_t head_len = record->has_offset ? BROADCAST_HEAD_LEN_MAX : BROADCAST_HEAD_LEN;

	store_le32(out, head_len + record->records.len);
	out[4] = BROADCAST_VERSION;
	out[5] = BROADCAST_KIND;
	out[6] = record->what;
	out[7] = record->is_full;
	store_le64(out + 8, record->boot);
	store_le64(out + 16, record->number);
	store_le64(out + 24, record->position);
	store_le32(out + 32, record->losses[LOSS_ANY]);
	store_le32(out + 36, record->losses[LOSS_KEYSPACE]);
	if (record->has_offset)
		store_le32(out + BROADCAST_HEAD_LEN, record->offset);
	return view_of(out, head_len);
}
