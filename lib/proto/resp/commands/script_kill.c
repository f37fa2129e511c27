/*
 * script_kill.c - SCRIPT KILL.
 *
 * It ends the scripts of this node, as in Redis Cluster. On a port that forwards it ends those of all nodes, because a
 * script runs at the owner of its keys, and such a client does not know that node.
 */
#include "proto/resp/commands/members.h"

/* The `length` of a pass's first request, which is for this node. */
enum kill_pass { KILL_HERE, KILL_GOES_ON, KILL_ENDS };

void
resp_parse_script_kill(struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;
	struct request *own;

	if (!resp_goes_on(p)) {
		if (facts->ring && !facts->redirect)
			resp_go_on(p);
		else
			resp_request(p, OP_KILL);
	} else if (!resp_is_over(p) && resp_room(p, FRAME_OPS_MAX)) {
		own = resp_request(p, OP_KILL);
		own->length = resp_ask_members(p, OP_KILL) ? KILL_ENDS : KILL_GOES_ON;
		p->stop = true;
	}
}

void
resp_compose_script_kill(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_memory *memory = c->state->memory;
	const uint64_t here = run->responses->status == OP_STATUS_OK ? run->responses->number : 0;

	if (run->requests->length == KILL_HERE) {
		resp_reply(c, here > 0 ? RESP_REPLY_OK : RESP_REPLY_NOT_BUSY);
		return;
	}
	resp_add_members(memory, run);
	memory->sum += here;
	memory->finished = run->requests->length == KILL_ENDS;
	if (memory->finished)
		resp_reply(c, memory->sum > 0 ? RESP_REPLY_OK : memory->failed ? RESP_REPLY_PARTIAL :
		    RESP_REPLY_NOT_BUSY);
}
