#include "serve/repair.h"

#include "serve/route.h"

bool
repair_is_due(const struct serve *serve)
{
	if (!serve->config.read_repair || !serve->ring || !serve->ring->copied)
		return false;
	for (uint32_t w = 0; w < serve->config.worker_count; w++)
		if (shard_has_lost(store_shard(serve->config.store, w)))
			return true;
	return false;
}

static ON_WORKER bool
is_missing(const struct serve *serve, const struct request *request)
{
	const struct store *store = serve->config.store;
	struct lookup lookup = { .key = request->key, .digest = store_digest(store, request->key),
		.shard = serve_owner(serve, request->slot) };
	const struct item *item;
	uint64_t expired;

	store_find(store, &serve->now, &lookup, 1, &item, &expired);
	return !item;
}

uint64_t
repair_misses(const struct serve *serve, struct request *requests, uint32_t count, bool writes)
{
	uint64_t missing = 0;

	for (uint32_t i = 0; i < count; i++) {
		if (op_is_write(requests[i].op) && !writes)
			return 0;
		if (!request_is_read(&requests[i]) || !op_has_key(requests[i].op))
			continue;
		route_find_slot(&requests[i]);
		if (route_is_ours(serve, requests[i].slot) && is_missing(serve, &requests[i]))
			missing |= 1ull << i;
	}
	return missing;
}
