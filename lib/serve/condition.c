#include "serve/condition.h"

#include "ring/in_sync.h"
#include "serve/route.h"

enum op_status
condition_refusal(const struct serve *serve)
{
	switch (serve_condition(serve)) {
	case NODE_NOT_JOINED:
		return OP_STATUS_NOT_JOINED;
	case NODE_LEFT:
		return OP_STATUS_HAS_LEFT;
	case NODE_NO_MAJORITY:
		return serve->ring->copied || serve_lacks_lease(serve, serve->now.mono_ns) ? OP_STATUS_NO_MAJORITY :
		    OP_STATUS_OK;
	case NODE_DISPUTED:
		return OP_STATUS_DISPUTED;
	case NODE_SERVING:
		break;
	}
	return OP_STATUS_OK;
}

static bool
needs_cluster(enum op op)
{
	return op_has_key(op) || op_is_write(op) || op == OP_FLUSH || op == OP_KEYS;
}

bool
condition_refuse(const struct serve *serve, struct request *requests, struct response *responses, uint32_t count)
{
	bool has_refused = false;

	for (uint32_t i = 0; i < count; i++) {
		if (!needs_cluster(requests[i].op))
			continue;
		requests[i].op = OP_ANSWERED;
		respond(&responses[i], serve->refusal);
		has_refused = true;
	}
	return has_refused;
}

/* A leader's lease ends before the failure detector says that the majority is gone. */
static bool
is_lease_expired(const struct serve *serve)
{
	return serve->commit_wait && serve->now.mono_ns >= serve->commit_wait->lease_ns;
}

static bool
has_dormant_slots(const struct serve *serve)
{
	return serve->copied && serve->ring->dormant;
}

static bool
needs_dormant_slot(const struct serve *serve, const struct request *request)
{
	if (!has_dormant_slots(serve))
		return false;
	if (request->op == OP_FLUSH || (request->op == OP_KEYS && !(request->options & REQUEST_IN_SLOT)))
		return true;
	return request->slot < SLOT_COUNT && ring_is_dormant(&serve->ring->snapshot.table, request->slot);
}

void
condition_explain(const struct serve *serve, const struct request *requests, struct response *responses,
    uint32_t count)
{
	if (__builtin_expect(serve->refusal == OP_STATUS_OK && !is_lease_expired(serve), 1) &&
	    !has_dormant_slots(serve))
		return;
	for (uint32_t i = 0; i < count; i++) {
		const struct request *request = &requests[i];
		uint8_t *status = &responses[i].status;
		bool reads_key = op_has_trait(request->op, OP_TRAIT_READ | OP_TRAIT_QUERY);
		bool reads = reads_key || request->op == OP_KEYS;
		bool refused = op_status_is_busy(*status) || *status == OP_STATUS_OWNER_DEAD ||
		    *status == OP_STATUS_STALE_EPOCH || (reads && *status == OP_STATUS_OWNER_TIMEOUT);

		if (!refused || !needs_cluster(request->op))
			continue;
		if (serve->refusal != OP_STATUS_OK)
			*status = serve->refusal;
		else if (needs_dormant_slot(serve, request))
			*status = OP_STATUS_DORMANT;
		else if (op_status_is_busy(*status) && reads_key && is_lease_expired(serve) &&
		    route_is_ours(serve, request->slot))
			*status = OP_STATUS_NO_MAJORITY;
	}
}
