/* publish.c - PUBLISH and SPUBLISH, alone and in transactions and scripts (pubsub.h). */
#include "proto/resp/delegate/accessed.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/part.h"
#include "proto/resp/delegate/collected.h"
#include "proto/resp/delegate/parts.h"
#include "proto/resp/insight/script_calls.h"
#include "proto/resp/refusal.h"

static enum resp_reply_code
find_refusal(const struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;

	if (!facts->pubsub)
		return RESP_REPLY_NO_PUBSUB;
	if (p->args.at[1].len > CHANNEL_LEN_MAX)
		return RESP_REPLY_CHANNEL_TOO_LONG;
	if (p->args.at[2].len > VALUE_LEN_MAX && !resp_takes_large_messages(facts))
		return RESP_REPLY_MESSAGE_LEVEL;
	return stream_is_detached(facts->condition, facts->ring) ? resp_condition_error(facts) : RESP_REPLY_COMPOSED;
}

void
resp_parse_publish(struct resp_parse *p)
{
	struct request *request = resp_request(p, OP_NONE);

	request->local = (uint16_t)find_refusal(p);
	request->key = p->args.at[1];
	request->value = p->args.at[2];
	p->pass->settle = true;
	/* It may get its own message, which must come before its next command ends the subscription. */
	p->stop |= (p->state->mode & RESP_MODE_SUBSCRIBED) && !p->replayed;
}

void
resp_compose_publish(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	if (c->receivers < 0)
		resp_reply(c, RESP_REPLY_NO_BLOCK);
	else
		resp_integer(&c->out, c->receivers);
}

/* A payload of more than VALUE_LEN_MAX was admitted before an older node joined. That node closes its subscribers. */
bool
resp_publish_message(const struct stream_facts *facts, const struct message *message, struct long_text *text,
    bool can_wait, struct audience *audience)
{
	const uint32_t backlog_max = can_wait ? MESSAGE_BACKLOG_PAUSE : MESSAGE_BACKLOG_MAX, len = message->payload.len;

	if (len > facts->pubsub->broker->inline_max && (len > VALUE_LEN_MAX || resp_takes_large_messages(facts)))
		return pubsub_publish_large(facts->pubsub, message, text, backlog_max, audience);
	return pubsub_publish(facts->pubsub, message, backlog_max, audience);
}

/* The long text that has the commands of a pass, or NULL. */
static struct long_text *
text_of(const struct resp_state *state, struct view commands)
{
	const struct resp_memory *memory = state->memory;

	if (!memory)
		return NULL;
	return commands.data == memory->expanded.bytes ? memory->expanded.text : memory->text.text;
}

/* Returns false if the ring is full. */
static bool
publish_own(struct resp_compose *c, const struct resp_run *run, bool can_wait)
{
	const struct stream_facts *facts = c->reply->facts;
	const struct message message = { run->command->verb == RESP_SPUBLISH ? MESSAGE_SHARDED : MESSAGE_PLAIN,
		run->requests->key, run->requests->value };
	struct trailer *trailer = resp_pending_trailer(c->state);
	struct audience audience;

	c->receivers = -1;
	if (trailer) {
		const struct channel_name name = pubsub_name_of(facts->pubsub, &message);

		audience = broker_audience(facts->pubsub->broker, &name);
		trailer_add(trailer, &message);
	} else if (!resp_publish_message(facts, &message, text_of(c->state, message.payload), can_wait, &audience)) {
		return false;
	}
	c->receivers = audience.receivers;
	c->reply->work += audience.work + message.payload.len;
	return true;
}

/* --- delegated requests ----------------------------------------------------------------------- */

/* The records in front of a reply. */
static struct view
messages_of(const struct response *response)
{
	struct view reply = response->value, records;
	struct reader in;

	if (response->status != OP_STATUS_OK || reply.len == 0 || reply.data[0] > ACCESSED_MARK)
		return view_of(NULL, 0);
	accessed_take(&reply);
	if (reply.len == 0 || reply.data[0] != 0)
		return view_of(NULL, 0);
	in = reader_of(reply.data + 1, reply.len - 1);
	records = reader_view(&in, reader_le32(&in));
	return !in.failed && records.len <= MESSAGE_RECORD_MAX ? records : view_of(NULL, 0);
}

