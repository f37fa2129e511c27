#include "pubsub/channels.h"

#include "base/check.h"

enum { WORK_PER_PATTERN = 8, WORK_PER_STEP = 4 };

struct channel *
channels_find(const struct channels *channels, const struct channel_name *name)
{
	struct channel *channel = channels->buckets[name->hash % CHANNEL_BUCKETS];

	while (channel && (channel->hash != name->hash || channel->kind != name->kind ||
	    !view_equal(view_of(channel->text, channel->len), name->text)))
		channel = channel->next;
	return channel;
}

static bool
is_special(uint8_t c)
{
	return c == '*' || c == '?' || c == '[' || c == '\\';
}

void
channels_add(struct channels *channels, struct channel *channel, const struct channel_name *name)
{
	struct channel **bucket = &channels->buckets[name->hash % CHANNEL_BUCKETS];

	CHECK(name->text.len <= CHANNEL_LEN_MAX);
	*channel = (struct channel){ .next = *bucket, .hash = name->hash, .len = (uint16_t)name->text.len,
		.kind = (uint8_t)name->kind };
	if (name->text.len > 0)
		memcpy(channel->text, name->text.data, name->text.len);
	*bucket = channel;
	if (name->kind != CHANNEL_PATTERN)
		return;
	while (channel->literal_len < channel->len && !is_special(channel->text[channel->literal_len]))
		channel->literal_len++;
	channel->next_pattern = channels->patterns;
	channel->link = &channels->patterns;
	if (channels->patterns)
		channels->patterns->link = &channel->next_pattern;
	channels->patterns = channel;
}

void
channels_remove(struct channels *channels, struct channel *channel)
{
	struct channel **link = &channels->buckets[channel->hash % CHANNEL_BUCKETS];

	while (*link != channel)
		link = &(*link)->next;
	*link = channel->next;
	if (channel->kind != CHANNEL_PATTERN)
		return;
	*channel->link = channel->next_pattern;
	if (channel->next_pattern)
		channel->next_pattern->link = channel->link;
}

bool
channel_hears_keyspace(const struct channel *channel)
{
	const struct view prefix = view_text("__key");
	const bool is_pattern = channel->kind == CHANNEL_PATTERN;
	const struct view literal = view_of(channel->text, is_pattern ? channel->literal_len : channel->len);

	return channel->kind != CHANNEL_SHARDED &&
	    (view_begins_with(literal, prefix) || (is_pattern && view_begins_with(prefix, literal)));
}

/* --- matching --------------------------------------------------------------------------------- */

void
channel_match_begin(struct channel_match *match, const struct channels *channels, const struct channel_name *name)
{
	match->name = name;
	match->exact = channels_find(channels, name);
	match->pattern = name->kind == CHANNEL_PLAIN ? channels->patterns : NULL;
	match->is_undecided = match->has_effort = false;
	match->work = 0;
}

static bool
may_match(struct channel_match *match, const struct channel *pattern)
{
	const struct view text = match->name->text;
	uint64_t before;
	bool matches;

	match->work += WORK_PER_PATTERN;
	if (text.len == 0) /* in Redis not even a star matches it */
		return pattern->len == 0;
	if (!view_begins_with(text, view_of(pattern->text, pattern->literal_len)))
		return false;
	if (pattern->literal_len + 1 == pattern->len && pattern->text[pattern->literal_len] == '*')
		return true;
	if (!match->has_effort) /* it has 4 KiB, which most messages need not clear */
		match->effort = (struct glob_effort){ 0 };
	match->has_effort = true;
	before = match->effort.steps;
	matches = glob_matches(view_of(pattern->text, pattern->len), text, false, &match->effort);
	match->work += WORK_PER_STEP * (match->effort.steps - before);
	match->is_undecided = glob_recover(&match->effort);
	return matches || match->is_undecided;
}

struct channel *
channel_match_next(struct channel_match *match)
{
	struct channel *found = match->exact;

	match->exact = NULL;
	match->is_undecided = false;
	for (; !found && match->pattern; match->pattern = match->pattern->next_pattern)
		if (may_match(match, match->pattern))
			found = match->pattern;
	return found;
}
