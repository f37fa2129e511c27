/*
 * prefetch.h - starts to load a cache line that will be needed soon.
 *
 * Use these functions instead of the compiler's builtin. GCC takes a function that only prefetches for one without an
 * effect, and deletes its calls unless it has inlined them first. The empty asm statement is such an effect.
 * An address need not be valid.
 */
#ifndef BASE_PREFETCH_H
#define BASE_PREFETCH_H

static inline __attribute__((always_inline)) void
prefetch_read(const void *address)
{
	__builtin_prefetch(address, 0);
	__asm__ volatile("" : :);
}

static inline __attribute__((always_inline)) void
prefetch_write(const void *address)
{
	__builtin_prefetch(address, 1);
	__asm__ volatile("" : :);
}

#endif
