#include "slipring/migrate/info.h"

#include <stdio.h>

struct view
info_split(struct view *rest, char separator)
{
	const uint8_t *end = rest->len > 0 ? memchr(rest->data, separator, rest->len) : NULL;
	const struct view part = view_of(rest->data, end ? (uint32_t)(end - rest->data) : rest->len);

	*rest = end ? view_after(*rest, part.len + 1) : view_text("");
	return part;
}

static bool
has_digit_at(struct view text, uint32_t at)
{
	return at < text.len && text.data[at] >= '0' && text.data[at] <= '9';
}

static uint64_t
leading_number(struct view text)
{
	uint64_t number = 0;

	for (uint32_t i = 0; has_digit_at(text, i); i++)
		number = 10 * number + (text.data[i] - '0');
	return number;
}

struct view
info_value(struct view info, const char *name)
{
	char start[64];
	const uint32_t len = (uint32_t)snprintf(start, sizeof start, "\n%s:", name);
	const uint8_t *at = memmem(info.data, info.len, start, len);

	if (!at)
		return view_of(NULL, 0);
	info = view_after(info, (uint32_t)(at - info.data) + len);
	return info_split(&info, '\r');
}

uint64_t
info_number(struct view info, const char *name)
{
	return leading_number(info_value(info, name));
}

bool
info_says(struct view info, const char *name, const char *value)
{
	return view_equal(info_value(info, name), view_text(value));
}

bool
info_next_row(struct view *info, const char *prefix, uint64_t *number, struct view *row)
{
	const struct view start = view_text(prefix);

	while (info->len > 0) {
		struct view line = info_split(info, '\n');
		const struct view name = info_split(&line, ':');

		if (view_begins_with(name, start) && has_digit_at(name, start.len)) {
			*number = leading_number(view_after(name, start.len));
			*row = info_split(&line, '\r');
			return true;
		}
	}
	return false;
}

struct view
row_value(struct view row, const char *name)
{
	while (row.len > 0) {
		struct view field = info_split(&row, ',');

		if (view_equal(info_split(&field, '='), view_text(name)))
			return field;
	}
	return view_of(NULL, 0);
}

uint64_t
row_number(struct view row, const char *name)
{
	return leading_number(row_value(row, name));
}
