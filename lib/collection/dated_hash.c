#include "collection/dated_hash.h"

#include "collection/field_expiry.h"

uint8_t *
dated_hash_put(uint8_t *at, const struct dated_field *dated)
{
	uint8_t digits[DATED_DIGITS];
	uint64_t rest = dated->date_ms;

	for (uint32_t i = DATED_DIGITS; i-- > 0; rest /= 10)
		digits[i] = (uint8_t)('0' + rest % 10);
	at = hash_put_string(hash_put_string(at, dated->field.element.member), dated->field.value);
	return hash_put_string(at, view_of(digits, dated->date_ms != 0 ? DATED_DIGITS : 0));
}

bool
dated_hash_next(struct view *rest, struct dated_field *dated)
{
	struct view left = *rest, digits;

	*dated = (struct dated_field){ .field.element.score = 1 };
	if (!hash_next(&left, &dated->field.element.member, &dated->field.value) || !hash_next_string(&left, &digits) ||
	    (digits.len != 0 && digits.len != DATED_DIGITS))
		return false;
	for (uint32_t i = 0; i < digits.len; i++) {
		if (digits.data[i] < '0' || digits.data[i] > '9')
			return false;
		dated->date_ms = 10 * dated->date_ms + (uint64_t)(digits.data[i] - '0');
	}
	if (dated->date_ms > FIELD_DATE_MAX || (digits.len > 0 && dated->date_ms == 0))
		return false;
	*rest = left;
	return true;
}

uint32_t
dated_hash_count(struct view value)
{
	struct dated_field dated;
	uint32_t count = 0;

	if (!value_is_dated_hash(DATED_HASH_FLAGS, value))
		return 0;
	for (value = view_after(value, DATED_MAGIC_LEN); dated_hash_next(&value, &dated);)
		count++;
	return value.len == 0 ? count : 0;
}

struct paged *
dated_hash_load(struct workspace *space, struct view value)
{
	struct paged *hash = paged_create(space, TYPE_HASH, view_of(NULL, 0));
	struct dated_field dated;

	value = view_after(value, DATED_MAGIC_LEN);
	while (space->fault == FAULT_NONE && dated_hash_next(&value, &dated)) {
		paged_put(hash, &dated.field);
		field_expiry_set(hash, dated.field.element.member, dated.date_ms);
	}
	return space->fault == FAULT_NONE ? hash : NULL;
}
