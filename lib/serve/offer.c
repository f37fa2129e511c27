#include "serve/offer.h"

#include "serve/route.h"
#include "store/arena.h"

enum { SHARE_DIVISOR = 8 };

bool
offer_begin(struct serve *serve, const struct blocks *blocks, const struct request *request, uint32_t value_len,
    struct offer *offer)
{
	const uint32_t owner = serve_owner(serve, request->slot);
	struct shard *shard = store_shard(serve->config.store, owner);
	struct item *item;

	if (value_len < ARENA_LARGE_MIN || value_len > VALUE_LEN_MAX || !request_is_whole_value(request) ||
	    owner == serve->config.worker || !route_is_ours(serve, request->slot) ||
	    serve->offered_bytes + value_len > blocks->region_size / SHARE_DIVISOR)
		return false;
	item = shard_borrow(shard, request->key, value_len);
	if (!item)
		return false;
	*offer = (struct offer){ item, shard, value_len, false };
	serve->offered_bytes += value_len;
	return true;
}

void
offer_end(struct serve *serve, struct offer *offer)
{
	if (!offer->shard)
		return;
	if (offer->item)
		shard_return(offer->shard, offer->item);
	CHECK(serve->offered_bytes >= offer->value_len);
	serve->offered_bytes -= offer->value_len;
	*offer = (struct offer){ 0 };
}

void
offer_attach(struct ask *ask, struct request *request, struct offer *offer)
{
	CHECK(offer->item && offer->value_len == request->value.len);
	request->flags |= REQUEST_OFFERS_ITEM;
	request->offer = offer;
	ask->has_offers = true;
}

static void __attribute__((noinline))
build(struct serve *serve, struct ask *ask, struct request *request)
{
	struct offer *offer = request->flags & REQUEST_OFFERS_ITEM ? NULL : blocks_take(ask->blocks, sizeof *offer);

	if (!offer)
		return;
	if (!offer_begin(serve, ask->blocks, request, request->value.len, offer)) {
		blocks_give(ask->blocks, offer, sizeof *offer);
		return;
	}
	offer->is_copy = true;
	memcpy(item_value_room(offer->item), request->value.data, request->value.len);
	offer_attach(ask, request, offer);
}

void
offers_build(struct serve *serve, struct ask *ask, const struct plan *plan)
{
	for (uint32_t i = 0; i < ask->count; i++) {
		struct request *request = &ask->requests[i];

		if (request->op == OP_SET && __builtin_expect(request->value.len >= ARENA_LARGE_MIN, 0) &&
		    (plan->at[serve_owner(serve, request->slot)] >> i & 1))
			build(serve, ask, request);
	}
}

void
offers_settle(struct serve *serve, struct ask *ask)
{
	ask->has_offers = false;
	for (struct request *request = ask->requests; request < ask->requests + ask->count; request++) {
		if (!(request->flags & REQUEST_OFFERS_ITEM))
			continue;
		request->flags &= ~(uint32_t)REQUEST_OFFERS_ITEM;
		if (request->offer->is_copy) {
			offer_end(serve, request->offer);
			blocks_give(ask->blocks, request->offer, sizeof *request->offer);
		} else if (!request->offer->item) {
			request->value.data = NULL; /* the owner may free these bytes at any time */
		}
		request->offer = NULL;
	}
}
