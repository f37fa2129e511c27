/*
 * hash_expiry.c - commands on the dates at which fields of a hash expire, and the others that list fields as they do.
 *
 * Encoding: a hash gets pages with its first date, and a second tree (collection/field_expiry.h).
 * HGETEX, HSETEX and HGETDEL follow Redis 8. HSETEX also has Valkey's conditions on the key.
 */
#include "collection/dated_hash.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/run/reply.h"
#include "serve/redis/types/hash_expiry.h"

/* What the replies say of a field. */
enum { NO_FIELD = -2, NO_EXPIRY = -1, NOT_MET = 0, CHANGED = 1, DELETED = 2 };

enum condition { ALWAYS, IF_NONE, IF_SOME, IF_LATER, IF_EARLIER };

static const char bad_count[] = "-ERR Number of fields must be a positive integer";

static uint64_t
today(const struct call *call)
{
	return call->space.source->date_ms;
}

/* --- arguments -------------------------------------------------------------------------------- */

/* Returns the first field of "FIELDS count field...", which must end the command; after an error, its end. */
static uint32_t
parse_fields(struct call *call, uint32_t arg, const char *count_error)
{
	if (!call_is(call, arg, "fields"))
		call_fail(call, "-ERR Mandatory argument FIELDS is missing or not at the right position");
	if (call_at_least(call, arg + 1, 1, count_error) != call->count - arg - 2)
		call_fail(call, "-ERR The `numfields` parameter must match the number of arguments");
	return call_has_failed(call) ? call->count : arg + 2;
}

static uint64_t
parse_date(struct call *call, uint32_t arg, bool is_seconds, bool is_relative)
{
	const int64_t number = call_integer(call, arg);
	const uint64_t unit = is_seconds ? MS_PER_SEC : 1, base = is_relative ? today(call) : 0;

	if (number < 0)
		call_fail(call, "-ERR invalid expire time, must be >= 0");
	else if ((uint64_t)number > (FIELD_DATE_MAX - base) / unit)
		call_fail_naming(call, "-ERR invalid expire time in '%' command",
		    view_text(resp_command(call->verb)->name), view_text(""));
	return call_has_failed(call) ? 0 : base + (uint64_t)number * unit;
}

/* Of HGETEX and HSETEX, in any order. */
struct options {
	uint32_t first, end; /* the fields, or their pairs */
	bool has_date, has_other; /* the other is PERSIST or KEEPTTL */
	uint64_t date_ms;
	enum condition fields, key;
};

/* Returns the arguments that it has taken, or 0. */
static uint32_t
parse_expiry_option(struct call *call, uint32_t arg, struct options *options)
{
	static const char *const words[] = { "ex", "px", "exat", "pxat" };
	const bool sets = call->verb == RESP_HSETEX, is_other = call_is(call, arg, sets ? "keepttl" : "persist");
	uint32_t kind = 0;

	while (kind < 4 && !call_is(call, arg, words[kind]))
		kind++;
	if (kind == 4 && !is_other)
		return 0;
	if (options->has_date || options->has_other)
		call_fail_naming(call, "-ERR Only one of EX, PX, EXAT, PXAT or % arguments can be specified",
		    view_text(sets ? "KEEPTTL" : "PERSIST"), view_text(""));
	options->has_other = is_other;
	options->has_date = !is_other;
	if (!is_other && arg + 1 == call->count)
		call_fail(call, "-ERR missing expire time");
	else if (!is_other)
		options->date_ms = parse_date(call, arg + 1, kind % 2 == 0, kind < 2);
	return is_other ? 1 : 2;
}

/* Likewise. */
static uint32_t
parse_set_condition(struct call *call, uint32_t arg, struct options *options)
{
	if (call->verb != RESP_HSETEX)
		return 0;
	if (call_is(call, arg, "fnx") || call_is(call, arg, "fxx")) {
		if (options->fields != ALWAYS)
			call_fail(call, "-ERR Only one of FXX or FNX arguments can be specified");
		options->fields = call_is(call, arg, "fnx") ? IF_NONE : IF_SOME;
		return 1;
	}
	if (!call_is(call, arg, "nx") && !call_is(call, arg, "xx"))
		return 0;
	if (options->key != ALWAYS)
		call_refuse(call, RESP_REPLY_SYNTAX);
	options->key = call_is(call, arg, "nx") ? IF_NONE : IF_SOME;
	return 1;
}

