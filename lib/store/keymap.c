#include "store/keymap.h"

#include "base/check.h"
#include "base/eight.h"
#include "seal/digest.h"
#include "store/hugemem.h"

enum { TAG_SHIFT = 48, ALL_WAYS = (1 << KEYMAP_WAYS) - 1, PASSED = KEYMAP_WAYS, PASSED_MAX = 15 };

struct bucket {
	/*
	 * Atomic. The items, 0 for none; and at PASSED 16 counts of 4 bits: items that went on from here. One that came to PASSED_MAX
	 * stays there.
	 */
	uint64_t words[KEYMAP_WAYS + 1];
};

_Static_assert(sizeof(struct bucket) == KEYMAP_BUCKET_BYTES, "a cache line");

struct keymap {
	uint32_t bucket_count;
	uint8_t secret[16];
	uint32_t used __attribute__((aligned(64))); /* the owner's */
	struct bucket buckets[] __attribute__((aligned(64)));
};

const struct item keymap_nothing __attribute__((aligned(8))) = { .key_code = ITEM_LONG_KEY };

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

struct keymap *
keymap_create(uint32_t buckets, const uint8_t secret[16], struct error *error)
{
	uint64_t bytes = sizeof(struct keymap) + (uint64_t)buckets * KEYMAP_BUCKET_BYTES;
	struct keymap *map;

	CHECK(is_prime(buckets) && buckets <= KEYMAP_BUCKETS_MAX);
	map = hugemem_take(bytes);
	if (!map) {
		error_set(error, STATUS_NO_MEMORY,
		    "store: a table of %u items needs %llu MiB of DPDK memory; reserve more huge pages or lower items_max",
		    buckets * KEYMAP_WAYS, (unsigned long long)(bytes >> 20));
		return NULL;
	}
	map->bucket_count = buckets;
	memcpy(map->secret, secret, sizeof map->secret);
	return map;
}

void
keymap_destroy(struct keymap *map)
{
	hugemem_give(map);
}

