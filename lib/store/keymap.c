#include "store/keymap.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/eight.h"
#include "base/prefetch.h"
#include "seal/digest_four.h"
#include "store/hugemem.h"

enum { TAG_SHIFT = 48, ALL_WAYS = (1 << KEYMAP_WAYS) - 1, PASSED = KEYMAP_WAYS, PASSED_MAX = 15 };
enum { LEVELS_MAX = 64, PAGE_LEN = 4096 };

struct bucket {
	/*
	 * Atomic. The items, 0 for none; and at PASSED 16 counts of 4 bits: items that went on from here. One that came to PASSED_MAX
	 * stays there.
	 */
	uint64_t words[KEYMAP_WAYS + 1];
};

_Static_assert(sizeof(struct bucket) == KEYMAP_BUCKET_BYTES, "a cache line");

/* A range of buckets that is a hash table by itself. */
struct level {
	uint32_t first, count;
};

struct keymap {
	/* Atomic. first << 32 | count of the only level in use, or 0 while keys move and for other tables. */
	uint64_t only_level;
	struct bucket *buckets;
	const struct keymap_ops *ops; /* NULL: the table is compact */
	void *other;                  /* the table of `ops` */
	uint8_t secret[16];
	uint64_t reserved_bytes;      /* of a growing table, else 0 */
	uint32_t newest;              /* atomic: index in `levels` */
	struct level levels[LEVELS_MAX];
	uint32_t used __attribute__((aligned(64))); /* the owner's */
};

const struct item keymap_nothing __attribute__((aligned(16))) = { .key_code = ITEM_LONG_KEY };

static bool
is_prime(uint32_t n)
{
	for (uint32_t i = 2; i * i <= n; i++)
		if (n % i == 0)
			return false;
	return n > 1;
}

uint32_t
keymap_buckets(uint64_t words)
{
	uint64_t buckets = words / KEYMAP_WAYS + 1;

	if (buckets > KEYMAP_BUCKETS_MAX)
		return KEYMAP_BUCKETS_MAX;
	while (!is_prime((uint32_t)buckets))
		buckets++;
	return (uint32_t)buckets;
}

static struct keymap *
create_empty(const uint8_t secret[16], struct error *error)
{
	struct keymap *map = aligned_alloc(64, sizeof *map);

	if (!map) {
		error_set(error, STATUS_NO_MEMORY, "store: no memory for a table");
		return NULL;
	}
	memset(map, 0, sizeof *map);
	memcpy(map->secret, secret, sizeof map->secret);
	return map;
}

/* Completes a compact table, or frees it if it got no buckets. */
static struct keymap *
begin_compact(struct keymap *map, uint32_t buckets)
{
	CHECK(is_prime(buckets) && buckets <= KEYMAP_BUCKETS_MAX);
	if (!map->buckets) {
		free(map);
		return NULL;
	}
	map->levels[0].count = buckets;
	keymap_end_moves(map);
	return map;
}

struct keymap *
keymap_create(uint32_t buckets, const uint8_t secret[16], struct error *error)
{
	uint64_t bytes = (uint64_t)buckets * KEYMAP_BUCKET_BYTES;
	struct keymap *map = create_empty(secret, error);

	if (!map)
		return NULL;
	map->buckets = hugemem_take(bytes);
	if (!map->buckets)
		error_set(error, STATUS_NO_MEMORY,
		    "store: a table of %u items needs %llu MiB of DPDK memory; reserve more huge pages or lower items_max",
		    buckets * KEYMAP_WAYS, (unsigned long long)(bytes >> 20));
	return begin_compact(map, buckets);
}

struct keymap *
keymap_create_growing(uint32_t buckets, uint32_t buckets_total, bool huge, const uint8_t secret[16],
    struct error *error)
{
	struct keymap *map = create_empty(secret, error);

	if (!map)
		return NULL;
	map->reserved_bytes = (uint64_t)buckets_total * KEYMAP_BUCKET_BYTES;
	map->buckets = hugemem_reserve(map->reserved_bytes, huge);
	if (!map->buckets)
		error_set(error, STATUS_NO_MEMORY, "store: cannot reserve %llu MiB of addresses for a table that grows; "
		    "set items_max for a table of fixed size", (unsigned long long)(map->reserved_bytes >> 20));
	return begin_compact(map, buckets);
}

