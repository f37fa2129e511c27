#include "replication/warm_restart.h"

#include "proto/request.h"
#include "replication/state.h"
#include "store/protection.h"

enum {
	CLOCK_ERROR_MS = 2000, CLOCK_DRIFT_DIVISOR = 1000, /* two lengths of an absence may differ by this much */
	CLOCK_NOISE_MS = 10, /* two nodes get a table at slightly different times */
};

/* Rounded, because the sum of the shards' budgets depends a little on their number. */
static uint64_t
memory_mib(const struct replication *repl)
{
	struct shard_stats stats;

	store_stats(repl->config.store, &stats);
	return (stats.budget_bytes + (1 << 19)) >> 20;
}

/* --- the note --------------------------------------------------------------------------------- */

bool
warm_compose_note(struct replication *repl, struct writer *out)
{
	const struct repl_absence *absence = &repl->absence;
	uint8_t complete_under = repl->reconcile.complete_under;

	/* A note is still restored if its resync has not begun. */
	if (absence->is_restored && !eviction_covers(absence->complete_under, complete_under))
		complete_under = absence->complete_under;
	if (!repl->ring || !repl->halts || !repl_is_drained(repl))
		return false;
	for (uint32_t w = 0; w < repl->config.worker_count; w++) /* the log has the writes since the last round too */
		partial_record_writes(repl, w, store_submitted(repl->config.store, w));
	writer_le64(out, absence->epoch);
	writer_le64(out, absence->begun_ms);
	writer_le64(out, memory_mib(repl));
	writer_u8(out, (uint8_t)store_eviction(repl->config.store));
	writer_u8(out, complete_under);
	writer_bytes(out, &absence->slots, sizeof absence->slots);
	return slot_set_any(&absence->slots) && partial_compose_in_doubt(repl, &absence->slots, out);
}

void
warm_refuse(struct replication *repl, enum full_cause cause)
{
	repl->absence = (struct repl_absence){ .cause = (uint8_t)cause };
}

/* Returns false if the records are malformed. */
static bool
restore_keys_in_doubt(struct replication *repl, struct reader *in)
{
	struct change name;

	while (change_next(in, &name)) {
		if (name.kind != CHANGE_DELETE || name.key.len > repl->backlog.size / 4)
			return false;
		if (!MUTATED(&repl->config, NOTE_WITHOUT_KEYS))
			backlog_add(&repl->backlog, name.slot, name.key);
	}
	return !in->failed;
}

void
warm_restore(struct replication *repl, struct view note, const struct slot_set *whole)
{
	struct reader in = reader_of(note.data, note.len);
	struct repl_absence absence = { .from = backlog_checkpoint(&repl->backlog), .is_restored = true };
	bool has_same_settings;
	struct view slots;

	CHECK(!repl->ring);
	absence.epoch = reader_le64(&in);
	absence.begun_ms = reader_le64(&in);
	has_same_settings = reader_le64(&in) == memory_mib(repl);
	has_same_settings &= reader_u8(&in) == store_eviction(repl->config.store);
	absence.complete_under = reader_u8(&in);
	slots = reader_view(&in, sizeof absence.slots);
	if (!slots.data || !restore_keys_in_doubt(repl, &in)) {
		warm_refuse(repl, FULL_BAD_NOTE);
		return;
	}
	if (!has_same_settings && !MUTATED(&repl->config, NOTE_WITHOUT_SETTINGS)) {
		warm_refuse(repl, FULL_SETTINGS);
		return;
	}
	if (MUTATED(&repl->config, NOTE_WITHOUT_SETTINGS))
		absence.complete_under = EVICTION_NONE;
	memcpy(&absence.slots, slots.data, sizeof absence.slots);
	if (!slot_set_covers(whole, &absence.slots) && !MUTATED(&repl->config, NOTE_WITHOUT_GRADES)) {
		slot_set_keep_all(&absence.slots, whole);
		absence.cause = FULL_INCOMPLETE;
	}
	repl->absence = absence;
}

/* --- the resync ------------------------------------------------------------------------------- */

enum full_cause
warm_check_clock(const struct replication *repl, struct now now, uint64_t leader_length_ms, struct warm_clock *clock)
{
	const uint64_t length_ms = partial_absence_ms(&repl->absence, now);
	const uint64_t error_ms =
	    length_ms > leader_length_ms ? length_ms - leader_length_ms : leader_length_ms - length_ms;

	if (leader_length_ms == 0)
		return FULL_UNRECORDED;
	if (error_ms > CLOCK_ERROR_MS + length_ms / CLOCK_DRIFT_DIVISOR) {
		*clock = (struct warm_clock){ 0 };
		return MUTATED(&repl->config, RESTART_TRUSTS_CLOCK) ? FULL_NO_CAUSE : FULL_CLOCK;
	}
	/* Never 0: the load has also dropped expired keys whose notification the leader still owes. */
	clock->expiring_ms = MUTATED(&repl->config, RESTART_KEEPS_EXPIRIES) ? 0 : 1 + error_ms * EXPIRY_LEEWAY_DIVISOR;
	clock->behind_ms = length_ms + CLOCK_NOISE_MS < leader_length_ms ? error_ms : 0;
	return FULL_NO_CAUSE;
}

/* The leader has not sent the keys that had expired there before its walk came to them. */
bool
warm_has_expired_keys(struct warm_clock *clock, struct now now)
{
	if (clock->behind_ms != 0 && clock->caught_up_ms == 0)
		clock->caught_up_ms = now.wall_ms + clock->behind_ms;
	return now.wall_ms < clock->caught_up_ms;
}
