#include "proto/memcached/refusal.h"

void
memcached_refuse(struct memcached_client client, const char *command, enum memcached_limit limit)
{
	static const char *const errors[] = {
		[MEMCACHED_LIMIT_VALUE] =
		    "a value has at most memcached.max_item_size; 1 MiB over UDP and below feature level 11",
		[MEMCACHED_LIMIT_KEY] = "a memcached key has at most 250 bytes",
		[MEMCACHED_LIMIT_LINE] = "a memcached line has at most 2048 bytes, or 1 MiB for get and gat",
		[MEMCACHED_LIMIT_HELD] = "no memory left for connections",
		[MEMCACHED_LIMIT_TEXT] = "no memory left for long commands",
		[MEMCACHED_LIMIT_PARTS] = "the rest of a large value is gone; the connection is closed",
		[MEMCACHED_LIMIT_DATAGRAM] = "a memcached request over UDP has one datagram; use TCP",
		[MEMCACHED_LIMIT_OPERATIONS] = "a memcached datagram has at most 64 operations",
		[MEMCACHED_LIMIT_REPLY] = "the reply is too long for memcached over UDP; use TCP",
	};

	if (limit == MEMCACHED_LIMIT_VALUE && client.log && client.log->counters)
		counter_add(client.log->counters, COUNTER_TOO_LARGE, 1);
	refusal_note(client.log, command, client.peer, errors[limit],
	    limit == MEMCACHED_LIMIT_HELD ? REMEDY_TCP_MEMORY :
	    limit == MEMCACHED_LIMIT_TEXT ? REMEDY_STEP_MEMORY :
	    limit == MEMCACHED_LIMIT_VALUE ? REMEDY_BY_ERROR : REMEDY_NONE);
}
