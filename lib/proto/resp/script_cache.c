#include "proto/resp/script_cache.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/limits.h"
#include "base/spin.h"

/* An entry has the SHA-1 and 32 bits for length and `is_known`, and then the text. Positions count words, from 1. */
enum { RING_WORDS = SCRIPT_CACHE_BYTES / 8, HEAD_WORDS = 3, HEAD_LEN = 8 * HEAD_WORDS };

struct script_cache {
	_Atomic uint64_t last;    /* the last position that a writer has claimed */
	_Atomic uint64_t cleared; /* `last` at the latest SCRIPT FLUSH */
	struct spin lock;
	_Atomic uint64_t index[SCRIPT_CACHE_SETS][SCRIPT_CACHE_WAYS];
	_Atomic uint64_t ring[RING_WORDS];
};

struct script_cache *
script_cache_create(void)
{
	return calloc(1, sizeof(struct script_cache));
}

void
script_cache_destroy(struct script_cache *cache)
{
	free(cache);
}

static _Atomic uint64_t *
set_of(struct script_cache *cache, const uint8_t *sha1)
{
	return cache->index[load_le32(sha1) % SCRIPT_CACHE_SETS];
}

/* --- the ring --------------------------------------------------------------------------------- */

static void
read_bytes(struct script_cache *cache, uint64_t position, uint8_t *to, uint32_t len)
{
	uint64_t word;

	for (; len >= 8; len -= 8, to += 8)
		store_le64(to, atomic_load_explicit(&cache->ring[position++ % RING_WORDS], memory_order_acquire));
	if (len == 0)
		return;
	word = atomic_load_explicit(&cache->ring[position % RING_WORDS], memory_order_acquire);
	memcpy(to, &word, len);
}

/* A reader that sees one of these words also sees the `last` that has claimed it. */
static void
write_bytes(struct script_cache *cache, uint64_t position, const uint8_t *from, uint32_t len)
{
	for (uint32_t at = 0; at < len; at += 8) {
		uint64_t word = 0;

		memcpy(&word, from + at, len - at < 8 ? len - at : 8);
		atomic_store_explicit(&cache->ring[position++ % RING_WORDS], word, memory_order_release);
	}
}

/* How many words were claimed behind an entry's first. From RING_WORDS on, the entry is being overwritten. */
static uint64_t
age_of(struct script_cache *cache, uint64_t position)
{
	return atomic_load_explicit(&cache->last, memory_order_relaxed) - position;
}

/* Returns the way that holds the script, or SCRIPT_CACHE_WAYS. */
static uint32_t
find_way(struct script_cache *cache, struct cached_script *script)
{
	const uint64_t cleared = atomic_load_explicit(&cache->cleared, memory_order_relaxed);
	_Atomic uint64_t *set = set_of(cache, script->sha1);
	uint8_t head[HEAD_LEN];

	for (uint32_t way = 0; way < SCRIPT_CACHE_WAYS; way++) {
		uint64_t position = atomic_load_explicit(&set[way], memory_order_acquire);

		if (position <= cleared)
			continue;
		read_bytes(cache, position, head, sizeof head);
		if (memcmp(head, script->sha1, SCRIPT_SHA1_LEN) != 0 || age_of(cache, position) >= RING_WORDS)
			continue;
		script->is_known = head[SCRIPT_SHA1_LEN];
		script->len = load_le32(head + SCRIPT_SHA1_LEN) >> 8;
		script->position = position;
		return way;
	}
	return SCRIPT_CACHE_WAYS;
}

/* --- writing ---------------------------------------------------------------------------------- */

static bool
is_aging(struct script_cache *cache, const struct cached_script *script)
{
	return age_of(cache, script->position) >= RING_WORDS / 2;
}

static uint32_t
find_oldest_way(_Atomic uint64_t *set)
{
	uint32_t oldest = 0;

	for (uint32_t way = 1; way < SCRIPT_CACHE_WAYS; way++)
		if (set[way] < set[oldest])
			oldest = way;
	return oldest;
}

static void
append(struct script_cache *cache, _Atomic uint64_t *entry, const struct cached_script *script, const uint8_t *text)
{
	uint64_t position = atomic_fetch_add(&cache->last, HEAD_WORDS + (script->len + 7) / 8) + 1;
	uint8_t head[HEAD_LEN];

	memcpy(head, script->sha1, SCRIPT_SHA1_LEN);
	store_le32(head + SCRIPT_SHA1_LEN, script->len << 8 | script->is_known);
	write_bytes(cache, position, head, sizeof head);
	write_bytes(cache, position + HEAD_WORDS, text, script->len);
	atomic_store_explicit(entry, position, memory_order_release);
}

void
script_cache_put(struct script_cache *cache, const struct cached_script *script, const uint8_t *text)
{
	struct cached_script kept = *script;
	_Atomic uint64_t *set;
	uint32_t way;

	CHECK(script->len <= VALUE_LEN_MAX);
	if (!cache || (script_cache_find(cache, &kept) && !is_aging(cache, &kept)))
		return;
	set = set_of(cache, script->sha1);
	spin_lock(&cache->lock);
	way = find_way(cache, &kept);
	append(cache, &set[way < SCRIPT_CACHE_WAYS ? way : find_oldest_way(set)], script, text);
	spin_unlock(&cache->lock);
}

void
script_cache_clear(struct script_cache *cache)
{
	if (!cache)
		return;
	spin_lock(&cache->lock);
	cache->cleared = cache->last;
	spin_unlock(&cache->lock);
}

/* --- reading ---------------------------------------------------------------------------------- */

bool
script_cache_find(struct script_cache *cache, struct cached_script *script)
{
	return cache && find_way(cache, script) < SCRIPT_CACHE_WAYS;
}

bool
script_cache_is_plain_and_young(struct script_cache *cache, const struct cached_script *script)
{
	uint8_t start[8];

	read_bytes(cache, script->position + HEAD_WORDS, start, sizeof start);
	return script->len > 0 && start[0] != '#' && !is_aging(cache, script);
}

bool
script_cache_read(struct script_cache *cache, const struct cached_script *script, uint8_t *text)
{
	read_bytes(cache, script->position + HEAD_WORDS, text, script->len);
	if (age_of(cache, script->position) >= RING_WORDS)
		return false;
	if (is_aging(cache, script))
		script_cache_put(cache, script, text);
	return true;
}

uint32_t
script_cache_count(struct script_cache *cache)
{
	const uint64_t cleared = cache ? cache->cleared : 0;
	uint32_t count = 0;

	if (!cache || cache->last == cleared)
		return 0;
	for (uint32_t set = 0; set < SCRIPT_CACHE_SETS; set++) {
		for (uint32_t way = 0; way < SCRIPT_CACHE_WAYS; way++) {
			const uint64_t position = atomic_load_explicit(&cache->index[set][way], memory_order_relaxed);

			count += position > cleared && age_of(cache, position) < RING_WORDS;
		}
	}
	return count;
}
