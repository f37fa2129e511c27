/* Keeps track of the slots in which a replica's workers may answer reads of level one (proto/replica.h). */
#include "replication/state.h"

static uint32_t
stream_of(const struct replication *repl, const struct repl_peer *peer, uint32_t stream)
{
	return (uint32_t)(peer - repl->peers) * WORKER_MAX + stream;
}

uint64_t
reads_position(const struct replication *repl, const struct repl_peer *peer, uint32_t stream, uint64_t upto)
{
	return replica_position(stream_of(repl, peer, stream), upto);
}

void
reads_on_commit(struct replication *repl, const struct repl_peer *peer, uint32_t stream, uint64_t upto)
{
	_Atomic uint64_t *committed = &repl->readable.committed[stream_of(repl, peer, stream)];

	if (MUTATED(&repl->config, UNCOMMITTED_READ))
		upto = UINT64_MAX;
	if (upto > atomic_load_explicit(committed, memory_order_relaxed)) /* messages may be reordered */
		atomic_store_explicit(committed, upto, memory_order_release);
}

void
reads_forget(struct replication *repl, const struct repl_peer *peer)
{
	for (uint32_t s = 0; s < WORKER_MAX; s++)
		atomic_store_explicit(&repl->readable.committed[stream_of(repl, peer, s)], 0, memory_order_release);
}

/*
 * Changes of a leader that stays may still be uncommitted, so their positions are kept. Those of a replaced leader are
 * dropped, because the new one makes all owners equal before it is ready.
 */
void
reads_on_table(struct replication *repl)
{
	struct replica_reads *reads = &repl->readable;

	for (uint32_t i = 0; i < SLOT_COUNT / 64; i++)
		atomic_store_explicit(&reads->ready[i], 0, memory_order_release);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (repl_former_leader(repl, (uint16_t)slot) != repl_leader(repl, (uint16_t)slot))
			atomic_store_explicit(&reads->last[slot], 0, memory_order_release);
	repl->readable_due = true;
}

void
reads_update_ready(struct replication *repl)
{
	struct slot_set ready;

	if (!repl->readable_due)
		return;
	repl->readable_due = false;
	ready = (struct slot_set){ { 0 } };
	for (uint16_t i = 0; repl->replicated && repl->named && i < repl->peer_count; i++)
		if (repl->peers[i].id != 0 && repl->peers[i].ready)
			slot_set_add_all(&ready, &repl->peers[i].led);
	slot_set_keep_all(&ready, &repl->complete);
	for (uint32_t word = 0; word < SLOT_COUNT / 64; word++)
		atomic_store_explicit(&repl->readable.ready[word], ready.bits[word], memory_order_release);
}
