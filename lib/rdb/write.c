#include "rdb/write.h"

#include "base/check.h"
#include "rdb/crc64.h"

enum {
	NODE_ENTRIES_MAX = 100, /* Redis' defaults */
	NODE_LEN_MAX = 4096,
	/* The dates of a hash are written as distances from this one. Redis itself takes the hash's first date. */
	BASE_DATE_MS = 1,
};

static void
write_be32(struct writer *out, uint32_t number)
{
	writer_le32(out, __builtin_bswap32(number));
}

static void
write_be64(struct writer *out, uint64_t number)
{
	writer_le64(out, __builtin_bswap64(number));
}

void
rdb_write_length(struct writer *out, uint64_t len)
{
	if (len < RDB_LENGTH_14) {
		writer_u8(out, (uint8_t)len);
	} else if (len < 1 << 14) {
		writer_u8(out, (uint8_t)(RDB_LENGTH_14 | len >> 8));
		writer_u8(out, (uint8_t)len);
	} else if (len <= UINT32_MAX) {
		writer_u8(out, RDB_LENGTH_32);
		write_be32(out, (uint32_t)len);
	} else {
		writer_u8(out, RDB_LENGTH_64);
		write_be64(out, len);
	}
}

void
rdb_write_string(struct writer *out, struct view bytes)
{
	rdb_write_length(out, bytes.len);
	writer_bytes(out, bytes.data, bytes.len);
}

enum rdb_form
rdb_form_for(enum value_type type, bool has_dates, uint32_t version)
{
	switch (type) {
	case TYPE_HASH:
		return !has_dates ? RDB_FORM_HASH :
		    version == RDB_VERSION_VALKEY_9 ? RDB_FORM_VALKEY_DATED_HASH : RDB_FORM_DATED_HASH;
	case TYPE_SET: return RDB_FORM_SET;
	case TYPE_SORTED_SET: return RDB_FORM_ZSET;
	case TYPE_LIST: return RDB_FORM_LIST;
	case TYPE_STREAM: return version >= RDB_VERSION_REDIS_7_2 ? RDB_FORM_STREAM_3 : RDB_FORM_STREAM_2;
	default:
		CHECK(type == TYPE_STRING);
		return RDB_FORM_STRING;
	}
}

uint32_t
rdb_version_of(enum rdb_form form)
{
	switch (form) {
	case RDB_FORM_STREAM_2: return RDB_VERSION_REDIS_7_0;
	case RDB_FORM_STREAM_3: return RDB_VERSION_REDIS_7_2;
	case RDB_FORM_DATED_HASH: return RDB_VERSION_REDIS_7_4;
	case RDB_FORM_VALKEY_DATED_HASH: return RDB_VERSION_VALKEY_9;
	default: return RDB_VERSION_REDIS_5;
	}
}

void
rdb_write_head(struct writer *out, enum rdb_form form, uint32_t count)
{
	writer_u8(out, (uint8_t)form);
	if (form == RDB_FORM_DATED_HASH)
		writer_le64(out, BASE_DATE_MS);
	writer_u8(out, RDB_LENGTH_32);
	write_be32(out, count);
}

static bool
has_values(enum rdb_form form)
{
	return form != RDB_FORM_LIST && form != RDB_FORM_SET && form != RDB_FORM_ZSET;
}

void
rdb_begin_member(struct writer *out, enum rdb_form form, uint64_t date_ms)
{
	if (form == RDB_FORM_DATED_HASH)
		rdb_write_length(out, date_ms == 0 ? 0 : date_ms - BASE_DATE_MS + 1);
}

void
rdb_end_member(struct writer *out, enum rdb_form form, const struct paged_element *field, uint64_t date_ms)
{
	if (form == RDB_FORM_ZSET)
		writer_bytes(out, &field->element.score, sizeof field->element.score);
	if (form == RDB_FORM_VALKEY_DATED_HASH)
		writer_le64(out, date_ms == 0 ? UINT64_MAX : date_ms);
}

void
rdb_write_member(struct writer *out, enum rdb_form form, const struct paged_element *field, uint64_t date_ms)
{
	rdb_begin_member(out, form, date_ms);
	rdb_write_string(out, field->element.member);
	if (has_values(form))
		rdb_write_string(out, field->value);
	rdb_end_member(out, form, field, date_ms);
}

