#include "proto/resp/keys.h"

/* Every option has five letters, and a command's options are looked at several times. */
static bool
is_option(struct view word, const char option[5])
{
	return word.len == 5 && (load_le32(word.data) | 0x20202020) == load_le32(option) &&
	    (word.data[4] | 0x20) == option[4];
}

uint32_t
resp_read_option_len(struct view word)
{
	return is_option(word, "count") || is_option(word, "block") ? 2 :
	    is_option(word, "group") ? 3 : is_option(word, "noack");
}

struct resp_read_options
resp_read_options(const struct view *args, uint32_t count)
{
	const uint32_t most = count < RESP_READ_OPTIONS_MAX ? count : RESP_READ_OPTIONS_MAX;
	struct resp_read_options options = { .end = 1 };

	for (uint32_t len; options.end < most && (len = resp_read_option_len(args[options.end])) > 0 &&
	    options.end + len <= most; options.end += len) {
		options.blocks |= is_option(args[options.end], "block");
		options.group = len == 3 ? options.end + 1 : options.group;
	}
	options.has_streams = options.end + 1 < most && resp_is(args[options.end], "streams");
	if (options.has_streams && (count - options.end) % 2 == 1)
		options.keys = (count - options.end) / 2;
	return options;
}

/* The values of an option of SORT or GEORADIUS, which must not be taken for options themselves. */
static uint32_t
values_of(struct view word)
{
	return resp_is(word, "limit") ? 2 : resp_is(word, "by") || resp_is(word, "get") || resp_is(word, "count");
}

/* The last STORE counts. Options follow the arguments that the arity requires. */
static struct resp_key_places
places_with_store(const struct resp_command *command, const struct resp_args *args, uint32_t skipped)
{
	const uint32_t options = skipped + (uint32_t)-command->arity;
	struct resp_key_places places = { .first = 1, .end = 2, .step = 1 };
	struct view word;

	if (options >= args->held)
		return places;
	for (struct resp_walk walk = resp_walk_from(args, options); resp_walk_next(&walk, &word);) {
		const bool stores = resp_is(word, "store") || resp_is(word, "storedist");

		for (uint32_t left = stores ? 1 : values_of(word); left > 0 && resp_walk_next(&walk, &word); left--)
			places.end = stores ? walk.index - skipped : places.end;
	}
	places.step = places.end > 2 ? places.end - 2 : 1;
	return places;
}

struct resp_key_places
resp_key_places(const struct resp_command *command, const struct resp_args *all, uint32_t skipped)
{
	const struct view *args = all->at + skipped;
	const uint32_t count = all->count - skipped;
	const uint32_t first = (uint32_t)command->first, numkeys = resp_numkeys_at(command);
	const uint32_t step = command->verb == RESP_MSETEX ? 2 : 1; /* of the keys behind their number */
	int64_t keys;

	if (command->flags & RESP_FLAG_SHARDED) /* every node has all messages, so nothing is routed by them */
		return (struct resp_key_places){ 0 };
	if (command->flags & RESP_FLAG_STREAMS) {
		const struct resp_read_options options = resp_read_options(args, count);

		return (struct resp_key_places){ .first = options.end + 1, .end = options.end + 1 + options.keys,
			.step = 1 };
	}
	if (command->flags & RESP_FLAG_STORE_OPTION)
		return places_with_store(command, all, skipped);
	if (numkeys == 0)
		return (struct resp_key_places){ .first = first, .step = (uint32_t)command->step,
			.end = first == 0 ? 0 : (uint32_t)command->last + 1 + (command->last < 0 ? count : 0) };
	if (numkeys >= count || !resp_number(args[numkeys], &keys) || keys < 0 ||
	    keys > (count - numkeys - 1) / step)
		return (struct resp_key_places){ 0 };
	return (struct resp_key_places){ .first = first > 0 ? first : numkeys + 1, .step = step,
		.end = numkeys + 1 + step * (uint32_t)keys, .numkeys = numkeys };
}

uint32_t
resp_first_key(const struct resp_command *command, const struct resp_args *args)
{
	struct resp_key_places places = resp_key_places(command, args, 0);

	return places.first < places.end && places.first < args->held ? places.first : 0;
}

struct resp_keys
resp_keys_of(const struct resp_command *command, const struct resp_args *args)
{
	struct resp_key_places places = resp_key_places(command, args, 0);

	if (places.first >= places.end || places.first >= args->held)
		return (struct resp_keys){ 0 };
	return (struct resp_keys){ resp_walk_from(args, places.first), places };
}

bool
resp_keys_next(struct resp_keys *keys, struct view *key)
{
	struct view value;

	while (keys->walk.index < keys->places.end && resp_walk_next(&keys->walk, key)) {
		if (keys->walk.index - 1 == keys->places.numkeys)
			continue;
		for (uint32_t i = 1; i < keys->places.step; i++)
			resp_walk_next(&keys->walk, &value);
		if (resp_is_key(*key))
			return true;
	}
	return false;
}

struct view
resp_any_key(const struct resp_command *command, const struct resp_args *args)
{
	struct resp_keys keys;
	struct view key;

	if (resp_has_one_key(command) && args->held > 1)
		return resp_is_key(args->at[1]) ? args->at[1] : view_of(NULL, 0);
	keys = resp_keys_of(command, args);
	return resp_keys_next(&keys, &key) ? key : view_of(NULL, 0);
}

void
resp_text_keys_begin(struct resp_text_keys *keys, struct view text)
{
	keys->rest = text;
	keys->keys = (struct resp_keys){ 0 };
}

bool
resp_text_keys_next(struct resp_text_keys *keys, struct view *key)
{
	struct resp_args *args = &keys->args;

	while (!resp_keys_next(&keys->keys, key)) {
		const struct resp_command *container;
		struct resp_hole hole;

		if (resp_read(keys->rest, NULL, args, &hole) != RESP_WHOLE || args->count == 0)
			return false;
		keys->rest = view_of(keys->rest.data + args->text.len, keys->rest.len - args->text.len);
		keys->command = resp_command_find(args->at, args->held, &container);
		if (!keys->command)
			return false;
		if (!resp_has_one_key(keys->command))
			keys->keys = resp_keys_of(keys->command, args);
		else if ((*key = resp_any_key(keys->command, args)).data != NULL)
			break;
	}
	return true;
}
