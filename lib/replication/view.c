#include "replication/view.h"

#include <string.h>

#include "replication/census.h"
#include "replication/state.h"

/* --- under-replicated writes --------------------------------------------------------------------- */

void
view_note_under_replicated(struct replication *repl)
{
	memset(&repl->under_replicated, 0, sizeof repl->under_replicated);
	for (uint16_t slot = 0; repl->replicated && slot < SLOT_COUNT; slot++)
		if (census_is_under_replicated(repl->ring, slot))
			slot_set_add(&repl->under_replicated, slot);
	repl->any_under_replicated = slot_set_any(&repl->under_replicated);
}

void
view_count_under_replicated(struct replication *repl, uint32_t worker, uint64_t commit, uint64_t upto)
{
	for (uint64_t number = commit + 1; number <= upto; number++) {
		struct store_change change;

		store_change(repl->config.store, worker, number, &change);
		repl->counters.under_replicated_writes += (change.kind == CHANGE_SET || change.kind == CHANGE_DELETE) &&
		    !change.is_eviction && slot_set_has(&repl->under_replicated, change.slot);
	}
}

/* --- replicas ------------------------------------------------------------------------------------ */

static void
show_lag(const struct replication *repl, struct now now, const struct repl_peer *peer, struct replication_replica *out)
{
	for (uint32_t w = 0; w < repl->config.worker_count; w++) {
		const struct repl_stream *stream = &peer->out[w];
		uint64_t submitted = store_submitted(repl->config.store, w);
		uint64_t waited_ns = now.mono_ns - stream->waiting_since_ns;

		if (submitted > stream->safe && submitted > repl->commit[w])
			out->lag += submitted - (stream->safe > repl->commit[w] ? stream->safe : repl->commit[w]);
		if (stream->waiting && now.mono_ns > stream->waiting_since_ns && waited_ns > out->lag_ns)
			out->lag_ns = waited_ns;
	}
}

/* The progress of a resync, in thousandths. */
static uint32_t
progress_of(const struct replication *repl, const struct repl_peer *peer)
{
	uint32_t workers = store_writer_count(repl->config.store); /* the others have nothing to send */
	uint64_t sum = 0;

	CHECK(workers > 0);
	if (peer->resync != RESYNC_READING)
		return peer->resync > RESYNC_READING ? 1000 : 0;
	for (uint32_t w = 0; w < workers; w++) {
		const struct repl_stream *stream = &peer->out[w];

		if (stream->safe_cursor >= REPL_JOB_OUTCOMES ||
		    (peer->partial && !(stream->safe_cursor & REPL_CURSOR_BACKLOG))) /* that walk is short */
			sum += 1000;
		else if (stream->safe_cursor & REPL_CURSOR_BACKLOG)
			sum += ((stream->safe_cursor & ~REPL_CURSOR_BACKLOG) - peer->absence.from) * 1000 /
			    (peer->backlog_end - peer->absence.from + 1);
		else if (stream->positions > 0)
			sum += stream->safe_cursor * 1000 / stream->positions;
	}
	return (uint32_t)(sum / workers);
}

static void
show_resync(const struct replication *repl, struct now now, const struct repl_peer *peer,
    struct replication_replica *out)
{
	uint64_t so_far_ns = now.mono_ns - peer->summary.begun_ns;

	out->last = peer->last_summary;
	out->resyncing = out->missing > 0 && peer->resync >= RESYNC_READING;
	out->left_ns = UINT64_MAX;
	if (!out->resyncing)
		return;
	out->permille = progress_of(repl, peer);
	if (out->permille > 0)
		out->left_ns = so_far_ns / out->permille * (1000 - out->permille);
}

static void
show_replica(const struct replication *repl, struct now now, const struct repl_peer *peer,
    struct replication_replica *out)
{
	struct slot_set synced = peer->wanted;

	slot_set_remove_all(&synced, &peer->missing);
	*out = (struct replication_replica){ .id = peer->id, .synced = slot_set_count(&synced),
		.missing = slot_set_count(&peer->missing), .has_no_room = peer->has_no_room };
	out->missing += slot_set_count(&peer->eligible);
	show_lag(repl, now, peer, out);
	show_resync(repl, now, peer, out);
}

void
replication_view(const struct replication *repl, struct now now, struct replication_view *view)
{
	view->paused = repl->paused;
	view->own = slot_set_count(&repl->own);
	view->pending = slot_set_count(&repl->pending);
	view->doubt = replication_find_doubt(repl);
	view->reconciled = repl->reconcile.mended;
	view->counters = repl->counters;
	view->count = 0;
	for (uint16_t i = 0; repl->replicated && i < repl->peer_count; i++) {
		const struct repl_peer *peer = &repl->peers[i];
		struct replication_replica *out = &view->replicas[view->count];

		if (peer->id == 0)
			continue;
		show_replica(repl, now, peer, out);
		view->count += out->synced + out->missing > 0;
	}
}

void
replication_view_drop_absent(struct replication_view *view, const struct ring_topology *topology,
    const struct ring_presence *presence)
{
	for (uint16_t i = 0; i < view->count; i++) {
		struct replication_replica *replica = &view->replicas[i];
		uint16_t position = ring_find_id(topology, replica->id);

		if (position == RING_NOBODY || presence_has_keys(presence, position))
			continue;
		replica->missing += replica->synced;
		replica->synced = replica->permille = 0;
		replica->resyncing = replica->has_no_room = false;
	}
}
