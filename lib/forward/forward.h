/*
 * forward.h - operations on other nodes' keys: asked there, answered here, and the other way round.
 *
 * Purpose: mails that workers send because a key is another node's (base/mail.h) become calls
 *   to the owners; answers fill the mails, which go home. Calls of other nodes become mails for
 *   our workers, and what these answer goes back. Mails, messages, tables and time come in;
 *   messages to post and mails to send come out, one by one, when the caller asks for them.
 *
 *   A job is one mail that waits; a call is one member asked for some of its operations.
 *     Held    -> Queued   a large batch has its turn (flow.h)
 *     Queued  -> Asked    the message was taken by the link
 *     Asked   -> done     answered: response frames, or a status
 *             -> Waiting  the member does not own the keys: its table or ours is behind
 *             -> Queued   lost with the member's life, and only reads (writes: OWNER_TIMEOUT)
 *     Waiting -> Queued   our table has moved, or FORWARD_RETRY_NS passed: to whom owns it then
 *   A job ends when all its calls have, or at its deadline. For an ask that runs only while nothing arrives.
 *   Native mails: a call carries the client's frame; response frames are kept as they come.
 *   Mails of asks (ask.c), for passes: the requests are the ask's own, and go to their owners in
 *   batches (proto/peer/batch.h); responses go into the ask, and their values into blocks that are lent until the worker
 *   has composed. For another node's requests there is an ask of our own, which the workers run.
 * What an operation that was not answered comes to: OWNER_DEAD, the owner is dead and was asked
 *   nothing; OWNER_TIMEOUT, it was asked and did not answer in time, or died over it (a write);
 *   STALE_EPOCH, nobody asked took itself for the owner until the deadline; BUSY, too much is
 *   under way here, on the link, or there. PARTIAL: a flush that not all members carried out.
 *   A write whose client has settled it meanwhile is not asked again (PROTOCOL.md: floor). Another try of it may have been executed, and writes
 *   that came later, too: a new owner of the slot does not know them.
 * No loops: an asked node never asks on (CALL_HOPS_MAX), and says instead what is not its own.
 * Threads: none of its own; the control core's. Memory: forward_init() takes it all. Pure.
 * Invariants (forward_check): 1. a job has at least one call, or is gone. 2. calls of one job ask
 *   for different operations, flushes apart. 3. jobs ascend by deadline. 4. no answer is put aside unless a member is clogged.
 * Bounds: FORWARD_JOBS_MAX mails wait, FORWARD_CALLS_MAX calls are out, FORWARD_MAILS_MAX of other
 *   nodes' frames are with our workers, FORWARD_BLOCKS bytes
 *   of batches are kept; what is beyond is answered BUSY at once. Long values have half as much, and one more.
 */
#ifndef FORWARD_FORWARD_H
#define FORWARD_FORWARD_H

#include "base/blocks.h"
#include "base/long_text.h"
#include "base/mail.h"
#include "base/durations.h"
#include "base/now.h"
#include "forward/flow.h"
#include "proto/ask.h"
#include "proto/peer/call.h"
#include "proto/peer/link.h"
#include "ring/table.h"

enum {
	FORWARD_JOBS_MAX = 2048,
	FORWARD_CALLS_MAX = 4096,
	FORWARD_MAILS_MAX = 512,
	FORWARD_NOTICES_MAX = 1024,
	/* Batches of requests with our workers, and responses that workers compose: at most 32 of the largest. */
#ifdef MUTATIONS
	FORWARD_BLOCKS = 16 << 20, /* simulated nodes start by the million */
#else
	FORWARD_BLOCKS = 64 << 20,
#endif
	FORWARD_LENT_MAX = 1024, /* mails that have such responses */
	FORWARD_ARRIVALS_MAX = 64, /* batches of other nodes with long values */
	FORWARD_ABSENT_MAX = 16,
	FORWARD_CLOGGED_MAX = 16, /* members for whom the link takes no answers; with as many, nobody's are tried */
	FORWARD_FLOORS = 1024,    /* a power of two: clients whose last frame is known */
};

#define FORWARD_PATIENCE_NS (800 * NS_PER_MS)
/* A flush waits out takeovers and new epochs for at most this long. */
#define FORWARD_FLUSH_NS (3 * NS_PER_SEC)
/* A table on its way by gossip is there soon after. */
#define FORWARD_RETRY_NS (10 * NS_PER_MS)
/* The link takes no more answers for a member: again then. */
#define FORWARD_AGAIN_NS NS_PER_MS

struct forward_config {
	uint64_t self; /* member id */
	uint64_t boot; /* other than in this node's earlier lives: what is answered to those is not taken for an answer to this one */
	uint32_t worker_count;
	uint64_t texts_max; /* bytes of long values from other nodes, beside one more; 0 or too many: the default */
	uint32_t mutation; /* enum mutation; 0 but in the simulator */
};

