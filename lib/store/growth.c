#include "store/growth.h"

#include "base/prefetch.h"
#include "store/hold.h"
#include "store/hugemem.h"
#include "store/staged.h"

enum {
	STEP_POSITIONS = 4 * KEYMAP_BUCKET_POSITIONS,
	STEP_BYTES = 64 << 10,
	RELEASE_POSITIONS = (2 << 20) / KEYMAP_BUCKET_BYTES * KEYMAP_BUCKET_POSITIONS, /* a huge page of buckets */
	INSERTIONS_PER_STEP = 4, /* a growth takes one step for about ten keys */
	HOLD_SECONDS = 5,
	BUCKET_COST = KEYMAP_BUCKET_BYTES + 8 + 3 + 8, /* with expiry, bitmaps and the ghost queue's increase */
	ITEM_COST = 23,          /* bytes of table, queues and bitmaps for each item of a full shard */
	CHEAP_PART = 16,         /* of the budget */
	ADVANCE_STEPS = 128,
	PRIME_GAP_MAX = 288,     /* keymap_buckets() rounds up by less */
};

static uint32_t
newest_buckets(const struct shard *shard)
{
	return (uint32_t)((shard->entries - shard->growth.first) / KEYMAP_BUCKET_POSITIONS);
}

static uint32_t
least_next(const struct shard *shard)
{
	return newest_buckets(shard) + newest_buckets(shard) / 4;
}

static uint32_t
most_next(const struct growth *growth)
{
	uint32_t most = growth->buckets_left < growth->buckets_max ? growth->buckets_left : growth->buckets_max;

	return most > PRIME_GAP_MAX ? most - PRIME_GAP_MAX : 0;
}

/* Fits everything that is indexed by position, or sized by the table, to the newest level. */
static void
fit_to_level(struct shard *shard)
{
	struct growth *growth = &shard->growth;
	uint32_t buckets = newest_buckets(shard), full = sizing_items(buckets, SIZING_LOAD_MAX_PERCENT);

	growth->due_at = least_next(shard) <= most_next(growth) ? full : 0;
	shard->items_limit = growth->due_at ? sizing_items(buckets, SIZING_LOAD_GROWING_PERCENT) : full;
	shard->taken.positions = shard->shown.positions = shard->spared.positions = shard->entries;
	shard->expiry.positions = shard->entries - growth->live_from;
	s3fifo_fit(&shard->queue, shard->entries - growth->first, full);
}

void
growth_init(struct shard *shard, const struct sizing *size)
{
	shard->growth.buckets_max = size->buckets_max;
	shard->growth.buckets_left = size->buckets_total - size->buckets;
	fit_to_level(shard);
}

/* Bytes per item in the expiry wheel. A key that moves has two records there until the growth ends. */
static uint64_t
expiry_cost(const struct shard *shard)
{
	uint64_t bytes = (uint64_t)shard->expiry.pool.used * CHAIN_CHUNK_BYTES / (shard->items + 1);

	return 2 * (bytes < sizeof(uint32_t) ? bytes : sizeof(uint32_t));
}

static uint64_t
buckets_for(uint64_t bytes, uint64_t item_cost, uint32_t load_percent)
{
	return bytes / item_cost * 100 / load_percent / KEYMAP_WAYS;
}

/* Then the old and the new level must fit beside all items. */
static bool
must_not_evict(const struct shard *shard)
{
	return shard->is_loading || shard->eviction != EVICTION_ALL;
}

/* Bytes for the items and the table of a full shard. A load counts more exactly, so that its table is not too large. */
static uint64_t
full_bytes(const struct shard *shard)
{
	uint64_t bytes = shard->budget_bytes - shard->budget_bytes / 32;
	uint64_t fixed = SLOTS_BYTES + (shard->staged ? staged_bytes(shard->staged) : 0);

	return must_not_evict(shard) && fixed < bytes ? bytes - fixed : bytes;
}

/* The size of the level before the last one. */
static uint64_t
buckets_before(const struct shard *shard, uint64_t last, uint64_t item_cost)
{
	uint64_t bytes = shard->eviction == EVICTION_ALL ? full_bytes(shard) - full_bytes(shard) / 16 :
	    protection_bytes_max(full_bytes(shard)), last_bytes = last * BUCKET_COST;
	uint64_t fitting = buckets_for(bytes > last_bytes ? bytes - last_bytes : 0, item_cost, SIZING_LOAD_MAX_PERCENT);

	return must_not_evict(shard) && fitting < last * 2 / 3 ? fitting : last * 2 / 3;
}

