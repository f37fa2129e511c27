/* The owner's half of flow control (flow.h): composes answers to batches, and holds values until they are pulled. */
#include "base/check.h"
#include "forward/state.h"

/* Shorter values are sent again for each response; searching for their repetitions would cost more. */
enum { SHARED_MIN = 1024 };

_Static_assert(2 * CALL_RECORD_LEN + CALL_HELD_LEN + BATCH_HEAD_LEN + FRAME_OPS_MAX * BATCH_RESPONSE_LEN +
    VALUE_LEN_MAX <= LINK_MESSAGE_MAX, "a message has room for all heads beside its values");

/* --- content of the next message ---------------------------------------------------------------------------------- */

/* The first response of `ops`, and all others among them that have the same value. */
static uint64_t
sharing_first(const struct forward_ask *own, uint64_t ops)
{
	struct view value = own->ask.responses[__builtin_ctzll(ops)].value;
	uint64_t same = ops & -ops;

	if (!own->paced || value.len < SHARED_MIN)
		return same;
	for (; ops != 0; ops &= ops - 1) {
		struct view other = own->ask.responses[__builtin_ctzll(ops)].value;

		if (other.data == value.data && other.len == value.len)
			same |= ops & -ops;
	}
	return same;
}

static uint32_t
value_bytes(const struct forward_ask *own, uint64_t ops)
{
	uint32_t bytes = 0;

	for (; ops != 0; ops &= ~sharing_first(own, ops))
		bytes += own->ask.responses[__builtin_ctzll(ops)].value.len;
	return bytes;
}

/* Responses without a value always go at once, so the outcome of a write never waits for a pull. */
static uint64_t
choose_responses(const struct forward_ask *own, uint64_t ops)
{
	uint32_t limit = own->paced ? FLOW_MESSAGE : VALUE_LEN_MAX, bytes = 0;
	bool allowed = !own->paced || own->pulled;
	uint64_t chosen = 0;

	if (value_bytes(own, ops) <= FLOW_SMALL)
		return ops;
	while (ops != 0) {
		uint32_t len = own->ask.responses[__builtin_ctzll(ops)].value.len;
		uint64_t same = sharing_first(own, ops);

		if (len == 0 || (allowed && (bytes == 0 || bytes + len <= limit))) {
			chosen |= same;
			bytes += len;
		}
		ops &= ~same;
	}
	return chosen;
}

static void
put_responses(struct writer *out, const struct forward_ask *own, uint64_t ops, struct now now)
{
	batch_head_compose(out, (uint32_t)__builtin_popcountll(ops), now);
	while (ops != 0) {
		uint32_t first = (uint32_t)__builtin_ctzll(ops);
		uint64_t same = sharing_first(own, ops);

		batch_response_compose(out, first, &own->ask.responses[first], now);
		for (uint64_t left = same & (same - 1); left != 0; left &= left - 1) {
			uint32_t i = (uint32_t)__builtin_ctzll(left);

			batch_shared_compose(out, i, &own->ask.responses[i], now);
		}
		ops &= ~same;
	}
	CHECK(!out->failed);
}

struct call_record
forward_answer_compose(struct forward *forward, struct now now, const struct forward_ask *own)
{
	uint8_t *body = forward->batch + CALL_RECORD_LEN;
	struct writer out = writer_of(body, LINK_MESSAGE_MAX - CALL_RECORD_LEN);
	uint64_t left = own->ops & ~own->sent, chosen = choose_responses(own, left & ~own->stale);
	struct call_record record = { .kind = CALL_BATCH_ANSWER, .call = own->call, .stale = left & own->stale,
		.epoch = forward->ring ? forward->ring->topology.epoch : 0, .ops = chosen | (left & own->stale) };

	put_responses(&out, own, chosen, now);
	record.body = view_of(body, (uint32_t)(out.at - body));
	call_record_compose(&record, forward->batch);
	return record;
}

