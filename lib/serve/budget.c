#include "serve/budget.h"

#include "serve/redis/run/long_step.h"
#include "serve/route.h"
#include "serve/state.h"

/* --- admission ---------------------------------------------------------------------------------- */

static bool
is_committed(const struct serve *serve)
{
	return !serve->commit_wait ||
	    store_committed(serve->config.store, serve->config.worker) >= serve->budget.staged_upto;
}

static bool
may_stage(const struct serve *serve)
{
	return serve->budget.staged < BUDGET_STAGED || is_committed(serve);
}

bool
budget_is_due(const struct serve *serve)
{
	return serve->budget.replies.first || (serve->budget.writes.first && may_stage(serve));
}

/* A heavy frame does not overtake those that are queued. */
uint32_t
budget_reply_limit(const struct serve *serve)
{
	return serve->budget.debt < BUDGET_DEBT_MAX && !budget_is_due(serve) ? WORK_SLICE : WORK_LIGHT;
}

uint32_t
budget_write_limit(const struct serve *serve)
{
	return may_stage(serve) ? budget_reply_limit(serve) : WORK_LIGHT;
}

void
budget_charge_reply(struct serve *serve, uint64_t work)
{
	if (work <= WORK_LIGHT)
		return;
	serve->budget.debt += work;
	serve->budget.active = true;
}

void
budget_charge_staged(struct serve *serve, const struct now *now, uint64_t work)
{
	struct budget *budget = &serve->budget;

	if (work <= WORK_LIGHT)
		return;
	budget->active = true;
	budget->staged = (is_committed(serve) ? 0 : budget->staged) + work;
	budget->staged_upto = UINT64_MAX;
	budget->staged_ns = now->mono_ns;
}

void
budget_charge_writes(struct serve *serve, const struct now *now, uint64_t work)
{
	budget_charge_reply(serve, work);
	budget_charge_staged(serve, now, work);
}

/* --- planning ----------------------------------------------------------------------------------- */

static bool
is_rewrite(const struct request *request)
{
	return request->op == OP_DELETE ? request->options & REQUEST_STALE : budget_may_rewrite(1ull << request->op);
}

static bool
has_rewrite(const struct request *requests, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if (is_rewrite(&requests[i]))
			return true;
	return false;
}

/* `added` counts the bytes that earlier writes of the frame add to items, by the low bits of the key's digest. */
static ON_WORKER uint64_t
estimate_write(struct serve *serve, const struct now *now, struct request *request, uint32_t added[FRAME_OPS_MAX])
{
	const struct item *item;
	uint64_t digest, len;
	uint32_t *more;

	if (!op_is_write(request->op) || !op_has_key(request->op))
		return 0;
	route_find_slot(request);
	if (!route_is_here(serve, request->slot))
		return 0;
	digest = store_digest(serve->config.store, request->key);
	more = &added[digest % FRAME_OPS_MAX];
	if (request->op == OP_SETRANGE && request->offset > *more)
		*more = request->offset;
	len = *more;
	if (request->op != OP_TOUCH && request->op != OP_GAT && request->op != OP_DELETE)
		*more += request->value.len;
	if (!is_rewrite(request))
		return 0;
	item = shard_find(serve->shard, now, request->key, digest);
	len += item ? item->value_len : 0;
	if (len <= WORK_SMALL_LEN)
		return 0;
	return len < VALUE_LEN_MAX ? len : VALUE_LEN_MAX;
}

/* The longest run of requests within `limit` that ends where the frame may pause. `anywhere`: before every write. */
static ON_WORKER struct budget_slice
plan_slice(struct serve *serve, const struct now *now, struct request *requests, uint32_t count, uint32_t limit,
    bool anywhere)
{
	struct budget_slice slice = { 0 };
	uint32_t added[FRAME_OPS_MAX] = { 0 };
	uint64_t work = 0;

	for (uint32_t i = 0; i < count; i++) {
		const struct request *next = &requests[i + 1];

		work += estimate_write(serve, now, &requests[i], added);
		if (i + 1 < count && !(op_is_write(next->op) && (anywhere || (next->options & REQUEST_MAY_PAUSE))))
			continue;
		if (!work_fits(slice.work, work - slice.work, limit))
			break;
		slice = (struct budget_slice){ i + 1, work };
	}
	return slice;
}

uint64_t
budget_plan_pass(struct serve *serve, const struct now *now, const struct stream_protocol *protocol,
    struct request *requests, uint32_t count)
{
	struct budget_slice slice;

	if (!has_rewrite(requests, count))
		return 0;
	for (uint32_t i = 1; i < count; i++)
		if (op_is_write(requests[i].op) &&
		    !(protocol && protocol->is_joined && protocol->is_joined(&requests[i])))
			requests[i].options |= REQUEST_MAY_PAUSE;
	slice = plan_slice(serve, now, requests, count, budget_write_limit(serve), false);
	if (slice.count < count)
		return BUDGET_DEFERRED;
	return slice.work > WORK_LIGHT ? slice.work : 0;
}

struct budget_slice
budget_plan_frame(struct serve *serve, const struct burst *burst, const struct frame *frame, uint32_t from)
{
	const struct mail *mail = frame->datagram->mail;
	struct request *requests = burst->requests + from;
	uint32_t count = frame->first + frame->count - from;
	uint32_t limit = mail && mail->budget == MAIL_GRANTED ? WORK_SLICE : budget_write_limit(serve);

	if (!has_rewrite(requests, count))
		return (struct budget_slice){ count, 0 };
	/* Some requests were routed to other nodes. A later slice would not know which, so all the others run now. */
	if (mail && (mail->asks | mail->stale) != 0)
		limit = UINT32_MAX;
	return plan_slice(serve, &burst->now, requests, count, limit, frame->service != SERVICE_ASK);
}

