/*
 * route.h - who executes a request: the one decision for all protocols.
 *
 * Purpose: route_of says who executes a request: any worker of this node, one of its workers, another node, every
 *   node, or nobody, and then what the client is told. It only decides. hand_over.h carries the decision out for
 *   native frames, and ask.h for passes.
 *
 *   kind (proto/operation.def)   slot is this node's   another node's   no table yet
 *   READ                         any worker            that node        nobody: NOT_JOINED
 *   WRITE, QUERY, UPLOAD         the slot's worker     that node        nobody: NOT_JOINED
 *   SHARD                        the slot's worker: the slot only says which of this node's shards is meant
 *   KEYS that names a member     that node                              nobody: NOT_JOINED
 *   ALL                          every node                             nobody: NOT_JOINED
 *   LOCAL, DONE                  any worker
 *
 *   A slot is this node's if the table names it as the slot's executor (ring_executor). A node by itself has all slots.
 *   Some askers have rules of their own (enum route_asker). A QUERY with REQUEST_AS_READ counts as a READ.
 *   A read of level all goes to the slot's worker (level.h).
 *   A read for another node may stay here after all, if this node is a replica (replica_read.h).
 *
 * Two halves: route_node says which node, and route_worker which worker of this node. Passes call route_of, which is both.
 *   Native frames need the first half before anything of the burst is run (hand_over.h), and the second half when it is a write's
 *   turn (serve_run.c). So a node by itself pays one branch a burst for the first half, and a GET pays nothing for the second.
 * Which slot counts: native clients name the key's slot. This node believes them while the slot is its own. If a read then finds nothing,
 *   it computes the slot and looks again; a write is refused (WRONG_SLOT) if the slot is not the key's. Before a request goes to
 *   another node, the slot is always computed: a client's mistake must not send a key to a node that does not have it.
 * What differs by protocol, and why:
 *   - The native protocol has no NOT_JOINED. Its clients get BUSY, after which they ask again.
 *   - RESP can answer MOVED instead of asking another node (`redirect`). The parser does that (resp_elsewhere), as MOVED is the answer to a whole command.
 *   - Any worker can execute a read, but the read must not overtake an earlier write that another worker executes. So it follows the
 *     write: in native frames if the key is the same, in passes if the shard is the same.
 * Threads: the worker's lcore. Memory: the ring is read under RCU.
 * Invariants: 1. A burst sees one table, and a request is executed in the burst in which it was routed.
 *   2. What has been executed is never routed again. The answered requests of a pass are in ask.answered,
 *   which no plan contains. What another node has sent here is not sent on (ASKER_ROUTED).
 */
#ifndef SERVE_ROUTE_H
#define SERVE_ROUTE_H

#include "serve/state.h"

enum route_to {
	ROUTE_ANY,    /* any worker of this node, so the one that has the request */
	ROUTE_WORKER, /* `worker` of this node, which may be the one that has the request */
	ROUTE_NODE,   /* another node; the control core knows which (forward/forward.h) */
	ROUTE_ALL,    /* every node: this one, and the others through the control core */
	ROUTE_NOBODY, /* the client gets `status` */
};

struct route {
	uint8_t to;     /* enum route_to */
	uint8_t worker;
	uint8_t status; /* enum op_status */
};

enum route_asker {
	ASKER_CLIENT,
	/*
	 * A native client that knows a newer table than this node. That table may have brought slots back here, of which this
	 * node has only old values (store/fence.h). Requests with keys are BUSY until the table is here.
	 */
	ASKER_AHEAD,
	/*
	 * Other nodes have had their part already: the request comes from another node, or in a transfer.
	 * It is not sent to another node again: a slot that is not this node's is STALE_EPOCH,
	 * and a flush is only this node's part of it.
	 */
	ASKER_ROUTED,
	/* The control plane, which has named another node for all requests of the frame. */
	ASKER_OF_MEMBER,
	/* The control plane, which wants to know what this very node holds, whoever leads the slots. It may not write. */
	ASKER_HERE,
};

/* Whether this node executes requests for a slot's keys. */
static inline bool
route_is_ours(const struct serve *serve, uint16_t slot)
{
	return !serve->config.ring || (serve->ring && slot_set_has(&serve->ring->own, slot));
}

/* Whether this worker executes writes to a slot's keys. */
static inline bool
route_is_here(const struct serve *serve, uint16_t slot)
{
	return serve_owner(serve, slot) == serve->config.worker && route_is_ours(serve, slot);
}

