/*
 * buffer.h - bytes that grow.
 *
 * Threads: one. Memory: malloc; without memory the program ends.
 */
#ifndef SLIPRING_MIGRATE_BUFFER_H
#define SLIPRING_MIGRATE_BUFFER_H

#include "base/bytes.h"

/* All zero: empty. */
struct buffer {
	uint8_t *bytes;
	size_t len, size;
};

/* Like calloc(), but never NULL. */
void *must_allocate(size_t count, size_t size);

/* Returns room for `len` more bytes, which do not count yet. */
uint8_t *buffer_room(struct buffer *buffer, size_t len);
void buffer_add(struct buffer *buffer, const void *bytes, size_t len);
/* Appends a command as a RESP array. */
void buffer_add_command(struct buffer *buffer, const struct view *args, uint32_t count);
/* Empties it, and gives its memory back if that is much. */
void buffer_clear(struct buffer *buffer);
void buffer_free(struct buffer *buffer);

static inline struct view
buffer_view(const struct buffer *buffer)
{
	return buffer->len > 0 ? view_of(buffer->bytes, (uint32_t)buffer->len) : view_text("");
}

#endif
