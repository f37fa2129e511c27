#include "serve/isolation.h"

#include "base/mutation.h"
#include "proto/step.h"
#include "serve/route.h"
#include "store/absences.h"

void
isolation_defer(struct serve *serve, struct frame *frame, struct request *request, struct response *response)
{
	frame->rereads = true;
	request->flags |= REQUEST_FOREIGN;
	respond(response, OP_STATUS_BUSY_READ_IN_STEP);
	serve_count(serve, COUNTER_READS_REPEATED);
}

uint32_t
isolation_doubts_miss(const struct serve *serve, const struct request *request)
{
	const uint32_t owner = serve_owner(serve, request->slot);

	return (uint32_t)(shard_absence_is_in_doubt(store_shard(serve->config.store, owner), request->digest) &&
	    !MUTATED(&serve->config, ABSENCE_NOT_AWAITED)) << owner;
}

uint64_t
isolation_take_deferred(struct request *requests, uint32_t count)
{
	uint64_t deferred = 0;

	for (uint32_t i = 0; i < count; i++) {
		deferred |= (uint64_t)((requests[i].flags & REQUEST_FOREIGN) != 0) << i;
		requests[i].flags &= (uint32_t)~REQUEST_FOREIGN;
	}
	return deferred;
}

static bool
reads_other_shard(const struct serve *serve, const struct request *request)
{
	return op_is_read(request->op) && serve_owner(serve, request->slot) != serve->config.worker &&
	    route_is_ours(serve, request->slot);
}

static bool
is_current(const struct response *response, const struct item *item)
{
	if (!item)
		return response->status == OP_STATUS_NOT_FOUND;
	return response->status == OP_STATUS_OK && response->version == item->version;
}

/* Whether the burst's requests from `from` to `end` would read the same again. */
static ON_WORKER bool
is_unchanged(const struct serve *serve, const struct burst *burst, uint32_t from, uint32_t end)
{
	const struct response *responses[LOOKUP_BATCH_MAX];
	const struct item *items[LOOKUP_BATCH_MAX];
	struct lookup lookups[LOOKUP_BATCH_MAX];
	uint64_t expired;

	while (from < end) {
		uint32_t n = 0;

		for (; from < end && n < LOOKUP_BATCH_MAX; from++) {
			const struct request *read = &burst->requests[from];

			if (!reads_other_shard(serve, read))
				continue;
			responses[n] = &burst->responses[from];
			lookups[n++] =
			    (struct lookup){ read->key, read->digest, serve_owner(serve, read->slot), false };
		}
		if (n > 0 && store_find(serve->config.store, &burst->now, lookups, n, items, &expired) != 0)
			return false;
		for (uint32_t i = 0; i < n; i++)
			if (!is_current(responses[i], items[i]))
				return false;
	}
	return true;
}

/* Where the first step of a frame begins whose reads have changed; the frame's end if there is none. */
static ON_WORKER uint32_t
find_changed_step(const struct serve *serve, const struct burst *burst, const struct frame *frame)
{
	uint32_t from = frame->first, end = frame->first + frame->count;

	for (uint32_t i = from; i < end; i++) {
		if (burst->requests[i].options & REQUEST_JOINS_NEXT)
			continue;
		if (i > from && !is_unchanged(serve, burst, from, i + 1))
			return from;
		from = i + 1;
	}
	return end;
}

void
isolation_validate(struct serve *serve, struct burst *burst, struct read_tally *tally)
{
	for (struct frame *frame = burst->frames; frame < burst->frames + burst->frame_count; frame++) {
		if (!frame_is_own_pass(frame) || frame->count < 2)
			continue;
		for (uint32_t i = find_changed_step(serve, burst, frame); i < frame->first + frame->count; i++) {
			struct request *request = &burst->requests[i];

			if (!reads_other_shard(serve, request) || (request->flags & REQUEST_FOREIGN))
				continue;
			read_uncount(tally, request, &burst->responses[i]);
			isolation_defer(serve, frame, request, &burst->responses[i]);
		}
	}
}
