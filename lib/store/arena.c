/* arena.c - the only file of the store that knows jemalloc. */
#include "store/arena.h"

#include <errno.h>
#include <jemalloc/jemalloc.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "base/check.h"
#include "base/prefetch.h"

/*
 * Read by jemalloc before main. Only arenas with huge_hooks get transparent huge pages, whatever the kernel's default
 * is. Items of 16 KiB and more bypass the caches. Slabs of 32 and 64 bytes get four pages instead of one, because
 * each slab costs 128 bytes of metadata. On ARM, Debian's jemalloc has pages of 64 KiB, so one is enough.
 */
const char *malloc_conf = "thp:never,tcache_max:16384,"
#ifndef __aarch64__
    "slab_sizes:32-32:4|64-64:4,"
#endif
    "tcache_nslots_small_max:64,percpu_arena:disabled,background_thread:false";

enum {
	PAGE_LEN = 4096, /* the unit of slabs; jemalloc's own pages may be larger (page_shift) */
	HUGE_PAGE_LEN = 2 << 20,
	/* Dirty pages below this, and below 1/16 of the active ones, stay: they are used again. */
	DIRTY_MIN = 2 << 20,
	/*
	 * With arena_purge_early, the owner purges a pool that has shrunk by EARLY_BYTES. Larger pools than
	 * EARLY_POOL_MAX are left to arena_trim: they may have enough dirty pages for a purge to stall the worker.
	 */
	EARLY_BYTES = 8 << 20,
	EARLY_POOL_MAX = 1 << 30,
	/*
	 * Pages are shared with devices so many bytes at a time, and in so many steps at most: a vfio container knows 65535 pieces
	 * for all shards (dma_entry_limit). jemalloc is to ask for few more than it needs.
	 */
	SHARE_LEN = 2 << 20,
	SHARES_MAX = 512,
	GROW_MAX = 8 << 20,
};

/* Addresses of an arena whose pages devices know: taken from its beginning on, and never given back. */
struct region {
	extent_hooks_t hooks; /* first: jemalloc hands it back to them */
	struct arena_pages pages;
	uint8_t *base;
	uint64_t used, shared;
	uint64_t step; /* bytes shared at a time */
};

struct pool {
	unsigned index;         /* jemalloc's arena */
	int flags;              /* of mallocx and sdallocx */
	const size_t *pages;    /* its count of active pages; jemalloc's, atomic */
	uint64_t peak_bytes;    /* the most active bytes since the owner's last purge */
};

/*
 * What waits of a size class: as much as SETs of this size take while a grace period passes, so that what one period frees serves the next.
 */
enum { WAITING_MAX = 1024, WAITING_BYTES = 512 << 10, CLASSES = 41, GIVES_PER_EASE = 256 };

/* Memory is brought near so many SETs before it is written, and so much of it: the hardware sees longer copies coming. */
enum { AHEAD = 4, AHEAD_BYTES = 2048 };

/*
 * jemalloc has no classes of 144, 176, 208, 576 and 1104 bytes. Such blocks are cut from slabs of a few pages, from
 * the end down. A slab begins with this header, and goes back to jemalloc with its last block.
 */
struct slab {
	struct slab *next, **link; /* in the list of its class's slabs that have a free block */
	void *free;                /* a list through the first word of each free block */
	uint64_t used;
};

struct waiting {
	uint32_t count, limit;
	uint32_t unused;   /* the fewest there were since the list was last looked at */
	uint32_t size;     /* of the class */
	uint32_t slab_len; /* 0: jemalloc has this class */
	bool drains;       /* its free blocks in the stripes are withheld */
	void **blocks;
	struct slab *slabs;
};

/*
 * Withheld blocks are listed by address, and freed a whole list at a time. In any other order, new items would take
 * some blocks of nearly every slab before it is empty.
 */
enum { WITHHELD_LISTS = 1021, WITHHELD_SPAN = 128 << 10, FREES_PER_STEP = 2048 };

/*
 * In pages. A slab across the edge of a stripe stays, so a large pool has wide stripes that are far apart. It keeps at
 * least STRIPES_MIN of them, because its addresses have gaps.
 */
