/* hash_read.c - the commands that read fields of a hash. scan.c has HSCAN. */
#include "serve/redis/run/reply.h"

/* HGET, HEXISTS, HSTRLEN key field */
void
handle_hash_field(struct call *call)
{
	struct collection *hash = call_open_members(call, 1, TYPE_HASH);
	struct element value;

	if (call->verb == RESP_HGET)
		reply_fields(call, hash, call->args + 2, 1, FORM_VALUES);
	else if (collection_find_field(hash, call->args[2], &value))
		reply_integer(call, call->verb == RESP_HSTRLEN ? value.member.len : 1);
	else
		reply_integer(call, 0);
}

/* HMGET key field... */
void
handle_hmget(struct call *call)
{
	struct collection *hash = call_open_members(call, 1, TYPE_HASH);

	reply_array(call, call->count - 2);
	reply_fields(call, hash, call->args + 2, call->count - 2, FORM_VALUES);
}

/* HGETALL, HKEYS, HVALS key */
void
handle_hash_listing(struct call *call)
{
	reply_all_fields(call, call_open_members(call, 1, TYPE_HASH),
	    call->verb == RESP_HGETALL ? FORM_FLAT : call->verb == RESP_HKEYS ? FORM_MEMBERS : FORM_VALUES);
}
