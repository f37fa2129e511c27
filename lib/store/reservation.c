#include "store/reservation.h"

#include "store/shard.h"

enum {
	ENTRY_BYTES = 32, STAGED_ENTRY_BYTES = 160, /* what a leader needs for each write (write_set.h, loan.h) */
	BUFFER_BYTES_MIN = 16 << 20, BUFFER_PART = 16,
	EVICTION_ROUNDS = 16,                       /* of SHARD_EVICT_MAX, in one call */
	EVICTION_PATIENCE_MS = 300, FREEING_PATIENCE_MS = 3000,
	SWEEP_PATIENCE_MS = 1500,                   /* the sweep may be another node's */
};

static uint64_t
least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* --- amounts ---------------------------------------------------------------------------------- */

static void
set_left(struct reservations *all, struct reservation *one, struct room_amount left)
{
	all->total.free_bytes += left.free_bytes - one->left.free_bytes;
	all->total.protected_bytes += left.protected_bytes - one->left.protected_bytes;
	all->total.keys += left.keys - one->left.keys;
	all->total.protected_keys += left.protected_keys - one->left.protected_keys;
	one->left = left;
}

/* A leader lets no other write into the slot while its large one waits, so the slot identifies the write's copies. */
bool
reservation_use(struct shard *shard, uint16_t slot, uint64_t bytes)
{
	struct reservations *all = &shard->reservations;

	for (uint64_t held = all->held; held != 0; held &= held - 1) {
		struct reservation *one = &all->at[__builtin_ctzll(held)];
		struct room_amount left = one->left;

		if (one->is_leaders || one->slot != slot || (left.free_bytes == one->overhead && left.keys == 0))
			continue;
		left.free_bytes -= least(bytes, left.free_bytes - one->overhead);
		left.protected_bytes -= least(bytes, left.protected_bytes);
		left.keys -= left.keys > 0;
		left.protected_keys -= left.protected_keys > 0;
		set_left(all, one, left);
		return true;
	}
	return false;
}

void
reservation_use_all(struct shard *shard)
{
	struct reservations *all = &shard->reservations;

	for (uint64_t held = all->held; held != 0; held &= held - 1) {
		struct reservation *one = &all->at[__builtin_ctzll(held)];

		if (one->is_leaders)
			set_left(all, one, (struct room_amount){ .free_bytes = one->overhead });
	}
}

void
shard_unreserve(struct shard *shard, uint32_t number)
{
	struct reservations *all = &shard->reservations;

	CHECK(number < RESERVATIONS_MAX);
	if (all->at[number].is_leaders && all->at[number].overhead > 0) /* items will take the place of its entries */
		arena_purge_own();
	set_left(all, &all->at[number], (struct room_amount){ 0 });
	all->at[number] = (struct reservation){ 0 };
	all->held &= ~(1ull << number);
	CHECK(all->held != 0 || (all->total.free_bytes == 0 && all->total.protected_bytes == 0));
}

bool
shard_has_reserved(const struct shard *shard)
{
	return shard->reservations.total.free_bytes > 0;
}

/* --- reserving -------------------------------------------------------------------------------- */

static bool
is_getting_on(struct reservation *one, const struct now *now, uint64_t lack, uint64_t patience_ms)
{
	if (one->progress_ns == 0 || lack < one->least_lack) {
		one->least_lack = lack;
		one->progress_ns = now->mono_ns | 1;
	}
	return now->mono_ns < one->progress_ns + patience_ms * NS_PER_MS;
}

static uint64_t
overhead_of(const struct shard *shard, const struct room_need *need, enum reserver reserver)
{
	const uint64_t bytes = reserver != RESERVER_LEADER ? need->record_bytes :
	    (uint64_t)need->writes * (shard->staging ? STAGED_ENTRY_BYTES : ENTRY_BYTES);

	return bytes - least(bytes, shard->reservations.overhead_max);
}

/* The shard may have a step of its own beside the write, which takes up to a quarter. */
static bool
can_ever_fit(const struct shard *shard, const struct room_need *need, uint64_t overhead)
{
	const uint64_t limit = shard_arena_limit(shard);

	return need->item_bytes <= limit / 2 && need->item_bytes + overhead <= limit / 3 * 2 &&
	    (shard->growth.due_at != 0 || need->new_keys <= shard->items_limit);
}

