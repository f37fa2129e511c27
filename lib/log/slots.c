#include "log/slots.h"

_Static_assert(sizeof(struct slot_set) + CHANGE_HEADER_LEN + CHANGE_HEADER_LEN + SLOT_STATES_LEN_MAX <= CHANGE_LEN_MAX,
    "the note of evictions and all states fit the room for one record");

static void
note_change(struct log_slots *slots, uint16_t slot)
{
	if (slot_set_has(&slots->is_changed, slot))
		return;
	slot_set_add(&slots->is_changed, slot);
	slots->changed[slots->changed_count++] = slot;
}

static void
set_former_end(struct log_slots *slots, uint16_t slot, uint64_t block)
{
	slots->former_count += (uint32_t)((block != 0) - (slots->former_ends[slot] != 0));
	slots->former_ends[slot] = block;
}

/* --- loading ---------------------------------------------------------------------------------- */

static void
load_state(struct log_slots *slots, uint16_t slot, struct slot_state state)
{
	if (state.grade != SLOT_UNUSABLE || state.position.leader == 0)
		set_former_end(slots, slot, 0);
	else if (slots->states[slot].grade != SLOT_UNUSABLE)
		set_former_end(slots, slot, slots->group_begin);
	slots->states[slot] = state;
}

void
log_slots_load(struct log_slots *slots, const struct log_block *block)
{
	struct reader records = reader_of(block->body.data, block->body.len);
	struct log_record record;

	if (slots->group_begin == 0)
		slots->group_begin = block->number;
	while (log_record_next(&records, &record)) {
		struct reader in = reader_of(record.body.data, record.body.len);
		struct slot_state state = { 0 };
		uint16_t slot;

		while (record.kind == LOG_SLOT_STATES && slot_state_next(&in, &slot, &state))
			load_state(slots, slot, state);
	}
	if (!block->more)
		slots->group_begin = 0;
}

void
log_slots_end_load(struct log_slots *slots, const struct log_manifest *manifest, bool has_tail)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		struct slot_state state = slots->states[slot];

		if (slot_set_has(&manifest->cancelled, slot))
			state = (struct slot_state){ .grade = SLOT_UNUSABLE };
		else if (state.grade == SLOT_COMPLETE && !has_tail)
			state.grade = SLOT_PREFIX;
		if (state.grade != slots->states[slot].grade)
			log_slots_set(slots, slot, state);
	}
}

/* --- changes ---------------------------------------------------------------------------------- */

void
log_slots_set(struct log_slots *slots, uint16_t slot, struct slot_state state)
{
	set_former_end(slots, slot, 0);
	slots->states[slot] = state;
	note_change(slots, slot);
}

/* A stream that restarts repeats changes, and an unusable slot gets its position at the end of its resync. */
void
log_slots_advance(struct log_slots *slots, uint16_t slot, struct slot_position position)
{
	struct slot_state *state = &slots->states[slot];

	if (state->grade == SLOT_UNUSABLE ||
	    (slot_position_has_leader_of(&position, &state->position) && position.number <= state->position.number))
		return;
	if (slot_position_is_exact(&state->position))
		position.leader = (position.leader & ~(uint32_t)SLOT_BASELINE_BITS) | (uint8_t)state->position.leader;
	state->position = position;
	note_change(slots, slot);
}

void
log_slots_make_inexact(struct log_slots *slots, uint16_t slot)
{
	if (slots->states[slot].grade == SLOT_UNUSABLE || !slot_position_is_exact(&slots->states[slot].position))
		return;
	slots->states[slot].position.leader |= SLOT_INEXACT;
	note_change(slots, slot);
}

void
log_slots_flush(struct log_slots *slots, uint16_t slot, uint64_t version)
{
	if (version <= slots->flushed[slot])
		return;
	slots->flushed[slot] = version;
	log_slots_make_inexact(slots, slot);
}

void
log_slots_align(struct log_slots *slots, uint16_t slot, struct slot_position baseline, uint64_t flushed_below)
{
	struct slot_position *position = &slots->states[slot].position;

	if (slots->states[slot].grade == SLOT_UNUSABLE || slots->flushed[slot] >= flushed_below ||
	    position->epoch > baseline.epoch)
		return;
	if (slot_position_has_leader_of(position, &baseline) && position->number > baseline.number)
		baseline.number = position->number;
	*position = baseline;
	note_change(slots, slot);
}

void
log_slots_begin_resync(struct log_slots *slots, uint16_t slot, uint64_t block)
{
	const struct slot_state former = slots->states[slot];

	if (former.grade == SLOT_UNUSABLE)
		return;
	log_slots_set(slots, slot, (struct slot_state){ former.position, SLOT_UNUSABLE });
	set_former_end(slots, slot, former.position.leader != 0 ? block : 0);
}

void
log_slots_drop_formers(struct log_slots *slots)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slots->former_ends[slot] != 0)
			log_slots_set(slots, slot, (struct slot_state){ .grade = SLOT_UNUSABLE });
}

void
log_slots_unfence(struct log_slots *slots, uint16_t slot)
{
	for (uint32_t left = slots->fenced_scopes; left != 0; left &= left - 1)
		slots->fences[__builtin_ctz(left)][slot] = 0;
	slots->fences_seen = 0;
}

void
log_slots_begin_again(struct log_slots *slots)
{
	slots->has_evicted = false;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		log_slots_unfence(slots, slot);
		note_change(slots, slot);
	}
}

/* --- records ---------------------------------------------------------------------------------- */

void
log_slots_compose(struct log_slots *slots, struct writer *out)
{
	const struct slot_state *previous = NULL;
	uint8_t *record;

	if (slots->changed_count == 0)
		return;
	record = log_record_begin(out, LOG_SLOT_STATES);
	for (uint32_t i = 0; i < slots->changed_count; i++) {
		uint16_t slot = slots->changed[i];

		slot_state_compose(out, slot, &slots->states[slot], previous);
		previous = &slots->states[slot];
		slot_set_remove(&slots->is_changed, slot);
	}
	log_record_end(out, record);
	slots->changed_count = 0;
}
