/* command.c - the table of commands: look-up, arity, key positions, and COMMAND, which tells of it. */
#include <ctype.h>

#include "proto/resp/access/categories.h"
#include "proto/resp/operation.h"
#include "pubsub/keyspace.h"

enum {
	SLOW = RESP_FLAG_SLOW, WRITE = RESP_FLAG_WRITE, READ = RESP_FLAG_READ, FAST = RESP_FLAG_FAST, NO_AUTH = RESP_FLAG_NO_AUTH,
	IN_MULTI = RESP_FLAG_IN_MULTI, CONTAINER = RESP_FLAG_CONTAINER, ALWAYS_OK = RESP_FLAG_ALWAYS_OK,
	SCRIPT = RESP_FLAG_SCRIPT, HANDLED = RESP_FLAG_HANDLED, PUBLISH = RESP_FLAG_PUBLISH,
	SHARDED = RESP_FLAG_SHARDED, BLOCKING = RESP_FLAG_BLOCKING, BRIEF = RESP_FLAG_BRIEF,
	ADMIN = RESP_FLAG_ADMIN, HASH_WRITE = RESP_FLAG_HASH_WRITE | RESP_FLAG_BRIEF,
	NUMKEYS_1 = RESP_FLAG_NUMKEYS_1, NUMKEYS_2 = RESP_FLAG_NUMKEYS_2, STREAMS = RESP_FLAG_STREAMS,
	ANY_COPY = RESP_FLAG_ANY_COPY,
	METADATA = RESP_FLAG_METADATA, BLIND = RESP_FLAG_BLIND, STORES = RESP_FLAG_STORES, MOVES = RESP_FLAG_MOVES,
	STORE_OPTION = RESP_FLAG_STORE_OPTION,
};

#define COLUMNS(suffix, text, args, marks, from, to, by, family, release, arguments, about) \
	.verb = RESP_##suffix, .name = text, .arity = args, .flags = marks, .first = from, .last = to, .step = by, \
	.group = family, .since = release, .syntax = arguments, .summary = about

