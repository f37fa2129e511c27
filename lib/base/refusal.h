/*
 * refusal.h - tells the operator that a client has met a limit. Its application may swallow the error, and try the
 *   same again for ever. Only the node that the client talks to reports, because only that node knows the client.
 *
 * Threads: any. Memory: none.
 */
#ifndef BASE_REFUSAL_H
#define BASE_REFUSAL_H

#include "base/counters.h"
#include "base/endpoint.h"

/* What raises the limit. */
enum refusal_remedy {
	REMEDY_NONE,
	REMEDY_WORK_LIMIT,
	REMEDY_STEP_MEMORY,
	REMEDY_MEMORY,
	REMEDY_EVICTION,
	REMEDY_TCP_MEMORY,
	REMEDY_SUBSCRIBER_MEMORY,
	REMEDY_CONNECTIONS,
	REMEDY_PER_SOURCE,
	REMEDY_OPEN_FILES,
	REMEDY_WRITERS,
	REMEDY_BY_ERROR, /* one of the settings that the error names */
	REMEDY_COUNT,
};

struct limit_refusal {
	const char *command;           /* its name, or what else is refused; never a key or value */
	const struct endpoint *client; /* NULL: it has no address */
	const char *error;             /* a constant */
	enum refusal_remedy remedy;
};

/* Is called for every refusal, and bounds its own rate. */
typedef void refusal_report(const struct limit_refusal *refusal);

/* Where one thread's refusals go. */
struct refusal_log {
	refusal_report *report;    /* NULL: they are only counted */
	struct counters *counters; /* NULL: they are not counted here */
};

/* Does nothing if `log` is NULL. */
void refusal_note(const struct refusal_log *log, const char *command, const struct endpoint *client, const char *error,
    enum refusal_remedy remedy) __attribute__((cold));

/* Counts a refusal that invites a retry (busy.def). Does nothing for BUSY_CAUSE_COUNT, or if `log` is NULL. */
static inline void
refusal_count(const struct refusal_log *log, enum busy_cause cause)
{
	if (cause != BUSY_CAUSE_COUNT && log && log->counters)
		counters_bump(&log->counters->refusals[cause], 1);
}

#endif
