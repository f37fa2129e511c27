/*
 * writing.h - writes RESP into a flat buffer, for commands and replies that are not a connection's output.
 *
 * Threads: any. Memory: the caller's writer.
 */
#ifndef PROTO_RESP_WRITING_H
#define PROTO_RESP_WRITING_H

#include "base/bytes.h"

enum { RESP_HEAD_LEN_MAX = 24 };

/* A type's byte, a number and a line end. */
static inline void
resp_write_head(struct writer *out, char type, int64_t number)
{
	uint64_t rest = number < 0 ? 0 - (uint64_t)number : (uint64_t)number;
	char text[RESP_HEAD_LEN_MAX], *end = text + sizeof text, *at = end;

	/* Most numbers are short. Copying bytes that were just stored one by one would stall the CPU. */
	if (number >= 0 && number < 100) {
		const uint32_t len = number < 10 ? 4 : 5;
		uint8_t *to = writer_take(out, len);

		if (!to)
			return;
		to[0] = (uint8_t)type;
		to[1] = (uint8_t)('0' + rest / 10);
		to[len - 3] = (uint8_t)('0' + rest % 10);
		store_be16(to + len - 2, '\r' << 8 | '\n');
		return;
	}
	*--at = '\n';
	*--at = '\r';
	do
		*--at = (char)('0' + rest % 10);
	while ((rest /= 10) > 0);
	if (number < 0)
		*--at = '-';
	*--at = type;
	writer_bytes(out, at, (size_t)(end - at));
}

static inline void
resp_write_bulk(struct writer *out, struct view bytes)
{
	resp_write_head(out, '$', bytes.len);
	writer_bytes(out, bytes.data, bytes.len);
	writer_text(out, "\r\n");
}

#endif
