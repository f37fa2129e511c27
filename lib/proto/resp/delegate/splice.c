#include "proto/resp/delegate/splice.h"

#include "proto/resp/database.h"
#include "proto/resp/delegate/parts.h"
#include "proto/resp/delegate/reply_scan.h"
#include "proto/resp/delegate/step_text.h"
#include "proto/resp/refusal.h"
#include "ring/slot.h"

struct resp_splice {
	struct resp_piece part; /* of the step's reply */
	uint32_t at;            /* in that part */
	struct reply_scan scan;
	uint32_t due;           /* replies to take before the text goes on, */
	uint32_t text_end;      /* which it does here */
	bool takes_correction;  /* the reply that is due, or was taken last, is not for the client */
	bool counts_step_slot;  /* DBSIZE includes the step's keys */
	int64_t correction;
	struct resp_rest rest;
	uint8_t key[];
};

static void
keep_part(struct resp_compose *c, struct resp_splice *splice, struct view part)
{
	splice->part.len = splice->at = 0;
	c->out.failed |= !resp_piece_add(&splice->part, c->reply->blocks, part.data, part.len);
}

void
resp_splice_begin(struct resp_compose *c, const struct resp_run *run, struct view replies)
{
	const struct stream_facts *facts = c->reply->facts;
	struct resp_memory *memory = c->state->memory;
	const struct view key = run->requests->key;
	struct resp_splice *splice = blocks_take(c->reply->blocks, (uint32_t)sizeof *splice + key.len);

	CHECK(!memory->splice);
	c->out.failed |= !splice;
	if (!splice)
		return;
	*splice = (struct resp_splice){ .counts_step_slot = !facts->ring || !facts->redirect ||
		ring_executor(&facts->ring->table, slot_of_key(key)) == facts->self };
	splice->rest = resp_rest_of(run->responses, view_of(memcpy(splice->key, key.data, key.len), key.len));
	keep_part(c, splice, replies);
	memory->splice = splice;
	memory->text_at = 0;
	memory->text_exec = false;
	memory->owed = c->out.muted ? 0 : memory->text_count;
}

void
resp_forget_splice(struct resp_memory *memory, struct blocks *blocks)
{
	struct resp_splice *splice = memory->splice;

	if (!splice)
		return;
	resp_piece_give(&splice->part, blocks);
	blocks_give(blocks, splice, (uint32_t)sizeof *splice + splice->rest.key.len);
	memory->splice = NULL;
}

bool
resp_splice_is_ahead(const struct resp_state *state)
{
	const struct resp_splice *splice = state->memory ? state->memory->splice : NULL;

	return splice && (splice->at < splice->part.len || splice->rest.left > 0);
}

int64_t
resp_splice_correction(const struct resp_state *state)
{
	const struct resp_splice *splice = state->memory->splice;

	return splice && splice->counts_step_slot ? splice->correction : 0;
}

/* --- parsing ---------------------------------------------------------------------------------- */

/* Counts the replies that the step has for the text's next commands. */
static void
find_due(struct resp_parse *p, struct resp_splice *splice)
{
	const struct resp_memory *memory = p->state->memory;
	const struct stream_facts *facts = p->pass->facts;
	struct view text = view_after(view_of(memory->text.bytes, memory->text.len), memory->text_at);
	const struct resp_command *command;
	struct resp_args args;

	splice->text_end = memory->text_at;
	while ((command = resp_next_queued(&text, &args)) != NULL && resp_is_in_step(&memory->survey, facts, command)) {
		splice->due++;
		splice->text_end += args.text.len;
		if (command->verb == RESP_SELECT)
			p->state->database = resp_database_after(&facts->databases, args.text, p->state->database);
	}
	/* A DBSIZE comes here twice: for its correction, and then to run. */
	splice->takes_correction =
	    splice->due == 0 && !splice->takes_correction && command && resp_is_corrected(&memory->survey, command);
	splice->due += splice->takes_correction;
}

bool
resp_splice_parse(struct resp_parse *p)
{
	struct resp_splice *splice = p->state->memory->splice;

	if (splice->due == 0)
		find_due(p, splice);
	if (splice->due == 0)
		return false;
	p->command = resp_command(RESP_EXEC);
	if (splice->at < splice->part.len || splice->rest.left == 0)
		resp_refuse(p, RESP_REPLY_SPLICED);
	else if (resp_room(p, FRAME_OPS_MAX))
		resp_ask_for_rest(p, &splice->rest, RESP_REPLY_SPLICED);
	p->stop = true;
	return true;
}

/* --- composing -------------------------------------------------------------------------------- */

/* Takes one reply, or as much of it as the part has. */
static void
take_reply(struct resp_compose *c, struct resp_splice *splice)
{
	const struct view bytes = view_after(view_of(splice->part.bytes, splice->part.len), splice->at);
	const uint32_t len = reply_scan_take(&splice->scan, bytes);
	struct resp_state *state = c->state;

	c->out.muted = splice->takes_correction || (state->shown & (RESP_SHOWN_MUTE | RESP_SHOWN_SKIP));
	resp_put(&c->out, bytes.data, len);
	splice->at += len;
	if (!reply_scan_is_complete(&splice->scan))
		return;
	splice->due--;
	if (splice->takes_correction) {
		splice->correction = reply_scan_integer(&splice->scan);
		return;
	}
	state->shown &= (uint16_t)~RESP_SHOWN_SKIP;
	state->memory->owed -= state->memory->owed > 0;
}

void
resp_splice_compose(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	struct resp_splice *splice = memory->splice;

	if (run->requests->key.len > 0 && resp_rest_advance(c, &splice->rest, run->responses))
		keep_part(c, splice, run->responses->value);
	while (splice->due > 0 && splice->at < splice->part.len)
		take_reply(c, splice);
	if (splice->due == 0)
		memory->text_at = splice->text_end;
	else if (splice->rest.left == 0) /* the owner has sent too few replies */
		resp_break_reply(c, RESP_REPLY_COUNT);
}
