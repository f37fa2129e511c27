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

/* Whether there is a refusal that the link may take; it is the first one then. */
static bool
refusal_due(struct forward *forward)
{
	for (uint32_t left = forward->refusal_count; left > 0; left--) {
		uint32_t first = forward->refusal_first, end = (first + forward->refusal_count) % FORWARD_REFUSALS_MAX;

		if (!forward_is_clogged(forward, forward->refusals[first].member))
			return true;
		forward->refusals[end] = forward->refusals[first];
		forward->refusal_first = (first + 1) % FORWARD_REFUSALS_MAX;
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
post_refusal(struct forward *forward, struct forward_post *post)
{
	const struct forward_refusal *refusal = &forward->refusals[forward->refusal_first];
	const struct call_record record = { .kind = CALL_ANSWER, .status = refusal->status, .call = refusal->call,
		.epoch = forward->ring ? forward->ring->topology.epoch : 0, .ops = refusal->ops };

	call_record_compose(&record, forward->head);
	post->member = refusal->member;
	forward->posting = FORWARD_REFUSAL;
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
	const struct call_record record = forward_ask_answer(forward, now);

	post->member = forward->asks.first->member;
	post->head = view_of(forward->batch, CALL_RECORD_LEN + record.body.len);
	forward->posting = FORWARD_BATCH;
}

/* --- calls ------------------------------------------------------------------------------------------------------ */

static struct call_record
record_of(const struct forward *forward, const struct forward_call *call)
{
	const struct mail *mail = call->job->mail;

	return (struct call_record){ .kind = CALL_ASK, .hops = 1, .call = call->id,
		.epoch = forward->ring ? forward->ring->topology.epoch : 0, .ops = call->ops,
		.body = view_of(mail->payload, mail->payload_len) };
}

/* The calls of one memcached job to one member, as they stand in the queue: frames keep their order. */
static void
compose_message(struct forward *forward, struct now now, struct forward_post *post)
{
	const struct forward_call *first = forward->queued.first, *call = first;
	struct writer out = writer_of(forward->message, FORWARD_MESSAGE_MAX);

	forward_memcached_parse(forward, now, first->job);
	forward->posting_count = 0;
	while (call && call->job == first->job && call->member == first->member &&
	    forward_memcached_compose(forward, now, call, &out)) {
		forward->posting_count++;
		call = call->next;
	}
	CHECK(forward->posting_count > 0);
	post->head = view_of(forward->message, (uint32_t)(out.at - forward->message));
}

static void
post_call(struct forward *forward, struct now now, struct forward_post *post)
{
	const struct forward_call *call = forward->queued.first;
	struct call_record record;

	forward->posting = FORWARD_CALL;
	post->member = call->member;
	post->tag = call->id;
	if (call->job->inner && !call->job->batch) {
		compose_message(forward, now, post);
		return;
	}
	forward->posting_count = 1;
	if (call->job->ask || call->job->batch) {
		record = forward_ask_compose(forward, now, call);
		post->head = view_of(forward->batch, CALL_RECORD_LEN + record.body.len);
		return;
	}
	record = record_of(forward, call);
	call_record_compose(&record, forward->head);
	post->body = record.body;
}

static struct call_record
own_record(struct forward *forward, struct now now, const struct forward_call *call)
{
	struct writer out = writer_of(forward->message, FORWARD_MESSAGE_MAX);
	struct call_record record;
	struct reader in;

	forward_memcached_parse(forward, now, call->job);
	if (!forward_memcached_compose(forward, now, call, &out))
		CHECK(!"a call is smaller than a message");
	in = reader_of(forward->message, (size_t)(out.at - forward->message));
	if (!call_record_next(&in, &record))
		CHECK(!"a record that has just been composed");
	return record;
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
	record = record_of(forward, call);
	if (call->job->ask || call->job->batch)
		record = forward_ask_compose(forward, now, call);
	else if (call->job->inner)
		record = own_record(forward, now, call);
	forward_queue_take(&forward->queued);
	call->state = FORWARD_ASKED;
	call->epoch = record.epoch;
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
	while (forward->queued.first && run_own(forward, now))
		;
	if (forward->clogged_count > 0 && now.mono_ns >= forward->again_ns)
		try_again(forward);
	if (refusal_due(forward))
		post_refusal(forward, post);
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
	uint16_t position = forward->ring && call->job->mail->target == 0 && !call->pull ? ring_find_id(&forward->ring->topology, call->member) : RING_NOBODY;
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
	if (result == FORWARD_SENT)
		return;
	if (result == FORWARD_UNREACHABLE && is_replaced(forward, now, call)) {
		forward_wait(forward, now, job, call->member, call->ops, OP_STATUS_OWNER_DEAD);
		forward_call_end(forward, call);
		return;
	}
	forward_call_fail(forward, call, call->ops, result == FORWARD_BUSY ? OP_STATUS_BUSY : OP_STATUS_OWNER_DEAD);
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
		for (uint32_t n = forward->posting_count; n > 0; n--)
			call_posted(forward, now, forward_queue_take(&forward->queued), result);
	} else if (result == FORWARD_BUSY) {
		put_off(forward, now, forward->posting_member); /* answers stay, and so hold new frames off */
	} else if (posting == FORWARD_BATCH) {
		forward_ask_answered(forward, result != FORWARD_SENT);
	} else if (posting == FORWARD_REFUSAL) {
		forward->refusal_first = (forward->refusal_first + 1) % FORWARD_REFUSALS_MAX;
		forward->refusal_count--;
	} else {
		mail_pool_give(&forward->mails, mail_line_take(&forward->home));
	}
}
