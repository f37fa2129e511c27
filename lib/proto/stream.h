/*
 * stream.h - protocols over a byte stream: unread bytes <-> requests and responses.
 *
 * Purpose: what memcached over TCP (text, meta, binary) and RESP have in common, so that serve/stream.h can run
 *   either. One call of a parser takes a pass: as many whole commands from the front of the input as there is
 *   room for, at most FRAME_OPS_MAX requests. The composer then appends their replies, in order.
 *   A command of more requests than a pass has room for (mget) goes on in the next one: the state says where.
 * Large values: of a storage command whose value is not whole yet, the parser tells the request so far and the value's
 *   length (`body`), and consumes all before the value. The caller finds room for it, the value's bytes go there as they arrive,
 *   and the parser is called again with body_done until it has consumed something or yields requests: it then reads what follows the value, and
 *   yields the request as its first.
 * Threads: the owner lcore's. Memory: the connection's state is the caller's; views borrow from the input.
 * Invariants: 1. the same bytes in any portions give the same requests and replies. 2. a parser never reads past `input`.
 */
#ifndef PROTO_STREAM_H
#define PROTO_STREAM_H

#include "base/bytes.h"
#include "base/now.h"
#include "base/turn.h"
#include "proto/request.h"

enum {
	/* A value of at least so many bytes that is not whole yet goes to its item directly. */
	STREAM_BODY_MIN = 1024,
	STREAM_STATE_SIZE = 40,
	STREAM_LINE_SIZE = 1792, /* what is said about a connection */
};

/* One connection's place in its protocol; each protocol lays its own struct over `bytes`. All zero: just opened. */
struct stream_state {
	_Alignas(8) uint8_t bytes[STREAM_STATE_SIZE];
};

/* What a pass may need to know of the connection and its node, for CLIENT, INFO and the like. */
struct stream_facts;
struct stream_client;

struct stream_pass {
	/* in */
	const struct now *now;
	struct view input;           /* unread bytes */
	bool finished;               /* no more will come behind them */
	bool is_ahead;               /* earlier passes are still in flight, so the parser must not change the node */
	struct stream_state *state;
	struct blocks *blocks;       /* for what a state must keep longer (a transaction's queue) */
	const struct stream_facts *facts;
	struct request *requests;    /* room for FRAME_OPS_MAX; text_at counts from input */
	bool body_done;              /* the value asked for below has come, and body_request is what it was asked for with: */
	struct view body_value;      /* ... here; data NULL: there was no room, and serve answers in place of the request's execution */
	/* out */
	uint32_t count;              /* requests */
	uint32_t consumed;           /* bytes of input that they cover, or that can be forgotten */
	uint32_t wanted;             /* nothing more can be parsed before so many bytes are unread; 0: whatever comes */
	bool close;                  /* the connection ends after the replies */
	bool more;                   /* stopped for want of room: there may be another whole command behind */
	bool settle;                 /* what is behind is not to be parsed before this pass's reply is composed */
	bool is_held;                /* the next command waits for earlier passes, a pause or memory; with `more` */
	bool lacks_memory;           /* it waits for memory */
	/* A value that is not whole: `consumed` ends before its first byte. */
	bool body;
	struct request body_request; /* op, key, flags, expiry...; the caller copies its key, and hands it in again with body_done */
	uint32_t body_len;           /* 1..VALUE_LEN_MAX */
	uint8_t *body_room;          /* not NULL: the bytes go to this memory of the parser; no request, and no body_done */
};

struct stream_reply {
	const struct frame *frame;
	struct view input;           /* the pass's bytes: text_at counts from here */
	const struct request *requests;
	const struct response *responses; /* a value of at least OUTQ_PIN_MIN bytes may be referred to when it has `pins` */
	uint32_t count;
	const struct now *now;
	struct stream_state *state;
	struct blocks *blocks;
	struct outq *out;
	const struct stream_facts *facts;
	uint32_t work_max;           /* the limit for work_fits() (proto/work.h); 0: none */
	uint64_t waited_ns;          /* since the pass was parsed, if others have run a part of it */
	/* out */
	uint32_t commands;           /* that this call has answered, if the protocol `counts_commands` */
	uint32_t first;              /* earlier calls have composed the replies to the requests before this one */
	uint32_t unfinished;         /* requests left at the limit: call again with the same pass. Only with `settle` */
	uint64_t work;               /* that this call has done */
	bool awaits_waiters;         /* it is unfinished for that reason (resp/delegate/serve_first.h) */
	bool goes_on;                /* a reply needs further passes, even without input. Only with `settle` */
	bool is_broken;              /* compose() has failed because a later part of a reply has, not for lack of room */
	/* out: for a client that caches (proto/tracking.h) */
	uint64_t cached;             /* bit i: it may keep what request i has read */
	bool tracks;                 /* it has changed what it wants to be told, its subscriptions, or MONITOR */
	bool has_untracked_reads;    /* with `tracks`: later replies have values that were read before this change */
};

