#include "rdb/container.h"

enum {
	ZIPLIST_HEADER_LEN = 10,
	ZIPLIST_LONG_PREVIOUS = 254,
	ZIPLIST_TEXT_14 = 0x40,
	ZIPLIST_TEXT_32 = 0x80,
	ZIPLIST_INT_16 = 0xc0,
	ZIPLIST_INT_32 = 0xd0,
	ZIPLIST_INT_64 = 0xe0,
	ZIPLIST_INT_24 = 0xf0,
	ZIPLIST_INT_8 = 0xfe, /* the tags between this and the former are the numbers 0 to 12 */
	INTSET_HEADER_LEN = 8,
};

static bool
is_intset(struct view bytes)
{
	const uint64_t width = bytes.len >= INTSET_HEADER_LEN ? load_le32(bytes.data) : 0;

	return (width == 2 || width == 4 || width == 8) &&
	    width * load_le32(bytes.data + 4) == bytes.len - INTSET_HEADER_LEN;
}

struct rdb_container
rdb_container_open(struct rdb_input *input, enum rdb_container_kind kind, struct view bytes)
{
	const uint32_t header_len = kind == RDB_LISTPACK ? LISTPACK_HEADER_LEN : ZIPLIST_HEADER_LEN;

	if (kind == RDB_INTSET && is_intset(bytes))
		return (struct rdb_container){ reader_of(bytes.data + INTSET_HEADER_LEN, bytes.len - INTSET_HEADER_LEN),
			kind, load_le32(bytes.data) };
	if (kind != RDB_INTSET && bytes.len > header_len && load_le32(bytes.data) == bytes.len &&
	    bytes.data[bytes.len - 1] == CONTAINER_END)
		return (struct rdb_container){ reader_of(bytes.data + header_len, bytes.len - header_len - 1),
			kind, 0 };
	if (bytes.len > 0 || input->passed_len == 0) /* one that was passed over counts as empty */
		rdb_malformed(input, "a packed collection has a wrong header");
	return (struct rdb_container){ 0 };
}

static struct rdb_item
read_number(struct reader *in, uint32_t len)
{
	const uint8_t *bytes = reader_take(in, len);

	return (struct rdb_item){ .number = bytes ? rdb_signed(bytes, len) : 0 };
}

static struct rdb_item
read_text(struct reader *in, uint32_t len)
{
	return (struct rdb_item){ .text = reader_view(in, len) };
}

static struct rdb_item
read_listpack_data(struct reader *in)
{
	const uint32_t tag = reader_u8(in);

	if (tag < LISTPACK_TEXT_6)
		return (struct rdb_item){ .number = tag };
	if (tag < LISTPACK_INT_13)
		return read_text(in, tag & 63);
	if (tag < LISTPACK_TEXT_12)
		return (struct rdb_item){ .number = (int64_t)((tag & 15) << 8 | reader_u8(in)) - ((tag & 16) << 8) };
	if (tag < LISTPACK_TEXT_32)
		return read_text(in, (tag & 15) << 8 | reader_u8(in));
	if (tag == LISTPACK_TEXT_32)
		return read_text(in, reader_le32(in));
	in->failed |= tag > LISTPACK_INT_64;
	return read_number(in, tag >= LISTPACK_INT_64 ? 8 : tag - LISTPACK_INT_16 + 2);
}

static struct rdb_item
read_listpack_item(struct reader *in)
{
	const uint8_t *start = in->at;
	const struct rdb_item item = read_listpack_data(in);
	const uint64_t len = (uint64_t)(in->at - start);
	const bool is_padded = listpack_may_pad(len) && reader_left(in) > 0 && *in->at == 0;

	reader_take(in, listpack_back_len(len) + is_padded);
	return item;
}

static struct rdb_item
read_ziplist_item(struct reader *in)
{
	uint32_t tag;

	if (reader_u8(in) == ZIPLIST_LONG_PREVIOUS)
		reader_take(in, 4);
	tag = reader_u8(in);
	if (tag < ZIPLIST_TEXT_14)
		return read_text(in, tag);
	if (tag < ZIPLIST_TEXT_32)
		return read_text(in, (tag & 63) << 8 | reader_u8(in));
	if (tag > ZIPLIST_INT_24 && tag < ZIPLIST_INT_8)
		return (struct rdb_item){ .number = (tag & 15) - 1 };
	switch (tag) {
	case ZIPLIST_TEXT_32: return read_text(in, __builtin_bswap32(reader_le32(in)));
	case ZIPLIST_INT_8: return read_number(in, 1);
	case ZIPLIST_INT_16: return read_number(in, 2);
	case ZIPLIST_INT_24: return read_number(in, 3);
	case ZIPLIST_INT_32: return read_number(in, 4);
	case ZIPLIST_INT_64: return read_number(in, 8);
	default:
		in->failed = true;
		return (struct rdb_item){ 0 };
	}
}

struct rdb_item
rdb_container_next(struct rdb_input *input, struct rdb_container *container)
{
	struct reader *in = &container->items;

	if (rdb_container_has_items(container) && rdb_is_sound(input)) {
		const struct rdb_item item = container->kind == RDB_LISTPACK ? read_listpack_item(in) :
		    container->kind == RDB_ZIPLIST ? read_ziplist_item(in) : read_number(in, container->width);

		if (!in->failed)
			return item;
	}
	rdb_malformed(input, "an item of a packed collection is cut off or unknown");
	*container = (struct rdb_container){ 0 };
	return (struct rdb_item){ 0 };
}

int64_t
rdb_container_number(struct rdb_input *input, struct rdb_container *container)
{
	const struct rdb_item item = rdb_container_next(input, container);

	if (item.text.data)
		rdb_malformed(input, "a packed collection has text in the place of a number");
	return item.number;
}
