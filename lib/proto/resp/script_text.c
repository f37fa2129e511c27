/*
 * script_text.c - which script a text is, however it is written.
 *
 * A text becomes its tokens: without comments and needless blanks, strings in single quotes, commands and options in
 * lower case, pcall as call, variables as v1, v2... in the order they are declared. What has several common spellings
 * is given one of them (`rules`, `simple`, brackets round a condition). The outcome is looked up in script.def.
 */
#include "proto/resp/script_text.h"

#include <ctype.h>

#include "proto/resp/resp.h"

static const char *const scripts[] = {
#define RESP_SCRIPT(text) text,
#include "proto/resp/script.def"
#undef RESP_SCRIPT
};

/* What a text has come to end with is written so instead. Both mean the same in a script that returns on each of its ways. */
static const struct {
	const char *from, *to;
} rules[] = {
	{ "#!lua", "" },
	{ "'unlink'", "'del'" },
	{ "'hmset'", "'hset'" },
	/* A command takes a number as its text; compared or returned it is another thing. */
	{ "KEYS[1],tonumber(ARGV[1])", "KEYS[1],ARGV[1]" },
	{ "KEYS[1],tonumber(ARGV[2])", "KEYS[1],ARGV[2]" },
	{ "'px',tonumber(ARGV[1])", "'px',ARGV[1]" },
	{ "'px',tonumber(ARGV[2])", "'px',ARGV[2]" },
	{ "'ex',tonumber(ARGV[2])", "'ex',ARGV[2]" },
	{ "KEYS[1],tonumber(ARGV[3])", "KEYS[1],ARGV[3]" },
	{ "'px',tonumber(ARGV[3])", "'px',ARGV[3]" },
	{ "'ex',tonumber(ARGV[3])", "'ex',ARGV[3]" },
	{ "redis.call('psetex',KEYS[1],ARGV[3],ARGV[2])", SWAPPED ",'px',ARGV[3])" },
	{ "redis.call('setex',KEYS[1],ARGV[3],ARGV[2])", SWAPPED ",'ex',ARGV[3])" },
	{ "tonumber(v1)", "v1" },
	{ "local v1 v1=", "local v1=" },
	{ "if ARGV[3]=='0'then v2=", "local v2=ARGV[2]if ARGV[3]=='0'then v2=" }, /* its declaration was left out */
	{ "v1<=0", "v1<0" }, /* a time left: what has none left is gone */
	{ "v2<=0", "v2<0" },
	/* A counter is made with its time, or gets it afterwards. */
	{ "redis.call('set',KEYS[1],0,'nx','ex',ARGV[2])local v1=redis.call('incrby',KEYS[1],ARGV[1])local v2="
	    PTTL "if v2==-1 then " EXPIRE,
	    "local v1=redis.call('incrby',KEYS[1],ARGV[1])local v2=" PTTL "if v2==-1 then " EXPIRE },
	{ "'px',ARGV[2],'nx'", "'nx','px',ARGV[2]" },
	{ "'ex',ARGV[2],'nx'", "'nx','ex',ARGV[2]" },
	{ "ARGV[1]==" GET, GET "==ARGV[1]" },
	{ "ARGV[1]~=" GET, GET "~=ARGV[1]" },
	{ GET "==false", "not " GET },
	{ "if not " GET "or " GET "~=ARGV[1]", "if " GET "~=ARGV[1]" }, /* what is missing is no argument either */
	{ "return true", "return 1" },
	{ "return nil", "return false" },
	/* A key is deleted or renewed where it was found: that succeeds. */
	{ "return redis.call('del',KEYS[1])", DELETED },
	{ "return redis.call('pexpire',KEYS[1],ARGV[2])", RENEWED },
	{ "return redis.call('expire',KEYS[1],ARGV[2])", RENEWED_S },
	{ SETNX "==1 then " RENEWED, "redis.call('set',KEYS[1],ARGV[1],'nx','px',ARGV[2])then return 1" },
	{ SETNX "==1 then " RENEWED_S, "redis.call('set',KEYS[1],ARGV[1],'nx','ex',ARGV[2])then return 1" },
	{ "else return 0 end", "end return 0" },
	{ "else return-1 end", "end return-1" },
	{ "else return false end", "end return false" },
};

/* A variable that is declared as one of these stands for it, until it is given another value. Scripts read before they write. */
static const char *const simple[] = {
	"KEYS[1]", "ARGV[1]", "ARGV[2]", "ARGV[3]", "tonumber(ARGV[1])", "tonumber(ARGV[2])", "tonumber(ARGV[3])", GET, "redis.call('exists',KEYS[1])", SETNX,
};

enum { TEXT_MAX = SCRIPT_OWN_SIZE - 1, CLIENT_TEXT_MAX = 4096, NAMES_MAX = 6 };

