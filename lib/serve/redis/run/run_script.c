#include "serve/redis/run/run_script.h"

#include "script/script.h"
#include "serve/redis/run/step_board.h"

struct script_host {
	struct attempt *attempt;
	enum op_status status; /* of the command that has ended the script */
};

/* The reply and the workspace grow at the same time, so half of the memory that is left is set aside for the reply. */
static ON_WORKER enum op_status
execute_with_reply(struct attempt *attempt, struct view *reply)
{
	struct step_memory *memory = &attempt->memory;
	const uint64_t aside = memory->left / 2;
	uint8_t *room = attempt->workspace + attempt->reserved;
	struct writer out = writer_of(room, memory->reply + aside);
	enum op_status status;

	memory->left -= aside;
	status = attempt_execute(attempt, &attempt->calls, &out);
	memory->left += aside;
	*reply = view_of(room, (uint32_t)(out.at - room));
	CHECK(step_memory_raise(memory, &memory->reply, reply->len));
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
	const struct request *delegated = attempt->request;
	const struct resp_call_rules rules = { .resp3 = call->resp3, .read_only = call->read_only,
		.all_keys = serve_has_all_keys(attempt->serve),
		.slot = attempt->delegation.key_count > 0 ? delegated->slot : SLOT_COUNT };

	allowance_set_apart(&attempt->allowance, false);
	resp_nested_call(&attempt->calls, call->text, &rules);
	attempt->acts_on_misses = delegated->op == OP_COMMAND && !call->read_only;
	host->status = attempt->allowance.left < 0 ? OP_STATUS_OVER_LIMIT : execute_with_reply(attempt, &call->reply);
	attempt->acts_on_misses = false;
	allowance_set_apart(&attempt->allowance, true);
	return host->status == OP_STATUS_OK;
}

static bool
permits_call(void *context, struct view text)
{
	return resp_nested_permits(&((struct script_host *)context)->attempt->calls, text);
}

/* No handler has the workspace while a script is compiled. */
static struct view
fetch_text(void *context, struct view digest)
{
	const struct attempt *attempt = ((struct script_host *)context)->attempt;

	CHECK(attempt->kept == 0);
	return resp_script_text(&attempt->serve->facts.facts, digest, attempt->workspace);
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
run_script(struct attempt *attempt)
{
	const struct serve_config *config = &attempt->serve->config;
	const struct resp_parse *parsed = &attempt->nested.parse;
	struct script_host host = { .attempt = attempt, .status = OP_STATUS_OK };
	struct script_run run = { .resp3 = parsed->state->shown & RESP_SHOWN_3,
		.clustered = config->ring && !mapping_has_one_slot(),
		.timed = config->times_scripts, .allowance = &attempt->allowance, .memory = &attempt->memory,
		.reply = &attempt->out, .execute = execute_call, .permits = permits_call, .fetch_text = fetch_text,
		.context = &host };
	enum step_limit limit;

	if (!attempt->vm && !(attempt->vm = script_create()))
		return OP_STATUS_OUT_OF_MEMORY;
	resp_eval_read(&attempt->serve->facts.facts, parsed->command, &parsed->args, &run.eval);
	run.seed = attempt_draw_seed(attempt);
	resp_nested_open_script(&attempt->calls, &attempt->nested);
	attempt->is_in_script = true;
	limit = attempt->hold ? run_apart(attempt, &run) : script_run(attempt->vm, &run);
	attempt->is_in_script = false;
	resp_nested_close(&attempt->calls);
	attempt->scripts += !run.eval.only_compiles;
	if (host.status != OP_STATUS_OK && limit != STEP_LIMIT_KILLED)
		return host.status;
	attempt->limit = limit;
	attempt->lacks_memory = limit == STEP_LIMIT_MEMORY;
	return limit == STEP_WITHIN_LIMITS ? OP_STATUS_OK : OP_STATUS_OVER_LIMIT;
}
