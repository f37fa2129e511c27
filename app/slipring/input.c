/* Arguments: keys, values, numbers, durations, hosts with a port. */
#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli.h"

static bool
hex_decode(const char *text, struct bytes *out)
{
	return sodium_hex2bin(out->data, strlen(text) / 2, text, strlen(text), NULL, &out->len, NULL) == 0;
}

static bool
is_key(const struct cli *cli, const char *argument, size_t len_max, struct bytes *key)
{
	if (cli->hex && !hex_decode(argument, key))
		cli_fail(cli, EXIT_USAGE, "key \"%s\": with --hex a key is an even number of hexadecimal digits", argument);
	else if (key->len < 1 || key->len > len_max)
		cli_fail(cli, EXIT_USAGE, "the key has %zu bytes; keys have 1 to %zu", key->len, len_max);
	else
		return true;
	return false;
}

bool
key_parse_up_to(struct cli *cli, const char *argument, size_t len_max, struct bytes *key)
{
	size_t len = strlen(argument);

	key->data = cli_alloc(cli, len + 1);
	key->len = len;
	memcpy(key->data, argument, len);
	return is_key(cli, argument, len_max, key);
}

bool
key_parse(struct cli *cli, const char *argument, struct bytes *key)
{
	return key_parse_up_to(cli, argument, SLIPRING_KEY_MAX, key);
}

/* One byte more than allowed is enough to know. */
static bool
read_all(struct cli *cli, FILE *file, const char *name, struct bytes *value)
{
	value->data = cli_alloc(cli, SLIPRING_VALUE_MAX + 1);
	value->len = fread(value->data, 1, SLIPRING_VALUE_MAX + 1, file);
	if (ferror(file)) {
		cli_fail(cli, EXIT_USAGE, "%s: %s", name, strerror(errno));
		return false;
	}
	if (value->len <= SLIPRING_VALUE_MAX)
		return true;
	cli_fail(cli, EXIT_USAGE, "%s: over %d bytes (1 MiB), the limit of a value", name, SLIPRING_VALUE_MAX);
	return false;
}

bool
value_read(struct cli *cli, const char *argument, struct bytes *value)
{
	bool good;
	FILE *file;

	if (strcmp(argument, "-") == 0)
		return read_all(cli, stdin, "standard input", value);
	if (argument[0] != '@' || argument[1] == '@') {
		argument += argument[0] == '@';
		value->len = strlen(argument);
		value->data = cli_alloc(cli, value->len + 1);
		memcpy(value->data, argument, value->len);
		return true;
	}
	file = fopen(argument + 1, "rb");
	if (!file) {
		cli_fail(cli, EXIT_USAGE, "%s: %s", argument + 1, strerror(errno));
		return false;
	}
	good = read_all(cli, file, argument + 1, value);
	fclose(file);
	return good;
}

bool
text_read(const struct cli *cli, const char *option, const char *path, size_t max, char *text)
{
	FILE *file = fopen(path, "re");
	const char *wrong = NULL;
	char *bytes, longer[40];
	size_t len, text_len;

	text[0] = '\0';
	if (!file)
		return cli_fail(cli, EXIT_USAGE, "%s %s: %s", option, path, strerror(errno)) == EXIT_OK;
	snprintf(longer, sizeof longer, "longer than %zu KiB", max >> 10);
	bytes = malloc(max + 1);
	len = bytes ? fread(bytes, 1, max + 1, file) : 0;
	if (!bytes || ferror(file))
		wrong = strerror(errno);
	else
		wrong = len > max ? longer : textfile_whole(bytes, len, text, &text_len);
	fclose(file);
	if (bytes)
		explicit_bzero(bytes, len);
	free(bytes);
	return !wrong || cli_fail(cli, EXIT_USAGE, "%s %s: %s", option, path, wrong) == EXIT_OK;
}

bool
small_text_read(const struct cli *cli, const char *option, const char *path, char text[SMALL_TEXT_SIZE])
{
	return text_read(cli, option, path, SMALL_FILE_MAX, text);
}

bool
number_parse(const char *text, uint64_t max, uint64_t *number)
{
	*number = 0;
	if (!text[0])
		return false;
	for (; *text; text++) {
		uint64_t digit = (uint64_t)(*text - '0');

		if (*text < '0' || *text > '9' || *number > (max - digit) / 10 || digit > max)
			return false;
		*number = *number * 10 + digit;
	}
	return true;
}

bool
duration_parse(const char *text, uint64_t *ms)
{
	static const struct {
		const char *suffix;
		uint64_t ms;
	} units[] = { { "", 1000 }, { "ms", 1 }, { "s", 1000 }, { "m", 60000 }, { "h", 3600000 }, { "d", 86400000 } };
	size_t digits = strspn(text, "0123456789");
	char number[24];
	uint64_t count;

	if (digits >= sizeof number)
		return false;
	memcpy(number, text, digits);
	number[digits] = '\0';
	for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
		if (strcmp(text + digits, units[i].suffix) != 0)
			continue;
		if (!number_parse(number, SLIPRING_TTL_MS_MAX / units[i].ms, &count))
			return false;
		*ms = count * units[i].ms;
		return true;
	}
	return false;
}

bool
cli_split_port(struct cli *cli)
{
	bool bracketed = cli->host[0] == '[';
	const char *start = cli->host + bracketed, *end = strchr(start, bracketed ? ']' : ':'), *colon;
	uint64_t port = 0;
	char *host;

	if (!end || (!bracketed && strchr(end + 1, ':')))
		return true;
	colon = end + bracketed;
	if (*colon && (*colon != ':' || !number_parse(colon + 1, UINT16_MAX, &port) || port == 0))
		return cli_fail(cli, EXIT_USAGE, "%s: expected a port from 1 to 65535 after the colon",
		    cli->host) == EXIT_OK;
	host = cli_alloc(cli, (size_t)(end - start) + 1);
	memcpy(host, start, (size_t)(end - start));
	cli->host = host;
	if (*colon && !cli->port)
		cli->port = (uint16_t)port;
	return true;
}
