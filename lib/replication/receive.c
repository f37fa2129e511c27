/* The replica's end of a stream: orders a leader's changes, has workers apply them, and acknowledges them. */
#include "base/prefetch.h"
#include "replication/state.h"

#include <stdlib.h>
#include <string.h>

#include "store/hugemem.h"

/* --- batches ---------------------------------------------------------------------------------- */

/* Then the pages of a large group's buffers must not stay with the process, because items will take their place. */
static bool
has_memory_limit(const struct replication *repl)
{
	return store_overhead_max(repl->config.store) != UINT64_MAX;
}

/* A group or a report counts only as a whole, so it must not wait for blocks, or leave none to other streams. */
static bool
needs_own_memory(const struct replication *repl, const struct repl_record *record)
{
	return (record->kind == REPL_IN_DOUBT || (record->kind == REPL_CHANGES && (record->flags & REPL_MORE))) &&
	    repl->blocks.used + BLOCK_MAX > repl->blocks.region_size / (has_memory_limit(repl) ? 16 : 4);
}

struct repl_batch *
repl_batch_take(struct replication *repl, const struct repl_record *record)
{
	uint32_t size = (uint32_t)sizeof(struct repl_batch) + record->body.len;
	const bool is_apart = needs_own_memory(repl, record);
	struct repl_batch *batch = NULL;

	if (size <= BLOCK_MAX)
		batch = is_apart ? malloc(size) : blocks_take(&repl->blocks, size);
	if (!batch) {
		repl->counters.dropped++;
		return NULL;
	}
	*batch = (struct repl_batch){ .message = record->message, .upto = record->upto, .leader_ms = record->wall_ms,
		.epoch = repl->epoch, .len = record->body.len, .size = size, .more = record->flags & REPL_MORE,
		.page = record->flags & REPL_PAGE, .durable = record->flags & REPL_DURABLE,
		.is_takeover = !(record->flags & REPL_READY), .is_apart = is_apart };
	if (record->body.len > 0)
		memcpy(batch->bytes, record->body.data, record->body.len);
	return batch;
}

void
repl_batch_give(struct replication *repl, struct repl_batch *batch)
{
	CHECK(batch->out == 0);
	if (batch->flushed)
		blocks_give(&repl->blocks, batch->flushed, sizeof *batch->flushed);
	if (batch->is_apart && has_memory_limit(repl))
		hugemem_release(batch->bytes, batch->size - sizeof *batch);
	if (batch->is_apart)
		free(batch);
	else
		blocks_give(&repl->blocks, batch, batch->size);
}

/*
 * Limits the flushes of a batch that is to be staged again to the slots that this node takes over, because their former
 * leader's flush may not have reached all owners.
 */
static bool
attach_flushed_slots(struct replication *repl, struct repl_batch *batch)
{
	if (batch->flushed)
		return true;
	batch->flushed = blocks_take(&repl->blocks, sizeof *batch->flushed);
	if (!batch->flushed)
		return false;
	*batch->flushed = repl->pending;
	return true;
}

/* Cells that are about to get a batch's serial number. They are prefetched meanwhile, because they come at random. */
struct notes {
	uint32_t cells[32];
	uint32_t count;
};

static void
notes_flush(struct replication *repl, struct notes *notes, uint64_t serial)
{
	for (uint32_t i = 0; i < notes->count; i++)
		atomic_store_explicit(&repl->readable.cells[notes->cells[i]], serial, memory_order_release);
	notes->count = 0;
}

/* No client reads a page at a replica. A flush needs no note either, because it only makes reads miss. */
static void
notes_add(struct replication *repl, struct notes *notes, const struct change *change, uint64_t serial)
{
	uint32_t cell;

	if (!change_is_write(change->kind) || key_is_page(change->key))
		return;
	if (notes->count == sizeof notes->cells / sizeof *notes->cells)
		notes_flush(repl, notes, serial);
	cell = MUTATED(&repl->config, DOUBT_BY_SLOT) ? change->slot : replica_cell(change->key);
	prefetch_write(&repl->readable.cells[cell]);
	notes->cells[notes->count++] = cell;
}

