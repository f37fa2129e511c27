#include "serve/redis/run/commands.h"

#include "proto/resp/access/needs.h"
#include "proto/resp/access/permit.h"
#include "proto/resp/keys.h"
#include "proto/resp/length.h"
#include "proto/rights.h"
#include "ring/slot.h"
#include "serve/redis/run/correction.h"
#include "serve/redis/run/limits.h"
#include "serve/redis/run/run_handler.h"
#include "serve/redis/run/run_script.h"

enum { WORK_PER_COMMAND = 64 };

/* --- rights ----------------------------------------------------------------------------------- */

static struct resp_question
question_of(const struct attempt *attempt, const struct resp_command *command, const struct resp_args *args)
{
	return (struct resp_question){ attempt_user(attempt), &attempt->delegation.rules, command, args,
		attempt->client.database };
}

bool
commands_permit(const struct attempt *attempt, const struct resp_command *command, const struct resp_args *args)
{
	const struct resp_question question = question_of(attempt, command, args);

	if (!resp_command_arity(command, args->count))
		return acl_allows_command(question.user, command->verb);
	return resp_judge(&question).reason == ACL_ALLOWED;
}

/* Returns true if the user lacks a right. The reply then says which. */
static bool __attribute__((noinline))
deny(struct attempt *attempt, const struct resp_command *command, const struct resp_args *args, struct writer *out)
{
	const struct resp_question question = question_of(attempt, command, args);
	const struct acl_denial denial = resp_judge(&question);
	const bool is_known = question.user != &acl_nobody;
	char text[RESP_DENIAL_SIZE];

	if (denial.reason == ACL_ALLOWED)
		return false;
	stream_note_denial(&attempt->serve->facts.facts, attempt->now, denial,
	    attempt->is_in_script ? ACL_IN_SCRIPT : ACL_IN_MULTI, question.user->name, view_of(NULL, 0));
	resp_describe_denial(text, is_known ? question.user : NULL, command, denial.reason);
	writer_text(out, attempt->is_in_script ? "-ERR ACL failure in script: " : "-NOPERM ");
	writer_text(out, is_known || !attempt->is_in_script ? text :
	    "the leader of its keys does not know this user; give all nodes the same users file");
	writer_text(out, "\r\n");
	return true;
}

/* --- a script's command ----------------------------------------------------------------------- */

static enum resp_reply_code
judge_form(const struct resp_command *command, const struct resp_args *args)
{
	if (!command)
		return RESP_REPLY_CALL_UNKNOWN;
	if (!resp_command_arity(command, args->count))
		return RESP_REPLY_CALL_ARITY;
	if (!resp_is_listing(command) &&
	    (!resp_may_delegate(command) || (command->flags & RESP_FLAG_SCRIPT) || command->verb == RESP_UNWATCH))
		return RESP_REPLY_CALL_FORBIDDEN;
	return resp_is_long(args) ? resp_length_refusal(command, args->longest) : RESP_REPLY_COMPOSED;
}

/* All keys are checked first, so that no command is executed in part. */
static enum resp_reply_code
judge_reach(const struct attempt *attempt, const struct resp_command *command, const struct script_call *call)
{
	const uint32_t slot = attempt->delegation.key_count > 0 ? attempt->request->slot : SLOT_COUNT;
	struct resp_keys keys;
	struct view key;

	if (call->read_only && (command->flags & (RESP_FLAG_WRITE | RESP_FLAG_PUBLISH)))
		return RESP_REPLY_SCRIPT_READONLY;
	if (serve_has_all_keys(attempt->serve))
		return RESP_REPLY_COMPOSED;
	if (resp_is_listing(command))
		return RESP_REPLY_CALL_LISTING;
	for (keys = resp_keys_of(command, call->args); resp_keys_next(&keys, &key);)
		if (!view_equal(key, key_name(attempt->request->key)) ? slot_of_key(key) != slot : slot == SLOT_COUNT)
			return RESP_REPLY_CALL_CROSS_SLOT;
	return RESP_REPLY_COMPOSED;
}

enum op_status
commands_call(struct attempt *attempt, const struct script_call *call, struct writer *out)
{
	const struct resp_args *args = call->args;
	const struct resp_command *container, *command = resp_command_find(args->at, args->held, &container);
	enum resp_reply_code refusal = judge_form(command, args);
	enum op_status status;

	attempt->allowance.left -= WORK_PER_COMMAND;
	if (refusal == RESP_REPLY_COMPOSED && attempt->client.user != 0 && deny(attempt, command, args, out))
		return attempt_end_reply(attempt, out);
	if (refusal == RESP_REPLY_COMPOSED)
		refusal = judge_reach(attempt, command, call);
	if (refusal != RESP_REPLY_COMPOSED)
		return limits_end_at_refusal(attempt, refusal) ? OP_STATUS_OVER_LIMIT :
		    attempt_reply_error(attempt, resp_reply_text(refusal), out);
	attempt->client.resp3 = call->resp3;
	status = handler_run(attempt, command, args, out);
	script_calls_add(&attempt->called, command->verb, args,
	    database_number(&attempt->delegation.rules, attempt->client.database));
	return status;
}

