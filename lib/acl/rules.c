#include "acl/rules.h"

#include <ctype.h>
#include <stdlib.h>
#include <xxhash.h>

#include "acl/typos.h"
#include "base/bytes.h"
#include "base/check.h"

static const char no_memory[] = "no memory is left to read it";

static bool
is(struct view text, const char *word)
{
	return acl_is_word(text, view_text(word));
}

static bool
begins_with(struct view text, struct view word)
{
	return text.len >= word.len && acl_is_word(view_of(text.data, word.len), word);
}

/* Makes room for one more element. Returns the list, or NULL and the old one stays. */
static void *
grow(void *list, uint32_t count, size_t size)
{
	return realloc(list, (count + 1) * size);
}

/* --- passwords -------------------------------------------------------------------------------- */

static bool
read_hash(struct view text, struct acl_password *password)
{
	static const char digits[] = "0123456789abcdef";

	if (text.len != 2 * SEAL_SHA256_LEN)
		return false;
	*password = (struct acl_password){ 0 };
	for (uint32_t i = 0; i < text.len; i++) {
		const char *digit = memchr(digits, text.data[i], sizeof digits - 1);

		if (!digit)
			return false;
		password->sha256[i / 2] = (uint8_t)(password->sha256[i / 2] << 4 | (digit - digits));
	}
	return true;
}

static const char *
apply_password(struct acl_user *user, struct view rule)
{
	const uint8_t sign = rule.data[0];
	struct acl_password password, *list;
	uint32_t at = 0;

	if (sign == '>' || sign == '<')
		seal_sha256(rule.data + 1, rule.len - 1, password.sha256);
	else if (!read_hash(view_after(rule, 1), &password))
		return "a password's hash must be its SHA-256, as 64 hexadecimal digits in lower case";
	while (at < user->password_count && memcmp(&user->passwords[at], &password, sizeof password) != 0)
		at++;
	if (sign == '<' || sign == '!') {
		if (at == user->password_count)
			return "it removes a password that the user does not have";
		memmove(&user->passwords[at], &user->passwords[at + 1],
		    (--user->password_count - at) * sizeof password);
		return NULL;
	}
	user->needs_no_password = false;
	if (at < user->password_count)
		return NULL;
	list = grow(user->passwords, user->password_count, sizeof password);
	if (!list)
		return no_memory;
	user->passwords = list;
	list[user->password_count++] = password;
	return NULL;
}

/* --- keys and channels ------------------------------------------------------------------------ */

static bool
is_prefix(struct view pattern)
{
	uint32_t len = 0;

	while (len < pattern.len && !strchr("*?[\\", pattern.data[len]))
		len++;
	return len + 1 == pattern.len && pattern.data[len] == '*';
}

static const char *
add_pattern(struct acl_patterns *patterns, struct view text, uint8_t access)
{
	struct acl_pattern *list;

	if (is(text, "*"))
		patterns->access_to_all |= access;
	for (uint32_t i = 0; i < patterns->count; i++) {
		if (view_equal(patterns->list[i].text, text)) {
			patterns->list[i].access |= access;
			return NULL;
		}
	}
	list = grow(patterns->list, patterns->count, sizeof *list);
	if (!list)
		return no_memory;
	patterns->list = list;
	list[patterns->count++] = (struct acl_pattern){ text, access, is_prefix(text) };
	return NULL;
}

static const char *
reset_patterns(struct acl_patterns *patterns, bool *has_all, bool allows_all)
{
	patterns->count = patterns->access_to_all = 0;
	*has_all = allows_all;
	return allows_all ? add_pattern(patterns, view_text("*"), ACL_READ_WRITE) : NULL;
}

