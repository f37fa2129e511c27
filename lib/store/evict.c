/* evict.c - which items go: expired ones, flushed and fenced ones, then by S3-FIFO. */
#include "base/check.h"
#include "store/absences.h"
#include "store/departures.h"
#include "store/evicted.h"
#include "store/heat.h"
#include "store/hold.h"
#include "store/reap.h"
#include "store/staged.h"

enum {
	/*
	 * Items one eviction looks at. When all of so many were read lately, the least read
	 * goes all the same: no SET may walk a whole queue of hot items.
	 */
	LOOKS_MAX = 128,
	/*
	 * Keys that were loaded together form long runs of hot items, which would lose one item in LOOKS_MAX on every
	 * pass. So an eviction may look further, on a credit that each eviction raises by LOOKS_EARNED.
	 */
	LOOKS_ON_CREDIT_MAX = 4096,
	LOOKS_EARNED = 8,
	/*
	 * Stale entries one eviction drops. Most are told by a bit, in some nanoseconds each; the sweep keeps
	 * them below 1/16 of the positions.
	 */
	STALE_MAX = 32768,
	HEAVY_PART = 32, /* a value is heavy beyond this part of the arena's limit */
};

void
evict_gone(struct shard *shard, struct item *item, uint64_t position)
{
	if (__builtin_expect(shard->hold != NULL, 0))
		hold_is_broken(shard->hold); /* a paused step may refer to a flushed item */
	departures_note(shard, item, DEPARTURE_EXPIRED);
	if (item_is_head(item))
		trees_doom(shard, item);
	figure_add(&shard->expired_reclaimed, !item_is_page(item));
	shard_unlink(shard, position, item, keymap_digest_of(shard->map, item));
}

bool
evict_is_due(const struct shard *shard, const struct now *now, const struct item *item)
{
	return shard_gone(shard, item, now->wall_ms) && !departures_keep(shard, now, item) &&
	    !(shard->hold && hold_sees(shard->hold, item));
}

uint32_t
evict_expired(struct shard *shard, const struct now *now, uint32_t limit)
{
	uint32_t taken = 0;
	uint64_t position;

	while (limit-- > 0 && expiry_next(&shard->expiry, now->wall_ms, &position)) {
		struct item *item = staged_at(shard, position);

		if (!item || item_expiry_ms(item) == 0)
			continue;
		if (evict_is_due(shard, now, item)) {
			evict_gone(shard, item, position);
			taken++;
		} else {
			expiry_put(&shard->expiry, position, item_expiry_ms(item), now->wall_ms);
		}
	}
	return taken;
}

/* The live item of a queue entry, or NULL for a stale one. Updates the entry if its key has moved (growth.h). */
static struct item *
resolve(const struct shard *shard, struct s3fifo_entry *entry)
{
	struct item *item;

	if (__builtin_expect(entry->position < shard->growth.first, 0))
		entry->position = keymap_moved_to(shard->map, entry->position);
	item = taken_has(&shard->taken, entry->position) ? staged_at(shard, entry->position) : NULL;
	return item && item_queue(item) == entry->mark && shard_queues(shard, item) ? item : NULL;
}

static bool
is_staged(const struct shard *shard, uint64_t position)
{
	return shard->staging && staged_has(shard->staging, position);
}

static bool
is_held(const struct shard *shard, const struct item *item)
{
	return __builtin_expect(shard->hold != NULL, 0) && hold_needs(shard->hold, item);
}

static bool
spared(struct shard *shard, const struct s3fifo_entry *entry, struct item *item, uint64_t digest, bool must_stay)
{
	uint8_t freq = __atomic_load_n(&item->freq, __ATOMIC_RELAXED), count = freq & ITEM_FREQ_MASK;
	uint8_t queue = item_queue(item);

	if (must_stay)
		count = S3FIFO_FREQ_MAX; /* it may not go: its turn comes again */
	if (s3fifo_judge(&shard->queue, entry, digest, item_weight(item), &queue, &count))
		return false;
	if (shard->staging && (freq & ITEM_UNREPORTED) && (freq & ITEM_FREQ_MASK) >= HEAT_HOT_COUNT)
		taken_add(&shard->spared, entry->position);
	item_set_queue(item, queue);
	__atomic_store_n(&item->freq, (uint8_t)((freq & ~(ITEM_FREQ_MASK | ITEM_CLAIMED)) | count), __ATOMIC_RELAXED);
	return true;
}

uint64_t
shard_hidden_below(const struct shard *shard, uint8_t database, uint16_t slot)
{
	uint64_t floor = shard_flushed_below(shard), since = fence_below(shard->fence, database, slot);

	return floor > since ? floor : since;
}

