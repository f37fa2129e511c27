/*
 * plain.h - the short way for what most RESP traffic is: GET and SET without options, on a connection at rest.
 *
 * Purpose: these two need neither an array of arguments, nor the table of commands, nor a composer of their own.
 *   The replies of handlers, and +QUEUED, need no composer either.
 * Threads: the connection's worker. Memory: borrowed.
 * Invariants: 1. Requests and replies equal those of parse.c and compose.c, which take whatever is declined here
 *   (tests/unit/test_resp_plain.c).
 */
#ifndef PROTO_RESP_PLAIN_H
#define PROTO_RESP_PLAIN_H

#include "proto/resp/resp.h"

/* Parses the plain commands that a new pass begins with. Returns whether they are all of its input. */
bool resp_plain_parse(struct stream_pass *pass);
/* Appends the reply to the command that begins with request i, if that is a plain one which has succeeded. */
bool resp_plain_compose(struct resp_compose *c, uint32_t i);

#endif