/* ~pattern, or %R~, %W~ or %RW~ before one. */
static const char *
apply_keys(struct acl_draft *draft, struct view rule)
{
	uint8_t access = rule.data[0] == '~' ? ACL_READ_WRITE : 0;
	uint32_t at = rule.data[0] == '%';

	for (; at < rule.len && (tolower(rule.data[at]) == 'r' || tolower(rule.data[at]) == 'w'); at++)
		access |= tolower(rule.data[at]) == 'r' ? ACL_READ : ACL_WRITE;
	if (access == 0 || at == rule.len || rule.data[at] != '~')
		return "a pattern of keys must follow ~, %R~, %W~ or %RW~";
	if (draft->has_all_keys)
		return "an earlier rule allows all keys; remove it, or put resetkeys between them";
	return add_pattern(&draft->user.keys, view_after(rule, at + 1), access);
}

static const char *
apply_channels(struct acl_draft *draft, struct view rule)
{
	if (draft->has_all_channels)
		return "an earlier rule allows all channels; remove it, or put resetchannels between them";
	return add_pattern(&draft->user.channels, view_after(rule, 1), ACL_READ_WRITE);
}

/* --- databases -------------------------------------------------------------------------------- */

static const char *
set_databases(struct acl_draft *draft, uint32_t databases, struct view rule)
{
	draft->user.databases = databases;
	draft->database_rule = rule;
	return NULL;
}

/* A number that no database has allows nothing. */
static const char *
apply_databases(struct acl_draft *draft, struct view rule)
{
	uint32_t databases = 0;

	for (uint32_t at = sizeof "db=" - 1, start; at <= rule.len; at++) {
		uint64_t number = 0;

		for (start = at; at < rule.len && isdigit(rule.data[at]) && number <= INT32_MAX; at++)
			number = number * 10 + (rule.data[at] - '0');
		if (at == start || number > INT32_MAX || (at < rule.len && rule.data[at] != ','))
			return "db= needs the numbers of databases, with commas between them";
		if (number == draft->catalogue->database_alias)
			number = 0;
		databases |= number < DATABASE_COUNT ? 1u << number : 0;
	}
	return set_databases(draft, databases, rule);
}

/* --- commands --------------------------------------------------------------------------------- */

/* Whether `name` is `whole`, or one of its subcommands. */
static bool
is_within(struct view name, struct view whole)
{
	return begins_with(name, whole) && (name.len == whole.len || name.data[whole.len] == '|');
}

static void
set_command(struct acl_user *user, uint16_t command, bool is_allowed)
{
	uint32_t kept = 0;

	user->commands[command / 64] &= ~(1ull << command % 64);
	user->commands[command / 64] |= (uint64_t)is_allowed << command % 64;
	for (uint32_t i = 0; i < user->exception_count; i++)
		if (user->exceptions[i].command != command)
			user->exceptions[kept++] = user->exceptions[i];
	user->exception_count = kept;
}

static const char *
reset_commands(struct acl_draft *draft, bool allows_all)
{
	memset(draft->user.commands, allows_all ? 0xff : 0, sizeof draft->user.commands);
	draft->user.exception_count = draft->command_rule_count = 0;
	draft->begins_with_all = allows_all;
	return NULL;
}

static void
set_named(struct acl_draft *draft, struct view name, bool is_allowed)
{
	const struct acl_command *commands = draft->catalogue->commands;

	for (uint32_t i = 0; i < ACL_COMMANDS_MAX; i++)
		if (commands[i].name && is_within(view_text(commands[i].name), name))
			set_command(&draft->user, (uint16_t)i, is_allowed);
}

/* `categories` has a bit for each. */
static void
set_categories(struct acl_draft *draft, uint32_t categories, bool is_allowed)
{
	for (uint32_t i = 0; i < ACL_COMMANDS_MAX; i++)
		if (draft->catalogue->commands[i].categories & categories)
			set_command(&draft->user, (uint16_t)i, is_allowed);
}

static const struct acl_command *
find_command(const struct acl_catalogue *catalogue, struct view name)
{
	for (uint32_t i = 0; i < ACL_COMMANDS_MAX; i++)
		if (catalogue->commands[i].name && is(name, catalogue->commands[i].name))
			return &catalogue->commands[i];
	return NULL;
}

