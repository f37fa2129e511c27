#include "tests/sim/pipe.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

void
pipes_init(struct pipes *pipes)
{
	CHECK(blocks_init(&pipes->blocks, PIPE_MEMORY));
}

static void
forget(struct pipes *pipes, struct pipe *pipe)
{
	outq_clear(&pipes->blocks, &pipe->out);
	free(pipe->input);
	memset(pipe, 0, sizeof *pipe);
}

void
pipes_deinit(struct pipes *pipes)
{
	for (uint32_t i = 0; i < PIPES_MAX; i++)
		free(pipes->at[i].input);
	blocks_deinit(&pipes->blocks);
}

/* Bytes go to the room first. */
static void
fill(struct pipe *pipe)
{
	uint32_t part = pipe->room_len - pipe->room_used < pipe->input_len ? pipe->room_len - pipe->room_used : pipe->input_len;

	if (!pipe->room || part == 0)
		return;
	memcpy(pipe->room + pipe->room_used, pipe->input, part);
	memmove(pipe->input, pipe->input + part, pipe->input_len - part);
	pipe->room_used += part;
	pipe->input_len -= part;
}

static bool
ready(struct pipe *pipe)
{
	if (!pipe->open)
		return false;
	if (pipe->dead)
		return true;
	if (pipe->closing)
		return false;
	if (pipe->paused)
		return pipe->listens && pipe->finished && !pipe->told;
	fill(pipe);
	if (pipe->room && pipe->room_used < pipe->room_len)
		return pipe->finished && !pipe->told;
	if (!pipe->opened || pipe->again || pipe->room || (pipe->finished && !pipe->told))
		return true;
	return pipe->input_len > pipe->seen && pipe->input_len >= pipe->wanted;
}

bool
pipes_ready(struct pipes *pipes)
{
	for (uint32_t i = 0; i < pipes->used; i++)
		if (ready(&pipes->at[i]))
			return true;
	return false;
}

static struct turn
turn_of(struct pipes *pipes, struct pipe *pipe)
{
	struct turn turn = { .id = pipe->id, .service = pipe->service, .opened = !pipe->opened, .finished = pipe->finished,
		.has_fin = pipe->finished, .peer.local_port = pipe->local_port,
		.closed = pipe->dead, .input = view_of(pipe->input, pipe->input_len), .filled = pipe->room_used, .out = &pipe->out,
		.blocks = &pipes->blocks, .opened_ns = pipe->opened_ns };

	if (pipe->room && pipe->room_used < pipe->room_len)
		turn.input.len = 0;
	pipe->opened = true;
	pipe->again = false;
	pipe->told |= pipe->finished;
	return turn;
}

void
pipes_before(struct pipes *pipes, struct burst *burst)
{
	burst->turns = pipes->turns;
	burst->turn_count = 0;
	pipes->in_round = true;
	for (uint32_t i = 0; i < pipes->used; i++)
		if (ready(&pipes->at[i]))
			pipes->turns[burst->turn_count++] = turn_of(pipes, &pipes->at[i]);
}

static void
apply(struct pipes *pipes, struct pipe *pipe, const struct turn *turn)
{
	if (turn->closed) {
		forget(pipes, pipe);
		return;
	}
	CHECK(turn->consumed <= turn->input.len);
	memmove(pipe->input, pipe->input + turn->consumed, pipe->input_len - turn->consumed);
	pipe->input_len -= turn->consumed;
	pipe->seen = turn->input.len - turn->consumed; /* more may have come during the round */
	pipe->wanted = turn->wanted;
	if (pipe->room_used == pipe->room_len)
		pipe->room = NULL;
	if (turn->room_len > 0) {
		pipe->room = turn->room;
		pipe->room_len = turn->room_len;
		pipe->room_used = 0;
	}
	pipe->paused = turn->pause;
	pipe->listens = turn->listens;
	pipe->again |= turn->again;
	pipe->closing |= turn->close;
	pipe->aborted |= turn->abort;
	pipe->dead |= turn->abort;
}

void
pipes_after(struct pipes *pipes, struct burst *burst)
{
	for (uint32_t i = 0; i < burst->turn_count; i++)
		apply(pipes, &pipes->at[burst->turns[i].id.index], &burst->turns[i]);
	for (uint32_t i = 0; i < burst->resumed_count; i++) {
		struct pipe *pipe = &pipes->at[burst->resumed[i].index];

		if (!pipe->open || pipe->id.generation != burst->resumed[i].generation)
			continue;
		pipe->paused = false;
		pipe->again = true;
	}
	for (uint32_t i = 0; i < burst->reset_count; i++) {
		struct pipe *pipe = &pipes->at[burst->resets[i].index];

		if (pipe->open && pipe->id.generation == burst->resets[i].generation)
			pipe->aborted = pipe->dead = true;
	}
	burst->resumed_count = burst->reset_count = burst->turn_count = 0;
	pipes->in_round = false;
}

struct pipe *
pipe_open(struct pipes *pipes, uint8_t service, struct now now)
{
	for (uint32_t i = 0; i < PIPES_MAX; i++) {
		struct pipe *pipe = &pipes->at[i];

		if (pipe->open)
			continue;
		*pipe = (struct pipe){ .id = { i, ++pipes->generation }, .service = service, .open = true, .opened_ns = now.mono_ns };
		pipe->input = malloc(BLOCK_MAX);
		CHECK(pipe->input);
		pipes->used = i < pipes->used ? pipes->used : i + 1;
		return pipe;
	}
	return NULL;
}

uint32_t
pipe_window(const struct pipe *pipe)
{
	const uint32_t size = pipe->wanted > PIPE_INPUT_MAX / 2 ? BLOCK_MAX : PIPE_INPUT_MAX;

	return size > pipe->input_len ? size - pipe->input_len : 0;
}

uint32_t
pipe_write(struct pipe *pipe, const uint8_t *bytes, uint32_t len)
{
	uint32_t part = len < pipe_window(pipe) ? len : pipe_window(pipe);

	if (part > 0)
		memcpy(pipe->input + pipe->input_len, bytes, part);
	pipe->input_len += part;
	return part;
}

uint32_t
pipe_read(struct pipes *pipes, struct pipe *pipe, uint8_t *bytes, uint32_t size)
{
	uint32_t part = pipe->out.len < size ? pipe->out.len : size;

	if (part == 0 || pipes->in_round)
		return 0;
	outq_read(&pipe->out, 0, bytes, part);
	outq_drop(&pipes->blocks, &pipe->out, part);
	return part;
}
