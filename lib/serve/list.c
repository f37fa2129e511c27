#include "serve/list.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/prng.h"
#include "proto/native/native.h"
#include "proto/peer/feature.h"
#include "proto/walk.h"
#include "ring/slot.h"
#include "serve/read.h"
#include "store/keymap.h"

_Static_assert(KEYMAP_PART_BUCKETS_MAX * KEYMAP_BUCKET_POSITIONS <= 1 << WALK_POSITION_BITS &&
    (int)KEYMAP_POSITION_BITS <= WALK_PLACE_BITS, "a cursor holds any position");

/* An answer that says where to go on: position 0 is where one begins, and so the end. */
static void
answer(struct serve *serve, struct response *response, uint64_t position, uint32_t items)
{
	bool end = position == shard_positions(serve->shard);

	respond(response, OP_STATUS_OK);
	response->number = end ? 0 : position;
	response->version = serve->ring ? serve->ring->snapshot.topology.epoch : 0;
	response->total_len = items;
	response->client_flags = serve->writer_count;
}

/* Whether some items in the shard are copies that another node tells of. */
static bool
has_copies(const struct serve *serve, const struct request *request)
{
	return serve->copied && !(request->options & REQUEST_HELD);
}

/* Whether an item is in the request's database, and led here. */
static bool
is_listed(const struct serve *serve, const struct request *request, const struct item *item)
{
	return key_database(item_key(item)) == key_database(request->key) && !item_is_page(item) &&
	    (!has_copies(serve, request) || slot_set_has(&serve->ring->own, slot_of_key(item_key(item))));
}

/* Whether the answer would lack slots that the table gives to this node, because it is still taking them over. */
static bool
lacks_slots(const struct serve *serve, const struct request *request)
{
	const struct serve_ring *ring = serve->ring;

	if (request->op != OP_KEYS || !has_copies(serve, request) || !ring->unfinished)
		return false;
	if (!(request->options & REQUEST_IN_SLOT))
		return true;
	return request->slot < SLOT_COUNT && ring_executor(&ring->snapshot.table, request->slot) == ring->self &&
	    !slot_set_has(&ring->own, request->slot);
}

/* Keys of the request's database in the shard, or in one slot. */
static ON_WORKER uint64_t
tally(struct serve *serve, const struct request *request)
{
	const uint8_t database = key_database(request->key);
	uint64_t count = 0;

	if (request->options & REQUEST_IN_SLOT)
		return has_copies(serve, request) && !slot_set_has(&serve->ring->own, request->slot) ? 0 :
		    shard_live_in(serve->shard, database, request->slot);
	if (!has_copies(serve, request))
		return shard_live(serve->shard, database);
	if (mapping_has_one_slot()) /* only this count includes the writes of a step that is running */
		return slot_set_has(&serve->ring->own, 0) ? shard_live(serve->shard, database) : 0;
	for (uint32_t slot = serve->first_slot; slot < SLOT_COUNT; slot += serve->writer_count)
		if (slot_set_has(&serve->ring->own, (uint16_t)slot))
			count += shard_live_in(serve->shard, database, (uint16_t)slot);
	return count;
}

static uint32_t
wanted_type(const struct request *request)
{
	if ((request->options & REQUEST_TYPED) == REQUEST_TYPED)
		return request->client_flags;
	return request->options & REQUEST_HASHES ? TYPE_HASH : TYPE_STRING;
}

/* Keys that a protocol cannot name are left out of its pages. */
static bool
is_wanted(const struct request *request, const struct item *item)
{
	struct view key = key_name(item_key(item));

	if ((request->options & REQUEST_TYPED) && serve_type_of(item) != wanted_type(request))
		return false;
	if (!(request->options & REQUEST_WIDE) && (key.len == 0 || key.len > KEY_LEN_MAX))
		return false;
	if ((request->options & REQUEST_IN_SLOT) && slot_of_key(key) != request->slot)
		return false;
	return view_begins_with(key, key_name(request->key));
}

static uint32_t
page_size(const struct request *request)
{
	return request->options & REQUEST_WIDE ? (uint32_t)KEYS_WIDE_MAX : (uint32_t)NATIVE_KEYS_MAX;
}

