/*
 * errand.h - operations that take several steps, such as deleting the keys with a prefix.
 *
 * Purpose: each is a state machine that the rounds advance, so it serves synchronous calls and event loops alike.
 * Threads: the handle's. Memory: one allocation each. It holds the result, and so stays until the next errand ends.
 * Invariants: 1. An errand takes a step, or ends, only while none of its operations is in a lane.
 *   2. handle->pending counts each errand that has not ended.
 */
#ifndef CLIENT_ERRAND_H
#define CLIENT_ERRAND_H

#include "client/refresh.h"
#include "client/slipring.h"
#include "client/waitlist.h"

struct errand;
struct request;

struct errand_kind {
	size_t size; /* of the kind's own state, which begins with the errand */
	/* Returns NOT_YET, or the errand's end with the handle's error set. The handle has a node by then. */
	enum slipring_status (*step)(struct errand *errand, uint64_t now_ns);
	const char *key_name; /* for messages; NULL: it takes no key */
	size_t key_len_min;
};

struct errand {
	struct errand *next;
	const struct errand_kind *kind;
	struct slipring *handle;
	slipring_done done;
	void *context;
	struct guarantees guarantees;
	uint8_t key[SLIPRING_KEY_MAX];
	uint32_t key_len;
	uint64_t number;             /* the request's delta */
	uint64_t progress_ns;        /* the start, or the last progress */
	uint64_t due_ns;             /* the next step is due then, even if nothing comes; each step resets it */
	uint32_t in_flight;          /* operations in lanes; their context is the errand */
	struct lane *pinned;         /* this lane and its node outlive a new topology */
	bool is_cancelled;
	bool is_learning;
	uint64_t refreshes;          /* that had finished when it began to learn */
	enum slipring_status status; /* the first failure of its operations */
	char error[ERROR_SIZE];
	struct slipring_result result;
	void *memory;                /* is freed with the errand */
};

extern const struct errand_kind errand_ping, errand_stats, errand_topology, errand_owner; /* inquiry.c */
extern const struct errand_kind errand_delete_prefix;                                     /* prefix.c */

static inline bool
op_is_errand(enum slipring_op op)
{
	return op >= SLIPRING_OP_PING_WORKER && op <= SLIPRING_OP_DELETE_PREFIX;
}

/* OK means that `done` will be called once. */
enum slipring_status errand_start(struct slipring *handle, const struct guarantees *guarantees,
    const struct slipring_request *request, slipring_done done, void *context);
/* Advances all errands. Returns when the next step is due, or UINT64_MAX. */
uint64_t errand_step(struct slipring *handle, uint64_t now_ns);
/* The chosen errands end as CANCELLED, once they have no operation in flight. */
void errand_cancel(struct slipring *handle, bool (*is_chosen)(slipring_done done, const void *context));
/* Whether the operation with this context belongs to such an errand. */
bool errand_has_cancelled(const struct slipring *handle, const void *context);
/* Ends every errand as CANCELLED; the lanes are closed already. */
void errand_close(struct slipring *handle);

/* For the kinds. */

/* Asks for the topology. Call it in each step until it returns something else than NOT_YET. */
enum slipring_status errand_learn(struct errand *errand, uint64_t now_ns);
/* Queues an operation, whose `done` must call errand_answered(). NOT_YET: the lane has no room. NULL is UNREACHABLE. */
enum slipring_status errand_ask(struct errand *errand, struct lane *lane, const struct request *request,
    slipring_done done, uint64_t deadline_ns);
/* One operation has ended. A failure is explained by the handle's error. */
void errand_answered(struct errand *errand, enum slipring_status status);
/* Returns the first failure since the last call, and makes its sentence the handle's error again; or OK. */
enum slipring_status errand_failure(struct errand *errand);
/* Pins another lane, or with NULL none. */
void errand_pin(struct errand *errand, struct lane *lane);

#endif
