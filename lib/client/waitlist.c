#include "client/waitlist.h"

#include "base/check.h"
#include "client/pending.h"

_Static_assert(WAITLIST_QUEUES <= 64, "one bit for each queue");

/* Whether a node has answered, as opposed to the statuses with which a deadline ends an operation. */
static bool
is_progress(enum slipring_status status)
{
	return status < SLIPRING_TIMEOUT && status != SLIPRING_OUTCOME_UNKNOWN && status != SLIPRING_BUSY &&
	    status != SLIPRING_OWNER_TIMEOUT && status != SLIPRING_STALE_EPOCH &&
	    status != SLIPRING_UNSUPPORTED_VERSION;
}

static void
on_result(void *context, const struct slipring_result *result)
{
	struct waiter *waiter = context;
	struct group *group = waiter->group;

	if (is_progress(result->status) && group->handle->heard_ns > group->progress_ns)
		group->progress_ns = group->handle->heard_ns;
	CHECK(group->left > 0);
	group->left--;
	group->complete(group, (size_t)(waiter - group->waiters), result);
}

static void
fail_waiter(struct slipring *handle, struct waiter *waiter, enum slipring_status status)
{
	handle_finish(handle, on_result, waiter, &(struct slipring_result){ .status = status });
}

static uint32_t
queue_of(const struct lane *lane)
{
	return lane->number % WAITLIST_QUEUES;
}

static void
push_waiter(struct waitlist *waitlist, uint32_t queue, struct waiter *waiter)
{
	waiter->next = NULL;
	if (waitlist->first[queue])
		waitlist->last[queue]->next = waiter;
	else
		waitlist->first[queue] = waiter;
	waitlist->last[queue] = waiter;
	waitlist->occupied |= 1ull << queue;
}

static struct waiter *
pop_waiter(struct waitlist *waitlist, uint32_t queue)
{
	struct waiter *waiter = waitlist->first[queue];

	waitlist->first[queue] = waiter->next;
	if (!waiter->next)
		waitlist->occupied &= ~(1ull << queue);
	return waiter;
}

/* Makes a waiter's request, and finds its lane. Returns NULL if it has none; *status says why, or is NOT_YET. */
static struct lane *
route_waiter(struct slipring *handle, const struct group *group, const struct slipring_request *described,
    struct request *request, enum slipring_status *status)
{
	*status = request_check(handle, &group->guarantees, described, request);
	if (*status == SLIPRING_OK && !handle->home)
		*status = seed_await(handle, group->progress_ns);
	if (*status != SLIPRING_OK)
		return NULL;
	*status = SLIPRING_UNREACHABLE;
	return handle_lane(handle, request->slot);
}

/* Unless it has failed, a lane or an errand counts the waiter from now on. */
static void
let_go(struct slipring *handle, struct waiter *waiter, enum slipring_status status)
{
	if (status == SLIPRING_OK)
		handle->pending--;
	else
		fail_waiter(handle, waiter, status);
}

/* The lane has room. */
static void
hand_on(struct slipring *handle, struct waiter *waiter, struct lane *lane, const struct request *request)
{
	const struct lane_order order = { .done = on_result, .context = waiter, .tag = QUEUE_QUIET_MISS,
		.deadline_ns = handle_deadline_ns(handle, waiter->group->progress_ns) };

	let_go(handle, waiter, handle_queue(handle, lane, request, order));
}

static void
add_waiter(struct slipring *handle, struct waiter *waiter, const struct slipring_request *described)
{
	enum slipring_status status;
	struct request request;
	struct lane *lane = route_waiter(handle, waiter->group, described, &request, &status);

	if (!lane && status == NOT_YET)
		push_waiter(&handle->waitlist, 0, waiter);
	else if (!lane)
		fail_waiter(handle, waiter, status);
	else if (handle->waitlist.first[queue_of(lane)] || lane_room(lane) == 0)
		push_waiter(&handle->waitlist, queue_of(lane), waiter);
	else
		hand_on(handle, waiter, lane, &request);
}

