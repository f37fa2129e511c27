/*
 * verify.c - slipring migrate --verify: compares every key of two servers, by a digest of its elements and its expiry.
 *
 * A key that differs is compared again a few times, because a migration that is running may not have copied it yet.
 * Redis does not replicate when a stream's consumers were seen, nor repeated deliveries, nor a consumer that has read
 * nothing. So of consumers only the pending ids count.
 */
#include <poll.h>
#include <stdio.h>
#include <xxhash.h>

#include "rdb/value.h"
#include "slipring/clock.h"
#include "slipring/migrate/dumps.h"
#include "slipring/migrate/key_set.h"
#include "slipring/migrate/migrate.h"
#include "slipring/migrate/scan.h"
#include "slipring/transfer.h"

enum { SOURCE, TARGET };
enum { TRIES = 3, PAUSE_MS = 1500, EXPIRY_SLACK_MS = 1000, SUSPECTS_LEN_MAX = 64 << 20, NAMED_MAX = 20 };

struct summary {
	bool exists;
	uint64_t digest, expiry_ms;
};

/* Its name follows it in a buffer. */
struct listed_key {
	uint64_t database, len;
};

struct comparison {
	struct cli *cli;
	struct dumps dumps[2];
	struct summary summaries[2][DUMPS_MAX];
	struct summary *filling;
	struct rdb_value value;
	struct key_set seen;
	struct buffer waiting, suspects; /* keys: of the batch, and for the next try */
	uint64_t date_ms;                /* fields that have expired by then are left out on both sides */
	bool is_last_try;
	uint64_t compared, different;
	struct progress progress;
};

/* --- digests ---------------------------------------------------------------------------------- */

static uint64_t
mix(uint64_t digest, const void *bytes, size_t len)
{
	return XXH3_64bits_withSeed(bytes, len, digest + len);
}

static uint64_t
digest_element(uint64_t digest, const struct rdb_element *element)
{
	const struct paged_element *field = &element->field;

	digest += element->part;
	switch (element->part) {
	case RDB_MEMBER:
		digest = mix(digest + element->date_ms, field->element.member.data, field->element.member.len);
		return mix(mix(digest, field->value.data, field->value.len), &field->element.score, sizeof(double));
	case RDB_ENTRY:
		for (uint32_t i = 0; i < 2 * element->field_count; i++)
			digest = mix(digest, element->fields[i].data, element->fields[i].len);
		return mix(digest, &element->id, sizeof element->id);
	case RDB_STATE:
		return mix(digest, &element->state, sizeof element->state);
	case RDB_GROUP:
		digest = mix(digest, element->group.name.data, element->group.name.len);
		return mix(digest, &element->group.last_id, sizeof element->group.last_id);
	case RDB_CONSUMER:
		return mix(digest, element->consumer.name.data, element->consumer.name.len);
	default:
		return mix(digest, &element->pending.id, sizeof element->pending.id);
	}
}

/* A value that cannot be read gets a digest of its bytes, and so differs. */
static int
summarize(void *context, const struct dumped *dumped)
{
	struct comparison *comparison = context;
	struct summary *summary = &comparison->filling[dumped->index];
	struct rdb_value *value = &comparison->value;
	struct rdb_input input;
	struct rdb_element element;
	uint64_t consumer = 0;

	*summary = (struct summary){ .expiry_ms = dumped->expiry_ms };
	if (!dumped->exists)
		return EXIT_OK;
	input = dumped_input(dumped);
	rdb_value_open(value, &input, dumped->form, dumped->version);
	while (rdb_value_next(value, &element)) {
		if (element.part == RDB_MEMBER && element.date_ms != 0 && element.date_ms <= comparison->date_ms)
			continue;
		summary->exists = true;
		if (element.part == RDB_CONSUMER)
			consumer = digest_element(0, &element);
		else if (element.part == RDB_PENDING) /* in any order within the group */
			summary->digest += digest_element(consumer, &element);
		else if (type_has(value->type, TRAIT_MEMBERS)) /* in any order */
			summary->digest += digest_element(value->type, &element);
		else
			summary->digest = digest_element(summary->digest + value->type, &element);
	}
	if (!rdb_is_sound(&input) || value->type == TYPE_ANY)
		*summary = (struct summary){ true, mix(0, dumped->value, dumped->value_len), dumped->expiry_ms };
	rdb_value_deinit(value);
	value->input = NULL;
	return EXIT_OK;
}

/* --- comparing -------------------------------------------------------------------------------- */

static void
list_key(struct buffer *list, uint64_t database, struct view key)
{
	buffer_add(list, &(struct listed_key){ database, key.len }, sizeof(struct listed_key));
	buffer_add(list, key.data, key.len);
}

static bool
next_listed(const struct buffer *list, size_t *at, uint64_t *database, struct view *key)
{
	struct listed_key listed;

	if (*at == list->len)
		return false;
	memcpy(&listed, list->bytes + *at, sizeof listed);
	*database = listed.database;
	*key = view_of(list->bytes + *at + sizeof listed, (uint32_t)listed.len);
	*at += sizeof listed + listed.len;
	return true;
}