struct keymap *
keymap_create_other(const struct keymap_ops *ops, uint32_t entries, const uint8_t secret[16], struct error *error)
{
	struct keymap *map = create_empty(secret, error);

	if (!map)
		return NULL;
	map->ops = ops;
	map->other = ops->create(entries, error);
	if (map->other)
		return map;
	free(map);
	return NULL;
}

void
keymap_destroy(struct keymap *map)
{
	if (map->ops)
		map->ops->destroy(map->other);
	else if (map->reserved_bytes > 0)
		hugemem_unreserve(map->buckets, map->reserved_bytes);
	else
		hugemem_give(map->buckets);
	free(map);
}

static inline uint64_t
with_tag(uint64_t digest)
{
	return digest | ((uint16_t)digest == 0);
}

uint64_t
keymap_digest(const uint8_t secret[16], struct view key)
{
	return with_tag(digest_siphash13(secret, key.data, key.len));
}

void
keymap_digest_four(const uint8_t secret[16], const struct view keys[4], uint64_t digests[4])
{
	digest_siphash13_four(secret, keys, digests);
	for (int i = 0; i < 4; i++)
		digests[i] = with_tag(digests[i]);
}

static inline uint64_t
tag_of(uint64_t digest)
{
	return digest & 0xffff;
}

/* The word of something that stands in the table. */
static inline uint64_t
word_of(uint64_t digest, const struct item *item)
{
	return digest << TAG_SHIFT | (uintptr_t)item;
}

static inline struct item *
item_of(uint64_t word)
{
	return (struct item *)(uintptr_t)(word & ((1ull << TAG_SHIFT) - 1));
}

static inline bool
holds_key(uint64_t word)
{
	return word >> TAG_SHIFT != 0;
}

static inline struct level
level_of(uint64_t only_level)
{
	return (struct level){ (uint32_t)(only_level >> 32), (uint32_t)only_level };
}

/* The digest's upper half alone would fill the buckets of the largest tables unevenly. */
static inline uint32_t
home_of(struct level level, uint64_t digest)
{
	return level.first + (uint32_t)((unsigned __int128)digest * level.count >> 64);
}

static inline uint64_t
position_of(uint32_t bucket, uint32_t way)
{
	return (uint64_t)bucket * KEYMAP_BUCKET_POSITIONS + way;
}

/* The bucket that a key tries after this one. Their number is prime, so the key reaches every one of them. */
static inline uint32_t
next_of(struct level level, uint32_t at, uint64_t digest)
{
	uint32_t step = 1 + (uint32_t)((digest & UINT32_MAX) * (level.count - 1) >> 32);

	return step < level.first + level.count - at ? at + step : at - (level.count - step);
}

/* Which of a bucket's counts is a key's: bits of the digest that neither the tag nor the home bucket has. */
static inline uint32_t
count_at(uint64_t digest)
{
	return (uint32_t)(digest >> 17 & 15) * 4;
}

static inline uint64_t
passed(const struct bucket *bucket, uint64_t digest)
{
	return __atomic_load_n(&bucket->words[PASSED], __ATOMIC_ACQUIRE) >> count_at(digest) & PASSED_MAX;
}

/* One more, or one less, of the items that went on from here. */
static void
count_passed(struct bucket *bucket, uint64_t digest, uint64_t change)
{
	if (passed(bucket, digest) != PASSED_MAX)
		__atomic_store_n(&bucket->words[PASSED], bucket->words[PASSED] + (change << count_at(digest)), __ATOMIC_RELEASE);
}

/* The ways whose words have a tag, one bit each; 0: the free ones. */
static inline uint32_t
ways_with(const struct bucket *bucket, uint64_t tag)
{
	return eight_equal(bucket->words, TAG_SHIFT, tag) & ALL_WAYS;
}

/* Goes through all words with a digest's tag. */
struct search {
	struct level level;
	uint32_t at, left; /* buckets */
	uint32_t ways;     /* of this one, not yet told */
};

static inline struct search
search_for(const struct keymap *map, struct level level, uint64_t digest)
{
	uint32_t at = home_of(level, digest);

	return (struct search){ level, at, level.count, ways_with(&map->buckets[at], tag_of(digest)) };
}

