/*
 * calls.h - sends native operations to a simulated node, one per frame, and receives the answers.
 *
 * Purpose: a call reaches one of the node's workers either over UDP, as a client frame with a cookie, or in a mail from
 *   the process itself, as the control plane sends it. The caller gets exactly one answer. Some answers to history
 *   clients (history.h) are dropped on purpose, and the frame is then sent again.
 * Threads: none. Memory: CALLS_MAX calls per node.
 */
#ifndef TESTS_SIM_WORKLOADS_CALLS_H
#define TESTS_SIM_WORKLOADS_CALLS_H

#include "base/mail.h"
#include "proto/native/native.h"
#include "tests/sim/nodes/workers.h"

enum { CALLS_MAX = 64, NATIVE_PORT = 7411 };

struct call {
	struct mail mail;       /* its payload holds the frame, even if the call goes over UDP */
	bool out, over_udp;     /* out: the call has no answer yet */
	bool in_doubt;          /* an answer was dropped, and that attempt may have been executed */
	uint8_t worker;         /* over UDP: the worker whose port received the frame */
	uint64_t begun_ns;      /* by the node's clock */
	struct native_header header;
	uint32_t number;        /* for use by the caller */
	void *asker;            /* the history client that sent the call, or NULL for stack.c */
	uint8_t reply[MAIL_REPLY_MAX];
};

struct calls {
	struct sim *sim;
	struct workers *workers;
	struct call at[CALLS_MAX];
	uint64_t sequence;      /* of the next call; starts above those of earlier process instances */
	uint64_t cookie;        /* the latest cookie that the node gave the UDP client */
	void (*on_answer)(struct sim *sim, uint32_t node, struct call *call, const struct native_result *result);
};

/*
 * Sends one operation with the given client id (0 for none). The random number `drawn` selects the transport and the
 * worker. Returns NULL if too many calls are pending.
 */
struct call *calls_send(struct calls *calls, struct now now, struct request *request, uint64_t client, uint64_t drawn);

/* Returns whether the status means that this attempt was not executed. */
bool calls_is_refusal(uint8_t status);

/* Callbacks for the workers: a frame leaves for the client, or a mail returns to the process. */
void calls_reply(struct calls *calls, const struct reply *reply);
void calls_home(struct calls *calls, struct mail *mail);

#endif
