/*
 * request.h - what every protocol parses into, and composes from.
 *
 * Purpose: one execution path for all protocols. A parser turns bytes into
 *   `struct request`s; serve fills one `struct response` each; a composer turns
 *   them into bytes again.
 * Memory: views borrow from the frame (requests) or from an item under RCU
 *   (responses) and die at the end of the burst.
 * Invariants: 1. key.len is 1..KEY_LEN_MAX (RESP: STORED_KEY_LEN_MAX) for every operation
 *   that has a key (op_has_key). 2. value.len <= VALUE_LEN_MAX, but see large_string.h.
 *   3. A request with op OP_NONE is not executed: its response is already decided by the parser (local).
 */
#ifndef PROTO_REQUEST_H
#define PROTO_REQUEST_H

#include "base/counters.h"
#include "base/frame_key.h"
#include "base/pkt.h"
#include "base/view.h"
#include "proto/operation.h"

enum { OP_STATUS_FIRST_CAUSE = 128 };

enum op_status {
#define OP_STATUS(suffix, number, name, text) OP_STATUS_##suffix = number,
#include "proto/op_status.def"
#undef OP_STATUS
	/*
	 * BUSY, as far as programs go, with a reason: this node has no table yet. Never on the native protocol's wire: its clients ask again
	 * after BUSY, and would give up after a status that they do not know.
	 */
	OP_STATUS_NOT_JOINED = 255,
	/* Likewise, for a node that has left its cluster or has no majority (serve/condition.h). */
	OP_STATUS_HAS_LEFT = 253,
	OP_STATUS_NO_MAJORITY = 252,
	OP_STATUS_DORMANT = 251, /* likewise, for a slot that waits for a disk (cluster/dormant.h) */
	OP_STATUS_DISPUTED = 250, /* likewise, until the operator chooses a history (cluster/dispute.h) */
	/* Only for what Redis clients ask: the key has another type than the command needs. */
	OP_STATUS_WRONG_TYPE = 254,
	OP_STATUS_OVER_LIMIT = 249, /* likewise: too much for one step, so nothing was executed */
	/* BUSY with its cause (busy.h). */
#define BUSY(suffix, ...) OP_STATUS_BUSY_##suffix = OP_STATUS_FIRST_CAUSE + BUSY_##suffix,
#define UNAVAILABLE(...)
#include "base/busy.def"
};
_Static_assert(OP_STATUS_FIRST_CAUSE + BUSY_CAUSE_COUNT <= OP_STATUS_OVER_LIMIT, "each cause has its own status");

/* With or without a cause. */
static inline bool
op_status_is_busy(uint32_t status)
{
	return status == OP_STATUS_BUSY || status - OP_STATUS_FIRST_CAUSE < BUSY_CAUSE_COUNT;
}

const char *op_status_name(enum op_status status); /* "unknown" for a number without a name */
const char *op_status_text(enum op_status status);
/* The same where nothing can have changed: the text does not warn of a write. */
const char *op_status_text_of_read(enum op_status status);

