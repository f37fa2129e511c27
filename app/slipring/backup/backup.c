/*
 * slipring backup: lists all keys, reads each from its leader, and writes them to an archive.
 *
 * A pass is one walk through the keys. It has every key that exists throughout, provided that no slot changes its
 * leader and no node restarts. Otherwise the archive is emptied and a new pass begins. If the cluster may have lost
 * keys, the backup fails instead, because it would replace an older archive that still has them.
 */
#include <stdlib.h>
#include <unistd.h>

#include "slipring/backup/archive.h"
#include "slipring/backup/backup_file.h"
#include "slipring/clock.h"
#include "slipring/detour.h"
#include "slipring/fetch.h"
#include "slipring/listing.h"
#include "slipring/task.h"
#include "slipring/watch.h"

enum {
	PASSES_MAX = 10,
	PASS_PAUSE_MS = 50,    /* doubles with each pass, since slots often move in several steps */
	RETRY_PAUSE_MS = 100,  /* after no answer; a tenth of it after a refusal */
	RETRY_TIMEOUTS = 15,   /* a failed request is repeated for this many times --timeout */
	MISSING_SUSPECT = 16,  /* listed keys that are missing, if none is found: the clusters may differ */
	READ_AGAIN = -1,       /* beside the exit codes: this pass is void */
};

struct backup {
	struct cli *cli;
	struct task task;
	struct watch watch;
	struct listing listing;
	uint64_t expected;        /* items, by the nodes' counts at the start */
	uint64_t missing;         /* listed in this pass, but gone when they were read */
	uint64_t give_up_ns;      /* of the request that is being repeated; 0: none has failed */
	uint32_t passes;
	bool has_lost_part;       /* that has ended the last pass */
	char cursor[DETOUR_CURSOR_SIZE]; /* of the next part of the first place's key; empty: it has no more */
	struct replacement file;
	struct fetch fetch;
	struct archive archive;
};

static int
fail_interrupted(const struct backup *backup)
{
	return cli_fail(backup->cli, EXIT_INTERRUPTED, "interrupted");
}

/* The expected count is an estimate, so the bar is never full. */
static void
show_progress(struct backup *backup)
{
	uint64_t done = backup->archive.items, least = done + done / 100 + 1;

	task_show(&backup->task, done, backup->expected > least ? backup->expected : least, done);
}

static void
pause_for(struct backup *backup, uint64_t pause_ms)
{
	for (uint64_t end_ns = clock_ns() + pause_ms * NS_PER_MS; clock_ns() < end_ns && !interrupted();) {
		show_progress(backup);
		usleep(10000);
	}
}

/* --- failures --------------------------------------------------------------------------------- */

/* A request has failed with `code` and has complained. Returns EXIT_OK if it should be repeated now. */
static int
handle_failure(struct backup *backup, int code)
{
	uint64_t timeout_ns = (uint64_t)backup->cli->options.deadline_us * NS_PER_US;
	struct complaint cause = *backup->cli->complaint;
	enum watch_change change;
	int checked;

	cli_flush(backup->cli);
	if (interrupted())
		return fail_interrupted(backup);
	if (backup->cli->was_denied)
		return code;
	if (backup->give_up_ns == 0) {
		backup->give_up_ns = clock_ns() + RETRY_TIMEOUTS * timeout_ns;
		return EXIT_OK; /* many requests fail together, and most of them succeed at the second try */
	}
	checked = watch_check(backup->cli, &backup->watch, &change);
	if (change != WATCH_NONE)
		return change == WATCH_LOSS ? checked : READ_AGAIN;
	if (clock_ns() >= backup->give_up_ns)
		return cli_fail(backup->cli, code, "%s", cause.text);
	pause_for(backup, code == EXIT_UNREACHABLE ? RETRY_PAUSE_MS : RETRY_PAUSE_MS / 10);
	return EXIT_OK;
}

/* Repeats a request until it succeeds, or until handle_failure() ends the pass. */
static int
repeat_request(struct backup *backup, int (*request)(struct backup *backup))
{
	int code;

	backup->give_up_ns = 0;
	while ((code = request(backup)) != EXIT_OK && code != READ_AGAIN)
		if ((code = handle_failure(backup, code)) != EXIT_OK)
			break;
	return code;
}

