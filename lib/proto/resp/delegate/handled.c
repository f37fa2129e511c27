/* handled.c - the parser and composer of all commands that only their handlers can run (single.h). */
#include "proto/resp/delegate/single.h"

#include "base/check.h"
#include "proto/peer/feature.h"
#include "proto/resp/delegate/blocking.h"
#include "proto/resp/keys.h"
#include "proto/resp/length.h"
#include "proto/resp/refusal.h"

/* The owner takes only RESP arrays. */
static struct view
rewrite_inline(struct resp_parse *p)
{
	struct resp_piece *piece = &p->state->memory->expanded;
	uint32_t start = piece->len;

	CHECK(resp_add_command(p, piece));
	return view_of(piece->bytes + start, piece->len - start);
}

enum resp_reply_code
resp_handler_refusal(const struct resp_command *command, const struct ring_snapshot *ring)
{
	return ring && ring->feature_level < command->level ? RESP_REPLY_NEEDS_UPGRADE : RESP_REPLY_COMPOSED;
}

struct request *
resp_delegate_handled(struct resp_parse *p)
{
	const bool is_inline = p->args.is_inline;
	struct resp_survey survey = { 0 };

	if (resp_has_one_key(p->command)) /* a survey would also compute its slot */
		survey = (struct resp_survey){ .keys = resp_is_key(p->args.at[1]),
			.writes = p->command->flags & RESP_FLAG_WRITE };
	else
		resp_survey_command(&survey, p);
	if (survey.crosses_slots) {
		resp_refuse(p, RESP_REPLY_HANDLED_CROSS_SLOT);
	} else if (p->args.text.len > LONG_TEXT_MAX) {
		resp_refuse(p, RESP_REPLY_HANDLED_TOO_LONG);
	} else if (resp_single_admit(p, is_inline ? resp_single_len(&p->args) : 0)) {
		return resp_delegate_single(p, &survey,
		    resp_has_one_key(p->command) ? p->args.at[1] : resp_any_key(p->command, &p->args),
		    is_inline ? rewrite_inline(p) : p->args.text);
	}
	return NULL;
}

void
resp_parse_handled(struct resp_parse *p)
{
	const bool is_inline = p->args.is_inline;

	if (resp_reads_one_collection(p->command) && resp_is_key(p->args.at[1]) && p->args.text.len <= VALUE_LEN_MAX) {
		if (resp_single_admit(p, is_inline ? resp_single_len(&p->args) : 0))
			resp_delegate_read(p, is_inline ? rewrite_inline(p) : p->args.text);
	} else if ((p->command->flags & RESP_FLAG_BLOCKING) && p->pass->facts->waiters &&
	    (!p->replayed || resp_goes_on(p)) && resp_may_wait(p)) {
		resp_parse_blocking(p);
	} else {
		resp_delegate_handled(p);
	}
}

enum resp_reply_code
resp_describe_limit(const struct resp_run *run)
{
	if (step_limit_is_bound(run->responses->number))
		return resp_bound_reply(run->responses->number, false);
	switch (run->responses->number) {
	case STEP_LIMIT_WORK:
		return RESP_REPLY_HANDLED_WORK;
	case STEP_LIMIT_REPLY:
		return RESP_REPLY_HANDLED_REPLY;
	case STEP_LIMIT_MEMORY:
		return RESP_REPLY_HANDLED_STEP_MEMORY;
	default:
		return run->requests->op == OP_COMMAND ? RESP_REPLY_HANDLED_WRITES : RESP_REPLY_HANDLED_MEMORY;
	}
}

static void
put_reply(struct resp_compose *c, const struct response *response)
{
	resp_note_owners_limit(c, response);
	resp_put_value(&c->out, response);
}

void
resp_compose_handled(struct resp_compose *c, const struct resp_run *run)
{
	const struct response *response = run->responses;

	if ((run->command->flags & RESP_FLAG_BLOCKING) &&
	    (run->requests->local == RESP_REPLY_COMPOSED || delegation_of(run->requests).try != TRY_NONE) &&
	    resp_goes_on_blocking(c, run))
		return;
	if (response->status == OP_STATUS_OVER_LIMIT)
		resp_reply(c, resp_describe_limit(run));
	else if (response->status == OP_STATUS_BAD_REQUEST) /* an older node has just joined */
		resp_reply(c, RESP_REPLY_NEEDS_UPGRADE);
	else if (!resp_failed(c, response))
		put_reply(c, response);
}
