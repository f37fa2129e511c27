#include "serve/redis/run/step_board.h"

#include <stdatomic.h>

enum script_state { SCRIPT_NONE, SCRIPT_RUNNING, SCRIPT_KILLED };

bool
step_board_take_memory(struct step_board *board, uint32_t worker, bool is_needed)
{
	uint32_t nobody = 0;

	if (is_needed)
		board->memory_wanted |= 1u << worker;
	else if (board->memory_wanted != 0)
		return false;
	if (!atomic_compare_exchange_strong(&board->memory_user, &nobody, worker + 1))
		return false;
	board->memory_wanted &= ~(1u << worker);
	return true;
}

void
step_board_give_memory(struct step_board *board, uint32_t worker)
{
	uint32_t self = worker + 1;

	board->memory_wanted &= ~(1u << worker);
	atomic_compare_exchange_strong(&board->memory_user, &self, 0);
}

void
step_board_begin_script(struct step_board *board, uint32_t worker)
{
	board->scripts[worker] = SCRIPT_RUNNING;
}

bool
step_board_is_killed(const struct step_board *board, uint32_t worker)
{
	return board->scripts[worker] == SCRIPT_KILLED;
}

bool
step_board_end_script(struct step_board *board, uint32_t worker)
{
	return atomic_exchange(&board->scripts[worker], SCRIPT_NONE) == SCRIPT_RUNNING;
}

uint32_t
step_board_kill_scripts(struct step_board *board)
{
	uint32_t count = 0;

	for (uint32_t worker = 0; worker < WORKER_MAX; worker++) {
		uint8_t state = SCRIPT_RUNNING;

		atomic_compare_exchange_strong(&board->scripts[worker], &state, SCRIPT_KILLED);
		count += state != SCRIPT_NONE;
	}
	return count;
}

void
step_board_note_long_step(struct step_board *board, uint32_t worker, bool is_running)
{
	if (board && is_running)
		atomic_fetch_or_explicit(&board->long_steps, 1u << worker, memory_order_relaxed);
	else if (board)
		atomic_fetch_and_explicit(&board->long_steps, ~(1u << worker), memory_order_relaxed);
}
