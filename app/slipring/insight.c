/* slipring hot, slow and clients: the whole cluster's answers, as tables. Clients' text is always the last column. */
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "control.h"

enum { PATH_SIZE = 4096, CELL_SIZE = 32, KEY_SHOWN_MAX = 256, NODES_SHOWN_MAX = 3 };

/* --- cells ------------------------------------------------------------------------------------ */

static double
number_of(const json_t *object, const char *name)
{
	return json_number_value(json_object_get(object, name));
}

/* Three digits: "12.3k", or with `is_size` "1.5 MiB". */
static const char *
scaled(double value, bool is_size, char cell[CELL_SIZE])
{
	static const char *const units[2][5] = { { "", "k", "M", "G", "T" }, { " B", " KiB", " MiB", " GiB", " TiB" } };
	uint32_t unit = 0;

	for (; value >= 999.5 && unit < 4; unit++)
		value /= is_size ? 1024 : 1000;
	snprintf(cell, CELL_SIZE, "%.*f%s", value < 99.95 && (unit > 0 || !is_size), value, units[is_size][unit]);
	return cell;
}

static void
print_shown(const char *format, const void *text, size_t len)
{
	char *shown = text_shown(text, len, "");

	printf(format, shown);
	free(shown);
}

static void
print_member(const char *format, const json_t *object, const char *name)
{
	print_shown(format, json_text(object, name), json_string_length(json_object_get(object, name)));
}

static void
print_traffic(const json_t *entry)
{
	char requests[CELL_SIZE], bytes[CELL_SIZE];

	printf("%10s %10s  ", scaled(number_of(entry, "requests_per_second"), false, requests),
	    scaled(number_of(entry, "bytes_per_second"), true, bytes));
}

static void
print_nodes(const json_t *entry)
{
	const json_t *nodes = json_object_get(entry, "nodes");
	char text[NODES_SHOWN_MAX * 64 + 1] = "";
	size_t len = 0;

	if (json_array_size(nodes) > NODES_SHOWN_MAX)
		len = (size_t)snprintf(text, sizeof text, "%zu nodes", json_array_size(nodes));
	for (size_t i = 0; i < json_array_size(nodes) && json_array_size(nodes) <= NODES_SHOWN_MAX; i++)
		len += (size_t)snprintf(text + len, sizeof text - len, "%s%.63s", i > 0 ? "," : "",
		    json_string_value(json_array_get(nodes, i)) ?: "");
	print_shown("%-10s  ", text, len);
}

static void
print_key(const json_t *entry)
{
	const char *text = json_text(entry, "key");
	size_t len = json_string_length(json_object_get(entry, "key"));
	uint8_t decoded[KEY_SHOWN_MAX];

	if (strcmp(json_text(entry, "key_encoding"), "base64") == 0 &&
	    sodium_base642bin(decoded, sizeof decoded, text, len, NULL, &len, NULL,
		sodium_base64_VARIANT_ORIGINAL) == 0)
		text = (const char *)decoded;
	print_shown("%s", text, len);
	if (number_of(entry, "key_length") > (double)len)
		printf("... (%.0f bytes)", number_of(entry, "key_length"));
	if (number_of(entry, "database") != 0)
		printf("  (database %.0f)", number_of(entry, "database"));
	putchar('\n');
}

/* --- answers ---------------------------------------------------------------------------------- */

const char *
absence_text(const char *status)
{
	return strcmp(status, "older_release") == 0 ? "it runs an older release" :
	    strcmp(status, "owner_dead") == 0 ? "it is down" :
	    strcmp(status, "malformed") == 0 ? "its answer cannot be read" : "it is busy, or has not answered in time";
}

/* Returns EXIT_NO if a node is missing from the answer. */
static int
report_absent(const struct cli *cli, const json_t *answer)
{
	const json_t *absent = json_object_get(answer, "absent"), *node;
	size_t index;

	fflush(stdout);
	json_array_foreach(absent, index, node)
		if (!cli->json)
			fprintf(stderr, "slipring: %s is missing here: %s\n", json_text(node, "node_id"),
			    absence_text(json_text(node, "status")));
	return json_array_size(absent) == 0 ? EXIT_OK : EXIT_NO;
}

static int
inquire(struct cli *cli, const char *method, char path[PATH_SIZE], void (*print)(const json_t *answer))
{
	struct control_answer answer;
	char limit[CELL_SIZE];
	int code;

	if (cli->limit != 0)
		control_query(path, PATH_SIZE, "limit", limit,
		    (size_t)snprintf(limit, sizeof limit, "%llu", (unsigned long long)cli->limit));
	code = control_ask(cli, method, path, NULL, &answer);
	if (code != EXIT_OK)
		return code;
	if (cli->json)
		json_print(json_incref(answer.json));
	else
		print(answer.json);
	code = report_absent(cli, answer.json);
	control_free(&answer);
	return code;
}

/* --- hot -------------------------------------------------------------------------------------- */

static void
print_keys(const json_t *answer, const char *list, const char *title, const char *measure)
{
	const json_t *entry;
	char largest[CELL_SIZE];
	size_t index;

	if (json_array_size(json_object_get(answer, list)) > 0)
		printf("\n%s\n%6s %10s %10s  %9s  %-10s  KEY\n", title, "SHARE", "REQUESTS/S", "BYTES/S", "LARGEST",
		    "NODE");
	json_array_foreach(json_object_get(answer, list), index, entry) {
		const double part = number_of(entry, measure), all = number_of(answer, measure);

		printf("%5.1f%% ", all > part ? 100 * part / all : 100);
		print_traffic(entry);
		printf("%9s  ", scaled(number_of(entry, "largest_bytes"), true, largest));
		print_nodes(entry);
		print_key(entry);
	}
}

