/*
 * allowance.h - the work and the memory that one step has left.
 *
 * Work: a unit is about a nanosecond. Whoever spends some asks allowance_holds() afterwards. In a long step
 *   (serve/redis/run/long_step.h) that call may pause, while the worker runs its rounds.
 * Memory: each part keeps the most that it has ever held in the step, because freed pages stay resident for a while.
 * Threads: the one that runs the step. Memory: none.
 */
#ifndef BASE_ALLOWANCE_H
#define BASE_ALLOWANCE_H

#include <stdbool.h>
#include <stdint.h>

struct allowance {
	int64_t left;     /* negative: the step must end */
	/* The rest is 0 unless the step is a long one. */
	int64_t check_at; /* with less left, `check` is due. Never negative */
	void (*check)(struct allowance *allowance);
	void (*set_apart)(struct allowance *allowance, bool is_apart);
};

bool allowance_check(struct allowance *allowance) __attribute__((cold));

static inline bool
allowance_holds(struct allowance *allowance)
{
	return __builtin_expect(allowance->left >= allowance->check_at, 1) || allowance_check(allowance);
}

/*
 * Encloses code that may take long without spending. Such code runs beside the worker, so it must use only the step's
 * own memory, and the items that the step has found.
 */
static inline void
allowance_set_apart(struct allowance *allowance, bool is_apart)
{
	if (__builtin_expect(allowance->set_apart != 0, 0))
		allowance->set_apart(allowance, is_apart);
}

/* In bytes. */
struct step_memory {
	uint64_t left;
	uint64_t workspace; /* of commands */
	uint64_t heap;      /* by which a script has grown */
	uint64_t reply;     /* to one command of a script */
};

/* Lets one of the parts hold `size` bytes. Returns false if not so much is left. */
static inline bool
step_memory_raise(struct step_memory *memory, uint64_t *part, uint64_t size)
{
	if (size <= *part)
		return true;
	if (size - *part > memory->left)
		return false;
	memory->left -= size - *part;
	*part = size;
	return true;
}

#endif
