/*
 * mail.h - what one worker sends to another worker, or to the control core, when it cannot answer a request by itself.
 *
 * Purpose: a write to another worker's shard, and a key of another node, both travel as a mail. The mail has a copy of the
 *   request, so no receive buffer waits with it. Only its pointer goes through the mailboxes.
 * Who has a mail, one after the other:
 *   1. Its home takes it from the pool, copies the datagram and names the operations that the other side is to run (`ops`).
 *   2. The other worker runs it like a datagram from the wire. It answers the client itself, through its own queue of the
 *      card, from the port that the client asked.
 *   3. The mail goes back to its home (`done`) and is free.
 * What differs:
 *   - Native frames: each result carries the index of its operation. So several workers may answer one frame, and nobody
 *     has to put the results together.
 *   - memcached datagrams are answered in order, in one text. So the mail visits one worker after the other: `first_op` says
 *     where to go on, and `reply` has the text so far.
 *   - Keys of other nodes: the home worker sends the mail to the control core (MAIL_CORE), which asks the owners
 *     (forward/forward.h). For native frames the owners' frames come back in `reply`, and the home worker sends them to the
 *     client (`answered`). For memcached the responses come back in `answers`, and the home worker goes on with the datagram.
 *   - Requests that other nodes send to this one: the control core is the home of these mails (`forwarded`). A worker that
 *     finds a key of another node among them says so in `stale`. It never forwards them again.
 *   - TCP connections: the mail names requests of an ask (proto/ask.h) and has no copy of anything.
 * Threads: one thread at a time has a mail, except for `progressed`. The release and acquire of the mailbox's
 *   ring hand it over.
 * Bounds: each worker has MAILS_MAX. When all are in use, clients get BUSY (native) or "SERVER_ERROR busy" (memcached).
 */
#ifndef BASE_MAIL_H
#define BASE_MAIL_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/endpoint.h"
#include "base/limits.h"

enum {
	/*
	 * Room for what a memcached frame was answered before it travels. With 2 KiB two
	 * gets of 900 B before a write of another worker's key did not fit; mails are taken
	 * last in, first out, so that only the few in use at once have their pages touched.
	 */
	MAIL_REPLY_MAX = 16384,
	/* In a cluster: what a frame is answered at most, each result in a frame of its own behind two bytes of length. */
	MAIL_REPLY_CLUSTER = FRAME_OPS_MAX * (UDP_PAYLOAD_MAX + 2) + MAIL_REPLY_MAX,
	/* A memcached operation written as a native one is up to 48 bytes longer. The pages of a long one come with
	 * its first use. */
	MAIL_PAYLOAD_MAX = DATAGRAM_LEN_MAX + 64,
	/* Of MAILS_MAX those that may wait for other nodes: the rest stays for other workers. */
	MAIL_FOREIGN_MAX = MAILS_MAX / 4 * 3,
	/* And those that may hold frames of connections which this worker does not know: anybody can send them. */
	MAIL_STRAYS_MAX = MAILS_MAX / 8,
};

enum {
	/*
	 * Home of a mail that no worker took but the process itself, for the control plane:
	 * what answers its frame stays in `reply`, each frame behind its length in two bytes,
	 * and the mail goes home to a mailbox that is no worker's. Frames that find no room
	 * are left out; a mail that comes home without a reply was not executed.
	 */
	MAIL_HOME_LOCAL = WORKER_MAX,
	/* Home of the control core's mails, by which it runs other nodes' operations; treated as local ones. */
	MAIL_HOME_CORE,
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

struct answers; /* proto/answers.h */
struct ask;     /* proto/ask.h */
struct repl_job; /* proto/repl_job.h */

struct mail {
	/* what it is: set by its home before it leaves */
	uint64_t ops;        /* bit i: operation i of the frame is to be run, or, by the control core, asked for */
	uint64_t target;     /* from the control plane: id of the member that is to run the frame; 0: each key's owner */
	uint64_t flush_epoch; /* with copies, a flush counts only if all nodes carry it out under the same table: who sends it says which one it was; 0: it has none */
	uint64_t cookie;     /* native frames for other nodes: what the answers will carry */
	struct ask *ask;     /* SERVICE_ASK: the requests that `ops` names */
	struct repl_job *job; /* SERVICE_COPY */
	struct endpoint peer;
	uint16_t payload_len;
	uint8_t service;     /* enum service */
	uint8_t home;        /* a worker, MAIL_HOME_LOCAL or MAIL_HOME_CORE */
	bool proven;         /* cookie, tag and source were checked */
	bool forwarded;      /* another node asks: the frame is not forwarded again */
	bool inner;          /* of these: the client speaks memcached (proto/native/native.h, inner flags) */
	bool near;           /* SERVICE_ASK: it went to a worker, not to the control core (serve/ask.h) */
	bool slots_true;     /* the slots that the frame names for `ops` are those of the keys */
	bool repaired;       /* forwarded: replicas were asked for what this node does not have */
	bool local;          /* from the control plane: what this very node holds, whoever leads the slots */
	bool flush_failed;   /* the sender's own part of a native flush was refused, or was not committed in time */

