/* Hands an application's operation to a lane, and the result back to the application. */
#include <stdio.h>
#include <string.h>

#include "client/handle.h"
#include "proto/level.h"
#include "proto/native/rule.h"

/* Too few replicas are in sync: the answer says which are missing. */
static void
name_missing(struct slipring *handle, const struct view *names)
{
	size_t used = strlen(handle->error);

	if (names->len > 0)
		snprintf(handle->error + used, sizeof handle->error - used, ". Missing: %.*s", (int)names->len,
		    (const char *)names->data);
}

/* The node's statuses are those of other operations too, so they say little about a number. */
static enum slipring_status
explain_counting(struct slipring *handle, const struct completion *completion)
{
	const enum slipring_status status = completion->status;

	if (!(completion->flags & NATIVE_OP_SIGNED))
		return status != SLIPRING_NOT_A_NUMBER ? status :
		    handle_fail(handle, status, "%s; negative numbers need incrby", slipring_status_text(status));
	if (status == SLIPRING_NOT_A_NUMBER)
		return handle_fail(handle, status, "the value is not a decimal number of 64 bits with a sign");
	if (status == SLIPRING_BAD_REQUEST)
		return handle_fail(handle, status, "incrby needs nodes of a later release than 0.4.0");
	if (status == SLIPRING_BAD_RANGE)
		return handle_fail(handle, SLIPRING_OVERFLOW, "%s", slipring_status_text(SLIPRING_OVERFLOW));
	return status;
}

/* Completion of an operation whose result goes to the application as it is. */
static void
pass_on(struct slipring *handle, const struct completion *completion)
{
	const struct native_result *from = &completion->result;
	enum native_answer answer = native_rule(from->op)->answer;
	bool reads = answer == NATIVE_ANSWER_ITEM;
	bool valued = (reads || answer == NATIVE_ANSWER_TEXT) && completion->status == SLIPRING_OK;
	struct slipring_result result = { .status = completion->status, .value = valued ? from->value.data : NULL,
		.value_len = valued ? from->value.len : 0, .total_len = from->total_len, .version = from->version,
		.ttl_ms = from->ttl_ms, .number = from->number, .flags = from->client_flags };

	if (completion->status == SLIPRING_OK && reads && from->value.len < from->total_len) {
		large_pull(handle, completion);
		return;
	}
	if (completion->status != SLIPRING_NOT_FOUND || completion->tag != QUEUE_QUIET_MISS)
		lane_explain(completion->lane, completion->status);
	if (answer == NATIVE_ANSWER_NUMBER && completion->status != SLIPRING_OK)
		result.status = explain_counting(handle, completion);
	if (level_has_refused((uint8_t)completion->status))
		name_missing(handle, &from->value);
	handle_finish(handle, completion->done, completion->context, &result);
}

static bool
is_large(const struct lane *lane, const struct request *request)
{
	return request->op == OP_SET && request->value.len > lane_value_max(lane, request);
}

enum slipring_status
handle_queue(struct slipring *handle, struct lane *lane, const struct request *request, struct lane_order order)
{
	if (lane_room(lane) == 0)
		return SLIPRING_WINDOW_FULL;
	order.run = pass_on;
	if (order.deadline_ns == 0)
		order.deadline_ns = handle_deadline_ns(handle, handle_now_ns());
	if (is_large(lane, request)) {
		if (!large_push(handle, request, order.done, order.context,
		    order.deadline_ns - handle_deadline_ns(handle, 0)))
			return handle_fail(handle, SLIPRING_NO_MEMORY, "no memory for a large value");
	} else if (!lane_queue(lane, request, &order, 0)) {
		return handle_fail(handle, SLIPRING_TOO_LARGE, "the operation does not fit in a frame");
	}
	handle->pending++;
	return SLIPRING_OK;
}
