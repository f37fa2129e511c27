/* The asking node's half of flow control (flow.h). */
#include <string.h>

#include "forward/state.h"

/* A call that was answered sooner than this has not held up others. */
#define QUEUED_NS (FORWARD_PATIENCE_NS / 8)

/* Only this many turns without a result restart a deadline. A request that is refused each time must come to an end. */
enum { TURNS_MAX = 8 };

static void
hold_call(struct forward *forward, struct forward_call *call, uint32_t windows[RING_MEMBERS_MAX], uint32_t bytes)
{
	const struct ring_topology *topology = &forward->ring->topology;
	uint16_t position = ring_find_id(topology, call->member);
	uint16_t node = position == RING_NOBODY ? 0 : topology->members[position].index;
	struct flow *flow = &forward->flow;

	call->flow = (struct flow_call){ .before = flow->last, .asked_ns = call->flow.asked_ns, .bytes = bytes,
		.window = &windows[node], .node = node, .held = true };
	if (flow->last) {
		flow->last->flow.after = call;
	} else {
		flow->first = call;
		memset(flow->silent, 0, sizeof flow->silent); /* earlier timeouts do not concern this call */
	}
	flow->last = call;
	flow->due_ns = 0;
}

static void
unlink_call(struct flow *flow, struct forward_call *call)
{
	if (call->flow.before)
		call->flow.before->flow.after = call->flow.after;
	else
		flow->first = call->flow.after;
	if (call->flow.after)
		call->flow.after->flow.before = call->flow.before;
	else
		flow->last = call->flow.before;
	call->flow.held = false;
}

void
forward_flow_leave(struct forward *forward, struct forward_call *call)
{
	if (!call->flow.window)
		return;
	if (call->flow.held)
		unlink_call(&forward->flow, call);
	*call->flow.window -= call->flow.charge;
	call->flow.window = NULL;
	call->flow.charge = 0;
	forward->flow.due_ns = 0;
}

void
forward_flow_request(struct forward *forward, struct forward_call *call, uint32_t bytes)
{
	call->state = FORWARD_HELD;
	hold_call(forward, call, forward->flow.sending, bytes);
}

/* --- answers ------------------------------------------------------------------------------------------------------ */

static bool
is_behind(const struct forward_job *job, const struct forward_call *answered)
{
	for (const struct forward_call *call = job->calls; call; call = call->after)
		if (call->member == answered->member && call->state == FORWARD_ASKED &&
		    call->flow.asked_ns >= answered->flow.asked_ns)
			return true;
	return false;
}

/* Answers to later calls do not count: they would keep a call alive for ever whose own answer is lost. */
static void
extend_jobs_behind(struct forward *forward, struct now now, const struct forward_call *answered)
{
	uint64_t recent_ns = now.mono_ns + FORWARD_PATIENCE_NS - QUEUED_NS;
	struct forward_job *next;

	for (struct forward_job *job = forward->first_job; job && job->deadline_ns <= recent_ns; job = next) {
		next = job->after;
		if (job->ask && is_behind(job, answered))
			forward_extend(forward, now, job);
	}
}

void
forward_flow_on_results(struct forward *forward, struct now now, struct forward_call *call)
{
	if (!call->job->ask)
		return;
	call->job->turns = 0;
	forward_extend(forward, now, call->job);
	if (now.mono_ns - call->flow.asked_ns >= QUEUED_NS)
		extend_jobs_behind(forward, now, call);
}

void
forward_flow_held(struct forward *forward, struct now now, uint64_t from, const struct call_record *record)
{
	struct forward_call *call = forward_call_find(forward, record->call);

	if (!call || call->member != from || !call->job->ask || !forward->ring) {
		forward->counters.late++;
		return;
	}
	forward_flow_leave(forward, call);
	forward_flow_on_results(forward, now, call);
	hold_call(forward, call, forward->flow.pulling, load_le32(record->body.data));
}

/* --- turns -------------------------------------------------------------------------------------------------------- */

