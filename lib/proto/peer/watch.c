#include "proto/peer/watch.h"

bool
watch_parse(struct view message, struct watch_record *record)
{
	const uint8_t *at = message.data;

	if (message.len < WATCH_HEAD_LEN || at[4] != WATCH_VERSION || at[5] != WATCH_KIND ||
	    load_le32(at) != message.len)
		return false;
	*record = (struct watch_record){ .what = at[6], .flushed = at[7] & 1, .run = load_le64(at + 8),
		.names = view_of(at + WATCH_HEAD_LEN, message.len - WATCH_HEAD_LEN) };
	return true;
}

void
watch_compose(const struct watch_record *record, uint8_t out[WATCH_HEAD_LEN])
{
	memset(out, 0, WATCH_HEAD_LEN);
	store_le32(out, WATCH_HEAD_LEN + record->names.len);
	out[4] = WATCH_VERSION;
	out[5] = WATCH_KIND;
	out[6] = record->what;
	out[7] = record->flushed;
	store_le64(out + 8, record->run);
}