struct name {
	struct view name;
	const char *value; /* what it stands for; NULL: it is a variable */
	uint32_t number;
	uint32_t uses;     /* of `value` */
};

/* A script being written down as its tokens. */
struct tokens {
	struct view text;
	uint32_t at;
	char *out;
	uint32_t len;
	struct name names[NAMES_MAX];
	uint32_t name_count, variable_count;
	uint32_t local_at;     /* in `out`: the newest declaration; TEXT_MAX: none */
	struct name *declared; /* the name that it gave; NULL: none, or one that there was */
	bool declares;     /* behind `local` or `for` */
	bool failed;
};

static bool
is_word(int c)
{
	return isalnum(c) || c == '_';
}

static void
put(struct tokens *t, const void *bytes, uint32_t len)
{
	if (len > TEXT_MAX - t->len) {
		t->failed = true;
		return;
	}
	memcpy(t->out + t->len, bytes, len);
	t->len += len;
}

static void
put_text(struct tokens *t, const char *text)
{
	put(t, text, (uint32_t)strlen(text));
}

/* The length of a comment like --[[ ]] or --[==[ ]==], or 0 if this is another. An unfinished one fails. */
static uint32_t
measure_long_comment(struct tokens *t, const char *at, uint32_t left)
{
	uint32_t level = 0, signs = 0;
	bool closing = false;

	while (3 + level < left && at[3 + level] == '=')
		level++;
	if (3 + level >= left || at[2] != '[' || at[3 + level] != '[')
		return 0;
	for (uint32_t i = 4 + level; i < left; i++) {
		if (at[i] == ']' && closing && signs == level)
			return i + 1;
		closing = at[i] == ']' || (closing && at[i] == '=');
		signs = at[i] == '=' ? signs + 1 : 0;
	}
	t->failed = true;
	return left;
}

/* Comments and blanks: nothing. */
static bool
skip_blank(struct tokens *t)
{
	const char *at = (const char *)t->text.data + t->at;
	uint32_t left = t->text.len - t->at, len;

	if (isspace((uint8_t)*at) || *at == ';') {
		t->at++;
		return true;
	}
	if (left < 2 || at[0] != '-' || at[1] != '-')
		return false;
	len = measure_long_comment(t, at, left);
	if (len == 0)
		while (len < left && at[len] != '\n' && at[len] != '\r')
			len++;
	t->at += len;
	return true;
}

/* Whether the string that begins at out[start] names a command or an option. Any other is data, whose case matters. */
static bool
is_syntax(const struct tokens *t, uint32_t start)
{
	const struct view call = view_text("redis.call('"), word = view_of(t->out + start, t->len - start);

	return (start >= call.len && memcmp(t->out + start - call.len, call.data, call.len) == 0) ||
	    resp_is(word, "nx") || resp_is(word, "px") || resp_is(word, "ex");
}

static void
put_string(struct tokens *t)
{
	uint8_t quote = t->text.data[t->at++];
	uint32_t start;

	put(t, "'", 1);
	start = t->len;
	while (t->at < t->text.len && t->text.data[t->at] != quote) {
		char c = (char)t->text.data[t->at++];

		t->failed |= c == '\\' || c == '\n' || c == '\'';
		put(t, &c, 1);
	}
	for (uint32_t i = is_syntax(t, start) ? start : t->len; i < t->len; i++)
		t->out[i] = (char)tolower((uint8_t)t->out[i]);
	t->failed |= t->at == t->text.len;
	t->at++;
	put(t, "'", 1);
}

static void
rewrite(struct tokens *t)
{
	for (uint32_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
		uint32_t len = (uint32_t)strlen(rules[i].from);

		if (len <= t->len && memcmp(t->out + t->len - len, rules[i].from, len) == 0) {
			t->len -= len;
			put_text(t, rules[i].to);
		}
	}
}

/* --- words -------------------------------------------------------------------------- */

static bool
is_keyword(struct view word)
{
	static const char *const keywords[] = {
		"if", "then", "else", "elseif", "end", "return", "for", "in", "do", "local", "not", "or", "and", "false", "true", "nil",
	};

	for (uint32_t i = 0; i < sizeof keywords / sizeof keywords[0]; i++)
		if (view_equal(word, view_text(keywords[i])))
			return true;
	return false;
}

/* Before `then`: `if (...)` is `if ...`. */
static void
drop_brackets(struct tokens *t)
{
	uint32_t i = t->len, depth = 0;

	if (i == 0 || t->out[i - 1] != ')')
		return;
	do {
		i--;
		depth += t->out[i] == ')';
		depth -= t->out[i] == '(';
	} while (depth > 0 && i > 0);
	if (depth > 0 || i < 2 || memcmp(t->out + i - 2, "if", 2) != 0)
		return;
	t->out[i] = ' ';
	t->len--;
	rewrite(t);
}