/* --- the queues --------------------------------------------------------------------------------- */

/*
 * Ends a connection's mail without running the rest. Numbered writes count as timed out, so that their worker asks
 * for them again, in order with the earlier ones (ask_repeat).
 */
static ON_WORKER void
refuse_rest(struct serve *serve, struct burst *burst, struct mail *mail)
{
	uint32_t place = 0;

	for (uint64_t left = mail->ops; left != 0; left &= left - 1) {
		uint32_t i = (uint32_t)__builtin_ctzll(left);
		bool numbered = mail->ask->requests[i].flags & REQUEST_ONCE;

		if (place++ >= mail->first_op)
			respond(&mail->ask->responses[i],
			    numbered ? OP_STATUS_OWNER_TIMEOUT : OP_STATUS_BUSY_WRITE_BACKLOG);
	}
	serve_send_home(serve, burst, mail);
}

static bool
has_timed_out(const struct burst *burst, const struct frame *frame, uint32_t from)
{
	for (uint32_t i = from; i < frame->paused_at; i++)
		if (!(burst->requests[frame->first + i].flags & REQUEST_FOREIGN) &&
		    burst->responses[frame->first + i].status == OP_STATUS_OWNER_TIMEOUT)
			return true;
	return false;
}

void
budget_queue_mail(struct serve *serve, struct burst *burst, const struct frame *frame)
{
	struct mail *mail = frame->datagram->mail;
	uint32_t from = mail->first_op;

	mail->first_op = (uint8_t)frame->paused_at;
	mail->repaired = true; /* a read repair would start the mail from its beginning */
	if (frame->service == SERVICE_ASK && has_timed_out(burst, frame, from)) {
		refuse_rest(serve, burst, mail);
		return;
	}
	mail->paused_ns = burst->now.mono_ns;
	if (!mail->step.waits || !step_queue_take(serve, &burst->now, mail))
		mail_line_add(&serve->budget.writes, mail);
	serve->budget.active = true;
}

void
budget_queue_reply(struct serve *serve, struct ask *ask)
{
	ask->ready = false;
	ask_line_add(&serve->budget.replies, ask);
	serve->budget.active = true;
}

static bool
has_waited_too_long(const struct serve *serve, const struct now *now)
{
	const struct budget *budget = &serve->budget;
	uint64_t since_ns = budget->writes.first->paused_ns;

	if (since_ns < budget->staged_ns)
		since_ns = budget->staged_ns;
	if (since_ns < serve->commit_wait->progress_ns)
		since_ns = serve->commit_wait->progress_ns;
	return now->mono_ns >= since_ns + COMMIT_WAIT_MS * NS_PER_MS;
}

void
budget_report_progress(struct mail *mail)
{
	if (mail->forwarded && mail->service == SERVICE_ASK)
		atomic_store_explicit(&mail->progressed, true, memory_order_relaxed);
}

bool
budget_report_queue(struct budget *budget, const struct now *now)
{
	if (now->mono_ns < budget->reported_ns + BUDGET_REPORT_MS * NS_PER_MS)
		return false;
	budget->reported_ns = now->mono_ns;
	for (struct mail *mail = budget->writes.first; mail; mail = mail->next_free)
		budget_report_progress(mail);
	return true;
}

static ON_WORKER void
continue_writes(struct serve *serve, struct burst *burst)
{
	struct budget *budget = &serve->budget;
	bool granted = may_stage(serve);
	struct mail *mail;

	if (!budget->writes.first || !(granted || has_waited_too_long(serve, &burst->now)))
		return;
	if (granted)
		budget_report_queue(budget, &burst->now);
	mail = mail_line_take(&budget->writes);
	mail->budget = granted ? MAIL_GRANTED : MAIL_REFUSED;
	if (!granted && mail->service == SERVICE_ASK)
		refuse_rest(serve, burst, mail);
	else
		outbox_add(&burst->outbox, mail, serve->config.worker);
	budget->debt += BUDGET_DEBT_MAX; /* the slice runs in the next round, and no other may start before it */
}

static ON_WORKER void
continue_reply(struct serve *serve, struct burst *burst)
{
	struct budget *budget = &serve->budget;
	struct ask *ask;

	if (!budget->replies.first || burst->resumed_count >= BURST_MAX)
		return;
	ask = ask_line_take(&budget->replies);
	ask->granted = true;
	ask_finish(serve, burst, ask);
	budget->debt += BUDGET_DEBT_MAX;
}

void
budget_begin_burst(struct serve *serve, struct burst *burst)
{
	struct budget *budget = &serve->budget;
	bool idle = burst->datagram_count + burst->turn_count == 0;

	if (budget->staged_upto == UINT64_MAX)
		budget->staged_upto = shard_written(serve->shard);
	budget->debt -= idle || budget->debt < WORK_LIGHT ? budget->debt : WORK_LIGHT;
	if (budget->debt < BUDGET_DEBT_MAX) {
		continue_writes(serve, burst);
		continue_reply(serve, burst);
	}
	if (serve->steps.is_running)
		long_step_begin_burst(serve, burst);
	budget->active = budget->debt > 0 || budget->writes.first || budget->replies.first ||
	    serve->steps.is_running;
}

void
budget_deinit(struct serve *serve)
{
	while (serve->budget.replies.first) {
		struct ask *ask = ask_line_take(&serve->budget.replies);

		ask->ready = true; /* it is released with its connection */
		if (ask->abandoned)
			ask_release(serve, ask);
	}
}
