/*
 * spin.h - a lock for sections that are short and never block. A lock that is all zero is free.
 */
#ifndef BASE_SPIN_H
#define BASE_SPIN_H

#include <stdbool.h>

struct spin {
	bool is_locked;
};

/* Tells the CPU that this thread only waits. ARM's yield does nothing on most cores, while isb takes a moment. */
static inline void
spin_pause(void)
{
#ifdef __aarch64__
	__asm__ volatile("isb");
#else
	__builtin_ia32_pause();
#endif
}

static inline void
spin_lock(struct spin *spin)
{
	while (__atomic_test_and_set(&spin->is_locked, __ATOMIC_ACQUIRE))
		while (__atomic_load_n(&spin->is_locked, __ATOMIC_RELAXED))
			spin_pause();
}

static inline void
spin_unlock(struct spin *spin)
{
	__atomic_clear(&spin->is_locked, __ATOMIC_RELEASE);
}

#endif
