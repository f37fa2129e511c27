/*
 * account.h - counts and times each command when its reply is composed, and records it for the slow log and MONITOR.
 *
 * Duration: the sum of these over all passes of a command, and over all parts of its reply.
 *   - What the owner of its keys reports for a script, a transaction or a handler, on whichever node that ran.
 *   - For each request, an equal share of its burst at this worker. Commands on strings run in batches, and reading the
 *     clock for each would take a tenth of their time.
 *   - The time of its composer, unless the reply is a plain one (plain.h).
 *   - For a listing of keys, the wait for other shards.
 * Transactions: the commands count when EXEC has run them. Those of one step get equal shares of its time.
 * Secrets: no record has the arguments of AUTH, or a password of HELLO or CONFIG SET.
 * Threads: the connection's worker. Memory: a block for the record of a command whose reply comes in parts.
 */
#ifndef PROTO_RESP_INSIGHT_ACCOUNT_H
#define PROTO_RESP_INSIGHT_ACCOUNT_H

#include "proto/resp/resp.h"

/* How things stood before a run was composed. */
struct resp_account {
	uint64_t began_ns;
	uint32_t queued, used; /* of the output */
};

/* A command whose reply has parts to come. */
struct resp_open_account {
	struct resp_piece record; /* encoded; empty if there was no memory */
	uint64_t ns;
	uint16_t verb;
};

/* For a command that needs no record, because it has taken less than meter.notable_ns. */
static inline void
resp_count_call(struct resp_compose *c, uint16_t verb, uint64_t ns)
{
	durations_add(&c->reply->facts->meter.stats->commands[verb].durations, ns);
	c->reply->commands++;
}

/* These enclose the composing of a run, on a connection that has meter.stats. `open` is NULL unless parts follow. */
struct resp_account resp_account_begin(struct resp_compose *c);
void resp_account_end(struct resp_compose *c, const struct resp_run *run, const struct resp_account *account,
    struct resp_open_account *open);
/* After the last part. */
void resp_account_close(struct resp_compose *c, const struct resp_open_account *open);

#endif
