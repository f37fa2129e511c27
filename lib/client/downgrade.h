/*
 * downgrade.h - lets a handle with options.may_sign sign its frames for a node that cannot seal.
 *
 * Purpose: releases up to 0.2 answer a sealed frame with a plain UNSUPPORTED_VERSION. Anybody can forge that answer, so
 *   it only makes the handle read the node's statistics in signed frames. If they lack the counter of sealed frames,
 *   a holder of the key has proved an earlier release. Until then no key or value of the application is sent, because
 *   operations wait for a cookie.
 * Threads: the handle's. Memory: a lane while it asks.
 */
#ifndef CLIENT_DOWNGRADE_H
#define CLIENT_DOWNGRADE_H

#include <stdbool.h>
#include <stdint.h>

struct lane;
struct slipring;

enum { DOWNGRADE_GAP_MS = 1000 }; /* between two attempts */

struct downgrade {
	bool wanted;       /* a node seems unable to seal */
	bool is_proven;
	bool has_failed;
	uint32_t line;     /* of the statistics: the next to ask for */
	uint64_t next_ns;  /* no attempt begins before */
	struct lane *lane; /* signs; NULL: nothing is being asked */
};

void downgrade_step(struct slipring *handle, uint64_t now_ns);
/* When downgrade_step has something to do; UINT64_MAX: not by itself. */
uint64_t downgrade_deadline(const struct slipring *handle);
void downgrade_close(struct slipring *handle);

#endif
