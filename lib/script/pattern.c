#include "script/pattern.h"

#include <ctype.h>

/* How far a match has come. */
struct place {
	const char *item;
	uint32_t at;
	uint32_t capture_count, unclosed;
};

/* The characters that one item matches: a literal, a dot, a %class or a [set]. */
struct single {
	const char *start, *end;
};

/* A quantifier that can still match fewer characters, or more if it is lazy. */
struct choice {
	struct place resume;
	struct single single;
	uint32_t least_at;
	bool lazy;
};

struct matcher {
	struct pattern_search *search;
	struct place place;
	uint32_t choice_count;
	struct choice choices[PATTERN_CHOICES_MAX];
};

static bool
fail_with(struct matcher *m, const char *error)
{
	m->search->error = error;
	return false;
}

static bool
has_steps(struct pattern_search *search)
{
	if (search->steps_left < 0 && search->add_steps && !search->add_steps(search))
		search->add_steps = NULL;
	return search->steps_left >= 0;
}

/* --- single characters ------------------------------------------------------------------------ */

/* `name` follows a percent sign. */
static bool
class_has(uint8_t name, uint8_t c)
{
	uint8_t letter = name | 32;
	bool has;

	switch (isalpha(name) ? letter : 0) {
	case 'a': has = isalpha(c); break;
	case 'c': has = iscntrl(c); break;
	case 'd': has = isdigit(c); break;
	case 'l': has = islower(c); break;
	case 'p': has = ispunct(c); break;
	case 's': has = isspace(c); break;
	case 'u': has = isupper(c); break;
	case 'w': has = isalnum(c); break;
	case 'x': has = isxdigit(c); break;
	case 'z': has = c == 0; break;
	default: return name == c;
	}
	return has == (name == letter); /* a capital letter names the complement */
}

static bool
set_has(struct single set, uint8_t c)
{
	bool negated = set.start[1] == '^';
	const uint8_t *member = (const uint8_t *)set.start + 1 + negated, *bracket = (const uint8_t *)set.end - 1;
	bool has = false;

	while (member < bracket && !has) {
		if (member[0] == '%') {
			has = class_has(member[1], c);
			member += 2;
		} else if (bracket - member > 2 && member[1] == '-') {
			has = c >= member[0] && c <= member[2];
			member += 3;
		} else {
			has = *member++ == c;
		}
	}
	return has != negated;
}

/* Reads the single at the current place, and moves behind it. */
static bool
take_single(struct matcher *m, struct single *single)
{
	const char *start = m->place.item, *end = start + 1;

	if (*start == '%' && *end++ == 0)
		return fail_with(m, "malformed pattern (ends with '%')");
	if (*start == '[') {
		const char *first = end + (*end == '^'); /* it is a member even if it is a bracket */

		for (end = first; *end != 0 && (end == first || *end != ']'); end++)
			end += end[0] == '%' && end[1] != 0;
		if (*end++ == 0)
			return fail_with(m, "malformed pattern (missing ']')");
	}
	*single = (struct single){ start, end };
	m->place.item = end;
	m->search->steps_left -= end - start;
	return true;
}

static bool
matches_at(struct matcher *m, struct single single, uint32_t at)
{
	struct pattern_search *search = m->search;
	uint8_t c;

	search->steps_left -= single.end - single.start;
	if (at == search->subject.len || !has_steps(search))
		return false;
	c = search->subject.data[at];
	if (*single.start == '[')
		return set_has(single, c);
	if (*single.start == '%')
		return class_has((uint8_t)single.start[1], c);
	return *single.start == '.' || (uint8_t)*single.start == c;
}

/* --- items; each returns false if it does not match ------------------------------------------- */

static bool
match_repeated(struct matcher *m)
{
	struct place *place = &m->place;
	struct single single;
	uint32_t least_at;
	char quantifier;

	if (!take_single(m, &single))
		return false;
	quantifier = *place->item;
	if (quantifier != '*' && quantifier != '?' && quantifier != '-') {
		if (!matches_at(m, single, place->at++))
			return false;
		if (quantifier != '+')
			return true;
	}
	place->item++;
	least_at = place->at;
	while (quantifier != '-' && (quantifier != '?' || place->at == least_at) && matches_at(m, single, place->at))
		place->at++;
	if (quantifier != '-' && place->at == least_at)
		return true;
	if (m->choice_count == PATTERN_CHOICES_MAX)
		return fail_with(m, "pattern too complex: 256 quantifiers at most");
	m->choices[m->choice_count++] = (struct choice){ *place, single, least_at, quantifier == '-' };
	return true;
}

static bool
open_capture(struct matcher *m)
{
	struct place *place = &m->place;
	bool is_position = place->item[1] == ')';

	if (place->capture_count == PATTERN_CAPTURES_MAX)
		return fail_with(m, "too many captures");
	m->search->captures[place->capture_count] = (struct pattern_span){ place->at, PATTERN_POSITION };
	place->unclosed |= (uint32_t)!is_position << place->capture_count;
	place->capture_count++;
	place->item += 1 + is_position;
	return true;
}