/* The keys that the table has, has reserved room for, and is asked about. */
static uint64_t
expected_keys(const struct shard *shard, uint64_t more)
{
	return shard->items + shard->reservations.total.keys + more;
}

/* Divides the size for a full budget by 3/2 as often as possible. */
static uint32_t
choose_buckets(const struct shard *shard, uint64_t needed, uint64_t mean_item_bytes)
{
	uint64_t item_cost = mean_item_bytes + ITEM_COST + expiry_cost(shard);
	const uint64_t filling = buckets_for(full_bytes(shard), item_cost, SIZING_LOAD_PERCENT);
	const uint64_t last = filling < KEYMAP_BUCKETS_MAX ? filling : KEYMAP_BUCKETS_MAX;
	const uint64_t most = most_next(&shard->growth);
	const uint64_t least = needed < least_next(shard) ? least_next(shard) : needed < most ? needed : most;
	uint64_t next = last;

	for (uint64_t smaller = buckets_before(shard, last, item_cost); smaller >= least; smaller = smaller * 2 / 3)
		next = smaller;
	if (next + last > shard->growth.buckets_left) /* there would be no positions left for the last level */
		next = last;
	next = next < least ? least : next > most ? most : next;
	return keymap_buckets(next * KEYMAP_WAYS);
}

/* A level that is being prepared keeps its size if that is enough. */
static uint32_t
next_buckets(const struct shard *shard, uint64_t more)
{
	const uint32_t begun = shard->growth.stage == GROWTH_PREPARE ? shard->growth.next_buckets : 0;
	uint32_t chosen;

	if (begun > 0 && expected_keys(shard, more) < sizing_items(begun, SIZING_LOAD_MAX_PERCENT))
		return begun;
	chosen = choose_buckets(shard, buckets_for(expected_keys(shard, more), 1, SIZING_LOAD_PERCENT),
	    shard->items > 0 ? shard->item_bytes / shard->items : 0);
	return chosen > begun ? chosen : begun;
}

static void
begin_level(struct shard *shard)
{
	CHECK(shard->growth.stage <= GROWTH_PREPARE);
	shard->growth.next_buckets = next_buckets(shard, 0);
	shard->growth.stage = GROWTH_PREPARE;
}

uint64_t
growth_cost(const struct shard *shard, uint64_t more)
{
	if (shard->growth.due_at == 0 || expected_keys(shard, more) <= shard->items_limit)
		return 0;
	return (uint64_t)next_buckets(shard, more) * BUCKET_COST - shard->growth.charged_bytes;
}

bool
growth_is_cheap(const struct shard *shard)
{
	return shard->growth.due_at != 0 && growth_cost(shard, 1) <= shard->budget_bytes / CHEAP_PART &&
	    !growth_is_blocked(shard);
}

static void
open_level(struct shard *shard)
{
	struct growth *growth = &shard->growth;

	keymap_add_level(shard->map, growth->next_buckets);
	figure_add(&shard->map_bytes, (uint64_t)growth->next_buckets * KEYMAP_BUCKET_BYTES);
	growth->buckets_left -= growth->next_buckets;
	growth->charged_bytes = 0;
	growth->cursor = growth->first;
	growth->first = shard->entries;
	growth->stage = GROWTH_MOVE;
	shard->entries += (uint64_t)growth->next_buckets * KEYMAP_BUCKET_POSITIONS;
	fit_to_level(shard);
}

uint64_t
growth_charge(const struct shard *shard)
{
	const uint64_t loan = shard->is_loading ? shard->budget_bytes / 8 : 0;

	return shard->growth.charged_bytes > loan ? shard->growth.charged_bytes - loan : 0;
}

bool
growth_is_blocked(const struct shard *shard)
{
	const struct growth *growth = &shard->growth;

	return shard->eviction != EVICTION_ALL && growth->stage == GROWTH_PREPARE && !shard->is_loading &&
	    !protection_lets_grow(shard, (int64_t)growth->next_buckets * BUCKET_COST - (int64_t)growth->charged_bytes);
}

