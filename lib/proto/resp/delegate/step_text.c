#include "proto/resp/delegate/step_text.h"

#include "proto/resp/delegate/eval.h"
#include "proto/resp/length.h"
#include "proto/rights.h"

/* --- which commands --------------------------------------------------------------------------- */

bool
resp_is_in_step(const struct resp_survey *survey, const struct stream_facts *facts, const struct resp_command *command)
{
	if (resp_has_keys(command) || resp_is_flush(command) || command->verb == RESP_SELECT)
		return true;
	if (resp_is_listing(command))
		return facts->one_writer;
	/* PUBLISH and PING depend on the subscriptions that the transaction has changed before them. */
	return resp_may_delegate(command) && !survey->subscribes;
}

static bool
needs_changed_keys(const struct resp_command *command)
{
	return resp_is_listing(command) || command->parse == resp_parse_cluster_slot_keys;
}

enum resp_correction
resp_correction_of(const struct resp_survey *survey, const struct resp_command *command)
{
	if (command->verb == RESP_DBSIZE)
		return survey->corrects_counts ? CORRECTION_COUNT : CORRECTION_NONE;
	return survey->corrects_keys && needs_changed_keys(command) ? CORRECTION_KEYS : CORRECTION_NONE;
}

static void
survey_spliced(struct resp_survey *survey, const struct resp_command *command)
{
	survey->splices = true;
	survey->subscribes |= command->parse == resp_parse_subscribe;
	survey->caches |= command->verb == RESP_CLIENT_CACHING;
	if (command->verb == RESP_DBSIZE)
		survey->has_counted = true;
	else if (needs_changed_keys(command))
		survey->has_listed = true;
}

void
resp_survey_queued(struct resp_survey *survey, const struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;
	const struct resp_command *command = p->command;

	resp_survey_command(survey, p);
	if (!resp_is_in_step(survey, facts, command)) {
		survey_spliced(survey, command);
		return;
	}
	if (resp_command_writes(command)) {
		survey->corrects_keys |= survey->has_listed;
		survey->corrects_counts |= survey->has_counted;
	}
	if (resp_is_flush(command)) {
		survey->misplaces_flush |= facts->clustered || survey->has_counted || survey->has_listed;
		survey->flushes = true;
	}
	survey->lists |= resp_is_listing(command);
}

/* --- the text --------------------------------------------------------------------------------- */

static bool
append(struct resp_parse *p, struct view command)
{
	struct resp_piece *piece = &p->state->memory->expanded;

	return resp_piece_demand(piece, p->pass, (uint64_t)piece->len + command.len) &&
	    resp_piece_add(piece, p->pass->blocks, command.data, command.len);
}

/* A version of 0 stands for no change. */
static bool
append_hello(struct resp_parse *p, int64_t version)
{
	return version == 0 || append(p, view_text(version == 3 ? "*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n" :
	    "*2\r\n$5\r\nHELLO\r\n$1\r\n2\r\n"));
}

static bool
append_login(struct resp_parse *p, const struct acl_user *user)
{
	uint8_t id[8];

	store_le64(id, delegated_user_id(user));
	return append(p, view_text("*2\r\n$4\r\nAUTH\r\n$8\r\n")) && append(p, view_of(id, sizeof id)) &&
	    append(p, view_text("\r\n"));
}

static bool
add_greeting(struct resp_parse *p, const struct resp_command *command, const struct resp_args *args)
{
	const struct stream_facts *facts = p->pass->facts;
	const struct resp_greeting greeting = resp_foresee_greeting(facts, command, args);
	struct resp_survey *survey = &p->state->memory->survey;

	/* The step can reveal that a password is wrong, and then fail before the connection runs the login. */
	if (greeting.has_wrong_password) {
		stream_login_failed(facts, LOGIN_RESP);
		survey->counted_logins++;
	}
	survey->changes_user |= greeting.user && delegated_user_id(greeting.user) != stream_script_user(facts);
	return (!greeting.user || !survey->changes_user || append_login(p, greeting.user)) &&
	    append_hello(p, greeting.version);
}

static bool
add_command(struct resp_parse *p, struct resp_queued_scripts *scripts, const struct resp_command *command,
    const struct resp_args *args)
{
	const struct resp_survey *survey = &p->state->memory->survey;
	const struct stream_facts *facts = p->pass->facts;

	if (command->flags & RESP_FLAG_SCRIPT)
		return resp_expand_queued(p, scripts, command, args);
	if (resp_is_in_step(survey, facts, command) || resp_correction_of(survey, command) == CORRECTION_COUNT)
		return append(p, args->text);
	if (resp_correction_of(survey, command) == CORRECTION_KEYS)
		return append(p, view_text("*4\r\n$7\r\nCLUSTER\r\n$13\r\nGETKEYSINSLOT\r\n$1\r\n0\r\n$1\r\n0\r\n"));
	if (survey->has_scripts)
		resp_anticipate_scripts(facts, scripts, command, args);
	return (command->verb != RESP_HELLO && command->verb != RESP_AUTH) || add_greeting(p, command, args);
}

bool
resp_make_step_text(struct resp_parse *p, struct view queue, uint32_t more_len)
{
	struct resp_piece *piece = &p->state->memory->expanded;
	struct resp_queued_scripts scripts = { 0 };
	const struct resp_command *command;
	struct resp_args args;
	bool fits = true;

	CHECK(piece->len == 0);
	while (fits && (command = resp_next_queued(&queue, &args)) != NULL)
		fits = add_command(p, &scripts, command, &args) &&
		    piece->len + more_len <= LONG_TEXT_MAX;
	/* A step that only checks watched keys needs a command too. Nobody reads its reply. */
	if (fits && piece->len == 0)
		fits = append(p, view_text("*1\r\n$4\r\nPING\r\n"));
	if (fits && resp_piece_demand(piece, p->pass, piece->len + more_len))
		return true;
	resp_piece_give(piece, p->pass->blocks);
	return false;
}
