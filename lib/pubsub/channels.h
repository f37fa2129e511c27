/*
 * channels.h - the channels and patterns that the connections of one worker are subscribed to.
 *
 * How: a chained hash table. Patterns are in a list as well, because every message is compared with each of them.
 * Threads: see broker.h. Memory: the buckets are mapped on first use; entries are the caller's.
 * Bounds: all patterns together get the steps of one glob_effort for a message.
 */
#ifndef PUBSUB_CHANNELS_H
#define PUBSUB_CHANNELS_H

#include "base/glob.h"
#include "pubsub/message.h"

enum { CHANNEL_BUCKETS = 1 << 17 }; /* about as many channels as the default tcp.memory holds */

/* Each kind has names of its own. */
enum channel_kind { CHANNEL_PLAIN, CHANNEL_PATTERN, CHANNEL_SHARDED, CHANNEL_KINDS };

struct channel_name {
	enum channel_kind kind;
	uint32_t hash;
	struct view text;
};

struct subscription;

struct channel {
	struct channel *next;                 /* in its bucket */
	struct channel *next_pattern, **link; /* `link` points to the pointer to this pattern */
	struct subscription *first;           /* only for its worker */
	uint32_t hash, subscribers;
	uint16_t len;
	uint16_t literal_len;                 /* of a pattern: the bytes before its first special one */
	uint8_t kind;
	uint8_t text[];
};

struct channels {
	struct channel *patterns;
	struct channel *buckets[CHANNEL_BUCKETS];
};

static inline uint32_t
channel_size(uint32_t len)
{
	return (uint32_t)offsetof(struct channel, text) + len;
}

static inline struct channel_name
channel_name_of(const struct channel *channel)
{
	return (struct channel_name){ channel->kind, channel->hash, view_of(channel->text, channel->len) };
}

struct channel *channels_find(const struct channels *channels, const struct channel_name *name);
/* `channel` has channel_size() bytes. */
void channels_add(struct channels *channels, struct channel *channel, const struct channel_name *name);
void channels_remove(struct channels *channels, struct channel *channel);

/* Whether keyspace notifications may be published to it. */
bool channel_hears_keyspace(const struct channel *channel);

/* Finds the entries that a message goes to. */
struct channel_match {
	const struct channel_name *name;
	struct channel *exact, *pattern;
	bool is_undecided; /* the last entry is a pattern that took too long, so that it may or may not match */
	bool has_effort;
	uint64_t work;     /* as in proto/work.h */
	struct glob_effort effort;
};

/* `name` is a plain or a sharded one. */
void channel_match_begin(struct channel_match *match, const struct channels *channels, const struct channel_name *name);
/* Returns NULL after the last one. */
struct channel *channel_match_next(struct channel_match *match);

#endif
