#include "slipring/migrate/comparison.h"

#include <xxhash.h>

#include "slipring/clock.h"
#include "slipring/migrate/judge.h"

enum { SOURCE, TARGET };
enum { CLOCK_SLACK_MS = 1000, SUSPECTS_LEN_MAX = 64 << 20, NAMED_MAX = 20 };

/* In a buffer, the bytes of the name follow. */
struct listed_key {
	uint64_t database;
	struct view name;
	const char *how; /* a suspect differs */
};

void
comparison_init(struct comparison *comparison, struct server *source, struct server *target)
{
	comparison->clock_slack_ms = CLOCK_SLACK_MS;
	dumps_init(&comparison->dumps[SOURCE], source);
	dumps_init(&comparison->dumps[TARGET], target);
}

void
comparison_free(struct comparison *comparison)
{
	dumps_free(&comparison->dumps[SOURCE]);
	dumps_free(&comparison->dumps[TARGET]);
	buffer_free(&comparison->waiting);
	buffer_free(&comparison->suspects);
	memset(comparison, 0, sizeof *comparison);
}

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

	/* A node has a latest date, thousands of years from now. */
	*summary = (struct summary){ .expiry_ms = now_earlier(dumped->expiry_ms, FIELD_DATE_MAX) };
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
		*summary = (struct summary){ true, mix(0, dumped->value, dumped->value_len), summary->expiry_ms };
	rdb_value_deinit(value);
	value->input = NULL;
	return EXIT_OK;
}

/* --- comparing -------------------------------------------------------------------------------- */

static void
list_key(struct buffer *list, const struct listed_key *key)
{
	buffer_add(list, key, sizeof *key);
	buffer_add(list, key->name.data, key->name.len);
}

static bool
next_listed(const struct buffer *list, size_t *at, struct listed_key *key)
{
	if (*at == list->len)
		return false;
	memcpy(key, list->bytes + *at, sizeof *key);
	key->name.data = list->bytes + *at + sizeof *key;
	*at += sizeof *key + key->name.len;
	return true;
}

/* NULL: they are equal. */
static const char *
difference(const struct comparison *comparison, const struct summary *source, const struct summary *target)
{
	const uint64_t expiry_ms = (source->exists ? source : target)->expiry_ms;

	if (!source->exists && (!target->exists || comparison->dumps->batch.server->cli->overwrite))
		return NULL;
	if (source->exists != target->exists && expiry_ms != 0 && expiry_ms <= comparison->date_ms)
		return NULL;
	if (source->exists != target->exists)
		return source->exists ? "is missing on the target" : "is only on the target";
	if (source->digest != target->digest)
		return "has another value";
	return source->expiry_ms > target->expiry_ms + comparison->clock_slack_ms ||
	    target->expiry_ms > source->expiry_ms + comparison->clock_slack_ms ? "has another expiry" : NULL;
}

void
comparison_suspect(struct comparison *comparison, uint64_t database, struct view key, const char *how)
{
	comparison->suspect_count++;
	if (comparison->suspects.len < SUSPECTS_LEN_MAX)
		list_key(&comparison->suspects, &(struct listed_key){ database, key, how });
	else
		comparison->unlisted++;
}

int
comparison_flush(struct comparison *comparison)
{
	struct listed_key key;
	int code = EXIT_OK;

	memset(comparison->summaries[TARGET], 0, sizeof comparison->summaries[TARGET]);
	comparison->date_ms = clock_date_ms() + comparison->clock_slack_ms;
	for (int side = SOURCE; side <= TARGET && code == EXIT_OK; side++) {
		comparison->filling = comparison->summaries[side];
		code = dumps_run(&comparison->dumps[side], summarize, comparison);
	}
	for (size_t at = 0, i = 0; code == EXIT_OK && next_listed(&comparison->waiting, &at, &key); i++) {
		key.how = difference(comparison, &comparison->summaries[SOURCE][i], &comparison->summaries[TARGET][i]);
		if (key.how)
			comparison_suspect(comparison, key.database, key.name, key.how);
	}
	comparison->waiting.len = 0;
	return code;
}

/* The target would refuse to look for a key that it cannot have. So that key has a batch of its own. */
int
comparison_add(struct comparison *comparison, uint64_t database, struct view key)
{
	const bool is_possible = node_can_have(database, key);
	const int code = is_possible && dumps_have_room(&comparison->dumps[SOURCE], database) ? EXIT_OK :
	    comparison_flush(comparison);

	list_key(&comparison->waiting, &(struct listed_key){ database, key, NULL });
	dumps_add(&comparison->dumps[SOURCE], database, key);
	if (is_possible)
		dumps_add(&comparison->dumps[TARGET], database, key);
	return code == EXIT_OK && !is_possible ? comparison_flush(comparison) : code;
}

/* --- suspects --------------------------------------------------------------------------------- */

static struct buffer
take_suspects(struct comparison *comparison)
{
	const struct buffer keys = comparison->suspects;

	comparison->suspects = (struct buffer){ 0 };
	comparison->suspect_count = comparison->unlisted;
	return keys;
}

int
comparison_repeat(struct comparison *comparison)
{
	struct buffer keys = take_suspects(comparison);
	struct listed_key key;
	int code = EXIT_OK;

	for (size_t at = 0; code == EXIT_OK && next_listed(&keys, &at, &key);)
		code = comparison_add(comparison, key.database, key.name);
	buffer_free(&keys);
	return code == EXIT_OK ? comparison_flush(comparison) : code;
}

void
comparison_excuse(struct comparison *comparison, bool excuses(void *context, uint64_t database, struct view key),
    void *context)
{
	struct buffer keys = take_suspects(comparison);
	struct listed_key key;

	for (size_t at = 0; next_listed(&keys, &at, &key);)
		if (!excuses(context, key.database, key.name))
			comparison_suspect(comparison, key.database, key.name, key.how);
	buffer_free(&keys);
}

void
comparison_name_suspects(const struct comparison *comparison)
{
	struct listed_key key;

	for (size_t at = 0, i = 0; i < NAMED_MAX && next_listed(&comparison->suspects, &at, &key); i++)
		cli_warn("%s %s", key_shown(key.database, key.name), key.how);
}
