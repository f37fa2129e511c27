/*
 * large.h - a connection's values that are longer than VALUE_LEN_MAX (internal to the protocols).
 *
 * Purpose: with memcached.max_item_size, all three protocols store and read large strings (proto/large_string.h).
 * Writing: the value is gathered in a long text, and its request then has a pass of its own. If a plain set finds no
 *   memory, the next pass deletes the old value.
 * Reading: the reply's bytes are fetched in parts (proto/part.h), one pass each. Later replies wait behind them.
 * Threads: the owner lcore's. Memory: the session's `held`, a long text, and a block for each value that is read.
 * Invariants: 1. A pass that may meet a large value settles, so the composer finds the state of its own pass.
 */
#ifndef PROTO_MEMCACHED_LARGE_H
#define PROTO_MEMCACHED_LARGE_H

#include "base/long_text.h"
#include "proto/memcached/stream.h"
#include "proto/stream.h"
#include "proto/stream_facts.h"

struct memcached_session;

/* All zero: the connection has no large value. */
struct memcached_large {
	enum { LARGE_NONE, LARGE_ARRIVES, LARGE_IS_STORED, LARGE_DELETES } stage;
	bool is_refused;          /* there was no memory, so its bytes are thrown away */
	uint32_t filled;
	struct long_text *text;
	struct long_text_wait wait;
	struct request request;   /* without the bytes of its value */
	uint8_t key[KEY_LEN_MAX];
	struct large_reply *replies;
};

/* `facts` is NULL for a datagram. */
static inline uint32_t
memcached_value_len_max(const struct stream_facts *facts)
{
	return facts && facts->item_len_max > VALUE_LEN_MAX ? facts->item_len_max : VALUE_LEN_MAX;
}

/* Lets the requests of a pass that has been parsed meet large values. */
void memcached_large_allow(struct stream_pass *pass);
/* Replaces the body that a pass has asked for. The session must have `held`. */
void memcached_large_begin(struct memcached_session *session, struct stream_pass *pass);
/*
 * Makes the pass if a large value needs it, and returns true then. When the value is whole, it returns false, and has
 * set `body_done`.
 */
bool memcached_large_takes_pass(struct memcached_session *session, struct stream_pass *pass);
/* The parser has made the request of the whole value. `no_memory` is its protocol's `local` for that refusal. */
void memcached_large_end(struct memcached_session *session, struct stream_pass *pass, uint8_t no_memory);

static inline bool
memcached_is_large(const struct request *request, const struct response *response)
{
	return __builtin_expect(request->flags & REQUEST_MAY_PAGE, 0) && response->value.len < response->total_len;
}

static inline uint32_t
memcached_value_len(const struct request *request, const struct response *response)
{
	return memcached_is_large(request, response) ? response->total_len : response->value.len;
}

/* What is written to the stream from now on waits behind the value. */
void memcached_large_put(struct memcached_stream *out, const struct request *request, const struct response *response);

static inline void
memcached_put_value(struct memcached_stream *out, const struct request *request, const struct response *response)
{
	if (memcached_is_large(request, response))
		memcached_large_put(out, request, response);
	else
		memcached_stream_value(out, response->value, response->pins);
}

/* Composes a pass of a session with `held`. `compose` does so for the commands of the client. */
bool memcached_large_compose(struct stream_reply *reply, bool (*compose)(struct stream_reply *reply));
void memcached_large_release(struct memcached_large *large, struct blocks *blocks);

#endif
