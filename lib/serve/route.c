#include "serve/route.h"

#include "base/mutation.h"
#include "serve/durable.h"

enum route_asker
route_mail_asker(const struct serve *serve, const struct mail *mail)
{
	const struct serve_ring *ring = serve->ring;

	if (mail->local)
		return ASKER_HERE;
	if (mail->forwarded || mail_is_transfer(mail))
		return ASKER_ROUTED;
	if (mail->target == 0 || !ring)
		return ASKER_CLIENT;
	return ring->self != RING_NOBODY && ring->snapshot.topology.members[ring->self].id == mail->target ?
	    ASKER_ROUTED : ASKER_OF_MEMBER;
}

struct route
route_without_key(const struct serve *serve, enum route_asker asker, const struct request *request)
{
	bool all = op_has_trait(request->op, OP_TRAIT_ALL), names_member = request_names_member(request);

	if (asker == ASKER_ROUTED || !(all || names_member))
		return (struct route){ .to = ROUTE_ANY };
	if (request_is_durable(request) && !durable_is_possible(serve))
		return route_nobody(OP_STATUS_NO_DURABILITY); /* before any other node has flushed */
	return serve->ring ? (struct route){ .to = all ? ROUTE_ALL : ROUTE_NODE } : route_nobody(OP_STATUS_NOT_JOINED);
}

struct route
route_away(const struct serve *serve, enum route_asker asker, struct request *request)
{
	uint16_t slot = request->slot;

	if (asker == ASKER_ROUTED && MUTATED(&serve->config, FOREIGN_SLOTS_RUN))
		return (struct route){ .to = ROUTE_ANY };
	if ((request->flags & REQUEST_TRUST_SLOT) && op_has_key(request->op))
		slot = slot_of_key(request->key);
	if (slot != request->slot) { /* the client's mistake */
		if (op_is_write(request->op))
			return route_nobody(OP_STATUS_WRONG_SLOT);
		request->slot = slot;
		request->flags = (uint32_t)((request->flags & ~REQUEST_TRUST_SLOT) | REQUEST_SLOT_KNOWN);
		if (route_is_ours(serve, slot))
			return (struct route){ .to = ROUTE_ANY };
	}
	if (asker == ASKER_ROUTED)
		return route_nobody(OP_STATUS_STALE_EPOCH);
	return (struct route){ .to = ROUTE_NODE };
}
