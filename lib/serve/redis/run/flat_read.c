#include "serve/redis/run/flat_read.h"

#include <stdlib.h>

#include "proto/resp/delegate/single.h"
#include "proto/resp/refusal.h"
#include "serve/redis/run/direct.h"
#include "serve/redis/run/run_handler.h"

enum { ROOM_SIZE = 256 << 10, WORK_PER_ROOM_BYTE = 8 };

struct flat_reads {
	struct direct direct; /* its call serves all reads of a burst */
	uint8_t room[ROOM_SIZE];
};

struct flat_reads *
flat_reads_create(void)
{
	return malloc(sizeof(struct flat_reads));
}

void
flat_reads_destroy(struct flat_reads *reads)
{
	free(reads);
}

static ON_WORKER void __attribute__((noinline))
begin_burst(struct attempt *attempt, const struct now *now, struct direct *direct)
{
	attempt->now = now;
	attempt->kept = 0;
	storage_begin(&attempt->storage, attempt->serve, now, NULL);
	handler_begin(&direct->call, attempt, RESP_HGET, 0);
	direct->call.direct = direct;
	direct->has_pages = false;
}

/* A read leaves nothing else behind in its call. */
static void
begin_read(struct call *call, const struct resp_command *command)
{
	call->verb = command->verb;
	call->type = command->type;
	call->space.region.at = call->attempt->workspace;
	call->space.region.failed = false;
	call->space.fault = FAULT_NONE;
	call->error = NULL;
	call->opened = NULL;
}

bool
flat_read(struct serve *serve, const struct now *now, const struct frame *frame, const struct request *request,
    const struct item *item, struct response *response)
{
	struct attempt *attempt = serve->attempt;
	struct direct *direct = &serve->flat_reads->direct;
	struct resp_args *args = &attempt->commands->args;
	const struct resp_command *command;
	struct call *call = &direct->call;
	struct writer out;
	uint32_t len;

	if (serve->flat_reads_used > ROOM_SIZE - WORK_LIGHT || request->value.len > WORK_LIGHT ||
	    (item && item->value_len > FOUND_LEN_MAX) || !(command = resp_read_single(args, request)) ||
	    args->count > args->held || !resp_reads_one_collection(command))
		return false;
	if (serve->flat_reads_used == 0)
		begin_burst(attempt, now, direct);
	if (item)
		direct_prefetch(item_value(item));
	direct->found = (struct item *)(uintptr_t)item;
	attempt->request = request;
	attempt->allowance.left = WORK_LIGHT;
	out = writer_of(attempt->out_start = serve->flat_reads->room + serve->flat_reads_used, WORK_LIGHT);
	begin_read(call, command);
	handler_invoke(call, args, delegation_of(request).resp3, &out);
	if (!call->error)
		out = call->out;
	else if (attempt_reply_error(attempt, call->error, &out) != OP_STATUS_OK)
		return false;
	len = (uint32_t)(out.at - attempt->out_start);
	serve->flat_reads_used += len + (uint32_t)(WORK_LIGHT - attempt->allowance.left) / WORK_PER_ROOM_BYTE;
	if ((!call->error && (call_has_failed(call) || out.failed)) || (frame->datagram->mail && len > MAILED_READ_LEN))
		return false;
	respond(response, OP_STATUS_OK);
	response->state = call->error ? resp_limit_of(call->error) : 0;
	response->value = view_of(attempt->out_start, len);
	return true;
}