/* Nothing is evicted for a write that the sweep could not make room for. */
static enum room_verdict
judge_protection(struct shard *shard, const struct now *now, struct reservation *one, const struct room_need *need,
    enum reserver reserver)
{
	const struct room_amount *reserved = &shard->reservations.total;
	const struct page_count lack = protection_lack(shard, need, one->overhead);
	struct page_count hope = shard->trees.passing;

	if (lack.bytes == 0 && lack.pages == 0)
		return ROOM_GRANTED;
	if (eviction_is_selective(shard->eviction)) { /* the writes before this one may bring expiries */
		hope.bytes += reserved->protected_bytes;
		hope.pages += reserved->protected_keys;
	}
	if ((lack.bytes > hope.bytes || lack.pages > hope.pages) && evict_has_swept(shard))
		return ROOM_REFUSED;
	if (reserver == RESERVER_QUEUED)
		return ROOM_PENDING;
	protection_want_freed(shard, lack);
	if (reserved->protected_bytes > 0 && eviction_is_selective(shard->eviction))
		one->progress_ns = 0;
	return is_getting_on(one, now, lack.bytes + lack.pages, SWEEP_PATIENCE_MS) ? ROOM_PENDING : ROOM_REFUSED;
}

/* Returns whether the wait is over. */
static ON_WORKER bool
make_room(struct shard *shard, const struct now *now, struct reservation *one)
{
	const struct room_amount *reserved = &shard->reservations.total;
	bool has_places = false;
	uint64_t lack;

	for (uint32_t round = 0; round < EVICTION_ROUNDS; round++) {
		retire_free(shard, SHARD_EVICT_MAX);
		shard_evict_ahead(shard, now);
		has_places = shard_make_places(shard, now, (uint32_t)reserved->keys);
	}
	if (growth_advance(shard, now))
		one->progress_ns = 0;
	lack = reserved->free_bytes - least(reserved->free_bytes, shard_room(shard)) + growth_cost(shard, 0);
	/* Evicted small items free no page at first, so they count by themselves. */
	return (lack == 0 && has_places) || !shard_may_gain_room(shard) || !is_getting_on(one, now,
	    lack + shard->item_bytes, shard_is_freeing(shard, now) ? FREEING_PATIENCE_MS : EVICTION_PATIENCE_MS);
}

enum room_verdict
shard_reserve(struct shard *shard, const struct now *now, uint32_t number, const struct room_need *need,
    enum reserver reserver)
{
	struct reservations *all = &shard->reservations;
	struct reservation *one = &all->at[number];
	enum room_verdict verdict = ROOM_GRANTED;

	CHECK(number < RESERVATIONS_MAX && !shard->write_set && !shard->is_installing);
	if (!(all->held >> number & 1)) {
		one->overhead = overhead_of(shard, need, reserver);
		if (!can_ever_fit(shard, need, one->overhead))
			return ROOM_REFUSED;
		if (shard->eviction != EVICTION_ALL)
			verdict = judge_protection(shard, now, one, need, reserver);
		if (verdict != ROOM_GRANTED || reserver == RESERVER_QUEUED)
			return verdict == ROOM_REFUSED ? verdict : ROOM_PENDING;
		all->held |= 1ull << number;
		shard->protection.wanted_until_ms = 0; /* the wanted room would be made a second time */
		one->slot = need->slot;
		one->is_leaders = reserver == RESERVER_LEADER;
		one->progress_ns = 0;
		set_left(all, one, (struct room_amount){ one->overhead + (one->is_leaders ? 0 : need->item_bytes),
		    need->gain_bytes, need->new_keys, need->gain_keys });
	}
	return make_room(shard, now, one) ? ROOM_GRANTED : ROOM_PENDING;
}

/* --- any thread ------------------------------------------------------------------------------- */

struct room_ticket *
shard_ticket(struct shard *shard)
{
	return &shard->reservations.ticket;
}

uint64_t
store_overhead_max(struct store *store)
{
	return store_shard(store, 0)->reservations.overhead_max;
}

uint64_t
store_buffer_bytes(struct store *store)
{
	const struct shard *shard = store_shard(store, 0);

	return least(BUFFER_BYTES_MIN + shard->budget_max * store_writer_count(store) / BUFFER_PART,
	    shard->reservations.overhead_max);
}
