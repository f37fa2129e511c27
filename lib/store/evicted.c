#include "store/evicted.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "store/heat.h"
#include "store/shard.h"

enum { HEADER_LEN = 11 }; /* u64 version, u16 length of the key, u8 heat */

struct evicted {
	_Atomic uint64_t put, missed;
	uint8_t bytes[EVICTED_RING_LEN + HEADER_LEN + STORED_KEY_LEN_MAX]; /* an entry overhangs instead of wrapping */
	_Atomic uint64_t released;
};

bool
evicted_begin(struct shard *shard)
{
	shard->evicted = calloc(1, sizeof *shard->evicted);
	return shard->evicted != NULL;
}

void
evicted_put(struct shard *shard, const struct item *item)
{
	struct evicted *ring = shard->evicted;
	const struct view key = item_key(item);
	uint64_t end;
	uint8_t *at;

	if (!ring)
		return;
	at = ring->bytes + ring->put % EVICTED_RING_LEN;
	end = ring->put + HEADER_LEN + key.len;
	if (end - ring->released > EVICTED_RING_LEN) {
		evicted_count_missed(shard);
		return;
	}
	store_le64(at, item->version);
	store_le16(at + 8, (uint16_t)key.len);
	at[10] = item_heat(item);
	memcpy(at + HEADER_LEN, key.data, key.len);
	atomic_store_explicit(&ring->put, end, memory_order_release);
}

void
evicted_count_missed(struct shard *shard)
{
	if (shard->evicted)
		atomic_store_explicit(&shard->evicted->missed, shard->evicted->missed + 1, memory_order_relaxed);
}

uint64_t
evicted_mark(const struct shard *shard)
{
	return shard->evicted ? shard->evicted->put : 0;
}

uint64_t
evicted_missed(const struct shard *shard)
{
	return shard->evicted ? shard->evicted->missed : 0;
}

struct eviction
evicted_read(const struct shard *shard, uint64_t *mark)
{
	const uint8_t *at = shard->evicted->bytes + *mark % EVICTED_RING_LEN;
	const struct eviction eviction = { view_of(at + HEADER_LEN, load_le16(at + 8)), load_le64(at), at[10] };

	*mark += HEADER_LEN + eviction.key.len;
	return eviction;
}

void
evicted_release(struct shard *shard, uint64_t mark)
{
	atomic_store_explicit(&shard->evicted->released, mark, memory_order_release);
}
