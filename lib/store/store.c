/* store.c - all shards of a node, and what readers do. */
#include "store/store.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/prefetch.h"
#include "store/deadline.h"
#include "store/fence.h"
#include "store/flush.h"
#include "store/shard.h"
#include "store/staged.h"

struct store {
	uint8_t secret[16];
	uint32_t shard_count, writer_count;
	struct flush flush;
	struct fence *fence;
	struct deadlines *deadlines;
	struct group_progress progress;
	struct shard shards[];
};

struct store *
store_create(const struct store_config *config, struct error *error)
{
	size_t size = sizeof(struct store) + config->shard_count * sizeof(struct shard);
	const struct store_config empty = sizing_empty_shard(config);
	struct store *store;

	CHECK(config->shard_count >= 1 && config->shard_count <= WORKER_MAX);
	store = aligned_alloc(64, (size + 63) & ~(size_t)63);
	if (!store) {
		error_set(error, STATUS_NO_MEMORY, "store: no memory for %u shards", config->shard_count);
		return NULL;
	}
	memset(store, 0, size);
	store->shard_count = config->shard_count;
	store->writer_count = sizing_writers(config);
	memcpy(store->secret, config->secret, sizeof store->secret);
	store->fence = calloc(1, sizeof *store->fence);
	store->deadlines = deadlines_create();
	error_set(error, STATUS_NO_MEMORY, "store: no memory for the fences and deadlines of slots");
	for (uint32_t i = 0; i < config->shard_count; i++) {
		const struct store_config *own = i < store->writer_count ? config : &empty;

		if (config->before_shard)
			config->before_shard(config->context, i);
		store->shards[i].has_slots = own == config;
		if (!store->fence || !store->deadlines ||
		    shard_init(&store->shards[i], own, &store->flush, store->fence, error) != STATUS_OK) {
			store_destroy(store);
			return NULL;
		}
	}
	return store;
}

void
store_destroy(struct store *store)
{
	for (uint32_t i = store->shard_count; i-- > 0;)
		shard_deinit(&store->shards[i]);
	free(store->deadlines);
	free(store->fence);
	free(store);
}

struct shard *
store_shard(struct store *store, uint32_t index)
{
	CHECK(index < store->shard_count);
	return &store->shards[index];
}

uint32_t
store_shard_count(const struct store *store)
{
	return store->shard_count;
}

uint32_t
store_writer_count(const struct store *store)
{
	return store->writer_count;
}

uint32_t
store_first_slot(const struct store *store, uint32_t shard)
{
	return shard < store->writer_count ? shard : SLOT_COUNT;
}

void
store_watch(struct store *store, bool on)
{
	for (uint32_t i = 0; i < store->shard_count; i++)
		__atomic_fetch_add(&store->shards[i].watched, on ? 1 : UINT32_MAX, __ATOMIC_RELAXED);
}

const struct event_ring *
store_events(const struct store *store, uint32_t shard)
{
	return store->shards[shard].events;
}

uint64_t
store_flush_stamp(const struct store *store)
{
	return shard_flushed_below(&store->shards[0]) +
	    __atomic_load_n(&store->fence->flushes, __ATOMIC_ACQUIRE);
}

uint64_t
store_move_stamp(const struct store *store)
{
	return __atomic_load_n(&store->fence->moves, __ATOMIC_ACQUIRE);
}

uint64_t
store_committed(const struct store *store, uint32_t shard)
{
	const struct staged *staged = store->shards[shard].staged;

	return staged ? __atomic_load_n(&staged->committed, __ATOMIC_ACQUIRE) : 0;
}

uint64_t
store_evictions(const struct store *store, uint32_t shard)
{
	return figure_read(&store->shards[shard].evictions);
}

uint64_t
store_turnover(const struct store *store, uint32_t shard)
{
	return store_evictions(store, shard) + figure_read(&store->shards[shard].deletes_applied);
}

struct group_progress *
store_progress(struct store *store)
{
	return &store->progress;
}