/* Likewise. */
static uint32_t
parse_field_list(struct call *call, uint32_t arg, struct options *options)
{
	const uint32_t width = call->verb == RESP_HSETEX ? 2 : 1;
	int64_t count = 0;

	if (!call_is(call, arg, "fields"))
		return 0;
	if (options->first != 0)
		call_fail(call, "-ERR FIELDS keyword specified multiple times");
	if (arg + 2 < call->count)
		count = call_at_least(call, arg + 1, 1, "-ERR invalid number of fields");
	if (count == 0 || count > (call->count - arg - 2) / width) {
		call_fail(call, "-ERR wrong number of arguments");
		return 1;
	}
	options->first = arg + 2;
	options->end = options->first + (uint32_t)count * width;
	return options->end - arg;
}

static struct options
parse_options(struct call *call)
{
	struct options options = { 0 };

	for (uint32_t arg = 2, taken; arg < call->count && !call_has_failed(call); arg += taken)
		if ((taken = parse_field_list(call, arg, &options)) == 0 &&
		    (taken = parse_expiry_option(call, arg, &options)) == 0 &&
		    (taken = parse_set_condition(call, arg, &options)) == 0)
			call_fail_naming(call, "-ERR unknown argument: %", call->args[arg], view_text(""));
	if (options.first == 0)
		call_fail(call, "-ERR missing FIELDS argument");
	return call_has_failed(call) ? (struct options){ 0 } : options;
}

/* --- dates ------------------------------------------------------------------------------------ */

static bool
has_field(struct collection *hash, struct view name)
{
	struct element value;

	return collection_find_field(hash, name, &value);
}

/* Of a field that exists. A date that has passed removes the field. */
static int64_t
expire_field(struct call *call, struct collection *hash, struct view name, uint64_t date_ms)
{
	struct serve *serve = call->attempt->serve;

	if (date_ms <= today(call)) {
		collection_remove(hash, name);
		return DELETED;
	}
	collection_set_expiry(hash, name, date_ms);
	serve->purge_credit++;
	return CHANGED;
}

void
hash_set_date(struct call *call, struct collection *hash, struct view name, uint64_t date_ms)
{
	if (date_ms != 0)
		expire_field(call, hash, name, date_ms);
	else
		collection_set_expiry(hash, name, 0);
}

/* A full node goes on taking expiries, because they are a way to make room. */
static void
lend_reserve(const struct call *call)
{
	if (!call->direct && call->attempt->is_single)
		write_set_lend_reserve(call->attempt->writes);
}

static bool
is_met(enum condition condition, uint64_t old_ms, uint64_t date_ms)
{
	if (old_ms == 0)
		return condition != IF_SOME && condition != IF_LATER;
	return condition == IF_LATER ? date_ms > old_ms : condition == IF_EARLIER ? date_ms < old_ms :
	    condition != IF_NONE;
}

/* HEXPIRE, HPEXPIRE, HEXPIREAT, HPEXPIREAT key time [NX|XX|GT|LT] FIELDS count field... */
void
handle_hexpire(struct call *call)
{
	const enum resp_verb verb = call->verb;
	struct collection *hash = call_open_members(call, 1, TYPE_HASH);
	const uint64_t date_ms = parse_date(call, 2, verb == RESP_HEXPIRE || verb == RESP_HEXPIREAT,
	    verb == RESP_HEXPIRE || verb == RESP_HPEXPIRE);
	const enum condition condition = call_is(call, 3, "nx") ? IF_NONE : call_is(call, 3, "xx") ? IF_SOME :
	    call_is(call, 3, "gt") ? IF_LATER : call_is(call, 3, "lt") ? IF_EARLIER : ALWAYS;
	const uint32_t first =
	    parse_fields(call, 3 + (condition != ALWAYS), "-ERR Parameter `numFields` should be greater than 0");

	lend_reserve(call);
	if (date_ms <= today(call))
		call_set_event(call, KEY_EVENT_HDEL);
	reply_array(call, call->count - first);
	for (const struct view *name = call->args + first; name < call->args + call->count; name++)
		if (!has_field(hash, *name))
			reply_integer(call, NO_FIELD);
		else if (condition != ALWAYS && !is_met(condition, collection_expiry(hash, *name), date_ms))
			reply_integer(call, NOT_MET);
		else
			reply_integer(call, expire_field(call, hash, *name, date_ms));
}

