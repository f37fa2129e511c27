/*
 * mail.h - a request that a worker cannot answer itself, and sends to another worker or to the control core.
 *
 * Purpose: a write to another worker's shard and a request for another node's key both travel as a mail. The mail holds
 *   a copy of the request, so no receive buffer waits with it. Only its pointer goes through the mailboxes.
 * Life cycle:
 *   1. The mail's home (the thread that owns its pool) takes it from the pool, and marks the operations that the
 *      receiver must run (`ops`).
 *   2. The other worker runs them as one more frame of its burst.
 *   3. The mail returns to its home (`done`) and is freed.
 * Variants:
 *   - Passes, and native frames for other workers: the mail refers to the parsed requests of an ask (proto/ask.h),
 *     which also takes the responses. Any other mail has a copy of its datagram.
 *   - Keys of other nodes: the home worker sends the mail to the control core (MAIL_CORE), which asks the owners
 *     (forward/forward.h). For native frames the owners' frames return in `reply`, and the home worker sends them to
 *     the client (`answered`).
 *   - Requests that other nodes send to this one: the control core is the home of these mails (`forwarded`). A worker
 *     that finds another node's key among them reports it in `stale`. It never forwards them again.
 * Threads: one thread at a time holds a mail, except for `progressed`. The release and acquire of the mailbox's ring
 *   hand it over.
 * Bounds: each worker has MAILS_MAX. When all are in use, clients get BUSY (native) or "SERVER_ERROR busy" (memcached).
 */
#ifndef BASE_MAIL_H
#define BASE_MAIL_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/endpoint.h"
#include "base/frame_key.h"
#include "base/limits.h"

enum {
	/*
	 * Room for the values of responses that stand in no item. Mails are reused last in, first out, so only the few
	 * that are in use at once have their pages touched.
	 */
	MAIL_REPLY_MAX = 16384,
	/* In a cluster: the longest reply to a frame, with each result in its own frame after two length bytes. */
	MAIL_REPLY_CLUSTER = FRAME_OPS_MAX * (UDP_PAYLOAD_MAX + 2) + MAIL_REPLY_MAX,
	MAIL_PAYLOAD_MAX = DATAGRAM_LEN_MAX + 64, /* pages are mapped on first use */
	/* How many of MAILS_MAX may wait for other nodes. The rest is reserved for mails to other workers. */
	MAIL_FOREIGN_MAX = MAILS_MAX / 4 * 3,
	/* How many may hold frames of connections that this worker does not know. Anybody can send such frames. */
	MAIL_STRAYS_MAX = MAILS_MAX / 8,
};

enum {
	/*
	 * Home of the mails that the process itself sends for the control plane. The response frames stay in `reply`,
	 * each after its length in two bytes, and the mail returns to a mailbox that belongs to no worker. Frames that
	 * do not fit are left out. A mail that returns without a reply was not executed.
	 */
	MAIL_HOME_LOCAL = WORKER_MAX,
	/* Home of the mails in which the control core runs other nodes' operations. Treated like local mails. */
	MAIL_HOME_CORE,
	/* Home of the jobs with which the log's thread has workers read their shards. */
	MAIL_HOME_LOG,
	MAIL_HOMES,
	/* Where mails with other nodes' keys are sent. */
	MAIL_CORE = MAIL_HOME_CORE,
};

/* The state of a mail whose writes run in slices (serve/budget.h). */
enum mail_budget {
	MAIL_RUNNING,
	MAIL_PAUSED,  /* it has requests left, and is queued when this slice has been composed */
	MAIL_GRANTED, /* it has left the queue, and may run a slice */
	MAIL_REFUSED, /* it has waited too long */
};

/* The state of a mail's next request while it runs as a long step, or waits for one (serve/redis/run/long_step.h). */
struct mail_step {
	uint64_t work;   /* the work that the request has spent as a long step */
	bool waits;      /* the mail has just paused for a long step, its own or another mail's */
	bool is_long;    /* the request must run as a long step */
	bool is_large;   /* the request needs resp.step_memory */
	bool stays_flat; /* an earlier attempt exceeded the step's limits by converting a collection to pages */
};

struct ask;     /* proto/ask.h */
struct repl_job; /* proto/repl_job.h */

struct mail {
	/* the request: set by the mail's home before it is sent */
	uint64_t ops;        /* bit i: run operation i of the frame; the control core forwards it instead */
	uint64_t target;     /* control plane: id of the member that runs the frame; 0: each key's owner */
	/*
	 * The sender's epoch for a flush, or 0. With replication, a flush counts only if all nodes execute it in the
	 * same epoch.
	 */
	uint64_t flush_epoch;
	uint64_t cookie;     /* native frames for other nodes: the cookie for the answers */
	struct ask *ask;     /* the requests that `ops` names; NULL: they are in `payload` */
	struct repl_job *job; /* SERVICE_COPY */
	struct endpoint peer;
	uint16_t payload_len;
	uint8_t service;     /* enum service */
	uint8_t home;        /* a worker, or one of the MAIL_HOME_ constants */
	bool proven;         /* cookie, tag and source were checked */
	bool forwarded;      /* sent by another node: the frame is not forwarded again */
	bool near;           /* SERVICE_ASK: it went to a worker, not to the control core (serve/ask.h) */
	bool slots_true;     /* the slots that the frame names for `ops` are those of the keys */
	bool repaired;       /* forwarded: read repair has already asked the replicas for missing keys */
	bool local;          /* control plane: use this node's own items, whichever node leads the slots */
	bool flush_failed;   /* the sender's own part of a native flush was refused, or was not committed in time */

