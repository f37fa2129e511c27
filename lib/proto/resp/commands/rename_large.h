/*
 * rename_large.h - the passes by which RENAME (rename.c) takes a value of more than 1 MiB to another slot.
 *
 * How: the source's owner runs DUMP, and the connection gathers its parts into a RESTORE for the destination's owner.
 *   That step watches the destination, and returns the version that it has stored. So it is like a conditional SET.
 * Threads: the connection's worker. Memory: the connection's piece `made`, behind what it holds already.
 * Bounds: PAYLOAD_LEN_MAX.
 */
#ifndef PROTO_RESP_COMMANDS_RENAME_LARGE_H
#define PROTO_RESP_COMMANDS_RENAME_LARGE_H

#include "proto/resp/resp.h"

/* The piece must have so much room when the payload is first asked for. */
enum { RENAME_ASKING_LEN = 32 + RESP_KEY_LEN_MAX };

/* Asks for the payload, or for its next part. */
void rename_ask_payload(struct resp_parse *p);
/* Takes the response to that. Returns RESP_REPLY_COUNT, or an error; RESP_REPLY_NO_SUCH_KEY if the source is gone. */
enum resp_reply_code rename_take_payload(struct resp_compose *c, const struct resp_run *run, uint64_t expiry_ms,
    uint32_t string_flags);

static inline bool
rename_has_payload(const struct resp_rename *rename)
{
	return rename->command_at > 0 && rename->parts_left == 0;
}

/* With `version`, only if the destination has that; 0 stands for a missing key. */
void rename_ask_restore(struct resp_parse *p, const uint64_t *version);
/* The response to that as the one to a SET. With an error of RESTORE, it has BAD_REQUEST and the error as its value. */
struct response rename_take_restore(const struct response *response);

#endif
