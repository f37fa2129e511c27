#include "tests/sim/nodes/grace.h"

#include <stddef.h>

#include "base/check.h"
#include "base/now.h"
#include "store/reclaim.h"

#define LOOK_NS (200 * NS_PER_US)

static uint64_t next_stamp = 1;
static struct grace *current;

uint64_t
reclaim_stamp(void)
{
	return next_stamp++;
}

uint64_t
reclaim_completed(void)
{
	return current ? current->completed : 0;
}

void
reclaim_wait(void)
{
	for (uint32_t i = 0; i < WORKER_MAX; i++)
		CHECK(current->seen[i] == 0);
	current->completed = next_stamp;
}

void
grace_enter(struct grace *grace)
{
	current = grace;
}

void
grace_quiescent(struct grace *grace, uint32_t reader)
{
	grace->seen[reader] = next_stamp;
}

void
grace_advance(struct grace *grace, uint64_t now_ns)
{
	if (now_ns < grace->next_ns)
		return;
	grace->next_ns = now_ns + LOOK_NS;
	grace->completed = next_stamp;
	for (uint32_t i = 0; i < WORKER_MAX; i++)
		if (grace->seen[i] != 0 && grace->seen[i] < grace->completed)
			grace->completed = grace->seen[i];
}
