#include "serve/floats.h"

#include <errno.h>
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

bool
float_parse(struct view text, long double *number)
{
	char room[FLOAT_LEN_MAX], *end;

	if (!may_be_number(text) || !terminate(text, room))
		return false;
	errno = 0;
	*number = strtold(room, &end);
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
