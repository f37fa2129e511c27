#include "proto/resp/access/categories.h"

#include "base/check.h"
#include "proto/resp/commands/missing.h"

#define OF(suffix) (1u << ACL_CATEGORY_##suffix)

_Static_assert((int)RESP_RIGHT_FAILOVER < (int)ACL_COMMANDS_MAX, "a user has a bit for each command");

static uint32_t
categories_of_group(const char *group)
{
	enum acl_category category;

	if (strcmp(group, "server") == 0 || strcmp(group, "cluster") == 0)
		return 0;
	category = strcmp(group, "generic") == 0 ? ACL_CATEGORY_KEYSPACE :
	    strcmp(group, "transactions") == 0 ? ACL_CATEGORY_TRANSACTION :
	    strcmp(group, "sorted-set") == 0 ? ACL_CATEGORY_SORTED_SET : acl_category_find(view_text(group));
	CHECK(category != ACL_CATEGORY_COUNT);
	return 1u << category;
}

/* What the flags do not say. Mostly that is the group. */
static uint32_t
categories_of_subject(const struct resp_command *command)
{
	if (strncmp(command->name, "command", strlen("command")) == 0)
		return OF(CONNECTION);
	if (command->flags & RESP_FLAG_CONTAINER)
		return 0;
	switch (command->verb) {
	case RESP_ASKING: case RESP_READONLY: case RESP_READWRITE:
		return OF(CONNECTION);
	case RESP_WAIT: case RESP_WAITAOF:
		return OF(CONNECTION) | OF(BLOCKING);
	case RESP_DBSIZE:
		return OF(KEYSPACE);
	case RESP_FLUSHALL: case RESP_FLUSHDB: case RESP_KEYS:
	case RESP_RESTORE: case RESP_RESTORE_ASKING: case RESP_SLIPRING_LOAD:
		return OF(KEYSPACE) | OF(DANGEROUS);
	case RESP_SORT: case RESP_SORT_RO:
		return OF(SET) | OF(SORTED_SET) | OF(LIST) | OF(DANGEROUS);
	case RESP_INFO:
		return OF(DANGEROUS);
	case RESP_LASTSAVE: case RESP_ROLE: /* MONITOR shows these, so they lack the flag ADMIN */
		return OF(ADMIN) | OF(DANGEROUS);
	case RESP_PUBSUB_HELP:
		return 0;
	default:
		return categories_of_group(command->group);
	}
}

uint32_t
resp_categories(const struct resp_command *command)
{
	const uint32_t flags = command->flags;

	return categories_of_subject(command) | (flags & RESP_FLAG_FAST ? OF(FAST) : OF(SLOW)) |
	    (flags & RESP_FLAG_READ ? OF(READ) : 0) | (flags & RESP_FLAG_WRITE ? OF(WRITE) : 0) |
	    (flags & RESP_FLAG_BLOCKING ? OF(BLOCKING) : 0) | (flags & RESP_FLAG_ADMIN ? OF(ADMIN) | OF(DANGEROUS) : 0);
}

static bool
is_missing(struct view name)
{
	const uint8_t *bar = memchr(name.data, '|', name.len);
	const uint32_t len = bar ? (uint32_t)(bar - name.data) : name.len;

	return resp_advice_for(view_of(name.data, len), view_after(name, len + (bar != NULL))) != NULL;
}

void
resp_fill_catalogue(struct acl_catalogue *catalogue, uint32_t database_alias)
{
	*catalogue = (struct acl_catalogue){ .database_alias = database_alias, .is_missing = is_missing };
	for (enum resp_verb verb = RESP_NONE + 1; verb < RESP_VERB_COUNT; verb++) {
		const struct resp_command *command = resp_command(verb);

		catalogue->commands[verb] = (struct acl_command){ command->name, resp_categories(command),
			(command->flags & RESP_FLAG_CONTAINER) != 0 };
	}
	catalogue->commands[RESP_RIGHT_SENTINEL] = (struct acl_command){ "sentinel", OF(SLOW), true };
	catalogue->commands[RESP_RIGHT_FAILOVER] =
	    (struct acl_command){ "sentinel|failover", OF(ADMIN) | OF(DANGEROUS) | OF(SLOW), false };
}
