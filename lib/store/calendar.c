#include "store/calendar.h"

#include <stdlib.h>

#include "store/shard.h"

enum { SIZE_MIN = 64 };

const struct calendar *
shard_calendar(const struct shard *shard)
{
	return &shard->trees.calendar;
}

/* A replica cannot refuse a head, so there is no way to go on without this memory. */
static void
resize(struct trees *trees, uint32_t size)
{
	struct calendar *calendar = &trees->calendar;

	calendar->entries = realloc(calendar->entries, size * sizeof *calendar->entries);
	CHECK(calendar->entries);
	trees->bytes += ((uint64_t)size - calendar->size) * sizeof *calendar->entries;
	calendar->size = size;
}

static void
put_entry(struct calendar *calendar, uint32_t place, struct calendar_entry entry)
{
	calendar->entries[place] = entry;
	entry.record->calendar_place = place;
}

/* Puts an entry into a vacant place, or above or below it. */
static void
sift(struct calendar *calendar, uint32_t place, struct calendar_entry entry)
{
	const struct calendar_entry *entries = calendar->entries;

	for (; place > 1 && entry.date_ms < entries[place / 2].date_ms; place /= 2)
		put_entry(calendar, place, entries[place / 2]);
	for (uint32_t child; (child = 2 * place) <= calendar->count; place = child) {
		child += child < calendar->count && entries[child + 1].date_ms < entries[child].date_ms;
		if (entries[child].date_ms >= entry.date_ms)
			break;
		put_entry(calendar, place, entries[child]);
	}
	put_entry(calendar, place, entry);
}

void
calendar_set(struct shard *shard, struct tree_record *record, uint64_t date_ms)
{
	struct calendar *calendar = &shard->trees.calendar;
	const uint32_t place = record->calendar_place;

	if (date_ms != 0) {
		if (place == 0 && calendar->count + 1 >= calendar->size)
			resize(&shard->trees, calendar->size > 0 ? 2 * calendar->size : SIZE_MIN);
		sift(calendar, place != 0 ? place : ++calendar->count, (struct calendar_entry){ date_ms, record });
	} else if (place != 0) {
		const struct calendar_entry last = calendar->entries[calendar->count--];

		record->calendar_place = 0;
		if (place <= calendar->count)
			sift(calendar, place, last);
		if (calendar->size > SIZE_MIN && calendar->count < calendar->size / 4)
			resize(&shard->trees, calendar->size / 2);
	}
	calendar->first_ms = calendar->count > 0 ? calendar->entries[1].date_ms : UINT64_MAX;
}

static struct tree_record *
first_record(const struct shard *shard)
{
	CHECK(shard->trees.calendar.count > 0);
	return shard->trees.calendar.entries[1].record;
}

struct view
calendar_first_key(const struct shard *shard)
{
	return view_of(first_record(shard)->key, first_record(shard)->key_len);
}

void
calendar_park_first(struct shard *shard)
{
	struct tree_record *record = first_record(shard);

	calendar_set(shard, record, 0);
	tree_link_move(&record->duty, &shard->trees.parked);
}

void
calendar_note_damage(struct shard *shard, struct view key)
{
	struct calendar *calendar = &shard->trees.calendar;
	const struct view name = key_name(key);
	const uint32_t len = name.len < CALENDAR_NAME_MAX ? name.len : CALENDAR_NAME_MAX;

	if (__atomic_load_n(&calendar->damaged_len, __ATOMIC_ACQUIRE) != 0)
		return;
	memcpy(calendar->damaged_name, name.data, len);
	calendar->damaged_database = key_database(key);
	__atomic_store_n(&calendar->damaged_len, len, __ATOMIC_RELEASE);
}

uint32_t
calendar_take_damage(struct shard *shard, uint8_t name[CALENDAR_NAME_MAX], uint8_t *database)
{
	struct calendar *calendar = &shard->trees.calendar;
	const uint32_t len = __atomic_load_n(&calendar->damaged_len, __ATOMIC_ACQUIRE);

	if (len == 0)
		return 0;
	memcpy(name, calendar->damaged_name, len);
	*database = calendar->damaged_database;
	__atomic_store_n(&calendar->damaged_len, 0, __ATOMIC_RELEASE);
	return len;
}
