/*
 * refusal.h - tells the operator that a client has met a limit. Its application may swallow the error, and try the
 *   same again for ever.
 *
 * Threads: any. Memory: none.
 */
#ifndef PROTO_REFUSAL_H
#define PROTO_REFUSAL_H

#include "base/endpoint.h"

/* What raises the limit. */
enum refusal_remedy {
	REMEDY_NONE = 1,
	REMEDY_WORK_LIMIT,
	REMEDY_STEP_MEMORY,
	REMEDY_MEMORY,
	REMEDY_TCP_MEMORY,
	REMEDY_SUBSCRIBER_MEMORY,
	REMEDY_FEATURE_LEVEL,
	REMEDY_BY_ERROR, /* one of the settings that the error names */
	REMEDY_COUNT,
};

struct limit_refusal {
	const char *command; /* its name, or what else is refused */
	const struct endpoint *client;
	const char *error;
	enum refusal_remedy remedy;
};

/* Any worker calls it, for every refusal. */
typedef void refusal_report(const struct limit_refusal *refusal);

#endif
