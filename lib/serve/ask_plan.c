#include "serve/ask_plan.h"

#include "base/mutation.h"
#include "proto/step.h"
#include "serve/read_order.h"
#include "serve/repair.h"
#include "serve/replica_read.h"
#include "serve/route.h"

static void
plan_add(struct plan *plan, uint32_t i, struct route route)
{
	uint64_t bit = 1ull << i;

	switch (route.to) {
	case ROUTE_ANY:
		break;
	case ROUTE_WORKER:
		plan->at[route.worker] |= bit;
		plan->workers |= 1u << route.worker;
		break;
	case ROUTE_NOBODY:
		plan->nobody |= bit;
		plan->status[i] = route.status;
		break;
	default:
		plan->core |= bit;
		break;
	}
}

/*
 * Sends a read to its shard's worker if other requests go there, so that a later write cannot overtake it. With `all`,
 * reads always go to their shard's worker.
 */
static void
add_reads(const struct serve *serve, struct plan *plan, const struct request *requests, bool all)
{
	for (uint64_t left = plan->reads; left != 0; left &= left - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(left), worker = serve_owner(serve, requests[i].slot);

		if (all || (plan->workers >> worker & 1))
			plan_add(plan, i, route_to_worker(worker));
	}
}

/* Reads that need read repair, with the rest of their steps. */
static ON_WORKER uint64_t
find_repairs(const struct serve *serve, struct request *requests, uint32_t count)
{
	uint64_t missing = repair_misses(serve, requests, count, false);

	return missing != 0 ? step_extend(requests, count, missing) : 0;
}

/* A read of another shard may have to be repeated (isolation.h), which would be too late after a flush. */
static void
add_reads_before_flush(const struct serve *serve, struct plan *plan, const struct request *requests)
{
	for (uint64_t left = plan->reads; left != 0; left &= left - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(left), worker = serve_owner(serve, requests[i].slot);

		if (worker != serve->config.worker)
			plan_add(plan, i, route_to_worker(worker));
	}
}

/* Only the owner reads pages. To find that out while the pass runs would cost it another round. */
static ON_WORKER bool
has_foreign_pages(const struct serve *serve, const struct request *request)
{
	struct lookup lookup = { .key = request->key, .shard = serve_owner(serve, request->slot) };
	const struct item *item;
	uint64_t expired;

	if (lookup.shard == serve->config.worker || !serve->meets_foreign_pages)
		return false;
	lookup.digest = store_digest(serve->config.store, request->key);
	store_find(serve->config.store, &serve->now, &lookup, 1, &item, &expired);
	return item && item_is_head(item);
}

/* Of the requests for other nodes, these reads might stay. */
static void
keep_reads(const struct serve *serve, struct request *requests, uint32_t count, uint64_t reads, struct plan *plan)
{
	const struct read_order order = read_order_of_pass(serve, requests, count, reads, plan->foreign & ~reads,
	    plan->workers == 0 && plan->nobody == 0 && plan->reads == 0);

	plan->copies = order.reads;
	plan->later = order.later;
	plan->core = plan->foreign & ~order.reads & ~order.later;
}

bool
plan_make(const struct serve *serve, struct request *requests, uint32_t count, uint64_t ops, bool all,
    struct plan *plan)
{
	uint64_t missing = serve->repairs ? find_repairs(serve, requests, count) : 0;
	struct route route = { .to = ROUTE_ANY };
	uint64_t foreign = 0, guarded_ops = 0, own = 0;
	uint32_t guarded = 0;
	bool has_flush = false, has_own_write = false;

	memset(plan, 0, offsetof(struct plan, status));
	for (uint32_t i = 0; i < count; i++) {
		struct request *request = &requests[i];

		has_flush |= request->op == OP_FLUSH;
		if (!(ops >> i & 1) || request->op == OP_NONE)
			continue;
		request->flags &= ~(uint32_t)REQUEST_AT_REPLICA;
		guarded_ops |= (uint64_t)(i < guarded) << i;
		if (i >= guarded) {
			route = route_of(serve, ASKER_CLIENT, request);
			foreign |= (uint64_t)(route.to == ROUTE_NODE) << i;
			if (missing >> i & 1)
				route = (struct route){ .to = ROUTE_NODE };
			if (route.to == ROUTE_ANY && request->op == OP_QUERY && has_foreign_pages(serve, request))
				route = route_to_worker(serve_owner(serve, request->slot));
			if (route.to == ROUTE_ANY && request_is_read(request))
				plan->reads |= 1ull << i;
			else if (request->op == OP_FLUSH)
				add_reads_before_flush(serve, plan, requests);
		}
		if (request->op == OP_GUARD && i + 1 + request->length > guarded)
			guarded = i + 1 + request->length;
		if (all || route.to != ROUTE_WORKER || route.worker != serve->config.worker) {
			plan_add(plan, i, route);
			continue;
		}
		own |= 1ull << i;
		has_own_write |= op_is_write(request->op);
	}
	if (foreign != 0) { /* a read that stays runs last, which would be behind a flush or outside its guard's step */
		plan->foreign = plan->core;
		keep_reads(serve, requests, count,
		    replica_choose(serve, requests, foreign, !has_flush && guarded_ops == 0), plan);
	}
	/* This worker's writes would otherwise wait for their commit only after the others have. */
	if (has_own_write && serve->copied && !has_flush && (plan->core != 0 || plan->workers != 0)) {
		plan->at[serve->config.worker] = own;
		plan->workers |= 1u << serve->config.worker;
	}
	if (all || (plan->workers != 0 && !MUTATED(&serve->config, READS_OVERTAKEN)))
		add_reads(serve, plan, requests, all);
	return plan->workers != 0 || plan->core != 0 || plan->nobody != 0;
}

bool
plan_look_up(struct serve *serve, struct request *requests, uint32_t count, struct plan *plan)
{
	const uint64_t found = plan->copies != 0 ? replica_look_up(serve, requests, plan->copies) : 0;

	if (found != plan->copies)
		keep_reads(serve, requests, count, found, plan);
	return plan->workers != 0 || plan->core != 0 || plan->nobody != 0;
}
