/* members.c - commands that are the same for several types. */
#include "serve/redis/run/reply.h"

/* HDEL, SREM, ZREM key member [member ...] */
void
handle_remove(struct call *call)
{
	struct collection *collection = call_open_members(call, 1, call->type);
	int64_t removed = 0;

	for (uint32_t i = 2; i < call->count; i++)
		removed += collection_remove(collection, call->args[i]);
	reply_integer(call, removed);
}

/* HLEN, LLEN, SCARD, ZCARD key */
void
handle_cardinality(struct call *call)
{
	const struct collection *collection = call_open_members(call, 1, call->type);

	reply_integer(call, collection->is_uncounted ? hash_count(collection->value) : collection->count);
}