bool
store_is_installing(const struct store *store)
{
	for (uint32_t i = 0; i < store->writer_count; i++)
		if (shard_is_installing(&store->shards[i]))
			return true;
	return false;
}

uint64_t
store_submitted(const struct store *store, uint32_t shard)
{
	const struct staged *staged = store->shards[shard].staged;

	return staged ? staged_submitted(staged) : 0;
}

void
store_change(const struct store *store, uint32_t shard, uint64_t number, struct store_change *change)
{
	staged_read_change(store->shards[shard].staged, number, change);
}

uint64_t
store_digest(const struct store *store, struct view key)
{
	return keymap_digest(store->secret, key);
}

void
store_digest_four(const struct store *store, const struct view keys[4], uint64_t digests[4])
{
	keymap_digest_four(store->secret, keys, digests);
}

/* The lookups of one shard, as indexes into the caller's arrays. */
struct group {
	uint32_t count;
	uint8_t index[LOOKUP_BATCH_MAX];
	const uint64_t *digests[LOOKUP_BATCH_MAX];
	struct item *items[LOOKUP_BATCH_MAX];
};

/* Header and key of a short key's item lie on one line or on two, by chance. A miss has no item. */
static inline void
prefetch_item(const struct item *item, uint32_t key_len)
{
	prefetch_read(item_memory(item));
	prefetch_read((const void *)((uintptr_t)item + ITEM_HEADER_LEN + key_len));
}

static void
check_items(const struct shard *shard, const struct now *now, const struct lookup *lookups,
    const struct group *group, const struct item **items, uint64_t *expired)
{
	uint64_t flushed_below = shard_flushed_below(shard);

	for (uint32_t i = 0; i < group->count; i++) {
		uint32_t at = group->index[i];
		const struct item *item = group->items[i];
		uint64_t position;

		items[at] = NULL;
		if (lookups[at].is_hint)
			continue;
		if (item && __builtin_expect(!item_has_key(item, lookups[at].key), 0))
			item = keymap_find(shard->map, lookups[at].digest, lookups[at].key, &position);
		if (!item)
			continue;
		if (item_expired(item, now->wall_ms))
			*expired |= 1ull << at;
		else if (!shard_hides(shard, item, flushed_below))
			items[at] = item;
	}
}

static void
find_group(const struct shard *shard, const struct now *now, const struct lookup *lookups,
    struct group *group, const struct item **items, uint64_t *expired)
{
	/* In two halves, the second's lookups under the first's misses, it measured slower. */
	keymap_guess(shard->map, group->digests, group->count, group->items);
	for (uint32_t i = 0; i < group->count; i++)
		prefetch_item(group->items[i], lookups[group->index[i]].key.len);
	check_items(shard, now, lookups, group, items, expired);
}

/* Moves the waiting lookups of the first one's shard into a group. */
static uint32_t
gather(const struct lookup *lookups, uint64_t *waiting, struct group *group)
{
	uint32_t shard = lookups[__builtin_ctzll(*waiting)].shard;

	group->count = 0;
	for (uint64_t left = *waiting; left != 0; left &= left - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(left);

		if (lookups[i].shard != shard)
			continue;
		group->index[group->count] = (uint8_t)i;
		group->digests[group->count++] = &lookups[i].digest;
		*waiting &= ~(1ull << i);
	}
	return shard;
}

uint32_t
store_find(const struct store *store, const struct now *now, const struct lookup *lookups, uint32_t n,
    const struct item **items, uint64_t *expired)
{
	uint64_t waiting = (1ull << n) - 1;
	uint32_t overlapped = 0;
	struct group group;

	CHECK(n <= LOOKUP_BATCH_MAX);
	*expired = 0;
	while (waiting != 0) {
		uint32_t shard = gather(lookups, &waiting, &group);
		uint64_t begun;

		CHECK(shard < store->shard_count);
		begun = sequence_read_begin(&store->shards[shard].steps);
		find_group(&store->shards[shard], now, lookups, &group, items, expired);
		if (__builtin_expect(sequence_read_overlaps(&store->shards[shard].steps, begun), 0))
			overlapped |= 1u << shard;
	}
	return overlapped;
}

