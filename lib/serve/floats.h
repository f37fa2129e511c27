/*
 * floats.h - floating-point numbers as text, in the forms that Redis accepts and writes.
 *
 * Purpose: INCRBYFLOAT and HINCRBYFLOAT compute with long doubles, and the scores of sorted sets are doubles, which
 *   base/shortest.h writes. Long doubles have the 64 bits of precision of x86 on every machine, so that the nodes of
 *   a cluster compute alike. Use only the functions below for their arithmetic.
 * Threads: any. Memory: the caller's. Pure.
 */
#ifndef SERVE_FLOATS_H
#define SERVE_FLOATS_H

#include "base/view.h"

/* Redis: MAX_LONG_DOUBLE_CHARS; the longest that %.17Lf writes has 4951 characters. */
enum { FLOAT_LEN_MAX = 5 * 1024 };

/* All of the text, without leading blanks. NaN is refused, and so is a number that overflows or underflows to 0. */
bool float_parse(struct view text, long double *number);
/* 17 digits behind the point, without trailing zeros. Returns the length. */
uint32_t float_compose(long double number, char text[FLOAT_LEN_MAX]);
long double float_add(long double a, long double b);
long double float_multiply(long double number, uint16_t factor);

/* By the rules of float_parse(). */
bool score_parse(struct view text, double *score);
/* The end of a range is whatever strtod() takes up to a NUL, even nothing, but not NaN. */
bool score_parse_bound(struct view text, double *score);
/* So is a weight of SORT, but it may not be too large or too small for a double. */
bool score_parse_weight(struct view text, double *score);

/* At most about so many nanoseconds are needed to read or write this text as a long double, or as a double. */
int64_t float_work(struct view text);
int64_t score_work(struct view text);

#endif