void
waitlist_add(struct slipring *handle, struct group *group)
{
	const size_t count = group->left;

	group->handle = handle;
	group->guarantees = handle->guarantees;
	group->progress_ns = handle_begin(handle);
	handle->pending += count;
	for (size_t i = 0; i < count; i++) {
		struct waiter *waiter = &group->waiters[i];
		struct slipring_request described;

		waiter->group = group;
		group->describe(group, i, &described);
		if (op_is_errand(described.op))
			let_go(handle, waiter, errand_start(handle, &group->guarantees, &described, on_result, waiter));
		else
			add_waiter(handle, waiter, &described);
	}
}

/* A waiter ends as the lane's own operations have, but was certainly not executed. */
static enum slipring_status
explain_expiry(struct lane *lane)
{
	lane->was_sent = false;
	return lane_explain(lane, lane->expired ? (enum slipring_status)lane->expired : lane_silence(lane));
}

/* Empties a queue as far as possible. Returns the deadline of the first waiter that stays, or UINT64_MAX. */
static uint64_t
step_queue(struct slipring *handle, uint32_t queue, uint64_t now_ns)
{
	struct waitlist *waitlist = &handle->waitlist;

	while (waitlist->first[queue]) {
		const struct group *group = waitlist->first[queue]->group;
		const uint64_t deadline_ns = handle_deadline_ns(handle, group->progress_ns);
		struct slipring_request described;
		enum slipring_status status;
		struct request request;
		struct lane *lane;

		group->describe(group, (size_t)(waitlist->first[queue] - group->waiters), &described);
		lane = route_waiter(handle, group, &described, &request, &status);
		if (!lane && status == NOT_YET && !group->is_cancelled)
			return deadline_ns;
		if (group->is_cancelled)
			fail_waiter(handle, pop_waiter(waitlist, queue), SLIPRING_CANCELLED);
		else if (!lane)
			fail_waiter(handle, pop_waiter(waitlist, queue), status);
		else if (deadline_ns <= now_ns)
			fail_waiter(handle, pop_waiter(waitlist, queue), explain_expiry(lane));
		else if (lane_room(lane) > 0)
			hand_on(handle, pop_waiter(waitlist, queue), lane, &request);
		else if (queue_of(lane) != queue) /* a new topology has given its key to another lane */
			push_waiter(waitlist, queue_of(lane), pop_waiter(waitlist, queue));
		else
			return deadline_ns;
	}
	return UINT64_MAX;
}

static bool
is_cancelled(slipring_done done, const void *context)
{
	return done == on_result && ((const struct waiter *)context)->group->is_cancelled;
}

void
waitlist_cancel(struct slipring *handle)
{
	if (!handle->waitlist.has_cancelled)
		return;
	handle->waitlist.has_cancelled = false;
	large_cancel(handle, is_cancelled);
	errand_cancel(handle, is_cancelled);
	for (uint32_t i = 0; i < handle->lane_count; i++) {
		struct lane *lane = handle->lanes[i];

		for (uint64_t s = lane->floor; s < lane->next; s++) {
			struct pending *pending = pending_live(lane, s);

			if (pending && (is_cancelled(pending->done, pending->context) ||
			    large_has_cancelled(handle, pending->context) ||
			    errand_has_cancelled(handle, pending->context)))
				lane_settle(lane, pending, SLIPRING_CANCELLED, NULL, NULL);
		}
	}
}

uint64_t
waitlist_step(struct slipring *handle, uint64_t now_ns)
{
	uint64_t timer_ns = UINT64_MAX;

	/* A queue that fills meanwhile has a full lane, whose own timer brings the next step. */
	for (uint64_t left = handle->waitlist.occupied; left != 0; left &= left - 1) {
		uint64_t deadline_ns = step_queue(handle, (uint32_t)__builtin_ctzll(left), now_ns);

		if (deadline_ns < timer_ns)
			timer_ns = deadline_ns;
	}
	return timer_ns;
}

void
waitlist_close(struct slipring *handle)
{
	struct waitlist *waitlist = &handle->waitlist;

	for (uint32_t queue = 0; queue < WAITLIST_QUEUES; queue++)
		while (waitlist->first[queue])
			fail_waiter(handle, pop_waiter(waitlist, queue), SLIPRING_CANCELLED);
}
