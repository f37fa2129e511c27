#include "slipringd/config/users_file.h"

#include <stdlib.h>

#include "control/secret_file.h"
#include "proto/resp/access/categories.h"
#include "slipringd/config/ports.h"

static const char setting[] = "auth.users_file";

const char *
users_file_openness(const struct acl_users *users)
{
	return !acl_allows_all_keys(acl_users_stranger(users), ACL_ANY) ? NULL :
	    "The default user of auth.users_file needs no password, so any client can use all keys without a login. "
	    "Give it a password, or make its line: user default off";
}

/* Finds a port that relies on the default user's password, and that the user has not left open. */
static bool
find_need_of_password(const struct config *config, struct door *door)
{
	if (!config->auth_required && (!config_is_exposed(config) || config->sockets_insecure))
		return false;
	for (enum door_id id = 0; id < DOOR_CLIENT_PORTS; id++) {
		*door = ports_door(config, id);
		if (door->guard == GUARD_USERS && door->reach == REACH_NETWORK &&
		    !ports_is_left_open(config, door->protocol))
			return true;
	}
	return false;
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

static bool
check_users(const struct config *config, const struct acl_users *users, struct problems *problems)
{
	struct door door;

	if (acl_users_stranger(users)->is_on && find_need_of_password(config, &door)) {
		problems_add(problems, false, "%s %s: the default user needs no password, and %s %s. Give it a "
		    "password, or make its line: user default off%s%s", setting, config->auth_users_file,
		    config->auth_required ? "auth.required is set for" : "other machines can reach", door.setting,
		    config->auth_required ? "" : ". To leave that port open, add to auth.open: ",
		    config->auth_required ? "" : door.protocol);
		return false;
	}
	if (users_file_openness(users))
		problems_add(problems, true, "%s", users_file_openness(users));
	return true;
}

struct acl_users *
users_file_read(const struct config *config, struct problems *problems)
{
	struct acl_users *users;
	struct error error;
	char *text = secret_file_read_users(setting, config->auth_users_file, &error);

	if (!text) {
		problems_add(problems, false, "%s", error.text);
		return NULL;
	}
	users = parse_text(config, text, &error);
	secret_file_free(text);
	if (!users)
		problems_add(problems, false, "%s %s: %s", setting, config->auth_users_file, error.text);
	else if (check_users(config, users, problems))
		return users;
	acl_users_free(users);
	return NULL;
}
