/* publish.c - PUBLISH and SPUBLISH, alone and in transactions and scripts (pubsub.h). */
#include "proto/resp/delegate/accessed.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/resp/insight/script_calls.h"
#include "proto/resp/refusal.h"

static enum resp_reply_code
find_refusal(const struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;

	if (!facts->pubsub || ((p->state->mode & RESP_MODE_NESTED) && !facts->collected))
		return RESP_REPLY_NO_PUBSUB;
	if (p->args.at[1].len > CHANNEL_LEN_MAX)
		return RESP_REPLY_CHANNEL_TOO_LONG;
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

/* Returns false if the ring is full. */
static bool
publish_own(struct resp_compose *c, const struct resp_run *run, uint32_t backlog_max)
{
	const struct stream_facts *facts = c->reply->facts;
	const struct message message = { run->command->verb == RESP_SPUBLISH ? MESSAGE_SHARDED : MESSAGE_PLAIN,
		run->requests->key, run->requests->value };
	struct audience audience;

	c->receivers = -1;
	if (facts->collected) {
		const struct channel_name name = pubsub_name_of(facts->pubsub, &message);

		audience = broker_audience(facts->pubsub->broker, &name);
		message_write(facts->collected, &message);
		c->out.failed |= facts->collected->failed;
	} else if (!pubsub_publish(facts->pubsub, &message, backlog_max, &audience)) {
		return false;
	}
	c->receivers = audience.receivers;
	c->reply->work += audience.work + message.payload.len;
	return true;
}

/* --- delegated requests ----------------------------------------------------------------------- */

void
resp_prepend_messages(struct writer *out, uint8_t *reply, struct view records)
{
	const size_t reply_len = (size_t)(out->at - reply);

	if (records.len == 0 || !writer_take(out, RESP_MESSAGES_HEAD_LEN + records.len))
		return;
	memmove(out->at - reply_len, reply, reply_len);
	reply[0] = 0;
	store_le32(reply + 1, records.len);
	memcpy(reply + RESP_MESSAGES_HEAD_LEN, records.data, records.len);
}

/* The records in front of a reply; none if they are malformed. */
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
	return !in.failed && message_records_are_valid(records) ? records : view_of(NULL, 0);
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

/* The writes are committed, so messages that cannot wait for room are lost. Returns false if they must wait. */
static bool
publish_returned(const struct stream_facts *facts, const struct response *response, uint32_t backlog_max)
{
	const struct view records = messages_of(response);

	if (records.len == 0 || !facts->pubsub || pubsub_publish_all(facts->pubsub, records, backlog_max))
		return true;
	if (backlog_max < MESSAGE_BACKLOG_MAX)
		return false;
	pubsub_lose(facts->pubsub, LOSS_ANY);
	return true;
}

bool
resp_publish(struct resp_compose *c, const struct resp_run *run)
{
	const struct stream_reply *reply = c->reply;
	const bool can_wait = reply->work_max != 0;
	const uint32_t backlog_max = can_wait ? MESSAGE_BACKLOG_PAUSE : MESSAGE_BACKLOG_MAX;

	if (op_is_delegated(run->requests->op))
		return publish_returned(reply->facts, run->responses, backlog_max);
	/* The command was refused or queued, or belongs to a transaction that was not executed. */
	if (run->requests->local != RESP_REPLY_COMPOSED ||
	    ((c->state->shown & RESP_SHOWN_VOID) && (run->requests->text_at & RESP_IN_TEXT)))
		return true;
	if (can_wait && reply->work > reply->work_max)
		return false;
	return publish_own(c, run, backlog_max) || !can_wait;
}

void
resp_abandon(const struct stream_reply *reply)
{
	for (uint32_t i = resp_state(reply->state)->composed; i < reply->count; i++)
		if (op_is_delegated(reply->requests[i].op))
			publish_returned(reply->facts, &reply->responses[i], MESSAGE_BACKLOG_MAX);
}
