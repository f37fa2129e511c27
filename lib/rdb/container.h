/*
 * container.h - the items of a listpack, a ziplist or an intset, in which Redis keeps small collections.
 *
 * Format: each is one string of the RDB format. Numbers are little-endian, unless they share a byte with a tag.
 *   listpack  u32 length, u16 count, items, 255. An item is a tag, its data, and the length of both for walking back.
 *   ziplist   u32 length, u32 place of the last item, u16 count, items, 255. An item is the length of the one before
 *             it, a tag, and its data.
 *   intset    u32 bytes per number, u32 count, numbers.
 * Threads: one. Memory: borrowed. Faults go to the input.
 */
#ifndef RDB_CONTAINER_H
#define RDB_CONTAINER_H

#include "rdb/input.h"

enum rdb_container_kind { RDB_NO_CONTAINER, RDB_LISTPACK, RDB_ZIPLIST, RDB_INTSET };

enum {
	LISTPACK_HEADER_LEN = 6,
	LISTPACK_TEXT_6 = 0x80, /* a tag below this is a number */
	LISTPACK_INT_13 = 0xc0,
	LISTPACK_TEXT_12 = 0xe0,
	LISTPACK_TEXT_32 = 0xf0,
	LISTPACK_INT_16 = 0xf1,
	LISTPACK_INT_32 = 0xf3,
	LISTPACK_INT_64 = 0xf4,
	CONTAINER_END = 0xff,
};

/* All zero: an empty one. */
struct rdb_container {
	struct reader items;
	enum rdb_container_kind kind;
	uint32_t width; /* of an intset's numbers */
};

struct rdb_item {
	struct view text; /* without data: it is a number */
	int64_t number;
};

struct rdb_container rdb_container_open(struct rdb_input *input, enum rdb_container_kind kind, struct view bytes);

static inline bool
rdb_container_has_items(const struct rdb_container *container)
{
	return container->items.at != container->items.end;
}

/* A missing item is a fault. */
struct rdb_item rdb_container_next(struct rdb_input *input, struct rdb_container *container);
/* The next item, which must be a number. */
int64_t rdb_container_number(struct rdb_input *input, struct rdb_container *container);

static inline struct view
rdb_item_text(struct rdb_item item, uint8_t room[RDB_DECIMAL_SIZE])
{
	return item.text.data ? item.text : rdb_decimal(item.number, room);
}

/* Of the field that follows a listpack's item of `len` bytes, without padding. */
static inline uint32_t
listpack_back_len(uint64_t len)
{
	return len <= 127 ? 1 : len <= 16383 ? 2 : len <= 2097151 ? 3 : len <= 268435455 ? 4 : 5;
}

/*
 * Whether Redis up to 8.6 begins that field with a zero byte. Redis 8.8 and Valkey 9.1 do not, and each side misreads
 * the other's listpack, although the RDB version may be the same.
 */
static inline bool
listpack_may_pad(uint64_t len)
{
	return len > 127 && listpack_back_len(len) != listpack_back_len(len + 1);
}

#endif
