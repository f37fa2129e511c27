/*
 * prefetch.h - starts to load a cache line that will be needed soon.
 *
 * Use these functions instead of the compiler's builtin. GCC takes a function that only prefetches for one without an
 * effect, and deletes its calls unless it has inlined them first. The empty asm statement is such an effect.
 * An address need not be valid.
 */
#ifndef BASE_PREFETCH_H
#define BASE_PREFETCH_H

#include <stddef.h>
#include <stdint.h>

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

static inline __attribute__((always_inline)) void
prefetch_read_all(const void *address, size_t len)
{
	for (uintptr_t at = (uintptr_t)address & ~(uintptr_t)63; at < (uintptr_t)address + len; at += 64)
		prefetch_read((const void *)at);
}

static inline __attribute__((always_inline)) void
prefetch_write_all(const void *address, size_t len)
{
	for (uintptr_t at = (uintptr_t)address & ~(uintptr_t)63; at < (uintptr_t)address + len; at += 64)
		prefetch_write((const void *)at);
}

#endif
