/* string.c - commands on one string: GET, SET and their kin, counters and ranges (operation.h). */
#include "proto/large_string.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/length.h"
#include "proto/resp/operation.h"

/* --- expiries ----------------------------------------------------------------------- */

static enum resp_reply_code
read_expiry(const struct now *now, struct view arg, bool seconds, bool absolute, uint64_t *expiry_ms)
{
	int64_t number;

	if (!resp_number(arg, &number))
		return RESP_REPLY_NOT_INTEGER;
	if (number <= 0 || (seconds && number > INT64_MAX / 1000) ||
	    (seconds && (number *= 1000, false)) ||
	    (!absolute && __builtin_add_overflow(number, (int64_t)now->wall_ms, &number)))
		return RESP_REPLY_BAD_EXPIRY;
	*expiry_ms = expiry_at(absolute ? now_of_date(now, number) : number);
	return RESP_REPLY_COMPOSED;
}

static bool
is_accepted(struct resp_parse *p, enum resp_reply_code refusal)
{
	if (refusal != RESP_REPLY_COMPOSED)
		resp_refuse(p, refusal);
	return refusal == RESP_REPLY_COMPOSED;
}

bool
resp_expiry(struct resp_parse *p, struct view arg, bool seconds, bool absolute, uint64_t *expiry_ms)
{
	return is_accepted(p, read_expiry(p->pass->now, arg, seconds, absolute, expiry_ms));
}

/* One of EX PX EXAT PXAT, with what it says of the number behind it. */
static bool
is_expiry_word(struct view word, bool *seconds, bool *absolute)
{
	*seconds = resp_is(word, "ex") || resp_is(word, "exat");
	*absolute = resp_is(word, "exat") || resp_is(word, "pxat");
	return *seconds || *absolute || resp_is(word, "px");
}

enum resp_reply_code
resp_read_set_options(const struct now *now, const struct view *args, uint32_t count, bool getex,
    struct resp_set_options *options)
{
	bool seconds = false, absolute = false, was_seconds = false, was_absolute = false;
	struct view expiry = view_of(NULL, 0);

	for (uint32_t i = 0; i < count; i++) {
		bool has_expiry = expiry.data != NULL;

		if (!getex && resp_is(args[i], "nx") && !options->xx && !options->equal.data) {
			options->nx = true;
		} else if (!getex && resp_is(args[i], "xx") && !options->nx && !options->equal.data) {
			options->xx = true;
		} else if (!getex && resp_is(args[i], "ifeq") && i + 1 < count && !options->nx && !options->xx && !options->equal.data) {
			options->equal = args[++i];
		} else if (!getex && resp_is(args[i], "get")) {
			options->get = true;
		} else if (!getex && resp_is(args[i], "keepttl") && !has_expiry) {
			options->keep_ttl = true;
		} else if (getex && resp_is(args[i], "persist") && !has_expiry) {
			options->persist = true;
		} else if (is_expiry_word(args[i], &seconds, &absolute) && i + 1 < count && !options->keep_ttl &&
		    !options->persist && (!has_expiry || (seconds == was_seconds && absolute == was_absolute))) {
			expiry = args[++i];
			was_seconds = seconds;
			was_absolute = absolute;
		} else {
			return RESP_REPLY_SYNTAX;
		}
	}
	options->has_expiry = expiry.data != NULL;
	return options->has_expiry ? read_expiry(now, expiry, was_seconds, was_absolute, &options->expiry_ms) :
	    RESP_REPLY_COMPOSED;
}

bool
resp_set_options(struct resp_parse *p, const struct view *args, uint32_t count, struct resp_set_options *options)
{
	return is_accepted(p, resp_read_set_options(p->pass->now, args, count, false, options));
}

/* --- one value ---------------------------------------------------------------------- */

void
resp_set_request(struct request *request, enum resp_verb verb, const struct resp_set_options *options)
{
	request->op = OP_SET;
	request->flags = 0;
	if (options->nx || verb == RESP_SETNX)
		request->flags |= REQUEST_ADD;
	if (options->xx)
		request->flags |= REQUEST_REPLACE;
	request->options = 0;
	if (options->get || verb == RESP_GETSET)
		request->options |= REQUEST_OLD;
	if (options->keep_ttl)
		request->options |= REQUEST_KEEP_TTL;
	request->expiry_ms = options->has_expiry ? options->expiry_ms : 0;
}