/* Whether a reply needs led_keys of the facts. A parser says so in the last request of its pass. */
static inline bool
stream_wants_key_count(const struct stream_reply *reply)
{
	const struct request *last = reply->count > 0 ? &reply->requests[reply->count - 1] : NULL;

	return last && last->op == OP_NONE && (last->options & REQUEST_TALLY);
}

/* Something that a connection is told without having asked: keys that its client, or another connection's, has cached are not as they were. */
struct stream_notice {
	enum {
		NOTICE_KEY,
		NOTICE_KEYS,   /* `key` holds several keys, each behind its length in two bytes */
		NOTICE_FLUSH,  /* all keys were flushed */
		NOTICE_LOST,   /* unknown keys have changed; no protocol can say that, so notify() fails */
		NOTICE_BROKEN, /* the connection `redirect` is gone */
	} kind;
	bool redirected;             /* another connection has cached them */
	struct view key;
	uint64_t redirect;
};

/* Walks through the keys that a notice names; *at begins at 0. False: there are no more. */
static inline bool
stream_notice_next_key(const struct stream_notice *notice, uint32_t *at, struct view *key)
{
	if (notice->kind == NOTICE_KEY) {
		*key = notice->key;
		return (*at)++ == 0;
	}
	if (notice->kind != NOTICE_KEYS || *at >= notice->key.len)
		return false;
	*key = view_of(notice->key.data + *at + 2, load_le16(notice->key.data + *at));
	*at += 2 + key->len;
	return true;
}

/* A protocol; constant. */
struct stream_protocol {
	const char *name;
	void (*parse)(struct stream_pass *pass);
	/* False: no room for all of it; the connection is then ended by RST, as its stream would be out of step. */
	bool (*compose)(struct stream_reply *reply);
	/* Whether a request must run atomically with the one before it in its pass. NULL: none must. */
	bool (*is_joined)(const struct request *request);
	/*
	 * Whether the next pass may be parsed although this one has `settle`, provided that other threads execute its
	 * requests and that their keys are copied (serve/pipeline.h). NULL: never.
	 */
	bool (*may_go_ahead)(const struct stream_pass *pass);
	/* The connection has gone before this reply was composed, so `out` is NULL. NULL: that leaves nothing to do. */
	void (*abandon)(const struct stream_reply *reply);
	/* Whether it has a long text (base/long_text.h) that only its client can complete. NULL: it never has. */
	bool (*awaits_rest_of_text)(const struct stream_state *state);
	/* Gives back what the state holds. */
	void (*release)(struct stream_state *state, struct blocks *blocks);
	/*
	 * Appends a notice, if the client understands one. False: it needs this one, but cannot get it.
	 * NULL, as the next function: clients of this protocol do not cache.
	 */
	bool (*notify)(const struct stream_state *state, const struct stream_notice *notice, struct blocks *blocks, struct outq *out);
	/* Whether a notice may stand behind what was composed so far: no reply is under way. */
	bool (*is_between)(const struct stream_state *state);
	/* Writes a line about a connection (insight/client_line.h), and returns its length. NULL: they are not listed. */
	uint32_t (*describe)(const struct stream_facts *facts, const struct stream_client *client,
	    const struct now *now, char line[STREAM_LINE_SIZE]);
	/* The name that a client has given its connection. NULL: there are none. */
	struct view (*client_name)(const struct stream_state *state);
	/* After the users file has changed: whether what the connection waits for is still allowed. NULL: it is. */
	bool (*survives_reload)(const struct stream_facts *facts, const struct stream_client *client,
	    struct stream_state *state, bool have_rights_changed);
	/* Its composer counts and shows its commands (insight/insight.h). Otherwise each request is one. */
	bool counts_commands;
};

/* Looks at the first bytes: text and meta, or binary (0x80). */
extern const struct stream_protocol memcached_stream_protocol;
extern const struct stream_protocol resp_stream_protocol;

#endif
