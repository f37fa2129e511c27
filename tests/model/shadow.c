/*
 * Linked into the unit tests under the address sanitizer, this keeps the sanitizer's shadow memory resident.
 *
 * The sanitizer gives the shadow of each large allocation back to the kernel. The tests create thousands of nodes at
 * the same addresses, and page faults for that shadow took a quarter of their time. The advice changes no result: the
 * sanitizer clears the shadow first.
 */
#include <stddef.h>

/* Replaces __sanitizer::internal_madvise (scripts/build.mk). */
long skip_advice(size_t address, size_t size, int advice) __asm__("__wrap__ZN11__sanitizer16internal_madviseEmmi");

long
skip_advice(size_t address, size_t size, int advice)
{
	(void)address;
	(void)size;
	(void)advice;
	return 0;
}
