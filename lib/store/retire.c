/* retire.c - unlinked items wait here for the end of a grace period. */
#include "base/check.h"
#include "base/prefetch.h"
#include "store/reclaim.h"
#include "store/shard.h"

enum { RECORD_WORDS = 2, LIMIT_MIN = 4096, LIMIT_MAX = 65536 };

/*
 * An item has left the CPU's caches during its grace period, and freeing it reads its header. So many are prefetched
 * in one loop, because only prefetches that follow each other closely overlap their walks of the page tables.
 */
enum { PREFETCH_BATCH = 16 };

enum { GATHERED_ITEMS = 640, GATHERED_BYTES = 64 << 10, GATHERED_MS = 10 };

/* In a record's first word, where an item's address has no bit: it was still pinned when a grace period was over. */
enum { FOUND_PINNED = 1 };

enum status
retire_init(struct retire_list *list, uint64_t positions, uint64_t positions_max, uint64_t staged_max,
    struct error *error)
{
	uint64_t limit = positions / 4;

	limit = limit < LIMIT_MIN ? LIMIT_MIN : limit > LIMIT_MAX ? LIMIT_MAX : limit;
	list->limit = limit;
	list->capacity = limit + positions_max;
	/* A staged write has an item that is not counted yet, and may hide one. The ring is at most twice as long as was asked for. */
	if (chain_pool_init(&list->pool, list->capacity + 4ull * staged_max, RECORD_WORDS, 1, 1, error) != STATUS_OK)
		return error->status;
	chain_init(&list->pool, &list->chain);
	return STATUS_OK;
}

bool
retire_has_room(const struct retire_list *list)
{
	return list->chain.count < list->limit;
}

void
retire_overdraw(struct retire_list *list, uint32_t items)
{
	list->limit += items;
	list->overdraft += items;
}

static void
put(struct retire_list *list, const struct item *item, uint32_t mark)
{
	uint64_t address = (uintptr_t)item;
	uint32_t record[RECORD_WORDS] = { (uint32_t)address | mark, (uint32_t)(address >> 32) };

	if (list->put % RETIRE_BATCH == 0 && !list->is_gathering)
		retire_stamp(list); /* of those before; this one may be unlinked only now */
	CHECK(chain_push(&list->pool, &list->chain, 0, record));
	list->put++;
}

void
retire_put(struct retire_list *list, struct item *item)
{
	put(list, item, 0);
	list->bytes += item_bytes(item);
}

static struct retire_stamp *
stamp_at(struct retire_list *list, uint32_t index)
{
	return &list->stamps[(list->first_stamp + index) % RETIRE_STAMPS];
}

/* How many items have a stamp or are gone. */
static uint64_t
stamped(struct retire_list *list)
{
	return list->stamp_count > 0 ? stamp_at(list, list->stamp_count - 1)->upto : list->freed;
}

void
retire_stamp(struct retire_list *list)
{
	if (stamped(list) == list->put || list->is_held)
		return;
	/* A full ring: the newest stamp grows. A later stamp holds for earlier items too. */
	if (list->stamp_count < RETIRE_STAMPS)
		list->stamp_count++;
	*stamp_at(list, list->stamp_count - 1) = (struct retire_stamp){ list->put, reclaim_stamp() };
}

/*
 * A grace period costs two threads several wake-ups, as much as some tens of commands. A shard that is short of memory
 * does not wait.
 */
void
retire_tick(struct shard *shard, const struct now *now)
{
	struct retire_list *list = &shard->retired;
	const uint64_t waiting = list->put - stamped(list), limit = shard_arena_limit(shard);

	list->is_gathering = list->may_gather && waiting < GATHERED_ITEMS && list->chain.count < list->limit / 2 &&
	    list->bytes < 4 * GATHERED_BYTES && shard->demand.taken - list->gathered_from < GATHERED_BYTES &&
	    now->mono_ns - list->gathered_ns < GATHERED_MS * NS_PER_MS &&
	    arena_active(shard->arena) < limit - limit / 4;
	if (list->is_gathering && waiting > 0)
		return;
	retire_stamp(list);
	list->gathered_ns = now->mono_ns;
	list->gathered_from = shard->demand.taken;
}

bool
retire_has_free(struct retire_list *list)
{
	return list->stamp_count > 0 && reclaim_completed() > stamp_at(list, 0)->stamp;
}

static bool
still_pinned(const struct item *item)
{
	return __atomic_load_n(&item->pins, __ATOMIC_ACQUIRE) != 0 && !item_is_page(item);
}

static struct item *
item_of(const uint32_t *record)
{
	return (struct item *)(uintptr_t)((uint64_t)record[1] << 32 | (record[0] & ~(uint32_t)FOUND_PINNED));
}

static void
prefetch_next_batch(const struct retire_list *list)
{
	for (uint32_t ahead = PREFETCH_BATCH; ahead < 2 * PREFETCH_BATCH; ahead++) {
		const uint32_t *record = chain_peek_ahead(&list->pool, &list->chain, ahead);

		if (!record)
			return;
		prefetch_write(item_of(record));
	}
}

/* The next item whose grace period is over, and its item_taken() in *size; NULL when there is none. */
static struct item *
next_free(struct retire_list *list, uint64_t completed, size_t *size)
{
	struct retire_stamp *stamp = stamp_at(list, 0);
	const uint32_t *record;
	struct item *item;

	if (list->stamp_count == 0 || completed <= stamp->stamp)
		return NULL;
	if (list->freed % PREFETCH_BATCH == 0)
		prefetch_next_batch(list);
	record = chain_peek(&list->pool, &list->chain);
	CHECK(record);
	item = item_of(record);
	*size = item_taken(item);
	if (!(record[0] & FOUND_PINNED))
		list->bytes -= arena_cost(*size);
	chain_drop(&list->pool, &list->chain);
	if (++list->freed == stamp->upto) {
		list->first_stamp = (list->first_stamp + 1) % RETIRE_STAMPS;
		list->stamp_count--;
	}
	return item;
}

void
retire_free(struct shard *shard, uint32_t limit)
{
	struct retire_list *list = &shard->retired;
	uint64_t completed = reclaim_completed();
	struct item *item;
	size_t size;

	while (limit-- > 0 && (item = next_free(list, completed, &size)) != NULL) {
		if (still_pinned(item)) {
			put(list, item, FOUND_PINNED);
			continue;
		}
		arena_give(shard->arena, item_memory(item), size);
	}
	figure_set(&shard->retired_count, list->chain.count);
}

bool
shard_retire(struct shard *shard, struct item *item)
{
	if (!retire_has_room(&shard->retired) || !shard_has_place(shard) || shard->is_installing)
		return false;
	retire_put(&shard->retired, item);
	return true;
}
