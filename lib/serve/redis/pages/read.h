/*
 * read.h - answers a read of a large collection with a flat value (proto/flat.h), within an attempt.
 *
 * Threads: the owner. Memory: the value stays in the attempt's workspace until its reply is composed or placed.
 */
#ifndef SERVE_REDIS_PAGES_READ_H
#define SERVE_REDIS_PAGES_READ_H

#include "serve/redis/run/attempt.h"

/* `response` has the head, and keeps it if the wish or attempt->needs_handler says so. A fault ends the attempt. */
void paged_read(struct attempt *attempt, const struct request *request, struct response *response) ON_WORKER;
/* The memory that a head's value and its pages take. */
uint64_t paged_bytes(const struct serve *serve, const struct item *item) ON_WORKER;

#endif
