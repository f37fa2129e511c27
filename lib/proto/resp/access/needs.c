#include "proto/resp/access/needs.h"

#include "proto/resp/database.h"
#include "proto/resp/keys.h"

static const struct acl_denial allowed;

static struct acl_denial
deny_unless(bool is_allowed, enum acl_reason reason, struct view object)
{
	return is_allowed ? allowed : (struct acl_denial){ reason, object };
}

static bool
has_word(const struct resp_args *args, uint32_t first, const char *word, const char *other)
{
	struct resp_walk walk;
	struct view arg;

	if (first >= args->count)
		return false;
	for (walk = resp_walk_from(args, first); resp_walk_next(&walk, &arg);)
		if (resp_is(arg, word) || resp_is(arg, other))
			return true;
	return false;
}

/* --- databases -------------------------------------------------------------------------------- */

static bool
find_database(const struct resp_question *q, struct view argument, uint8_t *database)
{
	int64_t number;

	return resp_number(argument, &number) && resp_database_of(q->rules, number, database) == RESP_REPLY_OK;
}

uint8_t
resp_database_behind(const struct resp_question *q)
{
	uint8_t database = q->database;

	if (q->command->verb == RESP_SELECT && q->args->count > 1)
		find_database(q, q->args->at[1], &database);
	return database;
}

/* The command itself refuses a number that is no database's. The owner may know databases that this node withholds. */
static struct acl_denial
judge_named_database(const struct resp_question *q, struct view argument)
{
	const struct database_rules rules = { .alias = q->rules->alias };
	uint8_t database;

	return deny_unless(!find_database(&(struct resp_question){ .rules = &rules }, argument, &database) ||
	    acl_allows_database(q->user, database), ACL_DATABASE, argument);
}

static struct acl_denial
judge_copy(const struct resp_question *q)
{
	struct acl_denial denial = allowed;
	struct resp_walk walk;
	struct view arg;

	if (q->args->count <= 3)
		return allowed;
	for (walk = resp_walk_from(q->args, 3); denial.reason == ACL_ALLOWED && resp_walk_next(&walk, &arg);)
		if (resp_is(arg, "db") && resp_walk_next(&walk, &arg))
			denial = judge_named_database(q, arg);
	return denial;
}

static bool
uses_database(const struct resp_command *command)
{
	return (command->flags & (RESP_FLAG_READ | RESP_FLAG_WRITE | RESP_FLAG_SCRIPT)) ||
	    command->verb == RESP_WATCH || command->parse == resp_parse_cluster_slot_keys;
}

static struct acl_denial
judge_databases(const struct resp_question *q)
{
	const enum resp_verb verb = q->command->verb;
	const struct view name = view_text(q->command->name);

	if (verb == RESP_FLUSHALL || verb == RESP_MONITOR ||
	    (verb == RESP_CLIENT_TRACKING && has_word(q->args, 3, "bcast", "bcast")) ||
	    (uses_database(q->command) && !acl_allows_database(q->user, q->database)))
		return (struct acl_denial){ ACL_DATABASE, name };
	if (verb == RESP_SELECT && q->args->count > 1)
		return judge_named_database(q, q->args->at[1]);
	if (verb == RESP_MOVE && q->args->count > 2)
		return judge_named_database(q, q->args->at[2]);
	return verb == RESP_COPY ? judge_copy(q) : allowed;
}

/* --- keys ------------------------------------------------------------------------------------- */

/* A write needs both rights, unless its entry in command.def says that it reveals nothing. */
enum acl_access
resp_key_access(const struct resp_command *command, const struct resp_args *args, uint32_t skipped, bool is_first)
{
	const uint32_t flags = command->flags;

	switch (command->verb) {
	case RESP_SET:
		return has_word(args, skipped + 3, "get", "ifeq") ? ACL_READ_WRITE : ACL_WRITE;
	case RESP_BITFIELD:
		return has_word(args, skipped + 2, "set", "incrby") ? ACL_READ_WRITE : ACL_READ;
	case RESP_XREADGROUP: /* although it changes the group */
		return ACL_READ;
	case RESP_COPY:
		return is_first ? ACL_READ : ACL_WRITE;
	case RESP_PFMERGE:
		return is_first ? ACL_READ_WRITE : ACL_READ;
	default:
		break;
	}
	if (flags & RESP_FLAG_STORE_OPTION)
		return is_first ? ACL_READ : ACL_WRITE;
	if (flags & RESP_FLAG_METADATA)
		return ACL_ANY;
	if ((flags & RESP_FLAG_READ) || resp_is_read_only_script(command))
		return ACL_READ;
	if (flags & RESP_FLAG_STORES)
		return is_first ? ACL_WRITE : ACL_READ;
	return (flags & RESP_FLAG_BLIND) || ((flags & RESP_FLAG_MOVES) && !is_first) ? ACL_WRITE : ACL_READ_WRITE;
}

