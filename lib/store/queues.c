#include "store/queues.h"

#include "store/shard.h"

/* Never 0, which is no mark. */
static uint32_t
mark_of(uint64_t digest)
{
	return (uint32_t)(digest >> 32) | 1;
}

void
shard_mark_queue(struct shard *shard, uint64_t digest)
{
	shard->queues.marks[digest % QUEUE_MARKS] = mark_of(digest);
}

void
queues_note_eviction(struct queues *queues, struct view key, uint64_t digest)
{
	const struct view name = key_name(key);

	if (queues->marks[digest % QUEUE_MARKS] != mark_of(digest))
		return;
	if (queues->evicted == 0) {
		queues->name_len = name.len < QUEUE_NAME_MAX ? name.len : QUEUE_NAME_MAX;
		memcpy(queues->name, name.data, queues->name_len);
	}
	__atomic_store_n(&queues->evicted, queues->evicted + 1, __ATOMIC_RELEASE);
}

struct view
shard_first_evicted_queue(const struct shard *shard)
{
	const struct queues *queues = &shard->queues;

	return view_of(queues->name, __atomic_load_n(&queues->evicted, __ATOMIC_ACQUIRE) > 0 ? queues->name_len : 0);
}
