/* connection.c - within a step, the commands that need no keys: PING, ECHO, TIME, SELECT, UNWATCH and PUBLISH. */
#include "proto/resp/database.h"
#include "pubsub/pubsub.h"
#include "serve/decimal.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/run/reply.h"

/* PING [message], ECHO message */
void
handle_ping(struct call *call)
{
	if (call->count > 2)
		call_refuse(call, RESP_REPLY_ARITY);
	else if (call->count == 2)
		reply_bulk(call, call->args[1]);
	else
		reply_status(call, "PONG");
}

void
handle_time(struct call *call)
{
	const uint64_t ms = now_date_of(call->attempt->now, call->attempt->now->wall_ms);
	char text[DECIMAL_LEN_MAX];

	reply_array(call, 2);
	reply_bulk(call, view_of(text, decimal_compose(ms / 1000, text)));
	reply_bulk(call, view_of(text, decimal_compose(ms % 1000 * 1000, text)));
}

void
handle_select(struct call *call)
{
	const enum resp_reply_code code = resp_select(call->rules, call->args[1], &call->attempt->client.database);

	if (code == RESP_REPLY_OK)
		reply_ok(call);
	else
		call_refuse(call, code);
}

/* EXEC has ended all watches already. */
void
handle_unwatch(struct call *call)
{
	reply_ok(call);
}

/* PUBLISH, SPUBLISH channel message. The connection publishes what the step has collected, after its commit. */
void
handle_publish(struct call *call)
{
	struct attempt *attempt = call->attempt;
	const struct pubsub *pubsub = attempt->serve->facts.facts.pubsub;
	const struct message message = { call->verb == RESP_SPUBLISH ? MESSAGE_SHARDED : MESSAGE_PLAIN, call->args[1],
		call->args[2] };
	struct channel_name name;
	struct audience audience;

	if (!pubsub || attempt->delegation.messages == MESSAGES_NONE) {
		call_refuse(call, RESP_REPLY_NO_PUBSUB);
	} else if (call->args[1].len > CHANNEL_LEN_MAX) {
		call_refuse(call, RESP_REPLY_CHANNEL_TOO_LONG);
	} else if (message.payload.len > VALUE_LEN_MAX && attempt->delegation.messages < MESSAGES_QUOTED) {
		call_refuse(call, RESP_REPLY_MESSAGE_LEVEL);
	} else {
		name = pubsub_name_of(pubsub, &message);
		audience = broker_audience(pubsub->broker, &name);
		if (workspace_charge(&call->space, WORK_PER_REQUEST + audience.work + message.payload.len))
			call->out.failed |= !collected_add(&attempt->collected, &message);
		reply_integer(call, audience.receivers);
	}
}
