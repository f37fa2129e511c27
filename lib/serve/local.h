/*
 * local.h - executes the operations that need no key and no particular worker: kind LOCAL in proto/operation.def.
 *
 * Threads: the worker's lcore. Memory: the burst's scratch.
 */
#ifndef SERVE_LOCAL_H
#define SERVE_LOCAL_H

#include "serve/state.h"

void local_execute(struct serve *serve, const struct now *now, const struct frame *frame, struct request *request,
    struct response *response) ON_WORKER;

#endif