bool
shard_has_lost(const struct shard *shard)
{
	/* Where all keys are protected, a refused write keeps the old value, and a replica refuses no copy. */
	const uint64_t refused = shard->eviction == EVICTION_NONE ? 0 :
	    figure_read(&shard->refused_memory) + figure_read(&shard->refused_retired);

	return figure_read(&shard->evictions) + refused + figure_read(&shard->evictions_inherited) > 0;
}

void
shard_inherit_evictions(struct shard *shard)
{
	figure_set(&shard->evictions_inherited, 1);
}

/* Whether an eviction that has looked at `looks` items may look at another. The credit is one look per position. */
static bool
may_look(struct shard *shard, uint32_t looks)
{
	if (looks < LOOKS_MAX)
		return true;
	if (looks >= LOOKS_ON_CREDIT_MAX || shard->looks_owed >= shard->queue.positions)
		return false;
	shard->looks_owed++;
	return true;
}

void
evict_item(struct shard *shard, struct item *item, uint64_t position, uint64_t digest)
{
	departures_note(shard, item, DEPARTURE_EVICTED);
	if (item_client_flags(item) != 0) /* a string may have taken the key of a queue */
		queues_note_eviction(&shard->queues, item_key(item), digest);
	if (item_is_head(item))
		trees_doom(shard, item);
	if (shard->staging)
		absences_note(shard, item, digest);
	shard_unlink(shard, position, item, digest);
	figure_add(&shard->evictions, 1);
	evicted_put(shard, item);
}

/* A load cannot evict protected pages, because a later record may PERSIST their key. Their heads wait for the sweep. */
static bool
keeps_heads(const struct shard *shard)
{
	return __builtin_expect(shard->is_loading, 0) && eviction_is_selective(shard->eviction) &&
	    shard->trees.queued_heads > 0;
}

/* Heads that are kept gather in the main queue, and their weight would never give the small one a turn. */
static bool
next_entry(struct shard *shard, struct s3fifo_entry *entry)
{
	return (keeps_heads(shard) && s3fifo_peek(&shard->queue, false, entry)) || s3fifo_next(&shard->queue, entry);
}

bool
evict_is_possible(const struct shard *shard)
{
	return shard->queue.items > (keeps_heads(shard) ? shard->trees.queued_heads : 0) || reap_can_evict(shard);
}

enum turn {
	TURN_USUAL,
	TURN_PASSES,    /* the item is judged by its reads, but is not the one to go if all are hot */
	TURN_STAYS,     /* whatever its reads */
	TURN_NOMINATED, /* it stays until its leader evicts it */
	TURN_WAITS,     /* it keeps its place at the front, and nothing is evicted */
};

/* `more` is UINT64_MAX if an item must go, whatever room the shard has. */
static enum turn __attribute__((noinline))
turn_of_head(struct shard *shard, const struct item *head, uint64_t more)
{
	const struct tree_name name = item_head(head).name;
	struct tree_record *record = nominees_cover(shard, &name) ? trees_find(&shard->trees, &name) : NULL;
	const bool is_cold = (item_heat(head) & HEAT_COUNT) == 0;

	if (keeps_heads(shard) || (record && record->is_leaving))
		return TURN_STAYS;
	if (more != UINT64_MAX && item_weight(head) > shard_arena_limit(shard) / HEAVY_PART &&
	    shard_lacks_briefly(shard, more))
		return is_cold ? TURN_WAITS : TURN_PASSES;
	if (!record)
		return TURN_USUAL;
	return !is_cold ? TURN_PASSES : nominees_add(shard, record) ? TURN_NOMINATED : TURN_WAITS;
}

uint32_t
evict(struct shard *shard, const struct now *now)
{
	return evict_for_bytes(shard, now, UINT64_MAX);
}

