/*
 * A replica that installs, applies or logs a large group acknowledges nothing for seconds, of any leader. It says so
 * with REPL_WORKING while that work advances (base/progress.h). The leader then starts its timeouts again.
 *
 * The same holds for a slow disk. A durable change waits for the sync that is under way, for its own, and perhaps for a
 * barrier's. A retransmission meanwhile would void the acknowledgement, and begin that wait again.
 */
#include "replication/state.h"

#define REPEAT_NS (20 * NS_PER_MS)

enum { SYNCS_MAX = 3 }; /* a batch that waits for longer has another reason */

static bool
has_progressed(struct replication *repl, struct now now)
{
	const uint64_t count = atomic_load_explicit(&store_progress(repl->config.store)->own, memory_order_relaxed);

	if (count == repl->progress || now.mono_ns < repl->working_ns)
		return false;
	repl->progress = count;
	repl->working_ns = now.mono_ns + REPEAT_NS;
	return true;
}

/* A fast disk ends many syncs, of which no leader needs to hear. */
static bool
has_synced_slowly(struct replication *repl, struct now now)
{
	const uint64_t syncs = repl->config.persistence ? repl->config.persistence->syncs : 0;
	const uint64_t since_ns = repl->durable.synced_ns;

	if (syncs == repl->durable.syncs)
		return false;
	repl->durable.syncs = syncs;
	repl->durable.synced_ns = now.mono_ns;
	return now.mono_ns >= since_ns + repl->config.silent_ns / (SYNCS_MAX + 1) &&
	    !MUTATED(&repl->config, SLOW_SYNC_IS_SILENCE);
}

void
working_tick(struct replication *repl, struct now now)
{
	const bool works = has_progressed(repl, now), has_synced = has_synced_slowly(repl, now);

	if (!works && !has_synced)
		return;
	for (struct repl_peer *peer = repl->peers; peer < repl->peers + repl->peer_count; peer++)
		for (uint32_t s = 0; peer->id != 0 && s < WORKER_MAX; s++) {
			struct repl_batch *batch = peer->in[s].line.first;

			if (batch && (works || (batch->held > 0 && batch->syncs++ < SYNCS_MAX))) {
				peer->acks_due |= 1u << s;
				peer->working_due |= 1u << s;
			}
		}
}

void
working_on_ack(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	struct repl_stream *stream = &peer->out[record->stream];

	peer->takes_patches = record->flags & REPL_PATCHES;
	/* A replica that lacks a message will not get further by working. */
	if (!(record->flags & REPL_WORKING) || record->run != stream->run || record->upto <= stream->acked)
		return;
	stream->retry_since_ns = stream->waiting_since_ns = now.mono_ns;
	stream->held_since_ns = 0;
	progress_note_replica(store_progress(repl->config.store));
}
