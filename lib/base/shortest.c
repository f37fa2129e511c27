#include "base/shortest.h"

#include <math.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FRACTION_BITS = 52, EXPONENT_OF_WHOLE = 1075, PLACES_MAX = 21, SHIFT_MAX = 120, DIGITS_MAX = 17 };

__extension__ typedef unsigned __int128 wide;

/* digits * 10^exponent */
struct decimal {
	uint64_t digits;
	int exponent;
};

/* Tries one more place at a time, in exact arithmetic. That covers every fraction from 0.0001 on. */
static bool
find_places(double number, struct decimal *found)
{
	uint64_t bits, mantissa;
	wide power = 1;
	int shift;

	memcpy(&bits, &number, sizeof bits);
	mantissa = (bits & ((1ull << FRACTION_BITS) - 1)) | 1ull << FRACTION_BITS;
	shift = EXPONENT_OF_WHOLE - (int)(bits >> FRACTION_BITS);
	for (int places = 1; shift > 0 && shift <= SHIFT_MAX && places <= PLACES_MAX; places++) {
		const wide scaled = mantissa * (power *= 10);
		/* A tie goes to the even digit. */
		const wide digits = (scaled + ((wide)1 << (shift - 1)) - 1 + (scaled >> shift & 1)) >> shift;
		const bool is_below = digits << shift < scaled;
		const wide error = is_below ? scaled - (digits << shift) : (digits << shift) - scaled;

		/* Below a power of two, the next double is half as far away. */
		if (error * (is_below && mantissa == 1ull << FRACTION_BITS ? 4 : 2) < power) {
			*found = (struct decimal){ (uint64_t)digits, -places };
			return true;
		}
	}
	return false;
}

/* Any 15 digits survive a normal double, so fewer show as zeros at their end. */
static struct decimal
ask_library(double number)
{
	struct decimal found = { 0 };
	char text[SHORTEST_LEN_MAX];
	int count = isnormal(number) ? 15 : 1;
	const char *at = text;

	for (;; count++) {
		snprintf(text, sizeof text, "%.*e", count - 1, number);
		if (count == DIGITS_MAX || strtod(text, NULL) == number)
			break;
	}
	for (; *at != 'e'; at++)
		if (*at != '.')
			found.digits = found.digits * 10 + (uint64_t)(*at - '0');
	found.exponent = (int)strtol(at + 1, NULL, 10) - (count - 1);
	for (; found.digits % 10 == 0; found.exponent++)
		found.digits /= 10;
	return found;
}

/* Writes at least `width` digits, of which `places` stand behind a point. Returns their end. */
static char *
put_digits(char *at, uint64_t digits, int width, int places)
{
	char *end;

	for (uint64_t rest = digits, count = 0; rest > 0; rest /= 10)
		width += (int)++count > width;
	at = end = at + width + (places > 0);
	for (int i = 0; i < width; i++, digits /= 10) {
		if (i == places && places > 0)
			*--at = '.';
		*--at = (char)('0' + digits % 10);
	}
	return end;
}

static char *
put_decimal(char *at, struct decimal decimal)
{
	int count = 0, magnitude;

	for (uint64_t rest = decimal.digits; rest > 0; rest /= 10)
		count++;
	magnitude = decimal.exponent + count - 1;
	if (decimal.exponent >= 0 && decimal.exponent < 8)
		return put_digits(put_digits(at, decimal.digits, 1, 0), 0, decimal.exponent, 0);
	if (decimal.exponent < 0 && (decimal.exponent > -7 || abs(magnitude) < 4))
		return put_digits(at, decimal.digits, 1 - decimal.exponent, -decimal.exponent);
	at = put_digits(at, decimal.digits, 1, count - 1);
	*at++ = 'e';
	*at++ = magnitude < 0 ? '-' : '+';
	return put_digits(at, (uint64_t)abs(magnitude), 1, 0);
}

uint32_t
shortest_compose(double number, char text[SHORTEST_LEN_MAX])
{
	const double size = fabs(number);
	char *at = text + (signbit(number) && !isnan(number));
	struct decimal decimal;

	text[0] = '-';
	if (!isfinite(number)) {
		memcpy(at, isnan(number) ? "nan" : "inf", 4);
		at += 3;
	} else if (size <= 0x1p62 && size == (double)(int64_t)size) {
		at = put_digits(at, (uint64_t)size, 1, 0);
	} else {
		at = put_decimal(at, find_places(size, &decimal) ? decimal : ask_library(size));
	}
	return (uint32_t)(at - text);
}