/* Returns false if the step must wait for evictions. It takes at most a quarter of the shard's reserve. */
static bool
prepare_level(struct shard *shard, bool is_forced)
{
	struct growth *growth = &shard->growth;
	uint64_t table_bytes = (uint64_t)growth->next_buckets * KEYMAP_BUCKET_BYTES, from = growth->charged_bytes;
	uint64_t limit = shard_arena_limit(shard), step = limit / 128 < STEP_BYTES ? limit / 128 : STEP_BYTES;

	if (is_forced)
		step = STEP_BYTES;
	else if (step == 0 || arena_active(shard->arena) + step > limit - limit / 64 || growth_is_blocked(shard))
		return false;
	if (from < table_bytes)
		keymap_touch_next(shard->map, from, from + step < table_bytes ? from + step : table_bytes);
	growth->charged_bytes += step;
	if (growth->charged_bytes >= (uint64_t)growth->next_buckets * BUCKET_COST)
		open_level(shard);
	shard_count_tables(shard);
	return true;
}

static void
move_bit(struct taken *bits, uint64_t from, uint64_t to)
{
	if (!taken_has(bits, from))
		return;
	taken_remove(bits, from);
	taken_add(bits, to);
}

static void
move_key(struct shard *shard, const struct now *now, uint64_t from, const struct item *item)
{
	uint64_t digest =
	    item == &keymap_nothing ? staged_digest_at(shard->staging, from) : keymap_digest_of(shard->map, item);
	uint64_t to = keymap_move(shard->map, from, digest);

	move_bit(&shard->taken, from, to);
	move_bit(&shard->shown, from, to);
	if (shard->staged)
		move_bit(&shard->spared, from, to);
	if (shard->staging) {
		staged_move(shard->staging, from, to);
		item = staged_at(shard, to);
	}
	if (item && item_expiry_ms(item) != 0)
		expiry_put(&shard->expiry, to, item_expiry_ms(item), now->wall_ms);
}

static void
move_keys(struct shard *shard, const struct now *now)
{
	struct growth *growth = &shard->growth;
	uint64_t left = growth->first - growth->cursor, count = left < STEP_POSITIONS ? left : STEP_POSITIONS;
	const struct item *items[STEP_POSITIONS];

	for (uint32_t i = 0; i < count; i++) {
		items[i] = keymap_at(shard->map, growth->cursor + i);
		if (items[i]) {
			prefetch_read(item_memory(items[i]));
			prefetch_read(items[i]->bytes + ITEM_HEADER_LEN);
		}
	}
	for (uint32_t i = 0; i < count; i++)
		if (items[i])
			move_key(shard, now, growth->cursor + i, items[i]);
	growth->cursor += count;
	if (count < left)
		return;
	keymap_end_moves(shard->map);
	chain_sweep_restart(&shard->queue.pool, &shard->queue.small);
	chain_sweep_restart(&shard->queue.pool, &shard->queue.main);
	shard->sweep_main = false; /* items pass from the small queue to the main one, so that comes last */
	growth->cursor = shard->queue_rounds;
	growth->stage = GROWTH_QUEUES;
}

static void
sweep_queues(struct shard *shard)
{
	evict_sweep_queue(shard);
	if (shard->queue_rounds - (uint32_t)shard->growth.cursor < 2)
		return;
	shard->growth.cursor = 0;
	shard->growth.stage = GROWTH_EXPIRY;
}

static void
sweep_expiry(struct shard *shard)
{
	struct growth *growth = &shard->growth;

	if (expiry_drop_below(&shard->expiry, growth->first, &growth->cursor))
		return;
	growth->cursor = growth->live_from;
	growth->stage = GROWTH_RELEASE;
}

static void
release_bits(struct taken *bits, uint64_t from, uint64_t to)
{
	hugemem_release(taken_word(bits, from), (to / 64 - from / 64) * sizeof(uint64_t));
}

/* Each step overlaps the one before, so that a page on the border between them is released too. */
static void
release_level(struct shard *shard)
{
	struct growth *growth = &shard->growth;
	uint64_t from = growth->cursor > RELEASE_POSITIONS ? growth->cursor - RELEASE_POSITIONS : 0;
	uint64_t left = growth->first - growth->cursor;
	uint64_t to = growth->cursor + (left < RELEASE_POSITIONS ? left : RELEASE_POSITIONS);
	uint64_t old_buckets = (growth->first - growth->live_from) / KEYMAP_BUCKET_POSITIONS;

	keymap_release(shard->map, from, to);
	hugemem_release(shard->expiry.waits + from, to - from);
	release_bits(&shard->taken, from, to);
	release_bits(&shard->shown, from, to);
	growth->cursor = to;
	if (to < growth->first)
		return;
	figure_set(&shard->map_bytes, shard->map_bytes - old_buckets * KEYMAP_BUCKET_BYTES);
	growth->live_from = growth->first;
	shard->expiry.positions = shard->entries - growth->first;
	growth->stage = GROWTH_IDLE;
	shard_count_tables(shard);
}

