#include "tests/sim/checkers/registers.h"

#include <stddef.h>

#include "base/check.h"

static void
raise_floor(struct judged_register *key, uint32_t floor)
{
	key->floor = floor > key->floor ? floor : key->floor;
}

uint32_t
register_write(struct register_world *world, struct judged_register *key, enum register_state state)
{
	CHECK(key->sent + 1 < REGISTER_STATES_MAX);
	key->states[++key->sent] = (uint8_t)state;
	key->sent_ticks[key->sent] = ++world->tick;
	return key->sent;
}

void
register_acknowledge(struct judged_register *key, uint32_t state)
{
	raise_floor(key, 2 * state);
}

void
register_flushed(struct judged_register *key, uint32_t floor)
{
	raise_floor(key, floor | 1);
}

struct register_read
register_begin_read(struct register_world *world, const struct judged_register *key)
{
	return (struct register_read){ key->floor, key->gone, ++world->tick, key->gone_tick };
}

/* Takes the earliest explanation, so that no later read is blamed wrongly. */
static const char *
judge_miss(const struct register_world *world, struct judged_register *key, const struct register_read *read,
    uint32_t last)
{
	if (read->floor % 2 == 1)
		return NULL;
	for (uint32_t state = read->floor / 2; state <= last; state++) {
		if (key->states[state] == REGISTER_LASTING && key->sent_ticks[state] >= world->flushed_until)
			continue;
		raise_floor(key, 2 * state + (key->states[state] == REGISTER_LASTING));
		if (key->states[state] == REGISTER_FLEETING && state >= key->gone) {
			key->gone = state;
			key->gone_tick = read->tick;
		}
		return NULL;
	}
	return "is missing, although nothing has removed it";
}

const char *
register_end_read(const struct register_world *world, struct judged_register *key, const struct register_read *read,
    uint32_t value, uint32_t last)
{
	if (value == 0)
		return judge_miss(world, key, read, last);
	if (value > last || key->states[value] == REGISTER_ABSENT)
		return "has a value that was not written yet";
	if (2 * value < read->floor)
		return 2 * value + 1 == read->floor ? "is back after a flush" : "has an old value";
	if (value == read->gone && read->gone_tick > world->revived_tick)
		return "is back after a read has found it missing";
	raise_floor(key, 2 * value);
	return NULL;
}