/* The next word, or 0 at the end; *position is where it stands. */
static inline uint64_t
search_next(const struct keymap *map, struct search *search, uint64_t digest, uint64_t *position)
{
	for (;;) {
		const struct bucket *bucket = &map->buckets[search->at];

		while (search->ways) {
			uint32_t way = (uint32_t)__builtin_ctz(search->ways);
			uint64_t word = __atomic_load_n(&bucket->words[way], __ATOMIC_ACQUIRE);

			search->ways &= search->ways - 1;
			*position = position_of(search->at, way);
			if (__builtin_expect(word >> TAG_SHIFT == tag_of(digest), 1)) /* else it was taken out just now */
				return word;
		}
		if (!passed(bucket, digest) || --search->left == 0)
			return 0;
		search->at = next_of(search->level, search->at, digest);
		search->ways = ways_with(&map->buckets[search->at], tag_of(digest));
	}
}

static struct item *
guess(const struct keymap *map, struct level level, uint64_t digest)
{
	struct search search = search_for(map, level, digest);
	uint64_t position;
	uint64_t word = search_next(map, &search, digest, &position);

	return word ? item_of(word) : NULL;
}

/* Keeps the loads of a search before the later loads that tell where else the key may be. */
static inline void
end_search(void)
{
	__atomic_thread_fence(__ATOMIC_ACQUIRE);
}

static __attribute__((noinline, cold)) void
doubt_misses(uint32_t n, struct item *items[])
{
	for (uint32_t i = 0; i < n; i++)
		if (!items[i])
			items[i] = keymap_needs_find();
}

static __attribute__((noinline)) void
guess_in_two_levels(const struct keymap *map, const uint64_t *const digests[], uint32_t n, struct item *items[])
{
	uint32_t newest = __atomic_load_n(&map->newest, __ATOMIC_ACQUIRE);
	struct level older = map->levels[newest - (newest > 0)], newer = map->levels[newest];

	for (uint32_t i = 0; i < n; i++) {
		prefetch_read(&map->buckets[home_of(older, *digests[i])]);
		prefetch_read(&map->buckets[home_of(newer, *digests[i])]);
	}
	for (uint32_t i = 0; i < n; i++) {
		items[i] = guess(map, older, *digests[i]);
		end_search();
		if (!items[i])
			items[i] = guess(map, newer, *digests[i]);
	}
	end_search();
	if (__atomic_load_n(&map->newest, __ATOMIC_RELAXED) != newest)
		doubt_misses(n, items);
}

static inline void
guess_in_level(const struct keymap *map, struct level level, const uint64_t *const digests[], uint32_t n,
    struct item *items[])
{
	const struct bucket *buckets = map->buckets;
	uint64_t further = 0; /* keys that need the full search */

	for (uint32_t i = 0; i < n; i++)
		prefetch_read(&buckets[home_of(level, *digests[i])]);
	for (uint32_t i = 0; i < n; i++) {
		uint32_t home = home_of(level, *digests[i]);
		const struct bucket *bucket = &buckets[home];
		uint32_t ways = ways_with(bucket, tag_of(*digests[i]));

		if (ways) {
			uint64_t word = __atomic_load_n(&bucket->words[__builtin_ctz(ways)], __ATOMIC_ACQUIRE);

			items[i] = item_of(word);
			/* If this item was removed just now, another word may still have the same tag. */
			if (__builtin_expect(!holds_key(word), 0))
				further |= 1ull << i;
			continue;
		}
		items[i] = NULL;
		if (passed(bucket, *digests[i])) {
			prefetch_read(&buckets[next_of(level, home, *digests[i])]);
			further |= 1ull << i;
		}
	}
	for (; further; further &= further - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(further);

		items[i] = guess(map, level, *digests[i]);
	}
}

void
keymap_guess(const struct keymap *map, const uint64_t *const digests[], uint32_t n, struct item *items[])
{
	uint64_t only_level = __atomic_load_n(&map->only_level, __ATOMIC_ACQUIRE);

	CHECK(n > 0 && n <= LOOKUP_BATCH_MAX);
	if (only_level != 0) {
		guess_in_level(map, level_of(only_level), digests, n, items);
		end_search();
		if (__builtin_expect(__atomic_load_n(&map->only_level, __ATOMIC_RELAXED) != only_level, 0))
			doubt_misses(n, items);
	} else if (map->ops) {
		map->ops->guess(map->other, digests, n, items);
	} else {
		guess_in_two_levels(map, digests, n, items);
	}
}

