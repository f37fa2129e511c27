/* A key and its value as a line of JSON, and back. */
#include <sodium.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/tree_format.h"
#include "proto/request.h"
#include "transfer.h"

static bool __attribute__((format(printf, 2, 3)))
say(char problem[PROBLEM_SIZE], const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(problem, PROBLEM_SIZE, format, arguments);
	va_end(arguments);
	return false;
}

/* Bytes of member `name` or `name`_base64, exactly one of them, into room bytes. */
static bool
take_bytes(json_t *object, const char *name, uint8_t *to, size_t room, size_t *len, char problem[PROBLEM_SIZE])
{
	char coded[32];
	json_t *plain = json_object_get(object, name), *base64, *member;

	snprintf(coded, sizeof coded, "%s_base64", name);
	base64 = json_object_get(object, coded);
	member = plain ? plain : base64;
	if (!member)
		return say(problem, "no %s", name);
	if (plain && base64)
		return say(problem, "both %s and %s", name, coded);
	if (!json_is_string(member))
		return say(problem, "%s: not a string", plain ? name : coded);
	if (plain) {
		*len = json_string_length(plain);
		if (*len > room)
			return say(problem, "the %s has %zu bytes; the limit is %zu", name, *len, room);
		memcpy(to, json_string_value(plain), *len);
		return true;
	}
	if (json_string_length(base64) / 4 * 3 > room + 2)
		return say(problem, "the %s is over %zu bytes", name, room);
	if (sodium_base642bin(to, room, json_string_value(base64), json_string_length(base64), NULL, len, NULL,
	    sodium_base64_VARIANT_ORIGINAL) != 0)
		return say(problem, "%s: not base64, or over %zu bytes", coded, room);
	return true;
}

/* JSON has one kind of number, and tools such as pandas write 7 as 7.0. `most` is below 2^53, so a double is exact. */
static bool
take_count(json_t *object, const char *name, uint64_t most, uint64_t *number, char problem[PROBLEM_SIZE])
{
	json_t *member = json_object_get(object, name);
	double real = json_number_value(member);

	*number = 0;
	if (!member || json_is_null(member))
		return true;
	if (!json_is_number(member) || real < 0 || real > (double)most || (double)(uint64_t)real < real)
		return say(problem, "%s: not a whole number from 0 to %llu", name, (unsigned long long)most);
	*number = (uint64_t)real;
	return true;
}

/* A name as a part of a line. */
static bool
say_unknown(char problem[PROBLEM_SIZE], const char *name)
{
	char shown[41];

	snprintf(shown, sizeof shown, "%s", name);
	for (char *at = shown; *at; at++)
		if ((unsigned char)*at < ' ' || *at == 0x7f)
			*at = '?';
	return say(problem, "\"%s\" is not one of key, key_base64, value, value_base64, flags, ttl_ms, expires_at_ms, "
	    "database, type", shown);
}

/* A name that is none of ours is likelier a slip than a wish to be ignored. */
static bool
know_members(json_t *object, char problem[PROBLEM_SIZE])
{
	static const char *const known[] = {
		"key", "key_base64", "value", "value_base64", "flags", "ttl_ms", "expires_at_ms", "database", "type",
	};
	const char *name;
	json_t *member;

	json_object_foreach(object, name, member) {
		bool found = false;

		for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
			found |= strcmp(name, known[i]) == 0;
		if (!found)
			return say_unknown(problem, name);
	}
	return true;
}

bool
record_is_stream(const struct record *record)
{
	return value_is_stream(record->flags, view_of(record->value, (uint32_t)record->value_len));
}

bool
record_is_dated_hash(const struct record *record)
{
	return value_is_dated_hash(record->flags, view_of(record->value, (uint32_t)record->value_len));
}

/* For a value that earlier releases would take for a string; otherwise NULL. They refuse a line with a type. */
static const char *
type_name(const struct record *record)
{
	return record_is_stream(record) ? "stream" : record_is_dated_hash(record) ? "hash" : NULL;
}

