/*
 * A replica that installs, applies or logs a large group acknowledges nothing for seconds, of any leader. It says so
 * with REPL_WORKING while that work advances (base/progress.h). The leader then starts its timeouts again.
 */
#include "replication/state.h"

#define REPEAT_NS (20 * NS_PER_MS)

void
working_tick(struct replication *repl, struct now now)
{
	const uint64_t count = atomic_load_explicit(&store_progress(repl->config.store)->own, memory_order_relaxed);

	if (count == repl->progress || now.mono_ns < repl->working_ns)
		return;
	repl->progress = count;
	repl->working_ns = now.mono_ns + REPEAT_NS;
	for (struct repl_peer *peer = repl->peers; peer < repl->peers + repl->peer_count; peer++)
		for (uint32_t s = 0; peer->id != 0 && s < WORKER_MAX; s++)
			if (peer->in[s].line.first) {
				peer->acks_due |= 1u << s;
				peer->is_working_due = true;
			}
}

void
working_on_ack(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record)
{
	struct repl_stream *stream = &peer->out[record->stream];

	peer->takes_large = record->flags & REPL_LARGE;
	peer->takes_patches = record->flags & REPL_PATCHES;
	/* A replica that lacks a message will not get further by working. */
	if (!(record->flags & REPL_WORKING) || record->run != stream->run || record->upto <= stream->acked)
		return;
	stream->retry_since_ns = stream->waiting_since_ns = now.mono_ns;
	progress_note_replica(store_progress(repl->config.store));
}
