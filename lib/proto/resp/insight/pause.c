#include "proto/resp/insight/pause.h"

#include "proto/resp/delegate/eval.h"

#define PAUSE_MS_MAX (366 * 86400 * (int64_t)MS_PER_SEC) /* a longer one is cut, so that no sum overflows */

static bool
command_may_write(const struct resp_parse *p, const struct resp_command *command, const struct resp_args *args)
{
	if (!resp_command_writes(command))
		return command->flags & RESP_FLAG_PUBLISH;
	/* A script that has not arrived yet is judged in a later pass, or refused for its length. */
	return !(command->flags & RESP_FLAG_SCRIPT) ||
	    (args->held > 1 && !resp_declares_no_writes(p->pass, command, args->at[1]));
}

static bool
may_write(const struct resp_parse *p, const struct resp_command *command)
{
	const struct resp_memory *memory = p->state->memory;
	struct resp_args args;
	struct view queue;

	if (command->verb != RESP_EXEC || !memory)
		return command_may_write(p, command, &p->args);
	for (queue = view_of(memory->queue.bytes, memory->queue.len); (command = resp_next_queued(&queue, &args));)
		if (command_may_write(p, command, &args))
			return true;
	return false;
}

bool
resp_must_pause(const struct resp_parse *p)
{
	const struct resp_command *container, *command;

	command = p->args.held > 0 ? resp_command_find(p->args.at, p->args.held, &container) : NULL;
	if (!command || !(p->state->mode & RESP_MODE_KNOWN))
		return false;
	if (p->pass->facts->meter.pause == PAUSE_WRITES)
		return may_write(p, command);
	return command->verb != RESP_CLIENT_UNPAUSE && !(command->flags & RESP_FLAG_NO_AUTH);
}

void
resp_parse_client_pause(struct resp_parse *p)
{
	const struct resp_args *args = &p->args;
	int64_t ms;

	if (args->count > 4)
		resp_refuse(p, RESP_REPLY_SUB_ARITY);
	else if (args->count == 4 && !resp_is(args->at[3], "write") && !resp_is(args->at[3], "all"))
		resp_refuse(p, RESP_REPLY_PAUSE_MODE);
	else if (!resp_number(args->at[2], &ms))
		resp_refuse(p, RESP_REPLY_BAD_TIMEOUT);
	else if (ms < 0)
		resp_refuse(p, RESP_REPLY_NEGATIVE_TIMEOUT);
	else if (ms > INT64_MAX - (int64_t)p->pass->now->wall_ms)
		resp_refuse(p, RESP_REPLY_TIMEOUT_RANGE);
	else if (!p->pass->facts->pubsub)
		resp_refuse(p, RESP_REPLY_NO_PUBSUB);
	else
		resp_parse_alone(p);
}

void
resp_compose_client_pause(struct resp_compose *c, const struct resp_run *run)
{
	struct resp_args args;
	int64_t ms = 0;

	resp_args_of(c, run, &args);
	resp_number(args.at[2], &ms);
	insight_pause_until(c->reply->facts->meter.node,
	    args.count == 4 && resp_is(args.at[3], "write") ? PAUSE_WRITES : PAUSE_ALL,
	    c->reply->now->mono_ns + (uint64_t)(ms < PAUSE_MS_MAX ? ms : PAUSE_MS_MAX) * NS_PER_MS);
	resp_reply(c, RESP_REPLY_OK);
}

void
resp_compose_client_unpause(struct resp_compose *c, const struct resp_run *run)
{
	(void)run;
	insight_unpause(c->reply->facts->meter.node);
	resp_reply(c, RESP_REPLY_OK);
}
