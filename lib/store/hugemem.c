/* hugemem.c - the only file of the store that uses DPDK. */
#include "store/hugemem.h"

#include <rte_malloc.h>

void *
hugemem_take(uint64_t bytes)
{
	return rte_zmalloc("table", bytes, 64);
}

void
hugemem_give(void *memory)
{
	rte_free(memory);
}
