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
	return name.len > 2 && memchr(name.data + 1, '.', name.len - 2);
}

bool
typo_has_glued_denial(struct view name)
{
	for (uint32_t i = 1; i < name.len; i++)
		if (name.data[i] == '-' && !is_in_name(name.data[i - 1]))
			return true;
	return false;
}

bool
typo_is_in_pattern(struct view rule)
{
	static const char mark[] = "\xc2\xa0-";

	return memmem(rule.data, rule.len, mark, sizeof mark - 1) != NULL;
}