/* --- the entries of a stream ------------------------------------------------------------------ */

static void
end_item(struct writer *out, struct rdb_node *node, uint64_t len)
{
	const uint32_t back_len = listpack_back_len(len) + (node->pads && listpack_may_pad(len));

	for (uint32_t i = 0; i < back_len; i++)
		writer_u8(out, (uint8_t)((len >> 7 * (back_len - 1 - i) & 127) | (i > 0 ? 128 : 0)));
	node->items++;
}

static void
write_number(struct writer *out, struct rdb_node *node, int64_t number)
{
	const uint32_t len = number >= 0 && number < LISTPACK_TEXT_6 ? 0 :
	    number == (int16_t)number ? 2 : number == (int32_t)number ? 4 : 8;

	writer_u8(out, (uint8_t)(len == 0 ? number : len == 2 ? LISTPACK_INT_16 :
	    len == 4 ? LISTPACK_INT_32 : LISTPACK_INT_64));
	writer_bytes(out, &number, len);
	end_item(out, node, 1 + len);
}

static uint32_t
tag_len_of(uint32_t len)
{
	return len < 1 << 6 ? 1 : len < 1 << 12 ? 2 : 5;
}

uint32_t
rdb_text_size(uint32_t len, bool pads)
{
	len += tag_len_of(len);
	return len + listpack_back_len(len) + (pads && listpack_may_pad(len));
}

void
rdb_begin_text(struct writer *out, uint32_t len)
{
	const uint32_t tag_len = tag_len_of(len);

	writer_u8(out, (uint8_t)(tag_len == 1 ? LISTPACK_TEXT_6 | len :
	    tag_len == 2 ? LISTPACK_TEXT_12 | len >> 8 : LISTPACK_TEXT_32));
	writer_bytes(out, &len, tag_len - 1);
}

void
rdb_end_text(struct writer *out, uint32_t len, bool pads)
{
	end_item(out, &(struct rdb_node){ .pads = pads }, (uint64_t)tag_len_of(len) + len);
}

static void
write_text(struct writer *out, struct rdb_node *node, struct view text)
{
	rdb_begin_text(out, text.len);
	writer_bytes(out, text.data, text.len);
	rdb_end_text(out, text.len, node->pads);
	node->items++;
}

bool
rdb_node_is_full(const struct rdb_node *node, const struct writer *out, uint64_t len)
{
	return !node->start || node->entries == NODE_ENTRIES_MAX ||
	    (uint64_t)(out->at - node->start) + len > NODE_LEN_MAX;
}

/* rdb_end_node() fills in the lengths and counts. */
static void
begin_node(struct writer *out, struct rdb_node *node, struct xid id, const struct view *fields, uint32_t count,
    bool pads)
{
	const uint8_t *names;

	rdb_write_length(out, 2 * sizeof id.ms);
	rdb_write_id(out, id);
	writer_u8(out, RDB_LENGTH_32);
	writer_take(out, sizeof(uint32_t));
	*node = (struct rdb_node){ .start = out->at, .base = id, .name_count = count, .pads = pads };
	writer_take(out, LISTPACK_HEADER_LEN);
	write_number(out, node, 0);
	write_number(out, node, 0);
	write_number(out, node, count);
	names = out->at;
	for (size_t i = 0; i < count; i++)
		write_text(out, node, fields[2 * i]);
	node->names = (struct rdb_container){ reader_of(names, (size_t)(out->at - names)), RDB_LISTPACK, 0 };
	write_number(out, node, 0);
}

static bool
shares_names(const struct rdb_node *node, const struct view *fields, uint32_t count)
{
	struct rdb_container names = node->names;
	struct rdb_input input = { 0 };

	for (size_t i = 0; i < count && count == node->name_count; i++)
		if (!view_equal(rdb_container_next(&input, &names).text, fields[2 * i]))
			return false;
	return count == node->name_count;
}