/* --- requests --------------------------------------------------------------------------------- */

static int
request_page(struct backup *backup)
{
	int code = listing_next(&backup->listing);

	if (code != EXIT_OK)
		return code;
	return backup->listing.restarted ? READ_AGAIN : listing_require_all(&backup->listing);
}

/* Only the first part has the expiry. If the leader has dropped the others, the archive must not keep that one. */
static int
fetch_part(struct backup *backup, struct fetch_place *place)
{
	const bool is_first = strcmp(backup->cursor, "first") == 0;
	const uint64_t asked_ms = clock_date_ms();
	const int code = detour_get_part(backup->cli, &place->record, backup->cursor, place->why);

	if (is_first)
		place->record.expires_at_ms = place->record.ttl_ms ? asked_ms + place->record.ttl_ms : 0;
	if (code == EXIT_NO)
		backup->cursor[0] = '\0';
	backup->has_lost_part = code == EXIT_NO && !is_first;
	return backup->has_lost_part ? READ_AGAIN : code;
}

/* A key that is missing leaves its record without a value. */
static int
request_item(struct backup *backup)
{
	struct fetch_place *place = fetch_first(&backup->fetch);
	int code = backup->cursor[0] ? EXIT_OK : fetch_await(&backup->fetch);
	char *key;

	if (!backup->cursor[0] && place->record.is_too_large)
		strcpy(backup->cursor, "first");
	if (backup->cursor[0] && (code = fetch_part(backup, place)) == READ_AGAIN)
		return code;
	if (code == EXIT_NO) {
		free(place->record.value);
		place->record.value = NULL;
	}
	if (code == EXIT_OK || code == EXIT_NO)
		return EXIT_OK;
	key = text_shown(place->record.key, place->record.key_len, "");
	cli_fail(backup->cli, code, "cannot read the key %.100s: %s", key, place->why);
	free(key);
	return code;
}

static int
request_verdict(struct backup *backup)
{
	enum watch_change change;
	int code = watch_check(backup->cli, &backup->watch, &change);

	return change == WATCH_RESTART ? READ_AGAIN : code;
}

/* --- a pass ----------------------------------------------------------------------------------- */

/* Saves the first place's item, or the next part of it. */
static int
save_item(struct backup *backup)
{
	const struct record *record = &fetch_first(&backup->fetch)->record;
	const bool has_begun = backup->cursor[0] != '\0';
	int code = repeat_request(backup, request_item);
	const struct archive_item item = { .key = view_of(record->key, (uint32_t)record->key_len),
		.value = view_of(record->value, (uint32_t)record->value_len), .flags = record->flags,
		.expires_at_ms = record->expires_at_ms, .database = record->database,
		.part = backup->cursor[0] ? ARCHIVE_PART : has_begun ? ARCHIVE_LAST_PART : ARCHIVE_WHOLE };
	struct error error;

	if (code != EXIT_OK)
		return code;
	if (!record->value)
		backup->missing++;
	else if (archive_add(&backup->archive, &item, &error) != STATUS_OK)
		return cli_fail(backup->cli, EXIT_REFUSED, "%s", error.text);
	if (item.part != ARCHIVE_PART)
		fetch_release(&backup->fetch);
	show_progress(backup);
	return interrupted() ? fail_interrupted(backup) : EXIT_OK;
}

static int
save_page(struct backup *backup)
{
	int code = repeat_request(backup, request_page);
	size_t count = json_array_size(backup->listing.keys), next = 0;

	while (code == EXIT_OK && (next < count || fetch_first(&backup->fetch))) {
		struct fetch_place *place = next < count ? fetch_vacant(&backup->fetch) : NULL;

		if (!place) {
			code = save_item(backup);
			continue;
		}
		code = listing_key(&backup->listing, json_array_get(backup->listing.keys, next++), &place->record);
		if (code == EXIT_OK)
			fetch_submit(&backup->fetch);
	}
	fetch_clear(&backup->fetch);
	return code == EXIT_OK && interrupted() ? fail_interrupted(backup) : code;
}

