/*
 * workers.h - the workers of a simulated node, their mailboxes, and their rounds.
 *
 * Purpose: connects up to three `struct serve` to one store, as the daemon does. Each worker has its own mailbox,
 *   connections and UDP frames, and sends mails to other workers and to the control core.
 * How: a round has the same steps as in the daemon, and other threads may run between the steps (process.h).
 * Threads: none. Memory: a few hundred KiB per worker, from workers_start() to workers_stop().
 */
#ifndef TESTS_SIM_NODES_WORKERS_H
#define TESTS_SIM_NODES_WORKERS_H

#include "node/logic.h"
#include "tests/sim/nodes/grace.h"
#include "tests/sim/pipe.h"
#include "tests/sim/nodes/thread.h"
#include "tests/support/serving.h"

enum { WORKERS_MAX = 3, INBOX_MAX = 4096, FRAMES_MAX = BURST_MAX };

struct inbox {
	struct mail *mails[INBOX_MAX];
	uint32_t count;
};

/* A datagram received from a client. */
struct wire_frame {
	struct pkt pkt;
	struct endpoint peer;
	uint16_t len;
	uint8_t bytes[SERVING_ROOM];
};

enum worker_step { WORKER_BEGIN = 0, WORKER_PARSE, WORKER_RUN, WORKER_READ_CLOCK, WORKER_ANSWER };

struct worker_model {
	struct thread thread;
	struct serving s;
	struct pipes pipes;
	struct inbox inbox;
	struct wire_frame frames[FRAMES_MAX];
	uint32_t frame_count;
	uint32_t frames_taken; /* frames that the current round has taken */
	uint32_t own_mails;    /* mails in the inbox that it sent to itself: requests that wait for memory */
	enum worker_step step; /* the next step */
	uint64_t written;      /* the last write that the core was woken for */
	bool woken;            /* by the core */
	bool busy;             /* the last round found work */
	bool unfinished;       /* it has background work */
};

struct workers {
	struct store *store;
	struct worker_model *at[WORKERS_MAX];
	uint32_t count;
	struct inbox core;          /* mails for the control core */
	struct inbox log;           /* and for the log's thread */
	bool core_woken, log_woken;
	struct node_logic *guest;   /* the core, if worker 0 hosts it */
	struct grace grace;
	struct prng *prng;
	void *context;
	uint32_t node;
	/* Called when an answer leaves over UDP, and when a mail returns to the process itself. */
	void (*on_reply)(void *context, uint32_t node, const struct reply *reply);
	void (*on_home)(void *context, uint32_t node, struct mail *mail);
};

/*
 * The caller must have set store, count, prng, guest, context, node and the callbacks in *workers, and all fields of
 * *config that the workers share.
 */
void workers_start(struct workers *workers, struct serve_config *config);
void workers_stop(struct workers *workers);

/* Commits all staged writes, so that every executed write can be read. */
void workers_commit(struct workers *workers);
/* Returns when a large group last restarted the timeouts of waiting writes (serve/commit_wait.h), or 0. */
uint64_t workers_progress_ns(const struct workers *workers);

/* Sends a mail to a worker, to the control core, or back to the process. */
void workers_send(struct workers *workers, struct mail *mail, uint32_t to);
/* Queues a datagram for a worker. Returns false if the port's queue is full. */
bool workers_receive(struct workers *workers, uint32_t worker, const struct endpoint *peer, const uint8_t *bytes,
    uint16_t len);

/* Returns whether a worker has work now, not counting background work (`unfinished`). */
bool workers_has_work(struct worker_model *w);
/* Runs the next step of a worker. `now` is by the worker's clock. Returns true if the step ended a round. */
bool workers_step(struct workers *workers, uint32_t worker, struct now now);
/* Worker 0 runs mails of the core, between its rounds (node/host.h). */
void workers_host(struct workers *workers, const struct node_action *action, struct now now);
/* Prints one line of statistics, for verbose runs. */
void workers_print(const struct workers *workers);
/* Call when no request is pending. Returns the name of a resource that a worker still holds, or NULL. */
const char *workers_leak(const struct workers *workers);
/* Whether a connection is in a blocking pop, of which no try is under way or about to be. */
bool workers_is_waiting(const struct workers *workers, const struct pipes *pipes, struct connection id);

#endif
