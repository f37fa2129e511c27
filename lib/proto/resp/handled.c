/* handled.c - the parser and composer of all commands that have a handler at the owner of their keys (single.h). */
#include "proto/resp/single.h"

#include "base/check.h"

/* The owner takes only RESP arrays. */
static struct view
rewrite_inline(struct resp_parse *p)
{
	struct resp_piece *piece = &p->state->memory->expanded;
	uint32_t start = piece->len;

	CHECK(resp_add_command(p, piece));
	return view_of(piece->bytes + start, piece->len - start);
}

void
resp_parse_handled(struct resp_parse *p)
{
	struct resp_survey survey = { 0 };

	if (p->state->mode & RESP_MODE_NESTED) {
		resp_parse_nested_single(p);
		return;
	}
	resp_survey_command(&survey, p);
	if (survey.crosses_slots)
		resp_refuse(p,
		    p->pass->facts->clustered ? RESP_REPLY_HANDLED_CROSS_SLOT : RESP_REPLY_HANDLED_CROSS_SHARD);
	else if (p->args.text.len > VALUE_LEN_MAX)
		resp_refuse(p, RESP_REPLY_HANDLED_TOO_LONG);
	else if (resp_single_admit(p, p->args.is_inline ? resp_single_len(&p->args) : 0))
		resp_delegate_single(p, &survey, p->args.is_inline ? rewrite_inline(p) : p->args.text);
}

void
resp_compose_handled(struct resp_compose *c, const struct resp_run *run)
{
	const struct response *response = run->responses;

	if (response->status == OP_STATUS_OVER_LIMIT)
		resp_reply(c, response->number == STEP_LIMIT_WORK ? RESP_REPLY_HANDLED_WORK :
		    response->number == STEP_LIMIT_REPLY ? RESP_REPLY_HANDLED_REPLY : RESP_REPLY_HANDLED_MEMORY);
	else if (response->status == OP_STATUS_BAD_REQUEST) /* an older node has just joined */
		resp_reply(c, RESP_REPLY_HANDLED_LATER);
	else if (!resp_failed(c, response))
		resp_put_value(&c->out, response);
}
