/* compose.c - a pass's replies: a run of requests is one command, which has a composer of its own. */
#include "proto/resp/resp.h"

#include <limits.h>

#include "base/check.h"
#include "proto/part.h"
#include "proto/resp/delegate/eval.h"
#include "proto/resp/delegate/parts.h"
#include "proto/resp/delegate/serve_first.h"
#include "proto/resp/delegate/splice.h"
#include "proto/resp/insight/account.h"
#include "proto/resp/plain.h"
#include "proto/resp/commands/pubsub.h"
#include "ring/slot.h"

void
resp_args_of(struct resp_compose *c, const struct resp_run *run, struct resp_args *args)
{
	uint32_t at = run->requests->text_at;
	struct view text = c->reply->input;
	struct resp_memory *memory = c->state->memory;
	struct resp_hole hole;

	if (at & RESP_IN_TEXT) {
		at &= ~RESP_IN_TEXT;
		text = view_of(memory->text.bytes, memory->text.len);
	}
	CHECK(at <= text.len);
	if (at == text.len || resp_read(view_after(text, at), memory ? &memory->words : NULL, args,
	    &hole) != RESP_WHOLE || args->count == 0) {
		/* Refused before it was whole: no reply that names arguments comes here. */
		args->count = args->held = 1;
		args->at[0] = view_of("", 0);
	}
}

/* The requests of one command, from number i on. */
static struct resp_run
run_from(const struct stream_reply *reply, uint32_t i)
{
	const struct request *first = &reply->requests[i];
	struct resp_run run = {
		.command = resp_command(first->verb), .requests = first, .responses = &reply->responses[i], .count = 1,
		.part = first->initial == RESP_PART, .first = true, .last = true,
	};

	while (i + run.count < reply->count && first[run.count].text_at == first->text_at &&
	    first[run.count].verb == first->verb)
		run.count++;
	return run;
}

/* Of a write's slots, the one that the fewest nodes have completely: for WAIT. */
static void
note_written(struct resp_compose *c, const struct resp_run *run, const struct ring_table *table)
{
	int fewest = INT_MAX;

	for (uint32_t i = 0; i < run->count; i++) {
		const struct request *request = &run->requests[i];
		uint16_t slot = request->flags & REQUEST_SLOT_KNOWN ? request->slot : slot_of_key(request->key);
		int copies = __builtin_popcount(table->synced[slot]);

		if (request->key.len == 0 || copies >= fewest)
			continue;
		fewest = copies;
		c->state->written = (uint16_t)(slot + 1);
	}
}

static uint64_t
written(const struct resp_compose *c)
{
	return (uint64_t)c->out.queue->len + c->out.used;
}

/* Notes whether a reply is under way, which no notice may interrupt. `owed` and `before` predate this run. */
static void
note_unfinished(struct resp_compose *c, const struct resp_run *run, uint32_t owed, uint64_t before)
{
	struct resp_memory *memory = c->state->memory;

	memory->unfinished = run->part && !run->last;
	if (owed > 0 && (run->part ? run->last : written(c) != before))
		memory->owed = owed - 1;
}

static void
compose_delegated(struct resp_compose *c, const struct resp_run *run)
{
	if (run->requests->local == RESP_REPLY_DELEGATED)
		c->state->memory->text_at = c->state->memory->text.len;
	if (run->command->verb == RESP_EXEC)
		resp_compose_step(c, run);
	else if ((run->command->flags & RESP_FLAG_SCRIPT) || run->command->verb == RESP_SCRIPT_LOAD)
		resp_compose_script(c, run);
	else
		resp_compose_handled(c, run);
}

static void
compose_run(struct resp_compose *c, struct resp_run *run)
{
	const struct ring_snapshot *ring = c->reply->facts->ring;
	struct resp_memory *memory = c->state->memory;
	uint32_t owed = memory ? memory->owed : 0;
	uint64_t before = written(c);

	if (run->requests->local == RESP_REPLY_DELEGATED && resp_falls_back(run))
		return;
	if (ring && ring->table.copied && run->command &&
	    ((run->command->flags & RESP_FLAG_WRITE) || run->requests->op == OP_COMMAND))
		note_written(c, run, &ring->table);
	c->out.muted = (c->state->shown & (RESP_SHOWN_MUTE | RESP_SHOWN_SKIP)) != 0;
	if (run->part) {
		CHECK(memory);
		run->first = memory->done == 0;
		memory->done += run->count;
		run->last = memory->done == memory->total;
	}
	if (run->last)
		c->state->shown &= (uint16_t)~RESP_SHOWN_SKIP;
	if (__builtin_expect(c->state->shown & RESP_SHOWN_TRACKS, 0))
		resp_note_cached(c, run);
	/* Whatever the operation: it is OP_ANSWERED when the request was asked for with others. */
	if (run->command && (run->requests->local == RESP_REPLY_COMPOSED || run->requests->op == OP_FLUSH))
		run->command->compose(c, run);
	else if (run->command &&
	    (run->requests->local == RESP_REPLY_DELEGATED || run->requests->local == RESP_REPLY_SINGLE))
		compose_delegated(c, run);
	else
		resp_compose_reply(c, run);
	if (memory)
		note_unfinished(c, run, owed, before);
}

static void
compose_and_account(struct resp_compose *c, struct resp_run *run)
{
	const bool is_measured = c->reply->facts->meter.stats != NULL;
	const struct resp_account account = is_measured ? resp_account_begin(c) : (struct resp_account){ 0 };
	struct resp_open_account *open = NULL;

	compose_run(c, run);
	if (run->command && response_has_parts(run->responses) && !resp_is_splicing(c->state))
		open = resp_note_parts(c, run);
	if (is_measured)
		resp_account_end(c, run, &account, open);
}

static bool
must_hold(struct stream_reply *reply, const struct resp_run *run)
{
	reply->awaits_waiters =
	    reply->work_max != 0 && resp_awaits_waiters(reply->facts->pubsub, reply->now, run->requests);
	return reply->awaits_waiters;
}

bool
resp_compose_pass(struct stream_reply *reply)
{
	struct resp_compose c;
	bool is_waiting = false;
	uint32_t i;

	c.reply = reply;
	c.run = NULL;
	c.state = resp_state(reply->state);
	c.resp3 = c.state->shown & RESP_SHOWN_3;
	resp_out_begin(&c.out, reply->blocks, reply->out);
	i = reply->first = c.state->composed;
	reply->commands = 0;
	if (resp_has_parts(c.state) && resp_is_part(reply)) {
		is_waiting = !resp_compose_part(&c);
		i += !is_waiting;
	} else if (resp_has_parts(c.state)) {
		c.out.queue = resp_parts_queue(c.state);
	}
	while (i < reply->count && !is_waiting) {
		struct resp_run run;

		if (resp_plain_compose(&c, i)) {
			i++;
			continue;
		}
		run = run_from(reply, i);
		if (__builtin_expect(resp_work_factors[run.requests->verb] != 0, 0) && !resp_work_admits(&c, &run))
			break;
		if (__builtin_expect(resp_may_publish(&run), 0) && (must_hold(reply, &run) || !resp_publish(&c, &run)))
			break;
		c.run = &run;
		if (__builtin_expect(run.requests->local == RESP_REPLY_SPLICED, 0))
			resp_splice_compose(&c, &run);
		else
			compose_and_account(&c, &run);
		i += run.count;
	}
	reply->unfinished = reply->count - i;
	c.state->composed = reply->unfinished ? (uint8_t)i : 0;
	resp_flush(&c.out);
	reply->goes_on = resp_has_parts(c.state);
	return !c.out.failed;
}