static inline struct item *
find_in_level(const struct keymap *map, struct level level, uint64_t digest, struct view key, uint64_t *position)
{
	struct search search = search_for(map, level, digest);
	uint64_t word;

	while ((word = search_next(map, &search, digest, position)) != 0)
		if (item_has_key(item_of(word), key))
			return item_of(word);
	end_search();
	return NULL;
}

/* A key is stored in the new level before it leaves the old one, so a search in this order cannot miss it. */
static __attribute__((noinline)) struct item *
find_in_two_levels(const struct keymap *map, uint64_t digest, struct view key, uint64_t *position)
{
	for (;;) {
		uint32_t newest = __atomic_load_n(&map->newest, __ATOMIC_ACQUIRE);

		for (uint32_t level = newest - (newest > 0); level <= newest; level++) {
			struct item *item = find_in_level(map, map->levels[level], digest, key, position);

			if (item)
				return item;
		}
		if (__atomic_load_n(&map->newest, __ATOMIC_RELAXED) == newest)
			return NULL;
	}
}

/* For a key that is not the first with its tag in its home bucket. */
static __attribute__((noinline)) struct item *
find_further(const struct keymap *map, uint64_t only_level, uint64_t digest, struct view key, uint64_t *position)
{
	struct item *item = find_in_level(map, level_of(only_level), digest, key, position);

	if (item || __atomic_load_n(&map->only_level, __ATOMIC_ACQUIRE) == only_level)
		return item;
	return find_in_two_levels(map, digest, key, position);
}

struct item *
keymap_find(const struct keymap *map, uint64_t digest, struct view key, uint64_t *position)
{
	uint64_t only_level = __atomic_load_n(&map->only_level, __ATOMIC_ACQUIRE), word;
	uint32_t home, ways;

	if (only_level == 0)
		return map->ops ? map->ops->find(map->other, digest, key, position) :
		    find_in_two_levels(map, digest, key, position);
	home = home_of(level_of(only_level), digest);
	ways = ways_with(&map->buckets[home], tag_of(digest));
	if (__builtin_expect(ways != 0, 1)) {
		word = __atomic_load_n(&map->buckets[home].words[__builtin_ctz(ways)], __ATOMIC_ACQUIRE);
		if (holds_key(word) && item_has_key(item_of(word), key)) {
			*position = position_of(home, (uint32_t)__builtin_ctz(ways));
			return item_of(word);
		}
	}
	return find_further(map, only_level, digest, key, position);
}

/* Stores a word in the newest level, which must have room. Returns its position. */
static inline uint64_t
place_word(struct keymap *map, uint64_t digest, uint64_t word)
{
	struct level level = map->levels[map->newest];
	uint32_t at = home_of(level, digest), way, free;

	for (; !(free = ways_with(&map->buckets[at], 0)); at = next_of(level, at, digest))
		count_passed(&map->buckets[at], digest, 1);
	way = (uint32_t)__builtin_ctz(free);
	/* Whoever sees the word sees the item, and that it was counted on the way. */
	__atomic_store_n(&map->buckets[at].words[way], word, __ATOMIC_RELEASE);
	return position_of(at, way);
}

bool
keymap_put(struct keymap *map, uint64_t digest, const struct item *item, uint64_t *position)
{
	CHECK(tag_of(digest) != 0);
	if (map->ops)
		return map->ops->put(map->other, digest, item, position);
	if (map->used == (uint64_t)map->levels[map->newest].count * KEYMAP_WAYS)
		return false;
	map->used++;
	*position = place_word(map, digest, word_of(digest, item));
	return true;
}

static inline uint64_t *
word_at(const struct keymap *map, uint64_t position)
{
	return &map->buckets[position / KEYMAP_BUCKET_POSITIONS].words[position % KEYMAP_BUCKET_POSITIONS];
}

void
keymap_replace(struct keymap *map, uint64_t position, uint64_t digest, const struct item *item)
{
	if (map->ops)
		map->ops->replace(map->other, position, digest, item);
	else
		__atomic_store_n(word_at(map, position), word_of(digest, item), __ATOMIC_RELEASE);
}

