#include "put.h"

#include <stdlib.h>

#include "base/view.h"
#include "clock.h"

enum { WINDOW = 256, BYTES_MAX = 16 << 20 /* of values in flight */, POLL_US = 1000000 };

struct put_entry {
	struct put *put;
	struct put_entry *next; /* in the list of vacant ones, or of those whose keys exist */
	struct record record;
	uint64_t line;
};

static void
release_entry(struct put_entry *entry)
{
	struct put *put = entry->put;

	put->bytes -= entry->record.value_len;
	free(entry->record.value);
	entry->record.value = NULL;
	entry->next = put->vacant;
	put->vacant = entry;
}

void
put_init(struct put *put, struct cli *cli)
{
	uint32_t window = cli->window ? cli->window : WINDOW;
	struct put_entry *entries = cli_alloc(cli, window * sizeof *entries);

	*put = (struct put){ .cli = cli };
	for (uint32_t i = 0; i < window; i++) {
		entries[i].put = put;
		release_entry(&entries[i]);
	}
}

void
put_fail(struct put *put, uint64_t line, int code, const char *why)
{
	if (put->failed_line != 0 && put->failed_line < line)
		return;
	put->failed_line = line;
	put->code = code;
	put->status = SLIPRING_OK;
	snprintf(put->why, sizeof put->why, "%s", why);
}

/* Once one key differs, the import fails anyway, so the others are only counted. */
static void
note_existing(struct put_entry *entry)
{
	struct put *put = entry->put;

	if (put->cli->wants_all_new && put->skipped == 0) {
		entry->next = put->existing;
		put->existing = entry;
	} else {
		put->skipped++;
		release_entry(entry);
	}
}

static bool
has_same_value(struct cli *cli, const struct record *record)
{
	struct record live = *record;
	struct slipring_result result;
	char why[EXPLAIN_SIZE];
	bool is_same;

	live.value = NULL;
	if (detour_is_needed(cli, record)) {
		result.status = detour_get(cli, &live, why) == EXIT_OK ? SLIPRING_OK : SLIPRING_NOT_FOUND;
		result = (struct slipring_result){ result.status, live.value, live.value_len, .flags = live.flags };
	} else {
		slipring_get(cli->cache, record->key, record->key_len, &result);
	}
	is_same = result.status == SLIPRING_OK && result.flags == record->flags &&
	    view_equal(view_of(result.value, (uint32_t)result.value_len),
	    view_of(record->value, (uint32_t)record->value_len));
	free(live.value);
	return is_same;
}

/* A key that has the record's value is no conflict. An interrupted import leaves such keys behind its last line. */
static void
compare_existing(struct put *put)
{
	for (struct put_entry *entry; (entry = put->existing) != NULL; release_entry(entry)) {
		put->existing = entry->next;
		if (put->skipped == 0 && has_same_value(put->cli, &entry->record)) {
			put->stored++;
			put->matched++;
		} else {
			put->skipped++;
		}
	}
}

static void
on_stored(void *context, const struct slipring_result *result)
{
	struct put_entry *entry = context;
	struct put *put = entry->put;
	enum slipring_status status = result->status;

	if (status == SLIPRING_OK) {
		put->stored++;
	} else if (status == SLIPRING_NOT_STORED && put->cli->add) {
		note_existing(entry);
		return;
	} else if ((status == SLIPRING_OUT_OF_MEMORY || status == SLIPRING_TOO_LARGE) && put->skips_refused) {
		put->refused++;
	} else {
		put_fail(put, entry->line, exit_code_of(status), cli_why_native(put->cli, status));
		if (put->failed_line == entry->line)
			put->status = status;
	}
	release_entry(entry);
}

static void
store_by_detour(struct put *put, struct put_entry *entry)
{
	char why[EXPLAIN_SIZE];
	bool has_no_room;
	int code = detour_set(put->cli, &entry->record, &has_no_room, why);

	if (code == EXIT_NO) {
		note_existing(entry);
		return;
	}
	if (code == EXIT_OK)
		put->stored++;
	else if (has_no_room && put->skips_refused)
		put->refused++;
	else
		put_fail(put, entry->line, code, why);
	release_entry(entry);
}

/* Times to live count from now, however long the batch has waited. Returns false if the entry has expired. */
static bool
apply_date(struct put *put, struct put_entry *entry)
{
	if (record_apply_date(&entry->record, clock_date_ms()))
		return true;
	put->expired++;
	release_entry(entry);
	return false;
}

