/* hugemem.c - memory for tables, from DPDK or from the kernel. */
#include "store/hugemem.h"

#include <rte_malloc.h>
#include <sys/mman.h>
#include <unistd.h>

static bool is_abandoned;

void *
hugemem_take(uint64_t bytes)
{
	return rte_zmalloc("table", bytes, 64);
}

void
hugemem_give(void *memory)
{
	if (!is_abandoned)
		rte_free(memory);
}

void
hugemem_abandon(void)
{
	is_abandoned = true;
}

bool
hugemem_is_abandoned(void)
{
	return is_abandoned;
}

void *
hugemem_reserve(uint64_t bytes, bool huge)
{
	void *memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	if (memory == MAP_FAILED)
		return NULL;
	madvise(memory, bytes, huge ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
	return memory;
}

void
hugemem_unreserve(void *memory, uint64_t bytes)
{
	munmap(memory, bytes);
}

void
hugemem_release(void *memory, uint64_t bytes)
{
	const uint64_t page_len = (uint64_t)sysconf(_SC_PAGESIZE), skipped = -(uintptr_t)memory % page_len;

	if (bytes > skipped)
		madvise((uint8_t *)memory + skipped, (bytes - skipped) / page_len * page_len, MADV_DONTNEED);
}