/* Keeps a rule for the user's line, in place of those that it overrides. */
static const char *
keep_command_rule(struct acl_draft *draft, struct view rule)
{
	struct view *list = grow(draft->command_rules, draft->command_rule_count, sizeof *list);
	uint32_t kept = 0;

	if (!list)
		return no_memory;
	for (uint32_t i = 0; i < draft->command_rule_count; i++)
		if (!is_within(view_after(list[i], 1), view_after(rule, 1)))
			list[kept++] = list[i];
	list[kept] = rule;
	draft->command_rules = list;
	draft->command_rule_count = kept + 1;
	return NULL;
}

/* Those of Redis 8's modules, whose commands this node lacks. */
static bool
is_foreign_category(struct view name)
{
	static const char *const names[] =
		{ "bloom", "cms", "cuckoo", "json", "search", "tdigest", "timeseries", "topk" };

	for (uint32_t i = 0; i < sizeof names / sizeof *names; i++)
		if (is(name, names[i]))
			return true;
	return false;
}

static const char *
apply_category(struct acl_draft *draft, struct view rule)
{
	const enum acl_category category = acl_category_find(view_after(rule, 2));

	if (category == ACL_CATEGORY_COUNT && !is_foreign_category(view_after(rule, 2)))
		return "there is no such category; ACL CAT lists them";
	set_categories(draft, 1u << category, rule.data[0] == '+');
	return keep_command_rule(draft, rule);
}

static const char *
add_exception(struct acl_draft *draft, struct view rule, const struct acl_command *command, struct view argument)
{
	struct acl_user *user = &draft->user;
	struct acl_exception *list;

	if (rule.data[0] == '-')
		return "a first argument can only be allowed; forbid the command, and allow the other arguments";
	list = grow(user->exceptions, user->exception_count, sizeof *list);
	if (!list)
		return no_memory;
	user->exceptions = list;
	list[user->exception_count++] =
	    (struct acl_exception){ (uint16_t)(command - draft->catalogue->commands), argument };
	return keep_command_rule(draft, rule);
}

/* +name, +container|name or +name|argument, or one of the first two with a minus. */
static const char *
apply_command(struct acl_draft *draft, struct view rule)
{
	const struct view name = view_after(rule, 1);
	const uint8_t *bar = memchr(name.data, '|', name.len);
	const struct view head = bar ? view_of(name.data, (uint32_t)(bar - name.data)) : name;
	const struct view tail = view_after(name, head.len + (bar != NULL));
	const struct acl_command *command = find_command(draft->catalogue, head);

	if (head.len == 0 || (bar && (tail.len == 0 || memchr(tail.data, '|', tail.len))))
		return "a command, or a command with one subcommand or first argument behind |, must follow the sign";
	if (bar && command && !command->is_container)
		return add_exception(draft, rule, command, tail);
	if (command)
		set_named(draft, name, rule.data[0] == '+');
	return keep_command_rule(draft, rule);
}

/* --- one rule --------------------------------------------------------------------------------- */

static const char glued_denial[] = "it hides a denial; separate rules with plain blanks";

/* Other servers have more commands, so an unknown name may be allowed. But a mistyped denial would deny nothing. */
static const char *
apply_signed(struct acl_draft *draft, struct view rule)
{
	const struct acl_catalogue *catalogue = draft->catalogue;
	const struct view name = view_after(rule, 1);
	const char *reason = (name.len > 0 && name.data[0] == '@' ? apply_category : apply_command)(draft, rule);

	if (reason || rule.data[0] == '+')
		return reason ? reason : typo_has_glued_denial(name) ? glued_denial : NULL;
	if (typo_is_one_name(name) && (name.data[0] == '@' || find_command(catalogue, name) ||
	    typo_is_module_command(name) || (catalogue->is_missing && catalogue->is_missing(name))))
		return NULL;
	return "it denies an unknown command; check its spelling, separate rules with plain blanks, and put @ before a "
	    "category";
}

static const char *
apply_pattern(struct acl_draft *draft, struct view rule)
{
	if (typo_is_in_pattern(rule))
		return glued_denial;
	return (rule.data[0] == '&' ? apply_channels : apply_keys)(draft, rule);
}

