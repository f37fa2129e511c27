/*
 * step_board.h - what the long steps (long_step.h) of a node's workers share.
 *
 * Memory for large steps: one step at a time may use resp.step_memory. Steps that are known to need it go first.
 * Scripts: SCRIPT KILL ends those that are running as long steps. Any other is over within milliseconds.
 * Threads: any worker and its step thread; atomics. Memory: the caller's, all zero at first.
 */
#ifndef SERVE_REDIS_RUN_STEP_BOARD_H
#define SERVE_REDIS_RUN_STEP_BOARD_H

#include <stdbool.h>
#include <stdatomic.h>
#include <stdint.h>

#include "base/long_text.h"

struct step_board {
	_Atomic uint32_t memory_user;   /* the worker's number plus 1, or 0 */
	_Atomic uint32_t memory_wanted; /* a bit for each worker that waits for it */
	_Atomic uint8_t scripts[WORKER_MAX];
	struct long_text_pool texts;    /* of all connections */
	_Atomic uint32_t long_steps;    /* a bit for each worker that runs one */
};

/* These two accept NULL for a node without a board. */
void step_board_note_long_step(struct step_board *board, uint32_t worker, bool is_running);

static inline bool
step_board_is_busy(const struct step_board *board, uint32_t worker)
{
	return board && (atomic_load_explicit(&board->long_steps, memory_order_relaxed) >> worker & 1);
}

/* With `is_needed`, a worker that gets false counts as waiting until it succeeds or calls step_board_give_memory(). */
bool step_board_take_memory(struct step_board *board, uint32_t worker, bool is_needed);
void step_board_give_memory(struct step_board *board, uint32_t worker);

void step_board_begin_script(struct step_board *board, uint32_t worker);
bool step_board_is_killed(const struct step_board *board, uint32_t worker);
/* Returns false if the script was killed, and its step must be aborted. */
bool step_board_end_script(struct step_board *board, uint32_t worker);
/* Returns how many scripts will end for that. */
uint32_t step_board_kill_scripts(struct step_board *board);

#endif
