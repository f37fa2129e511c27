#include "base/intake.h"

/* Puts the unread input into the buffer, with room for `more` bytes behind it. */
static bool
reserve(struct blocks *blocks, struct intake *in, uint32_t more)
{
	uint32_t need = in->input.len + more;
	uint8_t *buffer = in->buffer;

	if (buffer && (uint32_t)(in->input.data - buffer) + need <= in->buffer_size)
		return true;
	if (!buffer || need > in->buffer_size)
		buffer = blocks_take(blocks, need);
	if (!buffer)
		return false;
	memmove(buffer, in->input.data, in->input.len);
	if (buffer != in->buffer) {
		if (in->buffer)
			blocks_give(blocks, in->buffer, in->buffer_size);
		in->buffer = buffer;
		in->buffer_size = blocks_rounded(need);
	}
	in->input.data = buffer;
	return true;
}

bool
intake_append(struct blocks *blocks, struct intake *in, struct view bytes)
{
	if (bytes.len == 0)
		return true;
	if (!reserve(blocks, in, bytes.len))
		return false;
	memcpy(in->buffer + (in->input.data - in->buffer) + in->input.len, bytes.data, bytes.len);
	in->input.len += bytes.len;
	return true;
}

bool
intake_keep(struct blocks *blocks, struct intake *in)
{
	if (in->input.len > 0)
		return reserve(blocks, in, 0);
	if (in->buffer)
		blocks_give(blocks, in->buffer, in->buffer_size);
	in->buffer = NULL;
	in->input = view_of(NULL, 0);
	return true;
}

bool
intake_consume(struct intake *in, const struct turn *turn)
{
	in->input = view_after(in->input, turn->consumed);
	in->wanted = turn->wanted < BLOCK_MAX ? turn->wanted : BLOCK_MAX;
	if (!turn->room) {
		if (!intake_is_filling(in))
			in->room = NULL;
		return false;
	}
	in->room = turn->room;
	in->room_len = turn->room_len;
	in->filled = in->input.len < in->room_len ? in->input.len : in->room_len;
	if (in->filled > 0)
		memcpy(in->room, in->input.data, in->filled);
	in->input = view_after(in->input, in->filled);
	return !intake_is_filling(in);
}

void
intake_clear(struct blocks *blocks, struct intake *in)
{
	if (in->buffer)
		blocks_give(blocks, in->buffer, in->buffer_size);
	*in = (struct intake){ .buffer = NULL };
}
