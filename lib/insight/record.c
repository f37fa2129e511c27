#include "insight/record.h"

#include <stdio.h>

#include "base/check.h"

void
record_begin(struct command_record *record, uint64_t date_ms, const uint8_t ip[16], uint16_t port, struct view name)
{
	name.len = name.len < RECORD_NAME_MAX ? name.len : RECORD_NAME_MAX;
	memset(record, 0, offsetof(struct command_record, lens));
	record->date_ms = date_ms;
	memcpy(record->ip, ip, sizeof record->ip);
	record->port = port;
	record->name_len = (uint8_t)name.len;
	if (name.len > 0)
		memcpy(record->name, name.data, name.len);
}

bool
record_add(struct command_record *record, struct view arg, uint32_t left)
{
	uint32_t len = !arg.data ? 0 : arg.len < RECORD_ARG_KEPT ? arg.len : RECORD_ARG_KEPT;
	char *text;

	CHECK(record->count < RECORD_ARGS_MAX);
	text = (char *)record->args[record->count];
	if (len > 0)
		memcpy(text, arg.data, len);
	if (record->count == RECORD_ARGS_MAX - 1 && left > 1)
		len = (uint32_t)snprintf(text, RECORD_ARG_MAX, "... (%u more arguments)", left);
	else if (len < arg.len)
		len += (uint32_t)snprintf(text + len, RECORD_ARG_MAX - len, "... (%u more bytes)", arg.len - len);
	record->lens[record->count++] = (uint8_t)len;
	return record->count < RECORD_ARGS_MAX;
}

struct view
record_encode(const struct command_record *record, uint8_t bytes[RECORD_SIZE])
{
	struct writer out = writer_of(bytes, RECORD_SIZE);

	writer_le64(&out, record->id);
	writer_le64(&out, record->date_ms);
	writer_le64(&out, record->duration_us);
	writer_bytes(&out, record->ip, sizeof record->ip);
	writer_le16(&out, record->port);
	writer_le16(&out, record->database);
	writer_u8(&out, record->name_len);
	writer_u8(&out, record->count);
	writer_bytes(&out, record->name, record->name_len);
	for (uint32_t i = 0; i < record->count; i++) {
		writer_u8(&out, record->lens[i]);
		writer_bytes(&out, record->args[i], record->lens[i]);
	}
	CHECK(!out.failed);
	return view_of(bytes, (uint32_t)(out.at - bytes));
}

static void
read_bytes(struct reader *in, uint8_t *room, uint32_t size, uint32_t len)
{
	const uint8_t *bytes = reader_take(in, len);

	in->failed |= len > size;
	if (!in->failed && len > 0)
		memcpy(room, bytes, len);
}

bool
record_read(struct reader *in, struct command_record *record)
{
	if (in->failed || reader_left(in) == 0)
		return false;
	record->id = reader_le64(in);
	record->date_ms = reader_le64(in);
	record->duration_us = reader_le64(in);
	read_bytes(in, record->ip, sizeof record->ip, sizeof record->ip);
	record->port = reader_le16(in);
	record->database = reader_le16(in);
	record->name_len = reader_u8(in);
	record->count = reader_u8(in);
	in->failed |= record->count > RECORD_ARGS_MAX;
	read_bytes(in, record->name, RECORD_NAME_MAX, record->name_len);
	for (uint32_t i = 0; !in->failed && i < record->count; i++) {
		record->lens[i] = reader_u8(in);
		read_bytes(in, record->args[i], RECORD_ARG_MAX, record->lens[i]);
	}
	return !in->failed;
}

void
record_quote(struct writer *out, struct view bytes)
{
	static const char special[] = "\"\\\n\r\t\a\b", letters[] = "\"\\nrtab", digits[] = "0123456789abcdef";

	writer_u8(out, '"');
	for (uint32_t i = 0; i < bytes.len; i++) {
		const uint8_t byte = bytes.data[i];
		const char *escape = byte < ' ' || byte == '"' || byte == '\\' ?
		    memchr(special, byte, sizeof special - 1) : NULL;

		if (escape)
			writer_bytes(out, (char[]){ '\\', letters[escape - special] }, 2);
		else if (byte < ' ' || byte > '~')
			writer_bytes(out, (char[]){ '\\', 'x', digits[byte >> 4], digits[byte & 15] }, 4);
		else
			writer_u8(out, byte);
	}
	writer_u8(out, '"');
}