uint32_t
resp_trailer_len(const struct response *response)
{
	const struct view records = messages_of(response);
	struct reader in = reader_of(records.data, records.len);
	struct message message;

	return message_read_any(&in, &message) == PAYLOAD_TRAILER ? load_le32(message.payload.data) : 0;
}

static struct view
behind_messages(const struct response *response)
{
	const struct view records = messages_of(response);
	struct view reply = response->value;

	if (reply.len > 0 && reply.data[0] == ACCESSED_MARK)
		accessed_take(&reply);
	return records.len > 0 ? view_after(reply, RESP_MESSAGES_HEAD_LEN + records.len) : reply;
}

struct view
resp_calls_of(const struct response *response)
{
	struct view reply = behind_messages(response);

	return script_calls_take(&reply);
}

struct view
resp_take_delegated(struct resp_compose *c, const struct response *response)
{
	struct view reply = behind_messages(response);

	resp_note_owners_limit(c, response);
	script_calls_take(&reply);
	return reply;
}

void
resp_put_delegated(struct resp_compose *c, const struct response *response)
{
	struct response reply = *response;

	reply.value = resp_take_delegated(c, response);
	if (reply.value.len > 0 && reply.value.data[0] <= ACCESSED_MARK)
		resp_reply(c, RESP_REPLY_FAILED);
	else
		resp_put_value(&c->out, &reply);
}

/* Returns false if a record is malformed. Otherwise a trailer, if there is one, has got them all. */
static bool
check_or_keep(struct view records, struct view commands, struct trailer *trailer)
{
	struct reader in = reader_of(records.data, records.len);
	struct message message;
	enum message_form form;

	while ((form = message_read_any(&in, &message)) == PAYLOAD_INLINE || form == PAYLOAD_QUOTED) {
		if (form == PAYLOAD_QUOTED)
			message.payload = message_quote(&message, commands);
		if (!message.payload.data || (form == PAYLOAD_INLINE && message.payload.len > VALUE_LEN_MAX))
			return false;
		if (trailer)
			trailer_add(trailer, &message);
	}
	return form == PAYLOAD_NONE && !in.failed;
}

/* The writes are committed, so messages that cannot wait for room are lost. Returns false if they must wait. */
static bool
publish_returned(const struct stream_reply *reply, const struct request *request, const struct response *response,
    bool can_wait)
{
	const struct view records = messages_of(response);
	struct pubsub *pubsub = reply->facts->pubsub;
	const struct resp_state *state = resp_state(reply->state);
	struct view commands;

	/* A retry that has got a stored reply lacks the parts. */
	if (records.len == 0 || !pubsub || (resp_trailer_len(response) > 0 && response_has_parts(response)))
		return true;
	commands = delegation_of(request).commands;
	if (check_or_keep(records, commands, resp_pending_trailer(state))) {
		if (resp_pending_trailer(state) || pubsub_publish_all(pubsub, records, commands,
		    text_of(state, commands),
		    can_wait ? MESSAGE_BACKLOG_PAUSE : MESSAGE_BACKLOG_MAX))
			return true;
		if (can_wait)
			return false;
	}
	pubsub_lose(pubsub, LOSS_ANY);
	return true;
}

bool
resp_publish(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_reply *reply = c->reply;
	const bool can_wait = reply->work_max != 0;

	if (op_is_delegated(run->requests->op))
		return publish_returned(reply, run->requests, run->responses, can_wait);
	if (run->requests->local != RESP_REPLY_COMPOSED) /* the command was refused or queued */
		return true;
	if (can_wait && reply->work > reply->work_max)
		return false;
	return publish_own(c, run, can_wait) || !can_wait;
}

void
resp_abandon(const struct stream_reply *reply)
{
	for (uint32_t i = resp_state(reply->state)->composed; i < reply->count; i++) {
		if (!op_is_delegated(reply->requests[i].op))
			continue;
		publish_returned(reply, &reply->requests[i], &reply->responses[i], false);
		if (reply->facts->pubsub && resp_trailer_len(&reply->responses[i]) > 0)
			pubsub_lose(reply->facts->pubsub, LOSS_ANY);
	}
}