void
item_read(const struct item *item)
{
	uint8_t *freq = (uint8_t *)(uintptr_t)&item->freq;
	uint8_t now = __atomic_load_n(freq, __ATOMIC_RELAXED), count = now & ITEM_FREQ_MASK;

	if ((now & ~ITEM_READ_PERIOD) < (ITEM_UNREPORTED | ITEM_FETCHED | S3FIFO_FREQ_MAX))
		__atomic_store_n(freq, (now | ITEM_UNREPORTED | ITEM_FETCHED) + (count < S3FIFO_FREQ_MAX),
		    __ATOMIC_RELAXED);
}

/* The furthest any shard's clock or `ms` has come, in ms since VERSION_EPOCH_MS. */
static uint64_t
latest_clock(const struct store *store, uint64_t ms)
{
	for (uint32_t i = 0; i < store->shard_count; i++) {
		uint64_t clock = (figure_read(&store->shards[i].last_clock) >> VERSION_LOGICAL_BITS) / 1000;

		ms = clock > ms ? clock : ms;
	}
	return ms;
}

static uint64_t
since_epoch(uint64_t wall_ms)
{
	return wall_ms > VERSION_EPOCH_MS ? wall_ms - VERSION_EPOCH_MS : 0;
}

/* A write that the flush's version will not cover must be able to see that flush coming (staged_patch.c). */
static void
begin_choosing(struct store *store)
{
	__atomic_fetch_add(&store->fence->choosing, 1, __ATOMIC_SEQ_CST);
	__atomic_thread_fence(__ATOMIC_SEQ_CST);
}

static void
end_choosing(struct store *store)
{
	__atomic_fetch_sub(&store->fence->choosing, 1, __ATOMIC_RELEASE);
}

/* A delayed flush follows the wall clock. The floor holds for good, wherever that clock jumps. */
static struct flush
choose_flush(const struct store *store, const struct now *now, uint64_t when_ms)
{
	const uint64_t from = since_epoch(when_ms > now->wall_ms ? when_ms : now->wall_ms);

	if (when_ms > now->wall_ms)
		return (struct flush){ .word = flush_word(VERSION_EPOCH_MS + from, latest_clock(store, from) - from) };
	return (struct flush){ .word = FLUSH_NONE, .floor = flush_boundary_of(latest_clock(store, from)) };
}

static void
apply_flush(struct store *store, struct flush flush)
{
	fence_lift(&store->flush.floor, flush.floor);
	__atomic_store_n(&store->flush.word, flush.word, __ATOMIC_RELEASE);
}

void
store_flush(struct store *store, const struct now *now, uint64_t when_ms)
{
	begin_choosing(store);
	apply_flush(store, choose_flush(store, now, when_ms));
	end_choosing(store);
}

void
store_cancel_delayed_flush(struct store *store)
{
	__atomic_store_n(&store->flush.word, FLUSH_NONE, __ATOMIC_RELEASE);
	deadline_set_for_node(store, 0);
}

bool
store_flush_is_due(const struct store *store, const struct now *now)
{
	return flush_active(__atomic_load_n(&store->flush.word, __ATOMIC_ACQUIRE), now->wall_ms);
}

/* The word goes last. So no reader passes the flush before the fence is up, and a log has at least one of the two. */
void
store_run_delayed_flush(struct store *store, const struct now *now, uint8_t scope)
{
	uint64_t word = __atomic_load_n(&store->flush.word, __ATOMIC_ACQUIRE);
	struct slot_set all;

	if (!flush_active(word, now->wall_ms))
		return;
	memset(&all, 0xff, sizeof all);
	fence_flush(store->fence, scope, &all, flush_boundary(word));
	__atomic_compare_exchange_n(&store->flush.word, &word, FLUSH_NONE, false, __ATOMIC_RELEASE, __ATOMIC_RELAXED);
}