/* Computes the slot of a request with a key, unless that was done before or the client has named it. */
static inline void
route_find_slot(struct request *request)
{
	if (request->flags & (REQUEST_TRUST_SLOT | REQUEST_SLOT_KNOWN))
		return;
	request->slot = slot_of_key(request->key);
	request->flags |= REQUEST_SLOT_KNOWN;
}

static inline struct route
route_nobody(enum op_status status)
{
	return (struct route){ .to = ROUTE_NOBODY, .status = (uint8_t)status };
}

static inline struct route
route_to_worker(uint32_t worker)
{
	return (struct route){ .to = ROUTE_WORKER, .worker = (uint8_t)worker };
}

/* Who asks in a mail. */
enum route_asker route_mail_asker(const struct serve *serve, const struct mail *mail);

/* Who asks in a native frame or a mail. */
static inline enum route_asker
route_asker(const struct serve *serve, const struct frame *frame)
{
	const struct serve_ring *ring = serve->ring;

	if (frame->datagram->mail)
		return route_mail_asker(serve, frame->datagram->mail);
	return ring && frame->epoch != 0 && (int32_t)(frame->epoch - ring->epoch) > 0 ?
	    ASKER_AHEAD : ASKER_CLIENT;
}

/* Parts of route_node: a request that is not for one slot's keys; a request whose slot is not this node's. */
struct route route_without_key(const struct serve *serve, enum route_asker asker, const struct request *request);
struct route route_away(const struct serve *serve, enum route_asker asker, struct request *request) ON_WORKER;

/* The control plane has named the node. */
static inline struct route
route_named(enum route_asker asker, const struct request *request)
{
	if (asker == ASKER_OF_MEMBER)
		return (struct route){ .to = ROUTE_NODE };
	return op_is_write(request->op) || op_has_trait(request->op, OP_TRAIT_ALL) ? route_nobody(OP_STATUS_BAD_REQUEST) :
	    (struct route){ .to = ROUTE_ANY };
}

/* Which node, in a cluster. ROUTE_ANY: this one. Computes the slot unless the client has named it. */
static inline ON_WORKER struct route
route_node(const struct serve *serve, enum route_asker asker, struct request *request)
{
	bool keyed = op_has_key(request->op);

	if (asker >= ASKER_OF_MEMBER)
		return route_named(asker, request);
	if (!keyed && !op_is_write(request->op))
		return route_without_key(serve, asker, request);
	if (!serve->ring)
		return route_nobody(asker == ASKER_ROUTED ? OP_STATUS_STALE_EPOCH : OP_STATUS_NOT_JOINED);
	if (keyed && asker == ASKER_AHEAD)
		return route_nobody(OP_STATUS_BUSY_NODE_BEHIND);
	if (keyed)
		route_find_slot(request);
	return slot_set_has(&serve->ring->own, request->slot) ? (struct route){ .to = ROUTE_ANY } : route_away(serve, asker, request);
}

/* Whether only the worker of the slot executes an operation, of all workers of a node. */
static inline bool
route_is_for_owner(enum op op)
{
	return op_has_trait(op, OP_TRAIT_WRITE | OP_TRAIT_QUERY | OP_TRAIT_UPLOAD | OP_TRAIT_SHARD);
}

/* Which worker of this node, if the request is this node's. The slot is set. */
static inline struct route
route_worker(const struct serve *serve, const struct request *request)
{
	if ((!route_is_for_owner(request->op) || request_is_read(request)) &&
	    (request->flags & REQUEST_LEVEL) != REQUEST_LEVEL)
		return (struct route){ .to = ROUTE_ANY };
	if ((request->flags & REQUEST_TRUST_SLOT) && op_has_key(request->op) && slot_of_key(request->key) != request->slot)
		return route_nobody(OP_STATUS_WRONG_SLOT);
	if (request_names_worker(request))
		return route_to_worker(slot_worker(request->slot, serve->config.worker_count));
	return route_to_worker(serve_owner(serve, request->slot));
}

/* Who executes a request. */
static inline ON_WORKER struct route
route_of(const struct serve *serve, enum route_asker asker, struct request *request)
{
	struct route route = { .to = ROUTE_ANY };

	if (serve->config.ring)
		route = route_node(serve, asker, request);
	else if (op_has_key(request->op) && !serve_has_one_writer(serve)) /* there any slot leads to worker 0 */
		route_find_slot(request);
	else if (request->op == OP_FLUSH && serve_has_one_writer(serve))
		return route_to_worker(0); /* so that it cannot fall into a transaction */
	return route.to == ROUTE_ANY ? route_worker(serve, request) : route;
}

#endif
