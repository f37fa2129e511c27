#include "proto/resp/commands/share.h"

#include "proto/peer/feature.h"
#include "proto/resp/delegate/eval.h"
#include "proto/resp/commands/members.h"
#include "proto/resp/script_cache.h"
#include "pubsub/pubsub.h"

/* The `length` of a pass's first request, which is empty. */
enum share_pass { SHARE_NOT, SHARE_GOES_ON, SHARE_ENDS };

void
resp_share(struct resp_parse *p, enum shared what, struct view value, uint64_t version)
{
	struct request *first;

	if (resp_is_over(p) || !resp_room(p, FRAME_OPS_MAX))
		return;
	first = resp_request(p, OP_NONE);
	first->length = resp_ask_members(p, OP_SHARE) ? SHARE_ENDS : SHARE_GOES_ON;
	for (struct request *request = first + 1; request < p->pass->requests + p->pass->count; request++) {
		request->client_flags = what;
		request->value = value;
		request->version = version;
	}
	p->stop = true;
}

bool
resp_is_shared(struct resp_compose *c, const struct resp_run *run)
{
	if (run->requests->length == SHARE_NOT)
		return true;
	c->state->memory->finished = run->requests->length == SHARE_ENDS;
	if (!c->state->memory->finished)
		resp_postpone_reply(c);
	return c->state->memory->finished;
}

void
resp_compose_shared(struct resp_compose *c, const struct resp_run *run)
{
	if (resp_is_shared(c, run))
		resp_reply(c, RESP_REPLY_OK);
}

bool
resp_take_shared(const struct stream_facts *facts, const struct request *request)
{
	if (request->client_flags == SHARED_SCRIPT)
		resp_remember_script(facts, request->value);
	else if (request->client_flags == SHARED_SCRIPT_FLUSH)
		script_cache_clear(facts->scripts);
	else if (request->client_flags == SHARED_KEYSPACE_EVENTS && facts->pubsub)
		broker_merge_events(facts->pubsub->broker, request->version);
	else
		return false;
	return true;
}
