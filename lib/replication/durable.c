/*
 * What replication does for a node with a log (proto/journal.h). cluster/dormant.h has the rules that rely on it.
 *
 * - A job's mail is held until the log has the job. So changes are acknowledged, and slots count as cleared, only then.
 * - In sync implies on disk: a resync ends with a barrier, which also grades its slots complete.
 * - Under a table with dormant or empty slots, the empty ones are cleared, and after a barrier the node has its report.
 * - A node whose disk fails, hangs or is full asks to leave the in-sync sets. Only with a full one does it follow its
 *   leaders meanwhile, so that a flush reaches it if all disks are full.
 */
#include "replication/state.h"

_Static_assert((int)REPL_MAILS_MAX <= (int)JOURNAL_JOBS, "the journal has room for all jobs");

static struct journal *
journal_of(const struct replication *repl)
{
	return repl->config.persistence->journal;
}

/* --- mails ------------------------------------------------------------------------------------ */

static bool
is_safe(const struct replication *repl, const struct mail *mail)
{
	const struct repl_job *job = mail->job;

	return job->journaled <= journal_of(repl)->shards[mail->to].safe;
}

bool
durable_holds(struct replication *repl, struct repl_mail *mail)
{
	struct mail_line *held = &repl->durable.held[mail->mail.to];

	if (!mail->job.is_journaled || (!held->first && is_safe(repl, &mail->mail)))
		return false;
	mail_line_add(held, &mail->mail);
	mail->held_ns = repl->durable.tick_ns;
	if (mail->job.kind == REPL_JOB_APPLY)
		mail->batch->held++;
	return true;
}

static void
release_mail(struct replication *repl, struct repl_mail *mail)
{
	const uint64_t waited_ns = repl->durable.tick_ns - mail->held_ns;

	if (mail->job.kind == REPL_JOB_APPLY) {
		mail->batch->held--;
		mail->batch->disk_ns = waited_ns > mail->batch->disk_ns ? waited_ns : mail->batch->disk_ns;
	}
	repl_on_job_done(repl, mail);
}

static void
release_mails(struct replication *repl)
{
	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		while (repl->durable.held[w].first && is_safe(repl, repl->durable.held[w].first))
			release_mail(repl, (struct repl_mail *)mail_line_take(&repl->durable.held[w]));
}

/* --- streams ---------------------------------------------------------------------------------- */

bool
durable_is_wanted(const struct replication *repl, uint32_t worker, uint64_t number)
{
	const struct persistence_state *state = repl->config.persistence;

	return state && state->durable[worker] >= number && !MUTATED(&repl->config, DURABLE_AT_LEADER_ONLY);
}

bool
durable_is_always(const struct replication *repl)
{
	return repl->config.persistence && repl->config.persistence->mode == PERSISTENCE_ALWAYS &&
	    !MUTATED(&repl->config, DURABLE_AT_LEADER_ONLY);
}

void
durable_note_leading(struct replication *repl, const struct slot_set *slots)
{
	for (uint16_t slot = 0; repl->config.persistence && slot < SLOT_COUNT; slot++)
		if (slot_set_has(slots, slot))
			atomic_store_explicit(&journal_of(repl)->led_epochs[slot], repl->epoch, memory_order_release);
}

/* --- resyncs ---------------------------------------------------------------------------------- */

/* Each of the leader's workers has sent a page, so the streams that have begun are all that there are. */
void
durable_seal_resync(struct replication *repl, struct repl_peer *peer, struct repl_clearing *wanted)
{
	wanted->kind = CLEARING_SEAL;
	wanted->position = (struct slot_position){ .leader = slot_leader_of(peer->boot), .epoch = repl->epoch };
	wanted->stream_count = 1;
	for (uint32_t s = 0; s < WORKER_MAX; s++) {
		wanted->reached[s] = peer->in[s].reached;
		wanted->stream_count = peer->in[s].run != 0 ? s + 1 : wanted->stream_count;
	}
	if (peer->sealing != wanted->run && resync_start_jobs(repl, wanted))
		peer->sealing = wanted->run;
}

/* --- tables ----------------------------------------------------------------------------------- */

/*
 * A slot that was dormant here and has this node in sync was woken with this node's items. So was one in which it is
 * eligible: it has missed the table that woke the slot, and has left the in-sync set since.
 */
void
durable_before_table(struct replication *repl, uint16_t self, const struct slot_set *emptied)
{
	const struct ring_table *table = &repl->ring->table;
	struct repl_durable *durable = &repl->durable;
	struct slot_set woken = { { 0 } };

	slot_set_remove_all(&durable->offered, emptied);
	for (uint16_t slot = 0; repl->replicated && repl->named && slot < SLOT_COUNT; slot++) {
		unsigned rank = slot_set_has(&durable->offered, slot) ? ring_rank(table, slot, self) : RING_OWNERS_MAX;

		if (rank < RING_OWNERS_MAX && ((table->synced[slot] | table->eligible[slot]) >> rank & 1))
			slot_set_add(&woken, slot);
		slot_set_put(&durable->offered, slot, ring_is_dormant(table, slot));
	}
	/* A log does not say under which policy its evictions happened. */
	if (slot_set_any(&woken) && !MUTATED(&repl->config, WAKES_COMPLETE))
		reconcile_doubt(repl, EVICTION_ALL);
	slot_set_add_all(&repl->complete, &woken);
	slot_set_add_all(&durable->ungraded, &woken);
}