enum { STRIPE_PERIOD_MIN = 512, STRIPE_WIDTH = 64, STRIPES_MIN = 32 };

struct withheld {
	struct withheld *next;
	struct waiting *waiting;
};

struct drain {
	uint32_t first, width; /* the stripe's pages in each period */
	uint32_t period_mask;
	uint32_t next_list;    /* to be freed */
	struct withheld *lists[WITHHELD_LISTS];
};

struct arena {
	struct pool small, large;
	_Atomic uint64_t borrowed_bytes; /* of the large pool */
	unsigned cache; /* explicit thread cache, the owner's */
	uint32_t gives, eased; /* until a list is looked at; which one was last */
	struct waiting waiting[CLASSES];
	void **blocks; /* of all lists */
	uint64_t out_bytes;   /* small blocks that are in use, waiting or withheld */
	uint64_t overhead_bytes;
	struct region region; /* base NULL: there is none */
	struct drain drain;
};

/* Set once by arena_use_huge_pages. huge_hooks are jemalloc's own hooks, except for alloc. */
static extent_hooks_t *default_hooks, huge_hooks;

static bool purges_early;

/* On ARM, jemalloc may have been built for pages of up to 64 KiB, whichever the kernel has. */
static uint32_t page_shift;

static void __attribute__((constructor))
read_page_size(void)
{
	size_t page_len, len = sizeof page_len;

	CHECK(mallctl("arenas.page", &page_len, &len, NULL, 0) == 0);
	page_shift = (uint32_t)__builtin_ctzl(page_len);
}

void
arena_purge_early(void)
{
	purges_early = true;
}

/* Only jemalloc's metadata is aligned to a huge page. It is sparsely used, so it stays on small pages. */
static void *
take_huge(extent_hooks_t *hooks, void *wish, size_t size, size_t alignment, bool *zero, bool *commit, unsigned index)
{
	void *memory = default_hooks->alloc(default_hooks, wish, size, alignment, zero, commit, index);

	(void)hooks;
	if (memory && alignment < HUGE_PAGE_LEN)
		madvise(memory, size, MADV_HUGEPAGE);
	return memory;
}

/* Creates a jemalloc arena, on huge pages if arena_use_huge_pages has asked for them. Returns 0 or an errno. */
static int
create_plain(unsigned *index)
{
	extent_hooks_t *hooks = &huge_hooks;
	size_t len = sizeof *index;

	if (!huge_hooks.alloc)
		return mallctl("arenas.create", index, &len, NULL, 0);
	return mallctl("arenas.create", index, &len, &hooks, sizeof hooks);
}

void
arena_use_huge_pages(enum arena_huge what)
{
	size_t len = sizeof default_hooks;
	unsigned index;

	if (what == ARENA_HUGE_NOTHING)
		return;
	CHECK(mallctl("arena.0.extent_hooks", &default_hooks, &len, NULL, 0) == 0);
	huge_hooks = *default_hooks;
	huge_hooks.alloc = take_huge;
	if (what == ARENA_HUGE_ALL && create_plain(&index) == 0)
		CHECK(mallctl("thread.arena", NULL, NULL, &index, sizeof index) == 0);
}

static void *
region_take(extent_hooks_t *hooks, void *wish, size_t size, size_t alignment, bool *zero, bool *commit, unsigned index)
{
	struct region *region = (struct region *)hooks;
	uint64_t at = (region->used + alignment - 1) / alignment * alignment;

	(void)index;
	if ((wish && wish != region->base + at) || at > region->pages.bytes_max || size > region->pages.bytes_max - at)
		return NULL;
	for (; region->shared < at + size; region->shared += region->step)
		if (!region->pages.share(region->base + region->shared, region->step))
			return NULL;
	region->used = at + size;
	*zero = *commit = true;
	return region->base + at;
}

/* False: it is done, that is nothing. What is missing of the hooks is refused: pages are neither given back nor emptied. */
static bool
region_split(extent_hooks_t *hooks, void *memory, size_t size, size_t first, size_t second, bool committed, unsigned index)
{
	(void)hooks, (void)memory, (void)size, (void)first, (void)second, (void)committed, (void)index;
	return false;
}