static void
put_details(struct writer *out, const struct now *now, const struct item *item)
{
	writer_le64(out, item_cas(item));
	writer_le64(out, item_expiry_ms(item) ? item_expiry_ms(item) - now->wall_ms : 0);
	writer_le32(out, read_idle_s(now, item));
	writer_le32(out, item->value_len);
	writer_le32(out, item_client_flags(item));
	writer_u8(out, (item_state(item) & ITEM_FETCHED) != 0);
}

/* Returns how many items it has looked at. */
static ON_WORKER uint32_t
keys(struct serve *serve, const struct now *now, const struct request *request, uint8_t *page,
    struct response *response)
{
	bool wide = request->options & REQUEST_WIDE;
	struct writer out = writer_of(page, page_size(request));
	uint32_t steps = LIST_POSITIONS;
	uint64_t position = request->handle;
	uint32_t count = 0, details = request->options & REQUEST_DETAILS ? KEYS_DETAILS_LEN : 0;
	const struct item *item;

	if (shard_held(serve->shard, scope_of_database(key_database(request->key))) == 0)
		position = shard_positions(serve->shard); /* the keys of other databases need no look */
	else if (!(request->options & REQUEST_RANDOM))
		shard_hold_positions(serve->shard, now);
	while (count < request->length && (item = shard_walk(serve->shard, now, &position, &steps))) {
		struct view key = key_name(item_key(item));

		if (!is_wanted(request, item) || !is_listed(serve, request, item))
			continue;
		if (writer_left(&out) < 2u + key.len + details) {
			position--; /* this one begins the next page */
			break;
		}
		if (wide)
			writer_le16(&out, (uint16_t)key.len);
		else
			writer_u8(&out, (uint8_t)key.len);
		writer_bytes(&out, key.data, key.len);
		if (details)
			put_details(&out, now, item);
		count++;
	}
	answer(serve, response, shard_walk_from(serve->shard, position), count);
	response->offset = wide && !details ? (uint32_t)shard_moved_below(serve->shard) : details; /* only compared */
	response->value = view_of(page, (uint32_t)(out.at - page));
	return LIST_POSITIONS - steps;
}

/* RANDOM_NEAR: keys behind a random position, of which one is chosen when few positions hold any. */
enum { RANDOM_PROBES = 64, RANDOM_NEAR = 64 };

/*
 * Counts up to RANDOM_NEAR listed keys from `from` on, looking at no more than *steps items. *position is that of
 * number `nth`, if there are so many.
 */
static ON_WORKER uint32_t
count_from(struct serve *serve, const struct now *now, const struct request *request, uint64_t from, uint32_t nth,
    uint32_t *steps, uint64_t *position)
{
	uint32_t count = 0;
	const struct item *item;

	while (count < RANDOM_NEAR && (item = shard_walk(serve->shard, now, &from, steps)))
		if (is_listed(serve, request, item) && count++ == nth)
			*position = from - 1;
	return count;
}

static ON_WORKER bool
probe(struct serve *serve, const struct now *now, const struct request *request, uint64_t *found)
{
	uint64_t x = request->version;
	const struct item *item;

	for (uint32_t i = 0; i < RANDOM_PROBES; i++) {
		uint64_t position;
		uint32_t steps = 1;

		x = prng_first(x);
		position = shard_random_position(serve->shard, x);
		if (shard_walk_from(serve->shard, position) != position)
			continue;
		*found = position;
		item = shard_walk(serve->shard, now, &position, &steps);
		if (item && is_listed(serve, request, item))
			return true;
	}
	return false;
}

/*
 * One of the keys that follow a random position, as if the table were a ring: each has about the same chance, however far apart they
 * stand. Of few keys all are looked at.
 */
static ON_WORKER uint64_t
choose_near(struct serve *serve, const struct now *now, const struct request *request, uint32_t *steps)
{
	uint64_t from = shard_random_position(serve->shard, request->handle), position;
	uint32_t nth, count;
	uint64_t live = tally(serve, request), x = request->version;

	if (live <= RANDOM_NEAR && shard_held(serve->shard, SCOPE_ALL) <= *steps)
		from = 0;
	position = from;
	nth = (uint32_t)(x % (live > 0 && live < RANDOM_NEAR ? live : RANDOM_NEAR));
	count = count_from(serve, now, request, from, nth, steps, &position);
	if (count <= nth && from > 0) /* the end of the table */
		count_from(serve, now, request, 0, nth - count, steps, &position);
	return position;
}

