/* As a replica: what workers may answer for reads of level one (proto/replica.h). */
#include "replication/state.h"

static uint32_t
stream_of(const struct replication *copies, const struct repl_peer *peer, uint32_t stream)
{
	return (uint32_t)(peer - copies->peers) * WORKER_MAX + stream;
}

uint64_t
reads_position(const struct replication *copies, const struct repl_peer *peer, uint32_t stream, uint64_t upto)
{
	return replica_position(stream_of(copies, peer, stream), upto);
}

void
reads_on_commit(struct replication *copies, const struct repl_peer *peer, uint32_t stream, uint64_t upto)
{
	_Atomic uint64_t *committed = &copies->readable.committed[stream_of(copies, peer, stream)];

	if (MUTATED(&copies->config, UNCOMMITTED_READ))
		upto = UINT64_MAX;
	if (upto > atomic_load_explicit(committed, memory_order_relaxed)) /* messages overtake each other */
		atomic_store_explicit(committed, upto, memory_order_release);
}

void
reads_forget(struct replication *copies, const struct repl_peer *peer)
{
	for (uint32_t s = 0; s < WORKER_MAX; s++)
		atomic_store_explicit(&copies->readable.committed[stream_of(copies, peer, s)], 0, memory_order_release);
}

/*
 * What came from a leader that goes on may still be uncommitted, so its marks stay. Those of former leaders count no more: the new one makes all owners
 * equal before it is ready.
 */
void
reads_on_table(struct replication *copies)
{
	struct replica_reads *reads = &copies->readable;

	for (uint32_t i = 0; i < SLOT_COUNT / 64; i++)
		atomic_store_explicit(&reads->ready[i], 0, memory_order_release);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (repl_former_leader(copies, (uint16_t)slot) != repl_leader(copies, (uint16_t)slot))
			atomic_store_explicit(&reads->last[slot], 0, memory_order_release);
	copies->readable_due = true;
}

void
reads_update_ready(struct replication *copies)
{
	struct slot_set ready;

	if (!copies->readable_due)
		return;
	copies->readable_due = false;
	ready = (struct slot_set){ { 0 } };
	for (uint16_t i = 0; copies->copied && copies->named && i < copies->peer_count; i++)
		if (copies->peers[i].id != 0 && copies->peers[i].ready)
			slot_set_add_all(&ready, &copies->peers[i].led);
	slot_set_keep_all(&ready, &copies->whole);
	for (uint32_t word = 0; word < SLOT_COUNT / 64; word++)
		atomic_store_explicit(&copies->readable.ready[word], ready.bits[word], memory_order_release);
}