static void
store_batch(struct put *put)
{
	struct record *records[DETOUR_BATCH_MAX];
	int codes[DETOUR_BATCH_MAX];
	uint32_t count = 0;

	for (uint32_t i = 0; i < put->batch_count; i++)
		if (apply_date(put, put->batch[i])) {
			records[count] = &put->batch[i]->record;
			put->batch[count++] = put->batch[i];
		}
	put->batch_count = 0;
	put->batch_len = 0;
	if (count > 0)
		detour_set_batch(put->cli, records, count, codes);
	for (uint32_t i = 0; i < count; i++) {
		const bool is_behind_failure = put->failed_line != 0 && put->failed_line < put->batch[i]->line;

		put->stored += codes[i] == EXIT_OK;
		if (codes[i] == EXIT_OK || is_behind_failure)
			release_entry(put->batch[i]);
		else if (codes[i] == EXIT_NO)
			note_existing(put->batch[i]);
		else if (apply_date(put, put->batch[i]))
			store_by_detour(put, put->batch[i]);
	}
}

static bool
fits_batch(const struct put *put, const struct record *record)
{
	return detour_is_needed_to_store(put->cli, record) && put->batch_count < DETOUR_BATCH_MAX &&
	    put->batch_len + detour_batch_len(record) <= DETOUR_BATCH_BYTES &&
	    (put->batch_count == 0 || put->batch[0]->record.database == record->database);
}

static void
add_to_batch(struct put *put, struct put_entry *entry)
{
	if (!fits_batch(put, &entry->record)) {
		store_by_detour(put, entry);
		return;
	}
	put->batch[put->batch_count++] = entry;
	put->batch_len += detour_batch_len(&entry->record);
}

static void
store_short_key(struct put *put, struct put_entry *entry)
{
	const struct record *record = &entry->record;
	const struct slipring_request request = { .op = SLIPRING_OP_SET,
		.mode = put->cli->add ? SLIPRING_ADD : SLIPRING_PLAIN, .key = record->key, .key_len = record->key_len,
		.value = record->value, .value_len = record->value_len, .flags = record->flags,
		.ttl_ms = record->ttl_ms, .done = on_stored, .context = entry };
	enum slipring_status status;

	while ((status = slipring_submit(put->cli->cache, &request)) == SLIPRING_WINDOW_FULL)
		slipring_poll(put->cli->cache, POLL_US);
	if (status != SLIPRING_OK)
		on_stored(entry, &(struct slipring_result){ .status = status });
}

struct record *
put_vacant(struct put *put)
{
	if (!put->vacant)
		store_batch(put);
	for (compare_existing(put); !put->vacant || put->bytes > BYTES_MAX; compare_existing(put))
		slipring_poll(put->cli->cache, POLL_US);
	return put->failed_line ? NULL : &put->vacant->record;
}

void
put_submit(struct put *put, uint64_t line)
{
	struct put_entry *entry = put->vacant;

	put->vacant = entry->next;
	entry->line = line;
	put->bytes += entry->record.value_len;
	if (put->batch_count > 0 && !fits_batch(put, &entry->record))
		store_batch(put); /* so that no later line overtakes one that fails */
	if (put->failed_line != 0) {
		release_entry(entry);
		return;
	}
	if (!apply_date(put, entry))
		return;
	if (detour_is_needed_to_store(put->cli, &entry->record))
		add_to_batch(put, entry);
	else
		store_short_key(put, entry);
}

void
put_flush(struct put *put)
{
	store_batch(put);
	cli_flush(put->cli);
	compare_existing(put);
}

void
put_set_counts(const struct put *put, json_t *object)
{
	json_set_number(object, "stored", put->stored);
	json_set_number(object, "skipped", put->skipped);
	json_set_number(object, "expired", put->expired);
}

void
put_print_counts(const struct put *put)
{
	printf("%llu stored", (unsigned long long)put->stored);
	if (put->cli->add && (put->skipped > 0 || !put->cli->wants_all_new))
		printf(", %llu already existed", (unsigned long long)put->skipped);
	if (put->expired > 0)
		printf(", %llu had expired", (unsigned long long)put->expired);
}

int
put_judge_skipped(const struct cli *cli, uint64_t skipped)
{
	if (!cli->wants_all_new || skipped == 0)
		return EXIT_OK;
	cli_warn("%llu keys exist already, and have kept their values. Repeat with --overwrite to replace these, or "
	    "with --add to accept them", (unsigned long long)skipped);
	return EXIT_NO;
}
