#include "listing.h"

#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"

enum { PATH_SIZE = 2048, STALL_PAUSE_US = 20000, STALL_SECONDS = 10 };

static int
take_page(struct listing *listing, const json_t *page)
{
	const char *cursor = json_text(page, "cursor");

	listing->keys = json_object_get(page, "keys");
	listing->absent = json_object_get(page, "absent");
	listing->restarted = json_is_true(json_object_get(page, "restarted"));
	if (!json_is_array(listing->keys))
		return cli_fail(listing->cli, EXIT_REFUSED, "%s does not answer with a list of keys",
		    control_place(listing->cli));
	if (!cursor[0] || strcmp(cursor, listing->cursor) != 0)
		listing->stalled_ns = 0;
	else if (listing->stalled_ns == 0)
		listing->stalled_ns = clock_ns();
	else if (listing->is_impatient || clock_ns() >= listing->stalled_ns + STALL_SECONDS * NS_PER_SEC)
		return cli_fail(listing->cli, EXIT_UNREACHABLE, "the listing is incomplete: a node stays busy, keeps "
		    "taking over slots or cannot write to its disk; see `slipring status` on each");
	if (listing->stalled_ns != 0)
		usleep(STALL_PAUSE_US); /* a node is busy, or is taking slots over */
	memcpy(listing->previous_cursor, listing->cursor, sizeof listing->cursor);
	snprintf(listing->cursor, sizeof listing->cursor, "%s", cursor);
	listing->has_ended_database = !cursor[0];
	listing->ended = !cursor[0] && (!listing->goes_on || listing->database == DATABASE_COUNT - 1);
	return EXIT_OK;
}

int
listing_next(struct listing *listing)
{
	char path[PATH_SIZE];
	int code;

	listing_close(listing);
	listing->database += listing->has_ended_database;
	listing->has_ended_database = false;
	snprintf(path, sizeof path, "/v1/cache/keys?limit=1000&database=%u", listing->database);
	control_query(path, sizeof path, "prefix", listing->prefix.data,
	    listing->prefix.len < KEY_LEN_MAX ? listing->prefix.len : KEY_LEN_MAX);
	if (listing->cursor[0])
		control_query(path, sizeof path, "cursor", listing->cursor, strlen(listing->cursor));
	code = control_ask(listing->cli, "GET", path, NULL, &listing->page);
	return code == EXIT_OK ? take_page(listing, listing->page.json) : code;
}

int
listing_require_all(struct listing *listing)
{
	const char *name = json_string_value(json_array_get(listing->absent, 0));

	if (!name)
		return EXIT_OK;
	memcpy(listing->cursor, listing->previous_cursor, sizeof listing->cursor);
	listing->ended = listing->has_ended_database = false;
	return cli_fail(listing->cli, EXIT_UNREACHABLE, "the keys of %s cannot be listed: it does not answer", name);
}

int
listing_key(const struct listing *listing, const json_t *entry, struct record *record)
{
	const char *text = json_text(entry, "key");
	size_t len = json_string_length(json_object_get(entry, "key"));
	bool is_valid = json_is_string(json_object_get(entry, "key")) && len <= sizeof record->key;

	record->key_len = 0;
	record->database = listing->database;
	if (strcmp(json_text(entry, "key_encoding"), "base64") == 0) {
		is_valid = sodium_base642bin(record->key, sizeof record->key, text, len, NULL, &record->key_len, NULL,
		    sodium_base64_VARIANT_ORIGINAL) == 0;
	} else if (is_valid) {
		memcpy(record->key, text, len);
		record->key_len = len;
	}
	return is_valid ? EXIT_OK :
	    cli_fail(listing->cli, EXIT_REFUSED, "%s has listed an invalid key", control_place(listing->cli));
}

void
listing_close(struct listing *listing)
{
	control_free(&listing->page);
	listing->keys = listing->absent = NULL;
}
