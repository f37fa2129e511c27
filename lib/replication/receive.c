/* As a replica: changes of leaders, in their order. */
#include "replication/state.h"

#include <string.h>

/* --- batches ---------------------------------------------------------------------------------- */

struct copies_batch *
copies_batch_take(struct replication *copies, const struct copy_record *record)
{
	uint32_t size = (uint32_t)sizeof(struct copies_batch) + record->body.len;
	struct copies_batch *batch = size <= BLOCK_MAX ? blocks_take(&copies->blocks, size) : NULL;

	if (!batch) {
		copies->counters.dropped++;
		return NULL;
	}
	*batch = (struct copies_batch){ .message = record->message, .upto = record->upto, .leader_ms = record->wall_ms,
		.len = record->body.len, .size = size, .more = record->flags & COPY_MORE, .page = record->flags & COPY_PAGE };
	if (record->body.len > 0)
		memcpy(batch->bytes, record->body.data, record->body.len);
	return batch;
}

void
copies_batch_give(struct replication *copies, struct copies_batch *batch)
{
	CHECK(batch->out == 0);
	if (batch->flushed)
		blocks_give(&copies->blocks, batch->flushed, sizeof *batch->flushed);
	blocks_give(&copies->blocks, batch, batch->size);
}

/* Slots that a peer leads, for a flush of it. Without a peer: those that this node takes over, whose leader may not have told everybody of it. */
static bool
note_flushed(struct replication *copies, const struct copies_peer *peer, struct copies_batch *batch)
{
	if (batch->flushed)
		return true;
	batch->flushed = blocks_take(&copies->blocks, sizeof *batch->flushed);
	if (!batch->flushed)
		return false;
	*batch->flushed = peer ? peer->led : copies->pending;
	return true;
}

bool
copies_divide(struct replication *copies, const struct copies_peer *peer, struct copies_batch *batch)
{
	struct reader in = reader_of(batch->bytes, batch->len);
	struct change change;

	while (change_next(&in, &change)) {
		if (peer && change_names_slots(change.kind))
			copies_flush_restrict(&change, &peer->led);
		if (copies->notes)
			copies_missed_note(copies, &change);
		batch->compares |= change.kind == CHANGE_COMPARE; /* a message of these has no others */
		if (!change_is_flush(&change) && !batch->compares && batch->mark != 0)
			replica_note(&copies->readable, change.slot, batch->mark);
		if (!change_is_flush(&change))
			batch->workers |= 1u << slot_worker(change.slot, copies->config.worker_count);
		else if ((peer && change_names_slots(change.kind)) || note_flushed(copies, peer, batch))
			batch->workers = (1u << copies->config.worker_count) - 1;
		else
			return false;
	}
	copies->counters.malformed += in.failed;
	return !in.failed;
}

/* --- to workers ------------------------------------------------------------------------------- */

bool
copies_batch_start(struct replication *copies, struct copies_batch *batch, enum copying_kind kind)
{
	while (batch->workers != 0) {
		struct repl_mail *mail = copies_mail_take(copies, kind);

		if (!mail)
			return false;
		mail->batch = batch;
		mail->job.changes = view_of(batch->bytes, batch->len);
		mail->job.leader_ms = batch->leader_ms;
		mail->job.slots = batch->flushed;
		batch->out++;
		copies_mail_to(copies, mail, (uint32_t)__builtin_ctz(batch->workers));
		batch->workers &= batch->workers - 1;
	}
	return true;
}

/* The first batches of a line that have been applied are acknowledged. Until they are committed, this node is unsure of them. */
static void
settle_line(struct replication *copies, struct copies_peer *peer, uint32_t stream)
{
	struct copies_inflow *inflow = &peer->in[stream];

	while (inflow->line.first && inflow->line.first->workers == 0 && inflow->line.first->out == 0) {
		struct copies_batch *batch = copies_list_take(&inflow->line);

		inflow->applied = batch->message;
		peer->owes |= 1u << stream;
		if (batch->compares)
			copies_compare_applied(copies, peer, batch);
		else
			copies_list_add(&inflow->unsure, batch);
	}
}

static void
go_on(struct replication *copies, struct copies_peer *peer, uint32_t stream)
{
	struct copies_inflow *inflow = &peer->in[stream];
	struct copies_batch *batch = inflow->line.first, *last;

	while ((last = copies_group_end(copies, batch)) != NULL) {
		for (; batch != last->next; batch = batch->next)
			CHECK(copies_batch_start(copies, batch, COPYING_APPLY));
		if (last->upto > inflow->reached)
			inflow->reached = last->upto;
	}
	settle_line(copies, peer, stream);
}

void
copies_inflow_go_on(struct replication *copies, struct copies_peer *peer)
{
	for (uint32_t s = 0; s < WORKER_MAX; s++)
		if (peer->in[s].line.first)
			go_on(copies, peer, s);
}

void
copies_applied(struct replication *copies, struct repl_mail *mail)
{
	CHECK(mail->batch->out > 0);
	mail->batch->differ += mail->job.keys;
	mail->batch->out--; /* the next tick looks at the line that it stands in */
	copies_mail_give(copies, mail);
}

/* --- messages --------------------------------------------------------------------------------- */

static void
forget_early(struct replication *copies, struct copies_inflow *inflow)
{
	while (inflow->early) {
		struct copies_batch *next = inflow->early->next;

		copies_batch_give(copies, inflow->early);
		inflow->early = next;
	}
	inflow->early_count = 0;
}

