/*
 * handshakers.h - the threads that run the TLS handshakes of a node, and the credentials that they use.
 *
 * Purpose: a handshake takes 0.4 to 3 ms, in which a worker would answer thousands of requests. So the worker hands
 *   each of the client's flights over, and gets the answer back in its inbox.
 * How: handshakes that have begun come before new ones, so that an overloaded node still completes them. The threads
 *   have a lower priority than the others of the node, with which they may share CPUs.
 * Threads: created and destroyed on the main thread. Workers hand over and collect without a lock.
 * Memory: malloc. A handshake belongs to its worker, except between tls_handshakers_submit() and tls_inbox_take().
 */
#ifndef TLS_HANDSHAKERS_H
#define TLS_HANDSHAKERS_H

#include <sched.h>
#include <stdatomic.h>

#include "tls/session.h"

enum { TLS_THREADS_MAX = 16 };

struct tls_conn;
struct tls_handshake;

/* Where the handshakes of one worker return to. */
struct tls_inbox {
	struct tls_handshake *_Atomic newest;
	void (*wake)(void *context); /* called on a handshake thread */
	void *context;
};

struct tls_handshake {
	struct tls_handshake *next;
	struct tls_inbox *inbox;
	struct tls_session *session; /* created with the first flight; still NULL afterwards: no memory, or abandoned */
	uint8_t *input;              /* a copy of whole records */
	uint32_t input_len;
	uint32_t consumed;           /* bytes of them that the session has read */
	/* the worker may use these two at any time */
	atomic_bool abandoned;       /* its client has left, so it returns without being run */
	struct tls_conn *conn;
};

struct tls_handshakers;

/* Takes over one hold of the credentials, also if it fails. */
struct tls_handshakers *tls_handshakers_create(struct tls_credentials *credentials, const cpu_set_t *cpus,
    uint32_t thread_count, struct error *error) MUST_USE;
/* Returns all handshakes to their inboxes, and ends the threads. No worker runs any more. Does nothing for NULL. */
void tls_handshakers_destroy(struct tls_handshakers *handshakers);

/* Any thread but a worker. New handshakes use these credentials, of which it takes over one hold. */
void tls_handshakers_renew(struct tls_handshakers *handshakers, struct tls_credentials *credentials);
/* Any thread but a worker. */
struct tls_validity tls_handshakers_validity(struct tls_handshakers *handshakers);

void tls_handshakers_submit(struct tls_handshakers *handshakers, struct tls_handshake *handshake);
/* Returns the handshakes that have come back, oldest first, linked by `next`. */
struct tls_handshake *tls_inbox_take(struct tls_inbox *inbox);

#endif
