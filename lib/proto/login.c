#include "proto/login.h"

#include <string.h>

static bool
is_secret(struct view given, struct view secret)
{
	uint8_t differs = given.len != secret.len;

	for (uint32_t i = 0; i < given.len; i++)
		differs |= given.data[i] ^ (secret.len > 0 ? secret.data[i % secret.len] : 0);
	return differs == 0;
}

/* Moves *lines past the line that it returns. */
static struct view
next_line(const char **lines)
{
	const struct view line = view_of(*lines, (uint32_t)strcspn(*lines, "\n"));

	*lines += line.len + ((*lines)[line.len] == '\n');
	return line;
}

bool
login_has_password(const char *lines, struct view password)
{
	bool found = false;

	while (*lines)
		found |= is_secret(password, next_line(&lines));
	return found;
}

bool
login_has_user(const char *lines, struct view user, struct view password)
{
	bool found = false;

	while (*lines) {
		const struct view line = next_line(&lines);
		const uint8_t *colon = memchr(line.data, ':', line.len);
		const uint32_t user_len = colon ? (uint32_t)(colon - line.data) : 0;
		const bool is_user = !colon || is_secret(user, view_of(line.data, user_len));

		found |= is_secret(password, colon ? view_after(line, user_len + 1) : line) && is_user;
	}
	return found;
}