static bool
region_merge(extent_hooks_t *hooks, void *first, size_t first_size, void *second, size_t second_size, bool committed, unsigned index)
{
	(void)hooks, (void)first, (void)first_size, (void)second, (void)second_size, (void)committed, (void)index;
	return false;
}

/*
 * Addresses that devices see as they are: some IOMMUs know 39 bits of them, so low ones are looked for first, above
 * where DPDK has its own.
 */
static uint8_t *
reserve(uint64_t len)
{
	const uint64_t first = 1ull << 38, end = 1ull << 39, step = 1ull << 30;
	const int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;

	for (uint64_t at = first; at + len <= end; at += step) {
		uint8_t *memory = mmap((void *)(uintptr_t)at, len, PROT_READ | PROT_WRITE, flags | MAP_FIXED_NOREPLACE, -1, 0);

		if (memory != MAP_FAILED)
			return memory;
	}
	return mmap(NULL, len, PROT_READ | PROT_WRITE, flags, -1, 0);
}

static int
region_init(struct region *region, const struct arena_pages *pages)
{
	uint64_t len;
	uint8_t *memory;

	*region = (struct region){ .hooks = { .alloc = region_take, .split = region_split, .merge = region_merge }, .pages = *pages };
	region->step = (pages->bytes_max / SHARES_MAX + SHARE_LEN - 1) / SHARE_LEN * SHARE_LEN;
	if (region->step == 0)
		region->step = SHARE_LEN;
	region->pages.bytes_max = (pages->bytes_max + region->step - 1) / region->step * region->step;
	len = region->pages.bytes_max + SHARE_LEN; /* to begin at a huge page */
	memory = reserve(len);
	if (memory == MAP_FAILED)
		return errno;
	region->base = memory + (SHARE_LEN - (uintptr_t)memory % SHARE_LEN) % SHARE_LEN;
	if (region->base > memory)
		munmap(memory, (size_t)(region->base - memory));
	if (region->base + region->pages.bytes_max < memory + len)
		munmap(region->base + region->pages.bytes_max, (size_t)(memory + len - region->base - region->pages.bytes_max));
	madvise(region->base, region->pages.bytes_max, MADV_HUGEPAGE);
	return 0;
}

static int
set_option(unsigned index, const char *option, ssize_t value)
{
	char name[64];

	snprintf(name, sizeof name, "arena.%u.%s", index, option);
	return mallctl(name, NULL, NULL, &value, sizeof value);
}

static int
create(struct pool *pool, struct region *region)
{
	extent_hooks_t *hooks = &region->hooks;
	size_t len = sizeof pool->index, grow = GROW_MAX;
	char name[64];
	int failed;

	if (!region->base)
		return create_plain(&pool->index);
	failed = mallctl("arenas.create", &pool->index, &len, &hooks, sizeof hooks);
	snprintf(name, sizeof name, "arena.%u.retain_grow_limit", pool->index);
	return failed ? failed : mallctl(name, NULL, NULL, &grow, sizeof grow);
}

static int
pool_init(struct pool *pool, int cache_flag, struct region *region)
{
	char name[64];
	uint64_t epoch = 1;
	size_t len;
	int failed = create(pool, region);

	if (failed)
		return failed;
	pool->flags = MALLOCX_ARENA(pool->index) | cache_flag;
	/* Never by itself: a worker would pay for it. arena_trim does it. */
	failed = set_option(pool->index, "dirty_decay_ms", -1);
	if (!failed)
		failed = set_option(pool->index, "muzzy_decay_ms", 0);
	if (!failed) {
		/* A new arena gets its figures with the next epoch. */
		mallctl("epoch", NULL, NULL, &epoch, sizeof epoch);
		snprintf(name, sizeof name, "experimental.arenas.%u.pactivep", pool->index);
		len = sizeof pool->pages;
		failed = mallctl(name, &pool->pages, &len, NULL, 0);
	}
	return failed;
}

