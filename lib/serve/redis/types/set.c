/*
 * set.c - commands on the members of a set. See also members.c, algebra.c, random.c and scan.c.
 *
 * Encodings: a small set is one value with its members in sorted order (collection/packed.h). A large one is a tree by
 *   member (collection/paged.h).
 */
#include "serve/redis/run/reply.h"

void
handle_sadd(struct call *call)
{
	struct collection *set = call_open(call, 1, TYPE_SET);
	int64_t added = 0;

	for (uint32_t i = 2; i < call->count; i++)
		added += collection_put(set, call->args[i], 0);
	reply_integer(call, added);
}

/* SISMEMBER, SMISMEMBER. */
void
handle_sismember(struct call *call)
{
	struct collection *set = call_open(call, 1, TYPE_SET);

	if (call->verb == RESP_SMISMEMBER)
		reply_array(call, call->count - 2);
	for (uint32_t i = 2; i < call->count; i++)
		reply_integer(call, collection_find(set, call->args[i], NULL));
}

void
handle_smembers(struct call *call)
{
	reply_members(call, call_open(call, 1, TYPE_SET));
}

void
handle_smove(struct call *call)
{
	struct collection *source = call_open(call, 1, TYPE_SET), *destination;
	struct view member = call->args[3];
	bool is_member = collection_find(source, member, NULL);

	/* Without a source, the destination's type does not matter. */
	if (source->count > 0 && !view_equal(call->args[1], call->args[2])) {
		call->event = KEY_EVENT_SADD;
		destination = call_open(call, 2, TYPE_SET);
		if (collection_remove(source, member))
			collection_put(destination, member, 0);
	}
	reply_integer(call, is_member);
}
