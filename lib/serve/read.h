/*
 * read.h - operations that change nothing: GET, ranges, META.
 *
 * Purpose: turns an item found, or its absence, into a response. Served by any
 *   worker for any shard, under RCU.
 * Threads: the worker's lcore. Memory: views into items, until the burst ends.
 */
#ifndef SERVE_READ_H
#define SERVE_READ_H

#include "serve/state.h"

/* What a burst's reads came to; added to the counters once a burst. */
struct read_tally {
	uint64_t gets, hits, expired;
};

static inline void
read_count(struct counters *counters, const struct read_tally *tally)
{
	if (tally->gets == 0)
		return;
	counter_add(counters, COUNTER_CMD_GET, tally->gets);
	counter_add(counters, COUNTER_GET_HITS, tally->hits);
	counter_add(counters, COUNTER_GET_MISSES, tally->gets - tally->hits);
	counter_add(counters, COUNTER_GET_EXPIRED, tally->expired);
}

/* GET without RANGE, NO_VALUE, STATE or MEMCACHED: the path that must stay short. */
static inline ON_WORKER void
read_get(struct read_tally *tally, const struct item *item, struct response *response)
{
	tally->gets++;
	if (__builtin_expect(!item, 0)) {
		response->value = view_of(NULL, 0);
		response->pins = NULL;
		response->status = OP_STATUS_NOT_FOUND;
		response->has_item = false;
		return;
	}
	tally->hits++;
	item_read(item);
	respond_item(response, item);
	response->value = item_value(item);
}

/*
 * Tells the item's state as it was before this request, and gives the token to refill it away
 * when it is stale, or ends too soon (RECACHE), and nobody has it yet.
 */
void read_state(const struct request *request, const struct item *item, struct response *response) ON_WORKER;

/* For a native GET while a key is busy (versions.h). Returns whether it has answered a range of a kept version. */
bool read_kept_version(struct serve *serve, const struct now *now, const struct request *request,
    const struct item *item, struct response *response) ON_WORKER;
/* A range has been answered with CHANGED. */
void read_note_busy(struct serve *serve, const struct now *now, const struct request *request);

uint32_t read_flat_flags(const struct item *head);
/* For a response without the value: a head is described as its flat value (proto/flat.h). */
void read_describe_head(const struct item *item, struct response *response);

/* Seconds since an item was stored, or read if that was noted. */
uint32_t read_idle_s(const struct now *now, const struct item *item);
/* Notes the time of a read, if the item has room for it. */
void read_note(const struct now *now, const struct item *item);

/* Counts a handler's read of an item, or its miss. */
static inline ON_WORKER void
read_use(struct read_tally *tally, const struct now *now, const struct item *item)
{
	tally->gets++;
	if (!item)
		return;
	tally->hits++;
	item_read(item);
	read_note(now, item);
}

/* Behind respond_item: tells what REQUEST_MEMCACHED asks for, and then notes the read. */
void read_for_memcached(const struct now *now, const struct request *request, const struct item *item, struct response *response);

/*
 * GET with RANGE, NO_VALUE, STATE or MEMCACHED, and META. Only a read from offset 0 counts as a get. A range
 * that names version 0 takes any version: the first read of a value of unknown length.
 */
void read_other(struct read_tally *tally, const struct now *now, const struct request *request, const struct item *item,
    struct response *response) ON_WORKER;

/* Leaves the range that a request asks for of a response's whole value, or says why not. */
void read_cut_range(const struct request *request, struct response *response);

/* Takes a read out of the tally, because another worker repeats it. */
void read_uncount(struct read_tally *tally, const struct request *request, const struct response *response);

/*
 * The key's node is dead. A cache whose node is dead has nothing, so a get is a miss; `response` keeps the status of anything else. With copies it keeps
 * this one, too: who is taken for dead may come back with the only copy.
 * This is not called for Redis clients, which always get the error.
 */
void read_dead(struct serve *serve, const struct request *request, struct response *response);

#endif