static void
weigh_change(struct replication *repl, struct repl_batch *batch, const struct change *change)
{
	if (!change_is_store(change->kind))
		return;
	batch->items++;
	batch->item_bytes += change_stored_len(change);
	if (change->kind != CHANGE_PATCH)
		return;
	batch->weight += change_stored_len(change);
	repl->counters.patches_in++;
}

bool
receive_assign_workers(struct replication *repl, const struct repl_peer *peer, struct repl_batch *batch)
{
	struct reader in = reader_of(batch->bytes, batch->len);
	struct notes notes = { .count = 0 };
	struct change change;

	batch->lacks_flushes = true;
	batch->weight = batch->len;
	while (change_next(&in, &change)) {
		batch->lacks_flushes &= !change_is_flush(change.kind);
		if (peer && change_is_flush(change.kind))
			flushes_restrict(&change, &peer->led);
		if (repl->recording)
			partial_record_change(repl, &change);
		weigh_change(repl, batch, &change);
		batch->compares |= change.kind == CHANGE_COMPARE; /* never mixed with other kinds */
		if (batch->serial != 0)
			notes_add(repl, &notes, &change, batch->serial);
		if (batch->page && change_is_floor(&change)) /* the leader may have another number of workers */
			batch->workers = (1u << repl->config.worker_count) - 1;
		if (!change_is_flush(change.kind))
			batch->workers |= 1u << slot_worker(change.slot, repl->config.worker_count);
		else if (peer || attach_flushed_slots(repl, batch))
			batch->workers = (1u << repl->config.worker_count) - 1;
		else
			return false;
	}
	notes_flush(repl, &notes, batch->serial);
	repl->counters.malformed += in.failed;
	return !in.failed;
}

/* --- to workers ------------------------------------------------------------------------------- */

bool
receive_start_batch(struct replication *repl, struct repl_batch *batch, enum repl_job_kind kind, uint32_t later)
{
	while (batch->workers != 0) {
		struct repl_mail *mail = repl_mail_take(repl, kind);

		if (!mail)
			return false;
		mail->batch = batch;
		mail->job.changes = view_of(batch->bytes, batch->len);
		mail->job.leader_ms = batch->leader_ms;
		mail->job.slots = batch->flushed;
		mail->job.safety = batch->durable ? REPL_JOB_SYNCED : REPL_JOB_WRITTEN;
		if (!batch->page)
			mail->job.position = batch->log_position;
		mail->job.is_takeover = batch->is_takeover;
		mail->job.is_in_resync = batch->is_in_resync;
		mail->job.more = later >> __builtin_ctz(batch->workers) & 1;
		batch->out++;
		repl->fullness.applying[__builtin_ctz(batch->workers)] += kind == REPL_JOB_APPLY ? batch->weight : 0;
		repl_mail_send(repl, mail, (uint32_t)__builtin_ctz(batch->workers));
		batch->workers &= batch->workers - 1;
	}
	return true;
}

/*
 * Acknowledges the batches at the head of the line that have been applied. They stay in doubt until they are committed.
 */
static void
acknowledge_applied(struct replication *repl, struct repl_peer *peer, uint32_t stream)
{
	struct repl_inflow *inflow = &peer->in[stream];

	if (repl->lacks_base)
		return;
	while (inflow->line.first && inflow->line.first->workers == 0 && inflow->line.first->out == 0) {
		struct repl_batch *batch = repl_list_take(&inflow->line);

		if (!(peer->acks_due >> stream & 1) || batch->disk_ns > inflow->disk_ns)
			inflow->disk_ns = batch->disk_ns;
		inflow->applied = batch->message;
		peer->acks_due |= 1u << stream;
		if (batch->misfits & PATCH_WANTED)
			compare_ask_for(repl, peer, batch, PATCH_WANTED, REPL_NO_BASE);
		if (batch->compares)
			compare_on_applied(repl, peer, batch);
		else
			repl_list_add(&inflow->in_doubt, batch);
	}
}

static uint32_t
workers_after(const struct repl_batch *batch, const struct repl_batch *last)
{
	uint32_t workers = 0;

	for (; batch != last; batch = batch->next)
		workers |= batch->next->workers;
	return workers;
}

