/*
 * tally.c - the error of a command with several keys.
 *
 * The keys may be on different workers and nodes, so some writes can succeed while others fail. Most errors promise
 * that nothing was executed, and clients repeat the command after them. Such an error is only passed on if no key has
 * changed. Otherwise the reply begins with "-ERR partly executed", and gives the counts and the first cause.
 */
#include "proto/resp/refusal.h"

/* A guard changes nothing by itself. */
static bool
changes_key(const struct request *request)
{
	return op_is_write(request->op) && request->op != OP_GUARD;
}

bool
resp_may_write(const struct resp_run *run)
{
	for (uint32_t i = 0; i < run->count; i++) {
		const struct request *request = &run->requests[i];

		if (changes_key(request) || request->op == OP_FLUSH || (request->op == OP_GUARD && request->length > 0))
			return true;
	}
	return false;
}

static void
add_response(struct resp_tally *tally, const struct request *request, const struct response *response)
{
	enum resp_reply_code code = resp_error_of(response->status);

	if (request->verb == RESP_MSET && request->op == OP_DELETE) { /* in place of a SET: oversized.c */
		tally->error = code != RESP_REPLY_COUNT ? RESP_REPLY_TOO_LARGE_KEPT : tally->error;
		return;
	}
	if (code != RESP_REPLY_COUNT && tally->error == RESP_REPLY_COMPOSED)
		tally->error = (uint16_t)code;
	if (changes_key(request)) {
		tally->changed += response->status == OP_STATUS_OK;
		tally->in_doubt += code == RESP_REPLY_OWNER_TIMEOUT;
	}
}

void
resp_reply_tally(struct resp_compose *c, const struct resp_tally *tally)
{
	const char *cause = strchr(resp_reply_text(tally->error), ' ') + 1;

	if (tally->changed > 0 || tally->in_doubt > 0)
		resp_note_error(c, tally->error);
	if (tally->changed > 0) /* the part after a semicolon describes a single request */
		resp_format(&c->out, "-ERR partly executed (keys changed: %u, in doubt: %u): %.*s\r\n", tally->changed,
		    tally->in_doubt, (int)strcspn(cause, ";"), cause);
	else if (tally->in_doubt > 0)
		resp_format(&c->out, "%s\r\n", resp_reply_text(RESP_REPLY_OWNER_TIMEOUT));
	else
		resp_reply(c, tally->error);
}

bool
resp_any_failed(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_tally whole = { 0 }, *tally = run->part ? &c->state->memory->tally : &whole;

	for (uint32_t i = 0; i < run->count; i++)
		add_response(tally, &run->requests[i], &run->responses[i]);
	if (tally->error != RESP_REPLY_COMPOSED && run->last)
		resp_reply_tally(c, tally);
	return tally->error != RESP_REPLY_COMPOSED;
}
