/*
 * atomic.h - whether a command with several keys, or a transaction, can be atomic, and whether it may run if not.
 *
 * Purpose: a command is atomic if its requests fit into one pass and its keys are within the *scope*: the whole node if
 *   that has one writer and no cluster, and otherwise one slot, which may have all keys (ring/mapping.h). Its requests
 *   are then joined (proto/step.h).
 *   Larger commands within the scope, and transactions, come here only if they cannot be delegated (delegate/).
 *   Keys of different slots that happen to have the same worker are beyond the scope, so that a program is refused
 *   for all such keys and not for a random part of them.
 * Threads: the connection's worker. Memory: none.
 */
#ifndef PROTO_RESP_ATOMIC_H
#define PROTO_RESP_ATOMIC_H

#include "proto/resp/resp.h"

/* How far a command reaches. If several values apply, the highest counts. */
enum resp_span {
	SPAN_ATOMIC,
	SPAN_SLOTS,   /* beyond the scope, but with one worker */
	SPAN_PASSES,  /* more than one pass or message holds */
	SPAN_WORKERS, /* beyond the scope, and perhaps with several workers */
};

/* A conditional command checks keys before it writes, so it loses updates if it is not atomic. */
enum resp_kind { KIND_PLAIN, KIND_CONDITIONAL };

/* The span of `count` keys of the command at hand, `stride` arguments apart from argument `first` on. */
enum resp_span resp_span_of_keys(const struct resp_parse *p, uint32_t first, uint32_t stride, uint32_t count);
/* The span of all requests of the pass. */
enum resp_span resp_span_of_pass(const struct resp_parse *p);
/* Whether a command's text may be too long for one message to another node. */
bool resp_exceeds_message(const struct resp_parse *p, uint32_t len);

/* The error for a command that resp.non_atomic forbids, or RESP_REPLY_COMPOSED. */
enum resp_reply_code resp_span_refusal(const struct resp_parse *p, enum resp_span span, enum resp_kind kind);
/* Makes that error the command's reply. Returns false if there is none. */
bool resp_refuse_span(struct resp_parse *p, enum resp_span span, enum resp_kind kind);
/* Whether the command at hand only reads, and is to do so at replicas although that is not atomic. */
bool resp_reads_at_replicas(const struct resp_parse *p);
/* Joins the pass's requests from `first` on. One worker must own their keys. */
void resp_join(struct resp_parse *p, uint32_t first);

static inline bool
resp_has_one_owner(enum resp_span span)
{
	return span <= SPAN_SLOTS;
}

static inline enum resp_span
resp_span_max(enum resp_span a, enum resp_span b)
{
	return a > b ? a : b;
}

#endif
