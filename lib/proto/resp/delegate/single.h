/*
 * single.h - commands that only the owner of their keys can run: scripts (eval.h), and those that have a handler
 *   (serve/redis/run/call.h).
 *
 * How: outside a delegated transaction, each is a delegated request of its own (delegate.h), and never falls back.
 *   It shares its pass with any other commands, because each pass costs a send and a commit. Only a blocking pop
 *   (blocking.h) is alone. The owner calls the handler directly. A script, and a command within a script or a
 *   transaction, is the only request of a nested pass.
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
/*
 * At the owner: reads a request that is one command with a handler into p->command and p->args. Such a request needs no
 * nested connection. Returns false for any other.
 */
bool resp_read_single(struct resp_parse *p, const struct request *request, const struct delegation *delegation);
/* Makes the request on a nested connection: an OP_COMMAND, which ends the pass, so that p->args stay. */
void resp_parse_nested_single(struct resp_parse *p);

#endif