bool
store_flush_staged(struct store *store, uint32_t shard, const struct now *now, uint64_t when_ms)
{
	const bool is_delayed = when_ms > now->wall_ms;
	struct slot_set all;
	struct flush flush;
	bool is_staged;

	memset(&all, 0xff, sizeof all);
	begin_choosing(store);
	flush = choose_flush(store, now, when_ms);
	is_staged = staged_flush(&store->shards[shard], CHANGE_FLUSH_SLOTS, 1u << SCOPE_ALL, &all,
	    is_delayed ? flush.word : flush.floor, is_delayed ? when_ms : 0);
	if (is_staged)
		apply_flush(store, flush);
	end_choosing(store);
	return is_staged;
}

/* store_flush() raises the floor before it replaces the word, so they are read in the other order. */
struct flush
store_flush_state(const struct store *store)
{
	const uint64_t word = __atomic_load_n(&store->flush.word, __ATOMIC_ACQUIRE);

	return (struct flush){ .word = word, .floor = __atomic_load_n(&store->flush.floor, __ATOMIC_ACQUIRE) };
}

/* Logs of 0.4.0 and earlier also have a word for a flush that has taken effect. */
void
store_restore_flush(struct store *store, struct flush flush)
{
	store->flush = flush;
	if (flush_boundary(flush.word) <= flush.floor)
		store->flush.word = FLUSH_NONE;
}

struct deadlines *
store_deadlines(const struct store *store)
{
	return store->deadlines;
}

uint64_t
store_next_fence(const struct store *store)
{
	uint64_t clock = fence_newest(store->fence) >> VERSION_NODE_BITS;

	for (uint32_t i = 0; i < store->shard_count; i++) {
		uint64_t last = figure_read(&store->shards[i].last_clock);

		clock = last > clock ? last : clock;
	}
	return (clock + 1) << VERSION_NODE_BITS;
}

uint64_t
store_choose_flush(struct store *store)
{
	uint64_t version;

	begin_choosing(store);
	version = store_next_fence(store);
	fence_lift(&store->fence->chosen, version);
	end_choosing(store);
	return version;
}

void
store_fence(struct store *store, const struct slot_set *slots)
{
	if (slot_set_count(slots) == 0)
		return;
	fence_raise(store->fence, SCOPE_ALL, slots, store_next_fence(store));
	__atomic_fetch_add(&store->fence->moves, 1, __ATOMIC_RELEASE);
}

void
store_fence_below(struct store *store, uint8_t scope, const struct slot_set *slots, uint64_t version)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot_set_has(slots, (uint16_t)slot))
			fence_lift(&store->fence->told[scope][slot], version);
	fence_raise(store->fence, scope, slots, version);
}

uint64_t
store_highest_fence(const struct store *store)
{
	return fence_newest(store->fence);
}

uint64_t
store_fence_of(const struct store *store, uint8_t scope, uint16_t slot)
{
	return fence_since(store->fence, scope, slot);
}

uint64_t
store_last_fence_of(const struct store *store, uint16_t slot)
{
	uint64_t last = 0;

	for (uint32_t left = fence_scopes(store->fence); left != 0; left &= left - 1) {
		const uint64_t since = fence_since(store->fence, (uint8_t)__builtin_ctz(left), slot);

		last = since > last ? since : last;
	}
	return last;
}

uint32_t
store_scopes(const struct store *store)
{
	return fence_scopes(store->fence);
}

/* Readers may act on a fence as soon as `newest` has it, which is before it is counted. */
uint64_t
store_fence_stamp(const struct store *store)
{
	return fence_raised(store->fence) + fence_newest(store->fence);
}

void
store_unfence(struct store *store, uint16_t slot)
{
	for (uint32_t left = fence_scopes(store->fence); left != 0; left &= left - 1) {
		__atomic_store_n(&store->fence->told[__builtin_ctz(left)][slot], 0, __ATOMIC_RELAXED);
		__atomic_store_n(&store->fence->since[__builtin_ctz(left)][slot], 0, __ATOMIC_RELAXED);
	}
}

