#include "proto/resp/operation.h"

#include "proto/large_string.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/length.h"

bool
resp_finish_request(struct resp_parse *p, struct request *request, enum resp_reply_code code)
{
	const struct view key = p->args.at[p->command->first];

	if (code == RESP_REPLY_COMPOSED && resp_is_key(key)) {
		request->key = key;
		return true;
	}
	p->pass->count--;
	resp_refuse_at(p, code != RESP_REPLY_COMPOSED ? code : resp_key_error(key), request->length);
	return false;
}

void
resp_parse_operation(struct resp_parse *p)
{
	struct request *request;

	if (resp_is_long(&p->args) && p->command->verb == RESP_DELIFEQ) { /* only a step can compare long values */
		resp_delegate_handled(p);
		return;
	}
	request = resp_request(p, OP_NONE);
	if (resp_finish_request(p, request, p->command->ask(&p->args, p->pass->now, request)) &&
	    (request->op == OP_APPEND || request->op == OP_SETRANGE))
		p->pass->settle = true; /* a write of pages may have to wait */
}

enum resp_reply_code
resp_operation_error(const struct request *request, uint8_t status)
{
	const bool is_float = request->verb == RESP_INCRBYFLOAT;

	if (status == OP_STATUS_BAD_RANGE && (request->options & (REQUEST_SIGNED | REQUEST_FLOAT)))
		return is_float ? RESP_REPLY_NOT_FINITE : RESP_REPLY_OVERFLOW;
	return is_float && status == OP_STATUS_NOT_A_NUMBER ? RESP_REPLY_NOT_FLOAT : resp_error_of(status);
}

/* The owner has cut a large string already. */
static void
put_range(struct resp_compose *c, const struct request *request, struct response part)
{
	if (part.total_len <= VALUE_LEN_MAX) {
		const struct byte_range range = request_bytes(request, part.value.len);

		part.value = view_of(range.len > 0 ? part.value.data + range.from : NULL, range.len);
		part.client_flags = 0;
	}
	resp_value(c, &part);
}

void
resp_put_answer(struct resp_compose *c, const struct resp_run *run, const struct response *response,
    struct resp_answer answer)
{
	switch (answer.kind) {
	case ANSWER_ERROR:
		resp_reply_naming(c, run, answer.error);
		break;
	case ANSWER_NULL:
		resp_null(c);
		break;
	case ANSWER_INTEGER:
		resp_integer(&c->out, answer.number);
		break;
	case ANSWER_STATUS:
		resp_simple(&c->out, answer.text);
		break;
	case ANSWER_TEXT:
		resp_bulk_text(&c->out, answer.text);
		break;
	case ANSWER_VALUE:
		resp_value(c, response);
		break;
	case ANSWER_RANGE:
		put_range(c, run->requests, *response);
		break;
	}
}

void
resp_compose_operation(struct resp_compose *c, const struct resp_run *run)
{
	resp_put_answer(c, run, run->responses,
	    resp_answer_to(run->command, run->requests, run->responses, c->reply->now));
}
