#include "acl/user.h"

#include <strings.h>

#include "base/glob.h"

#define TEXT(literal) { (const uint8_t *)(literal), sizeof(literal) - 1 }

const struct acl_user acl_everybody = {
	.commands = { [0 ... ACL_COMMANDS_MAX / 64 - 1] = UINT64_MAX },
	.keys.access_to_all = ACL_READ_WRITE, .channels.access_to_all = ACL_READ_WRITE, .databases = ACL_ALL_DATABASES,
	.is_on = true, .is_unrestricted = true, .rights_digest = 1,
	.name = TEXT("default"), .keys_text = TEXT("~*"), .channels_text = TEXT("&*"), .commands_text = TEXT("+@all"),
};

const struct acl_user acl_nobody = { .name = TEXT("default") };

bool
acl_is_word(struct view text, struct view word)
{
	return text.len == word.len && (text.len == 0 ||
	    (!memchr(text.data, 0, text.len) &&
	    strncasecmp((const char *)text.data, (const char *)word.data, text.len) == 0));
}

const char *
acl_category_name(enum acl_category category)
{
	static const char *const names[] = {
#define ACL_CATEGORY(suffix, name) name,
#include "acl/category.def"
#undef ACL_CATEGORY
	};

	return names[category];
}

enum acl_category
acl_category_find(struct view name)
{
	enum acl_category category = 0;

	while (category < ACL_CATEGORY_COUNT && !acl_is_word(name, view_text(acl_category_name(category))))
		category++;
	return category;
}

bool
acl_has_password(const struct acl_user *user, struct view password)
{
	struct acl_password given;
	bool found = user->needs_no_password;

	seal_sha256(password.data, password.len, given.sha256);
	for (uint32_t i = 0; i < user->password_count; i++)
		found |= seal_equal(&given, &user->passwords[i], sizeof given);
	return found;
}

bool
acl_has_exception(const struct acl_user *user, uint16_t command, struct view argument)
{
	for (uint32_t i = 0; i < user->exception_count; i++)
		if (user->exceptions[i].command == command && acl_is_word(argument, user->exceptions[i].argument))
			return true;
	return false;
}

static bool __attribute__((noinline))
matches_glob(struct view pattern, struct view text)
{
	struct glob_effort effort;

	/* The automaton's table has 4 KiB, and is not worth clearing for one name. */
	memset(&effort, 0, offsetof(struct glob_effort, automaton.matching));
	effort.compile_tried = true;
	return glob_matches(pattern, text, false, &effort);
}

static inline bool
has_prefix_of(struct view text, const struct acl_pattern *pattern)
{
	return view_begins_with(text, view_of(pattern->text.data, pattern->text.len - 1));
}

static inline bool
matches_any(const struct acl_patterns *patterns, struct view text, enum acl_access access)
{
	for (uint32_t i = 0; i < patterns->count; i++) {
		const struct acl_pattern *pattern = &patterns->list[i];

		if ((pattern->access & access) == access &&
		    (pattern->is_prefix ? has_prefix_of(text, pattern) : matches_glob(pattern->text, text)))
			return true;
	}
	return false;
}

bool
acl_allows_key(const struct acl_user *user, struct view key, enum acl_access access)
{
	return acl_allows_all_keys(user, access) || matches_any(&user->keys, key, access);
}

bool
acl_allows_prefix(const struct acl_user *user, struct view prefix)
{
	for (uint32_t i = 0; i < user->keys.count; i++) {
		const struct acl_pattern *pattern = &user->keys.list[i];

		if ((pattern->access & ACL_READ) && pattern->is_prefix && has_prefix_of(prefix, pattern))
			return true;
	}
	return acl_allows_all_keys(user, ACL_READ);
}

bool
acl_allows_channel(const struct acl_user *user, struct view name, bool is_pattern)
{
	if (user->channels.access_to_all != 0)
		return true;
	for (uint32_t i = 0; is_pattern && i < user->channels.count; i++)
		if (view_equal(name, user->channels.list[i].text))
			return true;
	return !is_pattern && matches_any(&user->channels, name, ACL_ANY);
}
