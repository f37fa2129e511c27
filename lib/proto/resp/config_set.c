/*
 * config_set.c - CONFIG SET, REWRITE and RESETSTAT.
 *
 * Clients can change only notify-keyspace-events, for the whole cluster. Their letters are added to those of the node's
 * own setting, on which other programs may rely.
 */
#include "proto/resp/pubsub.h"
#include "proto/resp/share.h"
#include "pubsub/keyspace.h"

uint32_t
resp_keyspace_events(const struct stream_facts *facts)
{
	return facts->keyspace_events | (facts->pubsub ? broker_client_events(facts->pubsub->broker) : 0);
}

/* Returns COMPOSED if the flags are to be set, and else the reply. */
static enum resp_reply_code
judge_letters(const struct stream_facts *facts, struct view letters, uint32_t *flags)
{
	if (!keyspace_flags_parse(letters, flags))
		return RESP_REPLY_KEYSPACE_LETTERS;
	if (*flags == 0 && facts->keyspace_events != 0)
		return RESP_REPLY_KEYSPACE_CONFIGURED;
	if (facts->pubsub && (!facts->clustered || (resp_can_share(facts) && facts->condition == NODE_SERVING)))
		return RESP_REPLY_COMPOSED;
	if (!(*flags & ~facts->keyspace_events) && resp_keyspace_events(facts) == facts->keyspace_events)
		return RESP_REPLY_OK;
	if (facts->condition != NODE_SERVING)
		return resp_condition_error(facts);
	return facts->pubsub ? RESP_REPLY_KEYSPACE_LATER : RESP_REPLY_NO_PUBSUB;
}

static void
set_keyspace_events(struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;
	uint32_t flags;
	const enum resp_reply_code code = judge_letters(facts, p->args.at[3], &flags);

	if (code != RESP_REPLY_COMPOSED) {
		resp_refuse(p, code);
		return;
	}
	/* Workers adopt the flags when a round begins. And EXEC parses its first pass before its guards have held. */
	p->retry = p->pass->count > 0;
	if (p->retry)
		return;
	broker_set_events(facts->pubsub->broker, flags, now_date_of(p->pass->now, p->pass->now->wall_ms));
	if (facts->clustered)
		resp_go_on(p);
	else
		resp_parse_alone(p);
}

void
resp_parse_config_set(struct resp_parse *p)
{
	if (resp_goes_on(p))
		resp_share(p, SHARED_KEYSPACE_EVENTS, view_of(NULL, 0), p->pass->facts->pubsub->broker->client_events);
	else if (p->args.count == 4 && resp_is(p->args.at[2], "notify-keyspace-events"))
		set_keyspace_events(p);
	else
		resp_refuse(p, RESP_REPLY_CONFIG_REFUSED);
}

void
resp_parse_config_refused(struct resp_parse *p)
{
	resp_refuse(p,
	    p->command->verb == RESP_CONFIG_RESETSTAT ? RESP_REPLY_RESET_REFUSED : RESP_REPLY_CONFIG_REFUSED);
}
