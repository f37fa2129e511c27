#include "serve/redis/pages/fetch.h"

#include "base/mutation.h"
#include "proto/peer/hot_key.h"
#include "serve/level.h"
#include "serve/redis/pages/storage.h"
#include "serve/route.h"
#include "store/heat.h"
#include "store/wanted.h"

struct listing {
	struct storage storage;
	struct writer *out;
	const uint8_t *end;
	uint32_t steps;
	uint64_t bytes;
};

static bool
has_room(const struct listing *listing)
{
	return listing->steps < FETCH_STEPS && listing->bytes < FETCH_BYTES && listing->out->at < listing->end;
}

static void
list_key(struct listing *listing, struct view key, uint32_t len)
{
	len = len < VALUE_LEN_MAX ? len : VALUE_LEN_MAX;
	hot_key_compose(listing->out,
	    &(struct hot_key){ .key = key, .slot = slot_of_key(key), .value_len = len, .heat = HEAT_LACKING });
	listing->bytes += len;
}

/* While a resync is under way, it brings the pages. */
static bool
is_in_sync(const struct serve *serve, const struct wanted *wanted)
{
	const uint16_t slot = slot_of_tag(wanted->name.tag);

	return route_is_ours(serve, slot) || (serve->ring && level_is_replica(serve->ring, slot));
}

/* Goes on with the walk, until it ends or the list is full. */
static ON_WORKER void
list_gaps(struct listing *listing, const struct wanted *wanted)
{
	struct serve *serve = listing->storage.serve;
	const struct now *now = listing->storage.now;
	struct page_source *source = &listing->storage.source;
	uint8_t room[PAGE_KEY_LEN];

	for (; !gaps_have_ended(&serve->gaps) && has_room(listing); listing->steps++) {
		const uint32_t number = gaps_step(&serve->gaps, source);

		if (number != 0)
			list_key(listing, page_key(room, &wanted->name, number),
			    wanted->page_len > 0 ? wanted->page_len : source->page_size);
	}
	if (gaps_have_ended(&serve->gaps))
		wanted_note_asked(serve->shard, now, &wanted->name);
}

bool
fetch_list(struct serve *serve, const struct now *now, struct writer *out, uint32_t len)
{
	struct listing listing = { .out = out, .end = out->at + len };
	struct wanted wanted;
	uint32_t turns = MUTATED(&serve->config, HOT_PAGES_UNWANTED) ? 0 : wanted_count(serve->shard, FETCH_STEPS);
	bool has_walked = false;

	storage_begin(&listing.storage, serve, now, NULL);
	if (turns > 0 && !gaps_have_ended(&serve->gaps) && wanted_find(serve->shard, &serve->gaps.name, &wanted)) {
		list_gaps(&listing, &wanted);
		has_walked = true;
		turns--;
	}
	/* No collection gets two turns, or its pages would be asked for twice. */
	for (; turns > 0 && has_room(&listing) && wanted_next(serve->shard, &wanted); turns--, listing.steps++) {
		/* No resync would end the wait for one of which the shard has nothing. */
		if (!is_in_sync(serve, &wanted) && !wanted.is_empty)
			continue;
		gaps_begin(&serve->gaps, &wanted.name, wanted.roots, wanted.pages);
		list_gaps(&listing, &wanted);
		has_walked = true;
	}
	return has_walked;
}

bool
fetch_is_awaited(struct serve *serve, const struct now *now, const struct tree_name *name)
{
	return serve->copied && route_is_ours(serve, slot_of_tag(name->tag)) && !shard_is_installing(serve->shard) &&
	    !MUTATED(&serve->config, FETCH_NOT_AWAITED) && wanted_await(serve->shard, now, name);
}

bool
fetch_awaits_string(struct serve *serve, const struct now *now, const struct request *request)
{
	const struct item *item =
	    wanted_count(serve->shard, 1) > 0 ? shard_find(serve->shard, now, request->key, request->digest) : NULL;
	struct tree_head head;

	if (!item || !item_is_string_head(item))
		return false;
	head = item_head(item);
	return fetch_is_awaited(serve, now, &head.name);
}
