#include "serve/redis/run/hash_read.h"

#include "proto/flat.h"
#include "serve/redis/run/run_handler.h"

enum { WORK_PER_NAME = 8 };

static enum resp_verb
verb_of(const struct request *request)
{
	static const uint16_t verbs[FLAT_READER_COUNT] = { [FLAT_HGET] = RESP_HGET, [FLAT_HEXISTS] = RESP_HEXISTS,
		[FLAT_HSTRLEN] = RESP_HSTRLEN, [FLAT_HMGET] = RESP_HMGET, [FLAT_HGETALL] = RESP_HGETALL,
		[FLAT_HKEYS] = RESP_HKEYS, [FLAT_HVALS] = RESP_HVALS, [FLAT_HSCAN] = RESP_HSCAN,
		[FLAT_HSCAN_NAMES] = RESP_HSCAN };

	return verbs[flat_reader_of(request)];
}

/* Another node's list of names may be malformed. It ends there. */
static void
list_arguments(struct call *call, const struct request *request)
{
	const uint32_t most = call->verb == RESP_HMGET ? request->value.len / (HASH_FIELD_LEN_MIN / 2) : 0;
	struct view *args = workspace_take(&call->space, 3 + most, sizeof *args), rest = request->value;

	if (!args || !workspace_charge(&call->space, (uint64_t)most * WORK_PER_NAME))
		return;
	call->args = args;
	args[call->count++] = view_text(resp_command(call->verb)->name);
	args[call->count++] = key_name(request->key);
	if (call->verb != RESP_HMGET)
		args[call->count++] = request->value;
	while (call->verb == RESP_HMGET && hash_next_string(&rest, &args[call->count]))
		call->count++;
}

enum op_status
hash_read_respond(struct attempt *attempt, struct response *response)
{
	const struct request *request = attempt->request;
	const struct resp_scan scan = { .cursor = request->handle, .count = (int64_t)request->delta,
		.pattern = request->value, .has_pattern = true,
		.no_values = flat_reader_of(request) == FLAT_HSCAN_NAMES };
	const struct read_tally tally = attempt->tally;
	enum op_status status;
	struct call call;

	attempt->needs_handler = false;
	handler_begin(&call, attempt, verb_of(request), key_database(request->key));
	call.resp3 = flat_reads_resp3(request);
	call.scan = &scan;
	list_arguments(&call, request);
	status = handler_call(&call, &attempt->out);
	attempt->tally = tally; /* the request has counted its key already */
	response->value = attempt->flat = attempt_reply(attempt);
	response->total_len = response->value.len;
	response->client_flags = FLAT_REPLY_FLAGS;
	response->version = response->offset = 0;
	response->pins = NULL;
	return status;
}
