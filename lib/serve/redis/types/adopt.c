/* adopt.c - SLIPRING.ADOPT, by which a restore makes an element of the pieces (collection/piece.h) it has gathered. */
#include "serve/redis/pages/string.h"
#include "serve/redis/run/reply.h"
#include "serve/redis/types/hash_expiry.h"

static ON_WORKER struct view
load_source(struct call *call)
{
	const int64_t len = call_count(call, 3);
	const struct found found = call_find_typed(call, 1, TYPE_STRING);
	const struct string string = call_string(call, &found);
	uint8_t *bytes;

	if (string.len != len)
		call_fail(call, "-NOPIECES the string has another length: it was evicted, or has changed or expired");
	if (!(bytes = workspace_take(&call->space, string.len, 1)))
		return view_text("");
	string_read(&string, 0, string.len, bytes);
	return view_of(bytes, string.len);
}

/* SLIPRING.ADOPT source destination length [field date | score]. The source stays. An expired field is left out. */
void
handle_adopt(struct call *call)
{
	const bool is_field = call->count == 6, is_scored = call->count == 5;
	const double score = is_scored ? call_score(call, 4, NULL) : 0;
	const int64_t date_ms = is_field ? call_count(call, 5) : 0;
	struct collection *collection;
	struct view bytes;

	if (call->count > 6 || (uint64_t)date_ms > FIELD_DATE_MAX)
		call_refuse(call, RESP_REPLY_SYNTAX);
	bytes = load_source(call);
	collection = call_open(call, 2, is_field ? TYPE_HASH : is_scored ? TYPE_SORTED_SET : TYPE_LIST);
	if (is_scored) {
		collection_put(collection, bytes, score);
	} else if (!is_field) {
		collection_insert(collection, collection->count, bytes);
	} else if (date_ms == 0 || (uint64_t)date_ms > call->space.source->date_ms) {
		collection_put_field(collection, call->args[4], bytes);
		hash_set_date(call, collection, call->args[4], (uint64_t)date_ms);
	}
	reply_ok(call);
}