/* The low 16 bits keep their places on the wires. peer/batch.c says how the others reach another node. */
enum request_flag {
	REQUEST_ADD = 1,       /* SET, UPLOAD_COMMIT only when missing; GUARD: claim the item */
	REQUEST_REPLACE = 2,   /* SET, UPLOAD_COMMIT, SIGNED INCR only when present */
	REQUEST_CAS = 4,       /* only when the version is `version` */
	REQUEST_CREATE = 8,    /* INCR, DECR: create from `initial` when missing */
	REQUEST_AS_READ = REQUEST_CREATE, /* QUERY: it is routed like a GET, if its key has no pages */
	REQUEST_RANGE = 16,    /* GET: from `offset` of `version` */
	REQUEST_ONCE = 32,     /* (client, sequence) names this write: at most once */
	REQUEST_FOREIGN = 64,  /* serve: belongs to another worker, mailed; no response here */
	REQUEST_TRUST_SLOT = 128, /* slot came from the wire; a miss recomputes it, a write verifies it */
	/* memcached meta: the rest of what changes execution */
	REQUEST_NO_VALUE = 256, /* GET: hit or miss only */
	REQUEST_KEEP_WIDTH = 512, /* INCR, DECR in memcached's way: see memcached.h */
	REQUEST_NO_BUMP = 1024, /* GET: not to be counted for eviction */
	/* a cluster */
	REQUEST_WITH_TTL = 2048, /* GET, GAT of another node: the answer tells the time left */
	REQUEST_SLOT_KNOWN = 4096, /* serve has computed the slot */
	REQUEST_STATE = 8192, /* GET, GAT: `options` are read, and the response tells the item's state (memcached meta) */
	REQUEST_LEVEL = 3 << 14, /* two bits: enum level (proto/level.h) */
	REQUEST_FLAT = 1 << 16,    /* GET, GAT, META: a large collection's pages are wanted (flat.h) */
	REQUEST_DURABLE = 1 << 17, /* writes and FLUSH: answer after a sync (serve/durable.h) */
	/* The response's version is item_cas(), and its offset is the seconds since the last use, and 1. */
	REQUEST_MEMCACHED = 1 << 18,
	REQUEST_MAY_PAGE = 1 << 19, /* APPEND, PREPEND; memcached's GET, GAT: a large string is welcome */
	REQUEST_PAGED = 1 << 20,    /* serve: a SET, APPEND or SETRANGE runs as an attempt, because it writes pages */
	/* Reads at replicas (serve/replica_read.h). These stay on the node. */
	REQUEST_ANY_COPY = 1 << 21,      /* a plain GET: at the default level, any owner in sync may answer it */
	REQUEST_SHOWS_VERSION = 1 << 22, /* with ANY_COPY: the client gets the version, and may use it for CAS */
	REQUEST_AT_REPLICA = 1 << 23,    /* serve: this replica answers it in this burst, with `item` */
	REQUEST_FOR_LEADER = 1 << 24,    /* serve: this replica does not answer it */
	REQUEST_AFTER = 1 << 25, /* with ONCE: only after the client's write number `sequence - after` (serve/pipeline.h) */
	REQUEST_HAS_DIGEST = 1 << 26, /* serve: the worker that has received it has computed `digest` */
	REQUEST_OFFERS_ITEM = 1 << 27, /* serve: that worker has built the item of this SET, in `offer` */
};

/* What protocols over streams ask beyond request_flag; `options` is only read of operations other than a plain GET. */
enum request_option {
	REQUEST_OLD = 1,          /* SET, DELETE: answer with the value that was there (RESP: SET GET, GETDEL) */
	REQUEST_KEEP_TTL = 2,     /* SET, GAT; DELETE with STALE: the present expiry stays */
	REQUEST_COMPARE = 4,      /* DELETE, TOUCH, SET: only when the present value is `value`; SET: or when there is none, without REPLACE */
	REQUEST_TTL_NONE = 8,     /* TOUCH, SIGNED INCR: only without expiry */
	REQUEST_TTL_SOME = 16,    /* TOUCH: only with one */
	REQUEST_TTL_LATER = 32,   /* TOUCH: only when the new expiry is later (no expiry is the latest) */
	REQUEST_TTL_EARLIER = 64, /* TOUCH: only when it is earlier */
	REQUEST_SIGNED = 128,     /* INCR: by the signed `delta`; a missing key counts as 0, without REPLACE; keeps the expiry if `expiry_ms` is 0; overflow is an error */
	REQUEST_FLOAT = 256,      /* INCR: by the decimal number in `value`; the response's value is the new one's text */
	REQUEST_CREATE_EMPTY = 512, /* APPEND, PREPEND: a missing key counts as empty */
	REQUEST_ITEM = 1024,      /* SET and the like: the value stands in `item` already, which is published */
	/* memcached meta */
	REQUEST_STALE = 2048,     /* DELETE: mark as stale instead; SET: with CAS that is too old, store marked as stale */
	REQUEST_VIVIFY = 4096,    /* GAT: make an empty item with expiry `initial` when missing; it has the token to refill */
	REQUEST_RECACHE = 8192,   /* GET, GAT: of what ends a second before `handle` (wall ms), one reader gets the token */
	REQUEST_RENEW = 16384,    /* INCR, DECR: a number that is there has expiry `handle` from now on */
	REQUEST_NEW_CAS = 1 << 15, /* an item that is stored has the CAS value request_new_cas() */
	REQUEST_EMPTY = 1 << 16,   /* DELETE: store an empty value instead, with `client_flags` and `expiry_ms` */
	/* RESP */
	REQUEST_TTL_ADD = 1 << 20, /* TOUCH: `expiry_ms` milliseconds are added to the present expiry (with TTL_SOME) */
	REQUEST_PAST = 1 << 25,    /* TOUCH, GAT: an expiry that has passed deletes at once */
	REQUEST_FIRST = 1 << 26,   /* SIGNED INCR: the expiry is set only when the sum is `delta` */
	REQUEST_ANEW = 1 << 27,    /* SIGNED INCR: what has no expiry counts as missing */
	/* serve */
	REQUEST_MAY_PAUSE = 1 << 18, /* writes: other clients' requests may run before this one (serve/budget.h) */
};

