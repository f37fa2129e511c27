#include "slipringd/refusals.h"

#include <stdatomic.h>

#include "slipringd/log.h"
#include "sock/address.h"

enum { KINDS_MAX = 128 }; /* more than there are errors that name a limit */

/* Each error has a rate of its own, so that a frequent refusal does not hide a rare one. */
static struct log_limit *
limit_of(const char *error)
{
	static struct log_limit limits[] = { [0 ... KINDS_MAX - 1] = LOG_LIMIT(1000) };
	static const char *_Atomic errors[KINDS_MAX - 1];
	uint32_t kind = 0;

	for (; kind < KINDS_MAX - 1; kind++) {
		const char *known = atomic_load_explicit(&errors[kind], memory_order_relaxed);

		if ((!known && atomic_compare_exchange_strong(&errors[kind], &known, error)) || known == error)
			break;
	}
	return &limits[kind];
}

void
refusals_report(const struct limit_refusal *refusal)
{
	static const char *const remedies[REMEDY_COUNT] = {
		[REMEDY_NONE] = "no setting raises this limit",
		[REMEDY_WORK_LIMIT] = "the setting resp.work_limit raises this limit",
		[REMEDY_STEP_MEMORY] = "the setting resp.step_memory raises this limit",
		[REMEDY_MEMORY] = "the setting memory raises this limit",
		[REMEDY_EVICTION] = "the setting memory raises this limit, and eviction says which keys make room",
		[REMEDY_TCP_MEMORY] = "the setting tcp.memory raises this limit",
		[REMEDY_SUBSCRIBER_MEMORY] = "the settings resp.subscriber_memory and tcp.memory raise this limit",
		[REMEDY_CONNECTIONS] = "the setting tcp.connections raises this limit",
		[REMEDY_PER_SOURCE] = "the setting tcp.per_source raises this limit",
		[REMEDY_OPEN_FILES] = "ulimit -n, or LimitNOFILE= of the service, raises this limit",
		[REMEDY_WRITERS] = "the setting writers: one lets a request use any keys",
		[REMEDY_BY_ERROR] = "only a setting that the error names can raise this limit",
	};
	struct log_limit *limit = limit_of(refusal->error);
	char address[SOCK_ADDRESS_TEXT_SIZE] = "on the control socket";

	if (log_holds_back(limit)) /* a full cache may refuse millions of writes a second */
		return;
	if (refusal->client)
		sock_ip_print(refusal->client->ip, refusal->client->port, address);
	log_limited(limit, LOG_LEVEL_WARN, "refused %s of client %s: \"%s\"; %s",
	    refusal->command, address, refusal->error, remedies[refusal->remedy]);
}