/* With GET the old value is told even if the guard refuses, so it is read first. */
void
resp_set_if_equal(struct resp_parse *p, struct view equal)
{
	struct request set = p->pass->requests[--p->pass->count], *guard;

	if (set.options & REQUEST_OLD)
		resp_request(p, OP_GET)->key = set.key;
	guard = resp_request(p, OP_GUARD);
	guard->key = set.key;
	guard->value = equal;
	guard->options = REQUEST_COMPARE;
	guard->length = 1;
	set.options &= ~(uint32_t)REQUEST_OLD;
	*resp_request(p, OP_SET) = set;
}

enum resp_reply_code
resp_ask_set_if(const struct resp_args *args, const struct now *now, struct request *request, struct view *equal)
{
	const bool has_ttl = request->verb == RESP_SETEX || request->verb == RESP_PSETEX;
	struct resp_set_options options = { .has_expiry = has_ttl };
	enum resp_reply_code code = RESP_REPLY_COMPOSED;

	if (has_ttl)
		code = read_expiry(now, args->at[2], request->verb == RESP_SETEX, false, &options.expiry_ms);
	else if (args->count > args->held)
		code = RESP_REPLY_SYNTAX;
	else if (args->count > 3)
		code = resp_read_set_options(now, args->at + 3, args->count - 3, false, &options);
	resp_set_request(request, request->verb, &options);
	request->value = args->at[has_ttl ? 3 : 2];
	*equal = options.equal;
	return code;
}

/* SETNX, SETEX, PSETEX, GETSET. */
enum resp_reply_code
resp_ask_set(const struct resp_args *args, const struct now *now, struct request *request)
{
	return resp_ask_set_if(args, now, request, &(struct view){ 0 });
}

struct resp_answer
resp_answer_set(const struct request *request, const struct response *response, const struct now *)
{
	if (request->verb == RESP_SETNX)
		return answer_integer(response->status == OP_STATUS_OK);
	if (request->options & REQUEST_OLD)
		return (struct resp_answer){ .kind = response->has_item ? ANSWER_VALUE : ANSWER_NULL };
	return response->status == OP_STATUS_OK ? (struct resp_answer){ ANSWER_STATUS, .text = "OK" } : answer_null();
}

void
resp_parse_set(struct resp_parse *p)
{
	struct request *request = resp_request(p, OP_NONE);
	struct view equal;

	if (!resp_finish_request(p, request, resp_ask_set_if(&p->args, p->pass->now, request, &equal)) || !equal.data)
		return;
	if (!resp_is_long(&p->args) && resp_room(p, RESP_IFEQ_REQUESTS - 1)) {
		resp_set_if_equal(p, equal);
		return;
	}
	p->pass->count--;
	if (!p->retry) /* only a step can compare and store long values at once */
		resp_delegate_handled(p);
}

void
resp_compose_set(struct resp_compose *c, const struct resp_run *run)
{
	const struct response *response = &run->responses[run->count - 1];

	if (run->count < RESP_IFEQ_REQUESTS)
		resp_put_answer(c, run, response,
		    resp_answer_to(run->command, &run->requests[run->count - 1], response, c->reply->now));
	else if (response->status == OP_STATUS_OK)
		resp_bulk(&c->out, run->requests[1].value); /* the guard has found that this was there */
	else if (!resp_failed(c, response))
		resp_put_answer(c, run, run->responses,
		    resp_answer_to(resp_command(RESP_GET), run->requests, run->responses, c->reply->now));
}

enum resp_reply_code
resp_ask_get(const struct resp_args *, const struct now *, struct request *request)
{
	request->op = OP_GET;
	return RESP_REPLY_COMPOSED;
}

struct resp_answer
resp_answer_value(const struct request *, const struct response *response, const struct now *)
{
	if (response->status != OP_STATUS_OK)
		return answer_null();
	return resp_is_collection(response) ? answer_error(RESP_REPLY_WRONG_TYPE) :
	    (struct resp_answer){ .kind = ANSWER_VALUE };
}

enum resp_reply_code
resp_ask_getdel(const struct resp_args *, const struct now *, struct request *request)
{
	request->op = OP_DELETE;
	request->options = REQUEST_OLD;
	return RESP_REPLY_COMPOSED;
}

enum resp_reply_code
resp_ask_delifeq(const struct resp_args *args, const struct now *, struct request *request)
{
	request->op = OP_DELETE;
	request->options = REQUEST_COMPARE;
	request->value = args->at[2];
	return RESP_REPLY_COMPOSED;
}

