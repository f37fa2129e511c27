#include "serve/read.h"

#include "base/check.h"
#include "base/version.h"
#include "collection/dated_hash.h"
#include "collection/flatten.h"

void
read_cut_range(const struct request *request, struct response *response)
{
	const struct view whole = response->value;

	if (request->version != 0 && request->version != response->version) {
		respond(response, OP_STATUS_CHANGED);
	} else if (request->offset > whole.len) {
		respond(response, OP_STATUS_BAD_RANGE);
	} else {
		response->offset = request->offset;
		response->value = view_after(whole, request->offset);
		response->value.len = request->length < response->value.len ? request->length : response->value.len;
	}
}

static ON_WORKER void
get_range(struct read_tally *tally, const struct request *request, const struct item *item,
    struct response *response)
{
	respond_item(response, item);
	response->value = item_value(item);
	read_cut_range(request, response);
	if (response->status == OP_STATUS_OK && request->offset == 0) {
		tally->hits++;
		item_read(item);
	}
}

bool
read_kept_version(struct serve *serve, const struct now *now, const struct request *request, const struct item *item,
    struct response *response)
{
	const struct response *kept;

	if (!item)
		return false;
	if (!(request->flags & REQUEST_RANGE)) {
		respond_item(response, item);
		response->value = item_value(item);
		if (!item_is_head(item)) /* paged_get() keeps the flat value of a head */
			versions_keep(&serve->versions, now, request->digest, response);
		return false;
	}
	kept = versions_find(&serve->versions, now, request);
	if (!kept)
		return false;
	*response = *kept;
	response->key = item_key(item);
	read_cut_range(request, response);
	return true;
}

void
read_note_busy(struct serve *serve, const struct now *now, const struct request *request)
{
	versions_note_busy(&serve->versions, now, request->digest,
	    shard_budget(store_shard(serve->config.store, serve_owner(serve, request->slot))));
}

uint32_t
read_flat_flags(const struct item *head)
{
	const struct tree_head fields = item_head(head);

	return flatten_flags(serve_type_of(head), &fields, 0);
}

void
read_describe_head(const struct item *item, struct response *response)
{
	const struct tree_head head = item_head(item);
	const uint64_t len = head.expiring > 0 ? dated_hash_len(&head) : head.flat_len;

	response->client_flags = read_flat_flags(item);
	response->total_len = len == 0 ? 1 : len < UINT32_MAX ? (uint32_t)len : UINT32_MAX;
}

void
read_state(const struct request *request, const struct item *item, struct response *response)
{
	uint8_t state = item_state(item);
	uint64_t expiry_ms = item_expiry_ms(item);
	/* Both in whole seconds, as memcached counts: what has 30 s left is not due for R30. */
	bool due = (request->options & REQUEST_RECACHE) && expiry_ms != 0 && expiry_ms + MS_PER_SEC <= request->handle;

	response->state = (uint8_t)((state & ITEM_FETCHED ? RESPONSE_FETCHED : 0) |
	    (state & ITEM_STALE ? RESPONSE_STALE : 0) | (state & ITEM_TOKEN_SENT ? RESPONSE_TOKEN_SENT : 0));
	if (!(state & ITEM_TOKEN_SENT) && (due || (state & ITEM_STALE)))
		response->state |= item_win(item) ? RESPONSE_WON : RESPONSE_TOKEN_SENT;
}

uint32_t
read_idle_s(const struct now *now, const struct item *item)
{
	const struct item_extra *extra = item_extra(item);
	uint32_t read_s = extra ? __atomic_load_n(&extra->read_s, __ATOMIC_RELAXED) : 0;
	uint64_t used_ms = read_s ? read_s * MS_PER_SEC : version_wall_ms(item->version);

	return now->wall_ms > used_ms ? (uint32_t)((now->wall_ms - used_ms) / MS_PER_SEC) : 0;
}

/* At most one store a second: workers that read the same item then share its cache line. */
void
read_note(const struct now *now, const struct item *item)
{
	struct item_extra *extra = item_extra(item);

	if (extra && __atomic_load_n(&extra->read_s, __ATOMIC_RELAXED) != now->wall_ms / MS_PER_SEC)
		__atomic_store_n(&extra->read_s, (uint32_t)(now->wall_ms / MS_PER_SEC), __ATOMIC_RELAXED);
}

void
read_for_memcached(const struct now *now, const struct request *request, const struct item *item, struct response *response)
{
	if (request->flags & REQUEST_MEMCACHED) {
		response->version = item_cas(item);
		response->offset = read_idle_s(now, item) + 1;
	}
	if (request->op != OP_META && !(request->flags & REQUEST_NO_BUMP))
		read_note(now, item);
}

static bool
counts_as_get(const struct request *request)
{
	return request->op == OP_GET && !((request->flags & REQUEST_RANGE) && request->offset > 0);
}

void
read_uncount(struct read_tally *tally, const struct request *request, const struct response *response)
{
	if (!counts_as_get(request))
		return;
	tally->gets--;
	tally->hits -= response->status == OP_STATUS_OK;
}

void
read_other(struct read_tally *tally, const struct now *now, const struct request *request, const struct item *item,
    struct response *response)
{
	if (counts_as_get(request))
		tally->gets++;
	if (!item) {
		respond(response, OP_STATUS_NOT_FOUND);
	} else if (request->op == OP_META) {
		respond_item(response, item);
		response->number = __atomic_load_n(&item->freq, __ATOMIC_RELAXED) & ITEM_FREQ_MASK;
		response->state = item_state(item) & ITEM_FETCHED ? RESPONSE_FETCHED : 0;
		response->state |= serve_type_of(item) != TYPE_STRING ? RESPONSE_COLLECTION : 0;
		if (item_is_head(item))
			read_describe_head(item, response);
	} else if (request->flags & REQUEST_RANGE) {
		get_range(tally, request, item, response);
	} else {
		CHECK(request->op == OP_GET);
		tally->hits++;
		respond_item(response, item);
		if (request->flags & REQUEST_STATE)
			read_state(request, item, response);
		if (!(request->flags & REQUEST_NO_BUMP))
			item_read(item);
		if (!(request->flags & REQUEST_NO_VALUE))
			response->value = item_value(item);
		else if (item_is_head(item))
			read_describe_head(item, response);
	}
	if (item && response->status == OP_STATUS_OK)
		read_for_memcached(now, request, item, response);
}

void
read_dead(struct serve *serve, const struct request *request, struct response *response)
{
	if ((request->op != OP_GET && request->op != OP_GAT) || serve->copied)
		return;
	respond(response, OP_STATUS_NOT_FOUND);
	serve_count(serve, COUNTER_CMD_GET);
	serve_count(serve, COUNTER_GET_MISSES);
	serve_count(serve, COUNTER_GET_OWNER_DEAD);
}