struct view
forward_ask_answer(struct forward *forward, struct now now)
{
	const struct forward_ask *own = forward->asks.first;
	struct call_record record = forward_answer_compose(forward, now, own);
	uint32_t len = record.ops != 0 ? CALL_RECORD_LEN + record.body.len : 0;
	uint64_t left = own->ops & ~own->sent & ~record.ops;

	forward->posting_ops = record.ops;
	if (!own->paced || left == 0)
		return view_of(forward->batch, len);
	record = (struct call_record){ .kind = CALL_HELD, .call = own->call, .epoch = record.epoch, .ops = left,
		.body = view_of(forward->batch + len + CALL_RECORD_LEN, CALL_HELD_LEN) };
	call_record_compose(&record, forward->batch + len);
	store_le32(forward->batch + len + CALL_RECORD_LEN, value_bytes(own, left));
	return view_of(forward->batch, len + CALL_RECORD_LEN + CALL_HELD_LEN);
}

/* --- answers that wait -------------------------------------------------------------------------------------------- */

void
forward_asks_add(struct forward_asks *line, struct forward_ask *own)
{
	own->next = NULL;
	if (line->last)
		line->last->next = own;
	else
		line->first = own;
	line->last = own;
}

/* Removes and returns the ask after `before`, or the first one if `before` is NULL. */
static struct forward_ask *
take_behind(struct forward_asks *line, struct forward_ask *before)
{
	struct forward_ask **link = before ? &before->next : &line->first, *own = *link;

	*link = own->next;
	if (line->last == own)
		line->last = before;
	return own;
}

bool
forward_ask_due(struct forward *forward)
{
	while (forward->asks.first && forward_is_clogged(forward, forward->asks.first->member))
		forward_asks_add(&forward->asks_aside, take_behind(&forward->asks, NULL));
	return forward->asks.first != NULL;
}

void
forward_ask_again(struct forward *forward)
{
	while (forward->asks_aside.first)
		forward_asks_add(&forward->asks, take_behind(&forward->asks_aside, NULL));
}

/* Frees the mails for other requests, except those that hold a copy of a value. */
static void
give_empty_mails(struct forward *forward, struct forward_ask *own)
{
	for (struct mail **link = &own->mails; *link;) {
		struct mail *mail = *link;

		if (mail->reply_len > 0) {
			link = &mail->next_free;
			continue;
		}
		*link = mail->next_free;
		mail_pool_give(&forward->mails, mail);
	}
}

static void
hold_ask(struct forward *forward, struct now now, struct forward_ask *own)
{
	own->expiry_ns = now.mono_ns + FLOW_HOLD_NS;
	forward_asks_add(&forward->asks_held, own);
}

void
forward_ask_answered(struct forward *forward, struct now now, bool gone)
{
	struct forward_ask *own = take_behind(&forward->asks, NULL);

	own->sent |= forward->posting_ops;
	if (gone || own->sent == own->ops) {
		forward_ask_give(forward, own);
	} else if (own->paced) {
		give_empty_mails(forward, own);
		hold_ask(forward, now, own);
	} else {
		forward_asks_add(&forward->asks, own); /* shorter answers go first */
	}
}

void
forward_held_pull(struct forward *forward, struct now now, uint64_t from, const struct call_record *record)
{
	struct forward_ask *own = forward->asks_held.first, *before = NULL;

	for (; own && (own->member != from || own->call != record->call); own = own->next)
		before = own;
	if (!own && (record->flags & CALL_KEEP)) /* a later pull may have overtaken this reminder */
		return;
	if (!own) { /* an answer without results says that they are lost */
		forward_notify(forward, (struct forward_notice){ .member = from, .call = record->call,
		    .ops = record->ops, .kind = CALL_ANSWER, .status = OP_STATUS_OK });
		return;
	}
	take_behind(&forward->asks_held, before);
	if (record->flags & CALL_KEEP) {
		hold_ask(forward, now, own);
		return;
	}
	own->pulled = true;
	forward_asks_add(&forward->asks, own);
}

void
forward_held_expire(struct forward *forward, struct now now)
{
	while (forward->asks_held.first && forward->asks_held.first->expiry_ns <= now.mono_ns)
		forward_ask_give(forward, take_behind(&forward->asks_held, NULL));
}