void
durable_after_table(struct replication *repl)
{
	struct repl_durable *durable = &repl->durable;
	bool has_empty = false;

	baseline_on_table(repl);
	durable_note_leading(repl, &repl->own);
	if (!repl->replicated)
		durable->ungraded = repl->own;
	for (uint16_t slot = 0; repl->ring->has_disks && slot < SLOT_COUNT; slot++)
		has_empty |= ring_is_emptied(&repl->ring->table, slot);
	durable->grades_due = slot_set_any(&durable->ungraded);
	durable->step = !repl->named || !repl->ring->has_disks ? REPORT_NONE :
	    has_empty ? REPORT_TO_CLEAR : slot_set_any(&durable->offered) ? REPORT_TO_READ : REPORT_NONE;
	for (uint16_t i = 0; i < repl->peer_count; i++)
		repl->peers[i].sealing = 0; /* its job counts only under the table that began it */
}

static void
grade_woken(struct replication *repl)
{
	struct repl_clearing wanted = { .kind = CLEARING_GRADE, .slots = repl->durable.ungraded };

	slot_set_keep_all(&wanted.slots, &repl->complete);
	if (!resync_start_jobs(repl, &wanted))
		return;
	repl->durable.ungraded = (struct slot_set){ { 0 } };
	repl->durable.grades_due = false;
}

/* --- the report ------------------------------------------------------------------------------- */

static void
prepare_report(struct replication *repl)
{
	struct repl_durable *durable = &repl->durable;
	struct repl_clearing wanted = { .kind = durable->step == REPORT_TO_CLEAR ? CLEARING_EMPTY : CLEARING_REPORT };

	if (durable->is_reading) /* for an earlier table, into the same memory */
		return;
	if (journal_of(repl)->reload.is_asked)
		return;
	for (uint16_t slot = 0; wanted.kind == CLEARING_EMPTY && slot < SLOT_COUNT; slot++)
		slot_set_put(&wanted.slots, slot, ring_is_emptied(&repl->ring->table, slot));
	if (!resync_start_jobs(repl, &wanted))
		return;
	durable->is_reading = wanted.kind == CLEARING_REPORT;
	durable->step = REPORT_WAITING;
}

/* A dormant slot's resync has lost its source, so what the log had before it counts again. Returns whether any has. */
static bool
ask_for_reload(struct replication *repl)
{
	struct repl_durable *durable = &repl->durable;
	struct journal *journal = journal_of(repl);

	if (durable->reloaded_epoch == repl->epoch)
		return false;
	CHECK(!journal->reload.is_asked);
	durable->reloaded_epoch = journal->reload.epoch = repl->epoch;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		slot_set_put(&journal->reload.slots, slot, slot_set_has(&durable->offered, slot) &&
		    durable->states[slot].grade == SLOT_UNUSABLE && durable->states[slot].position.leader != 0);
	if (!slot_set_any(&journal->reload.slots))
		return false;
	partial_forget(repl, &journal->reload.slots, FULL_INCOMPLETE);
	journal->reload.is_asked = true;
	return true;
}

void
durable_on_jobs_done(struct replication *repl, const struct repl_clearing *clearing)
{
	repl->durable.is_reading &= clearing->kind != CLEARING_REPORT;
	if (clearing->epoch != repl->epoch)
		return;
	if (clearing->kind == CLEARING_EMPTY)
		repl->durable.step = REPORT_TO_READ;
	else if (clearing->kind == CLEARING_REPORT)
		repl->durable.step = ask_for_reload(repl) ? REPORT_TO_READ : REPORT_READY;
}

bool
replication_has_report(const struct replication *repl)
{
	return repl->durable.step == REPORT_READY && !repl->halts && !repl->log_failed;
}

void
replication_compose_report(const struct replication *repl, struct writer *out)
{
	const struct slot_state *states = repl->durable.states, *previous = NULL;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		if (!slot_set_has(&repl->durable.offered, slot) || states[slot].grade == SLOT_UNUSABLE)
			continue;
		slot_state_compose(out, slot, &states[slot], previous);
		previous = &states[slot];
	}
}

/* --- time ------------------------------------------------------------------------------------- */

bool
durable_is_busy(const struct replication *repl)
{
	const struct repl_durable *durable = &repl->durable;

	return durable->grades_due || durable->step == REPORT_TO_CLEAR || durable->step == REPORT_TO_READ;
}

void
durable_tick(struct replication *repl, struct now now)
{
	const struct persistence_state *state = repl->config.persistence;
	const bool failed = (state->failed && !MUTATED(&repl->config, FAILED_DISK_ACKS)) ||
	    (state->hung && !MUTATED(&repl->config, HUNG_DISK_LEADS));
	/* Dormant slots do not wake with a node that asks to leave, and all their owners may have full disks. */
	const bool withdraws = failed || (state->full && repl->durable.step == REPORT_NONE);

	repl->reports_due |= withdraws != repl->withdraws;
	repl->log_failed = failed;
	repl->withdraws = withdraws;
	repl->durable.tick_ns = now.mono_ns;
	release_mails(repl);
	if (!durable_is_busy(repl) || !repl->settled)
		return;
	if (repl->durable.grades_due)
		grade_woken(repl);
	if (repl->durable.step != REPORT_NONE && repl->durable.step < REPORT_WAITING && repl_is_drained(repl))
		prepare_report(repl);
}
