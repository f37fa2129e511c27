/*
 * operation.h - commands that are one operation on one key, such as GET, INCR, EXPIRE and TTL.
 *
 * Purpose: other protocols have these operations too, and an operation is faster than a delegated command: it needs
 *   no write set, any worker or replica can run a read, and replicas need no reply for a retry.
 * How: such a command is two pure functions. `ask` turns its arguments into a request, and `answer` says what the
 *   response means. The connection calls them for a command that is alone. Within a step, one handler calls them for
 *   all of these commands (serve/redis/types/operation.c).
 * Threads: any. Memory: borrowed.
 */
#ifndef PROTO_RESP_OPERATION_H
#define PROTO_RESP_OPERATION_H

#include "proto/resp/resp.h"

struct resp_answer {
	enum {
		ANSWER_ERROR, ANSWER_NULL, ANSWER_INTEGER,
		ANSWER_STATUS, ANSWER_TEXT, /* a simple string, and a bulk string */
		ANSWER_VALUE,               /* the response's value */
		ANSWER_RANGE,               /* its request_bytes() */
	} kind;
	union {
		enum resp_reply_code error;
		int64_t number;
		const char *text;
	};
};

/*
 * `ask` gets a request that has only its verb. It returns COMPOSED or an error, and the caller adds the key. An error
 * names the argument `length`. `answer` gets no response that is an error, and must not rely on request->op.
 */
#define RESP_COMMAND(...)
#define RESP_OPERATION(verb, name, arity, flags, first, last, step, group, since, ask, answer, ...) \
	enum resp_reply_code resp_ask_##ask(const struct resp_args *args, const struct now *now, \
	    struct request *request); \
	struct resp_answer resp_answer_##answer(const struct request *request, const struct response *response, \
	    const struct now *now);
#include "proto/resp/command.def"
#undef RESP_COMMAND

/* As `ask`, for SET. With IFEQ, it also sets *equal. */
enum resp_reply_code resp_ask_set_if(const struct resp_args *args, const struct now *now, struct request *request,
    struct view *equal);

/* The error that a status means for such a request; RESP_REPLY_COUNT: it is none. */
enum resp_reply_code resp_operation_error(const struct request *request, uint8_t status);

/* Completes the request that the command at hand has asked for, or makes it a refusal. Returns false then. */
bool resp_finish_request(struct resp_parse *p, struct request *request, enum resp_reply_code code);
void resp_put_answer(struct resp_compose *c, const struct resp_run *run, const struct response *response,
    struct resp_answer answer);

static inline struct resp_answer
answer_error(enum resp_reply_code error)
{
	return (struct resp_answer){ ANSWER_ERROR, .error = error };
}

static inline struct resp_answer
answer_integer(int64_t number)
{
	return (struct resp_answer){ ANSWER_INTEGER, .number = number };
}

static inline struct resp_answer
answer_null(void)
{
	return (struct resp_answer){ .kind = ANSWER_NULL };
}

/* The answer of a command of this kind, or of SET, to any response. */
static inline struct resp_answer
resp_answer_to(const struct resp_command *command, const struct request *request, const struct response *response,
    const struct now *now)
{
	const enum resp_reply_code error =
	    response->status == OP_STATUS_OK ? RESP_REPLY_COUNT : resp_operation_error(request, response->status);

	if (error != RESP_REPLY_COUNT)
		return answer_error(error);
	return (command->answer ? command->answer : resp_answer_set)(request, response, now);
}

#endif
