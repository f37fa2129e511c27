/*
 * Gives owners that have the same items the same position in their logs, so that they can wake a slot together.
 *
 * Writes do that by their numbers (proto/peer/write_numbers.h). A resync, a takeover or a flush leaves positions
 * inexact (proto/slot_state.h). So afterwards the leader chooses a *baseline*: a committed write of each worker. All
 * owners in sync have the writes up to it, and move their positions there. A replica that misses it needs a resync at
 * the next cold start, and nothing worse.
 *
 * Format, in the body of a commit notice: 0 u64 a version above all flushes so far
 *   8 u8 generation   9 a u64 for each worker.
 */
#include "replication/state.h"

#include "proto/peer/write_numbers.h"

/* --- writes ----------------------------------------------------------------------------------- */

void
baseline_number_writes(const struct replication *repl, const struct repl_peer *peer, uint32_t worker, uint64_t next,
    struct writer *out)
{
	uint8_t *record = write_numbers_begin(out, next - peer->out[worker].next);

	if (!record)
		return;
	for (uint64_t number = peer->out[worker].next; number < next; number++) {
		struct store_change write;

		store_change(repl->config.store, worker, number, &write);
		if ((write.kind == CHANGE_SET || write.kind == CHANGE_DELETE) &&
		    slot_set_has(&peer->wanted, write.slot) && !groups_is_void(repl, worker, number, &write))
			write_numbers_add(out, write.slot, (uint32_t)(next - 1 - number));
	}
	write_numbers_end(out, record);
}

/* --- every owner ------------------------------------------------------------------------------ */

static bool
start_jobs(struct replication *repl, const struct slot_set *slots, uint64_t boot, struct view baseline)
{
	struct repl_clearing wanted = { .kind = CLEARING_BASELINE, .slots = *slots, .position.epoch = repl->epoch };
	struct reader in = reader_of(baseline.data, baseline.len);

	slot_set_keep_all(&wanted.slots, &repl->synced);
	wanted.flushed_below = reader_le64(&in);
	wanted.position.leader = slot_leader_exact(boot, reader_u8(&in));
	while (reader_left(&in) > 0 && !in.failed && wanted.stream_count < WORKER_MAX)
		wanted.reached[wanted.stream_count++] = reader_le64(&in);
	return !in.failed && wanted.stream_count > 0 && resync_start_jobs(repl, &wanted);
}

void
baseline_on_notice(struct replication *repl, struct repl_peer *peer, struct view body)
{
	if (body.len < REPL_BASELINE_HEAD_LEN || body.data[8] + 1 == peer->baseline_taken || !repl->cleared)
		return;
	if (start_jobs(repl, &peer->led, peer->boot, body))
		peer->baseline_taken = body.data[8] + 1;
}

/* Without a cause the positions stay. Then they still equal those of an owner that has stopped a little earlier. */
void
baseline_on_table(struct replication *repl)
{
	struct repl_baseline *baseline = &repl->durable.baseline;

	baseline->is_due |= !slot_set_covers(&baseline->synced, &repl->synced) || slot_set_any(&repl->vacated);
	baseline->synced = repl->synced;
	slot_set_add_all(&baseline->synced, &repl->vacated);
	baseline->len = 0;
	for (uint16_t i = 0; i < repl->peer_count; i++) {
		struct repl_peer *peer = &repl->peers[i];

		baseline->is_due |= peer->id != 0 && !slot_set_covers(&peer->was_synced, &peer->synced_slots);
		peer->baseline_taken = 0;
	}
}

/* --- the leader ------------------------------------------------------------------------------- */

void
baseline_tick(struct replication *repl)
{
	struct repl_baseline *baseline = &repl->durable.baseline;
	struct writer out = writer_of(baseline->bytes, sizeof baseline->bytes);
	const uint64_t flushes = store_flushes_staged(repl->config.store);

	if ((!baseline->is_due && flushes == baseline->flushes) || !repl_is_ready(repl) || !repl->ring->has_disks ||
	    repl->log_failed || repl->peer_count == 0)
		return;
	baseline->len = 0;
	writer_le64(&out, store_next_fence(repl->config.store));
	writer_u8(&out, baseline->generation);
	for (uint32_t w = 0; w < repl->config.worker_count; w++) {
		if (repl->commit[w] < repl->lost_upto[w] || repl->commit[w] < store_last_flush(repl->config.store, w))
			return;
		writer_le64(&out, repl->commit[w]);
	}
	if (!start_jobs(repl, &repl->own, repl->config.persistence->journal->boot,
	    view_of(baseline->bytes, (uint32_t)(out.at - baseline->bytes))))
		return;
	baseline->len = (uint32_t)(out.at - baseline->bytes);
	baseline->generation++;
	baseline->flushes = flushes;
	baseline->is_due = false;
	for (uint16_t i = 0; i < repl->peer_count; i++)
		repl->peers[i].baseline_sent = false;
}
