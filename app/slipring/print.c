/* Output: bytes as they are or as hexadecimal digits, and JSON. */
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/now.h"
#include "cli.h"

static char *
hex_text(const void *data, size_t len)
{
	char *text = malloc(2 * len + 1);

	if (!text)
		abort();
	return sodium_bin2hex(text, 2 * len + 1, data, len);
}

static bool
is_utf8(const char *text, size_t len)
{
	json_t *string = json_stringn(text, len);

	json_decref(string);
	return string;
}

/* Whether a terminal would obey the byte rather than show it; C1 controls have two bytes in UTF-8. */
static bool
is_control(const uint8_t *at, bool utf8)
{
	return at[0] < ' ' || at[0] == 127 || (!utf8 && at[0] >= 128) || (at[0] == 0xc2 && at[1] < 0xa0);
}

char *
text_shown(const void *data, size_t len, const char *kept)
{
	const uint8_t *from = data;
	char *text = malloc(4 * len + 1), *at = text;
	bool utf8 = is_utf8(len ? data : "", len);

	if (!text)
		abort();
	for (size_t i = 0; i < len; i++) {
		uint8_t pair[2] = { from[i], i + 1 < len ? from[i + 1] : 0 };

		if (!is_control(pair, utf8) || (from[i] && strchr(kept, from[i])))
			*at++ = (char)from[i];
		else if (pair[0] == 0xc2 && utf8)
			at += snprintf(at, 9, "\\x%02x\\x%02x", pair[0], from[++i]);
		else
			at += snprintf(at, 5, "\\x%02x", from[i]);
	}
	*at = '\0';
	return text;
}

void
json_set_bytes(json_t *object, const char *name, const void *data, size_t len)
{
	json_t *text = json_stringn(len ? data : "", len); /* NULL when it is no UTF-8 */
	char field[64], *hex;

	if (text) {
		json_object_set_new(object, name, text);
		return;
	}
	hex = hex_text(data, len);
	snprintf(field, sizeof field, "%s_hex", name);
	json_object_set_new(object, field, json_string(hex));
	free(hex);
}

/* JSON readers hold integers in 63 bits at best: what is larger goes as text. */
void
json_set_number(json_t *object, const char *name, uint64_t number)
{
	if (number <= INT64_MAX)
		json_object_set_new(object, name, json_integer((json_int_t)number));
	else
		json_set_text(object, name, "%llu", (unsigned long long)number);
}

void
json_set_text(json_t *object, const char *name, const char *format, ...)
{
	char text[1024], *shown;
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	if (json_object_set_new(object, name, json_string(text)) == 0)
		return;
	shown = text_shown(text, strlen(text), ""); /* it is no UTF-8, or was cut within a character */
	json_object_set_new(object, name, json_string(shown));
	free(shown);
}

const char *
json_text(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text ? text : "";
}

int
json_print(json_t *object)
{
	json_dumpf(object, stdout, JSON_COMPACT);
	putchar('\n');
	json_decref(object);
	return EXIT_OK;
}

void
print_bytes(const struct cli *cli, const void *data, size_t len)
{
	char *text;

	if (!cli->hex && (cli->raw || !isatty(STDOUT_FILENO))) {
		fwrite(data, 1, len, stdout);
		return;
	}
	text = cli->hex ? hex_text(data, len) : text_shown(data, len, "\n\t");
	fputs(text, stdout);
	free(text);
}

void
print_ttl(uint64_t ttl_ms)
{
	if (ttl_ms == SLIPRING_TTL_NEVER)
		printf("never\n");
	else
		printf("%llu.%03llus\n", (unsigned long long)(ttl_ms / 1000), (unsigned long long)(ttl_ms % 1000));
}

const char *
format_date(uint64_t date_ms, char text[DATE_SIZE])
{
	time_t seconds = (time_t)(date_ms / MS_PER_SEC);
	struct tm parts;

	if (date_ms == 0 || !gmtime_r(&seconds, &parts) || strftime(text, DATE_SIZE, "%FT%TZ", &parts) == 0)
		return "never";
	return text;
}

const char *
database_note(uint8_t database, char text[DATABASE_NOTE_SIZE])
{
	text[0] = 0;
	if (database != 0)
		snprintf(text, DATABASE_NOTE_SIZE, "\tdatabase %u", database);
	return text;
}

int
print_facts(const struct cli *cli, json_t *facts)
{
	const char *name;
	json_t *value;

	if (cli->json)
		return json_print(facts);
	json_object_foreach(facts, name, value) {
		if (json_is_string(value))
			printf("%-16s %s\n", name, json_string_value(value));
		else
			printf("%-16s %lld\n", name, (long long)json_integer_value(value));
	}
	json_decref(facts);
	return EXIT_OK;
}
