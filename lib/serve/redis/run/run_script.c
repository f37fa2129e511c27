#include "serve/redis/run/run_script.h"

#include "proto/resp/script_text.h"
#include "serve/redis/run/commands.h"
#include "serve/redis/run/step_board.h"

struct script_host {
	struct attempt *attempt;
	enum op_status status; /* of the command that has ended the script */
	struct view text;      /* as the request has it, or without data */
	char own[SCRIPT_OWN_SIZE];
};

/* The reply and the workspace grow at the same time, so half of the memory that is left is set aside for the reply. */
static ON_WORKER enum op_status
execute_with_reply(struct attempt *attempt, struct script_call *call)
{
	struct step_memory *memory = &attempt->memory;
	const uint64_t aside = memory->left / 2;
	uint8_t *room = attempt->workspace + attempt->reserved;
	struct writer out = writer_of(room, memory->reply + aside);
	enum op_status status;

	memory->left -= aside;
	status = commands_call(attempt, call, &out);
	memory->left += aside;
	call->reply = view_of(room, (uint32_t)(out.at - room));
	CHECK(step_memory_raise(memory, &memory->reply, call->reply.len));
	if (attempt->limit == STEP_LIMIT_REPLY && out.failed) {
		attempt->limit = STEP_LIMIT_MEMORY;
		attempt->lacks_memory = true;
	}
	return status;
}

static ON_WORKER bool
execute_call(void *context, struct script_call *call)
{
	struct script_host *host = context;
	struct attempt *attempt = host->attempt;

	allowance_set_apart(&attempt->allowance, false);
	attempt->acts_on_misses = attempt->request->op == OP_COMMAND && !call->read_only;
	host->status = attempt->allowance.left < 0 ? OP_STATUS_OVER_LIMIT : execute_with_reply(attempt, call);
	attempt->acts_on_misses = false;
	allowance_set_apart(&attempt->allowance, true);
	return host->status == OP_STATUS_OK;
}

static bool
permits_call(void *context, const struct resp_command *command, const struct resp_args *args)
{
	return commands_permit(((struct script_host *)context)->attempt, command, args);
}

/* No handler has the workspace while a script is compiled. */
static enum resp_reply_code
fetch_text(void *context, struct view digest, struct view *text)
{
	struct script_host *host = context;
	const struct stream_facts *facts = &host->attempt->serve->facts.facts;

	CHECK(host->attempt->kept == 0);
	*text = host->text.data ? host->text : resp_script_text(facts, digest, host->attempt->workspace);
	if (!text->data)
		return RESP_REPLY_NO_SCRIPT;
	if (!facts->scripts_off)
		return RESP_REPLY_COMPOSED;
	*text = view_of(host->own, script_own_text(*text, host->own));
	return text->len > 0 ? RESP_REPLY_COMPOSED : RESP_REPLY_SCRIPTS_OFF;
}

/* In a long step, Lua's own code runs beside the worker. */
static enum step_limit
run_apart(struct attempt *attempt, const struct script_run *run)
{
	const struct serve_config *config = &attempt->serve->config;
	enum step_limit limit;

	step_board_begin_script(config->steps, config->worker);
	allowance_set_apart(&attempt->allowance, true);
	limit = script_run(attempt->vm, run);
	allowance_set_apart(&attempt->allowance, false);
	if (!step_board_end_script(config->steps, config->worker))
		return STEP_LIMIT_KILLED;
	return limit == STEP_WITHIN_LIMITS && attempt->allowance.left < 0 ? STEP_LIMIT_WORK : limit;
}

enum op_status
run_script(struct attempt *attempt, const struct resp_command *command, const struct resp_args *args)
{
	const struct serve_config *config = &attempt->serve->config;
	const struct stream_facts *facts = &attempt->serve->facts.facts;
	const struct step_client client = attempt->client; /* the script's SELECT is only for itself */
	struct script_host host;
	struct script_run run = { .resp3 = client.resp3, .clustered = config->ring && !mapping_has_one_slot(),
		.timed = config->times_scripts, .allowance = &attempt->allowance, .memory = &attempt->memory,
		.reply = &attempt->out, .execute = execute_call, .permits = permits_call, .fetch_text = fetch_text,
		.context = &host };
	const enum resp_reply_code refusal = resp_eval_read(facts, command, args, &run.eval);
	enum step_limit limit;

	if (refusal != RESP_REPLY_COMPOSED)
		return attempt_reply_error(attempt, resp_reply_text(refusal), &attempt->out);
	if (!attempt->vm && !(attempt->vm = script_create()))
		return OP_STATUS_OUT_OF_MEMORY;
	host.attempt = attempt;
	host.status = OP_STATUS_OK;
	host.text = run.eval.lacks_text ? view_of(NULL, 0) : run.eval.text;
	if (facts->scripts_off) { /* Lua never sees the client's text */
		run.eval.lacks_text = true;
		run.eval.text.len = 0;
	}
	run.seed = attempt_draw_seed(attempt);
	attempt->is_in_script = true;
	limit = attempt->hold ? run_apart(attempt, &run) : script_run(attempt->vm, &run);
	attempt->is_in_script = false;
	attempt->client = client;
	attempt->scripts += !run.eval.only_compiles;
	if (host.status != OP_STATUS_OK && limit != STEP_LIMIT_KILLED)
		return host.status;
	attempt->limit = limit;
	attempt->lacks_memory = limit == STEP_LIMIT_MEMORY;
	return limit == STEP_WITHIN_LIMITS ? OP_STATUS_OK : OP_STATUS_OVER_LIMIT;
}