/* HTTL, HPTTL, HEXPIRETIME, HPEXPIRETIME, HPERSIST key FIELDS count field... */
void
handle_httl(struct call *call)
{
	const enum resp_verb verb = call->verb;
	const uint64_t unit = verb == RESP_HTTL || verb == RESP_HEXPIRETIME ? MS_PER_SEC : 1;
	const uint64_t base = verb == RESP_HTTL || verb == RESP_HPTTL ? today(call) : 0;
	struct collection *hash = call_open_members(call, 1, TYPE_HASH);
	const uint32_t first = parse_fields(call, 2, bad_count);
	uint64_t date_ms;

	reply_array(call, call->count - first);
	for (const struct view *name = call->args + first; name < call->args + call->count; name++)
		if (!has_field(hash, *name)) {
			reply_integer(call, NO_FIELD);
		} else if ((date_ms = collection_expiry(hash, *name)) == 0) {
			reply_integer(call, NO_EXPIRY);
		} else if (verb == RESP_HPERSIST) {
			collection_set_expiry(hash, *name, 0);
			reply_integer(call, CHANGED);
		} else {
			reply_integer(call, (int64_t)((date_ms - base + unit - 1) / unit));
		}
}

/* --- values ----------------------------------------------------------------------------------- */

/* Returns whether the field exists. */
static bool
reply_field(struct call *call, struct collection *hash, struct view name)
{
	struct element value;
	const bool exists = collection_find_field(hash, name, &value);

	if (exists)
		reply_content(call, &value);
	else
		reply_null(call);
	return exists;
}

/* HGETDEL key FIELDS count field... */
void
handle_hgetdel(struct call *call)
{
	struct collection *hash = call_open_members(call, 1, TYPE_HASH);
	const uint32_t first = parse_fields(call, 2, bad_count);

	reply_array(call, call->count - first);
	for (uint32_t i = first; i < call->count; i++)
		if (reply_field(call, hash, call->args[i]))
			collection_remove(hash, call->args[i]);
}

/* HGETEX key [EX|PX|EXAT|PXAT time | PERSIST] FIELDS count field... */
void
handle_hgetex(struct call *call)
{
	struct collection *hash = call_open_members(call, 1, TYPE_HASH);
	const struct options options = parse_options(call);

	lend_reserve(call);
	call_set_event(call, options.has_other ? KEY_EVENT_HPERSIST :
	    options.date_ms <= today(call) ? KEY_EVENT_HDEL : KEY_EVENT_HEXPIRE);
	reply_array(call, options.end - options.first);
	for (uint32_t i = options.first; i < options.end; i++) {
		if (!reply_field(call, hash, call->args[i]))
			continue;
		if (options.has_date)
			expire_field(call, hash, call->args[i], options.date_ms);
		else if (options.has_other)
			collection_set_expiry(hash, call->args[i], 0);
	}
}

static bool
may_set(struct call *call, struct collection *hash, const struct options *options)
{
	if (options->key != ALWAYS && (hash->count > 0) != (options->key == IF_SOME))
		return false;
	for (uint32_t i = options->first; options->fields != ALWAYS && i < options->end; i += 2)
		if (has_field(hash, call->args[i]) != (options->fields == IF_SOME))
			return false;
	return true;
}

/* HSETEX key [NX|XX] [FNX|FXX] [EX|PX|EXAT|PXAT time | KEEPTTL] FIELDS count {field value}... */
void
handle_hsetex(struct call *call)
{
	const struct options options = parse_options(call);
	struct collection *hash = call_open_members(call, 1, TYPE_HASH);
	const bool sets = may_set(call, hash, &options);

	if (options.has_date)
		call_add_event(call, options.date_ms <= today(call) ? KEY_EVENT_HDEL : KEY_EVENT_HEXPIRE);
	for (uint32_t i = options.first; sets && i < options.end; i += 2) {
		const bool is_new = collection_put_field(hash, call->args[i], call->args[i + 1]);

		if (options.has_date)
			expire_field(call, hash, call->args[i], options.date_ms);
		else if (!options.has_other && !is_new)
			collection_set_expiry(hash, call->args[i], 0);
	}
	reply_integer(call, sets);
}

/* SLIPRING.HLOAD key part. Fields that have expired are left out. */
void
handle_hload(struct call *call)
{
	struct collection *hash = call_open_members(call, 1, TYPE_HASH);
	struct view rest = call->args[2];
	struct dated_field dated;

	if (!workspace_charge(&call->space, rest.len) || dated_hash_count(rest) == 0) {
		call_fail(call, "-ERR this is no part of a hash with expiries");
		return;
	}
	for (rest = view_after(rest, DATED_MAGIC_LEN); !call_has_failed(call) && dated_hash_next(&rest, &dated);) {
		const struct view name = dated.field.element.member;

		if (dated.date_ms != 0 && dated.date_ms <= today(call))
			continue;
		collection_put_field(hash, name, dated.field.value);
		hash_set_date(call, hash, name, dated.date_ms);
	}
	reply_ok(call);
}
