/*
 * Detects a stalled worker 0 or replication thread. A core that sends for itself would otherwise keep the node Alive
 * with its heartbeats, while requests or data wait for that thread.
 */
#include "slipringd/core/state.h"
#include "slipringd/log.h"

#define CHECK_NS (25 * NS_PER_MS)
#define STALL_NS (100 * NS_PER_MS) /* without a round, although the thread was woken */

void
core_stalls_init(struct core *core)
{
	struct core_stalls *stalls = &core->stalls;

	if (!core->config.on_worker)
		stalls->helpers[stalls->count++] = (struct core_helper){ .mailbox = core->mailboxes[0],
			.rounds = &core->config.worker0->values[COUNTER_POLLS] };
	for (uint32_t i = 0; i < core->config.threads.count; i++)
		stalls->helpers[stalls->count++] = (struct core_helper){ .mailbox = peer_io_thread_mailbox(core->io, i),
			.rounds = replication_threads_rounds(core->threads, i) };
}

static bool
is_stalled(struct core_helper *helper, uint64_t now_ns)
{
	uint64_t rounds = __atomic_load_n(helper->rounds, __ATOMIC_RELAXED);

	if (rounds != helper->rounds_seen) {
		helper->rounds_seen = rounds;
		helper->woken_ns = 0;
		return false;
	}
	mailbox_kick(helper->mailbox); /* it may only be asleep */
	if (helper->woken_ns == 0)
		helper->woken_ns = now_ns;
	return now_ns >= helper->woken_ns + STALL_NS;
}

bool
core_stalls_found(struct core *core)
{
	static struct log_limit limit = LOG_LIMIT(10000);
	struct core_stalls *stalls = &core->stalls;
	uint64_t now_ns = core->now.mono_ns;

	if (stalls->count == 0 || (now_ns < stalls->check_ns && !stalls->found))
		return false;
	stalls->check_ns = now_ns + CHECK_NS;
	stalls->found = false;
	for (uint32_t i = 0; i < stalls->count; i++)
		stalls->found |= is_stalled(&stalls->helpers[i], now_ns);
	if (stalls->found)
		log_limited(&limit, LOG_LEVEL_WARN, "cluster: worker 0 or a replication thread is stalled, so this "
		    "node sends nothing and others will take over; check what else uses its CPUs");
	return stalls->found;
}
