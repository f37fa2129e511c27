/*
 * stream.h - what the handlers of streams share: ids as arguments, opening and storing, and entries in replies.
 *
 * Threads: the owner. Memory: the call's.
 */
#ifndef SERVE_REDIS_TYPES_STREAM_H
#define SERVE_REDIS_TYPES_STREAM_H

#include "collection/xstream_groups.h"
#include "serve/redis/run/reply.h"

/* --- ids (stream_id.c) ------------------------------------------------------------------------ */

/* Whether an argument is exactly this one character. */
static inline bool
stream_is_sign(const struct call *call, uint32_t arg, char sign)
{
	return arg < call->count && call->args[arg].len == 1 && call->args[arg].data[0] == (uint8_t)sign;
}

/* Milliseconds, and perhaps a dash and a sequence number. Without one, that is `sequence`. */
bool stream_parse_id(struct view text, uint64_t sequence, struct xid *id);
/* These fail the call for any other argument. An end of a range may be - or +, or follow a ( to be left out. */
struct xid stream_id_at(struct call *call, uint32_t arg);
struct xid stream_start_at(struct call *call, uint32_t arg);
struct xid stream_end_at(struct call *call, uint32_t arg);
/* The arguments from `first` up to `end`. NULL after a failure. */
struct xid *stream_ids_at(struct call *call, uint32_t first, uint32_t end);

/* --- keys (stream_key.c) ---------------------------------------------------------------------- */

struct stream_key {
	struct xstream stream;
	struct collection *collection;
	struct opened *opened; /* NULL after a failure */
};

/* Returns whether the stream exists. */
bool stream_open(struct call *call, uint32_t arg, struct stream_key *key) ON_WORKER;
/* Must end each handler that may have changed the stream. */
void stream_store(struct call *call, struct stream_key *key) ON_WORKER;
/* Likewise, and wakes the clients that wait for the stream. */
void stream_store_and_wake(struct call *call, struct stream_key *key) ON_WORKER;
/* The date in milliseconds; the time since one, which is 0 if another node's clock was ahead. */
int64_t stream_now(const struct call *call);
int64_t stream_since(const struct call *call, int64_t date_ms);
/* Finds or creates the consumer, who is seen now. The caller puts it. Begins a change. */
struct xconsumer stream_meet_consumer(struct call *call, struct stream_key *key, const struct xgroup *group,
    struct view name);

/*
 * The bytes of entries that a reply without parts should stay within. A consumer whose batch exceeded the limit of a
 * reply would never get past it, so it gets fewer entries.
 */
int64_t stream_reply_room(const struct call *call);
/* Takes an entry's length from *room. Returns false if it must wait for the next command; a first one never must. */
bool stream_take_room(int64_t *room, const struct xstream_entry *entry, bool is_first);

/* Fails with the error of a subcommand whose arguments are wrong. */
void stream_refuse_subcommand(struct call *call);
/* Finds the group of a subcommand's argument 3, or fails. */
bool stream_require_group(struct call *call, struct xstream *stream, struct xgroup *group);

/* --- progress of groups (stream_progress.c) --------------------------------------------------- */

/* What a group's count of read entries depends on. */
struct stream_extent {
	struct xid first, last, max_deleted;
	int64_t added, count;
};

struct stream_extent stream_extent_of(struct xstream *stream);
/* The group is delivered the entry behind its last one. */
void stream_advance_group(struct xgroup *group, const struct stream_extent *extent, struct xid id);
/* The entries that a group has yet to read. Returns false if deletions make that unknown. */
bool stream_lag(const struct xgroup *group, const struct stream_extent *extent, int64_t *lag);

#endif
