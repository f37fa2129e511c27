/*
 * workers.h - the workers of a simulated node, their mailboxes, and the rounds they make.
 *
 * Purpose: joins up to three `struct serve` over one store as the daemon joins them: each worker has a mailbox, connections and
 *   UDP frames of its own, and mails go to other workers and to the control core.
 * How: a round has the steps of the daemon's, and other threads may run between them (process.h).
 * Threads: none. Memory: a few hundred KiB a worker, from workers_start() to workers_stop().
 */
#ifndef TESTS_SIM_WORKERS_H
#define TESTS_SIM_WORKERS_H

#include "node/logic.h"
#include "tests/sim/grace.h"
#include "tests/sim/pipe.h"
#include "tests/sim/thread.h"
#include "tests/support/serving.h"

enum { WORKERS_MAX = 3, INBOX_MAX = 4096, FRAMES_MAX = BURST_MAX };

struct inbox {
	struct mail *mails[INBOX_MAX];
	uint32_t count;
};

/* A datagram of a client, from the wire. */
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
	uint32_t frames_taken; /* of them, by this round */
	uint32_t own_mails;    /* in the inbox: requests that wait for memory */
	enum worker_step step; /* the next one */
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
	bool core_woken;
	struct node_logic *guest;   /* the core, if worker 0 hosts it */
	struct grace grace;
	struct prng *prng;
	void *context;
	uint32_t node;
	/* What leaves the node: an answer over UDP, and a mail that comes home to the process itself. */
	void (*on_reply)(void *context, uint32_t node, const struct reply *reply);
	void (*on_home)(void *context, uint32_t node, struct mail *mail);
};

/*
 * Of *workers the caller has set store, count, prng, guest, context, node and the functions; of *config all that
 * workers share.
 */
void workers_start(struct workers *workers, struct serve_config *config);
void workers_stop(struct workers *workers);

/* Commits what is staged (serve/commit_wait.h), so that all that was executed can be read. */
void workers_commit(struct workers *workers);

/* To a worker, to the control core, or home to the process. */
void workers_send(struct workers *workers, struct mail *mail, uint32_t to);
/* From the wire. False: the port's queue is full. */
bool workers_receive(struct workers *workers, uint32_t worker, const struct endpoint *peer, const uint8_t *bytes, uint16_t len);

/* Whether a worker has something to do now; `unfinished` apart. */
bool workers_has_work(struct worker_model *w);
/* The next step of a worker. `now` is by its own clock. True: this has ended a round. */
bool workers_step(struct workers *workers, uint32_t worker, struct now now);
/* Worker 0 runs mails of the core, between its rounds (node/host.h). */
void workers_host(struct workers *workers, const struct node_action *action, struct now now);
/* For who reads along: one line. */
void workers_print(const struct workers *workers);
/* What is left in a worker when nobody asks for anything; NULL: nothing. */
const char *workers_leak(const struct workers *workers);

#endif
