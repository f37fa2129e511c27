/*
 * slipring restore: checks that the target is empty and the whole archive intact, and then stores its items with
 * ordinary writes.
 */
#include <string.h>

#include "slipring/backup/archive.h"
#include "slipring/backup/backup_file.h"
#include "slipring/backup/restore_parts.h"
#include "slipring/listing.h"
#include "slipring/put.h"
#include "slipring/task.h"
#include "slipring/watch.h"

struct restore {
	struct cli *cli;
	struct task task;
	struct watch watch;
	struct put put;
	struct restore_parts parts;
	uint64_t size;      /* of the archive */
	struct watch_totals before, after; /* the items were stored */
	bool has_begun;
	struct archive archive;
};

static int
fail_archive(const struct cli *cli, const struct error *error)
{
	return cli_fail(cli, error->status == STATUS_IO ? EXIT_REFUSED : EXIT_USAGE, "%s", error->text);
}

static int
require_empty(struct cli *cli)
{
	struct listing listing = { .cli = cli, .goes_on = true };
	int code;

	do {
		code = interrupted() ? cli_fail(cli, EXIT_INTERRUPTED, "interrupted") : listing_next(&listing);
		if (code == EXIT_OK && json_array_size(listing.keys) > 0)
			code = cli_fail(cli, EXIT_REFUSED, "the target is not empty. Empty it first, for example with "
			    "FLUSHALL; or use --add to keep its values, or --overwrite to prefer the archive's");
		if (code == EXIT_OK)
			code = listing_require_all(&listing);
	} while (code == EXIT_OK && !listing.ended);
	listing_close(&listing);
	return code;
}

static int
verify_archive(struct restore *restore)
{
	struct archive *archive = &restore->archive;
	struct archive_item item;
	enum archive_read found;
	struct error error;

	task_step(&restore->task, "verify", "checked");
	while ((found = archive_next(archive, &item, &error)) == ARCHIVE_ITEM) {
		if (interrupted())
			return cli_fail(restore->cli, EXIT_INTERRUPTED, "interrupted");
		task_show(&restore->task, archive->offset, restore->size, archive->items);
	}
	return found == ARCHIVE_END ? EXIT_OK : fail_archive(restore->cli, &error);
}

static void
store_item(struct put *put, const struct archive_item *item, uint64_t number)
{
	struct record *record = put_vacant(put);

	if (!record)
		return;
	memcpy(record->key, item->key.data, item->key.len);
	record->key_len = item->key.len;
	record->database = item->database;
	record_copy_value(record, item->value.data, item->value.len);
	record->flags = item->flags;
	record->ttl_ms = 0;
	record->expires_at_ms = item->expires_at_ms;
	put_submit(put, number);
}

static int
store_items(struct restore *restore)
{
	struct archive *archive = &restore->archive;
	struct put *put = &restore->put;
	enum archive_read found = ARCHIVE_ITEM;
	uint64_t total = archive->items;
	struct archive_item item;
	struct error error;

	if (archive_open(archive, archive->file, archive->name, &error) != STATUS_OK)
		return fail_archive(restore->cli, &error);
	restore->has_begun = true;
	task_step(&restore->task, "restore", "stored");
	while (!put->failed_line && !interrupted() && (found = archive_next(archive, &item, &error)) == ARCHIVE_ITEM) {
		if (item.part == ARCHIVE_WHOLE)
			store_item(put, &item, archive->items);
		else
			restore_part(&restore->parts, put, &item, archive->items + (item.part == ARCHIVE_PART));
		task_show(&restore->task, archive->items, total, put->stored);
	}
	put_flush(put);
	if (found == ARCHIVE_FAILED)
		return fail_archive(restore->cli, &error);
	if (put->failed_line)
		return cli_fail(restore->cli, put->code, "%s", put->why);
	return found == ARCHIVE_END ? EXIT_OK : cli_fail(restore->cli, EXIT_INTERRUPTED, "interrupted");
}

static int
run_restore(struct restore *restore)
{
	struct cli *cli = restore->cli;
	enum watch_change change;
	int code = watch_begin(cli, &restore->watch);

	if (code == EXIT_OK && !cli->add && !cli->overwrite)
		code = require_empty(cli);
	if (code == EXIT_OK)
		code = verify_archive(restore);
	if (code != EXIT_OK)
		return code;
	watch_take_totals(cli, &restore->before);
	code = store_items(restore);
	if (code != EXIT_OK)
		return code;
	watch_take_totals(cli, &restore->after);
	return watch_check(cli, &restore->watch, &change);
}

static int
report_restore(const struct restore *restore)
{
	const struct put *put = &restore->put;
	json_t *object;

	if (restore->cli->json) {
		object = json_object();
		put_set_counts(put, object);
		json_set_number(object, "refused", put->refused);
		json_set_number(object, "evictions", watch_count_evictions(&restore->before, &restore->after));
		json_object_set_new(object, "seconds", json_real(task_seconds(&restore->task)));
		json_print(object);
	} else {
		put_print_counts(put);
		putchar('\n');
		fflush(stdout);
	}
	if (put->refused > 0)
		fprintf(stderr, "slipring: the target has refused %llu items, because it has no room for them\n",
		    (unsigned long long)put->refused);
	return watch_judge_totals(&restore->before, &restore->after, put->stored) != EXIT_OK || put->refused > 0 ?
	    EXIT_NO : EXIT_OK;
}

int
command_restore(struct cli *cli, int argc, char **argv)
{
	struct restore *restore = cli_alloc(cli, sizeof *restore);
	struct error error;
	const char *why;
	FILE *file;
	int code;

	(void)argc;
	if (cli->add && cli->overwrite)
		return cli_fail(cli, EXIT_USAGE, "--add and --overwrite exclude each other");
	code = backup_file_open(cli, argv[0], &file, &restore->size);
	if (code != EXIT_OK)
		return code;
	restore->cli = cli;
	put_init(&restore->put, cli);
	restore->put.skips_refused = true;
	task_begin(&restore->task, cli);
	code = archive_open(&restore->archive, file, argv[0], &error) == STATUS_OK ? run_restore(restore) :
	    fail_archive(cli, &error);
	fclose(file);
	watch_end(&restore->watch);
	why = task_end(&restore->task);
	if (code == EXIT_OK)
		return report_restore(restore);
	if (!restore->has_begun)
		return cli_fail(cli, code, "%s. Nothing was restored", why);
	return cli_fail(cli, code, "%s. %llu items were stored; to finish, repeat the restore with %s", why,
	    (unsigned long long)restore->put.stored, cli->overwrite ? "--overwrite" : "--add");
}
