/*
 * correction.h - listings in a transaction whose step does not have all their keys.
 *
 * Purpose: the connection lists or counts the keys of all shards after the step (proto/resp/delegate/splice.h). The
 *   result must not show the transaction's later writes, so the step replies with a correction that takes them back:
 *   an integer for DBSIZE, and otherwise the keys that those writes change (proto/resp/delegate/changed_keys.h).
 * How: a correction is known only when the step ends. Until then its place in the reply holds a mark.
 * Threads: the owner, or its step thread. Memory: the attempt's reply.
 */
#ifndef SERVE_REDIS_RUN_CORRECTION_H
#define SERVE_REDIS_RUN_CORRECTION_H

#include "serve/redis/run/attempt.h"

/* These return OK, or the reason to abort. */
enum op_status correction_mark_count(struct attempt *attempt, uint8_t database) ON_WORKER;
enum op_status correction_mark_keys(struct attempt *attempt, uint8_t database) ON_WORKER;
/* After the last command: replaces the marks. */
enum op_status correction_finish(struct attempt *attempt) ON_WORKER;

#endif
