/*
 * calendar.h - a shard's whole hashes with fields that expire, by their first dates (base/tree_format.h).
 *
 * Purpose: the slot's leader purges such fields on time (serve/redis/pages/purge.h). Every owner keeps a calendar, so
 *   that a new leader goes on at once. A hash that cannot be purged now is parked, and returns with reap_recall().
 * How: a binary heap of the hashes' records (trees.h).
 * Threads: the shard's owner. Memory: malloc, counted in the shard's tables; 16 to 64 bytes for each such hash.
 */
#ifndef STORE_CALENDAR_H
#define STORE_CALENDAR_H

#include "store/store.h"

enum { CALENDAR_NAME_MAX = 128 };

struct tree_record;

struct calendar {
	uint64_t first_ms; /* UINT64_MAX: it is empty */
	struct calendar_entry {
		uint64_t date_ms;
		struct tree_record *record;
	} *entries; /* from 1 on */
	uint32_t count, size;
	uint32_t damaged_len; /* atomic; 0: the owner may write the next two */
	uint8_t damaged_name[CALENDAR_NAME_MAX], damaged_database;
};

const struct calendar *shard_calendar(const struct shard *shard);
/* The key of the first hash, of a calendar that is not empty. The view lasts until the shard changes. */
struct view calendar_first_key(const struct shard *shard) ON_WORKER;
void calendar_park_first(struct shard *shard) ON_WORKER;
/* The hash at this key cannot be purged, because its head or a page is malformed. */
void calendar_note_damage(struct shard *shard, struct view key) ON_WORKER;
/* One other thread. Takes the beginning of such a key's name, and returns its length; 0: none was noted. */
uint32_t calendar_take_damage(struct shard *shard, uint8_t name[CALENDAR_NAME_MAX], uint8_t *database);

/* For trees.c. Enters a record, moves it, or with date 0 takes it out. */
void calendar_set(struct shard *shard, struct tree_record *record, uint64_t date_ms);

#endif
