#include "serve/body.h"

#include "base/check.h"
#include "serve/level.h"
#include "serve/room.h"
#include "serve/route.h"
#include "serve/state.h"
#include "serve/write.h"

/* Items of values on their way have a quarter of the shard: whoever announces much and sends nothing evicts no more. */
static bool
has_share(const struct serve *serve, uint64_t bytes)
{
	struct shard_stats stats;

	shard_stats(serve->shard, &stats);
	return serve->streams.body_bytes + bytes <= stats.budget_bytes / 4;
}

/* A write can be asked of the next leader only while the connection has its value (ask_repeat). That is worth a copy, as long as blocks are plenty. */
static bool
is_kept(const struct serve *serve, const struct blocks *blocks, uint32_t len)
{
	return serve->copied && blocks->used + blocks_rounded(len) <= blocks->region_size / 4;
}

static uint64_t
bytes_of_item(const struct item *item)
{
	return item_size(item_key_len(item), item->value_len);
}

/* The body's item is somebody else's from here on. */
static struct item *
let_go(struct serve *serve, struct stream_body *body)
{
	struct item *item = body->item;

	serve->streams.body_bytes -= bytes_of_item(item);
	body->item = NULL;
	return item;
}

static ON_WORKER void
find_room(struct serve *serve, const struct now *now, struct blocks *blocks, struct stream_body *body)
{
	struct request *request = &body->request;
	uint64_t size = item_size(request->key.len, body->len);
	struct response response;

	if (!op_has_key(request->op)) {
		body->status = OP_STATUS_BAD_REQUEST;
		return;
	}
	route_find_slot(request);
	/* What has to wait for room comes into a block, and is stored when it is whole. */
	if (route_is_here(serve, request->slot) && request_is_whole_value(request) &&
	    !is_kept(serve, blocks, body->len) && has_share(serve, size) && room_has(serve, now, size)) {
		body->item = write_take(serve, now, request->key, body->len, &response);
		body->status = body->item ? OP_STATUS_OK : response.status;
		serve->streams.body_bytes += body->item ? bytes_of_item(body->item) : 0;
	} else if (serve->copied || !offer_begin(serve, blocks, request, body->len, &body->offer)) {
		body->block = blocks_take(blocks, body->len);
		body->status = body->block ? OP_STATUS_OK : OP_STATUS_OUT_OF_MEMORY;
	}
}

struct stream_body *
body_begin(struct serve *serve, const struct now *now, struct blocks *blocks, const struct stream_pass *pass)
{
	struct view key = pass->body_room ? view_of(NULL, 0) : pass->body_request.key;
	uint32_t size = (uint32_t)sizeof(struct stream_body) + key.len;
	struct stream_body *body = blocks_take(blocks, size);

	CHECK(pass->body_len >= 1 && pass->body_len <= VALUE_LEN_MAX);
	if (!body)
		return NULL;
	*body = (struct stream_body){ .lent = pass->body_room, .size = size, .len = pass->body_len };
	if (body->lent)
		return body;
	body->request = pass->body_request;
	if (key.len > 0)
		memcpy(body->key, key.data, key.len);
	body->request.key = view_of(body->key, key.len);
	find_room(serve, now, blocks, body);
	return body;
}

static uint8_t *
bytes_of(const struct stream_body *body)
{
	struct item *item = body->item ? body->item : body->offer.item;

	return item ? item_value_room(item) : body->lent ? body->lent : body->block;
}

uint8_t *
body_room(struct serve *serve, struct stream_body *body, uint32_t *len)
{
	uint8_t *bytes = bytes_of(body);

	CHECK(body->filled < body->len);
	*len = body->len - body->filled;
	if (bytes)
		return bytes + body->filled;
	*len = *len < BODY_SWALLOW ? *len : BODY_SWALLOW;
	return serve->streams.swallow;
}

struct view
body_value(const struct stream_body *body)
{
	return view_of(bytes_of(body), body->len);
}

/* A SET whose value found no room removes the old value, here and at the replicas. */
static ON_WORKER void
remove_old_value(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	struct view key = request->key;
	uint64_t digest = store_digest(serve->config.store, key), written = shard_written(serve->shard);

	/* The removal is a write, which would cost a frozen slot its eligible replicas. */
	if (level_is_frozen(serve, request->slot) && level_refuses(serve, now, request, response)) {
		response->value = view_of(NULL, 0); /* the names are in scratch memory, which serve_run() reuses */
		return;
	}
	if (!shard_can_write(serve->shard)) {
		respond(response, OP_STATUS_BUSY_WRITE_BACKLOG);
		return;
	}
	write_forget(serve, now, key, digest);
	write_replicate_miss(serve, now, key, digest, written, response);
}

void
body_claim(struct serve *serve, const struct now *now, struct stream_body *body, struct request *request, struct response *response)
{
	if (request->op == OP_NONE || request->op == OP_ANSWERED)
		return;
	if (body->status != OP_STATUS_OK) {
		respond(response, body->status);
		/* With these conditions the SET might not have replaced the old value. */
		if (request->op == OP_SET && !(request->flags & (REQUEST_ADD | REQUEST_CAS)) &&
		    route_is_here(serve, request->slot))
			remove_old_value(serve, now, request, response);
		request->op = OP_ANSWERED;
	} else if (body->item && request->op == OP_SET && route_is_here(serve, request->slot)) {
		request->options |= REQUEST_ITEM;
		request->item = let_go(serve, body);
	}
}

/* A numbered write may be repeated, and then needs its value. */
void
body_offer(struct stream_body *body, struct ask *ask)
{
	struct request *request = ask->requests;

	if (body->offer.item && request_is_whole_value(request) && !(request->flags & REQUEST_ONCE))
		offer_attach(ask, request, &body->offer);
}

void
body_release(struct serve *serve, struct blocks *blocks, struct stream_body *body)
{
	if (body->item)
		shard_give(serve->shard, let_go(serve, body));
	offer_end(serve, &body->offer);
	if (body->block)
		blocks_give(blocks, body->block, body->len);
	blocks_give(blocks, body, body->size);
}
