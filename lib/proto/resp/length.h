/*
 * length.h - which commands may be longer than a connection's input, and which arguments longer than an item.
 *
 * Purpose: parsers and handlers rely on VALUE_LEN_MAX and RESP_COMMAND_MAX, unless their command is named here.
 * Threads: any. Memory: none.
 */
#ifndef PROTO_RESP_LENGTH_H
#define PROTO_RESP_LENGTH_H

#include "proto/resp/resp.h"

static inline bool
resp_is_long(const struct resp_args *args)
{
	return __builtin_expect(args->longest > VALUE_LEN_MAX || args->text.len > RESP_COMMAND_MAX, 0);
}

/* Why a command may not have an argument of this length, or COMPOSED. With 0: why it may not be long at all. */
enum resp_reply_code resp_length_refusal(const struct resp_command *command, uint32_t argument_len);
/*
 * Why this node cannot store a value of this length, as far as that is known before it has come; or COMPOSED.
 * The key may be empty if it is not known.
 */
enum resp_reply_code resp_room_refusal(const struct stream_facts *facts, const struct resp_command *command,
    struct view key, uint32_t len);

#endif