	/* what became of it: written by whoever has it */
	uint64_t asks;       /* operations that the control core is to ask for after this burst */
	uint64_t stamp;      /* of a request that is timed (serve/timing.h); 0: none is */
	uint64_t ran;        /* operations that a worker ran before the mail went on with `asks` */
	uint64_t stale;      /* forwarded: operations whose keys are not this node's */
	uint64_t missed;     /* forwarded: nothing was run, as replicas are to be asked for these operations first (serve/repair.h) */
	struct answers *answers; /* memcached: other nodes' responses; NULL: none */
	_Atomic bool *lent;  /* answers are in the control core's memory, until this is cleared; NULL: they are in `reply` */
	uint32_t reply_len;  /* bytes of `reply` that are used */
	uint8_t first_op;    /* the requests before this one have been answered; memcached: in `reply` */
	uint8_t reply_state; /* memcached's composer: whether something had to be left out; 0 at first */
	bool answered;       /* native: `reply` has response frames, which the home worker sends */
	bool done;           /* it is on its way home */

	/* where it waits */
	uint64_t room_since_ns;     /* since when its writes wait for memory (serve/room.h); 0: they do not */
	uint64_t room_since_period; /* the grace period in which that began */
	uint64_t paused_ns;         /* when it was queued for its next slice */
	struct mail *next_free;     /* in its home's list of free mails, or in a list of whoever has the mail */
	_Atomic bool progressed;    /* its queue has moved; the control core clears this at any time */
	uint8_t budget;             /* enum mail_budget */
	uint8_t to;                 /* in the control core's list: the mailbox it goes to */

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
	mail->answers = NULL;
	mail->lent = NULL;
	mail->room_since_ns = mail->stamp = 0;
	mail->reply_len = 0;
	mail->payload_len = 0;
	mail->first_op = mail->reply_state = 0;
	mail->budget = MAIL_RUNNING;
	mail->done = mail->local = mail->forwarded = mail->inner = mail->near = mail->slots_true = false;
	mail->repaired = mail->answered = mail->flush_failed = false;
	mail->proven = true;
}

/* All mails of one home. The one that came back last is taken first, so that few of them ever need memory pages. */
struct mail_pool {
	uint8_t *mails, *replies;
	struct mail *free; /* those that came back */
	uint32_t fresh;    /* this one and all after it were never taken */
	uint32_t out;
	uint32_t count, size, reply_size;
	uint8_t home;
};

/* `count` mails of `size` bytes, which begin with a struct mail, each with `reply_size` bytes for a reply. False: no memory. */
bool mail_pool_init(struct mail_pool *table, uint8_t home, uint32_t count, uint32_t size, uint32_t reply_size);
void mail_pool_deinit(struct mail_pool *table);

/* An empty mail; NULL when all are in use. */
struct mail *mail_pool_take(struct mail_pool *table);
void mail_pool_give(struct mail_pool *table, struct mail *mail);

/* Mails in the order in which they came, held together by next_free. */
struct mail_line { struct mail *first, *last; };

void mail_line_add(struct mail_line *line, struct mail *mail);
/* NULL: there is none. */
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

/* What is sent after the burst, each mail to a worker or to MAIL_CORE. */
struct outbox {
	struct {
		struct mail *mail;
		uint8_t to;
	} mails[MAILS_MAX + BURST_MAX + 1];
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
