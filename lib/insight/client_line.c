#include "insight/client_line.h"

#include <stdio.h>

enum { FIELD_VALUE_MAX = 128 };

/* Takes the text before the first `end`, or all of it. */
static struct view
take_until(struct view *text, uint8_t end)
{
	const uint8_t *found = text->len > 0 ? memchr(text->data, end, text->len) : NULL;
	const struct view taken = view_of(text->data, found ? (uint32_t)(found - text->data) : text->len);

	*text = view_after(*text, taken.len + (found != NULL));
	return taken;
}

bool
client_lines_next(struct view *lines, struct view *line)
{
	const uint32_t len = lines->len;

	*line = take_until(lines, '\n');
	return line->len < len;
}

bool
client_line_next(struct view *line, struct view *name, struct view *value)
{
	if (line->len == 0)
		return false;
	*value = take_until(line, ' ');
	*name = take_until(value, '=');
	return true;
}

static struct view
find_field(struct view line, struct view wanted)
{
	struct view name, value;

	while (client_line_next(&line, &name, &value))
		if (view_equal(name, wanted))
			return value;
	return view_text("");
}

struct view
client_line_field(struct view line, const char *name)
{
	return find_field(line, view_text(name));
}

struct view
client_line_type(struct view line)
{
	const struct view flags = client_line_field(line, "flags");

	return view_text(memchr(flags.data, 'P', flags.len) ? "pubsub" : "normal");
}

bool
client_line_number(struct view text, uint64_t *number)
{
	uint32_t digits = 0;

	for (*number = 0; digits < text.len && text.data[digits] >= '0' && text.data[digits] <= '9'; digits++)
		*number = digits < 18 ? *number * 10 + (text.data[digits] - '0') : UINT64_MAX;
	return digits > 0 && digits <= 18 && digits == text.len;
}

void
client_filter_add(struct writer *filter, const char *name, struct view value)
{
	bool is_possible = value.len <= FIELD_VALUE_MAX;

	for (uint32_t i = 0; is_possible && i < value.len; i++)
		is_possible = value.data[i] > ' ' && value.data[i] != 0x7f;
	if (!is_possible)
		value = view_text("\x7f");
	writer_text(filter, name);
	writer_u8(filter, '=');
	writer_bytes(filter, value.data, value.len);
	writer_u8(filter, ' ');
}

void
client_filter_add_number(struct writer *filter, const char *name, uint64_t value)
{
	char text[24];

	snprintf(text, sizeof text, "%llu", (unsigned long long)value);
	client_filter_add(filter, name, view_text(text));
}

/* "10.0.0.1:5" or "[fd09::1]:5" */
static struct view
host_of(struct view address)
{
	if (address.len > 0 && address.data[0] == '[') {
		address = view_after(address, 1);
		return take_until(&address, ']');
	}
	return take_until(&address, ':');
}

static bool
field_matches(struct view name, struct view wanted, struct view line)
{
	uint64_t age, least;

	if (view_equal(name, view_text("host")))
		return view_equal(wanted, host_of(client_line_field(line, "addr")));
	if (view_equal(name, view_text("spare")))
		return !view_equal(wanted, client_line_field(line, "id"));
	if (view_equal(name, view_text("maxage")))
		return client_line_number(wanted, &least) && client_line_number(client_line_field(line, "age"), &age) &&
		    age >= least;
	if (view_equal(name, view_text("type")))
		return view_equal(wanted, client_line_type(line));
	return view_equal(wanted, find_field(line, name));
}

bool
client_filter_matches(struct view filter, struct view line)
{
	struct view name, wanted;

	while (client_line_next(&filter, &name, &wanted))
		if (!field_matches(name, wanted, line))
			return false;
	return true;
}
