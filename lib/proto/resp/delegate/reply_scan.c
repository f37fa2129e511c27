#include "proto/resp/delegate/reply_scan.h"

static void
end_line(struct reply_scan *scan)
{
	const uint8_t type = scan->type;

	scan->type = 0;
	scan->lines_left--;
	if (scan->is_negative) /* a null of RESP2 */
		return;
	if (type == '$' || type == '=' || type == '!')
		scan->bytes_left = scan->number + 2;
	else if (type == '*' || type == '~' || type == '>')
		scan->lines_left += scan->number;
	else if (type == '%')
		scan->lines_left += 2 * scan->number;
}

static void
take_line_byte(struct reply_scan *scan, uint8_t byte)
{
	if (scan->type == 0)
		*scan = (struct reply_scan){ .lines_left = scan->lines_left, .type = byte };
	else if (byte >= '0' && byte <= '9')
		scan->number = 10 * scan->number + (uint8_t)(byte - '0');
	else if (byte == '-')
		scan->is_negative = true;
	else if (byte == '\n')
		end_line(scan);
}

uint32_t
reply_scan_take(struct reply_scan *scan, struct view bytes)
{
	uint32_t at = 0;

	if (reply_scan_is_complete(scan))
		scan->lines_left = 1;
	while (at < bytes.len && !reply_scan_is_complete(scan)) {
		const uint32_t len = scan->bytes_left < bytes.len - at ? (uint32_t)scan->bytes_left : bytes.len - at;

		scan->bytes_left -= len;
		at += len;
		if (len == 0)
			take_line_byte(scan, bytes.data[at++]);
	}
	return at;
}
