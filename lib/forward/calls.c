/* The pool of calls, their ids, and the queues in which they wait. */
#include "forward/state.h"

static void
queue_add(struct forward_queue *queue, struct forward_call *call)
{
	call->next = NULL;
	if (queue->last)
		queue->last->next = call;
	else
		queue->first = call;
	queue->last = call;
}

struct forward_call *
forward_queue_take(struct forward_queue *queue)
{
	struct forward_call *call = queue->first;

	queue->first = call->next;
	if (!queue->first)
		queue->last = NULL;
	call->next = NULL;
	return call;
}

enum { INDEX_BITS = 12, INDEX_MASK = (1 << INDEX_BITS) - 1 };
_Static_assert(FORWARD_CALLS_MAX <= 1 << INDEX_BITS, "a call's index is part of its number");

/* Ids are also link tags. Replication uses the highest bit, and the next one leaves room for the id to grow. */
uint64_t
forward_call_first(uint64_t boot, uint32_t index)
{
	return (boot << INDEX_BITS & UINT64_MAX >> 2) | index;
}

void
forward_call_release(struct forward *forward, struct forward_call *call)
{
	call->state = FORWARD_FREE;
	call->id += 1 << INDEX_BITS; /* answers that carry the old id now count as late */
	call->next = forward->free_calls;
	forward->free_calls = call;
}

struct forward_call *
forward_call_take(struct forward *forward, struct forward_job *job, uint64_t member, uint64_t ops)
{
	struct forward_call *call = forward->free_calls;

	if (!call)
		return NULL;
	forward->free_calls = call->next;
	call->next = NULL;
	call->job = job;
	call->member = member;
	call->ops = ops;
	call->flow = (struct flow_call){ 0 };
	call->parts_len = call->parts_taken = 0;
	call->has_results = call->is_announced = false;
	call->before = NULL;
	call->after = job->calls;
	if (job->calls)
		job->calls->before = call;
	job->calls = call;
	return call;
}

/* Removes a call from its job. If the call is in a queue, the queue frees it later. */
void
forward_call_end(struct forward *forward, struct forward_call *call)
{
	if (call->before)
		call->before->after = call->after;
	else
		call->job->calls = call->after;
	if (call->after)
		call->after->before = call->before;
	call->job = NULL;
	forward_flow_leave(forward, call);
	if (call->state == FORWARD_ASKED || call->state == FORWARD_HELD)
		forward_call_release(forward, call);
}

struct forward_call *
forward_call_find(struct forward *forward, uint64_t id)
{
	struct forward_call *call = &forward->calls[id & INDEX_MASK];

	return call->id == id && call->state == FORWARD_ASKED ? call : NULL;
}

void
forward_call_queue(struct forward *forward, struct forward_call *call)
{
	call->state = FORWARD_QUEUED;
	queue_add(&forward->queued, call);
}

void
forward_wait(struct forward *forward, struct now now, struct forward_job *job, uint64_t member, uint64_t ops,
    enum op_status why)
{
	struct forward_call *call = forward_call_take(forward, job, member, ops);

	if (!call) {
		forward_fail(job, ops, OP_STATUS_BUSY_FORWARD_QUEUE);
		return;
	}
	call->state = FORWARD_WAITING;
	call->why = (uint8_t)why;
	call->retry_ns = now.mono_ns + FORWARD_RETRY_NS;
	queue_add(&forward->waiting, call);
}
