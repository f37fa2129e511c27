/*
 * replay.h - the counters of one sender that a receiver has accepted, so that it accepts none twice.
 *
 * Counters begin at 1, and may arrive out of order. One that is REPLAY_WINDOW or more below the newest is refused.
 * Threads: one. Memory: the caller's; zeros are an empty window.
 */
#ifndef SEAL_REPLAY_H
#define SEAL_REPLAY_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

enum { REPLAY_WINDOW = 1024 };

struct replay_window {
	uint64_t newest;
	uint64_t seen[REPLAY_WINDOW / 64]; /* bit counter % REPLAY_WINDOW */
};

static inline bool
replay_refuses(const struct replay_window *window, uint64_t counter)
{
	if (counter == 0 || (counter <= window->newest && window->newest - counter >= REPLAY_WINDOW))
		return true;
	return counter <= window->newest && window->seen[counter % REPLAY_WINDOW / 64] >> counter % 64 & 1;
}

/* Call it only for a packet whose tag is right. */
static inline void
replay_take(struct replay_window *window, uint64_t counter)
{
	if (counter > window->newest) {
		if (counter - window->newest >= REPLAY_WINDOW)
			memset(window->seen, 0, sizeof window->seen);
		else
			for (uint64_t i = counter - 1; i > window->newest; i--)
				window->seen[i % REPLAY_WINDOW / 64] &= ~(1ull << i % 64);
		window->newest = counter;
	}
	window->seen[counter % REPLAY_WINDOW / 64] |= 1ull << counter % 64;
}

#endif
