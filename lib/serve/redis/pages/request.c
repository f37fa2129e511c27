#include "serve/redis/pages/request.h"

#include "serve/read.h"

enum { UNCACHED_LEN = 1024 }; /* so much fits into one frame */

/* Of a native request, only the fields of its own operation are set. */
static struct request
want_whole(const struct request *request)
{
	struct request whole = { .op = OP_GET, .key = request->key, .digest = request->digest, .slot = request->slot };

	request_want_flat(&whole, FLAT_WHOLE);
	return whole;
}

/* Returns false if the flat value of the key's head is not cached. */
static ON_WORKER bool
answer_from_cache(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	const struct item *head = shard_find(serve->shard, now, request->key, request->digest);
	struct item *flat = head && item_is_head(head) ? flat_cache_find(&serve->flat_cache, now, head) : NULL;
	const bool is_start = !(request->flags & REQUEST_RANGE) || request->offset == 0;

	if (!flat)
		return false;
	read_count(serve->config.counters, &(struct read_tally){ .gets = is_start, .hits = is_start });
	item_read(head);
	respond_item(response, head);
	response->client_flags = read_flat_flags(head);
	response->value = item_value(flat);
	response->total_len = flat->value_len;
	response->pins = &flat->pins;
	return true;
}

bool
paged_get(struct serve *serve, const struct now *now, struct frame *frame, const struct request *request,
    struct command_turn *turn, struct response *response)
{
	const bool is_ranged = frame->service == SERVICE_NATIVE || (request->flags & REQUEST_RANGE);
	const struct item *head;
	struct request whole;

	if (!is_ranged)
		return command_run(serve, now, frame, request, turn, response);
	whole = want_whole(request);
	frame->uncommitted |= shard_is_staged(serve->shard, request->digest);
	head = shard_find(serve->shard, now, request->key, request->digest);
	if (head && (request->flags & REQUEST_RANGE) && request->version != 0 && request->version != head->version) {
		read_note_busy(serve, now, request);
		respond(response, OP_STATUS_CHANGED);
		return true;
	}
	if (!answer_from_cache(serve, now, request, response)) {
		if (!command_run(serve, now, frame, &whole, turn, response))
			return false;
		head = shard_find(serve->shard, now, request->key, request->digest);
		if (response->status == OP_STATUS_OK && response->value.len > UNCACHED_LEN &&
		    head && item_is_head(head))
			flat_cache_add(&serve->flat_cache, serve->shard, now, head, response->value);
	}
	if (response->status == OP_STATUS_OK && (request->flags & REQUEST_RANGE))
		read_cut_range(request, response);
	else if (response->status == OP_STATUS_OK)
		versions_keep(&serve->versions, now, request->digest, response);
	return true;
}

void
paged_finish_gat(struct serve *serve, const struct now *now, struct frame *frame, struct command_turn *turn,
    const struct request *request, struct response *response)
{
	struct request whole = want_whole(request);
	struct response flat;

	whole.flags |= REQUEST_NO_BUMP;
	command_run(serve, now, frame, &whole, turn, &flat);
	if (flat.status != OP_STATUS_OK) {
		respond(response, flat.status);
		return;
	}
	response->value = flat.value;
	response->pins = flat.pins;
	response->total_len = flat.total_len;
	response->client_flags = flat.client_flags;
}