static int
run_pass(struct backup *backup)
{
	struct cli *cli = backup->cli;
	struct replacement *file = &backup->file;
	struct error error;
	int code = backup_file_rewind(cli, file);

	if (code != EXIT_OK)
		return code;
	if (archive_begin(&backup->archive, file->stream, file->path, clock_date_ms(), &error) != STATUS_OK)
		return cli_fail(cli, EXIT_REFUSED, "%s", error.text);
	backup->passes++;
	backup->missing = 0;
	backup->has_lost_part = false;
	backup->cursor[0] = '\0';
	backup->listing = (struct listing){ .cli = cli, .goes_on = true, .is_impatient = true };
	task_step(&backup->task, "backup", "saved");
	while (code == EXIT_OK && !backup->listing.ended) {
		show_progress(backup);
		code = save_page(backup);
	}
	listing_close(&backup->listing);
	return code == EXIT_OK ? repeat_request(backup, request_verdict) : code;
}

/* --- the command ------------------------------------------------------------------------------ */

static int
prepare_backup(struct backup *backup)
{
	struct cli *cli = backup->cli;
	struct watch_totals totals;
	int code = watch_begin(cli, &backup->watch);

	if (code != EXIT_OK)
		return code;
	watch_take_totals(cli, &totals);
	backup->expected = totals.items;
	if (watch_is_replicated(&backup->watch)) {
		backup->expected /= watch_count_copies(&backup->watch);
		cli->level = SLIPRING_LEVEL_QUORUM; /* a replica may lag behind */
		if (cli->cache)
			slipring_levels(cli->cache, cli->level, cli->level);
	}
	return EXIT_OK;
}

static int
run_passes(struct backup *backup)
{
	struct cli *cli = backup->cli;
	struct error error;
	int code;

	while ((code = run_pass(backup)) == READ_AGAIN) {
		if (backup->passes == PASSES_MAX && backup->has_lost_part)
			return cli_fail(cli, EXIT_REFUSED, "a node could not keep a large value while it was read; "
			    "raise the node's `memory`, or pause that value's writers");
		if (backup->passes == PASSES_MAX)
			return cli_fail(cli, EXIT_REFUSED, "leaders have changed during each of %d attempts; try again "
			    "after `slipring status --wait`", PASSES_MAX);
		progress_clear(&backup->task.bar);
		fprintf(stderr, "slipring: %s; the backup starts again\n", backup->has_lost_part ?
		    "a node has dropped a large value while it was read" :
		    "leaders have changed or a node has restarted");
		pause_for(backup, (uint64_t)PASS_PAUSE_MS << backup->passes);
	}
	if (code != EXIT_OK)
		return code;
	if (backup->archive.items == 0 && backup->missing >= MISSING_SUSPECT && cli->cache)
		return cli_fail(cli, EXIT_REFUSED, "%s has none of the keys that %s lists: they were flushed, or "
		    "these are different clusters", cli->host, control_place(cli));
	if (archive_end(&backup->archive, clock_date_ms(), &error) != STATUS_OK)
		return cli_fail(cli, EXIT_REFUSED, "%s", error.text);
	return backup_file_commit(cli, &backup->file);
}

static int
report_backup(const struct backup *backup)
{
	const struct archive *archive = &backup->archive;
	json_t *object;

	if (!backup->cli->json) {
		printf("%llu items saved in %.1f s, %.1f MB\n", (unsigned long long)archive->items,
		    task_seconds(&backup->task), (double)archive->offset / 1e6);
		return EXIT_OK;
	}
	object = json_object();
	json_set_number(object, "items", archive->items);
	json_set_number(object, "bytes", archive->offset);
	json_set_number(object, "passes", backup->passes);
	json_object_set_new(object, "seconds", json_real(task_seconds(&backup->task)));
	return json_print(object);
}

int
command_backup(struct cli *cli, int argc, char **argv)
{
	struct backup *backup = cli_alloc(cli, sizeof *backup);
	const char *why;
	int code;

	(void)argc;
	backup->cli = backup->fetch.cli = cli;
	task_begin(&backup->task, cli);
	code = backup_file_create(cli, &backup->file, argv[0]);
	if (code == EXIT_OK)
		code = prepare_backup(backup);
	if (code == EXIT_OK)
		code = run_passes(backup);
	replacement_close(&backup->file);
	watch_end(&backup->watch);
	why = task_end(&backup->task);
	return code == EXIT_OK ? report_backup(backup) : cli_fail(cli, code, "%s. No archive was written", why);
}
