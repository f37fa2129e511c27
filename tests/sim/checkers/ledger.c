#include "tests/sim/checkers/ledger.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

const char *
ledger_name(uint16_t key, char name[LEDGER_NAME_SIZE])
{
	snprintf(name, LEDGER_NAME_SIZE, "load-%u", key);
	return name;
}

uint32_t
ledger_write(struct ledger *ledger, uint16_t key, uint32_t len)
{
	CHECK(ledger->count + 1 < LEDGER_WRITES_MAX);
	ledger->writes[++ledger->count] = (struct ledger_write){ .key = key, .fate = SENT, .len = len };
	return ledger->count;
}

static uint8_t
filler_of(uint32_t number)
{
	return (uint8_t)('a' + number % 26);
}

void
ledger_value(const struct ledger *ledger, uint32_t number, uint8_t *value)
{
	snprintf((char *)value, LEDGER_VALUE_MIN, "%010u", number);
	memset(value + 10, filler_of(number), ledger->writes[number].len - 10);
}

void
ledger_settle(struct ledger *ledger, uint32_t number, enum fate fate, bool replaces)
{
	ledger->writes[number].fate = (uint8_t)fate;
	if (replaces)
		ledger->newest[ledger->writes[number].key] = number;
}

uint32_t
ledger_find(const struct ledger *ledger, uint16_t key, struct view value)
{
	char digits[11] = "";
	uint64_t number;

	if (value.len < LEDGER_VALUE_MIN)
		return 0;
	memcpy(digits, value.data, 10);
	number = strtoull(digits, NULL, 10);
	if (number > ledger->count || ledger->writes[number].key != key || ledger->writes[number].len != value.len)
		return 0;
	if (value.data[10] != filler_of((uint32_t)number) ||
	    memcmp(value.data + 10, value.data + 11, value.len - 11) != 0)
		return 0;
	return (uint32_t)number;
}

bool
ledger_allows(const struct ledger *ledger, uint32_t number, uint32_t newest)
{
	uint8_t fate = ledger->writes[number].fate;

	return number != 0 && fate != REFUSED && (number >= newest || fate == UNKNOWN);
}
