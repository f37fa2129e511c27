/* walk.c - what the owner of a shard does to many items at once, a bounded part at a time. */
#include "store/shard.h"

#include "base/check.h"
#include "store/departures.h"
#include "store/staged.h"
#include "store/write_set.h"

uint64_t
shard_positions(const struct shard *shard)
{
	return shard->entries + (shard->write_set ? write_set_count(shard->write_set) : 0);
}

uint64_t
shard_walk_from(const struct shard *shard, uint64_t position)
{
	return shard->write_set && position >= shard->entries ? position : taken_next(&shard->shown, position);
}

enum { PREFETCH_STEPS = 16 };

static ON_WORKER void
prefetch_from(const struct shard *shard, const struct taken *taken, uint64_t position)
{
	uint64_t positions[PREFETCH_STEPS];
	uint32_t n = 0;

	do
		positions[n++] = position;
	while (n < PREFETCH_STEPS && (position = taken_next(taken, position + 1)) < shard->entries);
	keymap_prefetch(shard->map, positions, n);
}

/* The next item of a walk, and its position; *position moves behind it. NULL: steps are used up, or the walk is at its end. */
static ON_WORKER struct item *
next_item(const struct shard *shard, const struct taken *taken, uint64_t *position, uint32_t *steps)
{
	while (*steps > 0 && (*position = taken_next(taken, *position)) < shard->entries) {
		struct item *item;

		if (*steps % PREFETCH_STEPS == 0)
			prefetch_from(shard, taken, *position);
		item = staged_at(shard, (*position)++);
		--*steps;
		if (item)
			return item;
	}
	return NULL;
}

static ON_WORKER const struct item *
walk_with_write_set(struct shard *shard, const struct now *now, uint64_t *position, uint32_t *steps)
{
	while (*steps > 0 && *position < shard_positions(shard)) {
		struct item *item;

		if (*position < shard->entries) {
			item = next_item(shard, &shard->shown, position, steps);
			item = item ? write_set_newest(shard->write_set, item) : NULL;
		} else {
			item = write_set_added(shard->write_set, (uint32_t)((*position)++ - shard->entries));
			--*steps;
		}
		if (item && !shard_gone(shard, item, now->wall_ms))
			return item;
	}
	return NULL;
}

const struct item *
shard_walk(struct shard *shard, const struct now *now, uint64_t *position, uint32_t *steps)
{
	struct item *item;

	shard_see_flush(shard);
	if (shard->write_set)
		return walk_with_write_set(shard, now, position, steps);
	while ((item = next_item(shard, &shard->shown, position, steps)))
		if (!shard_gone(shard, item, now->wall_ms))
			return item;
	return NULL;
}

const struct item *
shard_walk_unreported(struct shard *shard, const struct now *now, uint64_t *position, uint32_t *steps)
{
	struct item *item;

	CHECK(!shard->write_set);
	shard_see_flush(shard);
	while ((item = next_item(shard, &shard->shown, position, steps)))
		if (!shard_gone(shard, item, now->wall_ms) || departures_is_unreported(shard, now, item))
			return item;
	return NULL;
}

uint32_t
shard_evict(struct shard *shard, const struct now *now, uint32_t count)
{
	uint32_t done = 0;

	CHECK(count <= SHARD_EVICT_MAX);
	while (done < count && evict(shard, now))
		done++;
	return done;
}

uint32_t
shard_clear(struct shard *shard, const struct slot_set *slots, uint64_t *position, uint32_t *steps)
{
	uint32_t removed = 0;
	struct item *item;

	while ((item = next_item(shard, &shard->taken, position, steps))) {
		if (!slot_set_has(slots, slot_of_key(item_key(item))))
			continue;
		shard_unlink(shard, *position - 1, item, keymap_digest_of(shard->map, item));
		removed++;
	}
	return removed;
}

/* Positions that are passed over by what the wheel knows of them cost so much less than a look at an item. */
enum { GLANCES_PER_STEP = 64 };

/* Moves on to an item that may have to go by `wall_ms`; each position on the way is a glance. */
static ON_WORKER void
pass_over(const struct shard *shard, uint64_t wall_ms, uint64_t *position, uint32_t *steps)
{
	for (uint64_t glances = (uint64_t)*steps * GLANCES_PER_STEP; glances > 0; glances--) {
		*position = taken_next(&shard->taken, *position);
		if (*position == shard->entries || expiry_may_be_over(&shard->expiry, *position, wall_ms)) {
			*steps = (uint32_t)((glances + GLANCES_PER_STEP - 1) / GLANCES_PER_STEP);
			return;
		}
		++*position;
	}
	*steps = 0;
}

uint32_t
shard_expire(struct shard *shard, const struct now *now, uint64_t *position, uint32_t *steps)
{
	bool swept = evict_has_swept(shard);
	uint32_t taken = 0;
	struct item *item;

	for (;;) {
		if (swept)
			pass_over(shard, now->wall_ms, position, steps);
		item = next_item(shard, &shard->taken, position, steps);
		if (!item)
			return taken;
		if (!evict_is_due(shard, now, item))
			continue;
		evict_gone(shard, item, *position - 1);
		taken++;
	}
}

const struct item *
shard_walk_expiring(struct shard *shard, const struct now *now, uint64_t within_ms, uint64_t *position, uint32_t *steps)
{
	const uint64_t until_ms = now->wall_ms + (within_ms < UINT32_MAX ? within_ms : UINT32_MAX);
	const struct item *item;

	do {
		if (evict_has_swept(shard))
			pass_over(shard, until_ms, position, steps);
		item = shard_walk_unreported(shard, now, position, steps);
	} while (item && (item_expiry_ms(item) == 0 || item_expiry_ms(item) > until_ms));
	return item;
}
