/*
 * blocking.h - a blocking pop, or a read of streams with BLOCK, on its connection. In a transaction or a script it
 *   never waits, and is not here.
 *
 * How: the command stays in the connection's text, and goes to the owner of its keys (single.h) for each try that
 *   pubsub/waiters.h asks for. Nothing behind it is parsed meanwhile.
 * Keys of several slots: the first pass has only an empty request. Then the command is sent once for each key that the
 *   waiter has to check, in their order, until one has an element.
 * Reply of a check that has taken nothing: an integer, which no pop replies. It is the command's timeout in
 *   milliseconds, 0 for none, or TRY_HAS_SEEN if a TRY_LOOK has found an element. A later try replies
 *   TRY_HAS_OTHER_TYPE in place of the timeout if a key has such a value.
 * XREAD with `$`: all its ids follow that integer, with the present last one for each `$`. Later checks use those.
 * Failures: a later try that fails without an effect is repeated until the timeout.
 * Threads: the connection's worker.
 * Memory: the connection's text, which has the keys of its waiter, and `made` for ids.
 */
#ifndef PROTO_RESP_DELEGATE_BLOCKING_H
#define PROTO_RESP_DELEGATE_BLOCKING_H

#include "proto/resp/resp.h"
#include "pubsub/waiters.h"

enum { TRY_HAS_SEEN = -1, TRY_HAS_OTHER_TYPE = -2 };

/* For a command with RESP_FLAG_BLOCKING. */
bool resp_may_wait(const struct resp_parse *p);
void resp_parse_blocking(struct resp_parse *p);
/* Whether a request is a check, and has changed nothing because its keys were empty. */
bool resp_took_nothing(const struct request *request, const struct response *response);
/* For any pass of a blocking pop. Returns false if the response is the command's reply, which the caller composes. */
bool resp_goes_on_blocking(struct resp_compose *c, const struct resp_run *run);

#endif