static bool
close_capture(struct matcher *m)
{
	struct place *place = &m->place;
	uint32_t index;

	if (place->unclosed == 0)
		return fail_with(m, "invalid pattern capture");
	index = 31 - (uint32_t)__builtin_clz(place->unclosed);
	m->search->captures[index].len = place->at - m->search->captures[index].start;
	place->unclosed &= ~(1u << index);
	place->item++;
	return true;
}

/* %1 to %9 */
static bool
match_capture_again(struct matcher *m)
{
	struct pattern_search *search = m->search;
	struct place *place = &m->place;
	uint32_t index = (uint32_t)(place->item[1] - '1');
	struct pattern_span span;

	if (index >= place->capture_count || (place->unclosed >> index & 1))
		return fail_with(m, "invalid capture index");
	span = search->captures[index];
	if (span.len > search->subject.len - place->at)
		return false;
	search->steps_left -= span.len / 16;
	place->item += 2;
	place->at += span.len;
	return memcmp(search->subject.data + span.start, search->subject.data + place->at - span.len, span.len) == 0;
}

/* %bxy */
static bool
match_balanced(struct matcher *m)
{
	struct view subject = m->search->subject;
	struct place *place = &m->place;
	const uint8_t *pair = (const uint8_t *)place->item + 2;
	uint32_t depth = 1, start = place->at;

	if (pair[0] == 0 || pair[1] == 0)
		return fail_with(m, "unbalanced pattern");
	if (start == subject.len || subject.data[start] != pair[0])
		return false;
	for (place->at++; depth > 0 && place->at < subject.len; place->at++) {
		if (subject.data[place->at] == pair[1])
			depth--;
		else
			depth += subject.data[place->at] == pair[0];
	}
	m->search->steps_left -= place->at - start;
	place->item += 4;
	return depth == 0;
}

/* %f[set]. Before and behind the subject stands a NUL. */
static bool
match_frontier(struct matcher *m)
{
	struct view subject = m->search->subject;
	uint32_t at = m->place.at;
	struct single set;

	m->place.item += 2;
	if (*m->place.item != '[')
		return fail_with(m, "missing '[' after '%f' in pattern");
	if (!take_single(m, &set))
		return false;
	m->search->steps_left -= 2 * (set.end - set.start);
	return !set_has(set, at > 0 ? subject.data[at - 1] : 0) &&
	    set_has(set, at < subject.len ? subject.data[at] : 0);
}

static bool
match_item(struct matcher *m)
{
	const char *item = m->place.item;

	if (item[0] == '(' || item[0] == ')')
		return item[0] == '(' ? open_capture(m) : close_capture(m);
	if (item[0] == '$' && item[1] == 0) {
		m->place.item++;
		return m->place.at == m->search->subject.len;
	}
	if (item[0] == '%' && (item[1] == 'b' || item[1] == 'f'))
		return item[1] == 'b' ? match_balanced(m) : match_frontier(m);
	if (item[0] == '%' && isdigit((uint8_t)item[1]))
		return match_capture_again(m);
	return match_repeated(m);
}

/* --- the search ------------------------------------------------------------------------------- */

/* Continues at the newest choice that has another way. Captures that were closed before it are still valid. */
static bool
backtrack(struct matcher *m)
{
	for (; m->choice_count > 0; m->choice_count--) {
		struct choice *choice = &m->choices[m->choice_count - 1];

		if (choice->lazy ? !matches_at(m, choice->single, choice->resume.at) :
		    choice->resume.at == choice->least_at)
			continue;
		choice->resume.at = choice->lazy ? choice->resume.at + 1 : choice->resume.at - 1;
		m->place = choice->resume;
		return true;
	}
	return false;
}

static bool
match_from(struct matcher *m, uint32_t at)
{
	struct pattern_search *search = m->search;

	m->place = (struct place){ .item = search->pattern, .at = at };
	m->choice_count = 0;
	for (search->steps_left--; has_steps(search) && *m->place.item != 0; search->steps_left--)
		if (!match_item(m) && (search->error || !backtrack(m)))
			return false;
	search->match = (struct pattern_span){ at, m->place.at - at };
	search->capture_count = m->place.capture_count;
	search->unclosed = m->place.unclosed;
	return search->steps_left >= 0;
}

bool
pattern_find(struct pattern_search *search, uint32_t from)
{
	struct matcher m;

	m.search = search;
	search->error = NULL;
	for (uint32_t at = from; at <= search->subject.len; at++) {
		if (match_from(&m, at))
			return true;
		if (search->anchored || search->error || !has_steps(search))
			break;
	}
	return false;
}
