/*
 * cache.h - the control plane's way to the cache: operations by native frames to the workers.
 *
 * Purpose: gets, stores, deletes and flushes for HTTP, values up to VALUE_LEN_MAX. The
 *   thread of this module asks the owner of each key by slots (local.h), one frame each;
 *   a large value is uploaded in many. An upload starts again, at most CACHE_RESTARTS times, if the key's leader
 *   changes. A get is one ask (cache_ask.h), so it has the value and the TTL of one version.
 * How: all jobs are under way at once, and so are the operations of each, up to CACHE_WINDOW frames:
 *   an owner that is silent costs only those who ask for its keys, and these its silence once and not once a key. Writes
 *   of one key are done in the job's order.
 *   Mail is not lost, so nothing is repeated; what came home unexecuted, for want of a packet to answer in, is BUSY.
 * Deadlines: without an answer for CACHE_PATIENCE_MS an operation ends as CACHE_TIMEOUT, its outcome unknown when it writes;
 *   a flush of the whole cluster has CACHE_FLUSH_MS, as it waits out a change of leaders, and so has a
 *   durable write, which waits for a disk;
 *   its slots are taken back whenever they come home. After CACHE_JOB_MS a job asks nothing more, and what it has not asked
 *   ends so, too. (Another node that is silent is found out before that: OWNER_TIMEOUT, forward/forward.h.)
 * Threads: cache_start and cache_stop on the main thread; cache_submit on any. `done` is called on the module's thread.
 * Memory: a job's is its maker's; each value read is malloc'ed, the job's from then on.
 * Bounds: CACHE_JOBS_MAX jobs are under way; more are refused. A job reads at most CACHE_JOB_BYTES
 *   of values; what goes beyond ends as TOO_LARGE.
 */
#ifndef SLIPRINGD_API_CACHE_H
#define SLIPRINGD_API_CACHE_H

#include "proto/request.h"
#include "slipringd/node.h"

enum { CACHE_WINDOW = 64, CACHE_PATIENCE_MS = 1000, CACHE_JOBS_MAX = 64, CACHE_JOB_MS = 5000, CACHE_RESTARTS = 3,
	CACHE_JOB_BYTES = 2 << 20, CACHE_MISSING_SIZE = 128 };

enum { CACHE_FLUSH_MS = 4000 };
/* A step of a restore may be a large write, which waits for room before it is refused. Less than HTTP_DEADLINE_S. */
enum { CACHE_COMMAND_MS = 25000 };

/* Beside enum op_status. */
enum { CACHE_TIMEOUT = 256 };

/* One operation, zero where nothing is said; key and value are the maker's until `done`. */
struct cache_op {
	enum op op;            /* OP_GET, OP_META, OP_SET, OP_DELETE, OP_FLUSH, OP_KEYS, OP_EVICT, OP_EXPIRE, OP_PART, OP_COMMAND */
	                       /* ... and OP_CLIENTS and OP_INSIGHT, whose pages come like those of KEYS */
	struct view key, value; /* KEYS: the prefix */
	uint64_t target;       /* FLUSH and those after it: id of the member that is to do it; 0: this node */
	uint16_t slot;         /* KEYS, EVICT, EXPIRE: names a shard; others: the module's */
	uint32_t limit;        /* KEYS, EVICT */
	uint64_t cursor;       /* KEYS, EXPIRE; afterwards where to go on, 0 at the end */
	uint32_t flags;        /* REQUEST_ADD, REQUEST_CAS, REQUEST_DURABLE, and a level (proto/level.h) */
	uint64_t version;      /* CAS; afterwards the item's */
	uint64_t ttl_ms;       /* SET: 0 never; afterwards, of GET and META, what is left, UINT64_MAX never */
	uint32_t client_flags; /* SET; afterwards the item's */
	bool here;             /* GET, META: what this very node holds, whoever leads the key's slot */
	uint8_t database;      /* of the key, or of a listing */
	bool in_parts;         /* GET of any collection, and PART (proto/part.h): `cursor` is the handle, */
	uint32_t parts_left;   /* and this the offset. Afterwards both are those of the next part */
	bool long_key;         /* the key may be empty, or have up to RESP_KEY_LEN_MAX bytes */
	/* afterwards */
	int status;            /* enum op_status, or CACHE_TIMEOUT */
	char missing[CACHE_MISSING_SIZE]; /* replicas that are not in sync, if the operation was refused for that */
	uint8_t *data;         /* GET: the value, KEYS: a page as of REQUEST_WIDE; never NULL with status OK */
	uint32_t total_len;    /* GET, META, KEYS: bytes */
	uint32_t epoch;        /* low bits of the epoch of the node that has answered; 0: not known */
	uint32_t items, shards; /* KEYS, EVICT, EXPIRE: keys told or items gone; shards of that node */
	/* the module's: how far it is */
	struct {
		uint8_t step, tries;
		bool asked;        /* the step's frame is out, or was */
		uint32_t out, at;  /* frames that are not home; bytes of the value that were sent */
		uint64_t handle;   /* of the upload */
	} way;
};

struct cache_job {
	struct cache_op *ops;
	uint32_t count;
	void (*done)(struct cache_job *job);
	/* the module's */
	struct cache_job *next;
	uint32_t left, out;    /* operations that are not over; frames that are not home */
	uint32_t room;         /* bytes of values that it may still read */
	uint64_t until_ns;
};

struct cache;

struct cache *cache_start(const struct node *node, struct error *error) MUST_USE;
/* What has been asked is waited for, the rest ends as CACHE_TIMEOUT; later jobs are refused. The struct stays until cache_free. */
void cache_stop(struct cache *cache);
void cache_free(struct cache *cache); /* NULL is nothing */

/* False: too many wait, or the module has stopped; `done` will not be called. */
bool cache_submit(struct cache *cache, struct cache_job *job);

#endif
