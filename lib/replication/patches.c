/*
 * Patches (store/staged_patch.h) between a leader and its replicas.
 *
 * The leader sends a patch only if the replica has been sent its base, and nothing after it. So a replica needs no rule
 *   for repeats, and a patch that does not fit, a *misfit*, means that the replica has evicted the key, or a fault.
 * The replica's worker removes the key of a misfit. If the key may be evicted, the replica acknowledges the write, and
 *   asks for the whole key. If the key is protected, it acknowledges nothing more until it has left the in-sync set.
 */
#include "replication/state.h"

/*
 * Whole values go to a peer in a resync, whose pages overtake changes. They also go wherever a run may repeat a change,
 * or where the write before it ran under another table, and so may not have been sent to this peer.
 */
uint64_t
patches_first(const struct replication *repl, const struct repl_peer *peer, uint32_t worker)
{
	const struct repl_stream *stream = &peer->out[worker];
	const uint64_t whole_upto =
	    stream->whole_upto > repl->lost_upto[worker] ? stream->whole_upto : repl->lost_upto[worker];

	if (!peer->takes_patches || !repl_is_ready(repl) ||
	    (peer->needs_resync && !MUTATED(&repl->config, PATCHES_IN_RESYNC)))
		return UINT64_MAX;
	return whole_upto < stream->next ? stream->next : whole_upto + 1;
}

static void
give_up_slot(struct replication *repl, uint16_t slot)
{
	struct slot_set slots = { { 0 } };

	if (!slot_set_has(&repl->complete, slot) || MUTATED(&repl->config, MISFIT_ACKNOWLEDGED))
		return;
	slot_set_add(&slots, slot);
	partial_forget(repl, &slots, FULL_INCOMPLETE);
	slot_set_remove(&repl->complete, slot);
	slot_set_remove(&repl->synced, slot);
	slot_set_remove(&repl->blank, slot);
	slot_set_add(&repl->no_data, slot);
	repl->counters.slots_without_data++;
	repl->any_no_data = repl->lacks_base = repl->reports_due = repl->readable_due = true;
}

/* Other workers may still be writing the states of their own records. */
void
patches_on_misfits(struct replication *repl, const struct repl_mail *mail)
{
	struct reader in = reader_of(mail->job.changes.data, mail->job.changes.len);
	struct change change;

	mail->batch->misfits |= mail->job.misfits;
	while (change_next(&in, &change)) {
		if (change.kind != CHANGE_PATCH || !(change.state & PATCH_DROPPED) ||
		    slot_worker(change.slot, repl->config.worker_count) != mail->mail.to)
			continue;
		repl->counters.misfits++;
		if (change.state & PATCH_LOST)
			give_up_slot(repl, change.slot);
	}
}
