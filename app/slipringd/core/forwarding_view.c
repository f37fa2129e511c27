/* What the log and the counters say about forwarded operations. */
#include <stdio.h>

#include "slipringd/core/state.h"
#include "slipringd/log.h"

/* Names the nodes that flushes did not reach, once a second at most. */
void
core_forwarding_log(struct core *core)
{
	uint64_t partial = core->logic.forward.counters.partial - core->partial_logged, ids[FORWARD_ABSENT_MAX];
	char names[FORWARD_ABSENT_MAX * (PEER_ID_MAX + 2) + 1] = "";
	uint32_t count, len = 0;

	if (partial == 0 || core->now.mono_ns < core->partial_log_ns)
		return;
	count = forward_absent(&core->logic.forward, ids);
	for (uint32_t i = 0; i < count; i++) {
		const struct member *member = members_find(&core->cluster.members, ids[i]);

		len += (uint32_t)snprintf(names + len, sizeof names - len, "%s%s", i ? ", " : "",
		    member ? member->record.id : "a removed member");
	}
	log_warn("cluster: %llu flush%s not carried out by all nodes; absent: %s", (unsigned long long)partial,
	    partial == 1 ? " was" : "es were", count > 0 ? names : "all others");
	core->partial_logged += partial;
	core->partial_log_ns = core->now.mono_ns + NS_PER_SEC;
}

void
core_forwarding_count(struct core *core)
{
	const struct forward_counters *c = &core->logic.forward.counters;
	const struct counter_value figures[] = {
		{ COUNTER_FORWARD_ANSWERED, c->answered }, { COUNTER_FORWARD_RETRIED, c->retried },
		{ COUNTER_FORWARD_OWNER_DEAD, c->owner_dead }, { COUNTER_FORWARD_OWNER_TIMEOUT, c->owner_timeout },
		{ COUNTER_FORWARD_STALE_EPOCH, c->stale_epoch }, { COUNTER_FORWARD_BUSY, c->busy },
		{ COUNTER_FORWARD_PARTIAL, c->partial }, { COUNTER_FORWARD_RUN, c->run },
		{ COUNTER_FORWARD_STALE, c->stale }, { COUNTER_FORWARD_REFUSED, c->refused },
		{ COUNTER_FORWARD_LATE, c->late }, { COUNTER_FORWARD_MALFORMED, c->malformed },
	};

	counters_set(core->counters, figures, sizeof figures / sizeof figures[0]);
	durations_publish(&core->counters->forwarded, &c->durations);
}
