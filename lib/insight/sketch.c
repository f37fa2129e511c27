#include "insight/sketch.h"

#include "base/check.h"

/* SKETCH_WAYS if the name has no entry. */
static uint32_t
find_way(const struct sketch_set *set, uint64_t hash)
{
	uint32_t way = 0;

	while (way < SKETCH_WAYS && (set->hashes[way] != hash || set->scores[way] == 0))
		way++;
	return way;
}

static uint32_t
lightest_way(const struct sketch_set *set)
{
	uint32_t lightest = 0;

	for (uint32_t way = 1; way < SKETCH_WAYS; way++)
		lightest = set->scores[way] < set->scores[lightest] ? way : lightest;
	return lightest;
}

void
sketch_add(struct sketch *sketch, const struct sketch_sample *sample, uint64_t score)
{
	struct sketch_set *set = &sketch->sets[sample->hash % SKETCH_SETS];
	struct sketch_entry *entries = sketch->entries[sample->hash % SKETCH_SETS], *entry;
	uint32_t way = find_way(set, sample->hash);

	CHECK(sample->name.len > 0);
	if (score == 0 && way == SKETCH_WAYS)
		return;
	if (way == SKETCH_WAYS) {
		way = lightest_way(set);
		set->hashes[way] = entries[way].hash = sample->hash;
		entries[way].traffic = (struct traffic){ 0, 0 };
		entries[way].largest = 0;
	}
	entry = &entries[way];
	set->scores[way] += score;
	traffic_add(&entry->traffic, sample->traffic);
	entry->largest = sample->size > entry->largest ? sample->size : entry->largest;
	/* A connection keeps its hash when it gets another name. */
	entry->name_len = sample->name.len;
	memcpy(entry->name, sample->name.data, sketch_name(entry).len);
}

struct traffic
sketch_find(const struct sketch *sketch, uint64_t hash)
{
	const uint32_t way = find_way(&sketch->sets[hash % SKETCH_SETS], hash);

	return way < SKETCH_WAYS ? sketch->entries[hash % SKETCH_SETS][way].traffic : (struct traffic){ 0, 0 };
}

void
sketch_decay(struct sketch *sketch, uint32_t halvings)
{
	CHECK(halvings < 64);
	for (uint32_t set = 0; set < SKETCH_SETS; set++) {
		for (uint32_t way = 0; way < SKETCH_WAYS; way++) {
			if (sketch->sets[set].scores[way] == 0) /* its page may never have been mapped */
				continue;
			sketch->sets[set].scores[way] >>= halvings;
			sketch->entries[set][way].traffic.requests >>= halvings;
			sketch->entries[set][way].traffic.bytes >>= halvings;
		}
	}
}
