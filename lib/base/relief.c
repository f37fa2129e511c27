#include "base/relief.h"

enum { CLASS_MIN = 17 }; /* 128 KB for 1 ms, or a short reply for half a second; less is not the peer's fault */

static uint32_t
class_of(struct relief_cost cost)
{
	return cost.bytes ? 63 - (uint32_t)__builtin_clzll(cost.bytes * (cost.waited_ms + 1ull)) : 0;
}

void
relief_begin(struct relief *relief, const struct blocks *blocks)
{
	uint64_t free_bytes = blocks->region_size - blocks->used;

	*relief = (struct relief){ .wanted = blocks->region_size / RELIEF_ENOUGH - free_bytes };
}

void
relief_count(struct relief *relief, struct relief_cost cost)
{
	relief->bytes[class_of(cost)] += cost.bytes;
}

void
relief_choose(struct relief *relief)
{
	uint64_t found = 0;

	for (relief->from = RELIEF_CLASSES; relief->from > CLASS_MIN && found < relief->wanted;)
		found += relief->bytes[--relief->from];
}

bool
relief_takes(struct relief *relief, struct relief_cost cost)
{
	if (class_of(cost) < relief->from)
		return false;
	relief->wanted -= cost.bytes < relief->wanted ? cost.bytes : relief->wanted;
	return true;
}