/* Unlike resp_keys_next(), this takes keys that are not valid, too. */
static struct acl_denial
judge_named_keys(const struct resp_question *q)
{
	struct resp_keys keys = resp_keys_of(q->command, q->args);
	const struct resp_key_places *places = &keys.places;
	struct view key;

	for (uint32_t i = places->first; i < places->end && resp_walk_next(&keys.walk, &key); i++)
		if (i != places->numkeys && (i - places->first) % places->step == 0 &&
		    !acl_allows_key(q->user, key, resp_key_access(q->command, q->args, 0, i == places->first)))
			return (struct acl_denial){ ACL_KEY, key };
	return allowed;
}

/* BCAST names every key that begins with one of its prefixes. */
static struct acl_denial
judge_tracking(const struct resp_question *q)
{
	struct view arg, prefix = view_of("", 0);
	bool has_prefix = false;

	if (!has_word(q->args, 3, "bcast", "bcast"))
		return allowed;
	for (struct resp_walk walk = resp_walk_from(q->args, 3); resp_walk_next(&walk, &arg);) {
		if (!resp_is(arg, "prefix") || !resp_walk_next(&walk, &prefix))
			continue;
		if (!acl_allows_prefix(q->user, prefix))
			return (struct acl_denial){ ACL_KEY, prefix };
		has_prefix = true;
	}
	return deny_unless(has_prefix || acl_allows_all_keys(q->user, ACL_READ), ACL_KEY, view_text("*"));
}

/* A pattern with a star can name any key. A value of another option may be taken for BY or GET, which errs safely. */
static bool
has_key_pattern(const struct resp_args *args)
{
	struct view arg, previous = view_text("");

	for (struct resp_walk walk = resp_walk_from(args, 2); resp_walk_next(&walk, &arg); previous = arg)
		if ((resp_is(previous, "by") || resp_is(previous, "get")) && memchr(arg.data, '*', arg.len))
			return true;
	return false;
}

static struct acl_denial
judge_keys(const struct resp_question *q)
{
	switch (q->command->verb) {
	case RESP_FLUSHALL: case RESP_FLUSHDB:
		return deny_unless(acl_allows_all_keys(q->user, ACL_WRITE), ACL_KEY, view_text("*"));
	case RESP_MONITOR: case RESP_RANDOMKEY: case RESP_CLUSTER_GETKEYSINSLOT:
		return deny_unless(acl_allows_all_keys(q->user, ACL_READ), ACL_KEY, view_text("*"));
	case RESP_CLIENT_TRACKING:
		return judge_tracking(q);
	case RESP_SORT: case RESP_SORT_RO:
		if (q->args->count > 2 && has_key_pattern(q->args) && !acl_allows_all_keys(q->user, ACL_READ))
			return (struct acl_denial){ ACL_KEY, view_text("*") };
		break;
	default:
		break;
	}
	if (resp_has_one_key(q->command) && q->args->count > 1)
		return deny_unless(acl_allows_key(q->user, q->args->at[1],
		    resp_key_access(q->command, q->args, 0, true)), ACL_KEY, q->args->at[1]);
	return judge_named_keys(q);
}

/* --- channels --------------------------------------------------------------------------------- */

static struct acl_denial
judge_channels(const struct resp_question *q)
{
	const bool publishes = q->command->flags & RESP_FLAG_PUBLISH;
	struct view name;

	for (struct resp_walk walk = resp_walk_from(q->args, 1); resp_walk_next(&walk, &name);) {
		if (!acl_allows_channel(q->user, name, q->command->verb == RESP_PSUBSCRIBE))
			return (struct acl_denial){ ACL_CHANNEL, name };
		if (publishes)
			break;
	}
	return allowed;
}

/* --- a command -------------------------------------------------------------------------------- */

static bool
may_run(const struct resp_question *q)
{
	return acl_allows_command(q->user, q->command->verb) ||
	    (q->args->count > 1 && acl_has_exception(q->user, q->command->verb, q->args->at[1]));
}

struct acl_denial
resp_judge(const struct resp_question *q)
{
	const struct resp_command *command = q->command;
	struct acl_denial denial = allowed;

	if (q->user->is_unrestricted || (command->flags & RESP_FLAG_NO_AUTH))
		return allowed;
	if (q->user->databases != ACL_ALL_DATABASES) /* first, as in Valkey */
		denial = judge_databases(q);
	if (denial.reason != ACL_ALLOWED)
		return denial;
	if (!may_run(q))
		return (struct acl_denial){ ACL_COMMAND, view_text(command->name) };
	if ((command->flags & RESP_FLAG_PUBLISH) || command->compose == resp_compose_subscribe)
		return judge_channels(q);
	return acl_allows_all_keys(q->user, ACL_READ_WRITE) ? allowed : judge_keys(q);
}
