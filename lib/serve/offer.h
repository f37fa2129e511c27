/*
 * offer.h - large items that the worker of a connection builds for the worker that owns their keys.
 *
 * Purpose: copying a large value takes longer than storing it. So the receiver borrows memory from the owner's arena
 *   (shard_borrow), fills it, and offers the item with its SET. The owner makes room for it and publishes it. If it
 *   does not take the item, the receiver frees it.
 * How: a value that arrives in parts goes into the item at once (body.h). Any other is copied when its ask is mailed,
 *   and stays in the ask, because the write may have to be repeated.
 *   Small items come from lists that only their owner may touch, so the owner builds those itself.
 *   Rejected: borrowing small blocks from jemalloc. Its shared bins cost more than the copy, and halved the rate.
 * Threads: an offer belongs to whoever has the mail of its request, and otherwise to the receiver.
 * Memory: the items of a worker's offers are outside the store's budget, and take an eighth of tcp.memory at most.
 */
#ifndef SERVE_OFFER_H
#define SERVE_OFFER_H

#include "serve/ask_plan.h"
#include "serve/serve.h"

struct ask;

struct offer {
	struct item *item;   /* NULL: the owner has taken it */
	struct shard *shard; /* NULL: there is no offer */
	uint32_t value_len;
	bool is_copy;        /* otherwise the request's value stands in the item */
};

/* Only a value that replaces the whole old one can stand in its item from the start. */
static inline bool
request_is_whole_value(const struct request *request)
{
	return request->op == OP_SET && !(request->options & (REQUEST_COMPARE | REQUEST_NEW_CAS));
}

/* Borrows an item for a SET whose slot is known. Returns false if the owner has to build it. */
bool offer_begin(struct serve *serve, const struct blocks *blocks, const struct request *request, uint32_t value_len,
    struct offer *offer);
/* Frees the item unless the owner has taken it. Does nothing if there is no offer. */
void offer_end(struct serve *serve, struct offer *offer);
void offer_attach(struct ask *ask, struct request *request, struct offer *offer);

/* Builds the items of the large values that the plan sends to other workers. */
void offers_build(struct serve *serve, struct ask *ask, const struct plan *plan);
/* All mails of an ask with `has_offers` are home. */
void offers_settle(struct serve *serve, struct ask *ask);

#endif
