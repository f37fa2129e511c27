/*
 * A handle sends and receives only while the application polls it. If an event loop is busy, or a process is stopped,
 * operations would reach their deadlines without a fair try, and a healthy node would be blamed. So a late round moves
 * all deadlines by the time that was lost. A part of that time still counts, so that operations end in a loop that is
 * always late.
 */
#include "client/pending.h"

enum {
	LATE_SHARE = 16, /* a round is late after this fraction of the timeout; a first call needs about seven rounds */
	LATE_MS_MIN = 10,
};

struct delay {
	uint64_t lost_ns, now_ns;
};

/* What began during the absence has lost less than all of it. */
static void
postpone(uint64_t *since_ns, struct delay delay)
{
	*since_ns = *since_ns + delay.lost_ns < delay.now_ns ? *since_ns + delay.lost_ns : delay.now_ns;
}

static uint64_t
postponed_deadline(const struct slipring *handle, uint64_t deadline_ns, struct delay delay)
{
	const uint64_t latest_ns = handle_deadline_ns(handle, delay.now_ns);

	return deadline_ns + delay.lost_ns < latest_ns ? deadline_ns + delay.lost_ns : latest_ns;
}

static void
postpone_lane(struct lane *lane, struct delay delay)
{
	for (uint64_t s = lane->floor; s < lane->next; s++) {
		struct pending *pending = pending_live(lane, s);
		uint64_t deadline_ns;

		if (!pending)
			continue;
		deadline_ns = postponed_deadline(lane->handle, pending->deadline_ns, delay);
		/* A node forgets a write some time after its last frame, and would then execute it again. */
		if (op_is_once((enum op)pending->op) && pending_perhaps_executed(pending) &&
		    deadline_ns > pending->exposed_ns + SEALED_RETRY_MS * NS_PER_MS)
			continue;
		pending->deadline_ns = deadline_ns;
		if (deadline_ns > lane->latest_ns)
			lane->latest_ns = deadline_ns;
	}
	lane->early_ns = 0; /* the next send finds the earliest deadline again */
}

static void
postpone_waiters(struct waitlist *waitlist, struct delay delay)
{
	for (uint32_t queue = 0; queue < WAITLIST_QUEUES; queue++)
		for (struct waiter *waiter = waitlist->first[queue]; waiter; waiter = waiter->next) {
			if (waiter->group->postponed_ns != delay.now_ns)
				postpone(&waiter->group->progress_ns, delay);
			waiter->group->postponed_ns = delay.now_ns;
		}
}

static void
postpone_transfers(struct transfer *list, struct delay delay)
{
	for (struct transfer *transfer = list; transfer; transfer = transfer->next)
		if (transfer->queued_ns != 0)
			postpone(&transfer->queued_ns, delay);
}

void
away_check(struct slipring *handle, uint64_t now_ns)
{
	const uint64_t share_ns = handle->options.deadline_us * NS_PER_US / LATE_SHARE;
	const uint64_t late_ns = share_ns > LATE_MS_MIN * NS_PER_MS ? share_ns : LATE_MS_MIN * NS_PER_MS;
	const uint64_t expected_ns = handle->expected_ns, left_ns = handle->left_ns;
	struct delay delay = { .now_ns = now_ns };

	if (now_ns <= expected_ns || now_ns - expected_ns <= late_ns)
		return;
	for (uint32_t i = 0; i < handle->active_count; i++)
		wait_drain(handle->active[i]);
	/* If answers were waiting, the round was due when they came, and not only at the next retry. */
	delay.lost_ns = now_ns - (handle->heard_ns > expected_ns ? left_ns : expected_ns) - late_ns;
	for (uint32_t i = 0; i < handle->active_count; i++)
		postpone_lane(handle->active[i], delay);
	handle->refresh.deadline_ns = postponed_deadline(handle, handle->refresh.deadline_ns, delay);
	postpone_waiters(&handle->waitlist, delay);
	postpone_transfers(handle->large.active, delay);
	postpone_transfers(handle->large.waiting, delay);
	for (struct errand *errand = handle->errands; errand; errand = errand->next)
		postpone(&errand->progress_ns, delay);
}
