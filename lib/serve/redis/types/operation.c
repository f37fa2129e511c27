/* operation.c - within a step, the commands that are one operation on each key (proto/resp/operation.h). */
#include "proto/resp/operation.h"

#include "serve/redis/pages/string.h"
#include "serve/redis/run/attempt.h"
#include "serve/redis/run/reply.h"

static ON_WORKER void
reply_value(struct call *call, const struct request *request, const struct response *response)
{
	struct string string = string_of_value(&call->space, response->value);
	struct byte_range range;

	if (value_is_string_head(response->client_flags, response->value)) {
		const struct tree_head head = storage_head(&call->space, request->key, response->value);

		string = string_of_head(&call->space, &head);
	}
	range = request_bytes(request, string.len);
	reply_string(call, &string, range.from, range.len);
}

/* --- one key ---------------------------------------------------------------------------------- */

static ON_WORKER void
run_operation(struct call *call, const struct resp_command *command, struct request *request)
{
	struct resp_answer answer;
	struct response response;

	if (!call_execute(call, (uint32_t)command->first, request, &response))
		return;
	answer = resp_answer_to(command, request, &response, call->attempt->now);
	switch (answer.kind) {
	case ANSWER_ERROR:
		call_refuse(call, answer.error);
		break;
	case ANSWER_NULL:
		reply_null(call);
		break;
	case ANSWER_INTEGER:
		reply_integer(call, answer.number);
		break;
	case ANSWER_STATUS:
		reply_status(call, answer.text);
		break;
	case ANSWER_TEXT:
		reply_bulk(call, view_text(answer.text));
		break;
	case ANSWER_VALUE:
	case ANSWER_RANGE:
		reply_value(call, request, &response);
		break;
	}
}

void
handle_operation(struct call *call)
{
	const struct resp_command *command = resp_command(call->verb);
	struct request request = { .verb = (uint16_t)call->verb };
	const enum resp_reply_code refusal = command->ask(call->parsed, call->attempt->now, &request);

	if (refusal == RESP_REPLY_COMPOSED)
		run_operation(call, command, &request);
	else if (refusal == RESP_REPLY_BAD_OPTION)
		call_fail_naming(call, resp_reply_text(refusal) + 1, call->args[request.length], view_of(NULL, 0));
	else
		call_refuse(call, refusal);
}

/* SET key value [options] */
void
handle_set(struct call *call)
{
	struct request request = { .verb = RESP_SET };
	struct view equal;
	const enum resp_reply_code refusal = resp_ask_set_if(call->parsed, call->attempt->now, &request, &equal);

	if (refusal != RESP_REPLY_COMPOSED) {
		call_refuse(call, refusal);
	} else if (equal.data) {
		const struct found found = call_find_typed(call, 1, TYPE_STRING);
		const struct string string = call_string(call, &found);

		if (found.exists && string_equals(&string, equal))
			run_operation(call, resp_command(RESP_SET), &request);
		else if (found.exists && (request.options & REQUEST_OLD))
			reply_string(call, &string, 0, string.len);
		else
			reply_null(call);
	} else {
		run_operation(call, resp_command(RESP_SET), &request);
	}
}

/* --- many keys -------------------------------------------------------------------------------- */

/* An error does not undo a write, so all keys are checked before the first one. */
static void
check_keys(struct call *call, uint32_t step)
{
	if ((call->count - 1) % step != 0)
		call_refuse(call, RESP_REPLY_ARITY);
	for (uint32_t key = 1; key < call->count; key += step)
		if (!resp_is_key(call->args[key]))
			call_refuse(call, resp_key_error(call->args[key]));
}

/* Returns whether the operation has found, stored or deleted its key. */
static ON_WORKER bool
treat_key(struct call *call, enum resp_verb verb, uint32_t key)
{
	struct request request = { .verb = (uint16_t)verb };
	struct response response;

	resp_each_operation(&request);
	if (verb == RESP_MSET)
		request.value = call->args[key + 1];
	if (!call_execute(call, key, &request, &response))
		return false;
	if (resp_error_of(response.status) != RESP_REPLY_COUNT) { /* only an abort undoes the earlier writes */
		call_abort(call, response.status == OP_STATUS_TOO_LARGE ? OP_STATUS_OVER_LIMIT : response.status);
		return false;
	}
	if (verb == RESP_MGET && response.status == OP_STATUS_OK && !resp_is_collection(&response))
		reply_value(call, &request, &response);
	else if (verb == RESP_MGET)
		reply_null(call);
	write_set_free_replaced(call->attempt->writes); /* the step may have written any of the keys before */
	return response.status == OP_STATUS_OK;
}

/* Runs the operation of `verb` on all keys. Returns how often it has succeeded. */
static ON_WORKER int64_t
treat_keys(struct call *call, enum resp_verb verb, uint32_t step)
{
	const struct known_key known = call->attempt->known;
	const struct writer region = call->space.region;
	struct view names[LOOK_AHEAD_MAX];
	struct look_ahead ahead;
	int64_t done = 0;

	for (uint32_t key = 1; key < call->count && !call_has_failed(call);) {
		uint32_t count = 0;

		for (; count < LOOK_AHEAD_MAX && key + count * step < call->count; count++)
			names[count] = call->args[key + count * step];
		attempt_look_ahead(call->attempt, names, count, &ahead);
		for (uint32_t i = 0; i < count && !call_has_failed(call); i++, key += step) {
			call->space.region = region; /* many keys with prefixes would fill it */
			call->attempt->known = ahead.keys[i].key.data ? ahead.keys[i] : known;
			done += treat_key(call, verb, key);
		}
		call->attempt->known = known;
	}
	return done;
}

/* DEL, UNLINK, EXISTS, TOUCH, MGET key... */
void
handle_each(struct call *call)
{
	int64_t done;

	check_keys(call, 1);
	if (call->verb == RESP_MGET)
		reply_array(call, call->count - 1);
	done = treat_keys(call, call->verb, 1);
	if (call->verb != RESP_MGET)
		reply_integer(call, done);
}

/* MSET, MSETNX key value... */
void
handle_mset(struct call *call)
{
	bool stores = true;

	check_keys(call, 2);
	for (uint32_t key = 1; call->verb == RESP_MSETNX && stores && key < call->count; key += 2)
		stores = !call_find_named(call, call->args[key]).exists;
	if (stores)
		treat_keys(call, RESP_MSET, 2);
	if (call->verb == RESP_MSETNX)
		reply_integer(call, stores);
	else
		reply_ok(call);
}
