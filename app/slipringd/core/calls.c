#include "slipringd/core/calls.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "copies/copies.h"
#include "forward/forward.h"
#include "slipringd/core/halt_poll.h"
#include "slipringd/log.h"

struct calls {
	struct forward forward;
	struct copies *copies;
	struct mailbox *mailbox;
	struct mailbox *mailboxes[MAIL_HOMES];
	void *outgoing[MAIL_HOMES][CALLS_BURST]; /* mails by mailbox, sent together: one wake-up */
	uint32_t outgoing_count[MAIL_HOMES];
	struct calls_host host;          /* run NULL: worker 0 has its mail in its mailbox, as all others */
	struct mail *hosted[BURST_MAX];
	uint32_t hosted_count;
	struct halt_poll halt_poll;
	uint64_t partial_told, tell_ns;  /* flushes that ended partial, as the log knows; and when it is told next */
};

struct calls *
calls_create(uint64_t self, uint64_t boot, uint32_t worker_count, struct mailbox *mailbox, struct error *error)
{
	struct forward_config config = { .self = self, .boot = boot, .worker_count = worker_count };
	struct calls *calls = calloc(1, sizeof *calls);

	if (calls && forward_init(&calls->forward, &config)) {
		calls->mailbox = mailbox;
		return calls;
	}
	free(calls);
	error_set(error, STATUS_NO_MEMORY, "no memory for operations on other nodes' keys");
	return NULL;
}

void
calls_connect_copies(struct calls *calls, struct copies *copies)
{
	calls->copies = copies;
}

void
calls_connect_host(struct calls *calls, const struct calls_host *host)
{
	calls->host = *host;
}

void
calls_connect(struct calls *calls, struct mailbox *const mailboxes[MAIL_HOMES])
{
	for (uint32_t i = 0; i < MAIL_HOMES; i++)
		calls->mailboxes[i] = mailboxes[i];
}

void
calls_destroy(struct calls *calls)
{
	if (!calls)
		return;
	forward_deinit(&calls->forward);
	free(calls);
}

void
calls_take(struct calls *calls, struct now now, struct mail *mail)
{
	if (mail->service == SERVICE_COPY)
		copies_take(calls->copies, mail);
	else
		forward_take(&calls->forward, now, mail);
}

void
calls_receive(struct calls *calls, struct now now)
{
	void *mails[CALLS_BURST];
	uint32_t n = CALLS_BURST;

	for (int burst = 0; burst < CALLS_BURSTS && n == CALLS_BURST; burst++) {
		n = mailbox_receive(calls->mailbox, mails, CALLS_BURST);
		for (uint32_t i = 0; i < n; i++)
			calls_take(calls, now, mails[i]);
	}
}

void
calls_action(struct calls *calls, struct now now, const struct cluster_action *action)
{
	bool gone = action->kind == CLUSTER_NEWS && (action->news == CLUSTER_RESTARTED ||
	    (action->news == CLUSTER_STATE && (action->state == PEER_DEAD || action->state == PEER_LEFT)));

	if (action->kind == CLUSTER_MESSAGE)
		forward_message(&calls->forward, now, action->id, action->message);
	else if (action->kind == CLUSTER_LOST)
		forward_lost(&calls->forward, now, action->tag);
	else if (gone)
		forward_gone(&calls->forward, now, action->id);
}

void
calls_ring(struct calls *calls, struct now now, const struct serve_ring *ring)
{
	forward_ring(&calls->forward, now, &ring->snapshot);
}

static void
deliver(struct calls *calls, uint32_t to)
{
	uint32_t n = calls->outgoing_count[to];

	if (n > 0) /* mailboxes have room for every mail there is */
		CHECK(mailbox_send_many(calls->mailboxes[to], calls->outgoing[to], n) == n);
	calls->outgoing_count[to] = 0;
}

static enum forward_result
result_of(enum cluster_post posted)
{
	return posted == CLUSTER_POST_OK ? FORWARD_SENT : posted == CLUSTER_POST_BUSY ? FORWARD_BUSY : FORWARD_UNREACHABLE;
}

/* Whether there was any: they may have answers to be posted, and more to be mailed. */
static ON_CORE bool
run_hosted(struct calls *calls, struct now now)
{
	uint32_t n = calls->hosted_count;

	if (n == 0)
		return false;
	calls->hosted_count = 0;
	calls->host.run(calls->host.context, now, calls->hosted, n);
	for (uint32_t i = 0; i < n; i++)
		/* The others are the worker's, which takes none before this round has ended. What waits for a commit is taken later. */
		if (calls->hosted[i]->forwarded && !calls->hosted[i]->waited)
			forward_take(&calls->forward, now, calls->hosted[i]);
	return true;
}