static bool
take_all(json_t *object, struct record *record, char problem[PROBLEM_SIZE])
{
	const json_t *type = json_object_get(object, "type");
	uint64_t flags, database;

	if (!json_is_object(object))
		return say(problem, "not an object");
	if (!know_members(object, problem) ||
	    !take_bytes(object, "key", record->key, sizeof record->key, &record->key_len, problem) ||
	    !take_bytes(object, "value", record->value, SLIPRING_VALUE_MAX, &record->value_len, problem) ||
	    !take_count(object, "database", DATABASE_COUNT - 1, &database, problem) ||
	    !take_count(object, "flags", UINT32_MAX, &flags, problem) ||
	    !take_count(object, "ttl_ms", SLIPRING_TTL_MS_MAX, &record->ttl_ms, problem) ||
	    !take_count(object, "expires_at_ms", EXPIRY_MS_MAX, &record->expires_at_ms, problem))
		return false;
	if (record->ttl_ms == 0 && json_is_number(json_object_get(object, "ttl_ms")))
		return say(problem,
		    "ttl_ms: 0 is not allowed; leave it out, or write null, for an item that never expires");
	if (record->expires_at_ms == 0 && json_is_number(json_object_get(object, "expires_at_ms")))
		return say(problem, "expires_at_ms: 0 is not allowed; leave it out, or write null, for no expiry time");
	record->flags = (uint32_t)flags;
	if (type && !json_is_null(type) && (!json_is_string(type) || !type_name(record) ||
	    strcmp(json_string_value(type), type_name(record)) != 0))
		return say(problem,
		    "type: only \"stream\" and \"hash\" are known, for the value and flags that export has written");
	record->database = (uint8_t)database;
	return true;
}

bool
record_parse(const char *line, size_t len, struct record *record, char problem[PROBLEM_SIZE])
{
	json_error_t error;
	json_t *object = json_loadb(line, len, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &error);
	bool good;

	*record = (struct record){ .value = NULL };
	if (!object)
		return say(problem, "not JSON: %s%s", error.text, json_error_code(&error) == json_error_invalid_utf8 ?
		    "; save the file as UTF-8" : "");
	/* Neither way of writing a value makes it longer than its line. */
	record->value = malloc((len < SLIPRING_VALUE_MAX ? len : SLIPRING_VALUE_MAX) + 1);
	good = record->value ? take_all(object, record, problem) : say(problem, "out of memory");
	json_decref(object);
	if (good)
		return true;
	free(record->value);
	record->value = NULL;
	return false;
}

json_t *
base64_json(const uint8_t *data, size_t len)
{
	size_t size = sodium_base64_ENCODED_LEN(len, sodium_base64_VARIANT_ORIGINAL);
	char *base64 = malloc(size);
	json_t *text;

	if (!base64)
		abort();
	text = json_string_nocheck(sodium_bin2base64(base64, size, data, len, sodium_base64_VARIANT_ORIGINAL));
	free(base64);
	return text;
}

static void
set_bytes(json_t *object, const char *name, const uint8_t *data, size_t len)
{
	json_t *text = json_stringn(len ? (const char *)data : "", len); /* NULL when it is no UTF-8 */
	char coded[32];

	if (text) {
		json_object_set_new(object, name, text);
		return;
	}
	snprintf(coded, sizeof coded, "%s_base64", name);
	json_object_set_new(object, coded, base64_json(data, len));
}

bool
record_write(FILE *to, const struct record *record)
{
	json_t *object = json_object();
	bool good;

	set_bytes(object, "key", record->key, record->key_len);
	set_bytes(object, "value", record->value, record->value_len);
	if (record->flags)
		json_set_number(object, "flags", record->flags);
	if (record->ttl_ms)
		json_set_number(object, "ttl_ms", record->ttl_ms);
	if (record->expires_at_ms)
		json_set_number(object, "expires_at_ms", record->expires_at_ms);
	if (record->database)
		json_set_number(object, "database", record->database);
	if (type_name(record))
		json_object_set_new(object, "type", json_string(type_name(record)));
	good = json_dumpf(object, to, JSON_COMPACT) == 0 && putc('\n', to) != EOF;
	json_decref(object);
	return good;
}

void
record_copy_value(struct record *record, const void *value, size_t len)
{
	free(record->value);
	record->value = malloc(len + 1);
	if (!record->value)
		abort();
	if (len > 0)
		memcpy(record->value, value, len);
	record->value_len = len;
}

/* Redis clients can set an expiry that is later than the longest TTL of an import. */
static uint64_t
limit_ttl(uint64_t ttl_ms)
{
	return ttl_ms < SLIPRING_TTL_MS_MAX ? ttl_ms : SLIPRING_TTL_MS_MAX;
}

void
record_set_ttl(struct record *record, uint64_t left_ms)
{
	record->ttl_ms = left_ms == SLIPRING_TTL_NEVER ? 0 : left_ms == 0 ? 1 : limit_ttl(left_ms);
}

bool
record_apply_date(struct record *record, uint64_t date_ms)
{
	if (record->expires_at_ms == 0)
		return true;
	if (record->expires_at_ms <= date_ms)
		return false;
	if (record->ttl_ms == 0 || record->expires_at_ms - date_ms < record->ttl_ms)
		record->ttl_ms = limit_ttl(record->expires_at_ms - date_ms);
	return true;
}
