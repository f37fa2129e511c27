#include "slipringd/users.h"

#include <pthread.h>
#include <stdlib.h>

#include "slipringd/log.h"
#include "store/reclaim.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void
publish(struct acl *acl, const struct acl_users *users, const struct config *config)
{
	acl->certificates_log_in = config->auth_certificate_users;
	acl->users = users;
	log_info("auth.users_file: %u user%s", users->count, users->count == 1 ? "" : "s");
}

enum status
users_open(const struct config *config, struct acl **acl, struct error *error)
{
	struct problems problems = { .count = 0 };
	struct acl_users *users = config_has_users(config) ? users_file_read(config, &problems) : NULL;

	*acl = NULL;
	for (uint32_t i = 0; i < problems.count; i++) {
		if (!problems.list[i].warning)
			return error_set(error, STATUS_INVALID, "%s", problems.list[i].text);
		log_warn("%s", problems.list[i].text);
	}
	if (!users)
		return STATUS_OK;
	*acl = calloc(1, sizeof **acl);
	if (!*acl) {
		acl_users_free(users);
		return error_set(error, STATUS_NO_MEMORY, "no memory for the users");
	}
	publish(*acl, users, config);
	return STATUS_OK;
}

static void
free_users(const struct acl_users *users)
{
	acl_users_free((struct acl_users *)(uintptr_t)users);
}

void
users_close(struct acl *acl)
{
	if (acl)
		free_users(acl->users);
	free(acl);
}

/* A file that is empty or cut off, because it is still being written, must not change the default user's rights. */
struct acl_users *
users_read_again(const struct acl *acl, const struct config *config, struct problems *problems)
{
	struct acl_users *users = users_file_read(config, problems);

	if (!users || users->had_default || !acl_users(acl)->had_default)
		return users;
	problems_add(problems, false, "auth.users_file %s: it has no line for the default user any more, so it may be "
	    "incomplete. If that user is not needed, add: user default off", config->auth_users_file);
	acl_users_free(users);
	return NULL;
}

void
users_replace(struct acl *acl, struct acl_users *users, const struct config *config)
{
	const struct acl_users *former = users_lock(acl);

	publish(acl, users, config);
	acl->generation++;
	users_unlock();
	reclaim_wait();
	free_users(former);
}

const struct acl_users *
users_lock(const struct acl *acl)
{
	pthread_mutex_lock(&mutex);
	return acl_users(acl);
}

void
users_unlock(void)
{
	pthread_mutex_unlock(&mutex);
}

bool
users_need_login(const struct acl *acl)
{
	const bool is_open = acl_users_stranger(users_lock(acl))->is_on;

	users_unlock();
	return !is_open;
}

uint32_t
users_digest(const struct acl *acl)
{
	const uint32_t digest = acl ? users_lock(acl)->digest : 0;

	if (acl)
		users_unlock();
	return digest;
}
