/*
 * slipring export: values, flags and TTLs of the keys in a list, many in flight (fetch.h).
 *
 * Lines come out in the order of the keys. A line that holds no key ends the reading; it is reported when those before
 * it are out.
 */
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fetch.h"
#include "migrate/migrate.h"

struct export {
	struct cli *cli;
	struct lines lines;
	struct progress progress;
	struct fetch fetch;
	uint64_t exported, missing;
	bool ended;
	char problem[PROBLEM_SIZE]; /* of the line last read; "" none */
};

/* The key of the line read; false: export->problem says why not. */
static bool
take_key(struct export *export, struct record *record)
{
	const struct lines *lines = &export->lines;
	size_t len = export->cli->hex ? lines->len / 2 : lines->len;

	if (len < 1 || len > RECORD_KEY_MAX) {
		snprintf(export->problem, PROBLEM_SIZE, "the key has %zu bytes; keys have 1 to %d", len,
		    RECORD_KEY_MAX);
		return false;
	}
	record->key_len = len;
	record->database = (uint8_t)export->cli->database;
	if (!export->cli->hex) {
		memcpy(record->key, lines->text, len);
		return true;
	}
	if (sodium_hex2bin(record->key, len, lines->text, lines->len, NULL, NULL, NULL) == 0)
		return true;
	snprintf(export->problem, PROBLEM_SIZE, "with --hex a key is an even number of hexadecimal digits");
	return false;
}

/* Of digits, blanks at the end are no part; of a key they may be. */
static void
cut_blanks(struct lines *lines)
{
	while (lines->len > 0 && (lines->text[lines->len - 1] == ' ' || lines->text[lines->len - 1] == '\t'))
		lines->len--;
}

/* Reads keys and asks for them while there is a place. */
static void
fill(struct export *export)
{
	struct lines *lines = &export->lines;
	struct fetch_place *place;

	while (!export->ended && (place = fetch_vacant(&export->fetch))) {
		export->ended = lines_next(lines, export->problem) != LINE_READ;
		if (export->cli->hex)
			cut_blanks(lines);
		if (export->ended || lines->len == 0 || lines->number < export->cli->from)
			continue;
		place->line = lines->number;
		export->ended = !take_key(export, &place->record);
		if (!export->ended)
			fetch_submit(&export->fetch);
	}
}

static int
fail_at(struct export *export, uint64_t line, int code, const char *why)
{
	progress_end(&export->progress);
	return cli_fail(export->cli, code, "%s:%llu: %s; %llu exported. Resume with --from %llu", export->lines.name,
	    (unsigned long long)line, why, (unsigned long long)export->exported, (unsigned long long)line);
}

static void
name_missing(struct export *export, const struct fetch_place *place)
{
	char *key = text_shown(place->record.key, place->record.key_len, "");

	export->missing++;
	progress_clear(&export->progress);
	fprintf(stderr, "slipring: %s:%llu: no such key%s%s\n", export->lines.name, (unsigned long long)place->line,
	    export->cli->hex ? "" : ": ", export->cli->hex ? "" : key);
	free(key);
}

/* Waits for the first key in flight, and prints its line. */
static int
settle(struct export *export)
{
	const struct fetch_place *place = fetch_first(&export->fetch);
	int code = fetch_await(&export->fetch);
	bool good = true;

	if (code == EXIT_NO)
		name_missing(export, place);
	else if (code != EXIT_OK)
		return fail_at(export, place->line, code, place->why);
	else if ((good = record_write(stdout, &place->record)))
		export->exported++;
	fetch_release(&export->fetch);
	return good ? EXIT_OK : cli_fail(export->cli, EXIT_REFUSED, "cannot write the output; %llu exported",
	    (unsigned long long)export->exported);
}

static int
run(struct export *export)
{
	const struct fetch_place *first;
	int code = EXIT_OK;

	while (code == EXIT_OK && !interrupted()) {
		fill(export);
		if (interrupted())
			break;
		if (!fetch_first(&export->fetch) && export->problem[0])
			return fail_at(export, export->lines.number, EXIT_USAGE, export->problem);
		if (!fetch_first(&export->fetch))
			return export->missing ? EXIT_NO : EXIT_OK;
		code = settle(export);
		progress_show(&export->progress, export->lines.at, export->lines.size, export->exported);
	}
	if (code != EXIT_OK)
		return code;
	progress_end(&export->progress);
	first = fetch_first(&export->fetch);
	return cli_fail(export->cli, EXIT_INTERRUPTED, "interrupted; %llu exported. Resume with --from %llu",
	    (unsigned long long)export->exported, (unsigned long long)(first ? first->line : export->lines.number));
}

int
command_export(struct cli *cli, int argc, char **argv)
{
	struct export *export = cli_alloc(cli, sizeof *export);
	int code;

	(void)argc;
	if (cli->rdb)
		return export_rdb(cli, argv[0]);
	export->cli = export->fetch.cli = cli;
	if (!lines_open(cli, &export->lines, argv[0]))
		return EXIT_USAGE;
	export->lines.file.raw = !cli->hex;
	interrupt_catch();
	progress_start(&export->progress, "exported", !isatty(STDOUT_FILENO));
	code = run(export);
	fetch_clear(&export->fetch);
	progress_end(&export->progress);
	lines_close(&export->lines);
	return code;
}
