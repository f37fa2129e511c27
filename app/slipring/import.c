/*
 * slipring import: stores the records of a file, many in flight (put.h). At a failure the reading stops, and what is in
 * flight ends.
 */
#include <string.h>

#include "control.h"
#include "migrate/migrate.h"
#include "put.h"
#include "watch.h"

struct import {
	struct cli *cli;
	struct lines lines;
	struct progress progress;
	struct put put;
	struct watch_totals before; /* the first record */
	bool any; /* a line was a record */
};

/* Files that were saved with a mark and then joined have one at the start of a line, too. */
static bool
parse(const struct lines *lines, struct record *record, char problem[PROBLEM_SIZE])
{
	size_t mark = lines->len >= 3 && memcmp(lines->text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;

	return record_parse(lines->text + mark, lines->len - mark, record, problem);
}

/* A failure only makes them partial. If the node is out of reach, the records say so. */
static void
take_totals(struct cli *cli, struct watch_totals *totals)
{
	struct complaint ignored = { .hold = true }, *complaint = cli->complaint;

	cli->complaint = &ignored;
	*totals = (struct watch_totals){ .is_partial = true };
	if (cli->cache || cli->control || control_open_beside_cache(cli) == EXIT_OK)
		watch_take_totals(cli, totals);
	cli->complaint = complaint;
}

/* Parses the line read into a free entry and sends it. */
static void
take_line(struct import *import)
{
	struct record *record = put_vacant(&import->put);
	char problem[PROBLEM_SIZE], text[EXPLAIN_SIZE];

	if (!record)
		return;
	if (!parse(&import->lines, record, problem)) {
		if (!import->any)
			explain_format(&import->lines, problem, text);
		put_fail(&import->put, import->lines.number, EXIT_USAGE, import->any ? problem : text);
		return;
	}
	if (!import->any)
		take_totals(import->cli, &import->before);
	import->any = true;
	put_submit(&import->put, import->lines.number);
}

static bool
is_blank(const struct lines *lines)
{
	return strspn(lines->text, " \t") == lines->len;
}

static void
flush_put(void *put)
{
	put_flush(put);
}

static void
run(struct import *import)
{
	char problem[PROBLEM_SIZE];
	enum line line;

	while (!import->put.failed_line && (line = lines_next(&import->lines, problem)) != LINE_END) {
		if (line == LINE_BAD)
			put_fail(&import->put, import->lines.number, EXIT_USAGE, problem);
		else if (import->lines.number >= import->cli->from && !is_blank(&import->lines))
			take_line(import);
		progress_show(&import->progress, import->lines.at, import->lines.size, import->put.stored);
	}
	if (interrupted())
		put_fail(&import->put, import->lines.number, EXIT_INTERRUPTED, "interrupted");
	put_flush(&import->put);
	progress_end(&import->progress);
}

static void
set_counts(const struct import *import, json_t *object)
{
	put_set_counts(&import->put, object);
	json_object_set_new(object, "seconds", json_real(progress_seconds(&import->progress)));
}

static int
report_failure(const struct import *import)
{
	unsigned long long line = import->put.failed_line;
	json_t *object;

	if (!import->cli->json && !import->any && import->put.code == EXIT_USAGE)
		return cli_fail(import->cli, EXIT_USAGE, "%s:%llu: %s", import->lines.name, line, import->put.why);
	if (!import->cli->json)
		return cli_fail(import->cli, import->put.code,
		    "%s:%llu: %s; %llu stored, including all lines before this one. Resume with --from %llu",
		    import->lines.name, line, import->put.why, (unsigned long long)import->put.stored, line);
	object = json_object();
	if (import->put.status != SLIPRING_OK)
		json_set_text(object, "status", "%s", slipring_status_name(import->put.status));
	json_set_text(object, "error", "%s", import->put.why);
	json_set_number(object, "exit", (uint64_t)import->put.code);
	json_set_number(object, "line", import->put.failed_line);
	set_counts(import, object);
	json_print(object);
	return import->put.code;
}

static int
report(const struct import *import)
{
	struct watch_totals after = { 0 };
	json_t *object;
	int code;

	if (import->put.failed_line)
		return report_failure(import);
	if (import->put.stored > 0)
		take_totals(import->cli, &after);
	if (import->cli->json) {
		object = json_object();
		set_counts(import, object);
		json_set_number(object, "evictions", watch_count_evictions(&import->before, &after));
		json_print(object);
	} else {
		put_print_counts(&import->put);
		putchar('\n');
		fflush(stdout);
	}
	code = put_judge_skipped(import->cli, import->put.skipped);
	return import->put.stored > 0 &&
	    watch_judge_totals(&import->before, &after, import->put.stored - import->put.matched) != EXIT_OK ?
	    EXIT_NO : code;
}

int
command_import(struct cli *cli, int argc, char **argv)
{
	struct import *import = cli_alloc(cli, sizeof *import);

	(void)argc;
	if (cli->add && cli->overwrite)
		return cli_fail(cli, EXIT_USAGE, "--add and --overwrite exclude each other");
	cli->wants_all_new = !cli->add && !cli->overwrite;
	cli->add = !cli->overwrite;
	if (cli->rdb)
		return import_rdb(cli, argv[0]);
	import->cli = cli;
	if (!lines_open(cli, &import->lines, argv[0]))
		return EXIT_USAGE;
	put_init(&import->put, cli);
	import->lines.before_wait = flush_put;
	import->lines.context = &import->put;
	interrupt_catch();
	progress_start(&import->progress, "stored", !cli->json);
	run(import);
	lines_close(&import->lines);
	return report(import);
}