/* --- a delegated text ------------------------------------------------------------------------- */

/* For the commands that step_text.h gives meanings of their own. */
static ON_WORKER enum op_status __attribute__((noinline))
follow_instruction(struct attempt *attempt, const struct step_command *next)
{
	const struct resp_args *args = &next->args;
	struct step_client *client = &attempt->client;

	if (next->command->verb == RESP_DBSIZE)
		return correction_mark_count(attempt, client->database);
	if (next->command->verb == RESP_CLUSTER_GETKEYSINSLOT)
		return correction_mark_keys(attempt, client->database);
	if (next->command->verb == RESP_HELLO && args->count == 2) {
		client->resp3 = resp_is(args->at[1], "3");
		return OP_STATUS_OK;
	}
	if (next->command->verb != RESP_AUTH || args->count != 2 || args->at[1].len != sizeof client->user)
		return OP_STATUS_BAD_REQUEST;
	client->user = load_le64(args->at[1].data);
	client->is_unjudged = true;
	return OP_STATUS_OK;
}

static bool
may_run(const struct attempt *attempt, const struct resp_command *command)
{
	const struct stream_facts *node = &attempt->serve->facts.facts;

	if (resp_may_delegate(command) || command->verb == RESP_SCRIPT_LOAD)
		return true;
	if (resp_is_listing(command))
		return node->one_writer;
	return resp_is_flush(command) && !node->clustered && attempt->request->op == OP_COMMAND;
}

static ON_WORKER enum op_status
run_command(struct attempt *attempt, const struct step_command *next)
{
	const struct resp_command *command = next->command;

	attempt->allowance.left -= WORK_PER_COMMAND;
	if (!may_run(attempt, command))
		return follow_instruction(attempt, next);
	attempt->called.script += (command->flags & RESP_FLAG_SCRIPT) != 0;
	if (attempt->client.is_unjudged && deny(attempt, command, &next->args, &attempt->out))
		return attempt_end_reply(attempt, &attempt->out);
	if ((command->flags & RESP_FLAG_SCRIPT) || command->verb == RESP_SCRIPT_LOAD)
		return run_script(attempt, command, &next->args);
	return handler_run(attempt, command, &next->args, &attempt->out);
}

/* The text may come from another node. Its sender has refused whatever this refuses. */
static bool
read_command(struct view *text, struct step_command *next)
{
	const struct resp_command *container;
	struct resp_args *args = &next->args;
	struct resp_hole hole;

	if (text->data[0] != '*' || resp_read(*text, NULL, args, &hole) != RESP_WHOLE || args->count == 0)
		return false;
	*text = view_after(*text, args->text.len);
	next->command = resp_command_find(args->at, args->held, &container);
	return next->command && resp_command_arity(next->command, args->count) && (!resp_is_long(args) ||
	    next->command->verb == RESP_SCRIPT_LOAD ||
	    resp_length_refusal(next->command, args->longest) == RESP_REPLY_COMPOSED);
}

/* Reads commands, and looks their first keys up together. Returns their number, or 0 if the text is malformed. */
static ON_WORKER uint32_t
read_ahead(struct attempt *attempt, struct view *text, struct look_ahead *ahead)
{
	struct view names[LOOK_AHEAD_MAX];
	uint32_t count = 0;

	/* The keys behind a SELECT are in another database. */
	while (count < LOOK_AHEAD_MAX && text->len > 0 &&
	    (count == 0 || attempt->commands[count - 1].command->verb != RESP_SELECT)) {
		struct step_command *next = &attempt->commands[count];

		if (!read_command(text, next))
			return 0;
		names[count++] = next->command->first > 0 && (uint32_t)next->command->first < next->args.held &&
		    resp_has_keys(next->command) ? next->args.at[next->command->first] : view_of(NULL, 0);
	}
	attempt_look_ahead(attempt, names, count, ahead);
	return count;
}

enum op_status
commands_run(struct attempt *attempt)
{
	struct view text = attempt->delegation.commands;
	enum op_status status = OP_STATUS_OK;
	struct look_ahead ahead;

	while (status == OP_STATUS_OK && text.len > 0) {
		const uint32_t count = read_ahead(attempt, &text, &ahead);

		status = count > 0 ? OP_STATUS_OK : OP_STATUS_BAD_REQUEST;
		for (uint32_t i = 0; i < count && status == OP_STATUS_OK; i++) {
			attempt->known = ahead.keys[i];
			status = run_command(attempt, &attempt->commands[i]);
			if (status == OP_STATUS_OK && !allowance_holds(&attempt->allowance))
				status = OP_STATUS_OVER_LIMIT;
		}
		attempt->known = (struct known_key){ 0 };
	}
	return status;
}
