/* Mails that the core has for workers and for the control plane, grouped by mailbox. */
#include "node/state.h"

_Static_assert(MAIL_HOMES <= 32, "each mailbox has a bit in outgoing_homes");

void
outgoing_add(struct node_logic *logic, struct mail *mail)
{
	logic->outgoing_homes |= 1u << mail->to;
	mail_line_add(&logic->outgoing[mail->to], mail);
}

bool
outgoing_next(struct node_logic *logic, struct node_action *action)
{
	struct mail_line *line;

	if (logic->outgoing_homes == 0)
		return false;
	action->kind = NODE_SEND_MAIL;
	action->mails = logic->mails;
	action->to = (uint32_t)__builtin_ctz(logic->outgoing_homes);
	line = &logic->outgoing[action->to];
	while (action->count < NODE_MAILS_BURST && line->first)
		logic->mails[action->count++] = mail_line_take(line);
	if (!line->first)
		logic->outgoing_homes &= ~(1u << action->to);
	return true;
}