static void
dispatch_batches(struct replication *repl, struct repl_peer *peer, uint32_t stream)
{
	struct repl_inflow *inflow = &peer->in[stream];
	struct repl_batch *batch = inflow->line.first, *last;

	while ((last = groups_last_batch(repl, batch)) != NULL && fullness_admits(repl, peer, stream, batch)) {
		for (; batch != last->next; batch = batch->next)
			CHECK(batch->workers == 0 ||
			    receive_start_batch(repl, batch, REPL_JOB_APPLY, workers_after(batch, last)));
		if (last->upto > inflow->reached)
			inflow->reached = last->upto;
	}
	acknowledge_applied(repl, peer, stream);
}

void
receive_resume(struct replication *repl, struct repl_peer *peer)
{
	for (uint32_t s = 0; s < WORKER_MAX; s++)
		if (peer->in[s].line.first)
			dispatch_batches(repl, peer, s);
}

void
receive_on_applied(struct replication *repl, struct repl_mail *mail)
{
	CHECK(mail->batch->out > 0);
	repl->fullness.applying[mail->mail.to] -= mail->batch->weight;
	if (mail->job.misfits != 0)
		patches_on_misfits(repl, mail);
	mail->batch->differ += mail->job.keys;
	mail->batch->out--; /* the next tick acknowledges it */
	repl_mail_give(repl, mail);
}

/* --- messages --------------------------------------------------------------------------------- */

static void
forget_early(struct replication *repl, struct repl_inflow *inflow)
{
	while (inflow->early) {
		struct repl_batch *next = inflow->early->next;

		repl_batch_give(repl, inflow->early);
		inflow->early = next;
	}
	inflow->early_count = 0;
}

/* A batch that some workers have got may have been applied, so it becomes a batch in doubt. */
void
receive_reset(struct replication *repl, struct repl_inflow *inflow, bool all)
{
	struct repl_batch *batch;

	forget_early(repl, inflow);
	while ((batch = repl_list_take(&inflow->line)) != NULL) {
		if (batch->out == 0 && (batch->workers != 0 || batch->compares)) {
			repl_batch_give(repl, batch);
			continue;
		}
		batch->workers = 0;
		repl_list_add(&inflow->in_doubt, batch);
	}
	if (all)
		takeover_add_orphans(repl, &inflow->in_doubt, RING_NOBODY);
	/* `run` may already name a run whose messages were dropped, and a full replica acknowledges at any time. */
	inflow->next = 1;
	inflow->applied = 0;
	inflow->run = all ? 0 : inflow->run;
	inflow->behind = false;
}

/* All owners have the committed changes, so these are no longer in doubt. */
static void
forget_committed(struct replication *repl, struct repl_inflow *inflow, uint64_t committed)
{
	if (MUTATED(&repl->config, UNSURE_FORGOTTEN))
		committed = UINT64_MAX;
	while (inflow->in_doubt.first && inflow->in_doubt.first->upto <= committed && inflow->in_doubt.first->out == 0)
		repl_batch_give(repl, repl_list_take(&inflow->in_doubt));
}

/* Buffers a message that has arrived out of order. */
static void
put_early(struct replication *repl, struct repl_inflow *inflow, struct repl_batch *batch)
{
	struct repl_batch **at = &inflow->early;

	while (*at && (*at)->message < batch->message)
		at = &(*at)->next;
	if ((*at && (*at)->message == batch->message) || inflow->early_count == REPL_EARLY_MAX) {
		repl_batch_give(repl, batch);
		return;
	}
	batch->next = *at;
	*at = batch;
	inflow->early_count++;
}