	/* the result: written by the thread that holds the mail */
	uint64_t asks;       /* operations that the control core must forward after this burst */
	uint64_t stamp;      /* timestamp of a sampled request (serve/timing.h); 0: none */
	uint64_t ran;        /* operations that a worker ran before it passed the mail on with `asks` */
	uint64_t stale;      /* forwarded: operations whose keys are not this node's */
	uint64_t missed;     /* forwarded: nothing was run, as these operations need read repair (serve/repair.h) */
	_Atomic bool *lent;  /* if set, the answers are in the core's memory until *lent is cleared; else in `reply` */
	uint32_t reply_len;  /* bytes of `reply` that are used */
	uint8_t first_op;    /* the requests before this one have been answered */
	bool answered;       /* native: `reply` has response frames, which the home worker sends */
	bool done;           /* the mail is returning to its home */

	/* where it waits */
	uint64_t room_since_ns;     /* when its writes began to wait for memory (serve/room.h); 0: not waiting */
	uint64_t room_since_period; /* the grace period in which that began */
	uint64_t room_wanted;       /* bytes that its aborted transaction waits for */
	uint64_t paused_ns;         /* when it was queued for its next slice */
	struct mail_step step;
	struct mail *next_free;     /* link in the home's free list, or in a list of the current holder */
	_Atomic bool progressed;    /* its queue has moved; the control core clears this at any time */
	uint8_t budget;             /* enum mail_budget */
	uint8_t to;                 /* in the control core's list: the mailbox it goes to */

	struct frame_key key; /* of a native frame with the flag AUTH; part of the request */

	/* set once */
	uint32_t reply_size;
	uint8_t *reply;
	uint8_t payload[MAIL_PAYLOAD_MAX];
};

/* Empties a mail: no payload, no operations. */
static inline void
mail_reset(struct mail *mail)
{
	mail->next_free = NULL;
	mail->ops = mail->asks = mail->ran = mail->stale = mail->missed = mail->target = mail->flush_epoch = 0;
	mail->ask = NULL;
	mail->job = NULL;
	mail->lent = NULL;
	mail->room_since_ns = mail->room_wanted = mail->stamp = 0;
	mail->step = (struct mail_step){ 0 };
	mail->reply_len = 0;
	mail->payload_len = 0;
	mail->first_op = mail->key.algorithm = 0;
	mail->budget = MAIL_RUNNING;
	mail->done = mail->local = mail->forwarded = mail->near = mail->slots_true = false;
	mail->repaired = mail->answered = mail->flush_failed = false;
	mail->proven = true;
}

/* All mails of one home. They are reused last in, first out, so that few of them ever need memory pages. */
struct mail_pool {
	uint8_t *mails, *replies;
	struct mail *free; /* mails that were returned */
	uint32_t fresh;    /* index of the first mail that was never used */
	uint32_t out;
	uint32_t count, size, reply_size;
	uint8_t home;
};

/*
 * Allocates `count` mails of `size` bytes. Each begins with a struct mail and has `reply_size` bytes for a reply.
 * Returns false if memory is short.
 */
bool mail_pool_init(struct mail_pool *table, uint8_t home, uint32_t count, uint32_t size, uint32_t reply_size);
void mail_pool_deinit(struct mail_pool *table);

/* An empty mail; NULL when all are in use. */
struct mail *mail_pool_take(struct mail_pool *table);
void mail_pool_give(struct mail_pool *table, struct mail *mail);

/* A FIFO queue of mails, linked by next_free. */
struct mail_line { struct mail *first, *last; };

void mail_line_add(struct mail_line *line, struct mail *mail);
/* Returns NULL if the queue is empty. */
struct mail *mail_line_take(struct mail_line *line);

static inline struct mail *
mail_pool_at(const struct mail_pool *table, uint32_t index)
{
	return (struct mail *)(table->mails + (size_t)index * table->size);
}

/* The mail's number in its pool, from 0. */
static inline uint32_t
mail_index(const struct mail_pool *table, const struct mail *mail)
{
	return (uint32_t)((const uint8_t *)mail - table->mails) / table->size;
}

/* Whether the answer stays in the mail, because the process itself has asked and not a client. */
static inline bool
mail_keeps_reply(const struct mail *mail)
{
	return mail->home >= MAIL_HOME_LOCAL;
}

/* The mails to send after the burst, each to a worker or to MAIL_CORE. */
enum { OUTBOX_JOBS = 16 }; /* that have waited at the worker, and return in one round */

struct outbox {
	struct {
		struct mail *mail;
		uint8_t to;
	} mails[MAILS_MAX + BURST_MAX + OUTBOX_JOBS + 3]; /* one each of the budget, a long step and its datagrams */
	uint32_t count;
};

static inline void
outbox_add(struct outbox *outbox, struct mail *mail, uint32_t to)
{
	outbox->mails[outbox->count].mail = mail;
	outbox->mails[outbox->count].to = (uint8_t)to;
	outbox->count++;
}

#endif
