#include "serve/redis/run/run_handler.h"

#include "proto/resp/delegate/single.h"
#include "serve/redis/run/limits.h"

enum { WORK_PER_ARGUMENT = 8 };

static void (*const handlers[RESP_VERB_COUNT])(struct call *) = {
#define RESP_COMMAND(...)
#define RESP_BOTH(verb, name, arity, flags, first, last, step, group, since, parser, composer, handler, ...) \
	[RESP_##verb] = handle_##handler,
#include "proto/resp/command.def"
#undef RESP_COMMAND
};

static void
list_arguments(struct call *call, const struct resp_args *args)
{
	struct resp_walk walk;
	struct view *all;

	call->parsed = args;
	call->count = args->count;
	call->args = args->count > args->held && args->is_inline ? args->all : args->at;
	if (args->count == args->held || args->is_inline ||
	    !workspace_charge(&call->space, (uint64_t)args->count * WORK_PER_ARGUMENT))
		return;
	call->args = all = workspace_take(&call->space, args->count, sizeof *all);
	walk = resp_walk_from(args, 0);
	for (uint32_t i = 0; all && i < args->count; i++)
		CHECK(resp_walk_next(&walk, &all[i]));
}

static ON_WORKER void
execute(struct call *call)
{
	struct attempt *attempt = call->attempt;
	const struct serve *serve = attempt->serve;
	const struct resp_command *command = resp_command(call->verb);
	const enum resp_reply_code refusal = resp_handler_refusal(command, serve->ring ? &serve->ring->snapshot : NULL);
	const bool is_write = command->flags & RESP_FLAG_WRITE;
	const bool acted_on_misses = attempt->acts_on_misses;
	const struct read_tally tally = attempt->tally;

	/* The sender has checked this too, but not for the commands of a script. */
	if (refusal != RESP_REPLY_COMPOSED)
		call_refuse(call, refusal);
	if (call_has_failed(call))
		return;
	attempt->acts_on_misses |= is_write && op_is_write(attempt->request->op);
	attempt->reads_to_write = is_write && resp_has_one_key(command);
	attempt->only_reads = command->flags & RESP_FLAG_READ;
	handlers[call->verb](call);
	if (call->opened && !call->out.failed)
		call_store(call);
	attempt->acts_on_misses = acted_on_misses;
	attempt->reads_to_write = false;
	if (is_write && !command->ask) /* its look-ups are neither hits nor misses */
		attempt->tally = tally;
}

static const char *
describe_fault(const struct call *call)
{
	switch (call->space.fault) {
	case FAULT_TOO_LONG:
		return resp_reply_text(RESP_REPLY_HASH_TOO_LARGE);
	case FAULT_TOO_LARGE:
		return resp_reply_text(call->type == TYPE_STRING ? RESP_REPLY_TOO_LARGE :
		    RESP_REPLY_COLLECTION_TOO_LARGE);
	case FAULT_TOO_MANY:
		return resp_reply_text(RESP_REPLY_ELEMENTS_MANY);
	case FAULT_LONG_NAME:
		return resp_reply_text(RESP_REPLY_GROUP_NAME_TOO_LONG);
	case FAULT_LEVEL:
		return resp_reply_text(RESP_REPLY_ELEMENT_LEVEL);
	case FAULT_DAMAGED:
		return "-ERR the value is damaged: it has the flags and header of a collection, but not its format; "
		    "delete the key";
	default:
		return call->error;
	}
}

static bool
is_at_limit(const struct call *call)
{
	return call->space.fault >= FAULT_TOO_LONG && call->space.fault <= FAULT_LEVEL;
}

static enum op_status
finish(struct call *call, struct writer *out)
{
	const char *error = call_has_failed(call) ? describe_fault(call) : NULL;

	CHECK(call->space.fault != FAULT_WORK || call->attempt->allowance.left < 0);
	if (call->status != OP_STATUS_OK)
		return call->status;
	call->attempt->lacks_page = call->space.fault == FAULT_MISSING;
	if (call->attempt->lacks_page)
		return OP_STATUS_BUSY_PAGE_MISSING;
	if (write_set_usage(call->attempt->writes)->state != WRITE_SET_OK)
		return attempt_status_of(write_set_usage(call->attempt->writes)->state);
	call->attempt->lacks_memory = call->space.fault == FAULT_MEMORY;
	if (call->space.fault == FAULT_WORK || call->attempt->lacks_memory ||
	    (is_at_limit(call) && limits_end_at_command(call->attempt)))
		return OP_STATUS_OVER_LIMIT;
	if (error)
		return attempt_reply_error(call->attempt, error, out);
	*out = call->out;
	return attempt_end_reply(call->attempt, out);
}

void
handler_begin(struct call *call, struct attempt *attempt, enum resp_verb verb, uint8_t database)
{
	const struct resp_command *command = resp_command(verb);

	*call = (struct call){ .attempt = attempt, .verb = verb, .type = command->type, .event = command->event,
		.database = database, .rules = &attempt->delegation.rules, .space = attempt_workspace(attempt) };
}

enum op_status
handler_call(struct call *call, struct writer *out)
{
	call->out = *out;
	execute(call);
	write_set_free_replaced(call->attempt->writes);
	attempt_count_workspace(call->attempt, &call->space);
	return finish(call, out);
}

void
handler_invoke(struct call *call, const struct resp_args *args, bool resp3, const struct writer *out)
{
	call->resp3 = resp3;
	call->out = *out;
	list_arguments(call, args);
	handlers[call->verb](call);
}

enum op_status
handler_run(struct attempt *attempt, const struct resp_command *command, const struct resp_args *args,
    struct writer *out)
{
	struct call call;

	handler_begin(&call, attempt, command->verb, attempt->client.database);
	call.resp3 = attempt->client.resp3;
	list_arguments(&call, args);
	return handler_call(&call, out);
}