static void
pool_call(const struct pool *pool, const char *what)
{
	char name[64];

	snprintf(name, sizeof name, "arena.%u.%s", pool->index, what);
	CHECK(mallctl(name, NULL, NULL, NULL, 0) == 0);
}

/* The index of arena_rounded(size) among all classes. */
static inline uint32_t
class_of(size_t size)
{
	uint32_t last = (uint32_t)size - 1, power = 31 - (uint32_t)__builtin_clz(last | 64);

	if (size <= ARENA_FINE_MAX)
		return last / 16;
	if (arena_is_above_power(size))
		return CLASSES - 1 - (size <= ARENA_ABOVE_512);
	return 4 * power - 17 + (last >> (power - 2) & 3);
}

static uint32_t
blocks_in(uint32_t slab_len, uint32_t size)
{
	return (slab_len - (uint32_t)sizeof(struct slab)) / size;
}

/* The length that wastes least. From ARENA_LARGE_MIN on, jemalloc would add a page to each slab. */
static uint32_t
best_slab_len(uint32_t size)
{
	uint32_t best = PAGE_LEN;

	for (uint32_t len = 2 * PAGE_LEN; len < ARENA_LARGE_MIN; len += PAGE_LEN)
		if (blocks_in(len, size) * best > blocks_in(best, size) * len)
			best = len;
	return best;
}

/* Also makes sure that this jemalloc has the size classes of arena_rounded(). */
static bool
waiting_init(struct arena *arena)
{
	uint32_t total = 0;

	for (size_t size = 1; size < ARENA_LARGE_MIN; size = arena_rounded(size) + 1) {
		struct waiting *waiting = &arena->waiting[class_of(size)];

		CHECK(waiting->size == 0);
		waiting->size = (uint32_t)arena_rounded(size);
		if (nallocx(waiting->size, 0) != waiting->size)
			waiting->slab_len = best_slab_len(waiting->size);
		CHECK(waiting->slab_len ? waiting->size <= ARENA_ABOVE_1024 : nallocx(size, 0) <= waiting->size);
		waiting->limit = WAITING_BYTES / waiting->size < WAITING_MAX ? WAITING_BYTES / waiting->size : WAITING_MAX;
		total += waiting->limit;
	}
	arena->blocks = calloc(total, sizeof *arena->blocks);
	total = 0;
	for (uint32_t class = 0; arena->blocks && class < CLASSES; total += arena->waiting[class++].limit)
		arena->waiting[class].blocks = arena->blocks + total;
	return arena->blocks != NULL;
}

struct arena *
arena_create(const struct arena_pages *pages, struct error *error)
{
	struct arena *arena = calloc(1, sizeof *arena);
	size_t len = sizeof arena->cache;
	int failed = arena && waiting_init(arena) ? mallctl("tcache.create", &arena->cache, &len, NULL, 0) : ENOMEM;

	if (!failed && pages)
		failed = region_init(&arena->region, pages);
	if (!failed)
		failed = pool_init(&arena->small, MALLOCX_TCACHE(arena->cache), &arena->region);
	if (!failed)
		failed = pool_init(&arena->large, MALLOCX_TCACHE_NONE, &arena->region);
	if (failed) {
		error_set(error, STATUS_UNAVAILABLE, pages ?
		    "store: cannot create an arena that the card can read by DMA (profile: external_tx): %s" :
		    "store: jemalloc cannot create an arena: %s", strerror(failed));
		if (arena)
			free(arena->blocks);
		free(arena);
		return NULL;
	}
	return arena;
}

void
arena_destroy(struct arena *arena)
{
	CHECK(mallctl("tcache.destroy", NULL, NULL, &arena->cache, sizeof arena->cache) == 0);
	pool_call(&arena->small, "destroy");
	pool_call(&arena->large, "destroy");
	if (arena->region.base)
		munmap(arena->region.base, arena->region.pages.bytes_max);
	free(arena->blocks);
	free(arena);
}

static uint64_t
pool_bytes(const struct pool *pool)
{
	return (uint64_t)__atomic_load_n(pool->pages, __ATOMIC_RELAXED) << page_shift;
}

