/* What forwarding wants posted on the link, one message at a time, and what becomes of it. */
#include <string.h>

#include "base/check.h"
#include "forward/state.h"

/* --- answers: of each kind one line for all members; those for a clogged one let others pass ------------------- */

bool
forward_is_clogged(const struct forward *forward, uint64_t member)
{
	for (uint32_t i = 0; i < forward->clogged_count; i++)
		if (forward->clogged[i] == member)
			return true;
	return forward->clogged_count == FORWARD_CLOGGED_MAX;
}

static void
put_off(struct forward *forward, struct now now, uint64_t member)
{
	if (forward->clogged_count == 0)
		forward->again_ns = now.mono_ns + FORWARD_AGAIN_NS;
	forward->clogged[forward->clogged_count++] = member;
}

bool
forward_notify(struct forward *forward, struct forward_notice notice)
{
	if (forward->notice_count == FORWARD_NOTICES_MAX)
		return false;
	forward->notices[(forward->notice_first + forward->notice_count++) % FORWARD_NOTICES_MAX] = notice;
	return true;
}

/* Whether there is a notice that the link may take; it is the first one then. */
static bool
notice_due(struct forward *forward)
{
	for (uint32_t left = forward->notice_count; left > 0; left--) {
		uint32_t first = forward->notice_first, end = (first + forward->notice_count) % FORWARD_NOTICES_MAX;

		if (!forward_is_clogged(forward, forward->notices[first].member))
			return true;
		forward->notices[end] = forward->notices[first];
		forward->notice_first = (first + 1) % FORWARD_NOTICES_MAX;
	}
	return false;
}

static bool
home_due(struct forward *forward)
{
	struct mail_line *home = &forward->home;

	while (home->first && forward_is_clogged(forward, ((const struct forward_frame *)home->first)->member))
		mail_line_add(&forward->home_aside, mail_line_take(home));
	return home->first != NULL;
}

/* Those that were put off are due again. */
static void
try_again(struct forward *forward)
{
	forward->clogged_count = 0;
	while (forward->home_aside.first)
		mail_line_add(&forward->home, mail_line_take(&forward->home_aside));
	forward_ask_again(forward);
}

static void
post_notice(struct forward *forward, struct forward_post *post)
{
	const struct forward_notice *notice = &forward->notices[forward->notice_first];
	const struct call_record record = { .kind = notice->kind, .flags = notice->flags, .status = notice->status,
		.call = notice->call, .epoch = forward->ring ? forward->ring->topology.epoch : 0, .ops = notice->ops };

	call_record_compose(&record, forward->head);
	post->member = notice->member;
	post->tag = notice->kind == CALL_PULL ? notice->call : 0;
	forward->posting = FORWARD_NOTICE;
}

/* What a worker has run. The mail is empty if it had no packet to answer in. */
static void
post_home(struct forward *forward, struct forward_post *post)
{
	const struct forward_frame *slot = (const struct forward_frame *)forward->home.first;
	const struct mail *mail = &slot->mail;
	const struct call_record record = { .kind = CALL_ANSWER, .call = slot->call,
		.epoch = forward->ring ? forward->ring->topology.epoch : 0, .ops = mail->ops, .stale = mail->stale,
		.body = view_of(mail->reply, mail->reply_len) };

	call_record_compose(&record, forward->head);
	post->member = slot->member;
	post->body = record.body;
	forward->posting = FORWARD_HOME;
}

/* What workers have run of another node's batch: as much of it as a message holds. */
static void
post_answer(struct forward *forward, struct now now, struct forward_post *post)
{
	post->member = forward->asks.first->member;
	post->head = forward_ask_answer(forward, now);
	forward->posting = FORWARD_BATCH;
}

/* --- calls ------------------------------------------------------------------------------------------------------ */

/* The record of a call. A batch is composed in forward->batch; a native frame stays in its mail. */
static struct call_record
record_of(struct forward *forward, struct now now, const struct forward_call *call)
{
	const struct mail *mail = call->job->mail;

	if (call->job->ask)
		return forward_ask_compose(forward, now, call);
	return (struct call_record){ .kind = CALL_ASK, .hops = 1, .call = call->id,
		.epoch = forward->ring ? forward->ring->topology.epoch : 0, .ops = call->ops,
		.body = view_of(mail->payload, mail->payload_len) };
}

static void
post_call(struct forward *forward, struct now now, struct forward_post *post)
{
	const struct forward_call *call = forward->queued.first;
	struct call_record record;

	forward->posting = FORWARD_CALL;
	post->member = call->member;
	post->tag = call->id;
	if (forward_has_parts_left(call)) {
		forward_parts_post(forward, call, post);
		return;
	}
	record = record_of(forward, now, call);
	if (record.kind == CALL_BATCH) {
		post->head = view_of(forward->batch, CALL_RECORD_LEN + record.body.len);
		return;
	}
	call_record_compose(&record, forward->head);
	post->body = record.body;
}