static void
print_hot(const json_t *answer)
{
	const json_t *sources = json_object_get(answer, "sources"), *entry;
	char requests[CELL_SIZE], bytes[CELL_SIZE];
	size_t index;

	printf("%s requests/s and %s/s for keys, on average over about 15 s\n",
	    scaled(number_of(answer, "requests_per_second"), false, requests),
	    scaled(number_of(answer, "bytes_per_second"), true, bytes));
	print_keys(answer, "keys", "Keys by requests", "requests_per_second");
	print_keys(answer, "big_keys", "Keys by bytes", "bytes_per_second");
	if (json_array_size(sources) > 0)
		printf("\nSources\n%10s %10s  %-10s  HOST\n", "REQUESTS/S", "BYTES/S", "NODE");
	json_array_foreach(sources, index, entry) {
		print_traffic(entry);
		print_nodes(entry);
		print_member("%s\n", entry, "host");
	}
}

int
command_hot(struct cli *cli, int argc, char **argv)
{
	char path[PATH_SIZE] = "/v1/hot";

	(void)argc;
	(void)argv;
	return inquire(cli, "GET", path, print_hot);
}

/* --- slow ------------------------------------------------------------------------------------- */

static void
print_slow(const json_t *answer)
{
	const json_t *entries = json_object_get(answer, "commands"), *entry;
	char date[DATE_SIZE], client[256];
	size_t index;

	if (json_array_size(entries) == 0)
		printf("no command has taken as long as resp.slow_log_time\n");
	else
		printf("%-20s %10s  %-8s %-32s COMMAND\n", "TIME", "MS", "NODE", "CLIENT");
	json_array_foreach(entries, index, entry) {
		printf("%-20s %10.1f  ", format_date((uint64_t)number_of(entry, "time_ms"), date),
		    number_of(entry, "duration_us") / 1000);
		print_member("%-8s ", entry, "node_id");
		snprintf(client, sizeof client, "%s %s", json_text(entry, "addr"), json_text(entry, "name"));
		print_shown("%-32s ", client, strlen(client));
		print_member("%s\n", entry, "command");
	}
}

int
command_slow(struct cli *cli, int argc, char **argv)
{
	char path[PATH_SIZE] = "/v1/slow";

	(void)argc;
	(void)argv;
	return inquire(cli, "GET", path, print_slow);
}

/* --- clients ---------------------------------------------------------------------------------- */

static void
print_connections(const json_t *answer, const char *what)
{
	const json_t *clients = json_object_get(answer, "clients"), *entry;
	const double count = number_of(answer, "count");
	char total[CELL_SIZE], unsent[CELL_SIZE];
	size_t index;

	if (json_array_size(clients) > 0)
		printf("%-8s %10s  %-21s %10s %10s  %8s %9s %7s  %-14s NAME\n", "NODE", "ID", "ADDR", "REQUESTS/S",
		    "BYTES/S", "COMMANDS", "UNSENT", "IDLE", "LAST");
	json_array_foreach(clients, index, entry) {
		print_member("%-8s ", entry, "node_id");
		printf("%10lld  ", (long long)json_integer_value(json_object_get(entry, "id")));
		print_member("%-21s ", entry, "addr");
		print_traffic(entry);
		printf("%8s %9s %5.0f s  ", scaled(number_of(entry, "tot-cmds"), false, total),
		    scaled(number_of(entry, "omem"), true, unsent), number_of(entry, "idle"));
		print_member("%-14s ", entry, "cmd");
		if (strcmp(json_text(entry, "protocol"), "memcached") == 0)
			printf("(memcached)");
		print_member("%s\n", entry, "name");
	}
	printf("%.0f connection%s%s", count, count == 1 ? "" : "s", what);
	if (count > (double)json_array_size(clients))
		printf("; --limit shows more than the busiest %zu", json_array_size(clients));
	putchar('\n');
}

static void
print_listed(const json_t *answer)
{
	print_connections(answer, "");
}

static void
print_killed(const json_t *answer)
{
	print_connections(answer, " closed");
}

/* A filter that the node ignored would match, and so close, too much. So each must be known, and be given once. */
static bool
add_filters(const struct cli *cli, int argc, char **argv, char path[PATH_SIZE])
{
	static const char *const names[] = { "node", "id", "host", "addr", "name", "user", "protocol", NULL };
	uint32_t given = 0;

	for (int i = 0; i < argc; i++) {
		const size_t len = strcspn(argv[i], "=");
		uint32_t known = 0;

		while (names[known] && (strlen(names[known]) != len || strncmp(names[known], argv[i], len) != 0))
			known++;
		if (!names[known] || !argv[i][len] || (given >> known & 1) ||
		    !control_query(path, PATH_SIZE, names[known], argv[i] + len + 1, strlen(argv[i] + len + 1))) {
			cli_fail(cli, EXIT_USAGE, "%.100s: a filter is node=, id=, host=, addr=, name=, user= or "
			    "protocol= with a value, and each is given at most once", argv[i]);
			return false;
		}
		given |= 1u << known;
	}
	return true;
}

int
command_clients(struct cli *cli, int argc, char **argv)
{
	const bool kills = argc > 0 && strcmp(argv[0], "kill") == 0;
	char path[PATH_SIZE];

	snprintf(path, sizeof path, "/v1/clients%s", kills ? "/kill" : "");
	if (!add_filters(cli, argc - kills, argv + kills, path))
		return EXIT_USAGE;
	return inquire(cli, kills ? "POST" : "GET", path, kills ? print_killed : print_listed);
}