enum forward_call_state { FORWARD_FREE = 0, FORWARD_QUEUED, FORWARD_ASKED, FORWARD_WAITING, FORWARD_HELD };

struct forward_call {
	struct forward_call *next;             /* free list, queue, or those that wait */
	struct forward_call *before, *after;   /* of its job */
	struct forward_job *job;               /* NULL: given up while in a queue */
	uint64_t id;                           /* generation and index */
	uint64_t member, epoch, retry_ns;
	uint64_t ops;                          /* of the job, not answered yet */
	uint8_t state;                         /* enum forward_call_state */
	uint8_t why;                           /* waiting: status if nothing comes of it */
	bool has_results;                      /* some of its operations have been answered */
	bool is_announced;                     /* the owner has room for its long values (parts.c), */
	uint32_t parts_len, parts_taken;       /* of which it has so many bytes */
	struct flow_call flow;
};

struct forward_job {
	struct forward_job *before, *after; /* by deadline; free list by after */
	struct mail *mail;
	struct forward_call *calls;
	uint64_t start_ns, deadline_ns;
	uint64_t epoch;             /* of the table before its first try */
	uint64_t reads, flushes;            /* operations, of those kinds */
	uint64_t doubtful;                  /* native writes that may have been executed: they were asked for, and then again */
	uint64_t flush_epoch;               /* of the table by which flushes were asked of all; 0: none was */
	uint64_t flush_round;               /* the flush that is under way, if it may be repeated (flushed.c) */
	bool flush_copied;                  /* the round's table has replicas */
	bool flush_outdated;                /* the round can only be completed under a newer table */
	bool flush_failed;                  /* a member has failed the round for good */
	uint64_t told;                      /* operations whose status stands below */
	uint8_t statuses[FRAME_OPS_MAX];
	/* asks */
	uint64_t later;                     /* operations of later messages */
	uint32_t turns;                     /* large requests that were sent since the last result (flow.h) */
	struct ask *ask;
	struct forward_piece *pieces;       /* what values of its responses stand in */
};

/* A block with bytes of a batch. */
struct forward_piece {
	struct forward_piece *next;
	uint32_t size;
	_Alignas(8) uint8_t bytes[];
};

/* Pieces that a worker reads until it has composed. */
struct forward_lent {
	_Atomic bool out; /* cleared by the worker */
	struct forward_piece *pieces;
};

/* The long values of another node's batch (parts.c). */
struct forward_arrival {
	uint64_t member, call;
	uint64_t expiry_ns;     /* 0: the batch has come, and has them */
	uint32_t len, total;
	struct long_text *text; /* NULL: this one is free */
};

/* Another node's requests, while our workers run them and until they are answered. */
struct forward_ask {
	struct ask ask; /* first: mails name it */
	struct forward_ask *next;
	struct mail *mails; /* home again: values of responses may stand in their replies */
	uint64_t member, call;
	uint64_t ops, stale, sent;
	uint64_t expiry_ns; /* while it is held */
	bool paced, pulled; /* the asker pulls large values; it has allowed a message */
	struct forward_piece *piece; /* where all of it stands, */
	struct forward_arrival *arrival; /* but for long values; NULL: it has none */
};

/* A mail for another node's frame. */
struct forward_frame {
	struct mail mail; /* first: a mail that comes home is one of these */
	uint64_t member, call;    /* who asked, and its number for it */
	uint8_t repairs;          /* keys that replicas are being asked for, before it is run (repair.c) */
};

/* A record without a body, to be posted: a refusal, or a pull. */
struct forward_notice {
	uint64_t member, call, ops;
	uint8_t kind, flags, status;
};

struct forward_counters {
	uint64_t asked, answered;      /* operations of ours, at other nodes */
	uint64_t run;                  /* operations of others, run here */
	uint64_t stale, retried;       /* operations that met a node which does not own them; asked again */
	uint64_t owner_dead, owner_timeout, stale_epoch, busy, partial; /* operations that ended so */
	uint64_t refused;              /* operations of others not taken */
	uint64_t late;                 /* answers nobody waits for */
	uint64_t malformed;            /* messages not to be read */
	struct durations durations;    /* of jobs */
};

