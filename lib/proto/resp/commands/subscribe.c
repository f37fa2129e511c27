/*
 * subscribe.c - SUBSCRIBE, UNSUBSCRIBE and their kin for patterns and sharded channels.
 *
 * The composer changes the subscriptions, so a confirmation precedes the channel's messages. Each command ends its
 * pass, because the parser must know whether the connection is subscribed.
 */
#include "proto/resp/commands/pubsub.h"

static enum channel_kind
kind_of(enum resp_verb verb)
{
	if (verb == RESP_PSUBSCRIBE || verb == RESP_PUNSUBSCRIBE)
		return CHANNEL_PATTERN;
	return verb == RESP_SSUBSCRIBE || verb == RESP_SUNSUBSCRIBE ? CHANNEL_SHARDED : CHANNEL_PLAIN;
}

void
resp_parse_subscribe(struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;
	struct resp_walk walk = resp_walk_from(&p->args, 1);
	enum resp_reply_code code = RESP_REPLY_COMPOSED;
	struct view name;

	while (resp_walk_next(&walk, &name))
		code = name.len > CHANNEL_LEN_MAX ? RESP_REPLY_CHANNEL_TOO_LONG : code;
	if (p->command->verb == RESP_SSUBSCRIBE && p->replayed)
		code = RESP_REPLY_SSUBSCRIBE_IN_MULTI;
	/* Clients ignore errors when they subscribe again after a reconnection, so the connection ends too. */
	if (stream_is_detached(facts->condition, facts->ring) && p->command->compose == resp_compose_subscribe) {
		code = resp_condition_error(facts);
		p->pass->close = !p->replayed;
	}
	resp_refuse(p, facts->pubsub ? code : RESP_REPLY_NO_PUBSUB);
	p->stop = p->pass->settle = true;
}

static uint32_t
connection_of(const struct stream_facts *facts)
{
	return (uint32_t)(facts->client->subscriber - facts->pubsub->subscribers);
}

/* `name` may be NULL. `leaving` is 1 if the subscription is about to end. */
static void
confirm(struct resp_compose *c, const struct view *name, uint32_t leaving)
{
	const uint32_t *counts = c->reply->facts->client->subscriber->counts;
	const bool is_sharded = kind_of(c->run->command->verb) == CHANNEL_SHARDED;

	c->out.muted = false; /* as in Redis, CLIENT REPLY does not hold back what is pushed */
	resp_push(&c->out, c->resp3, 3, c->run->command->name);
	if (name)
		resp_bulk(&c->out, *name);
	else
		resp_null(c);
	resp_integer(&c->out,
	    (is_sharded ? counts[CHANNEL_SHARDED] : counts[CHANNEL_PLAIN] + counts[CHANNEL_PATTERN]) - leaving);
}

static void
note_mode(struct resp_compose *c)
{
	const bool listens = subscriber_listens(c->reply->facts->client->subscriber);

	resp_note_listening(c->state, listens);
	c->reply->tracks |= listens;
}

void
resp_compose_subscribe(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_facts *facts = c->reply->facts;
	struct resp_args args;
	struct view text;

	resp_args_of(c, run, &args);
	for (struct resp_walk walk = resp_walk_from(&args, 1); resp_walk_next(&walk, &text);) {
		const struct channel_name name = pubsub_name(facts->pubsub, kind_of(run->command->verb), text);

		if (!pubsub_subscribe(facts->pubsub, c->reply->blocks, connection_of(facts), &name)) {
			resp_reply(c, RESP_REPLY_SUBSCRIPTIONS_FULL);
			break;
		}
		confirm(c, &text, 0);
	}
	note_mode(c);
}

static void
end_subscription(struct resp_compose *c, struct subscription *subscription)
{
	const struct channel_name name = channel_name_of(subscription->channel);

	confirm(c, &name.text, 1);
	pubsub_unsubscribe(c->reply->facts->pubsub, c->reply->blocks, subscription);
}

void
resp_compose_unsubscribe(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_facts *facts = c->reply->facts;
	const enum channel_kind kind = kind_of(run->command->verb);
	struct subscription *const *oldest = &facts->client->subscriber->oldest[kind];
	struct resp_args args;
	struct view text;

	resp_args_of(c, run, &args);
	if (args.count == 1 && !*oldest)
		confirm(c, NULL, 0);
	while (args.count == 1 && *oldest)
		end_subscription(c, *oldest);
	for (struct resp_walk walk = resp_walk_from(&args, 1); resp_walk_next(&walk, &text);) {
		const struct channel_name name = pubsub_name(facts->pubsub, kind, text);
		struct subscription *subscription = pubsub_find(facts->pubsub, connection_of(facts), &name);

		if (subscription)
			end_subscription(c, subscription);
		else
			confirm(c, &text, 0);
	}
	note_mode(c);
}

void
resp_stop_listening(struct resp_compose *c)
{
	const struct stream_facts *facts = c->reply->facts;

	if (c->state->shown & RESP_SHOWN_LISTENS)
		pubsub_unsubscribe_all(facts->pubsub, c->reply->blocks, connection_of(facts));
}

/* --- messages --------------------------------------------------------------------------------- */

static void
write_bulk_head(struct writer *out, uint32_t len)
{
	char text[16];
	uint32_t at = sizeof text;

	text[--at] = '\n';
	text[--at] = '\r';
	do
		text[--at] = (char)('0' + len % 10);
	while ((len /= 10) > 0);
	text[--at] = '$';
	writer_bytes(out, text + at, sizeof text - at);
}

static void
write_bulk(struct writer *out, struct view bytes)
{
	write_bulk_head(out, bytes.len);
	writer_bytes(out, bytes.data, bytes.len);
	writer_text(out, "\r\n");
}

void
resp_message_write(struct writer *out, const struct channel *to, const struct message *message, bool with_payload)
{
	if (to->kind == CHANNEL_PATTERN) {
		writer_text(out, "*4\r\n$8\r\npmessage\r\n");
		write_bulk(out, channel_name_of(to).text);
	} else {
		writer_text(out, to->kind == CHANNEL_SHARDED ? "*3\r\n$8\r\nsmessage\r\n" : "*3\r\n$7\r\nmessage\r\n");
	}
	write_bulk(out, message->channel);
	if (with_payload)
		write_bulk(out, message->payload);
	else
		write_bulk_head(out, message->payload.len);
}