/* Whether the newest level is nearly full. Keys then move even while a walk holds their positions. */
static bool
is_urgent(const struct shard *shard)
{
	uint32_t due_at = shard->growth.due_at;

	return due_at != 0 && keymap_used(shard->map) >= due_at - due_at / 8;
}

/* Returns false if nothing can be done now. */
static bool
take_step(struct shard *shard, const struct now *now)
{
	switch (shard->growth.stage) {
	case GROWTH_PREPARE:
		return prepare_level(shard, false);
	case GROWTH_MOVE:
		if (now->mono_ns < shard->growth.held_until_ns && !is_urgent(shard))
			return false;
		move_keys(shard, now);
		return true;
	case GROWTH_QUEUES:
		sweep_queues(shard);
		return true;
	case GROWTH_EXPIRY:
		sweep_expiry(shard);
		return true;
	case GROWTH_RELEASE:
		release_level(shard);
		return true;
	default:
		return false;
	}
}

void
growth_on_insert(struct shard *shard, const struct now *now)
{
	struct growth *growth = &shard->growth;

	if (growth->stage == GROWTH_IDLE) {
		if (keymap_used(shard->map) < growth->due_at)
			return;
		begin_level(shard);
	}
	while (shard->is_loading && take_step(shard, now))
		;
	if (is_urgent(shard) || ++growth->insertions % INSERTIONS_PER_STEP == 0)
		take_step(shard, now);
}

/* The items have fitted beside a table of `buckets_max`, and may not fit beside a larger one. */
void
growth_skip_to(struct shard *shard, const struct now *now, uint64_t keys, uint64_t mean_item_bytes,
    uint64_t buckets_max)
{
	struct growth *growth = &shard->growth;
	uint32_t buckets;

	CHECK(shard->is_loading);
	if (growth->stage != GROWTH_IDLE || growth->due_at == 0 || keys <= growth->due_at || keys > UINT32_MAX ||
	    buckets_max < least_next(shard))
		return;
	buckets = choose_buckets(shard, buckets_for(keys, 1, SIZING_LOAD_MAX_PERCENT) + 1, mean_item_bytes);
	growth->next_buckets = buckets <= buckets_max ? buckets : keymap_buckets((buckets_max - 1) * KEYMAP_WAYS);
	growth->stage = GROWTH_PREPARE;
	while (take_step(shard, now))
		;
}

void
growth_force(struct shard *shard, const struct now *now)
{
	struct growth *growth = &shard->growth;

	while (growth->due_at != 0 && shard->items >= shard->items_limit) {
		if (growth->stage == GROWTH_IDLE)
			begin_level(shard);
		growth->held_until_ns = 0;
		CHECK(growth->stage == GROWTH_PREPARE ? prepare_level(shard, true) : take_step(shard, now));
	}
}

bool
growth_advance(struct shard *shard, const struct now *now)
{
	uint32_t steps = 0;

	for (; steps < ADVANCE_STEPS && growth_cost(shard, 0) > 0; steps++) {
		if (shard->growth.stage <= GROWTH_PREPARE) {
			begin_level(shard);
			steps += ADVANCE_STEPS / 16; /* touching pages takes longer than any other step */
		} else if (shard->hold && shard->hold->has_listed) {
			return false;
		}
		shard->growth.held_until_ns = 0;
		if (!take_step(shard, now))
			return false;
	}
	return steps > 0;
}

bool
growth_tick(struct shard *shard, const struct now *now, uint32_t steps)
{
	for (uint32_t done = 0; done <= steps / 8; done++)
		if (!take_step(shard, now))
			return false;
	return true;
}

void
shard_hold_positions(struct shard *shard, const struct now *now)
{
	shard->growth.held_until_ns = now->mono_ns + HOLD_SECONDS * NS_PER_SEC;
}

uint64_t
shard_moved_below(const struct shard *shard)
{
	return shard->growth.stage == GROWTH_MOVE ? shard->growth.cursor : shard->growth.first;
}

uint64_t
shard_random_position(const struct shard *shard, uint64_t random)
{
	uint64_t from = shard_moved_below(shard);

	return from + random % (shard->entries - from);
}
