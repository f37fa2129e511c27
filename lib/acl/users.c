#include "acl/users.h"

#include <stdlib.h>
#include <xxhash.h>

#include "base/check.h"

#define BLANKS " \t\r"

enum { QUOTED_MAX = 60 };

struct parser {
	const struct acl_catalogue *catalogue;
	struct acl_users *users;
	struct error *error;
	bool default_has_password;
	uint32_t line_number;
};

const struct acl_user *
acl_users_named(const struct acl_users *users, struct view name)
{
	const struct acl_user *user = acl_users_find(users, acl_id_of(name));

	return user && view_equal(user->name, name) ? user : NULL;
}

static void
add_slot(struct acl_users *users, const struct acl_user *user)
{
	uint32_t slot = (uint32_t)user->id & users->slot_mask;

	while (users->slots[slot])
		slot = (slot + 1) & users->slot_mask;
	users->slots[slot] = user;
}

/* --- one line --------------------------------------------------------------------------------- */

/* Moves *at behind the word. It is empty at the end of the line. */
static struct view
next_word(char **at)
{
	const char *word = *at + strspn(*at, BLANKS);
	const size_t len = strcspn(word, BLANKS "\n");

	*at += (size_t)(word - *at) + len;
	return view_of(word, (uint32_t)len);
}

static bool
refuse_line(const struct parser *p, const char *reason)
{
	error_set(p->error, STATUS_INVALID, "line %u: %s", p->line_number, reason);
	return false;
}

/* A word behind a password may be the rest of one that has a blank. */
static bool
refuse_rule(const struct parser *p, struct view rule, uint32_t position, bool follows_password, const char *reason)
{
	if (follows_password || strchr("<>#!", rule.data[0]))
		error_set(p->error, STATUS_INVALID, "line %u, word %u: %s", p->line_number, position, reason);
	else
		error_set(p->error, STATUS_INVALID, "line %u, '%.*s': %s", p->line_number,
		    (int)(rule.len < QUOTED_MAX ? rule.len : QUOTED_MAX), (const char *)rule.data, reason);
	return false;
}

static bool
apply_rules(const struct parser *p, struct acl_draft *draft, char *at)
{
	bool follows_password = false;

	for (struct view rule; (rule = next_word(&at)).len > 0;) {
		const char *reason = acl_draft_apply(draft, rule);

		if (reason)
			return refuse_rule(p, rule, draft->rule_count + 2, follows_password, reason);
		follows_password = rule.data[0] == '>' || rule.data[0] == '<';
		if (follows_password)
			memset(at - rule.len, '*', rule.len);
	}
	return true;
}

static bool
add_user(const struct parser *p, struct view name, char *rules)
{
	struct acl_users *users = p->users;
	struct acl_draft draft;
	bool is_good, has_memory;

	acl_draft_begin(&draft, p->catalogue, name);
	is_good = apply_rules(p, &draft, rules);
	if (p->default_has_password && view_equal(name, acl_everybody.name))
		draft.user.needs_no_password = false;
	has_memory = acl_draft_end(&draft);
	users->list[users->count] = draft.user;
	add_slot(users, &users->list[users->count++]);
	return is_good && (has_memory || refuse_line(p, "no memory is left to read it"));
}

static bool
is_name(struct view name)
{
	for (uint32_t i = 0; i < name.len; i++)
		if (name.data[i] < ' ' || name.data[i] == 0x7f)
			return false;
	return name.len <= ACL_NAME_MAX;
}

static bool
parse_line(const struct parser *p, char *at)
{
	const struct view first = next_word(&at), name = next_word(&at);

	if (first.len == 0 || first.data[0] == '#')
		return true;
	if (!view_equal(first, view_text("user")) || name.len == 0)
		return refuse_line(p, "each line must begin with the word user and a name");
	if (!is_name(name))
		return refuse_line(p, "a user's name can have at most 128 bytes, and no control characters");
	if (acl_users_find(p->users, acl_id_of(name)))
		return refuse_line(p, "an earlier line has this user already");
	if (p->users->count == ACL_USERS_MAX)
		return refuse_line(p, "a file can have at most 10000 users");
	return add_user(p, name, at);
}

/* --- the file --------------------------------------------------------------------------------- */

static const char default_rules[] = " on nopass ~* &* +@all";

static struct acl_users *
create_users(const char *text)
{
	const size_t size = strlen(text) + 1;
	struct acl_users *users = calloc(1, sizeof *users);
	uint32_t count = 2; /* the last line may lack its end, and the default user may be added */

	if (!users)
		return NULL;
	for (const char *at = text; count <= ACL_USERS_MAX && (at = strchr(at, '\n')) != NULL; at++)
		count++;
	while (users->slot_mask < 2 * count)
		users->slot_mask = users->slot_mask << 1 | 1;
	users->list = calloc(count, sizeof *users->list);
	users->slots = calloc(users->slot_mask + 1, sizeof(const struct acl_user *));
	users->text = malloc(size + sizeof default_rules);
	if (!users->list || !users->slots || !users->text) {
		acl_users_free(users);
		return NULL;
	}
	memcpy(users->text, text, size);
	memcpy(users->text + size, default_rules, sizeof default_rules);
	return users;
}

static int
compare_names(const void *a, const void *b)
{
	const struct view x = ((const struct acl_user *)a)->name, y = ((const struct acl_user *)b)->name;
	const int order = memcmp(x.data, y.data, x.len < y.len ? x.len : y.len);

	return order != 0 ? order : (x.len > y.len) - (x.len < y.len);
}

static void
finish_users(struct acl_users *users)
{
	uint64_t digest = 0;

	qsort(users->list, users->count, sizeof *users->list, compare_names);
	memset(users->slots, 0, (users->slot_mask + 1) * sizeof(const struct acl_user *));
	for (const struct acl_user *user = users->list; user < users->list + users->count; user++) {
		add_slot(users, user);
		digest = XXH3_64bits_withSeed(user->line.data, user->line.len, digest);
	}
	users->digest = (uint32_t)digest | 1;
	users->fallback = acl_users_named(users, acl_everybody.name);
	CHECK(users->fallback);
}

struct acl_users *
acl_users_parse(const char *text, const struct acl_catalogue *catalogue, bool default_has_password, struct error *error)
{
	struct parser p = { catalogue, create_users(text), error, default_has_password, 0 };
	const size_t len = strlen(text);
	bool is_good = true;

	if (!p.users) {
		error_set(error, STATUS_NO_MEMORY, "no memory is left to read it");
		return NULL;
	}
	for (char *at = p.users->text; is_good && at < p.users->text + len; at += strcspn(at, "\n") + 1) {
		p.line_number++;
		is_good = parse_line(&p, at);
	}
	p.users->had_default = acl_users_named(p.users, acl_everybody.name) != NULL;
	if (is_good && !p.users->had_default) /* default_rules follow the text's NUL; a user without rules is off */
		is_good = add_user(&p, acl_everybody.name, p.users->text + len + (default_has_password ? 1 : 0));
	if (is_good) {
		finish_users(p.users);
		return p.users;
	}
	explicit_bzero(p.users->text, len); /* the lines behind the error still have their passwords */
	acl_users_free(p.users);
	return NULL;
}

void
acl_users_free(struct acl_users *users)
{
	if (!users)
		return;
	for (uint32_t i = 0; i < users->count; i++)
		acl_user_release(&users->list[i]);
	free(users->list);
	free(users->slots);
	free(users->text);
	free(users);
}