uint64_t
keymap_digest(const uint8_t secret[16], struct view key)
{
	uint64_t digest = digest_siphash13(secret, key.data, key.len);

	return digest | ((uint16_t)digest == 0);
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

static inline uint32_t
home_of(const struct keymap *map, uint64_t digest)
{
	return (uint32_t)((digest >> 32) * map->bucket_count >> 32);
}

/* The bucket that a key tries after this one. As their number is prime, it comes to every one of them. */
static inline uint32_t
next_of(const struct keymap *map, uint32_t at, uint64_t digest)
{
	uint32_t step = 1 + (uint32_t)((digest & UINT32_MAX) * (map->bucket_count - 1) >> 32);

	return step < map->bucket_count - at ? at + step : at - (map->bucket_count - step);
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
	uint32_t at, left; /* buckets */
	uint32_t ways;     /* of this one, not yet told */
};

static inline struct search
search_for(const struct keymap *map, uint64_t digest)
{
	uint32_t at = home_of(map, digest);

	return (struct search){ at, map->bucket_count, ways_with(&map->buckets[at], tag_of(digest)) };
}

/* The next word, or 0 at the end; *position is where it stands. */
static inline uint64_t
search_next(const struct keymap *map, struct search *search, uint64_t digest, uint32_t *position)
{
	for (;;) {
		const struct bucket *bucket = &map->buckets[search->at];

		while (search->ways) {
			uint32_t way = (uint32_t)__builtin_ctz(search->ways);
			uint64_t word = __atomic_load_n(&bucket->words[way], __ATOMIC_ACQUIRE);

			search->ways &= search->ways - 1;
			*position = search->at * KEYMAP_BUCKET_POSITIONS + way;
			if (__builtin_expect(word >> TAG_SHIFT == tag_of(digest), 1)) /* else it was taken out just now */
				return word;
		}
		if (!passed(bucket, digest) || --search->left == 0)
			return 0;
		search->at = next_of(map, search->at, digest);
		search->ways = ways_with(&map->buckets[search->at], tag_of(digest));
	}
}

static struct item *
guess(const struct keymap *map, uint64_t digest)
{
	struct search search = search_for(map, digest);
	uint32_t position;
	uint64_t word = search_next(map, &search, digest, &position);

	return word ? item_of(word) : NULL;
}

void
keymap_guess(const struct keymap *map, const uint64_t *const digests[], uint32_t n, struct item *items[])
{
	uint64_t further = 0; /* keys that need the full search */

	CHECK(n > 0 && n <= LOOKUP_BATCH_MAX);
	for (uint32_t i = 0; i < n; i++)
		__builtin_prefetch(&map->buckets[home_of(map, *digests[i])]);
	for (uint32_t i = 0; i < n; i++) {
		uint32_t home = home_of(map, *digests[i]);
		const struct bucket *bucket = &map->buckets[home];
		uint32_t ways = ways_with(bucket, tag_of(*digests[i]));

		if (ways) {
			uint64_t word = __atomic_load_n(&bucket->words[__builtin_ctz(ways)], __ATOMIC_ACQUIRE);

			items[i] = item_of(word);
			/* If this item was removed just now, another word may still have the same tag. */
			if (__builtin_expect(word == 0, 0))
				further |= 1ull << i;
			continue;
		}
		items[i] = NULL;
		if (passed(bucket, *digests[i])) {
			__builtin_prefetch(&map->buckets[next_of(map, home, *digests[i])]);
			further |= 1ull << i;
		}
	}
	for (; further; further &= further - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(further);

		items[i] = guess(map, *digests[i]);
	}
}

/* A key that is not the first with its tag in its home bucket. */
static __attribute__((noinline)) struct item *
find_further(const struct keymap *map, uint64_t digest, struct view key, uint32_t *position)
{
	struct search search = search_for(map, digest);
	uint64_t word;

	while ((word = search_next(map, &search, digest, position)) != 0)
		if (item_has_key(item_of(word), key))
			return item_of(word);
	return NULL;
}

struct item *
keymap_find(const struct keymap *map, uint64_t digest, struct view key, uint32_t *position)
{
	uint32_t home = home_of(map, digest), ways = ways_with(&map->buckets[home], tag_of(digest));
	uint64_t word;

	if (__builtin_expect(ways != 0, 1)) {
		word = __atomic_load_n(&map->buckets[home].words[__builtin_ctz(ways)], __ATOMIC_ACQUIRE);
		if (word && item_has_key(item_of(word), key)) {
			*position = home * KEYMAP_BUCKET_POSITIONS + (uint32_t)__builtin_ctz(ways);
			return item_of(word);
		}
	}
	return find_further(map, digest, key, position);
}

bool
keymap_put(struct keymap *map, uint64_t digest, const struct item *item, uint32_t *position)
{
	uint32_t at = home_of(map, digest), way, free;

	CHECK(tag_of(digest) != 0);
	if (map->used == map->bucket_count * KEYMAP_WAYS)
		return false;
	map->used++;
	for (; !(free = ways_with(&map->buckets[at], 0)); at = next_of(map, at, digest))
		count_passed(&map->buckets[at], digest, 1);
	way = (uint32_t)__builtin_ctz(free);
	*position = at * KEYMAP_BUCKET_POSITIONS + way;
	/* Whoever sees the word sees the item, and that it was counted on the way. */
	__atomic_store_n(&map->buckets[at].words[way], word_of(digest, item), __ATOMIC_RELEASE);
	return true;
}

static inline uint64_t *
word_at(const struct keymap *map, uint32_t position)
{
	return (uint64_t *)(uintptr_t)&map->buckets[position / KEYMAP_BUCKET_POSITIONS].words[position % KEYMAP_BUCKET_POSITIONS];
}

void
keymap_replace(struct keymap *map, uint32_t position, uint64_t digest, const struct item *item)
{
	__atomic_store_n(word_at(map, position), word_of(digest, item), __ATOMIC_RELEASE);
}

void
keymap_remove(struct keymap *map, uint32_t position, uint64_t digest)
{
	CHECK(*word_at(map, position) >> TAG_SHIFT == tag_of(digest));
	__atomic_store_n(word_at(map, position), 0, __ATOMIC_RELEASE);
	for (uint32_t at = home_of(map, digest); at != position / KEYMAP_BUCKET_POSITIONS; at = next_of(map, at, digest))
		count_passed(&map->buckets[at], digest, -1ull);
	map->used--;
}

struct item *
keymap_at(const struct keymap *map, uint32_t position)
{
	uint64_t word = position % KEYMAP_BUCKET_POSITIONS < KEYMAP_WAYS ? *word_at(map, position) : 0;

	return word ? item_of(word) : NULL;
}

uint64_t
keymap_digest_of(const struct keymap *map, const struct item *item)
{
	return keymap_digest(map->secret, item_key(item));
}
