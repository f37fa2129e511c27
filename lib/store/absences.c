#include "store/absences.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "store/staged.h"

#define WAIT_NS (5 * NS_PER_MS)

enum { RING_BYTES_PER_WRITE = 32, WRITES_PER_CELL = 4, CELLS_MIN = 64 };

/* Once write `number` is committed, so is `round`, and the ring is free up to `end`. */
struct staged_round { uint64_t round, number, end; };

struct absences { // NOLINT(clang-analyzer-optin.performance.Padding): cache lines
	/* set once */
	_Atomic uint64_t *cells;
	uint32_t cell_mask, ring_len;
	/*
	 * Each name is an item without a value, which has its digest as its version until it is staged. A name
	 * overhangs the ring's end instead of wrapping.
	 */
	uint8_t *ring;
	/* written by the owner, and read by other threads */
	_Alignas(64) _Atomic uint64_t noted, committed; /* the last round with an eviction; the last committed one */
	_Alignas(64) _Atomic uint64_t gaps;
	/* the owner's */
	_Alignas(64) uint64_t closed;   /* the last round whose deletes are all staged */
	uint64_t put, staged, released; /* bytes of the ring, ever */
	uint64_t due_ns;                /* of the open round; 0: not set yet */
	bool has_gap, has_slots;
	/* `awaited` does not grow, so that a steady stream of evictions cannot keep an answer waiting. */
	struct staged_round awaited, later;
	struct slot_set slots;
};

static uint32_t
name_size(uint32_t key_len)
{
	return ((uint32_t)item_size(key_len, 0) + 15) & ~15u;
}

struct absences *
absences_create(uint32_t writes_max)
{
	const uint32_t cells = writes_max / WRITES_PER_CELL > CELLS_MIN ? writes_max / WRITES_PER_CELL : CELLS_MIN;
	const uint32_t ring_len = writes_max * RING_BYTES_PER_WRITE;
	const size_t zeroed = sizeof(struct absences) + cells * sizeof(uint64_t);
	struct absences *absences = aligned_alloc(64, (zeroed + ring_len + name_size(STORED_KEY_LEN_MAX) + 63) & ~63ul);

	if (!absences)
		return NULL;
	memset(absences, 0, zeroed);
	absences->cells = (_Atomic uint64_t *)(void *)(absences + 1);
	absences->cell_mask = cells - 1;
	absences->ring = (uint8_t *)absences + zeroed;
	absences->ring_len = ring_len;
	return absences;
}

static bool
is_open(const struct absences *absences)
{
	return absences && atomic_load_explicit(&absences->noted, memory_order_relaxed) != absences->closed;
}

void
absences_note(struct shard *shard, const struct item *item, uint64_t digest)
{
	struct absences *absences = shard->absences;
	const struct view key = item_key(item);

	if (!absences->has_slots || !slot_set_has(&absences->slots, slot_of_key(key)) || item_is_head(item) ||
	    item_is_page(item))
		return;
	atomic_store_explicit(&absences->cells[digest & absences->cell_mask], absences->closed + 1,
	    memory_order_relaxed);
	atomic_store_explicit(&absences->noted, absences->closed + 1, memory_order_relaxed);
	atomic_thread_fence(memory_order_release); /* a reader that misses the item sees both */
	absences->has_gap |= absences->put + name_size(key.len) - absences->released > absences->ring_len;
	if (absences->has_gap)
		return;
	shard_begin_name(absences->ring + absences->put % absences->ring_len, key)->version = digest;
	absences->put += name_size(key.len);
}

static void
close_round(struct shard *shard)
{
	struct absences *absences = shard->absences;
	const struct staged_round round = { ++absences->closed, shard_written(shard), absences->put };

	absences->staged = absences->put;
	absences->has_gap = false;
	absences->due_ns = 0;
	*(absences->awaited.round == 0 ? &absences->awaited : &absences->later) = round;
}

