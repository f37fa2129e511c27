/*
 * key_count.h - DBSIZE in a transaction whose step has the keys of only one slot.
 *
 * Purpose: the connection counts the keys of all shards after the step (proto/resp/delegate/splice.h). That count must
 *   not show the transaction's later writes, so the step replies with an integer that takes them back.
 * How: the integer is known only when the step ends. Until then its place in the reply holds a mark.
 * Threads: the owner, or its step thread. Memory: the attempt's reply.
 */
#ifndef SERVE_REDIS_RUN_KEY_COUNT_H
#define SERVE_REDIS_RUN_KEY_COUNT_H

#include "serve/redis/run/attempt.h"

/* Runs a DBSIZE. Returns OK, or the reason to abort. */
enum op_status key_count_mark(struct attempt *attempt, uint8_t database) ON_WORKER;
/* After the last command: replaces the marks. */
void key_count_finish(struct attempt *attempt) ON_WORKER;

#endif
