#include "slipring/migrate/judge.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/database.h"
#include "base/limits.h"

enum { ITEM_OVERHEAD = 44, FLAT_LEN_MAX = 4096, PAGES_OVERHEAD = 250 };

/* Bytes that an element adds to its own, and per cent of the sum that are taken in the end. These were measured. */
static const struct cost {
	uint32_t flat, paged, paged_percent;
} costs[TYPE_COUNT] = {
	[TYPE_STRING] = { 0, 0, 101 },
	[TYPE_HASH] = { 13, 10, 170 },
	[TYPE_SET] = { 4, 8, 210 },
	[TYPE_SORTED_SET] = { 14, 16, 300 },
	[TYPE_LIST] = { 4, 4, 150 },
	[TYPE_STREAM] = { 0, 0, 125 },
};

static void __attribute__((format(printf, 2, 3)))
object(struct judgement *judgement, const char *format, ...)
{
	va_list arguments;

	if (judgement->obstacle[0])
		return;
	va_start(arguments, format);
	vsnprintf(judgement->obstacle, sizeof judgement->obstacle, format, arguments);
	va_end(arguments);
}

bool
node_can_have(uint64_t database, struct view key)
{
	return database < DATABASE_COUNT && key_name_is_valid(key);
}

void
judge_key(struct judgement *judgement, uint64_t database, struct view name, uint64_t len)
{
	judgement->obstacle[0] = '\0';
	judgement->has_dates = false;
	judgement->count = judgement->bytes = judgement->overflow_bytes = 0;
	judgement->key_len = len + (database > 0 ? DATABASE_PREFIX_LEN : 0);
	if (database >= DATABASE_COUNT)
		object(judgement, "a node has only the databases 0 to %d", DATABASE_COUNT - 1);
	else if (len > RESP_KEY_LEN_MAX)
		object(judgement, "its name has %llu bytes, and the limit is %d", (unsigned long long)len,
		    RESP_KEY_LEN_MAX);
	else if (key_is_reserved(name))
		object(judgement, "names that begin with these 6 bytes are reserved");
}

void
judge_value(struct judgement *judgement, const struct rdb_value *value)
{
	judgement->type = value->type;
	judgement->value = value;
	if (value->form == RDB_FORM_ARRAY)
		object(judgement, "it is an array, and a node lacks that type");
	else if (value->type == TYPE_ANY)
		object(judgement, "it has a module's type, %s", value->module);
}

void
judge_element(struct judgement *judgement, const struct rdb_element *element)
{
	if (judgement->type == TYPE_STRING && element->len > STRING_LEN_MAX)
		object(judgement, "it has %llu bytes, and a string may have 64 MiB", (unsigned long long)element->len);
	else if (!rdb_element_fits(judgement->value, element))
		object(judgement, "an element has %llu bytes, and the limit is %s", (unsigned long long)element->len,
		    element->part <= RDB_ENTRY ? "64 MiB" : "1023 KiB");
	judgement->count++;
	if (element->len > PAGED_ELEMENT_MAX && judgement->type != TYPE_STRING)
		judgement->overflow_bytes += element->len;
	judgement->bytes += element->len + (element->part > RDB_STATE ? 80 : 0);
	if (element->part == RDB_MEMBER && element->date_ms != 0) {
		judgement->has_dates = true;
		judgement->bytes += 2 * (uint64_t)element->field.element.member.len + 64;
	}
}

uint64_t
judge_memory(const struct judgement *judgement)
{
	const struct cost *cost = &costs[judgement->type];
	const uint64_t flat = judgement->bytes + judgement->count * cost->flat;
	const uint64_t paged = judgement->bytes - judgement->overflow_bytes + judgement->count * cost->paged;
	const uint64_t item = ITEM_OVERHEAD + judgement->key_len;

	if (judgement->type == TYPE_STRING ? flat <= VALUE_LEN_MAX :
	    flat <= FLAT_LEN_MAX && judgement->type != TYPE_STREAM && !judgement->has_dates)
		return (item + flat) * 110 / 100; /* for size classes */
	return item + PAGES_OVERHEAD + judgement->overflow_bytes * costs[TYPE_STRING].paged_percent / 100 +
	    paged * cost->paged_percent / 100;
}
