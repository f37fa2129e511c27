#include "slipringd/config/users_file.h"

#include <stdlib.h>

#include "control/secret_file.h"
#include "proto/resp/access/categories.h"

static const char setting[] = "auth.users_file";

const char *
users_file_openness(const struct acl_users *users)
{
	return !acl_allows_all_keys(acl_users_stranger(users), ACL_ANY) ? NULL :
	    "The default user of auth.users_file needs no password, so any client can use all keys without a login. "
	    "Give it a password, or make its line: user default off";
}

/* A users file opens the ports that a password would open, so it must then ask for one. */
static const char *
find_need_of_password(const struct config *config)
{
	if (config->tls_only && *config->tls_client_ca)
		return NULL;
	if (config->auth_required)
		return "auth.required is set";
	return config_is_loopback(config) || config->sockets_insecure ? NULL :
	    "other machines can reach sockets.bind, while sockets.insecure is false";
}

static struct acl_users *
parse_text(const struct config *config, const char *text, struct error *error)
{
	struct acl_catalogue *catalogue = malloc(sizeof *catalogue);
	struct acl_users *users;

	if (!catalogue) {
		error_set(error, STATUS_NO_MEMORY, "no memory is left to read it");
		return NULL;
	}
	resp_fill_catalogue(catalogue, config->resp_database);
	users = acl_users_parse(text, catalogue, config_has_resp_password(config) || *config->memcached_password_file,
	    error);
	free(catalogue);
	return users;
}

/* Redis saves a file that everybody may read, but with hashes only. */
static bool
check_users(const struct config *config, const struct acl_users *users, bool is_exposed, struct problems *problems)
{
	const char *path = config->auth_users_file, *need = find_need_of_password(config);
	const uint32_t errors = problems->errors;
	struct error typo;

	if (is_exposed)
		problems_add(problems, !users->had_clear_passwords,
		    "%s %s: others may read its %s: chmod 600 %s (or 640, with a group of this process)", setting, path,
		    users->had_clear_passwords ? "passwords" : "hashes of passwords", path);
	if (need && acl_users_stranger(users)->is_on)
		problems_add(problems, false, "%s %s: the default user needs no password, and %s. Give it a password, "
		    "or make its line: user default off", setting, path, need);
	else if (users_file_openness(users))
		problems_add(problems, true, "%s", users_file_openness(users));
	if (acl_users_find_typo(users, NULL, &typo))
		problems_add(problems, true, "%s %s: %s", setting, path, typo.text);
	return problems->errors == errors;
}

struct acl_users *
users_file_read(const struct config *config, struct problems *problems)
{
	struct acl_users *users;
	struct error error;
	bool is_exposed;
	char *text = secret_file_read_users(setting, config->auth_users_file, &is_exposed, &error);

	if (!text) {
		problems_add(problems, false, "%s", error.text);
		return NULL;
	}
	users = parse_text(config, text, &error);
	secret_file_free(text);
	if (!users)
		problems_add(problems, false, "%s %s: %s", setting, config->auth_users_file, error.text);
	else if (check_users(config, users, is_exposed, problems))
		return users;
	acl_users_free(users);
	return NULL;
}
