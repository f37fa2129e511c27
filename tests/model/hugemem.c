/* Model of the hugemem leaf: memory from malloc. */
#include "store/hugemem.h"

#include <stdlib.h>
#include <string.h>

void *
hugemem_take(uint64_t bytes)
{
	void *memory = aligned_alloc(64, (bytes + 63) & ~63ull);

	return memory ? memset(memory, 0, bytes) : NULL;
}

void
hugemem_give(void *memory)
{
	free(memory);
}

void *
hugemem_reserve(uint64_t bytes, bool huge)
{
	(void)huge;
	return hugemem_take(bytes);
}

void
hugemem_unreserve(void *memory, uint64_t bytes)
{
	(void)bytes;
	free(memory);
}

/* Word by word, because readers may still search the memory. */
void
hugemem_release(void *memory, uint64_t bytes)
{
	uint64_t *words = memory;

	for (uint64_t i = 0; i < bytes / sizeof *words; i++)
		__atomic_store_n(&words[i], 0, __ATOMIC_RELEASE);
}