static const struct resp_command commands[RESP_VERB_COUNT] = {
#define RESP_COMMAND(suffix, text, args, marks, from, to, by, family, release, parser, composer, ...) \
	[RESP_##suffix] = { COLUMNS(suffix, text, args, marks, from, to, by, family, release, __VA_ARGS__), \
		.parse = resp_parse_##parser, .compose = resp_compose_##composer },
#define RESP_BOTH(suffix, text, args, marks, from, to, by, family, release, parser, composer, handler, ...) \
	RESP_COMMAND(suffix, text, args, marks, from, to, by, family, release, parser, composer, __VA_ARGS__)
#define RESP_OPERATION(suffix, text, args, marks, from, to, by, family, release, asks, answers, ...) \
	[RESP_##suffix] = { COLUMNS(suffix, text, args, marks, from, to, by, family, release, __VA_ARGS__), \
		.ask = resp_ask_##asks, .answer = resp_answer_##answers, \
		.parse = resp_parse_operation, .compose = resp_compose_operation },
#define RESP_HANDLED(suffix, text, args, marks, from, to, by, family, release, handler, of, reports, needs, ...) \
	[RESP_##suffix] = { COLUMNS(suffix, text, args, marks | HANDLED, from, to, by, family, release, __VA_ARGS__), \
		.type = TYPE_##of, .event = KEY_EVENT_##reports, .level = needs, \
		.parse = resp_parse_handled, .compose = resp_compose_handled },
#include "proto/resp/command.def"
#undef RESP_COMMAND
};

enum { NAME_SIZE = RESP_VERB_NAME_SIZE };

/* One byte for each name, from its first eight bytes and its length. memchr() finds a command by that very quickly. */
#define TAG(word, len) ((uint8_t)(((word) + (len)) * 0x9e3779b97f4a7c15ull >> 56))
#define BYTE(text, i) ((uint64_t)(text "\0\0\0\0\0\0\0")[i] << 8 * (i))
#define WORD(t) (BYTE(t, 0) | BYTE(t, 1) | BYTE(t, 2) | BYTE(t, 3) | BYTE(t, 4) | BYTE(t, 5) | BYTE(t, 6) | BYTE(t, 7))

static const uint8_t tags[RESP_VERB_COUNT] = {
#define RESP_COMMAND(suffix, text, ...) [RESP_##suffix] = TAG(WORD(text), sizeof text - 1),
#include "proto/resp/command.def"
#undef RESP_COMMAND
};

/* Where the search begins, for each initial from A to Z. Commands with other initials could have the same tag. */
static const uint16_t first_by_initial[32] = {
	0, RESP_ACL, RESP_BGREWRITEAOF, RESP_CLIENT, RESP_DBSIZE, RESP_ECHO, RESP_FLUSHALL, RESP_GEOADD, RESP_HDEL,
	RESP_INCR, RESP_KEYS, RESP_KEYS, RESP_LASTSAVE, RESP_MEMORY, RESP_OBJECT, RESP_OBJECT, RESP_PERSIST, RESP_QUIT,
	RESP_RANDOMKEY, RESP_SADD, RESP_TIME, RESP_UNLINK, RESP_WAIT, RESP_WAIT, RESP_XACK, RESP_ZADD, RESP_ZADD,
};

const struct resp_command *
resp_command(enum resp_verb verb)
{
	return verb == RESP_NONE ? NULL : &commands[verb];
}

/* By its name in lower case, padded with zeros. The first eight bytes mostly decide, and are one comparison. */
static const struct resp_command *
find(const char name[NAME_SIZE])
{
	const uint64_t word = load_be64(name);
	uint32_t low = RESP_NONE + 1, high = RESP_VERB_COUNT;

	while (low < high) {
		const uint32_t middle = (low + high) / 2;
		const uint64_t other = load_be64(commands[middle].name);
		int order = word < other ? -1 : word > other;

		if (order == 0 && (name[7] == 0 || (order = strcmp(name, commands[middle].name)) == 0))
			return &commands[middle];
		if (order < 0)
			high = middle;
		else
			low = middle + 1;
	}
	return NULL;
}

static bool
lower(struct view text, char *name, uint32_t size)
{
	if (text.len >= size)
		return false;
	for (uint32_t i = 0; i < text.len; i++) {
		uint8_t c = text.data[i];

		if (c == 0 || c == '|')
			return false;
		name[i] = resp_lower(c);
	}
	return true;
}

static bool
is_container(const struct resp_command *command)
{
	return command->flags & RESP_FLAG_CONTAINER;
}

static bool
is_subcommand(const struct resp_command *command)
{
	return strchr(command->name, '|') != NULL;
}

/* The first eight bytes of a name that is not empty, in lower case and padded with zeros. */
static inline uint64_t
first_word(struct view name)
{
	const uint64_t ones = UINT64_MAX / 255;
	const uint32_t len = name.len;
	uint64_t word, seven_bits;

	if (len >= 8)
		word = load_le64(name.data);
	else if (len >= 4)
		word = load_le32(name.data) | (uint64_t)load_le32(name.data + len - 4) << 8 * (len - 4);
	else
		word = name.data[0] | (uint32_t)name.data[len / 2] << 8 * (len / 2) |
		    (uint32_t)name.data[len - 1] << 8 * (len - 1);
	seven_bits = word & ones * 127;
	return word | ((seven_bits + ones * (128 - 'A')) & ~(seven_bits + ones * (127 - 'Z')) & ones * 128) >> 2;
}

static inline bool
has_name(const struct resp_command *command, struct view name, uint64_t word)
{
	const uint64_t ones = UINT64_MAX / 255, bars = word ^ ones * '|';
	uint32_t same = 8;

	/* The name may end with a NUL, which looks like padding, or be that of a subcommand. */
	if (load_le64(command->name) != word || command->name[name.len] || !command->name[name.len - 1] ||
	    ((bars - ones) & ~bars & ones << 7))
		return false;
	while (same < name.len && resp_lower(name.data[same]) == command->name[same] && name.data[same] != '|')
		same++;
	return same >= name.len;
}

static const struct resp_command *
find_by_tag(struct view name)
{
	const uint8_t *const end = tags + RESP_VERB_COUNT;
	uint64_t word;

	if (name.len == 0 || name.len >= NAME_SIZE)
		return NULL;
	word = first_word(name);
	for (const uint8_t *at = tags + first_by_initial[word % 32];
	    (at = memchr(at, TAG(word, name.len), (size_t)(end - at))) != NULL; at++)
		if (has_name(&commands[at - tags], name, word))
			return &commands[at - tags];
	return NULL;
}

static const struct resp_command * __attribute__((noinline))
find_subcommand(const struct resp_command *container, struct view word)
{
	const uint32_t len = (uint32_t)strlen(container->name);
	char name[NAME_SIZE];

	memcpy(name, container->name, sizeof name);
	name[len] = '|';
	return lower(word, name + len + 1, NAME_SIZE - len - 1) ? find(name) : NULL;
}

const struct resp_command *
resp_command_find(const struct view *args, uint32_t count, const struct resp_command **container)
{
	const struct resp_command *command = find_by_tag(args[0]);

	*container = command && is_container(command) && count > 1 ? command : NULL;
	return *container ? find_subcommand(command, args[1]) : command;
}

bool
resp_command_arity(const struct resp_command *command, uint32_t count)
{
	if (command->arity > 0)
		return count == (uint32_t)command->arity;
	return count >= (uint32_t)-command->arity;
}

/* A container without a subcommand. COMMAND alone has a meaning, and a parser of its own. */
void
resp_parse_container(struct resp_parse *p)
{
	resp_refuse(p, RESP_REPLY_ARITY);
}

/* --- COMMAND ------------------------------------------------------------------------ */

static uint32_t
count_of(bool subcommands_of(const struct resp_command *, const struct resp_command *), const struct resp_command *of)
{
	uint32_t count = 0;

	for (uint32_t i = RESP_NONE + 1; i < RESP_VERB_COUNT; i++)
		count += subcommands_of(&commands[i], of);
	return count;
}

static bool
is_top(const struct resp_command *command, const struct resp_command *of)
{
	(void)of;
	return !is_subcommand(command);
}

static bool
is_under(const struct resp_command *command, const struct resp_command *of)
{
	size_t len = strlen(of->name);

	return strncmp(command->name, of->name, len) == 0 && command->name[len] == '|';
}

static void
put_flags(struct resp_compose *c, const struct resp_command *command)
{
	static const struct {
		uint32_t flag;
		const char *name;
	} names[] = {
		{ RESP_FLAG_WRITE, "write" }, { RESP_FLAG_READ, "readonly" },
		{ RESP_FLAG_BLOCKING, "blocking" }, { RESP_FLAG_FAST, "fast" },
		{ RESP_FLAG_NO_AUTH, "no_auth" }, { RESP_FLAG_IN_MULTI, "allow_busy" },
		{ RESP_FLAGS_MOVABLE, "movablekeys" },
	};
	/* The patterns of SORT_RO name keys too, although no argument does. */
	const uint32_t flags = command->flags | (command->verb == RESP_SORT_RO ? RESP_FLAGS_MOVABLE : 0);
	uint32_t count = 0;

	for (uint32_t i = 0; i < sizeof names / sizeof names[0]; i++)
		count += (flags & names[i].flag) != 0;
	resp_set(c, count);
	for (uint32_t i = 0; i < sizeof names / sizeof names[0]; i++)
		if (flags & names[i].flag)
			resp_simple(&c->out, names[i].name);
}

static void
put_categories(struct resp_compose *c, const struct resp_command *command)
{
	const uint32_t categories = resp_categories(command);

	resp_set(c, (uint64_t)__builtin_popcount(categories));
	for (enum acl_category category = 0; category < ACL_CATEGORY_COUNT; category++)
		if (categories >> category & 1)
			resp_format(&c->out, "+@%s\r\n", acl_category_name(category));
}

/* Ten elements; tips and key specifications are left empty, as key positions say all there is. */
static void
put_info(struct resp_compose *c, const struct resp_command *command)
{
	resp_array(&c->out, 10);
	resp_bulk_text(&c->out, command->name);
	resp_integer(&c->out, command->arity);
	put_flags(c, command);
	resp_integer(&c->out, command->first);
	resp_integer(&c->out, command->last);
	resp_integer(&c->out, command->step);
	put_categories(c, command);
	resp_array(&c->out, 0);
	resp_array(&c->out, 0);
	if (!is_container(command)) {
		resp_array(&c->out, 0);
		return;
	}
	resp_array(&c->out, count_of(is_under, command));
	for (uint32_t i = RESP_NONE + 1; i < RESP_VERB_COUNT; i++)
		if (is_under(&commands[i], command))
			put_info(c, &commands[i]);
}

static void
put_docs(struct resp_compose *c, const struct resp_command *command)
{
	resp_bulk_text(&c->out, command->name);
	resp_map(c, 3 + (uint64_t)is_container(command) + (*command->syntax != 0));
	resp_bulk_text(&c->out, "summary");
	resp_bulk_text(&c->out, command->summary);
	resp_bulk_text(&c->out, "since");
	resp_bulk_text(&c->out, command->since);
	resp_bulk_text(&c->out, "group");
	resp_bulk_text(&c->out, command->group);
	if (*command->syntax) {
		resp_bulk_text(&c->out, "arguments");
		resp_put_syntax(c, command);
	}
	if (!is_container(command))
		return;
	resp_bulk_text(&c->out, "subcommands");
	resp_map(c, count_of(is_under, command));
	for (uint32_t i = RESP_NONE + 1; i < RESP_VERB_COUNT; i++)
		if (is_under(&commands[i], command))
			put_docs(c, &commands[i]);
}

/* A command named by an argument, "container|name" included. */
static const struct resp_command *
named(struct view arg)
{
	char name[NAME_SIZE] = "";

	if (arg.len >= sizeof name || memchr(arg.data, 0, arg.len))
		return NULL;
	for (uint32_t i = 0; i < arg.len; i++)
		name[i] = (char)tolower(arg.data[i]);
	return find(name);
}

static void
put_all(struct resp_compose *c, void (*put)(struct resp_compose *, const struct resp_command *))
{
	for (uint32_t i = RESP_NONE + 1; i < RESP_VERB_COUNT; i++)
		if (!is_subcommand(&commands[i]))
			put(c, &commands[i]);
}

void
resp_compose_command(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	resp_array(&c->out, count_of(is_top, NULL));
	put_all(c, put_info);
}

void
resp_compose_command_count(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	resp_integer(&c->out, count_of(is_top, NULL));
}

void
resp_compose_command_info(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;
	struct resp_walk walk;
	struct view arg;

	resp_args_of(c, run, &args);
	if (args.count == 2) {
		resp_compose_command(c, run);
		return;
	}
	resp_array(&c->out, args.count - 2);
	for (walk = resp_walk_from(&args, 2); resp_walk_next(&walk, &arg);) {
		const struct resp_command *command = named(arg);

		if (command)
			put_info(c, command);
		else
			resp_null(c);
	}
}

void
resp_compose_command_docs(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;
	struct resp_walk walk;
	struct view arg;
	uint32_t known = 0;

	resp_args_of(c, run, &args);
	if (args.count == 2) {
		resp_map(c, count_of(is_top, NULL));
		put_all(c, put_docs);
		return;
	}
	for (walk = resp_walk_from(&args, 2); resp_walk_next(&walk, &arg);)
		known += named(arg) != NULL;
	resp_map(c, known);
	for (walk = resp_walk_from(&args, 2); resp_walk_next(&walk, &arg);)
		if (named(arg))
			put_docs(c, named(arg));
}

/* Whether COMMAND LIST's filter takes a command. */
static bool
listed(const struct resp_command *command, const struct resp_args *args, struct glob_effort *effort)
{
	if (args->count == 2)
		return true;
	if (resp_is(args->at[3], "pattern"))
		return glob_matches(args->at[4], view_text(command->name), true, effort);
	if (resp_is(args->at[3], "aclcat"))
		return resp_categories(command) >> acl_category_find(args->at[4]) & 1;
	return false; /* of a module: there is none */
}

void
resp_parse_command_list(struct resp_parse *p)
{
	const struct resp_args *args = &p->args;
	bool good = args->count == 2 || (args->count == 5 && resp_is(args->at[2], "filterby") &&
	    (resp_is(args->at[3], "pattern") || resp_is(args->at[3], "aclcat") || resp_is(args->at[3], "module")));

	resp_refuse(p, good ? RESP_REPLY_COMPOSED : RESP_REPLY_SYNTAX);
}

void
resp_compose_command_list(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;
	struct glob_effort counting = { 0 }, writing = { 0 };
	uint32_t count = 0;

	resp_args_of(c, run, &args);
	for (uint32_t i = RESP_NONE + 1; i < RESP_VERB_COUNT; i++)
		count += listed(&commands[i], &args, &counting);
	if (counting.too_much) {
		resp_reply(c, RESP_REPLY_PATTERN_TOO_SLOW);
		return;
	}
	resp_array(&c->out, count);
	for (uint32_t i = RESP_NONE + 1; i < RESP_VERB_COUNT; i++)
		if (listed(&commands[i], &args, &writing))
			resp_bulk_text(&c->out, commands[i].name);
}

/* HELP of a container: its subcommands and what they do. */
void
resp_compose_help(struct resp_compose *c, const struct resp_run *run)
{
	size_t len = (size_t)(strchr(run->command->name, '|') - run->command->name);
	uint32_t count = 1;

	for (uint32_t i = RESP_NONE + 1; i < RESP_VERB_COUNT; i++)
		count += 2 * (strncmp(commands[i].name, run->command->name, len + 1) == 0);
	resp_array(&c->out, count);
	resp_text(&c->out, "+");
	resp_upper(&c->out, run->command->name);
	resp_text(&c->out, " <subcommand>, which is one of these:\r\n");
	for (uint32_t i = RESP_NONE + 1; i < RESP_VERB_COUNT; i++) {
		if (strncmp(commands[i].name, run->command->name, len + 1) != 0)
			continue;
		resp_text(&c->out, "+");
		resp_upper(&c->out, commands[i].name + len + 1);
		resp_format(&c->out, "\r\n+    %s.\r\n", commands[i].summary);
	}
}
