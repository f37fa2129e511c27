#include "store/s3fifo.h"

#include "base/check.h"

enum {
	SMALL_PERCENT = 10,
	RECORD_POSITION_BITS = 28,
	GENERATION_MASK = (1 << (32 - RECORD_POSITION_BITS)) - 1,
	POSITION_MASK = (1 << RECORD_POSITION_BITS) - 1,
};

static uint32_t
ghost_entries(uint32_t items_limit)
{
	return items_limit / 100 * (100 - SMALL_PERCENT) + GHOST_WAYS;
}

static uint32_t
lane_of(uint64_t position)
{
	return (uint32_t)(position >> RECORD_POSITION_BITS);
}

enum status
s3fifo_init(struct s3fifo *queue, uint64_t end, uint64_t positions, uint32_t items_limit, uint64_t bytes_limit,
    struct error *error)
{
	*queue = (struct s3fifo){ .positions = positions };
	if (chain_pool_init(&queue->pool, positions, 1, 2, lane_of(end - 1) + 1, error) != STATUS_OK)
		return error->status;
	chain_init(&queue->pool, &queue->small);
	chain_init(&queue->pool, &queue->main);
	return ghost_init(&queue->ghost, ghost_entries(items_limit), bytes_limit, error);
}

void
s3fifo_fit(struct s3fifo *queue, uint64_t positions, uint32_t items_limit)
{
	queue->positions = positions;
	ghost_fit(&queue->ghost, ghost_entries(items_limit));
}

void
s3fifo_deinit(struct s3fifo *queue)
{
	ghost_deinit(&queue->ghost);
	chain_pool_deinit(&queue->pool);
}

uint64_t
s3fifo_bytes(const struct s3fifo *queue)
{
	return ghost_bytes(&queue->ghost) + chain_pool_bytes(&queue->pool);
}

static void
weigh(struct s3fifo *queue, bool in_main, int64_t items, int64_t bytes)
{
	queue->items += (uint64_t)items;
	*(in_main ? &queue->main_bytes : &queue->small_bytes) += (uint64_t)bytes;
}

static uint32_t
record_of(uint64_t position, uint8_t mark)
{
	return (uint32_t)(mark & GENERATION_MASK) << RECORD_POSITION_BITS | (position & POSITION_MASK);
}

static struct chain *
chain_of(struct s3fifo *queue, bool in_main)
{
	return in_main ? &queue->main : &queue->small;
}

static void
enqueue(struct s3fifo *queue, uint64_t position, uint8_t mark)
{
	const uint32_t record = record_of(position, mark);

	CHECK(chain_push(&queue->pool, chain_of(queue, mark & S3FIFO_MARK_MAIN), lane_of(position), &record));
}

static inline uint8_t
insert_into(struct s3fifo *queue, uint64_t position, bool in_main, uint64_t bytes)
{
	uint8_t mark;

	queue->generation = (queue->generation + 1) & GENERATION_MASK;
	mark = queue->generation | (in_main ? S3FIFO_MARK_MAIN : 0);
	enqueue(queue, position, mark);
	weigh(queue, in_main, 1, (int64_t)bytes);
	return mark;
}

uint8_t
s3fifo_insert(struct s3fifo *queue, uint64_t position, uint64_t digest, uint64_t bytes)
{
	/* As long as the main queue is meant to be. */
	uint64_t window = (queue->small_bytes + queue->main_bytes) / 100 * (100 - SMALL_PERCENT);

	return insert_into(queue, position, ghost_take(&queue->ghost, digest, window), bytes);
}

uint8_t
s3fifo_insert_main(struct s3fifo *queue, uint64_t position, uint64_t bytes)
{
	return insert_into(queue, position, true, bytes);
}

void
s3fifo_remove(struct s3fifo *queue, uint8_t mark, uint64_t bytes)
{
	weigh(queue, mark & S3FIFO_MARK_MAIN, -1, -(int64_t)bytes);
}

void
s3fifo_resize(struct s3fifo *queue, uint8_t mark, uint64_t old_bytes, uint64_t new_bytes)
{
	weigh(queue, mark & S3FIFO_MARK_MAIN, 0, (int64_t)new_bytes - (int64_t)old_bytes);
}

static struct s3fifo_entry
entry_of(uint32_t lane, uint32_t record, bool in_main)
{
	return (struct s3fifo_entry){
		.position = (uint64_t)lane << RECORD_POSITION_BITS | (record & POSITION_MASK),
		.mark = (uint8_t)(record >> RECORD_POSITION_BITS) | (in_main ? S3FIFO_MARK_MAIN : 0),
	};
}

bool
s3fifo_peek(struct s3fifo *queue, bool in_main, struct s3fifo_entry *entry)
{
	struct chain *chain = chain_of(queue, in_main);

	if (chain->count == 0)
		return false;
	*entry = entry_of(chain_peek_lane(&queue->pool, chain), *chain_peek(&queue->pool, chain), in_main);
	return true;
}

void
s3fifo_drop(struct s3fifo *queue, bool in_main)
{
	chain_drop(&queue->pool, chain_of(queue, in_main));
}

bool
s3fifo_next(struct s3fifo *queue, struct s3fifo_entry *entry)
{
	uint64_t bytes = queue->small_bytes + queue->main_bytes;
	bool in_main = queue->small_bytes * 100 < bytes * SMALL_PERCENT;

	if (chain_of(queue, in_main)->count == 0)
		in_main = !in_main;
	return s3fifo_peek(queue, in_main, entry);
}

bool
s3fifo_judge(struct s3fifo *queue, const struct s3fifo_entry *entry, uint64_t digest, uint64_t bytes,
    uint8_t *mark, uint8_t *freq)
{
	bool in_main = entry->mark & S3FIFO_MARK_MAIN;

	if (in_main ? *freq == 0 : *freq < S3FIFO_PROMOTE_FREQ) {
		if (!in_main)
			ghost_put(&queue->ghost, digest, bytes);
		return true;
	}
	/*
	 * A round in main costs one count. Promotion clears what was earned in small, but the busiest items keep one
	 * round: while main is short, their turn may come within the same eviction, before any reader.
	 */
	*freq = in_main ? *freq - 1 : *freq == S3FIFO_FREQ_MAX;
	*mark = entry->mark | S3FIFO_MARK_MAIN;
	weigh(queue, in_main, -1, -(int64_t)bytes);
	weigh(queue, true, 1, (int64_t)bytes);
	enqueue(queue, entry->position, *mark);
	return false;
}

bool
s3fifo_sweep_due(const struct s3fifo *queue)
{
	uint64_t entries = queue->small.count + queue->main.count;

	return entries - queue->items > queue->positions / 16 || entries + 1 >= queue->positions;
}

uint32_t
s3fifo_sweep_take(struct s3fifo *queue, bool in_main, struct s3fifo_entry entries[CHAIN_CHUNK_WORDS])
{
	struct chain_chunk chunk;

	if (!chain_sweep_take(&queue->pool, chain_of(queue, in_main), &chunk))
		return 0;
	for (uint32_t i = chunk.begin; i < chunk.end; i++)
		entries[i - chunk.begin] = entry_of(chunk.lane, chunk.words[i], in_main);
	return chunk.end - chunk.begin;
}

void
s3fifo_sweep_keep(struct s3fifo *queue, const struct s3fifo_entry *entry)
{
	chain_sweep_keep(&queue->pool, chain_of(queue, entry->mark & S3FIFO_MARK_MAIN), lane_of(entry->position),
	    record_of(entry->position, entry->mark));
}
