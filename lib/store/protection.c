#include "store/protection.h"

#include <stdatomic.h>

#include "store/staged.h"
#include "store/write_set.h"

enum {
	RESERVE_PART = 12,            /* of the arena's limit, */
	RESERVE_FOR_POPS = 4 << 20,   /* and this: a collection's copy and a reply, twice */
	RESERVE_PART_OF_KEYS = 16,
	RETIRED_BYTES_MIN = 16 << 20, /* a replica waits for a grace period beyond this, or a quarter of its limit */
	CHANGE_LEN_MIN = 32,          /* and an item takes less than twice the length of its change */
	PAGE_BYTES_MIN = 256,         /* about the least that a page of a new collection takes */
	WANTED_MS = 300,
	SHRINKING_PART = 36,          /* of the active pages; a little less than eviction keeps free */
	EXCESS_PART = 16,             /* of the budget; only a large group raises an excess beyond that */
	SWEEP_STEP = 256, SWEEP_MAX = 1 << 16,
};

/* Quarters of the reserve. */
enum mark { MARK_NEARLY = -1, MARK_FULL = 0, MARK_EXCHANGE = 1, MARK_RESYNC = 2, MARK_CHANGES = 3 };

/* --- room ------------------------------------------------------------------------------------- */

static int64_t
least(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

uint64_t
protection_bytes_max(uint64_t limit)
{
	return limit - limit / RESERVE_PART - (limit / 4 < RESERVE_FOR_POPS ? limit / 4 : RESERVE_FOR_POPS);
}

static uint64_t
positive(int64_t number)
{
	return number > 0 ? (uint64_t)number : 0;
}

/* A smaller budget holds at once, although the shard follows it only as evictions allow. */
static int64_t
stored_bytes_below(const struct shard *shard, enum mark mark)
{
	const uint64_t goal = figure_read(&shard->budget_goal);
	const int64_t limit = (int64_t)goal - (int64_t)shard->table_bytes;
	const uint64_t base = limit > (int64_t)goal / 4 ? (uint64_t)limit : goal / 4; /* after a forced growth */
	const int64_t reserve = (int64_t)(base - protection_bytes_max(base));

	return limit - reserve + reserve / 4 * mark - (int64_t)shard->protection.bytes;
}

/* Reservations are made for a leader's changes, so they must not hold those back. */
static int64_t
bytes_below(const struct shard *shard, enum mark mark)
{
	return stored_bytes_below(shard, mark) + (int64_t)(mark > MARK_FULL ? shard->protection.excess : 0) -
	    (int64_t)(mark < MARK_CHANGES ? shard->reservations.total.protected_bytes : 0);
}

static int64_t
keys_in_table_below(const struct shard *shard, enum mark mark)
{
	const int64_t reserve = shard->items_limit / RESERVE_PART_OF_KEYS;

	return shard->items_limit - reserve + reserve * mark / 4 - (int64_t)shard->protection.items -
	    (int64_t)(mark < MARK_CHANGES ? shard->reservations.total.protected_keys : 0);
}

static int64_t
keys_below(const struct shard *shard, enum mark mark)
{
	return shard->growth.due_at != 0 && !growth_is_blocked(shard) ? INT32_MAX : keys_in_table_below(shard, mark);
}

static bool
is_beyond(const struct shard *shard, enum mark mark)
{
	return bytes_below(shard, mark) < 0 || keys_below(shard, mark) < 0;
}

/* Only a replica has keys beyond the first mark. Its leader holds them, perhaps in a table of another size. */
bool
protection_lets_grow(const struct shard *shard, int64_t bytes)
{
	return bytes <= bytes_below(shard, keys_in_table_below(shard, MARK_FULL) < 0 ? MARK_CHANGES : MARK_FULL);
}

/* --- writes ----------------------------------------------------------------------------------- */

/* A head that is only rewritten or renamed is counted with both signs. */
static void
add_pages_of(struct gain *gain, const struct shard *shard, const struct item *item, int sign)
{
	const struct tree_head head = item_head(item);
	const struct tree_record *record = trees_find(&shard->trees, &head.name);

	if (!record)
		return;
	gain->abandoned_pages -= sign * (int64_t)record->pages;
	gain->abandoned_bytes -= sign * (int64_t)record->bytes;
}

void
gain_add(struct gain *gain, const struct shard *shard, const struct item *item, int sign)
{
	const int64_t bytes = item ? sign * (int64_t)item_bytes(item) : 0;
	const int64_t data = item ? sign * (int64_t)item_len(item) : 0;

	if (item && item_is_head(item))
		add_pages_of(gain, shard, item, sign);
	gain->keys += item ? sign : 0;
	gain->bytes += bytes;
	gain->data += data;
	if (item && shard_protects(shard, item)) {
		gain->protected_bytes += bytes;
		gain->protected_data += data;
	}
}

static bool
has_full_replica(const struct protection *protection, uint16_t slot)
{
	return atomic_load_explicit(&protection->has_full_slots, memory_order_relaxed) &&
	    (__atomic_load_n(&protection->full_slots.bits[slot / 64], __ATOMIC_RELAXED) >> slot % 64 & 1);
}

static int64_t
bytes_of(const struct gain *gain)
{
	return gain->bytes > gain->protected_bytes ? gain->bytes : gain->protected_bytes;
}

/* A single key needs no growth at once: keys_below() ends before the table does. */
static int64_t
growth_for(const struct shard *shard, int64_t keys)
{
	return keys > 1 ? (int64_t)growth_cost(shard, (uint64_t)keys) : 0;
}

static bool
fits_below(const struct shard *shard, const struct gain *gain, enum mark mark)
{
	return bytes_of(gain) + growth_for(shard, gain->keys - (int64_t)shard->queue.items) <=
	    bytes_below(shard, mark) && gain->keys <= keys_below(shard, mark);
}

bool
protection_surely_admits(const struct shard *shard, uint32_t keys, uint64_t bytes)
{
	return !atomic_load_explicit(&shard->protection.has_full_slots, memory_order_relaxed) &&
	    fits_below(shard, &(struct gain){ .keys = keys, .bytes = (int64_t)bytes }, MARK_FULL);
}

bool
protection_lends(const struct shard *shard, const struct gain *gain)
{
	return fits_below(shard, gain, MARK_EXCHANGE);
}

static enum room_kind
kind_of(const struct gain *gain)
{
	if (gain->keys <= 0 && gain->data <= 0 && gain->protected_data <= 0)
		return ROOM_REWRITES;
	/* The sweep will free more than this adds. Until then both take room. */
	return gain->abandoned_pages > 0 && bytes_of(gain) <= gain->abandoned_bytes &&
	    gain->keys <= gain->abandoned_pages ? ROOM_EXCHANGES : ROOM_ADDS;
}

/* Whether evicting large values will bring the shard back below its mark, with so many more bytes. */
static bool
can_sweep(const struct shard *shard, int64_t bytes)
{
	const struct page_count *passing = &shard->trees.passing;

	return eviction_is_selective(shard->eviction) && passing->pages > 0 &&
	    bytes <= bytes_below(shard, MARK_FULL) + (int64_t)passing->bytes &&
	    0 < keys_below(shard, MARK_FULL) + (int64_t)passing->pages;
}

bool
protection_awaits_replica(const struct shard *shard, uint16_t slot)
{
	return has_full_replica(&shard->protection, slot) && shard->protection.replicas_sweep;
}

/* A full shard also refuses new items that it may evict, because it would do so at once. */
bool
protection_admits(const struct shard *shard, const struct gain *gain, uint16_t slot)
{
	const enum room_kind kind = kind_of(gain);

	if (kind == ROOM_REWRITES)
		return gain->protected_bytes <= 0 || gain->protected_bytes <= bytes_below(shard, MARK_RESYNC);
	if (kind == ROOM_EXCHANGES)
		return protection_lends(shard, gain);
	/* Pages that are about to be evicted must not refuse a small write, which cannot wait for the sweep. */
	if (gain->keys <= 1 && can_sweep(shard, bytes_of(gain)))
		return (gain->protected_data <= 0 || fits_below(shard, gain, MARK_CHANGES)) &&
		    (!has_full_replica(&shard->protection, slot) || shard->protection.replicas_sweep);
	return fits_below(shard, gain, MARK_FULL) && !has_full_replica(&shard->protection, slot);
}

void
gain_describe(const struct gain *gain, struct room_need *need)
{
	need->kind = (uint8_t)kind_of(gain);
	need->gain_bytes = (uint32_t)positive(need->kind == ROOM_REWRITES ? gain->protected_bytes : bytes_of(gain));
	need->gain_keys = (uint32_t)positive(gain->keys);
}

/* The overhead lasts only until the commit, so it may use the reserve. */
struct page_count
protection_lack(const struct shard *shard, const struct room_need *need, uint64_t overhead)
{
	static const enum mark marks[] = { [ROOM_ADDS] = MARK_FULL, [ROOM_EXCHANGES] = MARK_EXCHANGE,
		[ROOM_REWRITES] = MARK_RESYNC };
	const int64_t bytes = need->gain_bytes + growth_for(shard, need->gain_keys);
	int64_t bytes_left = bytes > 0 ? bytes_below(shard, marks[need->kind]) - bytes : 0, keys_left = 0;

	if (overhead > 0)
		bytes_left = least(bytes_left, bytes_below(shard, MARK_RESYNC) - bytes - (int64_t)overhead);
	if (need->gain_keys > 0 && shard->growth.due_at == 0)
		keys_left = keys_in_table_below(shard, marks[need->kind]) - need->gain_keys;
	if (shard->staging && !protection_admits_group(shard, need->stores))
		keys_left = least(keys_left, keys_in_table_below(shard, MARK_EXCHANGE) - need->stores);
	return (struct page_count){ positive(-keys_left), positive(-bytes_left) };
}

/* A table that could grow is full only for lack of memory. */
static bool
lacks_only_table(const struct shard *shard, const struct gain *gain, enum mark mark)
{
	return shard->growth.due_at == 0 && gain->keys > keys_below(shard, mark) &&
	    bytes_of(gain) <= bytes_below(shard, mark);
}

void
protection_count_refusal(struct shard *shard, const struct gain *gain)
{
	figure_add(&shard->protection.refused, 1);
	figure_add(&shard->refused_table_full, lacks_only_table(shard, gain, MARK_FULL));
}

bool
protection_admits_group(const struct shard *shard, uint32_t stores)
{
	return shard->growth.due_at != 0 || stores <= WRITE_SET_KEYS_MAX ||
	    stores <= keys_in_table_below(shard, MARK_EXCHANGE);
}

bool
protection_rules_out(const struct shard *shard, uint64_t bytes)
{
	return eviction_is_selective(shard->eviction) &&
	    shard->protection.bytes - shard->trees.passing.bytes + bytes > shard_arena_limit(shard);
}

uint64_t
protection_exchange_room(const struct shard *shard)
{
	int64_t room;

	if (shard->eviction == EVICTION_ALL)
		return UINT64_MAX;
	room = least(bytes_below(shard, MARK_EXCHANGE), keys_below(shard, MARK_EXCHANGE) * PAGE_BYTES_MIN);
	return room > 0 ? (uint64_t)room : 0;
}

bool
protection_is_nearly_full(const struct shard *shard)
{
	return shard->eviction != EVICTION_ALL && is_beyond(shard, MARK_NEARLY);
}

static bool
is_wanted(const struct shard *shard)
{
	return shard->trees.now_ms < shard->protection.wanted_until_ms;
}

static void
want(struct shard *shard, uint64_t bytes, uint64_t keys)
{
	if (!eviction_is_selective(shard->eviction) ||
	    (is_wanted(shard) && bytes < shard->protection.wanted_bytes && keys <= shard->protection.wanted_keys))
		return;
	shard->protection.wanted_bytes = bytes;
	shard->protection.wanted_keys = keys;
	shard->protection.wanted_until_ms = shard->trees.now_ms + WANTED_MS;
}

/* Nothing is evicted for a write that would not fit anyway. */
void
protection_want(struct shard *shard, uint64_t bytes)
{
	if (eviction_is_selective(shard->eviction) && (int64_t)bytes > bytes_below(shard, MARK_FULL) &&
	    (int64_t)bytes <= bytes_below(shard, MARK_EXCHANGE) + (int64_t)shard->trees.passing.bytes)
		want(shard, bytes, 0);
}

void
protection_want_freed(struct shard *shard, struct page_count lack)
{
	want(shard, lack.bytes > 0 ? positive(bytes_below(shard, MARK_FULL) + (int64_t)lack.bytes) : 0,
	    lack.pages > 0 ? positive(keys_below(shard, MARK_FULL) + (int64_t)lack.pages) : 0);
}

static bool
will_lack(const struct shard *shard, enum mark mark, uint64_t bytes, uint64_t keys)
{
	return (int64_t)bytes > bytes_below(shard, mark) + (int64_t)shard->trees.leaving.bytes ||
	    (int64_t)keys > keys_below(shard, mark) + (int64_t)shard->trees.leaving.pages;
}

bool
protection_lacks_room(const struct shard *shard)
{
	const struct protection *protection = &shard->protection;

	return will_lack(shard, MARK_NEARLY, 0, 0) ||
	    (is_wanted(shard) && will_lack(shard, MARK_FULL, protection->wanted_bytes, protection->wanted_keys));
}

bool
protection_may_refuse(const struct shard *shard)
{
	return protection_is_nearly_full(shard) ||
	    atomic_load_explicit(&shard->protection.has_full_slots, memory_order_relaxed);
}

static struct gain
gain_of_item(struct shard *shard, const struct item *item, uint64_t digest)
{
	struct gain gain = { 0 };
	uint64_t position;

	gain_add(&gain, shard, item, 1);
	gain_add(&gain, shard, staged_find(shard, digest, item_key(item), &position), -1);
	return gain;
}

bool
protection_has_room_for(struct shard *shard, const struct item *item, uint64_t digest)
{
	struct gain gain;

	if (__builtin_expect(protection_surely_admits(shard, 1, item_bytes(item)), 1))
		return true;
	gain = gain_of_item(shard, item, digest);
	return protection_admits(shard, &gain, shard->protection.has_full_slots ? slot_of_key(item_key(item)) : 0);
}

bool
protection_admits_item(struct shard *shard, const struct now *now, const struct item *item, uint64_t digest)
{
	for (uint32_t swept = 0;; swept += SWEEP_STEP) {
		if (protection_has_room_for(shard, item, digest))
			return true;
		if (swept == SWEEP_MAX || evict_has_swept(shard))
			break;
		evict_swept(shard, now, SWEEP_STEP);
	}
	const struct gain gain = gain_of_item(shard, item, digest);
	protection_count_refusal(shard, &gain);
	return false;
}

/* --- bookkeeping ------------------------------------------------------------------------------ */

void
protection_add(struct shard *shard, const struct item *item, int sign)
{
	figure_add(&shard->protection.items, (uint64_t)sign);
	figure_add(&shard->protection.bytes, (uint64_t)sign * item_bytes(item));
	if (item_bytes(item) > ARENA_LARGE_MIN)
		shard->protection.padding += (uint64_t)sign * ARENA_LARGE_PADDING;
}

void
protection_replace(struct shard *shard, uint64_t position, const struct item *old, struct item *item, uint64_t digest)
{
	const bool was_protected = shard_protects(shard, old);
	const bool is_protected = shard_protects(shard, item);

	CHECK(was_protected || is_protected);
	if (was_protected)
		protection_add(shard, old, -1);
	else
		s3fifo_remove(&shard->queue, item_queue(item), item_weight(old));
	if (is_protected) {
		protection_add(shard, item, 1);
		item_set_queue(item, 0);
		return;
	}
	item_set_queue(item, s3fifo_insert(&shard->queue, position, digest, item_weight(item)));
}

/*
 * Removed items free their pages only after defragmentation. Until then the limit stays so little above those pages
 * that the shard is short of them, and small writes still find room.
 */
static void
follow_overdraft(struct shard *shard, uint64_t over)
{
	const uint64_t active = arena_active(shard->arena);
	const int64_t in_use = (int64_t)(active + active / SHRINKING_PART + shard->table_bytes - shard->budget_bytes);
	const uint64_t kept = positive(least(in_use, (int64_t)shard->overdraft_bytes));

	shard->overdraft_bytes = over > kept ? over : kept;
}

void
protection_follow_excess(struct shard *shard)
{
	struct protection *protection = &shard->protection;
	const uint64_t over = positive(-stored_bytes_below(shard, MARK_FULL));

	follow_overdraft(shard, over + over / RESERVE_PART);
	figure_set(&protection->evictable_bytes,
	    eviction_is_selective(shard->eviction) ? shard->trees.passing.bytes : 0);
	if (shard->is_loading)
		protection->loaded_excess = over;
	if (over <= protection->excess || over <= protection->loaded_excess ||
	    (bytes_below(shard, MARK_CHANGES) < 0 && protection->excess < shard->budget_bytes / EXCESS_PART))
		protection->excess = over;
}

/* The group's last message must still find the mark for changes above it. */
void
protection_follow_group(struct shard *shard)
{
	if (shard->eviction != EVICTION_ALL && bytes_below(shard, MARK_RESYNC) < 0)
		shard->protection.excess = positive(-stored_bytes_below(shard, MARK_FULL));
}

/* --- the control core ------------------------------------------------------------------------- */

/* Removed items keep their memory and their places for a grace period. */
static int64_t
copy_room(const struct shard *shard, enum mark mark)
{
	const struct retire_list *retired = &shard->retired;
	const uint64_t quarter = shard_arena_limit(shard) / 4;
	const int64_t unretired = (int64_t)(quarter > RETIRED_BYTES_MIN ? quarter : RETIRED_BYTES_MIN) -
	    (int64_t)retired->bytes;
	int64_t places = least(keymap_room(shard->map),
	    (int64_t)(retired->capacity - shard->items - retired->chain.count));

	if (retired->chain.count > 0 && places < PROTECTION_SPARE_KEYS)
		return -1;
	places = least(keys_below(shard, mark), places > PROTECTION_SPARE_KEYS ? places - PROTECTION_SPARE_KEYS : 0);
	if (places < 0 && mark == MARK_CHANGES) /* pops must go on; store_takes_group() guards the spare keys */
		places = 0;
	return least(least(bytes_below(shard, mark), unretired) >> 1, places * CHANGE_LEN_MIN);
}

static int64_t
keys_room_max(const struct shard *shard)
{
	return shard->growth.due_at != 0 ? INT64_MAX : keys_in_table_below(shard, MARK_CHANGES) + PROTECTION_SPARE_KEYS;
}

/* A table that can grow does so for a group even beyond the budget. */
static int64_t
keys_room(const struct shard *shard)
{
	const struct retire_list *retired = &shard->retired;
	const int64_t places = (int64_t)(retired->capacity - retired->loan - shard->items - retired->chain.count);

	return shard->growth.due_at != 0 ? places : least(least(places, keymap_room(shard->map)), keys_room_max(shard));
}

void
protection_publish(struct shard *shard)
{
	struct protection *protection = &shard->protection;
	enum fullness fullness = FULLNESS_NONE;

	if (shard->eviction == EVICTION_ALL)
		return;
	protection_follow_excess(shard);
	if (is_beyond(shard, MARK_NEARLY) && evict_has_swept(shard))
		fullness = is_beyond(shard, MARK_RESYNC) ? FULLNESS_NO_RESYNC :
		    is_beyond(shard, MARK_FULL) ? FULLNESS_FULL : FULLNESS_NEARLY;
	atomic_store_explicit(&protection->stays_full, fullness >= FULLNESS_FULL && !can_sweep(shard, 0),
	    memory_order_relaxed);
	atomic_store_explicit(&protection->fullness, (uint8_t)fullness, memory_order_relaxed);
	atomic_store_explicit(&protection->fills_table, fullness != FULLNESS_NONE &&
	    lacks_only_table(shard, &(struct gain){ 0 }, MARK_NEARLY), memory_order_relaxed);
	atomic_store_explicit(&protection->room[0], copy_room(shard, MARK_CHANGES), memory_order_relaxed);
	atomic_store_explicit(&protection->room[1], copy_room(shard, MARK_RESYNC), memory_order_relaxed);
	atomic_store_explicit(&protection->keys_room, keys_room(shard), memory_order_relaxed);
	atomic_store_explicit(&protection->keys_room_max, keys_room_max(shard), memory_order_relaxed);
}

enum eviction_policy
store_eviction(struct store *store)
{
	return store_shard(store, 0)->eviction;
}

enum fullness
store_fullness(struct store *store)
{
	uint8_t most = FULLNESS_NONE;

	for (uint32_t i = 0; i < store_writer_count(store); i++) {
		const uint8_t fullness = store_shard(store, i)->protection.fullness;

		most = fullness > most ? fullness : most;
	}
	return (enum fullness)most;
}

bool
store_stays_full(struct store *store)
{
	for (uint32_t i = 0; i < store_writer_count(store); i++)
		if (store_shard(store, i)->protection.stays_full)
			return true;
	return false;
}

int64_t
store_copy_room(struct store *store, uint32_t shard, bool is_resync)
{
	CHECK(shard < store_writer_count(store));
	return store_shard(store, shard)->protection.room[is_resync];
}

/* A full replica must still take a trim, which replaces much. Only a far larger leader exceeds half of the budget. */
bool
store_takes_group(struct store *store, uint32_t shard, uint64_t items, uint64_t bytes)
{
	const struct shard *own = store_shard(store, shard);

	CHECK(own->has_slots);
	return (items == 0 || (int64_t)items <= own->protection.keys_room) &&
	    (bytes <= 2 * WRITE_SET_BYTES_MAX || bytes <= shard_budget(own) / 2 ||
	    (int64_t)bytes <= own->protection.room[0]);
}

bool
store_may_take_group(struct store *store, uint32_t shard, uint64_t items)
{
	return (int64_t)items <= store_shard(store, shard)->protection.keys_room_max;
}

void
store_want_group(struct store *store, uint32_t shard, uint64_t items)
{
	atomic_store_explicit(&store_shard(store, shard)->protection.group_items, (int64_t)items, memory_order_relaxed);
}

void
store_set_full_slots(struct store *store, const struct slot_set *slots, bool replicas_sweep)
{
	for (uint32_t i = 0; i < store_writer_count(store); i++) {
		struct protection *protection = &store_shard(store, i)->protection;

		protection->replicas_sweep = replicas_sweep;
		for (uint32_t word = 0; word < SLOT_COUNT / 64; word++)
			__atomic_store_n(&protection->full_slots.bits[word], slots->bits[word], __ATOMIC_RELAXED);
		protection->has_full_slots = slot_set_any(slots);
	}
}