/* NULL: they are equal. */
static const char *
difference(const struct comparison *comparison, const struct summary *source, const struct summary *target)
{
	if (!source->exists && (!target->exists || comparison->cli->overwrite))
		return NULL;
	if (source->exists != target->exists)
		return source->exists ? "is missing on the target" : "is only on the target";
	if (source->digest != target->digest)
		return "has another value";
	return source->expiry_ms > target->expiry_ms + EXPIRY_SLACK_MS ||
	    target->expiry_ms > source->expiry_ms + EXPIRY_SLACK_MS ? "has another expiry" : NULL;
}

static int
compare_waiting(struct comparison *comparison)
{
	uint64_t database;
	struct view key;
	int code = EXIT_OK;

	memset(comparison->summaries[TARGET], 0, sizeof comparison->summaries[TARGET]);
	comparison->date_ms = clock_date_ms() + EXPIRY_SLACK_MS;
	for (int side = SOURCE; side <= TARGET && code == EXIT_OK; side++) {
		comparison->filling = comparison->summaries[side];
		code = dumps_run(&comparison->dumps[side], summarize, comparison);
	}
	for (size_t at = 0, i = 0; code == EXIT_OK && next_listed(&comparison->waiting, &at, &database, &key); i++) {
		const char *how =
		    difference(comparison, &comparison->summaries[SOURCE][i], &comparison->summaries[TARGET][i]);

		if (how && !comparison->is_last_try && comparison->suspects.len < SUSPECTS_LEN_MAX)
			list_key(&comparison->suspects, database, key);
		else if (how && comparison->different++ < NAMED_MAX)
			cli_warn("%s %s", key_shown(database, key), how);
	}
	comparison->waiting.len = 0;
	return code == EXIT_OK && interrupted() ? cli_fail(comparison->cli, EXIT_INTERRUPTED, "interrupted") : code;
}

/* The target would refuse to look for a key that it cannot have. So that key has a batch of its own. */
static int
compare(struct comparison *comparison, uint64_t database, struct view key)
{
	const bool is_possible = database < DATABASE_COUNT && key_name_is_valid(key, RESP_KEY_LEN_MAX);
	const int code = is_possible && dumps_have_room(&comparison->dumps[SOURCE], database) ? EXIT_OK :
	    compare_waiting(comparison);

	list_key(&comparison->waiting, database, key);
	dumps_add(&comparison->dumps[SOURCE], database, key);
	if (is_possible)
		dumps_add(&comparison->dumps[TARGET], database, key);
	return code == EXIT_OK && !is_possible ? compare_waiting(comparison) : code;
}

static int
compare_listed_by(struct comparison *comparison, struct server *server, uint64_t total)
{
	struct scan scan = { 0 };
	int code = EXIT_OK;

	for (scan_begin(&scan, server); code == EXIT_OK && !scan.has_ended;) {
		code = scan_next_page(&scan);
		for (struct view key; code == EXIT_OK && scan_next_key(&scan, &key);)
			if (key_set_add(&comparison->seen, scan.database, key))
				code = compare(comparison, scan.database, key);
		comparison->compared = comparison->seen.count;
		progress_show(&comparison->progress, comparison->compared, total, comparison->compared);
	}
	scan_free(&scan);
	return code == EXIT_OK ? compare_waiting(comparison) : code;
}

static int
compare_suspects(struct comparison *comparison)
{
	struct buffer keys = comparison->suspects;
	uint64_t database;
	struct view key;
	int code = EXIT_OK;

	comparison->suspects = (struct buffer){ 0 };
	poll(NULL, 0, PAUSE_MS);
	for (size_t at = 0; code == EXIT_OK && next_listed(&keys, &at, &database, &key);)
		code = compare(comparison, database, key);
	buffer_free(&keys);
	return code == EXIT_OK ? compare_waiting(comparison) : code;
}

static int
report(const struct comparison *comparison)
{
	const unsigned long long compared = comparison->compared, different = comparison->different;
	json_t *object;

	if (comparison->cli->json) {
		object = json_object();
		json_set_number(object, "compared", compared);
		json_set_number(object, "different", different);
		json_print(object);
	} else if (different == 0) {
		printf("%llu compared, all equal\n", compared);
	} else {
		printf("%llu compared, %llu different. Keys that are being written can differ\n", compared, different);
	}
	return different == 0 ? EXIT_OK : EXIT_NO;
}

int
verify_servers(struct cli *cli, struct server *source, struct server *target)
{
	struct comparison *comparison = cli_alloc(cli, sizeof *comparison);
	const uint64_t total = scan_estimate(source);
	int code;

	comparison->cli = cli;
	dumps_init(&comparison->dumps[SOURCE], source);
	dumps_init(&comparison->dumps[TARGET], target);
	progress_start(&comparison->progress, "compared", !cli->json);
	code = compare_listed_by(comparison, source, total);
	if (code == EXIT_OK && !cli->overwrite)
		code = compare_listed_by(comparison, target, total);
	for (uint32_t try = 2; code == EXIT_OK && comparison->suspects.len > 0; try++) {
		comparison->is_last_try = try == TRIES;
		code = compare_suspects(comparison);
	}
	progress_end(&comparison->progress);
	dumps_free(&comparison->dumps[SOURCE]);
	dumps_free(&comparison->dumps[TARGET]);
	key_set_free(&comparison->seen);
	buffer_free(&comparison->waiting);
	buffer_free(&comparison->suspects);
	return code == EXIT_OK ? report(comparison) : code;
}
