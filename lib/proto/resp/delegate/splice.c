#include "proto/resp/delegate/splice.h"

#include "proto/resp/access/permit.h"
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
	enum resp_correction correction; /* what the reply is that is due, or was taken last */
	bool leads_step_slot;
	bool lists_step_slot;   /* the corrected listing includes the step's keys */
	int64_t count_change;
	struct changed_keys changed;
	struct part_rest rest;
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
	*splice = (struct resp_splice){ .leads_step_slot = !facts->ring ||
		ring_executor(&facts->ring->table, slot_of_key(key)) == facts->self };
	splice->rest = part_rest_of(run->responses, view_of(memcpy(splice->key, key.data, key.len), key.len));
	keep_part(c, splice, replies);
	memory->splice = splice;
	memory->text_at = 0;
	memory->owed = c->out.muted ? 0 : memory->text_count;
}

void
resp_forget_splice(struct resp_memory *memory, struct blocks *blocks)
{
	struct resp_splice *splice = memory->splice;

	if (!splice)
		return;
	resp_piece_give(&splice->part, blocks);
	changed_keys_clear(&splice->changed, blocks);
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

	return splice && splice->lists_step_slot ? splice->count_change : 0;
}

const struct changed_keys *
resp_splice_changed_keys(const struct resp_state *state)
{
	static const struct changed_keys none;
	const struct resp_splice *splice = state->memory->splice;

	return splice && splice->lists_step_slot ? &splice->changed : &none;
}

/* --- parsing ---------------------------------------------------------------------------------- */

/* The owner has judged the commands behind a login. */
static bool
was_denied(const struct resp_parse *p, const struct resp_command *command, const struct resp_args *args)
{
	const struct stream_facts *facts = p->pass->facts;
	const struct resp_question q = { stream_user(facts), &facts->databases, command, args, p->state->database };

	return p->state->memory->survey.changes_user && resp_judge(&q).reason != ACL_ALLOWED;
}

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
		if (command->verb == RESP_SELECT && !was_denied(p, command, &args))
			p->state->database = resp_database_after(&facts->databases, args.text, p->state->database);
	}
	/* A listing comes here twice: for its correction, and then to run. */
	splice->correction = splice->due == 0 && splice->correction == CORRECTION_NONE && command ?
	    resp_correction_of(&memory->survey, command) : CORRECTION_NONE;
	if (splice->correction == CORRECTION_NONE)
		return;
	splice->due++;
	splice->lists_step_slot = splice->leads_step_slot || (resp_is_listing(command) && !facts->redirect);
	changed_keys_clear(&splice->changed, p->pass->blocks);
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

	c->out.muted = splice->correction != CORRECTION_NONE || (state->shown & (RESP_SHOWN_MUTE | RESP_SHOWN_SKIP));
	resp_put(&c->out, bytes.data, len);
	if (splice->correction == CORRECTION_KEYS)
		c->out.failed |= !resp_piece_add(&splice->changed.reply, c->reply->blocks, bytes.data, len);
	splice->at += len;
	if (!reply_scan_is_complete(&splice->scan))
		return;
	splice->due--;
	if (splice->correction == CORRECTION_COUNT) {
		splice->count_change = reply_scan_integer(&splice->scan);
	} else if (splice->correction == CORRECTION_KEYS) {
		c->out.failed |= !changed_keys_read(&splice->changed, c->reply->blocks);
	} else {
		state->shown &= (uint16_t)~RESP_SHOWN_SKIP;
		state->memory->owed -= state->memory->owed > 0;
	}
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