struct forward {
	struct forward_config config;
	const struct ring_snapshot *ring; /* NULL: none yet */
	uint16_t self;                    /* our position in it */
	bool taking_over;                 /* set by the caller: this node does not execute all slots that it leads */
	uint64_t replaced[RING_MEMBERS_MAX / 64]; /* bit i: member i leads slots of which others have everything, too */
	uint64_t gone_ns[RING_MEMBERS_MAX];       /* by node index: since when a member is known to be gone, if it is */
	uint64_t restarted_ns[RING_MEMBERS_MAX];  /* the same for its last restart */
	struct forward_job *jobs, *free_jobs, *first_job, *last_job;
	struct forward_call *calls, *free_calls;
	struct forward_queue { struct forward_call *first, *last; } queued, waiting;
	struct mail_pool mails; /* each a struct forward_frame */
	struct mail_line mail, home;      /* to be mailed; answers to be posted */
	struct mail_line missing;         /* frames with keys of which replicas are to be asked */
	struct mail_line home_aside;      /* answers for clogged members */
	struct forward_notice *notices;
	uint32_t notice_first, notice_count;
	uint64_t clogged[FORWARD_CLOGGED_MAX]; /* members whose answers wait until again_ns */
	uint32_t clogged_count;
	uint64_t again_ns;
	/* the message last handed out */
	enum { FORWARD_NOTHING, FORWARD_NOTICE, FORWARD_HOME, FORWARD_BATCH, FORWARD_CALL } posting;
	uint8_t head[CALL_RECORD_LEN];
	uint64_t posting_member;          /* whom it is for */
	struct request *requests;         /* scratch: FRAME_OPS_MAX */
	struct blocks blocks;
	struct forward_lent *lents;
	uint32_t lent_count;              /* of them out, or not known to be back */
	struct forward_asks { struct forward_ask *first, *last; } asks, asks_aside; /* run, to be answered; for clogged members */
	struct forward_asks asks_held;    /* wait for a pull, by expiry */
	struct flow flow;
	struct forward_arrival arrivals[FORWARD_ARRIVALS_MAX];
	uint32_t arrival_count;
	struct long_texts texts;          /* a pool of their own: nodes would otherwise wait for each other's memory */
	struct long_text_pool text_pool;
	uint64_t working_ns;              /* when to look next for batches that workers are still busy with */
	uint64_t posting_ops;             /* of the first one, in the message last handed out */
	uint8_t *batch;                   /* scratch: LINK_MESSAGE_MAX */
	uint64_t absent[FORWARD_ABSENT_MAX]; /* members that failed a flush, until forward_absent() */
	uint32_t absent_count;
	struct forward_floor { uint64_t client, floor; } floors[FORWARD_FLOORS]; /* by client; one of two takes the other's place */
	struct forward_counters counters;
};

/* False: no memory. */
bool forward_init(struct forward *forward, const struct forward_config *config);
void forward_deinit(struct forward *forward);

/* Another table is in force. It stays where it is until the next call. */
void forward_ring(struct forward *forward, struct now now, const struct ring_snapshot *ring);

/* A mail came: one that waits for other nodes, or one of ours that a worker has run. */
void forward_take(struct forward *forward, struct now now, struct mail *mail);

/* A message of member `from`. */
void forward_message(struct forward *forward, struct now now, uint64_t from, struct view message);

/* The message of this tag will not arrive. */
void forward_lost(struct forward *forward, struct now now, uint64_t tag);

/* A member died or restarted: it answers nothing of what it was asked. */
void forward_gone(struct forward *forward, struct now now, uint64_t member);
/* For a restart, in place of that. */
void forward_restarted(struct forward *forward, struct now now, uint64_t member);

/* What time brings: deadlines, retries. */
void forward_tick(struct forward *forward, struct now now);
/* When to call it: mono_ns, UINT64_MAX never. */
uint64_t forward_deadline(const struct forward *forward);

/* The next key of this node that replicas are to be asked for, as a read did not find it. It lives until the next call of anything here. False: none. */
struct forward_wanted {
	struct view key;
	uint64_t tag;
};
bool forward_repair_next(struct forward *forward, struct now now, struct forward_wanted *wanted);
/* They were, whatever came of it. Once for each key. */
void forward_repair_done(struct forward *forward, uint64_t tag);

/* The next message to be posted; its views live until forward_posted(). False: none. */
struct forward_post {
	uint64_t member, tag;
	struct view head, body;
};
bool forward_post(struct forward *forward, struct now now, struct forward_post *post);

enum forward_result { FORWARD_SENT, FORWARD_BUSY, FORWARD_UNREACHABLE };
void forward_posted(struct forward *forward, struct now now, enum forward_result result);

/* The next mail to send to mail->to: a worker, or its home. NULL: none. */
struct mail *forward_mail(struct forward *forward);

/* Members that did not take part in flushes since the last call, each once; no more than there is room for. Returns how many. */
uint32_t forward_absent(struct forward *forward, uint64_t members[FORWARD_ABSENT_MAX]);

void forward_check(const struct forward *forward);

#endif