/* Slots that have become our own since they were asked for are run here. */
static bool
run_own(struct forward *forward, struct now now)
{
	struct forward_call *call = forward->queued.first;
	struct call_record record;

	if (!call->job) {
		forward_call_release(forward, forward_queue_take(&forward->queued));
		return true;
	}
	if (call->member != forward->config.self)
		return false;
	forward_parts_copy(forward, now, call);
	record = record_of(forward, now, call);
	forward_queue_take(&forward->queued);
	call->state = FORWARD_ASKED;
	call->epoch = record.epoch;
	call->flow.asked_ns = now.mono_ns;
	if (record.kind == CALL_BATCH)
		forward_ask_run(forward, now, forward->config.self, &record);
	else
		forward_run(forward, now, forward->config.self, &record);
	return true;
}

bool
forward_post(struct forward *forward, struct now now, struct forward_post *post)
{
	CHECK(forward->posting == FORWARD_NOTHING);
	*post = (struct forward_post){ .head = view_of(forward->head, CALL_RECORD_LEN) };
	forward_flow_step(forward, now);
	while (forward->queued.first && run_own(forward, now))
		;
	if (forward->clogged_count > 0 && now.mono_ns >= forward->again_ns)
		try_again(forward);
	if (notice_due(forward))
		post_notice(forward, post);
	else if (home_due(forward))
		post_home(forward, post);
	else if (forward_ask_due(forward))
		post_answer(forward, now, post);
	else if (forward->queued.first)
		post_call(forward, now, post);
	forward->posting_member = post->member;
	return forward->posting != FORWARD_NOTHING;
}

/*
 * Whether another owner has a dead one's keys, too, and may lead them by the next table. If there is no such table after a while, that owner is dead as well:
 * a client that asks for key after key must not wait for each of them.
 */
static bool
is_replaced(struct forward *forward, struct now now, const struct forward_call *call)
{
	uint16_t position = forward->ring && call->job->mail->target == 0 ?
	    ring_find_id(&forward->ring->topology, call->member) : RING_NOBODY;
	uint64_t *gone_ns;

	if (position == RING_NOBODY || !(forward->replaced[position / 64] >> position % 64 & 1))
		return false;
	gone_ns = &forward->gone_ns[forward->ring->topology.members[position].index];
	if (*gone_ns == 0) /* before we knew it */
		*gone_ns = now.mono_ns;
	return now.mono_ns - *gone_ns < FORWARD_PATIENCE_NS;
}

/* A call's message: taken, or not to be had. */
static void
call_posted(struct forward *forward, struct now now, struct forward_call *call, enum forward_result result)
{
	struct forward_job *job = call->job;

	call->state = FORWARD_ASKED;
	call->epoch = forward->ring ? forward->ring->topology.epoch : 0;
	call->flow.asked_ns = now.mono_ns;
	if (result == FORWARD_SENT)
		return;
	/* A connection is slowed down by a full link. Clients of datagrams repeat their requests themselves. */
	if (result == FORWARD_BUSY && job->ask && job->mail->target == 0 && (call->ops & job->flushes) == 0) {
		forward_wait(forward, now, job, call->member, call->ops, OP_STATUS_BUSY_LINK_FULL);
		forward_call_end(forward, call);
		forward_finish_if_done(forward, now, job);
		return;
	}
	if (result == FORWARD_UNREACHABLE && is_replaced(forward, now, call)) {
		forward_wait(forward, now, job, call->member, call->ops, OP_STATUS_OWNER_DEAD);
		forward_call_end(forward, call);
		return;
	}
	forward_call_fail(forward, call, call->ops,
	    result == FORWARD_BUSY ? OP_STATUS_BUSY_LINK_FULL : OP_STATUS_OWNER_DEAD);
	forward_call_end(forward, call);
	forward_finish_if_done(forward, now, job);
}

void
forward_posted(struct forward *forward, struct now now, enum forward_result result)
{
	int posting = forward->posting;

	CHECK(posting != FORWARD_NOTHING);
	forward->posting = FORWARD_NOTHING;
	if (posting == FORWARD_CALL) {
		call_posted(forward, now, forward_queue_take(&forward->queued), result);
	} else if (result == FORWARD_BUSY) {
		put_off(forward, now, forward->posting_member); /* answers stay, and so hold new frames off */
	} else if (posting == FORWARD_BATCH) {
		forward_ask_answered(forward, now, result != FORWARD_SENT);
	} else if (posting == FORWARD_NOTICE) {
		forward->notice_first = (forward->notice_first + 1) % FORWARD_NOTICES_MAX;
		forward->notice_count--;
	} else {
		mail_pool_give(&forward->mails, mail_line_take(&forward->home));
	}
}