enum resp_reply_code
resp_ask_getex(const struct resp_args *args, const struct now *now, struct request *request)
{
	struct resp_set_options options = { 0 };
	const enum resp_reply_code code = args->count > args->held ? RESP_REPLY_SYNTAX :
	    resp_read_set_options(now, args->at + 2, args->count - 2, true, &options);

	if (code == RESP_REPLY_COMPOSED) {
		request->op = options.has_expiry || options.persist ? OP_GAT : OP_GET;
		request->expiry_ms = options.expiry_ms;
		request->options = REQUEST_PAST;
	} else if (code != RESP_REPLY_SYNTAX) {
		/* Redis looks for the key before it looks at the time: the complaint is for a key that is there. */
		request->op = OP_META;
		request->length = code;
	}
	return code == RESP_REPLY_SYNTAX ? code : RESP_REPLY_COMPOSED;
}

struct resp_answer
resp_answer_getex(const struct request *request, const struct response *response, const struct now *now)
{
	const struct resp_answer answer = resp_answer_value(request, response, now);

	return request->length != 0 && answer.kind == ANSWER_VALUE ? answer_error(request->length) : answer;
}

/* --- counters ----------------------------------------------------------------------- */

/* INCR, DECR, INCRBY, DECRBY. */
enum resp_reply_code
resp_ask_count(const struct resp_args *args, const struct now *, struct request *request)
{
	const bool down = request->verb == RESP_DECR || request->verb == RESP_DECRBY;
	int64_t delta = 1;

	if (args->count == 3 && !resp_number(args->at[2], &delta))
		return RESP_REPLY_NOT_INTEGER;
	if (down && delta == INT64_MIN)
		return RESP_REPLY_DECR_OVERFLOW;
	request->op = OP_INCR;
	request->options = REQUEST_SIGNED;
	request->delta = (uint64_t)(down ? -delta : delta);
	return RESP_REPLY_COMPOSED;
}

struct resp_answer
resp_answer_count(const struct request *, const struct response *response, const struct now *)
{
	return answer_integer((int64_t)response->number);
}

enum resp_reply_code
resp_ask_incrbyfloat(const struct resp_args *args, const struct now *, struct request *request)
{
	request->op = OP_INCR;
	request->options = REQUEST_FLOAT;
	request->value = args->at[2];
	return RESP_REPLY_COMPOSED;
}

/* --- parts of a value --------------------------------------------------------------- */

enum resp_reply_code
resp_ask_append(const struct resp_args *args, const struct now *, struct request *request)
{
	request->op = OP_APPEND;
	request->options = REQUEST_CREATE_EMPTY;
	request->flags = REQUEST_MAY_PAGE;
	request->value = args->at[2];
	return RESP_REPLY_COMPOSED;
}

struct resp_answer
resp_answer_append(const struct request *, const struct response *response, const struct now *)
{
	if (response->status == OP_STATUS_NOT_STORED) /* a missing key would have been made */
		return answer_error(RESP_REPLY_WRONG_TYPE);
	return answer_integer(response->total_len);
}

/* STRLEN, SETRANGE. */
struct resp_answer
resp_answer_length(const struct request *, const struct response *response, const struct now *)
{
	if (resp_is_collection(response))
		return answer_error(RESP_REPLY_WRONG_TYPE);
	return answer_integer(response->status == OP_STATUS_OK ? response->total_len : 0);
}

enum resp_reply_code
resp_ask_getrange(const struct resp_args *args, const struct now *, struct request *request)
{
	int64_t first, last;

	if (!resp_number(args->at[2], &first) || !resp_number(args->at[3], &last))
		return RESP_REPLY_NOT_INTEGER;
	request->op = OP_GET;
	request_want_bytes(request, first, last);
	return RESP_REPLY_COMPOSED;
}

struct resp_answer
resp_answer_getrange(const struct request *, const struct response *response, const struct now *)
{
	if (response->status != OP_STATUS_OK)
		return (struct resp_answer){ ANSWER_TEXT, .text = "" };
	return resp_is_collection(response) ? answer_error(RESP_REPLY_WRONG_TYPE) :
	    (struct resp_answer){ .kind = ANSWER_RANGE };
}

enum resp_reply_code
resp_ask_setrange(const struct resp_args *args, const struct now *, struct request *request)
{
	const struct view value = args->at[3];
	int64_t offset;

	if (!resp_number(args->at[2], &offset))
		return RESP_REPLY_NOT_INTEGER;
	if (offset < 0)
		return RESP_REPLY_BAD_OFFSET;
	request->op = value.len > 0 ? OP_SETRANGE : OP_META;
	if (value.len == 0)
		return RESP_REPLY_COMPOSED;
	request->offset = (uint32_t)offset;
	request->value = value;
	return offset > STRING_LEN_MAX - (int64_t)value.len ? RESP_REPLY_TOO_LARGE : RESP_REPLY_COMPOSED;
}
