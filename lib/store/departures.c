#include "store/departures.h"

#include "store/staged.h"

void
shard_report_departures(struct shard *shard, struct departures *departures)
{
	shard->departures = departures;
}

static bool
is_hidden(const struct shard *shard, const struct item *item)
{
	return shard_hides(shard, item, shard_flushed_below(shard));
}

void
departures_note(struct shard *shard, const struct item *item, enum departure_cause cause)
{
	if (shard->departures && !is_hidden(shard, item) && !item_is_page(item) &&
	    slot_set_has(&shard->departures->led, slot_of_key(item_key(item))))
		event_ring_put(&shard->departures->keys, 0, cause, item_key(item));
}

bool
departures_is_unreported(const struct shard *shard, const struct now *now, const struct item *item)
{
	return shard->departures && !is_hidden(shard, item) &&
	    now->wall_ms < item_expiry_ms(item) + DEPARTURE_WAIT_MS;
}

bool
departures_keep(const struct shard *shard, const struct now *now, const struct item *item)
{
	return departures_is_unreported(shard, now, item) &&
	    slot_set_has(&shard->departures->waiting, slot_of_key(item_key(item)));
}

const struct item *
shard_now_unreported(const struct shard *shard, const struct now *now, struct view key, uint64_t digest)
{
	uint64_t position;
	const struct item *item = staged_find(shard, digest, key, &position);

	if (item && shard_gone(shard, item, now->wall_ms) && !departures_is_unreported(shard, now, item))
		return NULL;
	return item;
}

void
shard_take_expired(struct shard *shard, const struct now *now, struct view key, uint64_t digest)
{
	uint64_t position;
	struct item *item = shard->departures ? staged_find(shard, digest, key, &position) : NULL;

	if (item && item_expired(item, now->wall_ms))
		evict_gone(shard, item, position);
}

struct item *
departures_before_restage(struct shard *shard, const struct now *now, struct view key, uint64_t digest)
{
	uint64_t position;
	struct item *item = staged_find(shard, digest, key, &position);

	if (!item || !item_expired(item, now->wall_ms) || !departures_is_unreported(shard, now, item))
		return NULL;
	if (!shard->write_set && !slot_set_has(&shard->departures->led, slot_of_key(key)))
		return item;
	evict_gone(shard, item, position);
	return NULL;
}