/* The `options` of OP_KEYS and other shard jobs. They use the bits that enum request_option leaves free. */
enum listing_option {
	REQUEST_DETAILS = 1 << 17, /* with WIDE: KEYS_DETAILS_LEN bytes follow each key, as the response's offset says */
	REQUEST_WIDE = 1 << 21,    /* lengths of keys have two bytes, little-endian, and pages KEYS_WIDE_MAX */
	REQUEST_TALLY = 1 << 22,   /* the shard's items, with IN_SLOT the slot's, are only counted, all at once */
	REQUEST_RANDOM = 1 << 23,  /* any key, by the random `version`; with `offset` 1, at `handle` or behind */
	REQUEST_IN_SLOT = 1 << 24, /* only keys of this very slot */
	REQUEST_HELD = 1 << 28,    /* also copies of what other nodes lead */
	REQUEST_HASHES = 1 << 29,  /* only those of hashes */
	REQUEST_STRINGS = 1 << 30, /* only those of strings */
	REQUEST_TYPED = 3 << 29,   /* only those of enum value_type `client_flags` */
};

/* Bytes of a page of KEYS with REQUEST_WIDE: a key of RESP_KEY_LEN_MAX fits. */
enum { KEYS_WIDE_MAX = 16384 };
/* Little-endian: u64 CAS value, u64 ms left (0: no expiry), u32 seconds since the last use, u32 value length, u32 client flags, u8 whether it was read. */
enum { KEYS_DETAILS_LEN = 29 };

/* The latest expiry: an item has room for 48 bits of milliseconds, until the year 10889. */
#define EXPIRY_MS_MAX ((1ull << 48) - 1)

/* A point in time as an expiry: never 0, which is none. */
static inline uint64_t
expiry_at(int64_t wall_ms)
{
	if (wall_ms <= 0)
		return 1;
	return (uint64_t)wall_ms < EXPIRY_MS_MAX ? (uint64_t)wall_ms : EXPIRY_MS_MAX;
}

/* An expiry, or 0, by a clock that is `ahead` ms ahead of the one that it was told by. The latest is the latest by every clock. */
static inline uint64_t
expiry_moved(uint64_t expiry_ms, int64_t ahead)
{
	return expiry_ms == 0 || expiry_ms == EXPIRY_MS_MAX ? expiry_ms : expiry_at((int64_t)(expiry_ms + (uint64_t)ahead));
}

enum { EXPIRY_LEEWAY_DIVISOR = 1000, EXPIRY_LEEWAY_MAX_MS = 10000 };

/*
 * How far to move an expiry from another node. `ahead`: this node's clock minus `sent_ms`, the sender's at sending.
 * That difference includes the time in transit, which must not alter a date that a client has named. So a difference
 * that is negligible beside the remaining lifetime is ignored.
 */
static inline int64_t
expiry_skew(uint64_t expiry_ms, uint64_t sent_ms, int64_t ahead)
{
	const uint64_t share = expiry_ms > sent_ms ? (expiry_ms - sent_ms) / EXPIRY_LEEWAY_DIVISOR : 0;
	const int64_t leeway = share < EXPIRY_LEEWAY_MAX_MS ? (int64_t)share : EXPIRY_LEEWAY_MAX_MS;

	return ahead >= -leeway && ahead <= leeway ? 0 : ahead;
}

