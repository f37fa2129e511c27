#include "serve/redis/run/hash_operation.h"

#include "collection/dated_hash.h"
#include "serve/decimal.h"
#include "serve/redis/run/run_handler.h"

enum { LINE_SIZE = 512 };

/* Another node's list may be malformed. It ends there, like a flat hash. `increment` is for an HINCR. */
static void
list_arguments(struct call *call, const struct request *request, struct view increment)
{
	struct view rest = request->value;
	struct view *args = workspace_take(&call->space, 4 + rest.len / (HASH_FIELD_LEN_MIN / 2), sizeof *args);

	if (!args)
		return;
	call->args = args;
	args[call->count++] = view_text(resp_command(call->verb)->name);
	args[call->count++] = key_name(request->key);
	if (request->op == OP_HINCR) {
		args[call->count++] = request->value;
		args[call->count++] = increment;
		return;
	}
	while (hash_next_string(&rest, &args[call->count]))
		call->count++;
	call->count -= request->op == OP_HSET ? call->count % 2 : 0;
}

static void
respond_line(struct response *response, struct view line)
{
	static const uint16_t errors[][2] = { { RESP_REPLY_WRONG_TYPE, OP_STATUS_WRONG_TYPE },
		{ RESP_REPLY_FIELD_NOT_INTEGER, OP_STATUS_NOT_A_NUMBER }, { RESP_REPLY_OVERFLOW, OP_STATUS_BAD_RANGE },
		{ RESP_REPLY_HASH_TOO_LARGE, OP_STATUS_TOO_LARGE },
		{ RESP_REPLY_COLLECTION_TOO_LARGE, OP_STATUS_TOO_LARGE } };
	int64_t number;

	if (resp_number(view_after(line, 1), &number)) {
		*response = (struct response){ .status = OP_STATUS_OK, .number = (uint64_t)number };
		return;
	}
	respond(response, OP_STATUS_OVER_LIMIT);
	for (uint32_t i = 0; i < sizeof errors / sizeof errors[0]; i++)
		if (view_equal(line, view_text(resp_reply_text(errors[i][0]))))
			respond(response, errors[i][1]);
}

enum op_status
hash_operation_run(struct attempt *attempt, struct response *response)
{
	const struct request *request = attempt->request;
	const enum resp_verb sets = request->flags & REQUEST_ADD ? RESP_HSETNX : RESP_HSET;
	char increment[DECIMAL_LEN_MAX + 1];
	uint8_t line[LINE_SIZE];
	struct writer out = writer_of(line, sizeof line);
	enum op_status status;
	struct call call;

	handler_begin(&call, attempt, request->op == OP_HSET ? sets : request->op == OP_HDEL ? RESP_HDEL : RESP_HINCRBY,
	    key_database(request->key));
	call.new_expiry_ms = request->expiry_ms;
	list_arguments(&call, request, view_of(increment, decimal_compose_signed((int64_t)request->delta, increment)));
	status = handler_call(&call, &out);
	if (status == OP_STATUS_OK)
		respond_line(response, view_of(line, (uint32_t)(out.at - line) - 2));
	return status;
}

/* If a condition on the version refuses the head, the sweep takes the pages. */
void
hash_operation_load(struct attempt *attempt, const struct request *request, struct response *response)
{
	struct workspace space = attempt_workspace(attempt);
	const bool exists = shard_find(attempt->serve->shard, attempt->now, request->key, request->digest);
	uint8_t room[TREE_HEAD_LEN_MAX];
	struct request set = *request;
	struct paged *hash;

	workspace_charge(&space, request->value.len);
	if ((request->options & REQUEST_ITEM) || dated_hash_count(request->value) == 0) {
		respond(response, OP_STATUS_BAD_REQUEST);
		return;
	}
	set.value.len = 0;
	set.client_flags = HASH_HEAD_FLAGS;
	if (!(request->flags & (exists ? REQUEST_ADD : REQUEST_REPLACE)) &&
	    (hash = dated_hash_load(&space, request->value)) != NULL)
		set.value = storage_write(hash, request->key, room);
	if (attempt_is_sound(attempt, &space, response))
		attempt_write(attempt, &set, response);
}
