/*
 * hoards.h - closes the connections that keep a long text (base/long_text.h) idle while others wait for one.
 *
 * Purpose: an open transaction or a stalled upload would otherwise make all long commands of a node fail.
 * Threads: the worker's lcore. Memory: none.
 */
#ifndef SERVE_HOARDS_H
#define SERVE_HOARDS_H

#include "base/long_text.h"
#include "serve/serve.h"

enum { HOARD_IDLE_MS = LONG_TEXT_WAIT_MS / 2 };

/* Call it when the pool's `refusals` differs from facts.text_refusals. */
void hoards_tick(struct serve *serve, const struct now *now) ON_WORKER;

#endif