void
rdb_write_entry(struct writer *out, struct rdb_node *node, struct xid id, const struct view *fields, uint32_t count,
    bool pads)
{
	bool shares;

	if (!node->start)
		begin_node(out, node, id, fields, count, pads);
	shares = !out->failed && shares_names(node, fields, count);
	write_number(out, node, shares ? RDB_ENTRY_SAME_NAMES : 0);
	write_number(out, node, (int64_t)(id.ms - node->base.ms));
	write_number(out, node, (int64_t)(id.sequence - node->base.sequence));
	if (!shares)
		write_number(out, node, count);
	for (size_t i = shares; i < 2 * (size_t)count; i += 1 + shares)
		write_text(out, node, fields[i]);
	write_number(out, node, shares ? 3 + (int64_t)count : 4 + 2 * (int64_t)count);
	node->entries++;
}

/* `more` bytes are still to follow. */
static void
complete_header(const struct writer *out, const struct rdb_node *node, uint32_t more)
{
	const uint32_t len = (uint32_t)(out->at - node->start) + more;

	CHECK(node->entries <= NODE_ENTRIES_MAX); /* so the count is one byte */
	if (out->failed)
		return;
	store_be32(node->start - sizeof len, len);
	store_le32(node->start, len);
	store_le16(node->start + 4, (uint16_t)(node->items < UINT16_MAX ? node->items : UINT16_MAX));
	node->start[LISTPACK_HEADER_LEN] = (uint8_t)node->entries;
}

void
rdb_end_node(struct writer *out, struct rdb_node *node)
{
	if (!node->start)
		return;
	writer_u8(out, CONTAINER_END);
	complete_header(out, node, 0);
	*node = (struct rdb_node){ 0 };
}

void
rdb_end_lone_entry(struct writer *out, uint32_t count)
{
	write_number(out, &(struct rdb_node){ 0 }, 4 + 2 * (int64_t)count);
	writer_u8(out, CONTAINER_END);
}

/* The node has no shared names. */
void
rdb_begin_lone_entry(struct writer *out, struct xid id, uint32_t count, uint32_t texts_size)
{
	uint8_t room[16];
	struct writer end = writer_of(room, sizeof room);
	struct rdb_node node;

	begin_node(out, &node, id, NULL, 0, false);
	for (uint32_t i = 0; i < 3; i++) /* its flags, and its id's distances from the node's */
		write_number(out, &node, 0);
	write_number(out, &node, count);
	node.entries = 1;
	node.items += 2 * count + 1;
	rdb_end_lone_entry(&end, count);
	complete_header(out, &node, texts_size + (uint32_t)(end.at - room));
}

/* --- its state and groups --------------------------------------------------------------------- */

static void
write_lengths_of_id(struct writer *out, struct xid id)
{
	rdb_write_length(out, id.ms);
	rdb_write_length(out, id.sequence);
}

void
rdb_write_state(struct writer *out, const struct rdb_stream_state *state, uint64_t entries, struct xid first,
    uint64_t groups)
{
	rdb_write_length(out, entries);
	write_lengths_of_id(out, state->last_id);
	write_lengths_of_id(out, first);
	write_lengths_of_id(out, state->max_deleted);
	rdb_write_length(out, state->added);
	rdb_write_length(out, groups);
}

void
rdb_write_group(struct writer *out, const struct xgroup *group, uint64_t pending)
{
	rdb_write_string(out, group->name);
	write_lengths_of_id(out, group->last_id);
	rdb_write_length(out, (uint64_t)group->entries_read);
	rdb_write_length(out, pending);
}

void
rdb_write_pending(struct writer *out, const struct xpending *pending)
{
	rdb_write_id(out, pending->id);
	writer_le64(out, (uint64_t)pending->delivered_ms);
	rdb_write_length(out, (uint64_t)pending->deliveries);
}

void
rdb_write_consumer(struct writer *out, enum rdb_form form, const struct xconsumer *consumer, uint64_t pending)
{
	rdb_write_string(out, consumer->name);
	writer_le64(out, (uint64_t)consumer->seen_ms);
	if (form >= RDB_FORM_STREAM_3)
		writer_le64(out, (uint64_t)consumer->active_ms);
	rdb_write_length(out, pending);
}

void
rdb_write_id(struct writer *out, struct xid id)
{
	write_be64(out, id.ms);
	write_be64(out, id.sequence);
}

void
rdb_write_footer(struct writer *out, const uint8_t *start, uint64_t crc, uint32_t version)
{
	writer_le16(out, (uint16_t)version);
	writer_le64(out, rdb_crc64(crc, start, (size_t)(out->at - start)));
}