/* The owner calls this when it gives memory back to jemalloc. */
static void
purge_if_shrunk(struct pool *pool)
{
	uint64_t bytes = pool_bytes(pool);

	if (bytes > pool->peak_bytes)
		pool->peak_bytes = bytes;
	if (pool->peak_bytes - bytes < EARLY_BYTES || pool->peak_bytes > EARLY_POOL_MAX)
		return;
	pool->peak_bytes = bytes;
	pool_call(pool, "purge");
}

static void
list_slab(struct waiting *waiting, struct slab *slab)
{
	slab->next = waiting->slabs;
	slab->link = &waiting->slabs;
	if (slab->next)
		slab->next->link = &slab->next;
	waiting->slabs = slab;
}

static void
unlist_slab(struct slab *slab)
{
	*slab->link = slab->next;
	if (slab->next)
		slab->next->link = slab->link;
}

static int
uncached_flags(const struct arena *arena)
{
	return MALLOCX_ARENA(arena->small.index) | MALLOCX_TCACHE_NONE;
}

static int
slab_flags(const struct arena *arena)
{
	return uncached_flags(arena) | MALLOCX_ALIGN(PAGE_LEN);
}

static uint32_t
slab_overhead(const struct waiting *waiting)
{
	return waiting->slab_len - blocks_in(waiting->slab_len, waiting->size) * waiting->size;
}

static void
push_free(struct slab *slab, void *block)
{
	*(void **)block = slab->free;
	slab->free = block;
}

static void *
cut_block(struct arena *arena, struct waiting *waiting)
{
	struct slab *slab = waiting->slabs;
	void *block;

	if (!slab) {
		slab = mallocx(waiting->slab_len, slab_flags(arena));
		if (!slab)
			return NULL;
		*slab = (struct slab){ 0 };
		arena->overhead_bytes += slab_overhead(waiting);
		for (size_t end = waiting->slab_len; end >= sizeof *slab + waiting->size; end -= waiting->size)
			push_free(slab, (uint8_t *)slab + end - waiting->size);
		list_slab(waiting, slab);
	}
	block = slab->free;
	CHECK(block);
	slab->free = *(void **)block;
	slab->used++;
	if (!slab->free)
		unlist_slab(slab);
	return block;
}

/*
 * A slab ends a whole number of blocks after each of its blocks. That holds for only one of the next three page
 * boundaries, because the size of a cut block is not a power of two.
 */
static struct slab *
slab_of(const struct waiting *waiting, void *block)
{
	uint32_t to_end = PAGE_LEN - (uint32_t)((uintptr_t)block % PAGE_LEN);

	while (to_end % waiting->size != 0)
		to_end += PAGE_LEN;
	return (struct slab *)((uintptr_t)block + to_end - waiting->slab_len);
}

/* Returns a small block to jemalloc or to its slab. */
static void
free_block(struct arena *arena, struct waiting *waiting, void *block, int flags)
{
	struct slab *slab;

	arena->out_bytes -= waiting->size;
	if (waiting->slab_len == 0) {
		sdallocx(block, waiting->size, flags);
		return;
	}
	slab = slab_of(waiting, block);
	if (!slab->free)
		list_slab(waiting, slab);
	push_free(slab, block);
	if (--slab->used > 0)
		return;
	unlist_slab(slab);
	arena->overhead_bytes -= slab_overhead(waiting);
	sdallocx(slab, waiting->slab_len, slab_flags(arena));
}

bool
arena_is_drained(const struct arena *arena, const void *memory)
{
	const struct drain *drain = &arena->drain;

	return ((((uintptr_t)memory >> page_shift) - drain->first) & drain->period_mask) < drain->width;
}

/* Returns false if the free block may be used again. */
static inline bool
withhold(struct arena *arena, struct waiting *waiting, void *block)
{
	struct withheld **list;

	if (__builtin_expect(!waiting->drains, 1) || !arena_is_drained(arena, block))
		return false;
	list = &arena->drain.lists[(uintptr_t)block / WITHHELD_SPAN % WITHHELD_LISTS];
	*(struct withheld *)block = (struct withheld){ *list, waiting };
	*list = block;
	return true;
}

