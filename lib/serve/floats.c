#include "serve/floats.h"

#include <errno.h>
#include <fenv.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "serve/decimal.h"

static bool
terminate(struct view text, char room[FLOAT_LEN_MAX])
{
	if (text.len >= FLOAT_LEN_MAX)
		return false;
	memcpy(room, text.data, text.len);
	room[text.len] = 0;
	return true;
}

static bool
may_be_number(struct view text)
{
	return text.len > 0 && text.data[0] != ' ' && (text.data[0] < '\t' || text.data[0] > '\r');
}

#if LDBL_MANT_DIG == 64

#define read_extended strtold

long double
float_add(long double a, long double b)
{
	return a + b;
}

long double
float_multiply(long double number, uint16_t factor)
{
	return number * factor;
}

#else

/*
 * IEEE's binary128, as on ARM. It has the exponents of x86's format, so rounding its lowest bits away gives that
 * format, subnormal numbers and overflow included. A result that lies halfway was perhaps rounded to there.
 */
_Static_assert(LDBL_MANT_DIG == 113, "long double is x86's, or binary128");

#define HALF ((unsigned __int128)1 << (LDBL_MANT_DIG - 64 - 1))

union quad {
	long double number;
	unsigned __int128 bits;
};

static bool
is_halfway(long double number)
{
	return (union quad){ number }.bits % (2 * HALF) == HALF;
}

/* The exact result was number + rest. Only the sign of `rest` matters. */
static long double
narrow(long double number, long double rest)
{
	union quad quad = { number };
	bool goes_up = quad.bits & HALF;

	if (!isfinite(number))
		return number;
	if (is_halfway(number))
		goes_up = rest != 0 ? (rest > 0) == (number > 0) : (quad.bits & 2 * HALF) != 0;
	quad.bits = quad.bits - quad.bits % (2 * HALF) + (goes_up ? 2 * HALF : 0);
	return quad.number;
}

static long double
read_rounded(const char *text, int direction)
{
	long double number;

	fesetround(direction);
	number = strtold(text, NULL);
	fesetround(FE_TONEAREST);
	return number;
}

static long double
read_extended(const char *text, char **end)
{
	const long double wide = strtold(text, end);
	const long double number = narrow(wide, !is_halfway(wide) ? 0 :
	    (read_rounded(text, FE_UPWARD) - wide) + (read_rounded(text, FE_DOWNWARD) - wide));

	if (number != wide && (number == 0 || isinf(number)))
		errno = ERANGE;
	return number;
}

/* Dekker's Fast2Sum gives what the addition has lost. */
long double
float_add(long double a, long double b)
{
	const long double sum = a + b;

	return narrow(sum, fabsl(a) >= fabsl(b) ? b - (sum - a) : a - (sum - b));
}

/* The wide product is exact. */
long double
float_multiply(long double number, uint16_t factor)
{
	return narrow(number * factor, 0);
}

#endif

bool
float_parse(struct view text, long double *number)
{
	char room[FLOAT_LEN_MAX], *end;

	if (!may_be_number(text) || !terminate(text, room))
		return false;
	errno = 0;
	*number = read_extended(room, &end);
	return end == room + text.len && !isnan(*number) && (errno != ERANGE || (!isinf(*number) && *number != 0));
}

uint32_t
float_compose(long double number, char text[FLOAT_LEN_MAX])
{
	uint32_t len = (uint32_t)snprintf(text, FLOAT_LEN_MAX, "%.17Lf", number);

	if (memchr(text, '.', len)) {
		while (text[len - 1] == '0')
			len--;
		if (text[len - 1] == '.')
			len--;
	}
	if (len == 2 && text[0] == '-' && text[1] == '0') {
		text[0] = '0';
		len = 1;
	}
	return len;
}

/* Most scores are whole numbers, which need no strtod(). */
static bool
parse_whole(struct view text, double *score)
{
	int64_t number;

	if (!decimal_parse_signed(text, &number))
		return false;
	*score = (double)number;
	return true;
}

bool
score_parse(struct view text, double *score)
{
	char room[FLOAT_LEN_MAX], *end;

	if (parse_whole(text, score))
		return true;
	if (!may_be_number(text) || !terminate(text, room))
		return false;
	errno = 0;
	*score = strtod(room, &end);
	return end == room + text.len && !isnan(*score) && (errno != ERANGE || (!isinf(*score) && *score != 0));
}

bool
score_parse_bound(struct view text, double *score)
{
	char room[FLOAT_LEN_MAX], *end;

	if (parse_whole(text, score))
		return true;
	if (!terminate(text, room))
		return false;
	*score = strtod(room, &end);
	return *end == 0 && !isnan(*score);
}

bool
score_parse_weight(struct view text, double *score)
{
	errno = 0;
	return score_parse_bound(text, score) && errno != ERANGE;
}

/* The C library converts in quadratic time, and needs `exponent_work` for a short number with an exponent. */
static int64_t
estimate_work(struct view text, int64_t exponent_work)
{
	int64_t len = text.len < FLOAT_LEN_MAX ? text.len : 0, work = 16 * len + len * len / 32;

	for (int64_t i = 0; i < len; i++)
		if (text.data[i] > '9')
			return work + exponent_work;
	return work;
}

int64_t
float_work(struct view text)
{
	return estimate_work(text, 16000);
}

int64_t
score_work(struct view text)
{
	return estimate_work(text, 1024);
}
