#include "slipring/migrate/buffer.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/resp/writing.h"
#include "slipring/cli.h"

enum { KEPT_SIZE = 8 << 20, HEAD_LEN_MAX = 32 };

static void *
require(void *memory)
{
	if (!memory) {
		fprintf(stderr, "slipring: out of memory\n");
		exit(EXIT_REFUSED);
	}
	return memory;
}

void *
must_allocate(size_t count, size_t size)
{
	return require(calloc(count, size));
}

uint8_t *
buffer_room(struct buffer *buffer, size_t len)
{
	if (!buffer->bytes || len > buffer->size - buffer->len) {
		buffer->size = buffer->len + len + buffer->size / 2 + 1;
		buffer->bytes = require(realloc(buffer->bytes, buffer->size));
	}
	return buffer->bytes + buffer->len;
}

void
buffer_add(struct buffer *buffer, const void *bytes, size_t len)
{
	if (len > 0)
		memcpy(buffer_room(buffer, len), bytes, len);
	buffer->len += len;
}

void
buffer_add_command(struct buffer *buffer, const struct view *args, uint32_t count)
{
	size_t size = HEAD_LEN_MAX;
	struct writer out;

	for (uint32_t i = 0; i < count; i++)
		size += HEAD_LEN_MAX + args[i].len;
	out = writer_of(buffer_room(buffer, size), size);
	resp_write_head(&out, '*', count);
	for (uint32_t i = 0; i < count; i++)
		resp_write_bulk(&out, args[i]);
	buffer->len = (size_t)(out.at - buffer->bytes);
}

void
buffer_clear(struct buffer *buffer)
{
	if (buffer->size > KEPT_SIZE)
		buffer_free(buffer);
	buffer->len = 0;
}

void
buffer_free(struct buffer *buffer)
{
	free(buffer->bytes);
	*buffer = (struct buffer){ 0 };
}