uint32_t
evict_for_bytes(struct shard *shard, const struct now *now, uint64_t more)
{
	struct s3fifo_entry entry;
	struct item *item, *last = NULL;
	uint64_t digest, last_digest = 0, last_position = 0;
	uint32_t looks = 0, stale = 0, last_reads = S3FIFO_FREQ_MAX;
	enum turn turn;

	if (evict_expired(shard, now, 4) > 0 || (shard->trees.pages > 0 && reap_evict(shard, false)))
		return 1;
	while (may_look(shard, looks) && stale < STALE_MAX && next_entry(shard, &entry)) {
		item = resolve(shard, &entry);
		if (!item) {
			s3fifo_drop(&shard->queue, entry.mark & S3FIFO_MARK_MAIN);
			stale++;
			continue;
		}
		looks++;
		if (shard_gone(shard, item, now->wall_ms) && !is_held(shard, item)) {
			s3fifo_drop(&shard->queue, entry.mark & S3FIFO_MARK_MAIN);
			evict_gone(shard, item, entry.position);
			return 1 + looks / LOOKS_MAX;
		}
		turn = is_staged(shard, entry.position) || is_held(shard, item) ? TURN_STAYS :
		    item_is_head(item) ? turn_of_head(shard, item, more) : TURN_USUAL;
		if (turn == TURN_WAITS)
			return 0;
		s3fifo_drop(&shard->queue, entry.mark & S3FIFO_MARK_MAIN);
		digest = keymap_digest_of(shard->map, item);
		const uint32_t reads = item_heat(item) & HEAT_COUNT;
		/* A reader may have changed the count since, and an item that the queue lets go must be evicted. */
		const bool stays = spared(shard, &entry, item, digest, turn >= TURN_STAYS);
		if ((turn == TURN_USUAL && reads <= last_reads) || !stays) {
			last = item;
			last_reads = reads;
			last_digest = digest;
			last_position = entry.position;
		}
		if (turn == TURN_NOMINATED)
			return 1 + (looks - 1) / LOOKS_MAX;
		if (!stays)
			break;
	}
	if (!last)
		return shard->queue.items == 0 && reap_evict(shard, true);
	evict_item(shard, last, last_position, last_digest);
	shard->looks_owed -= shard->looks_owed < LOOKS_EARNED ? shard->looks_owed : LOOKS_EARNED;
	return 1 + (looks - 1) / LOOKS_MAX;
}

/* An item that is older than the victim must have been read. The main queue is a circle, hence its limit. */
void
evict_pass_survivors(struct shard *shard, bool in_main, uint64_t version)
{
	struct s3fifo_entry entry;

	for (uint32_t looks = 0; (!in_main || looks < LOOKS_EARNED) && s3fifo_peek(&shard->queue, in_main, &entry);) {
		struct item *item = resolve(shard, &entry);

		if (item && item->version < version)
			item->freq |= in_main ? S3FIFO_FREQ_MAX : S3FIFO_PROMOTE_FREQ;
		if (item && (item->freq & ITEM_FREQ_MASK) == 0)
			return;
		s3fifo_drop(&shard->queue, in_main);
		CHECK(!item || spared(shard, &entry, item, 0, false));
		looks += item != NULL;
	}
}

void
evict_sweep_queue(struct shard *shard)
{
	struct s3fifo_entry entries[CHAIN_CHUNK_WORDS];
	const uint32_t count = s3fifo_sweep_take(&shard->queue, shard->sweep_main, entries);

	if (count == 0) {
		shard->sweep_main = !shard->sweep_main;
		shard->queue_rounds++;
	}
	for (uint32_t i = 0; i < count; i++)
		if (resolve(shard, &entries[i]))
			s3fifo_sweep_keep(&shard->queue, &entries[i]);
}

void
evict_swept(struct shard *shard, const struct now *now, uint32_t limit)
{
	bool forgotten = shard->expiry.missed > 0 || shard->slots.needs_sweep;

	if (shard->sweep_position == 0) {
		shard->sweep = (struct swept){ shard->floor, fence_raised(shard->fence) };
		if (shard->swept.floor == shard->sweep.floor && shard->swept.fence == shard->sweep.fence && !forgotten)
			return;
		shard->expiry.missed = 0;
		shard->slots.needs_sweep = false;
		shard_see_flush(shard);
	}
	for (; limit > 0 && shard->sweep_position < shard->entries; limit--) {
		uint64_t position = taken_next(&shard->taken, shard->sweep_position);
		struct item *item;

		shard->sweep_position = position < shard->entries ? position + 1 : position;
		item = position < shard->entries ? staged_at(shard, position) : NULL;
		if (!item)
			continue;
		if (evict_is_due(shard, now, item))
			evict_gone(shard, item, position);
		else if (item_expiry_ms(item) != 0)
			expiry_put(&shard->expiry, position, item_expiry_ms(item), now->wall_ms);
	}
	if (shard->sweep_position == shard->entries) {
		shard->sweep_position = 0;
		shard->swept = shard->sweep;
		if (evict_has_swept(shard))
			slots_swept(&shard->slots, shard->fence, shard->swept.fence);
	}
}

bool
evict_has_swept(const struct shard *shard)
{
	return shard->sweep_position == 0 && shard->expiry.missed == 0 && shard->swept.fence == fence_raised(shard->fence) &&
	    shard->swept.floor == shard_flushed_below(shard);
}

/* An expired item or an abandoned page may go instead of a live key. Those are no loss, and are not counted. */
bool
evict_for_table(struct shard *shard, const struct now *now)
{
	const uint64_t before = shard->evictions;
	const bool has_freed = evict(shard, now) > 0;

	figure_add(&shard->evictions_table_full, shard->evictions - before);
	return has_freed;
}