/* Whether mails were run here. */
static ON_CORE bool
send_mail(struct calls *calls, struct now now, struct mail *mail)
{
	if (calls->host.run && mail->to == 0 && (mail->forwarded || mail->answered)) {
		calls->hosted[calls->hosted_count++] = mail;
		return calls->hosted_count == BURST_MAX && run_hosted(calls, now);
	}
	calls->outgoing[mail->to][calls->outgoing_count[mail->to]++] = mail;
	if (calls->outgoing_count[mail->to] == CALLS_BURST)
		deliver(calls, mail->to);
	return false;
}

static ON_CORE bool
post_messages(struct calls *calls, struct now now, struct cluster *cluster)
{
	struct forward_post post;
	bool any = false;

	for (; forward_post(&calls->forward, now, &post); any = true)
		forward_posted(&calls->forward, now,
		    result_of(cluster_post(cluster, now, post.member, post.head, post.body, post.tag)));
	return any;
}

/* Names whom flushes did not reach, once a second at most. */
static void
tell_absent(struct calls *calls, struct now now, const struct cluster *cluster)
{
	uint64_t partial = calls->forward.counters.partial, ids[FORWARD_ABSENT_MAX];
	char names[FORWARD_ABSENT_MAX * (PEER_ID_MAX + 2) + 1] = "";
	uint32_t count, len = 0;

	if (partial == calls->partial_told || now.mono_ns < calls->tell_ns)
		return;
	count = forward_absent(&calls->forward, ids);
	for (uint32_t i = 0; i < count; i++) {
		const struct member *member = members_find(&cluster->members, ids[i]);

		len += (uint32_t)snprintf(names + len, sizeof names - len, "%s%s", i ? ", " : "", member ? member->record.id : "one that is forgotten");
	}
	log_warn("cluster: %llu flush%s not carried out by all nodes; absent: %s", (unsigned long long)(partial - calls->partial_told),
	    partial - calls->partial_told == 1 ? " was" : "es were", count > 0 ? names : "all others");
	calls->partial_told = partial;
	calls->tell_ns = now.mono_ns + NS_PER_SEC;
}

/* Keys that reads did not find, as they may have been evicted here: replicas are asked, and the reads go on afterwards. */
static ON_CORE bool
ask_replicas(struct calls *calls, struct now now)
{
	struct forward_wanted wanted;
	bool any = false;
	uint64_t tag;

	for (; forward_want(&calls->forward, now, &wanted); any = true)
		if (!copies_want(calls->copies, now, wanted.key, wanted.tag))
			forward_had(&calls->forward, wanted.tag);
	for (; copies_had(calls->copies, &tag); any = true)
		forward_had(&calls->forward, tag);
	return any;
}

bool
calls_send(struct calls *calls, struct now now, struct cluster *cluster)
{
	struct mail *mail;
	bool ran, any = ask_replicas(calls, now);

	forward_tick(&calls->forward, now);
	tell_absent(calls, now, cluster);
	do {
		any |= post_messages(calls, now, cluster);
		for (ran = false; (mail = forward_mail(&calls->forward)) != NULL; any = true)
			ran |= send_mail(calls, now, mail);
		ran |= run_hosted(calls, now);
	} while (ran);
	for (uint32_t to = 0; to < MAIL_HOMES; to++)
		deliver(calls, to);
	return any;
}

uint64_t
calls_deadline(const struct calls *calls)
{
	return forward_deadline(&calls->forward);
}

bool
calls_poll(struct calls *calls, struct now now)
{
	return halt_poll(&calls->halt_poll, now.mono_ns, calls->forward.counters.asked, calls->forward.first_job != NULL);
}

void
calls_count(const struct calls *calls, struct counters *counters)
{
	const struct forward_counters *c = &calls->forward.counters;
	const struct { enum counter counter; uint64_t value; } figures[] = {
		{ COUNTER_FORWARD_ANSWERED, c->answered }, { COUNTER_FORWARD_RETRIED, c->retried },
		{ COUNTER_FORWARD_OWNER_DEAD, c->owner_dead }, { COUNTER_FORWARD_OWNER_TIMEOUT, c->owner_timeout },
		{ COUNTER_FORWARD_STALE_EPOCH, c->stale_epoch }, { COUNTER_FORWARD_BUSY, c->busy },
		{ COUNTER_FORWARD_PARTIAL, c->partial }, { COUNTER_FORWARD_RUN, c->run }, { COUNTER_FORWARD_STALE, c->stale },
		{ COUNTER_FORWARD_REFUSED, c->refused }, { COUNTER_FORWARD_LATE, c->late },
		{ COUNTER_FORWARD_MALFORMED, c->malformed },
	};

	for (size_t i = 0; i < sizeof figures / sizeof figures[0]; i++)
		__atomic_store_n(&counters->values[figures[i].counter], figures[i].value, __ATOMIC_RELAXED);
	durations_publish(&counters->forwarded, &c->durations);
}
