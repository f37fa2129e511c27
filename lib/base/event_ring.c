#include "base/event_ring.h"

#include "base/check.h"

/* An entry's header: `about`, `by` and the length of the name. */
enum { HEAD_WORDS = 3 };

static uint32_t
words_of(uint32_t len)
{
	return (len + 7) / 8;
}

/* Release order, so that a reader of the word also sees that `begun` was raised. */
static void
store_word(struct event_ring *ring, uint64_t at, uint64_t word)
{
	__atomic_store_n(&ring->words[at % EVENT_RING_WORDS], word, __ATOMIC_RELEASE);
}

static uint64_t
load_word(const struct event_ring *ring, uint64_t at)
{
	return __atomic_load_n(&ring->words[at % EVENT_RING_WORDS], __ATOMIC_ACQUIRE);
}

void
event_ring_put(struct event_ring *ring, uint64_t about, uint64_t by, struct view name)
{
	uint64_t at = __atomic_load_n(&ring->begun, __ATOMIC_RELAXED), end = at + HEAD_WORDS + words_of(name.len);

	CHECK(name.len <= STORED_KEY_LEN_MAX);
	__atomic_store_n(&ring->begun, end, __ATOMIC_RELAXED);
	store_word(ring, at++, about);
	store_word(ring, at++, by);
	store_word(ring, at++, name.len);
	for (uint32_t done = 0; done < name.len; done += 8) {
		uint32_t left = name.len - done;
		uint64_t word = 0;

		memcpy(&word, name.data + done, left < 8 ? left : 8);
		store_word(ring, at++, word);
	}
	if (!ring->grouped)
		__atomic_store_n(&ring->head, end, __ATOMIC_RELEASE);
}

void
event_ring_group(struct event_ring *ring, bool begin)
{
	if (ring->grouped)
		__atomic_store_n(&ring->head, __atomic_load_n(&ring->begun, __ATOMIC_RELAXED), __ATOMIC_RELEASE);
	ring->grouped = begin;
}

/* Call after reading from `at`. Returns whether the writer has wrapped around to that position. */
static bool
is_overwritten(const struct event_ring *ring, uint64_t at)
{
	return __atomic_load_n(&ring->begun, __ATOMIC_RELAXED) - at > EVENT_RING_WORDS;
}

static enum event_found
skip_lost(const struct event_ring *ring, uint64_t *at)
{
	*at = event_ring_end(ring);
	return EVENT_LOST;
}

enum event_found
event_ring_next(const struct event_ring *ring, uint64_t *at, struct event_entry *entry)
{
	uint64_t from = *at, len;

	if (event_ring_end(ring) == from)
		return EVENT_NONE;
	entry->about = load_word(ring, from);
	entry->by = load_word(ring, from + 1);
	len = load_word(ring, from + 2);
	if (is_overwritten(ring, from))
		return skip_lost(ring, at);
	CHECK(len <= STORED_KEY_LEN_MAX);
	entry->len = (uint32_t)len;
	for (uint32_t i = 0; i < words_of(entry->len); i++)
		entry->words[i] = load_word(ring, from + HEAD_WORDS + i);
	if (is_overwritten(ring, from))
		return skip_lost(ring, at);
	*at = from + HEAD_WORDS + words_of(entry->len);
	return EVENT_ENTRY;
}