/* Some key: what stands at the first of several random positions where something does. In a table that is nearly empty, one that is near. */
static ON_WORKER uint32_t
random_key(struct serve *serve, const struct now *now, const struct request *request, uint8_t *page,
    struct response *response)
{
	struct request found = *request;
	uint64_t position;
	uint32_t steps = LIST_POSITIONS;

	found.length = 1;
	if (request->offset != 0)
		position = request->handle < shard_positions(serve->shard) ? request->handle : 0;
	else if (!probe(serve, now, request, &position))
		position = choose_near(serve, now, request, &steps);
	found.handle = position;
	return RANDOM_PROBES + LIST_POSITIONS - steps + keys(serve, now, &found, page, response);
}

static ON_WORKER void
expire(struct serve *serve, const struct now *now, const struct request *request, uint32_t steps,
    struct response *response)
{
	uint64_t position = request->handle;
	uint32_t taken = shard_expire(serve->shard, now, &position, &steps);

	answer(serve, response, position, taken);
}

static ON_WORKER void
evict(struct serve *serve, const struct now *now, const struct request *request, struct response *response)
{
	uint32_t count = request->length < SHARD_EVICT_MAX ? request->length : SHARD_EVICT_MAX;

	answer(serve, response, shard_positions(serve->shard), shard_evict(serve->shard, now, count));
}

/* Answers a request that looks at no items. Returns false if this one does. */
static ON_WORKER bool
answer_at_once(struct serve *serve, const struct request *request, struct response *response)
{
	if (request->op == OP_KEYS && request->length == 0)
		respond(response, OP_STATUS_BAD_REQUEST); /* it would not get anywhere */
	else if (lacks_slots(serve, request))
		respond(response, OP_STATUS_BUSY_SLOTS_MOVING);
	else if (doubt_hides_listing(&serve->doubts, request))
		respond(response, OP_STATUS_BUSY_KEY_IN_DOUBT);
	else if (request->op != OP_EVICT && !(request->options & REQUEST_RANDOM) &&
	    request->handle >= shard_positions(serve->shard)) {
		answer(serve, response, 0, 0);
		response->status = OP_STATUS_BAD_RANGE;
	} else if (request->op == OP_KEYS && (request->options & REQUEST_TALLY))
		answer(serve, response, 0, (uint32_t)tally(serve, request));
	else
		return false;
	return true;
}

uint32_t
list_page(struct serve *serve, const struct now *now, const struct request *request, uint8_t *page,
    struct response *response)
{
	if (answer_at_once(serve, request, response))
		return 0;
	return (request->options & REQUEST_RANDOM ? random_key : keys)(serve, now, request, page, response);
}

/* A node of release 0.4.0 would cut the position short, and its walk would go round for ever. */
static bool
exceeds_cursor(const struct serve *serve, const struct frame *frame)
{
	return shard_positions(serve->shard) > 1 << WALK_POSITION_BITS && serve->ring &&
	    serve->ring->snapshot.feature_level < FEATURE_RELEASE_0_5 && frame->service == SERVICE_ASK &&
	    frame->datagram->mail->home == MAIL_HOME_CORE;
}

void
list_execute(struct serve *serve, const struct now *now, const struct frame *frame, const struct request *request,
    struct response *response)
{
	if (answer_at_once(serve, request, response))
		return;
	else if (exceeds_cursor(serve, frame))
		respond(response, OP_STATUS_BUSY_NODE_BEHIND);
	else if (serve->list_left < LIST_POSITIONS || SCRATCH_SIZE - serve->scratch_used < page_size(request))
		respond(response, OP_STATUS_BUSY_LISTINGS);
	else {
		serve->list_left -= LIST_POSITIONS;
		if (request->op == OP_KEYS) {
			list_page(serve, now, request, serve->scratch + serve->scratch_used, response);
			serve->scratch_used += response->value.len;
		} else if (request->op == OP_EXPIRE)
			expire(serve, now, request, LIST_POSITIONS, response);
		else if (request->op == OP_EVICT)
			evict(serve, now, request, response);
		else
			CHECK(!"a job of a shard that nobody wrote the code for");
	}
}
