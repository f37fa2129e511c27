#include "proto/resp/access/permit.h"

#include <stdio.h>

#include "base/check.h"
#include "proto/tracking.h"
#include "pubsub/pubsub.h"

/* --- judging ---------------------------------------------------------------------------------- */

static bool
is_queued(const struct resp_parse *p)
{
	return (p->state->mode & RESP_MODE_MULTI) && !p->replayed;
}

/* A queued SELECT has not run yet. */
static struct resp_question
question_of(const struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;
	const struct resp_memory *memory = p->state->memory;

	return (struct resp_question){ stream_user(facts), &facts->databases, p->command, &p->args,
		is_queued(p) && memory && memory->survey.selects ? memory->survey.database : p->state->database };
}

bool
resp_permits(struct resp_parse *p)
{
	const struct resp_question question = question_of(p);

	p->denial = resp_judge(&question);
	return p->denial.reason == ACL_ALLOWED;
}

bool
resp_permits_head(struct resp_parse *p)
{
	struct resp_question question = question_of(p);
	struct resp_args head = p->args;

	head.count = head.held;
	head.is_inline = true; /* so only `at` is read */
	question.args = &head;
	p->denial = resp_judge(&question);
	/* The options that are still to come may ask for the old value. */
	if (p->denial.reason == ACL_ALLOWED && p->command->verb == RESP_SET && p->args.count > 3 && head.held > 1 &&
	    !acl_allows_key(question.user, head.at[1], ACL_READ_WRITE))
		p->denial = (struct acl_denial){ ACL_KEY, head.at[1] };
	return p->denial.reason == ACL_ALLOWED;
}

bool
resp_permits_plain(const struct stream_pass *pass)
{
	const struct acl_user *user = stream_user(pass->facts);

	if (!acl_allows_database(user, resp_state(pass->state)->database))
		return false;
	for (const struct request *request = pass->requests; request < pass->requests + pass->count; request++)
		if (!acl_allows_command(user, request->verb) ||
		    !acl_allows_key(user, request->key, request->op == OP_GET ? ACL_READ : ACL_WRITE))
			return false;
	return true;
}

void
resp_note_queued(struct resp_parse *p)
{
	const struct resp_question question = question_of(p);

	p->state->memory->survey.database = resp_database_behind(&question);
}

/* --- denying ---------------------------------------------------------------------------------- */

static void
note_denial(const struct resp_parse *p, struct acl_denial denial, struct view user)
{
	const struct stream_facts *facts = p->pass->facts;
	char line[STREAM_LINE_SIZE];

	stream_note_denial(facts, p->pass->now, denial, is_queued(p) || p->replayed ? ACL_IN_MULTI : ACL_TOP_LEVEL,
	    user, view_of(line, facts->client ? resp_describe(facts, facts->client, p->pass->now, line) : 0));
}

bool
resp_permits_item(struct resp_parse *p, struct view key)
{
	const struct acl_user *user = stream_user(p->pass->facts);

	if (acl_allows_key(user, key, p->command->flags & RESP_FLAG_METADATA ? ACL_ANY : ACL_WRITE))
		return true;
	if (p->pass->count == 0) /* otherwise the next pass asks again */
		note_denial(p, (struct acl_denial){ ACL_KEY, key }, user->name);
	return false;
}

void
resp_note_failed_login(struct resp_parse *p, struct view name)
{
	const char *command = p->command->verb == RESP_AUTH ? "AUTH" : "HELLO";

	if (p->pass->facts->acl)
		note_denial(p, (struct acl_denial){ ACL_LOGIN, view_text(command) }, name);
}

/* The parser may log another user in before the reply is composed, so the request has the id. */
void
resp_deny(struct resp_parse *p)
{
	const struct acl_user *user = stream_user(p->pass->facts);
	struct request *request = resp_request(p, OP_NONE);

	CHECK(p->denial.reason != ACL_ALLOWED);
	note_denial(p, p->denial, user->name);
	request->local = RESP_REPLY_DENIED;
	request->client_flags = p->denial.reason;
	request->handle = user->id;
	p->denial.reason = ACL_ALLOWED;
}

