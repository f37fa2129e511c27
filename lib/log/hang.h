/*
 * hang.h - notices a disk that does not answer.
 *
 * Purpose: the recorder cannot tell, because its thread may be the one that hangs.
 * How: it counts looks and not time, so that a paused process does not blame its disk.
 * Threads: one that does not wait for the disk. Memory: by value, zeroed at first. Pure.
 */
#ifndef LOG_HANG_H
#define LOG_HANG_H

#include "proto/persistence.h"

enum { LOG_HANG_LOOK_MS = 2000, LOG_HANG_LOOKS = 2 };

struct log_hang {
	uint64_t due_ms, beats;
	uint32_t looks; /* in a row that have found no new beat */
};

/* Sets or clears state->hung if a look is due. Returns whether that has changed. */
static inline bool
log_hang_look(struct log_hang *hang, struct persistence_state *state, uint64_t now_ms)
{
	const uint64_t beats = state->beats;
	const bool was_hung = state->hung;

	if (now_ms < hang->due_ms)
		return false;
	*hang = (struct log_hang){ now_ms + LOG_HANG_LOOK_MS, beats, beats == hang->beats ? hang->looks + 1 : 0 };
	state->hung = hang->looks >= LOG_HANG_LOOKS;
	return state->hung != was_hung;
}

#endif
