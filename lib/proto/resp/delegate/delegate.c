#include "proto/resp/delegate/delegate.h"

#include "base/check.h"
#include "proto/resp/delegate/serve_first.h"
#include "proto/resp/delegate/step_text.h"
#include "proto/resp/keys.h"
#include "proto/resp/commands/pubsub.h"
#include "proto/rights.h"
#include "ring/slot.h"

bool
resp_may_delegate(const struct resp_command *command)
{
	enum resp_verb verb = command->verb;

	if (command->flags & (RESP_FLAG_PUBLISH | RESP_FLAG_SHARDED))
		return command->flags & RESP_FLAG_PUBLISH;
	if (command->first > 0 || resp_has_movable_keys(command))
		return verb != RESP_WATCH;
	return verb == RESP_PING || verb == RESP_ECHO || verb == RESP_TIME || verb == RESP_UNWATCH ||
	    verb == RESP_SELECT;
}

void
resp_survey_key(struct resp_survey *survey, const struct stream_facts *facts, struct view key)
{
	if (!facts->one_writer) {
		uint16_t slot = slot_of_key(key);

		survey->crosses_slots |= survey->keys > 0 && slot != survey->slot;
		survey->slot = slot;
	}
	survey->keys++;
}

static void
survey_keys(struct resp_survey *survey, const struct resp_parse *p)
{
	struct resp_keys keys = resp_keys_of(p->command, &p->args);
	struct view key;

	while (!survey->crosses_slots && resp_keys_next(&keys, &key))
		resp_survey_key(survey, p->pass->facts, key);
}

void
resp_survey_command(struct resp_survey *survey, const struct resp_parse *p)
{
	survey->commands++;
	survey->has_scripts |= (p->command->flags & RESP_FLAG_SCRIPT) != 0;
	survey->writes |= resp_command_writes(p->command);
	survey->selects |= p->command->verb == RESP_SELECT;
	if (!resp_has_one_key(p->command))
		survey_keys(survey, p);
	else if (!survey->crosses_slots && resp_is_key(p->args.at[1]))
		resp_survey_key(survey, p->pass->facts, p->args.at[1]);
}

bool
resp_is_in_scope(const struct resp_parse *p)
{
	struct resp_survey survey = { 0 };

	if (!p->pass->facts->one_writer)
		survey_keys(&survey, p);
	return !survey.crosses_slots;
}

bool
resp_delegation_has_room(struct resp_parse *p)
{
	for (uint32_t i = 0; i < p->pass->count; i++)
		p->retry |= p->pass->requests[i].op != OP_NONE;
	return !p->retry;
}

bool
resp_watched_next(struct reader *in, struct view *key, uint64_t *version)
{
	if (in->failed || reader_left(in) == 0)
		return false;
	*version = reader_le64(in);
	*key = reader_view(in, reader_le32(in));
	in->failed |= key->len == 0 || key->len > STORED_KEY_LEN_MAX;
	return !in->failed;
}

/* Commands without keys can run anywhere, so this looks for a key of a slot that this node leads. */
static struct view
make_up_key(const struct stream_facts *facts)
{
	static const char letters[] = "0123456789abcdefghijklmnopqrstuvwxyz";
	const uint32_t count = sizeof letters - 1;

	for (uint32_t len = 1; facts->ring && !facts->one_writer && len <= count; len++)
		for (uint32_t at = 0; at + len <= count; at++)
			if (ring_executor(&facts->ring->table, slot_of_key(view_of(letters + at, len))) == facts->self)
				return view_of(letters + at, len);
	return view_of(letters, 1);
}

/* A spliced transaction fetches its parts in a way of its own. */
static enum message_wish
wish_for_messages(const struct stream_facts *facts, const struct resp_survey *survey,
    const struct delegation *delegation)
{
	if (!facts->pubsub || !resp_takes_large_messages(facts))
		return facts->pubsub ? MESSAGES_INLINE : MESSAGES_NONE;
	return delegation->takes_parts && !survey->splices && facts->texts ? MESSAGES_TRAILED : MESSAGES_QUOTED;
}

struct request *
resp_delegate(struct resp_parse *p, const struct resp_survey *survey, struct view key, struct delegation delegation)
{
	/* With several writers, a script without keys may touch none. */
	bool writes = survey->writes && (survey->keys > 0 || survey->flushes || p->pass->facts->one_writer);
	struct request *request = resp_request(p, writes ? OP_COMMAND : OP_QUERY);

	request->local = RESP_REPLY_DELEGATED;
	request->key = survey->keys > 0 ? key_name(key) : make_up_key(p->pass->facts);
	delegation.key_count = survey->keys;
	delegation.command_count = p->command->verb == RESP_EXEC ? survey->commands : 0;
	delegation.rules = p->pass->facts->databases;
	delegation.resp3 = p->state->shown & RESP_SHOWN_3;
	delegation.messages = wish_for_messages(p->pass->facts, survey, &delegation);
	delegation.takes_accesses = survey->has_scripts && (p->state->shown & RESP_SHOWN_TRACKS);
	delegation.takes_calls = survey->has_scripts && meter_has_monitors(&p->pass->facts->meter);
	if (delegation.takes_accesses && p->pass->facts->ring)
		delegation.author = stream_client_token(p->pass->facts, p->pass->facts->client->id);
	if (survey->has_scripts || survey->lists)
		delegation.user = stream_script_user(p->pass->facts);
	delegation.feeds_waiters = writes && resp_feeds_waiters(p, delegation.commands);
	p->stop |= delegation.feeds_waiters;
	delegation_store(request, &delegation);
	return request;
}

void
resp_delegate_text(struct resp_parse *p, const struct resp_survey *survey, struct view watched)
{
	const struct resp_memory *memory = p->state->memory;
	const struct resp_piece *text = resp_needs_step_text(survey) ? &memory->expanded : &memory->text;
	struct view commands = view_of(text->bytes, text->len), key = view_of(NULL, 0);
	struct reader in = reader_of(text->bytes + text->len, watched.len);
	struct resp_text_keys keys;
	uint64_t version;

	CHECK(text->len + watched.len <= text->size);
	if (watched.len > 0)
		memcpy(text->bytes + text->len, watched.data, watched.len);
	resp_text_keys_begin(&keys, commands);
	CHECK(survey->keys == 0 || resp_watched_next(&in, &key, &version) || resp_text_keys_next(&keys, &key));
	resp_delegate(p, survey, key, (struct delegation){ commands, view_of(text->bytes + text->len, watched.len),
	    .takes_parts = p->command->verb == RESP_EXEC });
	p->stop = true;
}

bool
resp_delegate_command(struct resp_parse *p)
{
	struct resp_survey survey = { 0 };

	if (p->replayed) /* it has fallen back, or is part of a transaction that is no step */
		return false;
	resp_survey_command(&survey, p);
	if (survey.crosses_slots || p->args.text.len > LONG_TEXT_MAX)
		return false;
	if (resp_delegation_has_room(p) && resp_move_to_text(p))
		resp_delegate_text(p, &survey, view_of(NULL, 0));
	return true;
}

bool
resp_falls_back(const struct resp_run *run)
{
	return run->command->verb != RESP_EXEC && run->responses->status == OP_STATUS_OVER_LIMIT;
}
