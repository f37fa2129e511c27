/*
 * shortest.h - a double as the fewest digits that read back as that number, in the notation of Redis 7.4.
 *
 * Notation: whole numbers up to 2^62 have all their digits. Others get an exponent if they would need eight zeros at
 *   their end, or if they have more than six places and lie outside 0.001 to 10000.
 * Threads: any. Memory: the caller's. Pure.
 */
#ifndef BASE_SHORTEST_H
#define BASE_SHORTEST_H

#include <stdint.h>

enum { SHORTEST_LEN_MAX = 32 };

/* Writes no NUL. Returns the length. */
uint32_t shortest_compose(double number, char text[SHORTEST_LEN_MAX]);

#endif
