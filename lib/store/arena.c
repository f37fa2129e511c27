/* arena.c - the only file of the store that knows jemalloc. */
#include "store/arena.h"

#include <errno.h>
#include <jemalloc/jemalloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "base/check.h"

/*
 * Read by jemalloc before main. Only arenas with huge_hooks get transparent huge pages, whatever the kernel's default
 * is. Items of 16 KiB and more bypass the caches. Slabs of 32 and 64 bytes get four pages instead of one, because
 * each slab costs 128 bytes of metadata.
 */
const char *malloc_conf = "thp:never,tcache_max:16384,slab_sizes:32-32:4|64-64:4,"
    "tcache_nslots_small_max:64,percpu_arena:disabled,background_thread:false";

enum {
	PAGE_LEN = 4096,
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
enum { WAITING_MAX = 1024, WAITING_BYTES = 128 << 10, CLASSES = 39, GIVES_PER_EASE = 256 };

/* Memory is brought near so many SETs before it is written, and so much of it: the hardware sees longer copies coming. */
enum { AHEAD = 8, AHEAD_BYTES = 192 };

/*
 * jemalloc has no classes of 144, 176 and 208 bytes. Such blocks are cut from single pages, which begin with this
 * header. A page goes back to jemalloc with its last block.
 */
struct page {
	struct page *next, **link; /* in the list of its class's pages that have a free block */
	void *free;                /* a list through the first word of each free block */
	uint64_t used;
};

struct waiting {
	uint32_t count, limit;
	uint32_t unused; /* the fewest there were since the list was last looked at */
	uint32_t size;   /* of the class */
	bool is_cut;     /* its blocks are cut from pages */
	void **blocks;
	struct page *pages;
};

struct arena {
	struct pool small, large;
	unsigned cache; /* explicit thread cache, the owner's */
	uint32_t gives, eased; /* until a list is looked at; which one was last */
	struct waiting waiting[CLASSES];
	void **blocks; /* of all lists */
	struct region region; /* base NULL: there is none */
};

/* Set once by arena_use_huge_pages. huge_hooks are jemalloc's own hooks, except for alloc. */
static extent_hooks_t *default_hooks, huge_hooks;

static bool purges_early;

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

	return size <= ARENA_FINE_MAX ? last / 16 : 4 * power - 17 + (last >> (power - 2) & 3);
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
		waiting->is_cut = nallocx(waiting->size, 0) != waiting->size;
		CHECK(waiting->is_cut ? waiting->size < ARENA_FINE_MAX : nallocx(size, 0) <= waiting->size);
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

/* The owner calls this when it gives memory back to jemalloc. */
static void
purge_if_shrunk(struct pool *pool)
{
	uint64_t bytes = (uint64_t)__atomic_load_n(pool->pages, __ATOMIC_RELAXED) * PAGE_LEN;

	if (bytes > pool->peak_bytes)
		pool->peak_bytes = bytes;
	if (pool->peak_bytes - bytes < EARLY_BYTES || pool->peak_bytes > EARLY_POOL_MAX)
		return;
	pool->peak_bytes = bytes;
	pool_call(pool, "purge");
}

static void
list_page(struct waiting *waiting, struct page *page)
{
	page->next = waiting->pages;
	page->link = &waiting->pages;
	if (page->next)
		page->next->link = &page->next;
	waiting->pages = page;
}

static void
unlist_page(struct page *page)
{
	*page->link = page->next;
	if (page->next)
		page->next->link = page->link;
}

static int
page_flags(const struct arena *arena)
{
	return MALLOCX_ARENA(arena->small.index) | MALLOCX_TCACHE_NONE | MALLOCX_ALIGN(PAGE_LEN);
}

static void
push_free(struct page *page, void *block)
{
	*(void **)block = page->free;
	page->free = block;
}

static void * __attribute__((noinline))
cut_block(struct arena *arena, struct waiting *waiting)
{
	struct page *page = waiting->pages;
	void *block;

	if (!page) {
		page = mallocx(PAGE_LEN, page_flags(arena));
		if (!page)
			return NULL;
		*page = (struct page){ 0 };
		for (size_t end = PAGE_LEN; end >= sizeof *page + waiting->size; end -= waiting->size)
			push_free(page, (uint8_t *)page + end - waiting->size);
		list_page(waiting, page);
	}
	block = page->free;
	CHECK(block);
	page->free = *(void **)block;
	page->used++;
	if (!page->free)
		unlist_page(page);
	return block;
}

/* Returns a small block to jemalloc or to its page. */
static void
free_block(struct arena *arena, struct waiting *waiting, void *block)
{
	struct page *page = (struct page *)((uintptr_t)block & ~(uintptr_t)(PAGE_LEN - 1));

	if (!waiting->is_cut) {
		sdallocx(block, waiting->size, arena->small.flags);
		return;
	}
	if (!page->free)
		list_page(waiting, page);
	push_free(page, block);
	if (--page->used > 0)
		return;
	unlist_page(page);
	sdallocx(page, PAGE_LEN, page_flags(arena));
}

/* Gives up to `count` of a class back to jemalloc, those first that have waited longest. */
static void
let_go(struct arena *arena, struct waiting *waiting, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		free_block(arena, waiting, waiting->blocks[i]);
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
		__builtin_prefetch(block + at, 1);
}

void *
arena_take(struct arena *arena, size_t size)
{
	struct waiting *waiting;

	if (size >= ARENA_LARGE_MIN)
		return mallocx(size, arena->large.flags);
	waiting = &arena->waiting[class_of(size)];
	if (waiting->count == 0)
		return waiting->is_cut ? cut_block(arena, waiting) : mallocx(waiting->size, arena->small.flags);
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
	if (waiting->count < waiting->limit)
		waiting->blocks[waiting->count++] = memory;
	else
		free_block(arena, waiting, memory);
}

uint64_t
arena_active(const struct arena *arena)
{
	size_t pages = __atomic_load_n(arena->small.pages, __ATOMIC_RELAXED) +
	    __atomic_load_n(arena->large.pages, __ATOMIC_RELAXED);

	return (uint64_t)pages * PAGE_LEN;
}

void
arena_flush(struct arena *arena)
{
	unsigned cache = arena->cache;

	for (uint32_t class = 0; class < CLASSES; class++)
		let_go(arena, &arena->waiting[class], arena->waiting[class].count);
	CHECK(mallctl("tcache.flush", NULL, NULL, &cache, sizeof cache) == 0);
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
		if (figure(pools[i], "pdirty") * PAGE_LEN > DIRTY_MIN + arena_active(arena) / 16)
			pool_call(pools[i], "purge");
}
