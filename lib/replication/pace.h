/*
 * pace.h - congestion control for a stream of changes: how many bytes may be in flight.
 *
 * Purpose: clients can write faster than the link to a replica carries. Changes would then pile up in the link's queue,
 *   and acknowledgements for the other direction would wait behind them. A healthy replica would look silent and be
 *   removed from the in-sync set. So changes wait in the shard instead.
 * How: the window follows the delay, as in LEDBAT (RFC 6817). It shrinks while round trips take much longer than the
 *   fastest one. Otherwise it grows, if at least half of it is in use.
 * Pages: a resync would fill this window, and every write would wait behind its pages. So while there are clients,
 *   pages have a second window with a much shorter target delay. That window does not slow a stream down below
 *   PAGE_PACE_BYTES_PER_MS, so that a resync still ends soon on a machine whose round trips are long for other reasons.
 * Threads: none. Memory: the caller's; all zero at first. Pure.
 * Bounds: PACE_WINDOW_MIN to PACE_WINDOW_MAX bytes.
 */
#ifndef REPLICATION_PACE_H
#define REPLICATION_PACE_H

#include <stdint.h>

#include "base/now.h"

enum { PACE_WINDOW_MIN = 32 << 10, PACE_WINDOW_MAX = 2 << 20 };

#define PACE_QUEUE_NS (25 * NS_PER_MS) /* a tenth of the time after which a replica is silent by default */
#define PACE_BYTE_NS 1000              /* 1 MB/s: a slower stream runs into the retransmission timeout */

struct pace {
	uint64_t fastest_ns; /* the shortest round trip; 0: none was measured yet */
	uint32_t grown;      /* the window, less PACE_WINDOW_MIN */
};

static inline uint32_t
pace_window(const struct pace *pace)
{
	return PACE_WINDOW_MIN + pace->grown;
}

/*
 * A message of `bytes` was acknowledged after took_ns. When it was sent, bytes_out were in flight, including its own.
 */
static inline void
pace_on_ack(struct pace *pace, uint32_t bytes, uint32_t bytes_out, uint64_t took_ns)
{
	uint32_t step = bytes / 2, room = PACE_WINDOW_MAX - pace_window(pace);

	if (pace->fastest_ns == 0 || took_ns < pace->fastest_ns)
		pace->fastest_ns = took_ns | 1;
	if (took_ns > pace->fastest_ns + PACE_QUEUE_NS)
		pace->grown -= step < pace->grown ? step : pace->grown;
	else if (bytes_out >= pace_window(pace) / 2)
		pace->grown += step < room ? step : room;
}

/* The stream is retransmitted after a timeout. The first transmission may still be in flight. */
static inline void
pace_on_timeout(struct pace *pace)
{
	pace->grown /= 2;
}

/* --- the pages of a resync -------------------------------------------------------------------- */

enum { PAGE_PACE_BYTES_PER_MS = 16000 };

#define PAGE_PACE_QUEUE_NS (500 * NS_PER_US)  /* the delay that pages may add; on a slow path, one more round trip */
#define PAGE_PACE_CLIENTS_NS (250 * NS_PER_MS) /* the window holds for this long after a client's request */

struct page_pace {
	uint64_t requests;  /* repl_job.requests of the last page */
	uint64_t until_ns;  /* the window holds until then */
	uint32_t grown;     /* the window, less PACE_WINDOW_MIN */
	uint32_t bytes_out; /* of pages in flight */
};

static inline void
page_pace_on_read(struct page_pace *pages, uint64_t now_ns, uint64_t requests)
{
	if (requests != pages->requests)
		pages->until_ns = now_ns + PAGE_PACE_CLIENTS_NS;
	pages->requests = requests;
}

/*
 * The bytes of pages that may be in flight. bytes_out is that of the whole stream: pages may always match the writes,
 * so that a resync gets half of a busy stream.
 */
static inline uint32_t
page_pace_window(const struct page_pace *pages, uint64_t now_ns, uint32_t bytes_out)
{
	uint32_t window = PACE_WINDOW_MIN + pages->grown, writes = bytes_out - pages->bytes_out;

	if (now_ns >= pages->until_ns)
		return UINT32_MAX;
	return writes > window ? writes : window;
}

/* A page of `bytes` was acknowledged after took_ns. fastest_ns is the stream's shortest round trip. */
static inline void
page_pace_on_ack(struct page_pace *pages, uint32_t bytes, uint64_t took_ns, uint64_t fastest_ns)
{
	uint64_t target_ns = fastest_ns + (fastest_ns > PAGE_PACE_QUEUE_NS ? fastest_ns : PAGE_PACE_QUEUE_NS);
	uint32_t window = PACE_WINDOW_MIN + pages->grown, step = bytes / 2, room = PACE_WINDOW_MAX - window;

	pages->bytes_out -= bytes;
	if (took_ns > target_ns && window * NS_PER_MS >= took_ns * PAGE_PACE_BYTES_PER_MS)
		pages->grown -= step < pages->grown ? step : pages->grown;
	else
		pages->grown += step < room ? step : room;
}

#endif
