/*
 * memcached.h - memcached's text, meta and binary commands over UDP.
 *
 * Purpose: the 8-byte UDP frame header, the command grammar, and the replies
 *   in memcached 1.6.18's wording; several commands a datagram are answered as
 *   one reply stream cut into datagrams. doc/reference/MEMCACHED.md lists what differs.
 * Threads: any; no state but the caller's. Memory: borrowed; no copies of keys or values.
 * Invariants: 1. Requests of one command share text_at and follow
 *   each other; only get commands have more than one.
 * Bounds: FRAME_OPS_MAX requests a datagram. A get that would pass the limit is one
 *   error line; commands behind the limit are not executed and one line says so.
 * Source: memcached doc/protocol.txt; memcached 1.6.18 as the oracle.
 */
#ifndef PROTO_MEMCACHED_MEMCACHED_H
#define PROTO_MEMCACHED_MEMCACHED_H

#include "base/now.h"
#include "base/pkt.h"
#include "base/refusal.h"
#include "proto/request.h"

enum {
	MEMCACHED_UDP_HEADER_LEN = 8,
	MEMCACHED_UDP_REPLY_MAX = 1400,
	MEMCACHED_BINARY_MAGIC = 0x80, /* protocol_binary.h: the first byte of a request */
};

/* As in memcached, the first byte behind the frame header decides the protocol of the whole datagram. */
static inline bool
memcached_is_binary(const struct datagram *datagram)
{
	return datagram->payload_len > MEMCACHED_UDP_HEADER_LEN && datagram->payload[MEMCACHED_UDP_HEADER_LEN] == MEMCACHED_BINARY_MAGIC;
}

/*
 * Parses one datagram into frame and at most FRAME_OPS_MAX <= size requests and
 * sets frame->count, which may be 0 (quit). False: the UDP header is malformed,
 * says the request is several datagrams, or no command line is complete
 * (DROP_MEMCACHED_HEADER). A bad command becomes an OP_NONE request that carries
 * its error line. A multi-key get is one request a key; the last one carries the END.
 * A silent command that executes nothing (a bad one with noreply) leaves no request.
 * A command that is answered ERROR or CLIENT_ERROR here is the last one: behind a line that was not understood, a
 * value may stand that reads like a command.
 *
 * In the binary protocol each packet is one request. False (DROP_MEMCACHED_BINARY) if the first packet is incomplete;
 * an incomplete packet behind it is ignored. An error that would close a connection ends the datagram.
 *
 * `refusals` may be NULL.
 *
 * Execution: OP_STATS names its group in key: "memcached", or "memcached " and settings, items, slabs, sizes, conns;
 * the response's value is text, one "name value" a line, and composing makes the
 * STAT lines. INCR and DECR carry REQUEST_KEEP_WIDTH: the value may have blanks
 * around its digits, wraps at 2^64 (INCR) or stops at 0 (DECR), and is padded
 * with blanks on the right to its old length when the new number is shorter.
 */
bool memcached_parse(struct datagram *datagram, const struct now *now,
    struct frame *frame, struct request *requests, uint32_t size, const struct refusal_log *refusals);

/*
 * Composes the reply stream of one frame. `requests` and `responses` are the
 * frame's own runs (element 0 is its first request).
 *
 * Writes the replies into spares, as datagrams of at most MEMCACHED_UDP_REPLY_MAX bytes. Returns replies appended:
 * 0 when every command was quiet. A reply that does not fit the spares left is
 * "SERVER_ERROR out of memory writing response"; when not even that has a spare,
 * the rest goes unanswered and DROP_NO_SPARE counts it, among the counters of `refusals`.
 */
uint32_t memcached_compose(const struct frame *frame, const struct request *requests,
    const struct response *responses, const struct now *now, struct spares *spares,
    const struct refusal_log *refusals, struct reply *replies);

#endif