void
keymap_remove(struct keymap *map, uint64_t position, uint64_t digest)
{
	uint32_t own = (uint32_t)(position / KEYMAP_BUCKET_POSITIONS);
	struct level level = map->levels[map->newest];

	if (map->ops) {
		map->ops->remove(map->other, position, digest);
		return;
	}
	CHECK(*word_at(map, position) >> TAG_SHIFT == tag_of(digest));
	__atomic_store_n(word_at(map, position), 0, __ATOMIC_RELEASE);
	map->used--;
	if (own < level.first)
		return; /* the counts of an old level stay as they are */
	for (uint32_t at = home_of(level, digest); at != own; at = next_of(level, at, digest))
		count_passed(&map->buckets[at], digest, -1ull);
}

struct item *
keymap_at(const struct keymap *map, uint64_t position)
{
	uint64_t word;

	if (map->ops)
		return map->ops->at(map->other, position);
	word = position % KEYMAP_BUCKET_POSITIONS < KEYMAP_WAYS ? *word_at(map, position) : 0;
	return holds_key(word) ? item_of(word) : NULL;
}

void
keymap_prefetch(const struct keymap *map, const uint64_t *positions, uint32_t n)
{
	for (uint32_t i = 0; !map->ops && i < n; i++)
		prefetch_read(keymap_at(map, positions[i]));
}

uint64_t
keymap_digest_of(const struct keymap *map, const struct item *item)
{
	return keymap_digest(map->secret, item_key(item));
}

void
keymap_tick(struct keymap *map, uint32_t limit)
{
	if (map->ops)
		map->ops->tick(map->other, limit);
}

void
keymap_prefetch_home(const struct keymap *map, uint64_t digest)
{
	const uint64_t only_level = __atomic_load_n(&map->only_level, __ATOMIC_RELAXED);

	if (only_level != 0)
		prefetch_write(&map->buckets[home_of(level_of(only_level), digest)]);
}

uint64_t
keymap_home_position(const struct keymap *map, uint64_t digest)
{
	const uint64_t only_level = __atomic_load_n(&map->only_level, __ATOMIC_RELAXED);

	return only_level != 0 ? position_of(home_of(level_of(only_level), digest), 0) : 0;
}

uint32_t
keymap_room(const struct keymap *map)
{
	return map->ops ? map->ops->room(map->other) : UINT32_MAX;
}

/* --- growth ----------------------------------------------------------------------------------------- */

uint32_t
keymap_used(const struct keymap *map)
{
	return map->used;
}

static uint32_t
next_first(const struct keymap *map)
{
	return map->levels[map->newest].first + map->levels[map->newest].count;
}

void
keymap_touch_next(struct keymap *map, uint64_t from, uint64_t to)
{
	volatile uint8_t *bytes = (volatile uint8_t *)&map->buckets[next_first(map)];

	for (uint64_t at = from; at < to; at += PAGE_LEN)
		bytes[at] = 0;
}

void
keymap_add_level(struct keymap *map, uint32_t buckets)
{
	struct level level = { next_first(map), buckets };

	CHECK(map->only_level != 0 && map->newest + 1 < LEVELS_MAX);
	CHECK(((uint64_t)level.first + buckets) * KEYMAP_BUCKET_BYTES <= map->reserved_bytes);
	map->levels[map->newest + 1] = level;
	__atomic_store_n(&map->newest, map->newest + 1, __ATOMIC_RELEASE);
	__atomic_store_n(&map->only_level, 0, __ATOMIC_RELEASE);
}

uint64_t
keymap_move(struct keymap *map, uint64_t position, uint64_t digest)
{
	uint64_t word = *word_at(map, position);
	uint64_t to;

	CHECK(word >> TAG_SHIFT == tag_of(digest));
	to = place_word(map, digest, word);
	__atomic_store_n(word_at(map, position), to, __ATOMIC_RELEASE);
	return to;
}

uint64_t
keymap_moved_to(const struct keymap *map, uint64_t position)
{
	uint64_t word = *word_at(map, position);

	return word != 0 && !holds_key(word) ? word : position;
}

void
keymap_end_moves(struct keymap *map)
{
	struct level level = map->levels[map->newest];

	__atomic_store_n(&map->only_level, (uint64_t)level.first << 32 | level.count, __ATOMIC_RELEASE);
}

void
keymap_release(struct keymap *map, uint64_t from, uint64_t to)
{
	hugemem_release(&map->buckets[from / KEYMAP_BUCKET_POSITIONS],
	    (to - from) / KEYMAP_BUCKET_POSITIONS * KEYMAP_BUCKET_BYTES);
}
