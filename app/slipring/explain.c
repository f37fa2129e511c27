/* Explains why an input of `slipring import` is not a list of records, and suggests a command to convert it. */
#include <string.h>
#include <strings.h>

#include "transfer.h"

#define WANTED "; a line is {\"key\":\"greeting\",\"value\":\"hello\"}"

/* The file's name for a suggested command, or "FILE" if it is stdin or would need quoting. */
static const char *
name_of(const struct lines *lines)
{
	static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_./+:,@%";

	return lines->fd != 0 && lines->name[strspn(lines->name, plain)] == '\0' ? lines->name : "FILE";
}

/* The character between a CSV's columns, as Python writes it, or NULL. */
static const char *
separator_of(const char *line)
{
	static const char *const written[] = { "\\t", ";", ",", NULL };
	const char *const *at = written;

	while (*at && !strchr(line, **at == '\\' ? '\t' : **at))
		at++;
	return *at;
}

void
explain_format(const struct lines *lines, const char *problem, char text[EXPLAIN_SIZE])
{
	const char *line = lines->text + strspn(lines->text, " \t"), *separator = separator_of(line);
	size_t len = strlen(line);

	while (len > 0 && (line[len - 1] == ' ' || line[len - 1] == '\t'))
		len--;
	if (*line == '[')
		snprintf(text, EXPLAIN_SIZE,
		    "a JSON array, not an object" WANTED ". To convert it: jq -c '.[]' %s | slipring import -",
		    name_of(lines));
	else if (*line == '{' && line[len - 1] != '}')
		snprintf(text, EXPLAIN_SIZE,
		    "the JSON object does not end on its line" WANTED ". To convert it: jq -c . %s | slipring import -",
		    name_of(lines));
	else if (*line != '{' && separator)
		snprintf(text, EXPLAIN_SIZE,
		    "not JSON but CSV columns" WANTED
		    ". To convert it, when the first column is the key and the second the value: python3 -c 'import "
		    "csv,json,sys; [print(json.dumps({\"key\":r[0],\"value\":r[1]})) for r in "
		    "list(csv.reader(open(sys.argv[1],encoding=\"%s\",newline=\"\"),delimiter=\"%s\"))[%d:] if r]' %s "
		    "| slipring import -",
		    lines->file.code == TEXTFILE_BYTES ? "utf-8-sig" : "utf-16", separator,
		    strncasecmp(line + (*line == '"'), "key", 3) == 0, name_of(lines));
	else
		snprintf(text, EXPLAIN_SIZE, "%s" WANTED, problem);
}