static const char *
reset_passwords(struct acl_user *user, bool needs_none)
{
	user->password_count = 0;
	user->needs_no_password = needs_none;
	return NULL;
}

static const char *
reset_user(struct acl_draft *draft)
{
	draft->user.is_on = draft->user.skips_sanitizing = false;
	reset_passwords(&draft->user, false);
	reset_patterns(&draft->user.keys, &draft->has_all_keys, false);
	reset_patterns(&draft->user.channels, &draft->has_all_channels, false);
	reset_commands(draft, false);
	return set_databases(draft, ACL_ALL_DATABASES, view_text(""));
}

static const char *
apply_word(struct acl_draft *draft, struct view rule)
{
	struct acl_user *user = &draft->user;

	if (is(rule, "nopass") || is(rule, "resetpass"))
		return reset_passwords(user, is(rule, "nopass"));
	if (is(rule, "alldbs"))
		return set_databases(draft, ACL_ALL_DATABASES, view_text(""));
	if (is(rule, "resetdbs"))
		return set_databases(draft, 0, rule);
	if (begins_with(rule, view_text("db=")))
		return apply_databases(draft, rule);
	if (is(rule, "reset"))
		return reset_user(draft);
	if (is(rule, "on") || is(rule, "off"))
		user->is_on = is(rule, "on");
	else if (is(rule, "sanitize-payload") || is(rule, "skip-sanitize-payload"))
		user->skips_sanitizing = is(rule, "skip-sanitize-payload");
	else if (!is(rule, "clearselectors"))
		return "there is no such rule; a password follows > and has no blanks";
	return NULL;
}

const char *
acl_draft_apply(struct acl_draft *draft, struct view rule)
{
	CHECK(rule.len > 0);
	if (++draft->rule_count > ACL_RULES_MAX)
		return "a user can have at most 2048 rules";
	if (is(rule, "~*") || is(rule, "allkeys") || is(rule, "resetkeys"))
		return reset_patterns(&draft->user.keys, &draft->has_all_keys, !is(rule, "resetkeys"));
	if (is(rule, "&*") || is(rule, "allchannels") || is(rule, "resetchannels"))
		return reset_patterns(&draft->user.channels, &draft->has_all_channels, !is(rule, "resetchannels"));
	if (is(rule, "+@all") || is(rule, "allcommands") || is(rule, "-@all") || is(rule, "nocommands"))
		return reset_commands(draft, is(rule, "+@all") || is(rule, "allcommands"));
	switch (rule.data[0]) {
	case '>': case '<': case '#': case '!':
		return apply_password(&draft->user, rule);
	case '~': case '%': case '&':
		return apply_pattern(draft, rule);
	case '+': case '-':
		return apply_signed(draft, rule);
	case '(':
		return "selectors are not supported; give each set of rules a user of its own";
	default:
		return apply_word(draft, rule);
	}
}

/* --- the user's line -------------------------------------------------------------------------- */

static void
write_word(struct writer *out, const char *sign, struct view text)
{
	writer_u8(out, ' ');
	writer_text(out, sign);
	writer_bytes(out, text.data, text.len);
}

/* The words since `start`, without the blank before the first one. */
static struct view
words_since(const struct writer *out, const uint8_t *start)
{
	return out->at == start ? view_of(start, 0) : view_of(start + 1, (uint32_t)(out->at - start - 1));
}

static struct view
write_patterns(struct writer *out, const struct acl_patterns *patterns, const char *sign)
{
	const uint8_t *start = out->at;

	for (uint32_t i = 0; i < patterns->count; i++) {
		const struct acl_pattern *at = &patterns->list[i];

		write_word(out, at->access == ACL_READ ? "%R~" : at->access == ACL_WRITE ? "%W~" : sign, at->text);
	}
	return words_since(out, start);
}

static struct view
write_lower_case(struct writer *out, const struct view *words, uint32_t count)
{
	uint8_t *start = out->at;

	for (uint32_t i = 0; i < count; i++)
		write_word(out, "", words[i]);
	for (uint8_t *at = start; at < out->at; at++)
		*at = (uint8_t)tolower(*at);
	return words_since(out, start);
}

