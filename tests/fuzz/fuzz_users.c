/* A users file. What is accepted must mean the same when it is read again from the lines of ACL LIST. */
#include <stdlib.h>

#include "acl/users.h"
#include "base/check.h"
#include "proto/resp/access/categories.h"

static struct acl_catalogue catalogue;

static char *
list_users(const struct acl_users *users)
{
	size_t size = 1, len = 0;
	char *text;

	for (uint32_t i = 0; i < users->count; i++)
		size += users->list[i].line.len + 1;
	text = calloc(1, size);
	CHECK(text);
	for (uint32_t i = 0; i < users->count; i++) {
		memcpy(text + len, users->list[i].line.data, users->list[i].line.len);
		len += users->list[i].line.len;
		text[len++] = '\n';
	}
	return text;
}

static void
check_same(const struct acl_user *user, const struct acl_user *again, struct view key)
{
	CHECK(again && user->is_on == again->is_on && user->needs_no_password == again->needs_no_password);
	CHECK(memcmp(user->commands, again->commands, sizeof user->commands) == 0);
	CHECK(user->databases == again->databases && user->is_unrestricted == again->is_unrestricted);
	CHECK(acl_has_password(user, key) == acl_has_password(again, key));
	CHECK(acl_allows_channel(user, key, false) == acl_allows_channel(again, key, false));
	for (enum acl_access access = ACL_ANY; access <= ACL_READ_WRITE; access++)
		CHECK(acl_allows_key(user, key, access) == acl_allows_key(again, key, access));
	CHECK(!acl_allows_prefix(user, key) || acl_allows_key(user, key, ACL_READ));
	for (uint32_t i = 0; i < user->exception_count; i++)
		CHECK(acl_allows_command(again, user->exceptions[i].command) ||
		    acl_has_exception(again, user->exceptions[i].command, user->exceptions[i].argument));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size), *listed;
	const uint32_t key_len = size < 4 ? (uint32_t)size : 4;
	struct acl_users *users, *again;
	struct error error;

	if (!catalogue.commands[RESP_GET].name)
		resp_fill_catalogue(&catalogue, 3);
	users = acl_users_parse(text, &catalogue, size % 2, &error);
	free(text);
	if (!users) {
		CHECK(strncmp(error.text, "line ", 5) == 0);
		return 0;
	}
	listed = list_users(users);
	again = acl_users_parse(listed, &catalogue, false, &error);
	/* As in Redis, %RW~* may have other patterns behind it, but is listed as ~*, which may not. */
	CHECK(again || strstr(error.text, "an earlier rule allows all keys") || strstr(error.text, "at most 2048"));
	for (uint32_t i = 0; again && i < users->count; i++)
		check_same(&users->list[i], acl_users_named(again, users->list[i].name),
		    view_of(data + size - key_len, key_len));
	acl_users_free(again);
	acl_users_free(users);
	free(listed);
	return 0;
}