/* Takes a small block from jemalloc or from a slab. */
static void * __attribute__((noinline))
take_block(struct arena *arena, struct waiting *waiting, int flags)
{
	uint64_t active = pool_bytes(&arena->small);
	void *block;

	do {
		block = waiting->slab_len ? cut_block(arena, waiting) : mallocx(waiting->size, flags);
		if (!block)
			return NULL;
		arena->out_bytes += waiting->size;
		if (waiting->drains && pool_bytes(&arena->small) > active)
			waiting->drains = false;
	} while (withhold(arena, waiting, block));
	return block;
}

/* Gives up to `count` of a class back to jemalloc, those first that have waited longest. */
static void
let_go(struct arena *arena, struct waiting *waiting, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		free_block(arena, waiting, waiting->blocks[i], arena->small.flags);
	waiting->count -= count;
	memmove(waiting->blocks, waiting->blocks + count, waiting->count * sizeof *waiting->blocks);
	waiting->unused = waiting->count;
}

/* Looks at one list: half of what nobody has needed since the last time goes. */
static void __attribute__((noinline))
ease(struct arena *arena)
{
	struct waiting *waiting = &arena->waiting[arena->eased++ % CLASSES];

	arena->gives = 0;
	let_go(arena, waiting, (waiting->unused + 1) / 2);
	if (purges_early)
		purge_if_shrunk(&arena->small);
}

static inline void
prefetch_block(const uint8_t *block, size_t size)
{
	for (size_t at = 0; at < size && at < AHEAD_BYTES; at += 64)
		prefetch_write(block + at);
}

bool
arena_has_waiting(const struct arena *arena, size_t size)
{
	return size < ARENA_LARGE_MIN && arena->waiting[class_of(size)].count > AHEAD;
}

void *
arena_take(struct arena *arena, size_t size)
{
	struct waiting *waiting;

	if (size >= ARENA_LARGE_MIN)
		return mallocx(size, arena->large.flags);
	waiting = &arena->waiting[class_of(size)];
	if (waiting->count == 0)
		return take_block(arena, waiting, arena->small.flags);
	if (--waiting->count < waiting->unused)
		waiting->unused = waiting->count;
	if (waiting->count >= AHEAD) /* a later SET of this burst writes there */
		prefetch_block(waiting->blocks[waiting->count - AHEAD], size);
	return waiting->blocks[waiting->count];
}

void
arena_give(struct arena *arena, void *memory, size_t size)
{
	struct waiting *waiting;

	if (size >= ARENA_LARGE_MIN) {
		sdallocx(memory, size, arena->large.flags);
		if (purges_early)
			purge_if_shrunk(&arena->large);
		return;
	}
	waiting = &arena->waiting[class_of(size)];
	if (++arena->gives == GIVES_PER_EASE)
		ease(arena);
	if (withhold(arena, waiting, memory))
		return;
	if (waiting->count < waiting->limit)
		waiting->blocks[waiting->count++] = memory;
	else
		free_block(arena, waiting, memory, arena->small.flags);
}

/* A block counts as borrowed for longer than jemalloc has it, so that it never takes room from the owner. */
void *
arena_borrow(struct arena *arena, size_t size)
{
	void *memory;

	CHECK(size >= ARENA_LARGE_MIN);
	if (arena->region.base) /* only the owner may share new pages */
		return NULL;
	arena->borrowed_bytes += arena_cost(size);
	memory = mallocx(size, arena->large.flags);
	if (!memory)
		arena->borrowed_bytes -= arena_cost(size);
	return memory;
}

void
arena_return(struct arena *arena, void *memory, size_t size)
{
	sdallocx(memory, size, arena->large.flags);
	arena->borrowed_bytes -= arena_cost(size);
}

void
arena_adopt(struct arena *arena, void *memory, size_t size)
{
	(void)memory;
	arena->borrowed_bytes -= arena_cost(size);
}

uint64_t
arena_active(const struct arena *arena)
{
	const uint64_t large = pool_bytes(&arena->large);
	const uint64_t borrowed = atomic_load_explicit(&arena->borrowed_bytes, memory_order_relaxed);

	return pool_bytes(&arena->small) + (large > borrowed ? large - borrowed : 0);
}