static void
write_login(struct writer *out, const struct acl_user *user)
{
	char hash[2 * SEAL_SHA256_LEN + 1];

	writer_text(out, "user");
	write_word(out, "", user->name);
	writer_text(out, user->is_on ? " on" : " off");
	writer_text(out, user->needs_no_password ? " nopass" : "");
	writer_text(out, user->skips_sanitizing ? " skip-sanitize-payload" : " sanitize-payload");
	for (uint32_t i = 0; i < user->password_count; i++) {
		seal_hex(user->passwords[i].sha256, SEAL_SHA256_LEN, hash);
		write_word(out, "#", view_text(hash));
	}
}

static void
write_rights(struct writer *out, struct acl_draft *draft)
{
	struct acl_user *user = &draft->user;
	const uint8_t *commands;

	user->keys_text = write_patterns(out, &user->keys, "~");
	writer_text(out, draft->has_all_channels ? "" : " resetchannels");
	user->channels_text = write_patterns(out, &user->channels, "&");
	user->databases_text = write_lower_case(out, &draft->database_rule, draft->database_rule.len > 0);
	commands = out->at;
	writer_text(out, draft->begins_with_all ? " +@all" : " -@all");
	write_lower_case(out, draft->command_rules, draft->command_rule_count);
	user->commands_text = words_since(out, commands);
}

static size_t
line_size(const struct acl_draft *draft)
{
	enum { FIXED_WORDS = 80, SIGN_MAX = sizeof " %R~" };
	const struct acl_user *user = &draft->user;
	size_t size = FIXED_WORDS + user->name.len + draft->database_rule.len +
	    user->password_count * (size_t)(SIGN_MAX + 2 * SEAL_SHA256_LEN);

	for (uint32_t i = 0; i < user->keys.count; i++)
		size += SIGN_MAX + user->keys.list[i].text.len;
	for (uint32_t i = 0; i < user->channels.count; i++)
		size += SIGN_MAX + user->channels.list[i].text.len;
	for (uint32_t i = 0; i < draft->command_rule_count; i++)
		size += SIGN_MAX + draft->command_rules[i].len;
	return size;
}

static bool
write_line(struct acl_draft *draft)
{
	const size_t size = line_size(draft);
	uint8_t *line = malloc(size), *rights;
	struct writer out;

	if (!line)
		return false;
	out = writer_of(line, size);
	write_login(&out, &draft->user);
	rights = out.at;
	write_rights(&out, draft);
	CHECK(!out.failed);
	draft->user.line = view_of(line, (uint32_t)(out.at - line));
	draft->user.rights_digest = XXH3_64bits(rights, (size_t)(out.at - rights)) | 1;
	return true;
}

/* --- a draft's life --------------------------------------------------------------------------- */

uint64_t
acl_id_of(struct view name)
{
	return XXH3_64bits(name.data, name.len) | 1ull << 63;
}

void
acl_draft_begin(struct acl_draft *draft, const struct acl_catalogue *catalogue, struct view name)
{
	*draft = (struct acl_draft){ .catalogue = catalogue, .user = { .id = acl_id_of(name), .name = name } };
	reset_user(draft);
}

static bool
is_unrestricted(const struct acl_draft *draft)
{
	const struct acl_user *user = &draft->user;

	for (uint32_t command = 0; command < ACL_COMMANDS_MAX; command++)
		if (draft->catalogue->commands[command].name && !acl_allows_command(user, (uint16_t)command))
			return false;
	return acl_allows_all_keys(user, ACL_READ_WRITE) && user->channels.access_to_all != 0 &&
	    user->databases == ACL_ALL_DATABASES;
}

bool
acl_draft_end(struct acl_draft *draft)
{
	const bool has_line = write_line(draft);

	draft->user.is_unrestricted = is_unrestricted(draft);
	free(draft->command_rules);
	return has_line;
}

void
acl_user_release(struct acl_user *user)
{
	free(user->keys.list);
	free(user->channels.list);
	free(user->exceptions);
	free(user->passwords);
	free((void *)(uintptr_t)user->line.data);
}
