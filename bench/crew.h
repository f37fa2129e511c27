/*
 * crew.h - rigs that are the workers of one node, and exchange mails as the daemon's do.
 *
 * A round: crew_take_mails(); the caller adds datagrams or turns; crew_serve(); the caller takes the replies;
 *   crew_end_round().
 * Threads: one for each member. Memory: until the process ends.
 */
#ifndef BENCH_CREW_H
#define BENCH_CREW_H

#include <sched.h>

#include "bench/rig.h"
#include "io/io.h"
#include "node/host.h"

struct crew_member {
	alignas(128) struct rig rig;
};

static struct mailbox *crew_mailboxes[MAIL_HOMES];

static inline void
crew_allow_cpus(uint32_t first, uint32_t count)
{
	cpu_set_t cpus;

	CPU_ZERO(&cpus);
	for (uint32_t cpu = first; cpu < first + count; cpu++)
		CPU_SET(cpu, &cpus);
	if (sched_setaffinity(0, sizeof cpus, &cpus) != 0)
		rig_fail("needs CPUs 0 and 1");
}

static inline void
crew_start(struct crew_member *members, uint32_t index, struct store *store)
{
	struct rig *rig = &members[index].rig;
	struct error error;
	char name[32];

	rig->config.worker = index;
	for (uint32_t i = 0; i < store_shard_count(store); i++)
		rig->config.all_counters[i] = &members[i].rig.counters;
	rig_start_serve(rig, store);
	snprintf(name, sizeof name, "mailbox%u", index);
	crew_mailboxes[index] = mailbox_create(name, 4 * MAILS_MAX, &error);
	if (!crew_mailboxes[index])
		rig_fail(error.text);
}

/* Returns how many mails there were. */
static inline uint32_t
crew_take_mails(struct crew_member *member)
{
	struct rig *rig = &member->rig;
	struct mail *mails[HOST_MAILS_MAX];
	const uint32_t count = mailbox_receive(crew_mailboxes[rig->config.worker], (void **)mails, HOST_MAILS_MAX);

	host_prefetch(mails, count);
	rig_now(&rig->burst.now);
	rig_refill(rig);
	rig->burst.datagram_count = 0;
	for (uint32_t i = 0; i < count; i++)
		CHECK(host_accept(rig->serve, &rig->burst, &rig->counters, mails[i]));
	return count;
}

static inline void
crew_serve(struct crew_member *member)
{
	serve_parse(member->rig.serve, &member->rig.burst);
	serve_run(member->rig.serve, &member->rig.burst);
	serve_compose(member->rig.serve, &member->rig.burst);
}

static inline void
crew_end_round(struct crew_member *member, uint32_t tick_steps)
{
	struct burst *burst = &member->rig.burst;

	for (uint32_t i = 0; i < burst->outbox.count;)
		i += mailbox_post(crew_mailboxes[burst->outbox.mails[i].to], &burst->outbox, i);
	if (tick_steps > 0)
		serve_tick(member->rig.serve, &burst->now, tick_steps);
	reclaim_quiescent();
}

#endif
