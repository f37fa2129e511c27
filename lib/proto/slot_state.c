#include "proto/slot_state.h"

enum { SAME_STATE = 0x8000 };

static bool
is_same(const struct slot_state *a, const struct slot_state *b)
{
	return a->grade == b->grade && slot_position_is_same(&a->position, &b->position);
}

void
slot_state_compose(struct writer *out, uint16_t slot, const struct slot_state *state,
    const struct slot_state *previous)
{
	if (previous && is_same(state, previous)) {
		writer_le16(out, slot | SAME_STATE);
		return;
	}
	writer_le16(out, slot);
	writer_u8(out, state->grade);
	writer_le32(out, state->position.leader);
	writer_le64(out, state->position.epoch);
	writer_le64(out, state->position.number);
}

bool
slot_state_next(struct reader *in, uint16_t *slot, struct slot_state *state)
{
	uint16_t word;

	if (in->failed || reader_left(in) == 0)
		return false;
	word = reader_le16(in);
	*slot = word & (uint16_t)~SAME_STATE;
	if (!(word & SAME_STATE)) {
		state->grade = reader_u8(in);
		state->position.leader = reader_le32(in);
		state->position.epoch = reader_le64(in);
		state->position.number = reader_le64(in);
	}
	in->failed |= *slot >= SLOT_COUNT || state->grade > SLOT_COMPLETE;
	return !in->failed;
}
