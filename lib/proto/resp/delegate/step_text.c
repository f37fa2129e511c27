#include "proto/resp/delegate/step_text.h"

#include "proto/resp/access/needs.h"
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

/* Only the name counts, because EXEC must not tell whether a password is right before the login is counted. */
static void
note_login(struct resp_survey *survey, const struct stream_facts *facts, struct view name)
{
	const struct acl_user *user = stream_find_user(facts, name);

	if (user && !user->is_unrestricted && user != stream_user(facts))
		survey->next_user = survey->next_user == 0 ? user->id : ACL_NOBODY_ID; /* either login may fail */
}

/* The step has the rights of the former user, by which it also judges scripts' calls and lists keys. */
static bool
depends_on_login(const struct resp_survey *survey, const struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;
	const struct resp_question question = { acl_active_user(facts->acl, survey->next_user), &facts->databases,
		p->command, &p->args, survey->database };

	return (p->command->flags & RESP_FLAG_SCRIPT) || resp_is_listing(p->command) ||
	    resp_judge(&question).reason != ACL_ALLOWED;
}

static void
survey_spliced(struct resp_survey *survey, const struct resp_parse *p)
{
	const struct resp_command *command = p->command;
	const struct resp_args *args = &p->args;

	survey->splices = true;
	survey->subscribes |= command->parse == resp_parse_subscribe;
	survey->caches |= command->verb == RESP_CLIENT_CACHING;
	if (command->verb == RESP_DBSIZE)
		survey->has_counted = true;
	else if (resp_is_listing(command) || command->parse == resp_parse_cluster_slot_keys)
		survey->has_listed = true;
	else if (command->verb == RESP_AUTH)
		note_login(survey, p->pass->facts, args->count == 3 ? args->at[1] : view_text("default"));
	for (uint32_t i = 3; command->verb == RESP_HELLO && i < args->held; i++)
		if (resp_is(args->at[i - 1], "auth"))
			note_login(survey, p->pass->facts, args->at[i]);
}

void
resp_survey_queued(struct resp_survey *survey, const struct resp_parse *p)
{
	const struct stream_facts *facts = p->pass->facts;
	const struct resp_command *command = p->command;

	resp_survey_command(survey, p);
	if (!resp_is_in_step(survey, facts, command)) {
		survey_spliced(survey, p);
		return;
	}
	survey->must_stay |= survey->flushes && resp_has_keys(command);
	survey->must_stay |= survey->next_user != 0 && depends_on_login(survey, p);
	if (resp_command_writes(command)) {
		survey->must_stay |= survey->has_listed;
		survey->corrects_counts |= survey->has_counted;
	}
	if (resp_is_flush(command)) {
		survey->must_stay |= facts->clustered || survey->flushes || survey->has_counted;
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

/* The step does not answer this HELLO. A version of 0 stands for no change. */
static bool
append_hello(struct resp_parse *p, int64_t version)
{
	return version == 0 || append(p, view_text(version == 3 ? "*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n" :
	    "*2\r\n$5\r\nHELLO\r\n$1\r\n2\r\n"));
}

static bool
add_command(struct resp_parse *p, struct resp_queued_scripts *scripts, const struct resp_command *command,
    const struct resp_args *args)
{
	const struct resp_survey *survey = &p->state->memory->survey;
	const struct stream_facts *facts = p->pass->facts;

	if (command->flags & RESP_FLAG_SCRIPT)
		return resp_expand_queued(p, scripts, command, args);
	if (resp_is_in_step(survey, facts, command) || resp_is_corrected(survey, command))
		return append(p, args->text);
	if (survey->has_scripts)
		resp_anticipate_scripts(facts, scripts, command, args);
	return command->verb != RESP_HELLO || append_hello(p, resp_hello_version(facts, args));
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
		    piece->len + more_len <= resp_delegation_len_max(p->pass->facts);
	/* A step that only checks watched keys needs a command too. Nobody reads its reply. */
	if (fits && piece->len == 0)
		fits = append(p, view_text("*1\r\n$4\r\nPING\r\n"));
	if (fits && resp_piece_demand(piece, p->pass, piece->len + more_len))
		return true;
	resp_piece_give(piece, p->pass->blocks);
	return false;
}
