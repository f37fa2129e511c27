/*
 * Sends values that are too long for a message ahead of their batch, in parts (proto/large_string.h).
 *
 *       asker                                     owner
 *       CALL_PART, no bytes, total 1200 kB   ->   takes a long text, or refuses with BUSY
 *                                            <-   CALL_PART_TAKEN
 *       CALL_PART, 508 kB; 508 kB; 184 kB    ->   each is acknowledged, and takes its turn in the window (flow.h)
 *       CALL_BATCH                           ->   runs it
 *
 * The parts are the batch's long values, one after the other. They belong to the call, so a call that is repeated, here
 * or at a new leader, sends them again. Nothing runs before the batch has come.
 */
#include "forward/state.h"

#include "base/check.h"

/* --- the asking node -------------------------------------------------------------------------- */

uint64_t
forward_parts_len(const struct ask *ask, uint64_t ops)
{
	uint64_t len = 0;

	for (; ops != 0; ops &= ops - 1)
		len += batch_long_len(&ask->requests[__builtin_ctzll(ops)]);
	return len;
}

/* The next part lies within one value. */
static struct view
next_part(const struct forward_call *call)
{
	uint32_t at = call->parts_taken;

	for (uint64_t ops = call->ops; call->is_announced && ops != 0; ops &= ops - 1) {
		const struct request *request = &call->job->ask->requests[__builtin_ctzll(ops)];
		const uint32_t len = batch_long_len(request);

		if (at < len)
			return view_of(request->value.data + at, len - at < FLOW_MESSAGE ? len - at : FLOW_MESSAGE);
		at -= len;
	}
	return view_of(NULL, 0);
}

void
forward_parts_post(struct forward *forward, const struct forward_call *call, struct forward_post *post)
{
	const struct view part = next_part(call);

	call_record_compose(&(struct call_record){ .kind = CALL_PART, .call = call->id, .ops = call->ops,
	    .body.len = CALL_PART_HEAD_LEN + part.len }, forward->batch);
	store_le32(forward->batch + CALL_RECORD_LEN, call->parts_len);
	store_le32(forward->batch + CALL_RECORD_LEN + 4, call->parts_taken);
	post->head = view_of(forward->batch, CALL_RECORD_LEN + CALL_PART_HEAD_LEN);
	post->body = part;
}

void
forward_parts_on_taken(struct forward *forward, struct now now, uint64_t from, const struct call_record *record)
{
	struct forward_call *call = forward_call_find(forward, record->call);
	struct forward_job *job = call ? call->job : NULL;

	if (!call || call->member != from || !forward_has_parts_left(call) || !forward->ring) {
		forward->counters.late++;
		return;
	}
	forward_flow_leave(forward, call);
	if (record->status == OP_STATUS_OK || now.mono_ns < job->start_ns + LONG_TEXT_WAIT_MS * NS_PER_MS)
		forward_flow_on_results(forward, now, call);
	if (record->status != OP_STATUS_OK) {
		forward_wait(forward, now, job, from, call->ops, OP_STATUS_BUSY_LONG_VALUES);
		forward_call_end(forward, call);
		forward_finish_if_done(forward, now, job);
		return;
	}
	call->parts_taken += next_part(call).len;
	call->is_announced = true;
	forward_flow_request(forward, call, forward_has_parts_left(call) ? next_part(call).len : FLOW_SMALL);
}

/* --- the owner -------------------------------------------------------------------------------- */

struct forward_arrival *
forward_parts_find(struct forward *forward, uint64_t from, uint64_t call)
{
	for (struct forward_arrival *arrival = forward->arrivals; arrival < forward->arrivals + FORWARD_ARRIVALS_MAX;
	    arrival++)
		if (arrival->text && arrival->member == from && arrival->call == call && arrival->expiry_ns != 0)
			return arrival;
	return NULL;
}

void
forward_parts_drop(struct forward *forward, struct forward_arrival *arrival)
{
	long_text_give(arrival->text);
	arrival->text = NULL;
	forward->arrival_count--;
}

static struct forward_arrival *
add_arrival(struct forward *forward, uint64_t from, uint64_t call, uint32_t total)
{
	struct forward_arrival *arrival = forward->arrivals;

	if (forward->arrival_count == FORWARD_ARRIVALS_MAX || total > LONG_TEXT_MAX)
		return NULL;
	while (arrival->text)
		arrival++;
	*arrival = (struct forward_arrival){ from, call, .total = total,
		.text = long_text_take(&forward->texts, total, false) };
	forward->arrival_count += arrival->text != NULL;
	return arrival->text ? arrival : NULL;
}

static bool
take_part(struct forward *forward, struct now now, uint64_t from, uint64_t call, uint32_t total, uint32_t at,
    struct view bytes)
{
	struct forward_arrival *arrival = forward_parts_find(forward, from, call);

	if (!arrival && at == 0)
		arrival = add_arrival(forward, from, call, total);
	if (!arrival)
		return false;
	if (at != arrival->len || bytes.len > arrival->total - at) {
		forward_parts_drop(forward, arrival);
		return false;
	}
	if (bytes.len > 0)
		memcpy(arrival->text->bytes + at, bytes.data, bytes.len);
	arrival->len += bytes.len;
	arrival->expiry_ns = now.mono_ns + FLOW_HOLD_NS;
	return true;
}

void
forward_parts_take(struct forward *forward, struct now now, uint64_t from, const struct call_record *record)
{
	const bool is_taken = take_part(forward, now, from, record->call, load_le32(record->body.data),
	    load_le32(record->body.data + 4), view_after(record->body, CALL_PART_HEAD_LEN));

	forward_notify(forward, (struct forward_notice){ .member = from, .call = record->call, .ops = record->ops,
	    .kind = CALL_PART_TAKEN, .status = is_taken ? OP_STATUS_OK : OP_STATUS_BUSY_LONG_VALUES });
}

/* The job may end before its batch has run, so the values are copied here too. */
void
forward_parts_copy(struct forward *forward, struct now now, struct forward_call *call)
{
	while (forward_has_parts_left(call) && take_part(forward, now, forward->config.self, call->id, call->parts_len,
	    call->parts_taken, next_part(call))) {
		call->parts_taken += next_part(call).len;
		call->is_announced = true;
	}
}

void
forward_parts_expire(struct forward *forward, const struct now *now)
{
	for (uint32_t i = 0; i < FORWARD_ARRIVALS_MAX && forward->arrival_count > 0; i++) {
		struct forward_arrival *arrival = &forward->arrivals[i];

		if (arrival->text && (!now || (arrival->expiry_ns != 0 && arrival->expiry_ns <= now->mono_ns)))
			forward_parts_drop(forward, arrival);
	}
	long_texts_tick(&forward->texts, now);
}
