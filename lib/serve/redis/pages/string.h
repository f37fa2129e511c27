/*
 * string.h - the bytes of a string, whether one item has them or pages do (base/tree_format.h).
 *
 * Purpose: a range or a bit touches only its own pages. Changed pages go into the open write set at once, and the
 *   caller then stores the head.
 * Faults are those of the workspace. After one, a string reads as zeros, and nothing is written.
 * Threads: the owner. Memory: borrowed. A view lasts until the next call, because that may pause a long step.
 */
#ifndef SERVE_REDIS_PAGES_STRING_H
#define SERVE_REDIS_PAGES_STRING_H

#include "serve/redis/pages/storage.h"

enum { STRING_PAGE_LEN = 8192 - ITEM_HEADER_LEN - PAGE_KEY_LEN }; /* its item fills a size class */

struct string {
	struct workspace *space;
	uint32_t len;
	const uint8_t *flat;   /* NULL: it has pages */
	struct tree_head head;
};

static inline struct string
string_of_value(struct workspace *space, struct view value)
{
	return (struct string){ space, value.len, .flat = value.data ? value.data : (const uint8_t *)"" };
}

/* Only a forged head is not. */
bool string_head_is_sound(const struct tree_head *head);
/* Fails the workspace unless the head is sound. */
struct string string_of_head(struct workspace *space, const struct tree_head *head);

/* The bytes from `offset` on that lie together. Empty at the end, and after a fault. */
struct view string_at(const struct string *string, uint32_t offset) ON_WORKER;
/* Bytes beyond the end are 0. */
void string_read(const struct string *string, uint64_t offset, uint32_t len, uint8_t *to) ON_WORKER;
bool string_equals(const struct string *string, struct view bytes) ON_WORKER;

/*
 * Before writes of `bytes` in all, after which the string of `key` has `len`. Moves a flat one into pages. Fails at
 * once if the step cannot write so much.
 */
void string_prepare(struct string *string, struct view key, uint32_t len, uint32_t bytes) ON_WORKER;
/* A gap before `offset` becomes zeros. */
void string_write(struct string *string, uint32_t offset, struct view bytes) ON_WORKER;
/* A string with new pages, for `key`. */
struct string string_copy(const struct string *from, struct view key) ON_WORKER;
/* Likewise, with `bytes` in front. The result must be a large string. */
struct string string_prepend(const struct string *old, struct view key, struct view bytes) ON_WORKER;

#endif
