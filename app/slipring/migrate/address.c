#include "slipring/migrate/address.h"

#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/resp/resp.h"
#include "slipring/target.h"

enum { REDIS_PORT = 6379 };

const char *
place_shown(const struct place *place)
{
	static char text[PLACE_TEXT_SIZE];

	cli_print_place(text, sizeof text, place->host, place->port);
	return text;
}

/* A % that no two digits follow stands for itself. */
static const char *
decode(struct cli *cli, const char *from, const char *end)
{
	char *text = cli_alloc(cli, (size_t)(end - from) + 1), *at = text;

	for (; from < end; from++, at++) {
		if (*from == '%' && end - from > 2 &&
		    sodium_hex2bin((uint8_t *)at, 1, from + 1, 2, NULL, NULL, NULL) == 0)
			from += 2;
		else
			*at = *from;
	}
	return text;
}

static void
parse_login(struct cli *cli, const char *from, const char *end, struct address *address)
{
	const char *colon = memchr(from, ':', (size_t)(end - from));

	if (colon && colon + 1 < end)
		address->password = decode(cli, colon + 1, end);
	if (!colon && !address->password)
		address->password = decode(cli, from, end);
	else if (colon != from)
		address->user = decode(cli, from, colon ? colon : end);
}

/* Returns the position behind the place, or NULL. */
static const char *
parse_place(const char *text, struct place *place)
{
	const bool is_bracketed = *text == '[';
	const size_t len = strcspn(text + is_bracketed, is_bracketed ? "]" : ":,/?");
	unsigned long port = REDIS_PORT;
	char *end;

	if (len == 0 || len >= HOST_SIZE || (is_bracketed && text[1 + len] != ']'))
		return NULL;
	snprintf(place->host, HOST_SIZE, "%.*s", (int)len, text + is_bracketed);
	text += len + (is_bracketed ? 2 : 0);
	if (*text == ':') {
		port = strtoul(text + 1, &end, 10);
		text = end;
	}
	place->port = (uint16_t)port;
	return port >= 1 && port <= UINT16_MAX ? text : NULL;
}

static const char *
parse_places(const char *text, struct address *address)
{
	do {
		if (address->seed_count == SEEDS_MAX)
			return "it has more than 16 hosts";
		text = parse_place(text, &address->seeds[address->seed_count++]);
	} while (text && *text == ',' && text++);
	if (!text || (*text && *text != '/'))
		return "a host, or a port from 1 to 65535, is missing or malformed";
	if (*text && strcmp(text, "/") != 0 && strcmp(text, "/0") != 0)
		return "nothing may follow the port; all databases are copied, unless migrate has --database";
	return NULL;
}

bool
address_parse(struct cli *cli, const char *url, const char *variable, struct address *address)
{
	const char *password = getenv(variable), *rest = strstr(url, "://"), *at, *problem;
	const size_t scheme_len = rest ? (size_t)(rest - url) : 0;

	*address = (struct address){ variable, .password = password && *password ? password : NULL,
		.ca_file = cli->ca_file, .cert_file = cli->cert_file, .key_file = cli->cert_key_file };
	address->uses_tls = strncasecmp(url, "rediss://", 9) == 0 || strncasecmp(url, "valkeys://", 10) == 0;
	rest = rest ? rest + 3 : url;
	if ((at = strrchr(rest, '@')) != NULL) {
		parse_login(cli, rest, at, address);
		rest = at + 1;
	}
	problem = parse_places(rest, address);
	if (scheme_len > 0 && !address->uses_tls && strncasecmp(url, "redis://", 8) != 0 &&
	    strncasecmp(url, "valkey://", 9) != 0)
		problem = "it must begin with redis:// or rediss://";
	if (problem)
		cli_fail(cli, EXIT_USAGE, "the address %.100s: %s. The form is redis://USER:PASSWORD@HOST:PORT", rest,
		    problem);
	return !problem;
}

struct view
address_login(const char *previous, const char *argument)
{
	const char *scheme_end = strstr(argument, "://"), *at = strrchr(argument, '@');
	const char *from = scheme_end ? scheme_end + 3 : strncmp(argument, "--node=", 7) == 0 ? argument + 7 : argument;

	(void)previous;
	return view_of(from, at && at > from ? (uint32_t)(at - from) : 0);
}

bool
address_of_node(struct cli *cli, struct address *address)
{
	const char *url = cli->node_url ? cli->node_url : target_find_resp(cli);

	return url && address_parse(cli, url, "SLIPRING_PASSWORD", address);
}
