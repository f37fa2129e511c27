#include "fetch.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "clock.h"
#include "detour.h"

enum { TRIES_MAX = 4, POLL_US = 1000000 };
enum { DATE_ERROR_MAX_MS = 1000 }; /* a slower answer with a TTL is asked for again, as after blocked output */

static void
note_failure(struct fetch_place *place, enum slipring_status status)
{
	if (place->status != SLIPRING_OK)
		return;
	place->status = status;
	snprintf(place->why, sizeof place->why, "%s", cli_why_native(place->cli, status));
}

static void
got_value(void *context, const struct slipring_result *result)
{
	struct fetch_place *place = context;
	struct record *record = &place->record;

	place->waiting--;
	if (result->status != SLIPRING_OK) {
		note_failure(place, result->status);
		return;
	}
	record_copy_value(record, result->value, result->value_len);
	record->flags = result->flags;
	place->value_version = result->version;
}

static void
got_meta(void *context, const struct slipring_result *result)
{
	struct fetch_place *place = context;

	place->waiting--;
	if (result->status != SLIPRING_OK)
		note_failure(place, result->status);
	place->meta_version = result->version;
	place->answered_ms = clock_date_ms();
	record_set_ttl(&place->record, result->ttl_ms);
}

static void
ask_once(struct fetch_place *place, enum slipring_op op, slipring_done done)
{
	const struct slipring_request request = { .op = op, .key = place->record.key, .key_len = place->record.key_len,
		.done = done, .context = place };
	enum slipring_status status;

	place->waiting++;
	while ((status = slipring_submit(place->cli->cache, &request)) == SLIPRING_WINDOW_FULL)
		slipring_poll(place->cli->cache, POLL_US);
	if (status != SLIPRING_OK)
		done(place, &(struct slipring_result){ .status = status });
}

static void
ask_both(struct fetch_place *place)
{
	place->status = SLIPRING_OK;
	place->is_asked = true;
	place->asked_ms = clock_date_ms();
	ask_once(place, SLIPRING_OP_GET, got_value);
	ask_once(place, SLIPRING_OP_META, got_meta);
}

struct fetch_place *
fetch_vacant(struct fetch *fetch)
{
	return fetch->next - fetch->first < FETCH_WINDOW ? &fetch->places[fetch->next % FETCH_WINDOW] : NULL;
}

void
fetch_submit(struct fetch *fetch)
{
	struct fetch_place *place = &fetch->places[fetch->next++ % FETCH_WINDOW];

	place->cli = fetch->cli;
	place->is_asked = false;
	if (!detour_is_needed(fetch->cli, &place->record))
		ask_both(place);
}

struct fetch_place *
fetch_first(struct fetch *fetch)
{
	return fetch->first < fetch->next ? &fetch->places[fetch->first % FETCH_WINDOW] : NULL;
}

static bool
is_date_inexact(const struct fetch_place *place)
{
	return place->record.ttl_ms != 0 && place->answered_ms > place->asked_ms + DATE_ERROR_MAX_MS;
}

static int
await_short_key(struct fetch_place *place)
{
	for (unsigned tries = 0; tries < TRIES_MAX; tries++) {
		if (!place->is_asked)
			ask_both(place);
		while (place->waiting > 0)
			slipring_poll(place->cli->cache, POLL_US);
		place->is_asked = false;
		if (place->status != SLIPRING_OK)
			return exit_code_of(place->status);
		if (place->value_version == place->meta_version && !is_date_inexact(place))
			return EXIT_OK;
	}
	if (place->value_version == place->meta_version)
		return EXIT_OK;
	note_failure(place, SLIPRING_CHANGED);
	return exit_code_of(place->status);
}

_Static_assert(FETCH_WINDOW * (RECORD_KEY_MAX / 3 * 4 + 160) <= DETOUR_BATCH_BYTES, "a window of keys fits a batch");

/* Reads the oldest place, and those behind it that fit into its batch. */
static void
ask_batch(struct fetch *fetch)
{
	const uint8_t database = fetch_first(fetch)->record.database;
	struct fetch_place *places[FETCH_WINDOW];
	struct record *records[FETCH_WINDOW];
	int codes[FETCH_WINDOW];
	uint64_t asked_ms;
	uint32_t count = 0;

	for (uint64_t at = fetch->first; at < fetch->next; at++) {
		places[count] = &fetch->places[at % FETCH_WINDOW];
		records[count] = &places[count]->record;
		count += detour_is_needed(fetch->cli, records[count]) && records[count]->database == database &&
		    !places[count]->is_asked;
	}
	cli_flush(fetch->cli);
	asked_ms = clock_date_ms();
	detour_get_batch(fetch->cli, records, count, codes);
	for (uint32_t i = 0; i < count; i++) {
		places[i]->is_asked = true;
		places[i]->asked_ms = asked_ms;
		places[i]->batch_code = codes[i];
	}
}

static int
ask_control(struct fetch *fetch, struct fetch_place *place)
{
	cli_flush(fetch->cli);
	place->asked_ms = clock_date_ms();
	return detour_get(fetch->cli, &place->record, place->why);
}

/* The control plane reads a value and its TTL in one step, however often they change. */
static int
await_native(struct fetch *fetch, struct fetch_place *place)
{
	const int code = await_short_key(place);

	place->record.is_too_large = place->status == SLIPRING_TOO_LARGE;
	fetch->cli->was_denied = cli_is_denial(fetch->cli, place->status);
	return place->status == SLIPRING_CHANGED ? ask_control(fetch, place) : code;
}

static int
await_detour(struct fetch *fetch, struct fetch_place *place)
{
	if (!place->is_asked)
		ask_batch(fetch);
	if (place->batch_code == EXIT_OK || place->batch_code == EXIT_NO)
		return place->batch_code;
	return ask_control(fetch, place);
}

int
fetch_await(struct fetch *fetch)
{
	struct fetch_place *place = fetch_first(fetch);
	int code;

	CHECK(place);
	place->record.is_too_large = false;
	code = detour_is_needed(fetch->cli, &place->record) ? await_detour(fetch, place) : await_native(fetch, place);
	if (place->record.is_too_large)
		snprintf(place->why, sizeof place->why, "the value has more than 1 MiB, which only "
		    "`slipring backup` can save");
	place->record.expires_at_ms = place->record.ttl_ms ? place->asked_ms + place->record.ttl_ms : 0;
	return code;
}

void
fetch_release(struct fetch *fetch)
{
	struct record *record = &fetch->places[fetch->first++ % FETCH_WINDOW].record;

	free(record->value);
	record->value = NULL;
}

void
fetch_clear(struct fetch *fetch)
{
	cli_flush(fetch->cli);
	while (fetch_first(fetch))
		fetch_release(fetch);
}