/* An expiry that was sent at `sent_ms` of the sender's clock, for a receiver whose clock shows `now_ms`. */
static inline uint64_t
expiry_received(uint64_t expiry_ms, uint64_t sent_ms, uint64_t now_ms)
{
	return expiry_moved(expiry_ms, expiry_skew(expiry_ms, sent_ms, (int64_t)(now_ms - sent_ms)));
}

struct request {
	struct view key;
	uint64_t digest;      /* keyed hash; set by serve */
	uint32_t flags;       /* enum request_flag */
	uint16_t slot;        /* 0..16383 */
	uint8_t op;           /* enum op */
	uint8_t index;        /* position in its frame */
	uint16_t verb;        /* the protocol's own command code, for its composer */
	/* Only for operations other than a plain GET: */
	uint16_t local;       /* OP_NONE: the protocol's own reply code */
	uint8_t database;     /* only until the key has its prefix (base/database.h) */
	uint16_t after;       /* AFTER */
	struct view value;    /* SET, APPEND, PREPEND, UPLOAD_CHUNK */
	uint64_t version;     /* CAS, RANGE */
	uint64_t expiry_ms;   /* absolute wall ms; 0 never; SET, TOUCH, GAT, CREATE, FLUSH, UPLOAD_BEGIN */
	uint64_t delta;       /* INCR, DECR; KEYS of a stream: id of the member whose shard is meant, 0: this node */
	uint64_t initial;     /* CREATE; VIVIFY: expiry */
	uint64_t handle;      /* UPLOAD_*; KEYS, EXPIRE: cursor; RECACHE, RENEW: wall ms */
	uint64_t client;      /* ONCE */
	uint64_t sequence;    /* ONCE */
	uint64_t floor;       /* ONCE: sequences below it are settled and will not come again */
	uint32_t client_flags; /* FLUSH: the scope (base/database.h) */
	uint32_t offset;      /* RANGE, UPLOAD_CHUNK, TOPOLOGY: bytes; STATS: lines */
	uint32_t length;      /* RANGE: most bytes wanted; UPLOAD_BEGIN: total length; KEYS, EVICT: most items */
	uint32_t text_at;     /* memcached, RESP: where in the datagram or pass the command starts */
	uint32_t options;     /* enum request_option */
	union {
		/*
		 * REQUEST_ITEM: unpublished, of the shard's own arena. REQUEST_AT_REPLICA: what the replica has
		 * found in this burst
		 */
		struct item *item;
		struct offer *offer;    /* REQUEST_OFFERS_ITEM (serve/offer.h) */
		struct long_text *text; /* that has a value longer than VALUE_LEN_MAX; NULL: a block has it */
	};
};

static inline bool
request_is_handled_read(const struct request *request)
{
	return request->op == OP_QUERY && (request->flags & REQUEST_AS_READ);
}

/* Whether it looks at one key and changes nothing, and any worker may try to run it. */
static inline bool
request_is_read(const struct request *request)
{
	return op_is_read(request->op) || request_is_handled_read(request);
}

static inline bool
request_is_durable(const struct request *request)
{
	return (request->flags & REQUEST_DURABLE) && op_may_be_durable(request->op);
}

/* Whether `delta` is the id of the member that is to run it. */
static inline bool
request_names_member(const struct request *request)
{
	return (request->op == OP_KEYS || op_is_for_member(request->op)) && request->delta != 0;
}

/* Whether `slot` only selects one of a node's workers, which need not own that slot. */
static inline bool
request_names_worker(const struct request *request)
{
	return op_is_shard_job(request->op) && !(request->options & REQUEST_IN_SLOT);
}

/* Whether an OP_META is for OBJECT FREQ. */
static inline bool
request_wants_frequency(const struct request *request)
{
	return request->op == OP_META && request->delta == 1;
}

/* 0: none. It stands in two fields that no such write needs otherwise. */
static inline uint64_t
request_new_cas(const struct request *request)
{
	return request->options & REQUEST_NEW_CAS ? (uint64_t)request->length << 32 | request->offset : 0;
}

