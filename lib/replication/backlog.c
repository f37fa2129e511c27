#include "replication/backlog.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/bytes.h"
#include "base/check.h"

enum { HEAD_LEN = 4, GAP = UINT16_MAX }; /* GAP as a length: the next entry is at the start of the region */

bool
backlog_init(struct backlog *backlog, uint32_t size)
{
	const uint32_t share = size / BACKLOG_BYTES_PER_BUCKET;
	const uint32_t buckets = share > BACKLOG_BUCKETS_MIN ? share : BACKLOG_BUCKETS_MIN;

	CHECK(size > 0 && (size & (size - 1)) == 0);
	*backlog = (struct backlog){ .bytes = calloc(1, size), .size = size,
		.seen = calloc(buckets, sizeof *backlog->seen), .bucket_count = buckets };
	if (backlog->bytes && backlog->seen)
		return true;
	backlog_deinit(backlog);
	return false;
}

void
backlog_deinit(struct backlog *backlog)
{
	free(backlog->bytes);
	free(backlog->seen);
	*backlog = (struct backlog){ .size = 0 };
}

static uint8_t *
entry_at(const struct backlog *backlog, uint64_t position)
{
	return backlog->bytes + (position & (backlog->size - 1));
}

static uint32_t
left_until_wrap(const struct backlog *backlog, uint64_t position)
{
	return backlog->size - (uint32_t)(position & (backlog->size - 1));
}

static uint32_t
entry_size(uint32_t key_len)
{
	return (HEAD_LEN + key_len + 3) & ~3u;
}

/* The position of the entry after this one. */
static uint64_t
next_position(const struct backlog *backlog, uint64_t position)
{
	uint16_t len = load_le16(entry_at(backlog, position));

	return position + (len == GAP ? left_until_wrap(backlog, position) : entry_size(len));
}

static void
make_room(struct backlog *backlog, uint32_t len)
{
	while (backlog->end + len - backlog->first > backlog->size)
		backlog->first = next_position(backlog, backlog->first);
}

static bool
has_key_at(const struct backlog *backlog, uint64_t position, struct view key)
{
	const uint8_t *entry = entry_at(backlog, position);

	return position >= backlog->fresh && position >= backlog->first && position < backlog->end &&
	    load_le16(entry) == key.len && memcmp(entry + HEAD_LEN, key.data, key.len) == 0;
}

/* Returns the way that has this tag, or else the one with the oldest entry. */
static uint32_t
find_way(const struct backlog_bucket *bucket, uint32_t tag)
{
	uint32_t oldest = 0;

	for (uint32_t way = 0; way < BACKLOG_WAYS; way++) {
		if (bucket->tags[way] == tag)
			return way;
		if (bucket->positions[way] < bucket->positions[oldest])
			oldest = way;
	}
	return oldest;
}

void
backlog_add(struct backlog *backlog, uint16_t slot, struct view key)
{
	uint32_t len = entry_size(key.len), left = left_until_wrap(backlog, backlog->end);
	const uint64_t hash = XXH3_64bits(key.data, key.len);
	struct backlog_bucket *bucket = &backlog->seen[hash & (backlog->bucket_count - 1)];
	const uint32_t tag = (uint32_t)(hash >> 32), way = find_way(bucket, tag);
	uint8_t *entry;

	CHECK(key.len < GAP && len <= backlog->size / 2);
	if (bucket->tags[way] == tag && has_key_at(backlog, bucket->positions[way], key))
		return;
	if (len > left) {
		make_room(backlog, left);
		store_le16(entry_at(backlog, backlog->end), GAP);
		backlog->end += left;
	}
	make_room(backlog, len);
	entry = entry_at(backlog, backlog->end);
	store_le16(entry, (uint16_t)key.len);
	store_le16(entry + 2, slot);
	memcpy(entry + HEAD_LEN, key.data, key.len);
	bucket->tags[way] = tag;
	bucket->positions[way] = backlog->end;
	backlog->end += len;
}

uint64_t
backlog_checkpoint(struct backlog *backlog)
{
	backlog->fresh = backlog->end;
	return backlog->end;
}

bool
backlog_next(const struct backlog *backlog, uint64_t *position, uint64_t end, uint16_t *slot, struct view *key)
{
	const uint8_t *entry;

	CHECK(*position >= backlog->first && end <= backlog->end);
	if (*position < end && load_le16(entry_at(backlog, *position)) == GAP)
		*position = next_position(backlog, *position);
	if (*position >= end)
		return false;
	entry = entry_at(backlog, *position);
	*slot = load_le16(entry + 2);
	*key = view_of(entry + HEAD_LEN, load_le16(entry));
	*position = next_position(backlog, *position);
	return true;
}
