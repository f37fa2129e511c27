#include "acl/typos.h"

#include <ctype.h>

static bool
is_in_name(uint8_t byte)
{
	return byte != 0 && byte < 0x80 && (isalnum(byte) || strchr("_-.|@", byte));
}

bool
typo_is_one_name(struct view text)
{
	for (uint32_t i = 0; i < text.len; i++)
		if (!is_in_name(text.data[i]))
			return false;
	return true;
}

bool
typo_is_module_command(struct view name)
{
	return name.len > 2 && typo_is_one_name(name) && memchr(name.data + 1, '.', name.len - 2);
}

bool
typo_next_denial(struct typo_walk *walk, struct view *name)
{
	while (walk->rest.len > 0) {
		const uint8_t first = walk->rest.data[0];
		uint32_t len = 0;

		if (first == '-' || first == '+')
			walk->denies = first == '-';
		while (first != '-' && len < walk->rest.len && is_in_name(walk->rest.data[len]))
			len++;
		/* A full stop may end the sentence that the rule was copied from. */
		*name = view_of(walk->rest.data, len - (len > 0 && walk->rest.data[len - 1] == '.'));
		walk->rest = view_after(walk->rest, len > 0 ? len : 1);
		if (name->len > 0 && walk->denies)
			return true;
	}
	return false;
}

struct view
typo_behind_pattern(struct view rule)
{
	const struct view mark = view_text("\xc2\xa0-");

	for (; rule.len > 0; rule = view_after(rule, 1))
		if (view_begins_with(rule, mark))
			return view_after(rule, mark.len - 1);
	return rule;
}
