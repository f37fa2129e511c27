/*
 * calls.h - native operations that are given to a simulated node, one a frame, and their answers.
 *
 * Purpose: a call goes to one of the node's workers: over UDP, as a client's frame with a cookie, or in a mail of the process
 *   itself, as the control plane asks. Whoever gives it hears of its answer once. Answers to rivals (history.h) get lost at times:
 *   the frame is then sent again.
 * Threads: none. Memory: CALLS_MAX calls a node.
 */
#ifndef TESTS_SIM_CALLS_H
#define TESTS_SIM_CALLS_H

#include "base/mail.h"
#include "proto/native/native.h"
#include "tests/sim/workers.h"

enum { CALLS_MAX = 64, NATIVE_PORT = 7411 };

struct call {
	struct mail mail;       /* of the process; its payload is the frame in either case */
	bool out, over_udp;        /* wired: over UDP */
	bool in_doubt;            /* an answer was lost, by which it may have been executed */
	uint8_t worker;         /* wired: whose port was asked */
	uint64_t begun_ns;      /* by the node's clock */
	struct native_header header;
	uint32_t number;        /* the asker's */
	void *asker;            /* the asker's; NULL: stack.c */
	uint8_t reply[MAIL_REPLY_MAX];
};

struct calls {
	struct sim *sim;
	struct workers *workers;
	struct call at[CALLS_MAX];
	uint64_t sequence;      /* of the next call; begins above those of the node's former lives */
	uint64_t cookie;        /* of the client that asks over UDP */
	void (*on_answer)(struct sim *sim, uint32_t node, struct call *call, const struct native_result *result);
};

/* Sends one operation on a key, in the name of a client (0: none). NULL: too many are out. `drawn` decides on the way and the worker. */
struct call *calls_send(struct calls *calls, struct now now, struct request *request, uint64_t client, uint64_t drawn);

/* What the workers tell: a frame leaves for the client, a mail comes home to the process. */
void calls_reply(struct calls *calls, const struct reply *reply);
void calls_home(struct calls *calls, struct mail *mail);

#endif
