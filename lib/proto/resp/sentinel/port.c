#include "proto/resp/sentinel/port.h"

#include "proto/resp/commands/pubsub.h"
#include "proto/resp/commands/sentinel.h"
#include "proto/resp/sentinel/events.h"

static bool
is_about_connection(enum resp_verb verb)
{
	switch (verb) {
	case RESP_ACL_WHOAMI: case RESP_AUTH: case RESP_HELLO: case RESP_PING: case RESP_QUIT:
	case RESP_CLIENT_CAPA: case RESP_CLIENT_GETNAME: case RESP_CLIENT_GETREDIR: case RESP_CLIENT_ID:
	case RESP_CLIENT_INFO: case RESP_CLIENT_NO_EVICT: case RESP_CLIENT_REPLY: case RESP_CLIENT_SETINFO:
	case RESP_CLIENT_SETNAME: case RESP_CLIENT_TRACKINGINFO:
		return true;
	default:
		return false;
	}
}

/* Some clients send these on every connection. The port has no keys, so there is nothing to track. */
static bool
is_about_caching(enum resp_verb verb)
{
	return verb == RESP_CLIENT_TRACKING || verb == RESP_CLIENT_CACHING;
}

static bool
is_subscription(enum resp_verb verb)
{
	return verb == RESP_SUBSCRIBE || verb == RESP_PSUBSCRIBE || verb == RESP_UNSUBSCRIBE ||
	    verb == RESP_PUNSUBSCRIBE;
}

enum resp_reply_code
sentinel_objection(struct resp_parse *p)
{
	const enum resp_verb verb = p->command ? p->command->verb : RESP_NONE;
	const bool is_question = verb == RESP_ROLE || verb == RESP_INFO || resp_is(p->args.at[0], "sentinel");

	if (!is_question && !is_subscription(verb) && !is_about_connection(verb) && !is_about_caching(verb)) {
		p->command = NULL; /* so that no refusal of EXEC or of a write has an effect */
		return RESP_REPLY_SENTINEL_ONLY;
	}
	if (p->command && !resp_command_arity(p->command, p->args.count))
		return RESP_REPLY_ARITY;
	if (!(p->state->mode & RESP_MODE_ADMITTED) && !(p->command && (p->command->flags & RESP_FLAG_NO_AUTH)))
		return RESP_REPLY_NO_AUTH;
	if (is_subscription(verb)) {
		p->stop = p->pass->settle = true; /* the next command's parser must know the subscriptions */
		return RESP_REPLY_SENTINEL;
	}
	if (resp_hears_only_messages(p->state) && verb != RESP_PING && verb != RESP_QUIT)
		return RESP_REPLY_SENTINEL_SILENT;
	if (is_about_caching(verb))
		return RESP_REPLY_OK;
	return is_question ? RESP_REPLY_SENTINEL : RESP_REPLY_COMPOSED;
}

void
sentinel_compose(struct resp_compose *c, const struct resp_args *args)
{
	const enum resp_verb verb = c->run->requests->verb;

	if (is_subscription(verb))
		sentinel_change_subscriptions(c, args);
	else if (verb == RESP_ROLE)
		sentinel_put_role(c);
	else if (verb == RESP_INFO)
		sentinel_put_info(c);
	else
		sentinel_answer(c, args);
}