/* Before a statement: whether the one that ends here declares what is simple. It is left out then. */
static void
fold_declaration(struct tokens *t)
{
	uint32_t value_at = t->local_at + (uint32_t)strlen("local v1=");

	if (value_at >= t->len || !t->declared)
		return;
	for (uint32_t i = 0; i < sizeof simple / sizeof simple[0]; i++) {
		if (!view_equal(view_of(t->out + value_at, t->len - value_at), view_text(simple[i])))
			continue;
		t->declared->value = simple[i];
		t->variable_count--;
		t->len = t->local_at;
		t->local_at = TEXT_MAX;
		return;
	}
}

/* Whether a value is given to the name that has just been read. */
static bool
is_assigned(const struct tokens *t)
{
	uint32_t at = t->at;

	while (at < t->text.len && isspace(t->text.data[at]))
		at++;
	return at + 1 < t->text.len && t->text.data[at] == '=' && t->text.data[at + 1] != '=';
}

static void
put_variable(struct tokens *t, const struct name *name)
{
	char text[2] = { 'v', (char)('0' + name->number) };

	put(t, text, sizeof text);
}

/* A command whose declaration was left out must appear elsewhere, and a write exactly once. */
static bool
has_lost_effect(const struct name *name)
{
	if (!name->value || strncmp(name->value, "redis.", strlen("redis.")) != 0)
		return false;
	return name->uses == 0 || (name->uses > 1 && strcmp(name->value, SETNX) == 0);
}

/* A name that has been declared, or is now. */
static bool
put_name(struct tokens *t, struct view word)
{
	struct name *name = t->names, *end = t->names + t->name_count;

	while (name < end && !view_equal(word, name->name))
		name++;
	if (name == end) {
		if (!t->declares || t->name_count == NAMES_MAX)
			return false;
		*name = (struct name){ .name = word, .number = ++t->variable_count };
		t->name_count++;
		t->declared = name;
	} else if (name->value && is_assigned(t)) {
		t->failed |= has_lost_effect(name);
		name->value = NULL;
		name->number = ++t->variable_count;
	}
	name->uses += name->value != NULL;
	if (name->value)
		put_text(t, name->value);
	else
		put_variable(t, name);
	return true;
}

static void
put_word(struct tokens *t)
{
	uint32_t start = t->at;
	struct view word;

	while (t->at < t->text.len && is_word(t->text.data[t->at]))
		t->at++;
	word = view_of(t->text.data + start, t->at - start);
	if (view_equal(word, view_text("then")))
		drop_brackets(t);
	else if (!view_equal(word, view_text("and")) && !view_equal(word, view_text("or")))
		fold_declaration(t);
	if (t->len > 0 && is_word(t->out[t->len - 1]))
		put(t, " ", 1);
	if (view_equal(word, view_text("pcall")))
		word = view_text("call");
	if (is_keyword(word)) {
		t->declares = view_equal(word, view_text("local")) || view_equal(word, view_text("for"));
		if (t->declares) {
			t->local_at = t->len;
			t->declared = NULL;
		}
	} else if (!isdigit(word.data[0]) && put_name(t, word)) {
		return;
	}
	put(t, word.data, word.len);
}

/* --- the text ----------------------------------------------------------------------- */

/* Whether a text is one of the spellings of a script of script.def. */
static bool
is_spelling(const char *script, const char *text)
{
	static const char choice[] = ONE_OF(OR); /* its beginning, separator and end */

	for (; *script != choice[0]; script++) {
		if (*script == choice[1] || *script == choice[2])
			script = strchr(script, choice[2]);
		else if (*script != *text++)
			return false;
		else if (*script == 0)
			return true;
	}
	for (; *script != choice[2]; script += 1 + strcspn(script + 1, choice + 1))
		if (is_spelling(script + 1, text))
			return true;
	return false;
}

uint32_t
script_own_text(struct view text, char own[SCRIPT_OWN_SIZE])
{
	struct tokens t = { .text = text, .out = own, .local_at = TEXT_MAX, .failed = text.len > CLIENT_TEXT_MAX };

	while (t.at < text.len && !t.failed) {
		uint8_t c = text.data[t.at];

		if (skip_blank(&t))
			continue;
		if (c == '\'' || c == '"') {
			put_string(&t);
		} else if (is_word(c)) {
			put_word(&t);
		} else {
			t.declares = t.declares && c == ',';
			put(&t, &c, 1);
			t.at++;
		}
		rewrite(&t);
	}
	for (uint32_t i = 0; i < t.name_count; i++)
		t.failed |= has_lost_effect(&t.names[i]);
	if (t.len > 3 && memcmp(t.out + t.len - 3, "end", 3) == 0)
		put_text(&t, " return false"); /* what returns nothing returns nil */
	own[t.len] = 0;
	for (size_t i = 0; i < sizeof scripts / sizeof *scripts && !t.failed && strlen(own) == t.len; i++)
		if (is_spelling(scripts[i], own))
			return t.len;
	return 0;
}
