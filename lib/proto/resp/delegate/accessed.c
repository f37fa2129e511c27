#include "proto/resp/delegate/accessed.h"

#include "base/limits.h"

enum { HEAD_LEN = 5, RECORD_HEAD_LEN = 3 };

void
accessed_add(struct accessed *accessed, enum access access, struct view name)
{
	const uint8_t *last = accessed->records + accessed->last;
	uint8_t *record = accessed->records + accessed->len;

	if (accessed->is_full || (accessed->len > 0 && last[0] == access &&
	    view_equal(view_of(last + RECORD_HEAD_LEN, load_le16(last + 1)), name)))
		return;
	if (accessed->len + RECORD_HEAD_LEN + name.len > ACCESSED_LEN_MAX) {
		accessed_clear(accessed);
		accessed_add(accessed, ACCESS_UNKNOWN, view_text(""));
		accessed->is_full = true;
		return;
	}
	record[0] = (uint8_t)access;
	store_le16(record + 1, (uint16_t)name.len);
	memcpy(record + RECORD_HEAD_LEN, name.data, name.len);
	accessed->last = accessed->len;
	accessed->len += RECORD_HEAD_LEN + name.len;
}

uint32_t
accessed_prepend(const struct accessed *accessed, struct writer *out, uint8_t *reply)
{
	const size_t reply_len = (size_t)(out->at - reply);

	if (!writer_take(out, HEAD_LEN + accessed->len))
		return 0;
	memmove(out->at - reply_len, reply, reply_len);
	reply[0] = ACCESSED_MARK;
	store_le32(reply + 1, accessed->len);
	memcpy(reply + HEAD_LEN, accessed->records, accessed->len);
	return HEAD_LEN + accessed->len;
}

struct view
accessed_take(struct view *reply)
{
	struct view records;

	if (reply->len < HEAD_LEN || reply->data[0] != ACCESSED_MARK ||
	    load_le32(reply->data + 1) > reply->len - HEAD_LEN)
		return view_of(NULL, 0);
	records = view_of(reply->data + HEAD_LEN, load_le32(reply->data + 1));
	*reply = view_after(*reply, HEAD_LEN + records.len);
	return records;
}

bool
accessed_next(struct reader *in, enum access *access, struct view *name)
{
	uint8_t kind;

	if (in->failed || reader_left(in) == 0)
		return false;
	kind = reader_u8(in);
	*name = reader_view(in, reader_le16(in));
	in->failed |= kind > ACCESS_WRITE || name->len > RESP_KEY_LEN_MAX;
	*access = in->failed ? ACCESS_UNKNOWN : (enum access)kind;
	return true;
}