void
resp_describe_denial(char text[RESP_DENIAL_SIZE], const struct acl_user *user, const struct resp_command *command,
    enum acl_reason reason)
{
	if (!user)
		snprintf(text, RESP_DENIAL_SIZE, "This user has been removed or switched off");
	else if (reason == ACL_COMMAND)
		snprintf(text, RESP_DENIAL_SIZE, "User %.*s has no permissions to run the '%s' command",
		    (int)user->name.len, (const char *)user->name.data, command->name);
	else
		snprintf(text, RESP_DENIAL_SIZE, "No permissions to access %s",
		    reason == ACL_KEY ? "a key" : reason == ACL_CHANNEL ? "a channel" : "database");
}

void
resp_compose_denied(struct resp_compose *c, const struct resp_run *run)
{
	const struct acl *acl = c->reply->facts->acl;
	const uint64_t id = run->requests->handle;
	char text[RESP_DENIAL_SIZE];

	resp_describe_denial(text, acl && id != 0 ? acl_users_find(acl_users(acl), id) : NULL, run->command,
	    run->requests->client_flags);
	resp_format(&c->out, "%s %s\r\n",
	    run->command->verb == RESP_EXEC ? "-EXECABORT Transaction discarded because of: NOPERM" : "-NOPERM", text);
}

/* --- a new users file ------------------------------------------------------------------------- */

static bool
may_listen(const struct acl_user *user, const struct subscriber *subscriber)
{
	for (enum channel_kind kind = 0; kind < CHANNEL_KINDS; kind++) {
		const struct subscription *subscription = subscriber->oldest[kind];

		for (uint32_t left = subscriber->counts[kind]; left > 0; left--, subscription = subscription->newer)
			if (!acl_allows_channel(user, channel_name_of(subscription->channel).text,
			    kind == CHANNEL_PATTERN))
				return false;
	}
	return true;
}

/* Judges at most `count` commands. One that is still on its way (gather.h) counts as denied. */
static bool
may_run_text(struct resp_question q, struct view text, uint32_t count)
{
	const struct resp_command *container;
	struct resp_hole hole;
	struct resp_args args;

	for (q.args = &args; text.len > 0 && count > 0; text = view_after(text, args.text.len), count--) {
		if (resp_read(text, NULL, &args, &hole) != RESP_WHOLE || args.is_inline || args.count == 0)
			return false;
		q.command = resp_command_find(args.at, args.held, &container);
		if (!q.command || resp_judge(&q).reason != ACL_ALLOWED)
			return false;
		q.database = resp_database_behind(&q);
	}
	return true;
}

static bool
may_go_on(struct resp_question question, const struct resp_memory *memory)
{
	if (memory->long_left > 0)
		return acl_allows_command(question.user, memory->long_verb) &&
		    question.user->databases == ACL_ALL_DATABASES;
	return memory->going == RESP_NONE || !(resp_command(memory->going)->flags & RESP_FLAG_BLOCKING) ||
	    may_run_text(question, view_after(view_of(memory->text.bytes, memory->text.len), memory->text_at), 1);
}

/* A client that caches may hold keys that it may no longer read, and drops them when its connection ends. */
bool
resp_survives_reload(const struct stream_facts *facts, const struct stream_client *client,
    struct stream_state *stream_state, bool have_rights_changed)
{
	struct resp_state *state = resp_state(stream_state);
	const struct acl_user *user = login_user(facts->acl, client->login);
	const struct resp_question question = { user, &facts->databases, .database = state->database };

	if (client->subscriber && !may_listen(user, client->subscriber))
		return false;
	if ((state->shown & RESP_SHOWN_MONITORS) &&
	    !(acl_allows_command(user, RESP_MONITOR) && acl_reads_everything(user)))
		return false;
	if (!have_rights_changed || user->is_unrestricted)
		return true;
	if ((state->shown & RESP_SHOWN_TRACKS) || (state->memory && !may_go_on(question, state->memory)))
		return false;
	if ((state->mode & RESP_MODE_MULTI) && state->memory &&
	    !may_run_text(question, view_of(state->memory->queue.bytes, state->memory->queue.len), UINT32_MAX))
		state->mode |= RESP_MODE_ABORTED;
	return true;
}
