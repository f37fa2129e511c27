/*
 * pattern.h - Lua 5.1's string patterns, with a limit on the steps of a search.
 *
 * Purpose: Lua's own matcher can take exponential time and any amount of stack, and no hook interrupts it.
 * How: backtracking with an explicit stack. A pattern has no alternatives or repeated groups, so each quantifier has at
 *   most one open choice. As in Lua, a malformed item is an error only when the search reaches it.
 * Threads: any. Memory: the caller's. Pure.
 * Bounds: PATTERN_CHOICES_MAX quantifiers with an open choice at once.
 * Source: Lua 5.1 Reference Manual, 5.4.1.
 */
#ifndef SCRIPT_PATTERN_H
#define SCRIPT_PATTERN_H

#include "base/view.h"

enum { PATTERN_CAPTURES_MAX = 32, PATTERN_CHOICES_MAX = 256 };

/* The `len` of the empty capture (), which stands for its position. */
#define PATTERN_POSITION UINT32_MAX

struct pattern_span {
	uint32_t start, len;
};

struct pattern_search {
	/* in */
	struct view subject;
	const char *pattern; /* without the anchor ^ */
	bool anchored;
	int64_t steps_left;  /* negative afterwards: the search was abandoned */
	bool (*add_steps)(struct pattern_search *search); /* when they are used up; false, or NULL: there are no more */
	void *context;
	/* out */
	const char *error;   /* NULL: none */
	struct pattern_span match;
	uint32_t capture_count;
	uint32_t unclosed;   /* one bit for each capture */
	struct pattern_span captures[PATTERN_CAPTURES_MAX];
};

/* Finds the first match at or behind `from`. Returns false if there is none, after an error, or without steps. */
bool pattern_find(struct pattern_search *search, uint32_t from);

#endif