bool
forward_flow_outlives_deadline(const struct forward_call *call)
{
	return call->flow.held && (call->state != FORWARD_HELD || call->job->turns < TURNS_MAX);
}

static void
begin_transfer(struct forward *forward, struct now now, struct forward_call *call, uint32_t bytes)
{
	if (forward_flow_outlives_deadline(call))
		forward_extend(forward, now, call->job);
	call->job->turns += call->state == FORWARD_HELD;
	unlink_call(&forward->flow, call);
	call->flow.charge = bytes;
	*call->flow.window += bytes;
}

static bool
send_pull(struct forward *forward, struct now now, struct forward_call *call, uint8_t flags)
{
	if (!forward_notify(forward, (struct forward_notice){ .member = call->member, .call = call->id,
	    .ops = call->ops, .kind = CALL_PULL, .flags = flags }))
		return false;
	call->flow.asked_ns = now.mono_ns;
	return true;
}

static bool
is_memory_low(const struct forward *forward)
{
	return forward->blocks.used > FORWARD_BLOCKS / 4;
}

static bool
lacks_one_message(const struct forward_call *call)
{
	return !call->before && !call->after && call->job->later == 0 &&
	    (call->flow.bytes <= FLOW_MESSAGE || (call->ops & (call->ops - 1)) == 0);
}

static bool
may_pull(struct forward *forward, const struct forward_call *call)
{
	if (*call->flow.window >= FLOW_PULL_WINDOW)
		return false;
	if (!is_memory_low(forward) || lacks_one_message(call))
		return true;
	if (!forward->flow.favoured)
		forward->flow.favoured = call->job;
	return forward->flow.favoured == call->job;
}

static void
take_turn(struct forward *forward, struct now now, struct forward_call *call)
{
	struct forward_job *job = call->job;
	uint32_t bytes = call->flow.bytes;

	if (forward->flow.silent[call->flow.node / 64] >> call->flow.node % 64 & 1) {
		forward_call_fail(forward, call, call->ops, OP_STATUS_OWNER_TIMEOUT);
		forward_call_end(forward, call);
		forward_fail_later(job);
		forward_finish_if_done(forward, now, job);
	} else if (call->state == FORWARD_HELD) {
		if (*call->flow.window >= FLOW_SEND_WINDOW)
			return;
		begin_transfer(forward, now, call, bytes);
		forward_call_queue(forward, call);
	} else if (may_pull(forward, call)) {
		if (send_pull(forward, now, call, 0))
			begin_transfer(forward, now, call, bytes < FLOW_MESSAGE ? bytes : FLOW_MESSAGE);
	} else if (now.mono_ns - call->flow.asked_ns >= FLOW_KEEP_NS) {
		send_pull(forward, now, call, CALL_KEEP);
	}
}

void
forward_flow_step(struct forward *forward, struct now now)
{
	struct flow *flow = &forward->flow;
	struct forward_call *next;

	if (!flow->first || now.mono_ns < flow->due_ns)
		return;
	flow->due_ns = now.mono_ns + FLOW_POLL_NS;
	if (is_memory_low(forward))
		forward_take_back(forward);
	for (struct forward_call *call = flow->first; call; call = next) {
		next = call->flow.after;
		take_turn(forward, now, call);
	}
	memset(flow->silent, 0, sizeof flow->silent);
}

void
forward_flow_timed_out(struct forward *forward, const struct forward_call *call)
{
	if (call->flow.charge > 0)
		forward->flow.silent[call->flow.node / 64] |= 1ull << call->flow.node % 64;
}

void
forward_flow_reroute(struct forward *forward, struct now now)
{
	struct forward_call *next;

	for (struct forward_call *call = forward->flow.first; call; call = next) {
		struct forward_job *job = call->job;

		next = call->flow.after;
		if (call->state != FORWARD_HELD)
			continue;
		forward_wait(forward, now, job, call->member, call->ops, OP_STATUS_BUSY_SLOTS_MOVING);
		forward_call_end(forward, call);
		forward_finish_if_done(forward, now, job);
	}
}
