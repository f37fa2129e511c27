#include "base/counters.h"

#include <stddef.h>

static const struct {
	const char *name, *text;
} drops[] = {
	{ "none", "not dropped" },
#define DROP(suffix, name, text) { name, text },
#include "base/drop.def"
#undef DROP
}, counters[] = {
#define COUNTER(suffix, name, text) { name, text },
#include "base/counter.def"
#undef COUNTER
};

const char *
busy_cause_name(enum busy_cause cause)
{
	static const char *const names[] = {
#define BUSY(suffix, name, ...) name,
#include "base/busy.def"
	};

	return names[cause];
}

uint64_t
counters_refusals(const struct counters *const *all, uint32_t count, enum busy_cause cause)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < count; i++)
		sum += __atomic_load_n(&all[i]->refusals[cause], __ATOMIC_RELAXED);
	return sum;
}

const char *
drop_name(enum drop drop)
{
	return drops[drop].name;
}

const char *
drop_text(enum drop drop)
{
	return drops[drop].text;
}

const char *
counter_name(enum counter counter)
{
	return counters[counter].name;
}

const char *
counter_text(enum counter counter)
{
	return counters[counter].text;
}

uint64_t
counters_sum(const struct counters *const *all, uint32_t count, enum counter counter)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < count; i++)
		sum += counter_read(all[i], counter);
	return sum;
}

static uint64_t
sum_of_kinds(const struct counters *const *all, uint32_t count, const enum counter *kinds, size_t kind_count)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < kind_count; i++)
		sum += counters_sum(all, count, kinds[i]);
	return sum;
}

/* Each connection that was accepted ends in one of these. */
uint64_t
counters_open(const struct counters *const *all, uint32_t count)
{
	static const enum counter kinds[] = { COUNTER_TCP_CLOSED, COUNTER_TCP_RESETS_IN, COUNTER_TCP_TIMED_OUT,
		COUNTER_TCP_IDLE, COUNTER_TCP_ABORTED, COUNTER_TCP_NO_MEMORY, COUNTER_TCP_LIMIT };
	uint64_t ended = sum_of_kinds(all, count, kinds, sizeof kinds / sizeof *kinds); /* first, or there might be more of them than were accepted */
	uint64_t accepted = counters_sum(all, count, COUNTER_TCP_ACCEPTED);

	return accepted > ended ? accepted - ended : 0;
}

uint64_t
counters_rejected(const struct counters *const *all, uint32_t count)
{
	uint64_t sum = 0;

	for (uint32_t i = 0; i < count; i++)
		sum += drop_read(all[i], DROP_TCP_CONNECTIONS) + drop_read(all[i], DROP_TCP_SOURCE_LIMIT);
	return sum;
}
