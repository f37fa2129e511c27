#include "serve/redis/run/run_script.h"

#include "script/script.h"

struct script_host {
	struct attempt *attempt;
	enum op_status status; /* of the command that has ended the script */
};

static ON_WORKER bool
execute_call(void *context, struct script_call *call)
{
	struct script_host *host = context;
	struct attempt *attempt = host->attempt;
	const struct request *delegated = attempt->request;
	const struct resp_call_rules rules = { .resp3 = call->resp3, .read_only = call->read_only,
		.all_keys = serve_has_one_writer(attempt->serve),
		.slot = attempt->delegation.key_count > 0 ? delegated->slot : SLOT_COUNT };

	resp_nested_call(&attempt->calls, call->text, &rules);
	attempt->acts_on_misses = delegated->op == OP_COMMAND && !call->read_only;
	host->status = attempt_execute(attempt, &attempt->calls, &call->reply);
	attempt->acts_on_misses = false;
	return host->status == OP_STATUS_OK;
}

/* No handler has the workspace while a script is compiled. */
static struct view
fetch_text(void *context, struct view digest)
{
	const struct attempt *attempt = ((struct script_host *)context)->attempt;

	CHECK(attempt->kept == 0);
	return resp_script_text(&attempt->serve->facts.facts, digest, attempt->workspace);
}

enum op_status
run_script(struct attempt *attempt)
{
	const struct serve_config *config = &attempt->serve->config;
	const struct resp_parse *parsed = &attempt->nested.parse;
	struct script_host host = { .attempt = attempt, .status = OP_STATUS_OK };
	struct script_run run = { .resp3 = attempt->delegation.resp3, .clustered = config->ring != NULL,
		.timed = config->times_scripts, .work_left = &attempt->work_left, .reply = &attempt->out,
		.execute = execute_call, .fetch_text = fetch_text, .context = &host };
	enum step_limit limit;

	if (!attempt->vm && !(attempt->vm = script_create()))
		return OP_STATUS_OUT_OF_MEMORY;
	resp_eval_read(&attempt->serve->facts.facts, parsed->command, &parsed->args, &run.eval);
	run.seed = attempt_draw_seed(attempt);
	resp_nested_open_script(&attempt->calls, &attempt->nested);
	attempt->is_in_script = true;
	limit = script_run(attempt->vm, &run);
	attempt->is_in_script = false;
	resp_nested_close(&attempt->calls);
	attempt->scripts += !run.eval.only_compiles;
	if (host.status != OP_STATUS_OK)
		return host.status;
	attempt->limit = limit;
	return limit == STEP_WITHIN_LIMITS ? OP_STATUS_OK : OP_STATUS_OVER_LIMIT;
}