static inline void
request_set_new_cas(struct request *request, uint64_t cas)
{
	request->options |= cas ? REQUEST_NEW_CAS : 0;
	request->length = (uint32_t)(cas >> 32);
	request->offset = (uint32_t)cas;
}

/* Of an item before the request: memcached's meta commands. */
enum response_state {
	RESPONSE_FETCHED = 1,    /* it was read since it was stored */
	RESPONSE_STALE = 2,
	RESPONSE_TOKEN_SENT = 4, /* another reader was told to refill it */
	RESPONSE_WON = 8,        /* this one is */
	RESPONSE_COLLECTION = 32, /* META: it is no string for Redis clients (collection/type.h) */
};

struct response {
	struct view key;      /* in the item, when there is one: the frame may be overwritten */
	struct view value;    /* in the item (GET, GAT), in serve's scratch (STATS, TOPOLOGY, KEYS) */
	uint64_t version;     /* KEYS: epoch of the table by which the keys were chosen; 0: none.
	                       * COMMAND, QUERY, PART: nanoseconds of the execution, or 0 */
	uint64_t expiry_ms;   /* absolute; 0 never */
	uint64_t number;      /* INCR, DECR: new value; UPLOAD_BEGIN: handle; KEYS, EXPIRE: next cursor, 0 at the end; META: uses of late */
	uint32_t offset;      /* where value starts in the whole value; KEYS: bytes of each key's details, or for a
	                       * wide page without details, a number that changes when keys move */
	uint32_t total_len;   /* of the whole value; STATS: number of lines; KEYS, EVICT, EXPIRE: items */
	uint32_t client_flags; /* KEYS, EVICT, EXPIRE: shards of the node that hold keys */
	uint8_t status;       /* enum op_status */
	bool has_item;        /* version, expiry, flags, total_len and key are set */
	uint8_t state;        /* enum response_state, of what asked for it; COMMAND, QUERY: see resp/refusal.h */
	uint16_t *pins;       /* of the item that value stands in; NULL: it stands elsewhere, until the burst ends */
};

/*
 * One datagram parsed: a run of requests that are answered together.
 * The protocol's own header fields stay in here for its composer.
 */
struct frame {
	struct datagram *datagram;
	uint32_t first;       /* index of its first request in the burst's array */
	uint16_t count;       /* requests */
	uint8_t service;      /* enum service */
	uint8_t verdict;      /* native: enum native_verdict; others 0 */
	bool proven;          /* the source owns its address: replies may be larger than the request */
	bool authenticated;   /* native: carries a tag */
	bool is_put_off;      /* none of its mail runs in this round (serve/run_pace.c) */
	bool uncommitted;     /* it wrote to this worker's shard, or read what is staged there (serve/commit_wait.h) */
	bool rereads;         /* passes: its reads with REQUEST_FOREIGN must go to their owners (serve/isolation.h) */
	uint16_t paused_at;   /* where its mail continues, if that is paused or put off */
	uint64_t stamp;       /* of a request that is timed (serve/timing.h); 0: none is */
	/* native */
	uint64_t client, sequence, cookie;
	struct mail *flush_mail; /* asks other nodes for its flush, once this node's part is committed; NULL: none */
	uint32_t epoch;
	uint16_t boot;        /* the only one that may execute its writes; 0 any */
	/* memcached UDP */
	uint16_t request_id;
	struct ask *ask;      /* from which it was restored; NULL: it has not waited */
	/* passes */
	struct turn *turn;    /* the connection's; NULL: a datagram */
	struct view input;    /* the pass's bytes */
	struct frame_key key; /* native, with `authenticated` */
};

/* Whether it is a pass at the worker that has received it (serve/pass.h). It was routed when it was parsed. */
static inline bool
frame_is_own_pass(const struct frame *frame)
{
	return frame->turn || frame->service == SERVICE_MEMCACHED;
}

/* Whether its requests are a connection's, here or at another worker. */
static inline bool
frame_is_pass(const struct frame *frame)
{
	return frame->service == SERVICE_RESP || frame->service == SERVICE_ASK ||
	    frame->service == SERVICE_MEMCACHED_STREAM;
}

#endif