uint64_t
arena_overhead(const struct arena *arena)
{
	return arena->overhead_bytes;
}

uint64_t
arena_free_bytes(const struct arena *arena)
{
	return pool_bytes(&arena->small) - arena->overhead_bytes - arena->out_bytes;
}

void
arena_flush(struct arena *arena)
{
	unsigned cache = arena->cache;

	for (uint32_t class = 0; class < CLASSES; class++)
		let_go(arena, &arena->waiting[class], arena->waiting[class].count);
	CHECK(mallctl("tcache.flush", NULL, NULL, &cache, sizeof cache) == 0);
}

/* A quarter of the free blocks stays for new items. */
void
arena_drain_begin(struct arena *arena, uint64_t most_bytes)
{
	struct drain *drain = &arena->drain;
	uint64_t period = STRIPE_PERIOD_MIN, pool_pages, pages;

	arena_flush(arena);
	pool_pages = (pool_bytes(&arena->small) >> page_shift) + 1;
	pages = arena_free_bytes(arena) / 4 * 3;
	pages = (pages < most_bytes ? pages : most_bytes) >> page_shift;
	while (pages * period / pool_pages < STRIPE_WIDTH && 2 * period * STRIPES_MIN <= pool_pages)
		period *= 2;
	drain->first += drain->width;
	drain->width = (uint32_t)(pages * period / pool_pages);
	drain->period_mask = (uint32_t)period - 1;
	drain->next_list = 0;
	for (uint32_t class = 0; class < CLASSES; class++)
		arena->waiting[class].drains = true;
}

void *
arena_take_free(struct arena *arena, size_t size)
{
	struct waiting *waiting = size < ARENA_LARGE_MIN ? &arena->waiting[class_of(size)] : NULL;
	void *block;

	if (!waiting || !waiting->drains)
		return NULL;
	if (waiting->count > 0)
		return arena_take(arena, size);
	block = take_block(arena, waiting, uncached_flags(arena));
	if (!block || waiting->drains)
		return block;
	free_block(arena, waiting, block, uncached_flags(arena));
	return NULL;
}

bool
arena_drain_end(struct arena *arena)
{
	struct drain *drain = &arena->drain;

	for (uint32_t class = 0; class < CLASSES; class++)
		arena->waiting[class].drains = false;
	for (uint32_t freed = 0; freed < FREES_PER_STEP && drain->next_list < WITHHELD_LISTS; drain->next_list++) {
		struct withheld **list = &drain->lists[drain->next_list];

		for (struct withheld *block; (block = *list) != NULL; freed++) {
			*list = block->next;
			free_block(arena, block->waiting, block, uncached_flags(arena));
		}
	}
	return drain->next_list == WITHHELD_LISTS;
}

static uint64_t
figure(const struct pool *pool, const char *name)
{
	char path[64];
	size_t value = 0, len = sizeof value;

	snprintf(path, sizeof path, "stats.arenas.%u.%s", pool->index, name);
	CHECK(mallctl(path, &value, &len, NULL, 0) == 0);
	return value;
}

void
arena_trim(struct arena *arena)
{
	const struct pool *pools[] = { &arena->small, &arena->large };
	uint64_t epoch = 1;

	/* jemalloc's figures are those of its last epoch. */
	CHECK(mallctl("epoch", NULL, NULL, &epoch, sizeof epoch) == 0);
	for (int i = 0; i < 2; i++)
		if (figure(pools[i], "pdirty") << page_shift > DIRTY_MIN + arena_active(arena) / 16)
			pool_call(pools[i], "purge");
}

void
arena_purge_own(void)
{
	size_t len = sizeof(unsigned);
	char name[32];
	unsigned index;

	CHECK(mallctl("thread.arena", &index, &len, NULL, 0) == 0);
	mallctl("thread.tcache.flush", NULL, NULL, NULL, 0); /* it fails if the thread has no cache */
	snprintf(name, sizeof name, "arena.%u.purge", index);
	CHECK(mallctl(name, NULL, NULL, NULL, 0) == 0);
}
