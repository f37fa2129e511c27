#include "proto/resp/delegate/shebang.h"

/* Takes the text up to the next separator from *rest, and skips that separator. */
static struct view
take_until(struct view *rest, const char *separators)
{
	struct view part = view_of(rest->data, 0);
	uint32_t taken;

	while (part.len < rest->len && (rest->data[part.len] == 0 || !strchr(separators, rest->data[part.len])))
		part.len++;
	taken = part.len + (part.len < rest->len);
	*rest = view_of(rest->data + taken, rest->len - taken);
	return part;
}

static bool
is_word(struct view text, const char *word)
{
	return view_equal(text, view_text(word));
}

/* The flags that allow more have no effect: memory is judged by the result, and a script runs at one leader. */
static void
parse_flags(struct shebang *shebang, struct view flags)
{
	while (flags.len > 0 && !shebang->error) {
		struct view flag = shebang->word = take_until(&flags, ",");

		if (is_word(flag, "no-writes"))
			shebang->no_writes = true;
		else if (is_word(flag, "no-cluster"))
			shebang->no_cluster = true;
		else if (!is_word(flag, "allow-oom") && !is_word(flag, "allow-stale") &&
		    !is_word(flag, "allow-cross-slot-keys"))
			shebang->error = "ERR Unexpected flag in script shebang: ";
	}
}

struct shebang
shebang_parse(struct view script)
{
	static const char blanks[] = " \t\r";
	const struct view option = view_text("flags=");
	struct shebang shebang = { .word = view_of("", 0) };
	struct view rest = script, line;

	if (!view_begins_with(script, view_text("#!")))
		return shebang;
	line = take_until(&rest, "\n");
	shebang.len = line.len;
	if (line.len == script.len)
		shebang.error = "ERR Invalid script shebang";
	else if (!is_word(shebang.word = take_until(&line, blanks), "#!lua"))
		shebang.error = "ERR Unexpected engine in script shebang: ";
	while (line.len > 0 && !shebang.error) {
		struct view word = shebang.word = take_until(&line, blanks);

		if (view_begins_with(word, option))
			parse_flags(&shebang, view_of(word.data + option.len, word.len - option.len));
		else if (word.len > 0)
			shebang.error = "ERR Unknown lua shebang option: ";
	}
	return shebang;
}
