/*
 * syntax.c - the arguments of commands, as COMMAND DOCS tells them and redis-cli hints at them. In command.def:
 *   word       an argument; of type string, unless types[] knows the name; word/type tells it
 *   WORD       a token, as are * $ = ~; with an argument behind it, that argument's
 *   [x]        may be left out        x...       once or more often; [WORD x]... repeats the token too
 *   (n: x|y)   one of them            {n: x y}   both, as one argument of name n
 */
#include <ctype.h>

#include "proto/resp/resp.h"

/* What is not a string. */
static const struct {
	const char *name, *type;
} types[] = {
	{ "client-id", "integer" }, { "count", "integer" }, { "cursor", "integer" }, { "decrement", "integer" }, { "end", "integer" },
	{ "increment", "integer" }, { "index", "integer" }, { "key", "key" }, { "milliseconds", "integer" }, { "numkeys", "integer" },
	{ "numreplicas", "integer" }, { "offset", "integer" }, { "pattern", "pattern" }, { "protover", "integer" },
	{ "seconds", "integer" }, { "slot", "integer" }, { "start", "integer" }, { "timeout", "integer" },
	{ "unix-time-milliseconds", "unix-time" }, { "unix-time-seconds", "unix-time" },
	{ "longitude", "double" }, { "latitude", "double" }, { "radius", "double" }, { "width", "double" },
	{ "height", "double" },
};

struct argument {
	struct view name, token;
	struct view type;
	struct view parts;  /* of one of several, or of a block */
	bool optional, multiple, repeats_token;
};

/* How far the first piece of `text` goes that ends with a byte of `ends` outside all brackets. */
static uint32_t
piece_len(struct view text, const char *ends)
{
	uint32_t depth = 0, i;

	for (i = 0; i < text.len; i++) {
		char c = (char)text.data[i];

		if (depth == 0 && strchr(ends, c))
			break;
		depth += c == '[' || c == '(' || c == '{';
		depth -= c == ']' || c == ')' || c == '}';
	}
	return i;
}

/* Takes that piece, and what ends it, from the text. */
static struct view
take(struct view *text, const char *ends)
{
	uint32_t len = piece_len(*text, ends), gone = len < text->len ? len + 1 : len;
	struct view piece = view_of(text->data, len);

	*text = view_of(text->data + gone, text->len - gone);
	return piece;
}

static void
take_word(struct argument *argument, struct view word)
{
	argument->name = take(&word, "/");
	argument->type = word.len > 0 ? word : view_text("string");
	for (uint32_t i = 0; word.len == 0 && i < sizeof types / sizeof types[0]; i++)
		if (view_equal(argument->name, view_text(types[i].name)))
			argument->type = view_text(types[i].type);
}

/* The first argument of the text, which is not empty. */
static struct argument
take_argument(struct view *text)
{
	struct argument argument = { 0 };
	struct view piece = take(text, " ");
	uint8_t first = piece.data[0];

	if (first == '[') {
		const bool repeats = piece.data[piece.len - 1] == '.';

		piece = view_of(piece.data + 1, piece.len - (repeats ? 5 : 2));
		argument = take_argument(&piece);
		argument.optional = true;
		argument.multiple |= repeats;
		argument.repeats_token = repeats && argument.token.len > 0;
		return argument;
	}
	if (isupper(first) || strchr("*$=~", first)) {
		if (text->len > 0 && text->data[0] != '[')
			argument = take_argument(text);
		else
			argument.name = argument.type = view_text("pure-token");
		argument.token = piece;
		return argument;
	}
	if (piece.len > 3 && piece.data[piece.len - 1] == '.') {
		argument.multiple = true;
		piece.len -= 3;
	}
	if (first != '(' && first != '{') {
		take_word(&argument, piece);
		return argument;
	}
	argument.type = view_text(first == '(' ? "oneof" : "block");
	argument.parts = view_of(piece.data + 1, piece.len - 2);
	argument.name = take(&argument.parts, ":");
	take(&argument.parts, " "); /* that behind the colon */
	return argument;
}

/* A token alone goes by its own name, in lower case. */
static void
put_name(struct resp_compose *c, const struct argument *argument)
{
	char name[16];

	if (!view_equal(argument->name, view_text("pure-token"))) {
		resp_bulk(&c->out, argument->name);
		return;
	}
	for (uint32_t i = 0; i < argument->token.len && i < sizeof name; i++)
		name[i] = (char)tolower(argument->token.data[i]);
	resp_bulk(&c->out, view_of(name, argument->token.len < sizeof name ? argument->token.len : (uint32_t)sizeof name));
}

static void put_arguments(struct resp_compose *c, struct view text, const char *ends);

static void
put_argument(struct resp_compose *c, const struct argument *argument)
{
	resp_map(c, 2 + (argument->token.len > 0) + (argument->optional || argument->multiple) + (argument->parts.len > 0));
	resp_bulk_text(&c->out, "name");
	put_name(c, argument);
	resp_bulk_text(&c->out, "type");
	resp_bulk(&c->out, argument->type);
	if (argument->token.len > 0) {
		resp_bulk_text(&c->out, "token");
		resp_bulk(&c->out, argument->token);
	}
	if (argument->optional || argument->multiple) {
		resp_bulk_text(&c->out, "flags");
		resp_set(c, (uint64_t)argument->optional + argument->multiple + argument->repeats_token);
		if (argument->optional)
			resp_simple(&c->out, "optional");
		if (argument->multiple)
			resp_simple(&c->out, "multiple");
		if (argument->repeats_token)
			resp_simple(&c->out, "multiple_token");
	}
	if (argument->parts.len > 0) {
		resp_bulk_text(&c->out, "arguments");
		put_arguments(c, argument->parts, argument->type.data[0] == 'o' ? "|" : "");
	}
}

/* Of a list, where one follows another (`ends` empty), or of alternatives. */
static void
put_arguments(struct resp_compose *c, struct view text, const char *ends)
{
	uint32_t count = 0;

	for (struct view rest = text; rest.len > 0; count++) {
		if (*ends)
			take(&rest, ends);
		else
			take_argument(&rest);
	}
	resp_array(&c->out, count);
	while (text.len > 0) {
		struct view piece = *ends ? take(&text, ends) : text;
		struct argument argument = take_argument(*ends ? &piece : &text);

		put_argument(c, &argument);
	}
}

void
resp_put_syntax(struct resp_compose *c, const struct resp_command *command)
{
	put_arguments(c, view_text(command->syntax), "");
}
