/*
 * single.h - delegated requests that need nothing of their connection: scripts (eval.h), commands that only a handler
 *   runs (serve/redis/run/call.h), and most transactions.
 *
 * How: each is a delegated request (delegate.h) that never falls back. It shares its pass with any other commands,
 *   because each pass costs a send and a commit. Only a blocking pop (blocking.h) is alone.
 *   A read of one collection has REQUEST_AS_READ, so it need not go to the owner.
 * Threads: the connection's worker, and the owner.
 * Memory: a command that has to be rewritten stands in the connection's piece `expanded` until its pass is answered.
 * Bounds: a command has at most LONG_TEXT_MAX bytes.
 */
#ifndef PROTO_RESP_DELEGATE_SINGLE_H
#define PROTO_RESP_DELEGATE_SINGLE_H

#include "proto/resp/delegate/delegate.h"

/* The error of a command whose handler an owner may lack, or else RESP_REPLY_COMPOSED. `ring` may be NULL. */
enum resp_reply_code resp_handler_refusal(const struct resp_command *command, const struct ring_snapshot *ring);
/* Makes the request for the command at hand, which is no script. Returns NULL if it is refused, or must wait. */
struct request *resp_delegate_handled(struct resp_parse *p);
/* The error for a response to such a request that is OVER_LIMIT. */
enum resp_reply_code resp_describe_limit(const struct resp_run *run);

/* At least the length of a command as a RESP array. */
uint64_t resp_single_len(const struct resp_args *args);
/*
 * Makes room for the command at hand in the pass, and for `len` bytes in `expanded`. Otherwise returns false, and the
 * command is refused or left to the next pass.
 */
bool resp_single_admit(struct resp_parse *p, uint64_t len);
/* Makes the request for an admitted command. */
struct request *resp_delegate_single(struct resp_parse *p, const struct resp_survey *survey, struct view key,
    struct view text);
/* The same if resp_reads_one_collection(), its key is valid, and its text is no longer than a value. */
struct request *resp_delegate_read(struct resp_parse *p, struct view text);
/* Where it runs: reads a request that is one command with RESP_FLAG_HANDLED. Returns NULL for any other. */
const struct resp_command *resp_read_single(struct resp_args *args, const struct request *request);

#endif
