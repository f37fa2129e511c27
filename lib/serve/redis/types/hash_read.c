/* hash_read.c - the commands that read fields of a hash. scan.c has HSCAN. */
#include "serve/redis/run/reply.h"

/* HGET, HEXISTS, HSTRLEN key field */
void
handle_hash_field(struct call *call)
{
	const struct found found = call_find_typed(call, 1, TYPE_HASH);
	struct hash_spot spot = { 0 };
	struct element value = { 0 };
	bool exists;

	if (found.is_paged && call->verb == RESP_HGET) {
		reply_fields(call, call_open_found(call, &found), call->args + 2, 1, FORM_VALUES);
		return;
	}
	if (found.is_paged) {
		exists = collection_find_field(call_open_found(call, &found), call->args[2], &value);
	} else { /* the most frequent read of all, for which a collection would only add work */
		exists = workspace_charge(&call->space, found.value.len) &&
		    hash_find(found.value, call->args[2], &spot);
		value.member = spot.value;
	}
	if (call->verb != RESP_HGET)
		reply_integer(call, exists && call->verb == RESP_HSTRLEN ? value.member.len : exists);
	else if (exists)
		reply_bulk(call, value.member);
	else
		reply_null(call);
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
