#include "serve/redis/pages/string_reply.h"

#include "serve/redis/pages/string.h"
#include "serve/redis/run/attempt.h"
#include "serve/route.h"
#include "store/reap.h"

enum { SHORT_LEN = MAIL_REPLY_MAX / FRAME_OPS_MAX }; /* the replies of a whole pass fit into a mail */

/* A string that lacks a page counts as evicted. */
static ON_WORKER void
answer_missing(struct serve *serve, const struct now *now, const struct request *request, const struct tree_head *head,
    struct response *response)
{
	if (route_is_ours(serve, request->slot) && !shard_is_installing(serve->shard))
		shard_evict_tree(serve->shard, now, &head->name, request->key);
	if (request->op != OP_SET)
		respond(response, OP_STATUS_NOT_FOUND);
	else /* if the head has kept it from storing, it must run again */
		respond(response, response->status == OP_STATUS_OK ? OP_STATUS_OK : OP_STATUS_BUSY_PAGE_MISSING);
}

/* Returns false if a page is missing. */
static ON_WORKER bool
answer_at_once(struct serve *serve, const struct now *now, const struct tree_head *head, struct byte_range range,
    struct response *response)
{
	struct storage *storage = &serve->attempt->storage;
	struct allowance allowance = { .left = INT32_MAX };
	struct workspace space = { .allowance = &allowance, .source = &storage->source };
	const struct string string = string_of_head(&space, head);

	storage_begin(storage, serve, now, NULL);
	response->value = view_of(serve->scratch + serve->scratch_used, range.len);
	response->client_flags = 0;
	string_read(&string, range.from, range.len, serve->scratch + serve->scratch_used);
	serve->scratch_used += range.len;
	return space.fault == FAULT_NONE;
}

void
string_reply_begin(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	const struct tree_head head = tree_head_read(response->value, key_database(request->key));
	const uint32_t idle = response->offset;
	struct byte_range range;

	if (!string_head_is_sound(&head) || shard_tree_pages(serve->shard, &head.name) != head.pages) {
		answer_missing(serve, now, request, &head, response);
		return;
	}
	range = request_bytes(request, (uint32_t)head.flat_len);
	response->total_len = (uint32_t)head.flat_len;
	response->value = view_of(NULL, 0);
	response->pins = NULL;
	if (range.len == 0 || (range.len <= SHORT_LEN && serve->scratch_used < SCRATCH_SIZE / 2)) {
		if (!answer_at_once(serve, now, &head, range, response))
			answer_missing(serve, now, request, &head, response);
	} else if (!long_reply_open(serve, now, &(struct long_range){ head, TYPE_STRING,
	    .ranks = { range.from, range.from + range.len } }, request->op != OP_GET, response)) {
		respond(response, request->op == OP_GET ? OP_STATUS_BUSY_LONG_REPLIES : OP_STATUS_OUTCOME_UNKNOWN);
	} else if (request->flags & REQUEST_MAY_PAGE) {
		response->client_flags = head.string_flags;
		response->offset = request->flags & REQUEST_MEMCACHED ? idle : 0;
	}
}
