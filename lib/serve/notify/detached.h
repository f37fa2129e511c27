/*
 * detached.h - closes the connections that would wait in vain while the node is detached (stream_is_detached).
 *
 * Purpose: subscribers, clients that cache and blocked clients send nothing, so no error can reach them. After a reset
 *   they connect again, and behind one address they get to a node that serves.
 * A check that may have taken an element is left to end, as is a write of a client that caches.
 * Threads: the worker's lcore. Memory: none.
 */
#ifndef SERVE_NOTIFY_DETACHED_H
#define SERVE_NOTIFY_DETACHED_H

#include "serve/state.h"

/* Once a burst, before its turns. */
void detached_round(struct serve *serve) ON_WORKER;
/* After a pass, with which the connection may have begun to wait. */
void detached_check(struct serve *serve, uint32_t connection) ON_WORKER;

#endif
