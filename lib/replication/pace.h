/*
 * pace.h - congestion control for a stream of changes: how many bytes may be in flight.
 *
 * Purpose: clients can write faster than the link to a replica carries. Changes would then pile up in the link's queue,
 *   and acknowledgements for the other direction would wait behind them. A healthy replica would look silent and be
 *   removed from the in-sync set. So changes wait in the shard instead.
 * How: the window follows the delay, as in LEDBAT (RFC 6817). It shrinks while round trips take much longer than the
 *   fastest one. Otherwise it grows, if at least half of it is in use.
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

#endif