void
shard_replicate_evictions(struct shard *shard, const struct slot_set *slots)
{
	struct absences *absences = shard->absences;

	absences->slots = *slots;
	absences->has_slots = slot_set_any(slots);
	if (absences->has_slots)
		return;
	if (is_open(absences))
		close_round(shard);
	atomic_store_explicit(&absences->committed, absences->closed, memory_order_release); /* no replica reads */
}

/* Deletes leave an eighth of the ring of staged writes to those writes that cannot wait. */
static bool
has_room(const struct shard *shard)
{
	const struct staged *staged = shard->staging;

	return shard_can_write(shard) && (shard->absences->has_gap ||
	    staged->put - staged->gone < staged->limit - staged->limit / 8 + staged->loan);
}

static bool
is_due(struct shard *shard, const struct now *now, bool is_urgent)
{
	struct absences *absences = shard->absences;

	if (is_urgent || shard->staging->put > shard->staging->submitted ||
	    absences->put - absences->staged > absences->ring_len / 16)
		absences->due_ns = now->mono_ns; /* it stays due if there is no room */
	else if (absences->due_ns == 0)
		absences->due_ns = now->mono_ns + WAIT_NS;
	return now->mono_ns >= absences->due_ns;
}

/* A key that has been stored again needs no delete, because that write has replaced it at the replicas too. */
static ON_WORKER void
stage_name(struct shard *shard)
{
	struct absences *absences = shard->absences;
	struct item *name = (struct item *)(void *)(absences->ring + absences->staged % absences->ring_len +
	    ITEM_OPTIONS_LEN);
	const struct view key = item_key(name);
	const uint64_t digest = name->version;
	uint64_t position;

	absences->staged += name_size(key.len);
	if (slot_set_has(&absences->slots, slot_of_key(key)) && !staged_find(shard, digest, key, &position))
		staged_remove_name(shard, name, digest);
}

void
shard_stage_absences(struct shard *shard, const struct now *now, bool is_urgent)
{
	struct absences *absences = shard->absences;

	if (!is_open(absences) || !is_due(shard, now, is_urgent) || !has_room(shard))
		return;
	if (absences->has_gap) {
		atomic_store_explicit(&absences->gaps, absences->gaps + 1, memory_order_relaxed);
		CHECK(shard_stage_barrier(shard));
	}
	while (!absences->has_gap && absences->staged < absences->put) {
		if (!has_room(shard))
			return;
		stage_name(shard);
	}
	close_round(shard);
}

uint64_t
shard_unstaged_absences(const struct shard *shard)
{
	return is_open(shard->absences) ? shard->absences->closed + 1 : 0;
}

uint64_t
shard_commit_absences(struct shard *shard)
{
	struct absences *absences = shard->absences;

	if (!absences)
		return 0;
	while (absences->awaited.round != 0 && absences->awaited.number <= shard->staged->gone) {
		if (absences->awaited.round > atomic_load_explicit(&absences->committed, memory_order_relaxed))
			atomic_store_explicit(&absences->committed, absences->awaited.round, memory_order_release);
		absences->released = absences->awaited.end;
		absences->awaited = absences->later;
		absences->later.round = 0;
	}
	return atomic_load_explicit(&absences->committed, memory_order_relaxed);
}

bool
shard_absence_is_in_doubt(const struct shard *shard, uint64_t digest)
{
	const struct absences *absences = shard->absences;
	uint64_t committed;

	if (!absences)
		return false;
	atomic_thread_fence(memory_order_acquire);
	committed = atomic_load_explicit(&absences->committed, memory_order_acquire);
	return atomic_load_explicit(&absences->noted, memory_order_relaxed) > committed &&
	    atomic_load_explicit(&absences->cells[digest & absences->cell_mask], memory_order_relaxed) > committed;
}

uint64_t
store_absence_gaps(struct store *store, uint32_t shard)
{
	const struct absences *absences = store_shard(store, shard)->absences;

	return absences ? atomic_load_explicit(&absences->gaps, memory_order_relaxed) : 0;
}
