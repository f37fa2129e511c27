/* Operations in flight: submitting, rounds of sending and receiving, completions. */
#include <limits.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/now.h"
#include "client/handle.h"

void
handle_enter(struct slipring *handle)
{
	CHECK(!handle->inside); /* a completion must not wait */
	handle->error[0] = '\0';
	handle->due_ns = 0;
	large_tidy(handle);
}

enum slipring_status
slipring_submit(struct slipring *handle, const struct slipring_request *from)
{
	struct request request;
	enum slipring_status status = slipring_ready(handle);
	struct lane_order order = { .done = from->done, .context = from->context };
	struct lane *lane;

	if (status == SLIPRING_OK && op_is_errand(from->op))
		return errand_start(handle, &handle->guarantees, from, from->done, from->context);
	if (status == SLIPRING_OK)
		status = request_check(handle, &handle->guarantees, from, &request);
	if (status == SLIPRING_OK && !handle->home && seed_await(handle, 0) != SLIPRING_OK)
		status = hosts_explain(handle->hosts, handle);
	if (status != SLIPRING_OK)
		return status;
	if (!handle->inside)
		pause_check(handle);
	order.deadline_ns = handle_deadline_ns(handle, handle_begin(handle));
	lane = handle_lane(handle, request.slot);
	if (!lane)
		return SLIPRING_UNREACHABLE;
	status = handle_queue(handle, lane, &request, order);
	if (status == SLIPRING_OK && lane->queued_bytes >= WIRE_MAX)
		lane_push(lane, WIRE_MAX, handle_now_ns());
	return status;
}

/* What is not done within completions: the topology, and lanes and nodes to be closed. */
static void
do_chores(struct slipring *handle, uint64_t now_ns)
{
	seed_step(handle, now_ns);
	refresh_step(handle, now_ns);
	if (handle->crowded) {
		route_close_lanes(handle);
		adopt_tidy(handle);
	}
	handle->chores = handle->crowded || handle->refresh.wanted || handle->refresh.lane || handle->lost;
}

/* Returns when the next round is due, even if nothing comes. */
static uint64_t
step_all(struct slipring *handle, uint64_t now_ns)
{
	const uint64_t ended = handle->settled + handle->completed;
	uint64_t timer_ns, waiters_ns;

	large_tidy(handle);
	pause_check(handle);
	away_check(handle, now_ns);
	if (handle->answered)
		return 0;
	if (handle->chores)
		do_chores(handle, now_ns);
	waitlist_cancel(handle);
	timer_ns = errand_step(handle, now_ns); /* first, so that a large batch does not take all room from them */
	waiters_ns = waitlist_step(handle, now_ns);
	if (waiters_ns < timer_ns)
		timer_ns = waiters_ns;
	large_step(handle);
	for (uint32_t i = 0; i < handle->active_count;) {
		struct lane *lane = handle->active[i];

		if (!lane_busy(lane)) {
			lane_deactivate(lane);
			continue;
		}
		/* An application that was away finds its answers here, not their repeats. */
		if (lane_deadline(lane) <= now_ns)
			wait_drain(lane);
		if (handle->answered)
			return 0;
		lane_send(lane, now_ns);
		if (lane_deadline(lane) < timer_ns)
			timer_ns = lane_deadline(lane);
		handle->searches |= lane->counter >= lane->search.due_frame && lane->node->worker_count > 1;
		i++;
	}
	if (handle->searches)
		search_step(handle, now_ns);
	/* The caller may be waiting for what has ended, and there may be room for more operations now. */
	if (handle->settled + handle->completed != ended)
		return 0;
	if (large_held_until(handle) < timer_ns)
		timer_ns = large_held_until(handle);
	if (handle->chores && refresh_deadline(handle) < timer_ns)
		timer_ns = refresh_deadline(handle);
	if (handle->lost && seed_deadline(handle, now_ns) < timer_ns)
		timer_ns = seed_deadline(handle, now_ns);
	return timer_ns;
}

/* The first half of a round. */
static uint64_t
send_all(struct slipring *handle)
{
	const uint64_t now_ns = handle_now_ns(), timer_ns = step_all(handle, now_ns);

	handle->left_ns = now_ns;
	handle->expected_ns = timer_ns > now_ns ? timer_ns : now_ns;
	return timer_ns;
}

void
handle_round(struct slipring *handle, uint64_t until_ns)
{
	const uint64_t timer_ns = send_all(handle);

	if (handle->answered)
		return;
	wait_for_answers(handle, timer_ns, until_ns);
	if (handle->large.active)
		large_step(handle);
}

size_t
slipring_poll(struct slipring *handle, uint32_t timeout_us)
{
	uint64_t completed = handle->completed, until_ns = timeout_us ? handle_now_ns() + timeout_us * NS_PER_US : 0;

	handle_enter(handle);
	if (slipring_ready(handle) != SLIPRING_OK)
		return 0;
	/* An event loop sleeps after this call, so the answers come first, and then all that they allow to be sent. */
	if (timeout_us == 0 && handle->epoll_fd >= 0) {
		wait_take_ready(handle);
		handle->due_ns = send_all(handle);
		return handle->pending;
	}
	do {
		handle_round(handle, until_ns);
		if (handle->completed != completed || handle->pending == 0)
			break;
	} while (timeout_us && handle_now_ns() < until_ns);
	return handle->pending;
}

int
slipring_timeout_ms(const struct slipring *handle)
{
	uint64_t now_ns, wait_ms;

	if (!handle_is_ours(handle) || handle->pending == 0)
		return handle_is_ours(handle) && handle->finished ? 0 : -1;
	now_ns = handle_now_ns();
	if (handle->finished || handle->due_ns <= now_ns)
		return 0;
	wait_ms = (handle->due_ns - now_ns - 1) / NS_PER_MS + 1;
	return wait_ms < INT_MAX ? (int)wait_ms : INT_MAX;
}

void
slipring_flush(struct slipring *handle)
{
	handle_enter(handle);
	while (handle->pending > 0 && handle_is_ours(handle))
		handle_round(handle, UINT64_MAX);
}

size_t
slipring_compose_frame(const struct slipring_request *requests, size_t count, uint64_t client, uint64_t cookie,
    void *frame, size_t size)
{
	struct writer out;

	if (count == 0 || count > FRAME_OPS_MAX || size < NATIVE_HEADER_LEN)
		return 0;
	if (size > NATIVE_FRAME_MAX)
		size = NATIVE_FRAME_MAX;
	native_header_compose(&(struct native_header){ .version = NATIVE_VERSION, .op_count = (uint8_t)count,
	    .client = client, .sequence = 1, .cookie = cookie }, frame);
	out = writer_of((uint8_t *)frame + NATIVE_HEADER_LEN, size - NATIVE_HEADER_LEN);
	for (size_t i = 0; i < count; i++) {
		struct request request;

		if (request_check(NULL, &(struct guarantees){ 0 }, &requests[i], &request) != SLIPRING_OK)
			return 0;
		native_request_compose(&out, &request);
	}
	return out.failed ? 0 : size - writer_left(&out);
}
