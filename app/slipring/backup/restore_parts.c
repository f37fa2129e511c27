#include "slipring/backup/restore_parts.h"

#include <stdlib.h>
#include <string.h>

#include "seal/seal.h"
#include "slipring/clock.h"

/* Counts the collection, and skips its other parts. The target would keep what it has for a minute. */
static void
give_up(struct restore_parts *parts, struct put *put, uint64_t *count)
{
	struct detour_upload drop = { .id = parts->upload, .step = "drop" };
	char why[EXPLAIN_SIZE];

	parts->is_skipped = true;
	++*count;
	if (parts->has_begun)
		detour_upload(put->cli, &parts->record, &drop, why);
}

/* Returns whether the step has succeeded. */
static bool
take_step(struct restore_parts *parts, struct put *put, const char *name, uint64_t number)
{
	struct detour_upload step = { .id = parts->upload, .step = name };
	char why[EXPLAIN_SIZE];
	const int code = detour_upload(put->cli, &parts->record, &step, why);

	/* A count that has fallen shows that the earlier parts were evicted. */
	if (step.has_no_room || (code == EXIT_OK && strcmp(name, "add") == 0 && step.before != parts->elements)) {
		give_up(parts, put, &put->refused);
	} else if (code == EXIT_NO) {
		parts->is_skipped = true;
		put->skipped++;
	} else if (code != EXIT_OK) {
		put_fail(put, number, code, why);
	}
	parts->elements = step.after;
	parts->has_begun = true;
	return code == EXIT_OK && !parts->is_skipped;
}

void
restore_part(struct restore_parts *parts, struct put *put, const struct archive_item *item, uint64_t number)
{
	struct record *record = &parts->record;

	while (parts->upload == 0) {
		put_flush(put);
		seal_random(&parts->upload, sizeof parts->upload);
	}
	*record = (struct record){ .key_len = item->key.len, .database = item->database, .flags = item->flags,
		.expires_at_ms = item->expires_at_ms };
	memcpy(record->key, item->key.data, item->key.len);
	if (!parts->is_skipped && !record_apply_date(record, clock_date_ms()))
		give_up(parts, put, &put->expired);
	if (!parts->is_skipped) {
		bool is_added;

		record_copy_value(record, item->value.data, item->value.len);
		is_added = take_step(parts, put, "add", number);
		free(record->value);
		record->value = NULL;
		record->value_len = 0;
		put->stored += is_added && item->part == ARCHIVE_LAST_PART && take_step(parts, put, "end", number);
	}
	if (item->part == ARCHIVE_LAST_PART) {
		parts->upload = parts->elements = 0;
		parts->is_skipped = parts->has_begun = false;
	}
}