bool
store_flush_scopes(struct store *store, uint32_t shard, uint32_t scopes, const struct slot_set *slots, uint64_t version)
{
	if (store->shards[shard].staging &&
	    !staged_flush(&store->shards[shard], CHANGE_FLUSH_SLOTS, scopes, slots, version, 0))
		return false;
	for (; scopes != 0; scopes &= scopes - 1)
		fence_flush(store->fence, (uint8_t)__builtin_ctz(scopes), slots, version);
	return true;
}

bool
store_flush_slots(struct store *store, uint32_t shard, uint8_t scope, const struct slot_set *slots, uint64_t version)
{
	return store_flush_scopes(store, shard, 1u << scope, slots, version != 0 ? version : store_choose_flush(store));
}

uint64_t
store_flushes_staged(const struct store *store)
{
	return __atomic_load_n(&store->fence->staged, __ATOMIC_ACQUIRE);
}

uint64_t
store_last_flush(const struct store *store, uint32_t shard)
{
	const struct staged *staged = store->shards[shard].staged;

	return staged ? __atomic_load_n(&staged->last_flush, __ATOMIC_ACQUIRE) : 0;
}

void
store_flush_by_slots(struct store *store, const struct now *now)
{
	uint64_t word = __atomic_load_n(&store->flush.word, __ATOMIC_ACQUIRE);

	if (word == FLUSH_NONE || flush_active(word, now->wall_ms))
		return;
	if (__atomic_compare_exchange_n(&store->flush.word, &word, FLUSH_NONE, false, __ATOMIC_RELEASE,
	    __ATOMIC_RELAXED))
		deadline_set_for_node(store, flush_time(word));
}

void
store_flush_as_whole(struct store *store, const struct now *now, uint8_t scope, const struct slot_set *own)
{
	uint64_t when_ms = deadline_take(store, scope, own);

	if (when_ms != 0) /* one that is due stays a delayed flush, which spares the other databases */
		store_flush(store, now, when_ms > now->wall_ms ? when_ms : now->wall_ms + 1);
}

/* table_bytes includes queues and the expiry wheel, which for small items are larger than the table itself. */
static bool
is_valid_budget(const struct shard *shard, uint64_t bytes)
{
	const uint64_t tables = figure_read(&shard->table_bytes);

	if (bytes > shard->budget_max || bytes / 2 < figure_read(&shard->map_bytes))
		return false;
	return bytes >= figure_read(&shard->budget_goal) || (tables <= bytes - bytes / 4 &&
	    figure_read(&shard->protection.bytes) <=
	    protection_bytes_max(bytes - tables) + figure_read(&shard->protection.evictable_bytes));
}

bool
store_resize(struct store *store, uint64_t memory_bytes)
{
	uint64_t bytes = memory_bytes / store->writer_count;

	for (uint32_t i = 0; i < store->writer_count; i++)
		if (!is_valid_budget(&store->shards[i], bytes))
			return false;
	for (uint32_t i = 0; i < store->writer_count; i++)
		figure_set(&store->shards[i].budget_goal, bytes);
	return true;
}

void
shard_trim(struct shard *shard)
{
	arena_trim(shard->arena);
}

struct store_keys
store_count_keys(struct store *store, uint8_t database, const struct slot_set *slots)
{
	struct store_keys sum = { 0, 0 };

	if (database != 0 && !(store_scopes(store) >> scope_of_database(database) & 1))
		return sum;
	for (uint32_t i = 0; i < store_shard_count(store); i++) {
		const struct shard *shard = store_shard(store, i);

		slots_sum(&shard->slots, shard->fence, shard_flushed_below(shard), database, slots, &sum);
	}
	return sum;
}

void
store_stats(struct store *store, struct shard_stats *sum)
{
	struct shard_stats one;

	*sum = (struct shard_stats){ 0 };
	for (uint32_t i = 0; i < store_shard_count(store); i++) {
		shard_stats(store_shard(store, i), &one);
#define FIGURE(name, metric, type, text) sum->name += one.name;
#include "store/figure.def"
#undef FIGURE
	}
}