static bool
enqueue_batch(struct replication *repl, struct repl_peer *peer, struct repl_inflow *inflow, struct repl_batch *batch)
{
	/*
	 * A new run repeats changes. If they were applied again and the leader died halfway, keys would be older than
	 * the outcomes that this node remembers. So workers get an empty job instead. When it returns, they have
	 * applied the earlier ones.
	 */
	if (batch->upto < inflow->reached && !batch->page && !MUTATED(&repl->config, STEPS_BACK)) {
		batch->len = 0;
		batch->workers = batch->more ? 0 : (1u << repl->config.worker_count) - 1;
	}
	if (repl->config.persistence) {
		batch->log_position = (struct slot_position){ repl->epoch, batch->upto, slot_leader_of(peer->boot) };
		/* The sync covers what other workers have got of the stream before. */
		batch->workers |= batch->durable && !batch->more ? (1u << repl->config.worker_count) - 1 : 0;
	}
	batch->is_in_resync = peer->resyncs_us;
	if (batch->page && peer->resyncs_us) {
		repl->counters.resync_pages_in++;
		repl->counters.resync_bytes_in += batch->len;
	}
	/* acknowledge that a part of a group has arrived */
	peer->acks_due |= (uint32_t)batch->more << (inflow - peer->in);
	batch->serial = reads_on_changes(repl, peer, (uint32_t)(inflow - peer->in), batch->upto);
	if (!receive_assign_workers(repl, peer, batch)) {
		repl_batch_give(repl, batch);
		return false;
	}
	inflow->next = batch->message + 1;
	repl_list_add(&inflow->line, batch);
	repl->counters.changes_in++;
	repl->counters.bytes_in += batch->len;
	return true;
}

static void
take_message(struct replication *repl, struct repl_peer *peer, const struct repl_record *record)
{
	struct repl_inflow *inflow = &peer->in[record->stream];
	struct repl_batch *batch;

	if (record->message < inflow->next) { /* its acknowledgement was lost */
		peer->acks_due |= 1u << record->stream;
		return;
	}
	batch = repl_batch_take(repl, record);
	if (!batch)
		return;
	if (record->message > inflow->next && !MUTATED(&repl->config, CHANGES_OVERTAKE)) {
		put_early(repl, inflow, batch);
		return;
	}
	if (!enqueue_batch(repl, peer, inflow, batch))
		return;
	while (inflow->early && inflow->early->message == inflow->next) {
		batch = inflow->early;
		inflow->early = batch->next;
		inflow->early_count--;
		if (!enqueue_batch(repl, peer, inflow, batch))
			break;
	}
	dispatch_batches(repl, peer, record->stream);
}

/* A replica accepts changes only from its own epoch, and only if the table names this process. */
static bool
may_follow(const struct replication *repl, const struct repl_record *record)
{
	return repl->replicated && repl->named && !repl->log_failed && !repl->lacks_base &&
	    (record->epoch == repl->epoch || MUTATED(&repl->config, OLD_LEADER_FOLLOWED));
}

void
receive_on_changes(struct replication *repl, struct repl_peer *peer, const struct repl_record *record)
{
	struct repl_inflow *inflow = &peer->in[record->stream];

	if (!may_follow(repl, record)) {
		repl->counters.dropped++;
		if (record->message == 0 || record->epoch <= repl->epoch)
			/*
			 * The sender restarts its stream when it gets the newer table. Or this table names an earlier
			 * process of this node.
			 */
			return;
		inflow->run = record->run;
		inflow->behind = true;
		peer->acks_due |= 1u << record->stream;
		return;
	}
	if (record->run < inflow->run || record->run <= peer->void_run)
		return;
	peer->sent_before_ready |= record->message > 0 && !(record->flags & REPL_READY) && !peer->ready;
	if ((record->flags & REPL_READY) && !peer->ready) {
		peer->ready = repl->readable_due = true;
		peer->sent_before_ready = false;
		read_grants_ask_soon(peer);
		takeover_sweep_orphans(repl);
	}
	if (record->message > 0 && (record->run > inflow->run || inflow->behind)) {
		receive_reset(repl, inflow, false);
		inflow->run = record->run;
	}
	forget_committed(repl, inflow, record->committed);
	if (!(record->flags & REPL_FLUSHING))
		reads_on_commit(repl, peer, record->stream, record->committed);
	if (record->message > 0)
		take_message(repl, peer, record);
	else if (repl->config.persistence)
		baseline_on_notice(repl, peer, record->body);
}
