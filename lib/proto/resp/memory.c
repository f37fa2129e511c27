/* memory.c - the blocks that a connection keeps between passes (struct resp_memory). */
#include "base/long_text.h"
#include "proto/resp/delegate/parts.h"
#include "proto/resp/delegate/splice.h"
#include "proto/resp/resp.h"

struct resp_memory *
resp_memory(struct resp_state *state, struct blocks *blocks)
{
	if (!state->memory) {
		state->memory = blocks_take(blocks, sizeof *state->memory);
		if (state->memory)
			memset(state->memory, 0, sizeof *state->memory);
	}
	return state->memory;
}

bool
resp_piece_reserve(struct resp_piece *piece, struct blocks *blocks, uint64_t size)
{
	uint8_t *bytes;

	if (size <= piece->size)
		return true;
	if (size > BLOCK_MAX || piece->text)
		return false;
	bytes = blocks_take(blocks, (uint32_t)size);
	if (!bytes)
		return false;
	if (piece->len > 0)
		memcpy(bytes, piece->bytes, piece->len);
	if (piece->bytes)
		blocks_give(blocks, piece->bytes, piece->size);
	piece->bytes = bytes;
	piece->size = blocks_rounded((uint32_t)size);
	return true;
}

bool
resp_piece_lengthen(struct resp_piece *piece, const struct stream_pass *pass, uint64_t size, bool must_grow)
{
	struct long_text *text = piece->text;
	const uint32_t len = piece->len;

	if (size > LONG_TEXT_MAX || !pass->facts->texts || (text && !long_text_grow(text, (uint32_t)size, must_grow)))
		return false;
	if (!text) {
		text = long_text_take(pass->facts->texts, (uint32_t)size, must_grow);
		if (!text)
			return false;
		if (len > 0)
			memcpy(text->bytes, piece->bytes, len);
		resp_piece_give(piece, pass->blocks);
	}
	*piece = (struct resp_piece){ text->bytes, text->size, len, text };
	return true;
}

bool
resp_piece_demand(struct resp_piece *piece, const struct stream_pass *pass, uint64_t size)
{
	if (size > BLOCK_MAX || piece->text)
		return resp_piece_lengthen(piece, pass, size, true);
	return resp_piece_reserve(piece, pass->blocks, size);
}

bool
resp_piece_add(struct resp_piece *piece, struct blocks *blocks, const void *bytes, uint32_t len)
{
	if (!resp_piece_reserve(piece, blocks, (uint64_t)piece->len + len))
		return false;
	if (len > 0)
		memcpy(piece->bytes + piece->len, bytes, len);
	piece->len += len;
	return true;
}

void
resp_piece_give(struct resp_piece *piece, struct blocks *blocks)
{
	if (piece->text)
		long_text_give(piece->text);
	else if (piece->bytes)
		blocks_give(blocks, piece->bytes, piece->size);
	*piece = (struct resp_piece){ 0 };
}

void
resp_forget_watched(struct resp_state *state, struct blocks *blocks)
{
	struct resp_memory *memory = state->memory;

	if (!memory)
		return;
	resp_piece_give(&memory->watched, blocks);
	if (memory->watchers)
		counters_bump(memory->watchers, UINT64_MAX);
	memory->watchers = NULL;
}

void
resp_forget_transaction(struct resp_state *state, struct blocks *blocks)
{
	state->mode &= (uint16_t)~(RESP_MODE_MULTI | RESP_MODE_ABORTED);
	resp_forget_watched(state, blocks);
	if (!state->memory)
		return;
	resp_piece_give(&state->memory->queue, blocks);
	state->memory->queue_count = 0;
}

bool
resp_text_left(const struct resp_memory *memory)
{
	return memory->text_at < memory->text.len;
}

void
resp_forget_text(struct resp_memory *memory, struct blocks *blocks)
{
	resp_piece_give(&memory->text, blocks);
	resp_piece_give(&memory->spent, blocks);
	resp_forget_splice(memory, blocks);
	memory->text_at = memory->text_count = 0;
	memory->text_is_queue = false;
	memory->going = RESP_NONE;
	memory->unfinished = false;
	memory->owed = 0;
}

void
resp_release(struct stream_state *stream_state, struct blocks *blocks)
{
	struct resp_state *state = resp_state(stream_state);

	resp_forget_transaction(state, blocks);
	if (state->memory) {
		resp_forget_text(state->memory, blocks);
		outq_clear(blocks, &state->memory->gathered);
		resp_forget_parts(state->memory, blocks);
		resp_piece_give(&state->memory->expanded, blocks);
		resp_piece_give(&state->memory->gather.piece, blocks);
		resp_piece_give(&state->memory->keys, blocks);
		resp_piece_give(&state->memory->words, blocks);
		resp_piece_give(&state->memory->made, blocks);
		resp_piece_give(&state->memory->replaced, blocks);
		resp_piece_give(&state->memory->sentinel_names, blocks);
		resp_piece_give(&state->memory->name, blocks);
		blocks_give(blocks, state->memory, sizeof *state->memory);
	}
	memset(stream_state, 0, sizeof *stream_state);
}