/* What some workers were told of may have been applied: that is what this node is unsure of now. */
void
copies_inflow_reset(struct replication *copies, struct copies_inflow *inflow, bool all)
{
	struct copies_batch *batch;

	forget_early(copies, inflow);
	while ((batch = copies_list_take(&inflow->line)) != NULL) {
		if (batch->out == 0 && (batch->workers != 0 || batch->compares)) {
			copies_batch_give(copies, batch);
			continue;
		}
		batch->workers = 0;
		copies_list_add(&inflow->unsure, batch);
	}
	if (all)
		copies_orphans_add(copies, &inflow->unsure, RING_NOBODY);
	inflow->next = 1;
	inflow->run = all ? 0 : inflow->run;
	inflow->behind = false;
}

/* Changes that are committed are with all owners. */
static void
forget_committed(struct replication *copies, struct copies_inflow *inflow, uint64_t committed)
{
	if (MUTATED(&copies->config, UNSURE_FORGOTTEN))
		committed = UINT64_MAX;
	while (inflow->unsure.first && inflow->unsure.first->upto <= committed && inflow->unsure.first->out == 0)
		copies_batch_give(copies, copies_list_take(&inflow->unsure));
}

/* Keeps a message that came before others, in the order of numbers. */
static void
put_early(struct replication *copies, struct copies_inflow *inflow, struct copies_batch *batch)
{
	struct copies_batch **at = &inflow->early;

	while (*at && (*at)->message < batch->message)
		at = &(*at)->next;
	if ((*at && (*at)->message == batch->message) || inflow->early_count == COPIES_EARLY_MAX) {
		copies_batch_give(copies, batch);
		return;
	}
	batch->next = *at;
	*at = batch;
	inflow->early_count++;
}

static bool
take_next(struct replication *copies, struct copies_peer *peer, struct copies_inflow *inflow, struct copies_batch *batch)
{
	/*
	 * A new run repeats changes. If its leader died halfway, keys would be older here than the outcomes say that this node remembers. So workers get an empty
	 * job instead: when that is back, they have applied what they got before.
	 */
	if (batch->upto < inflow->reached && !batch->page && !MUTATED(&copies->config, STEPS_BACK)) {
		batch->len = 0;
		batch->workers = (1u << copies->config.worker_count) - 1;
	}
	if (batch->page && peer->resyncs_us) {
		copies->counters.resync_pages_in++;
		copies->counters.resync_bytes_in += batch->len;
	}
	peer->owes |= (uint32_t)batch->more << (inflow - peer->in); /* the leader hears that its group is arriving */
	batch->mark = copies_reads_mark(copies, peer, (uint32_t)(inflow - peer->in), batch->upto);
	if (!copies_divide(copies, peer, batch)) {
		copies_batch_give(copies, batch);
		return false;
	}
	inflow->next = batch->message + 1;
	copies_list_add(&inflow->line, batch);
	copies->counters.changes_in++;
	copies->counters.bytes_in += batch->len;
	return true;
}

static void
take_message(struct replication *copies, struct copies_peer *peer, const struct copy_record *record)
{
	struct copies_inflow *inflow = &peer->in[record->stream];
	struct copies_batch *batch;

	if (record->message < inflow->next) { /* its acknowledgement was lost */
		peer->owes |= 1u << record->stream;
		return;
	}
	batch = copies_batch_take(copies, record);
	if (!batch)
		return;
	if (record->message > inflow->next && !MUTATED(&copies->config, CHANGES_OVERTAKE)) {
		put_early(copies, inflow, batch);
		return;
	}
	if (!take_next(copies, peer, inflow, batch))
		return;
	while (inflow->early && inflow->early->message == inflow->next) {
		batch = inflow->early;
		inflow->early = batch->next;
		inflow->early_count--;
		if (!take_next(copies, peer, inflow, batch))
			break;
	}
	go_on(copies, peer, record->stream);
}

/* A replica may follow its leader only when both know the same table, and this life stands there. */
static bool
may_follow(const struct replication *copies, const struct copy_record *record)
{
	return copies->copied && copies->named && (record->epoch == copies->epoch || MUTATED(&copies->config, OLD_LEADER_FOLLOWED));
}

void
copies_changes_came(struct replication *copies, struct copies_peer *peer, const struct copy_record *record)
{
	struct copies_inflow *inflow = &peer->in[record->stream];

	if (!may_follow(copies, record)) {
		copies->counters.dropped++;
		if (record->message == 0 || record->epoch <= copies->epoch)
			return; /* it will hear of the newer table, and begin anew; or this one means a former life of ours */
		inflow->run = record->run;
		inflow->behind = true;
		peer->owes |= 1u << record->stream;
		return;
	}
	if (record->run < inflow->run || record->run <= peer->void_run)
		return;
	peer->half |= record->message > 0 && !(record->flags & COPY_READY) && !peer->ready;
	if ((record->flags & COPY_READY) && !peer->ready) {
		peer->ready = copies->readable_due = true;
		peer->half = false;
		copies_orphans_sweep(copies);
	}
	if (record->message > 0 && (record->run > inflow->run || inflow->behind)) {
		copies_inflow_reset(copies, inflow, false);
		inflow->run = record->run;
		inflow->applied = 0;
	}
	forget_committed(copies, inflow, record->committed);
	copies_reads_committed(copies, peer, record->stream, record->committed);
	if (record->message > 0)
		take_message(copies, peer, record);
}
