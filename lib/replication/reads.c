/* Tells a replica's workers which keys are in doubt, and in which slots they may answer reads (proto/replica.h). */
#include "replication/state.h"

struct replica_leader *
reads_leader(const struct replication *repl, const struct repl_peer *peer)
{
	return &repl->readable.leaders[peer - repl->peers];
}

static void
publish_oldest(struct replication *repl, const struct repl_peer *peer)
{
	uint64_t oldest = UINT64_MAX;

	for (uint32_t left = peer->streams_in_doubt; left != 0 && !MUTATED(&repl->config, UNCOMMITTED_READ);
	    left &= left - 1) {
		const uint64_t serial = peer->in[__builtin_ctz(left)].doubt.awaited.serial;

		oldest = serial < oldest ? serial : oldest;
	}
	atomic_store_explicit(&reads_leader(repl, peer)->oldest, oldest, memory_order_release);
}

uint64_t
reads_on_changes(struct replication *repl, struct repl_peer *peer, uint32_t stream, uint64_t upto)
{
	struct repl_doubt *doubt = &peer->in[stream].doubt;
	const uint64_t serial = ++repl->read_serial;

	if (upto <= doubt->committed)
		return serial;
	if (doubt->awaited.serial == 0) {
		doubt->awaited = (struct repl_doubt_span){ serial, upto };
		peer->streams_in_doubt |= 1u << stream;
		publish_oldest(repl, peer);
	} else if (doubt->later.serial == 0) {
		doubt->later = (struct repl_doubt_span){ serial, upto };
	} else if (upto > doubt->later.upto) { /* a restarted stream repeats lower numbers */
		doubt->later.upto = upto;
	}
	return serial;
}

void
reads_on_commit(struct replication *repl, struct repl_peer *peer, uint32_t stream, uint64_t upto)
{
	struct repl_doubt *doubt = &peer->in[stream].doubt;

	if (upto <= doubt->committed) /* messages may be reordered */
		return;
	doubt->committed = upto;
	if (doubt->awaited.serial == 0 || upto < doubt->awaited.upto)
		return;
	doubt->awaited = upto < doubt->later.upto ? doubt->later : (struct repl_doubt_span){ 0 };
	doubt->later = (struct repl_doubt_span){ 0 };
	if (doubt->awaited.serial == 0)
		peer->streams_in_doubt &= ~(1u << stream);
	publish_oldest(repl, peer);
}

void
reads_stop(struct replication *repl)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		atomic_store_explicit(&repl->readable.sources[slot], 0, memory_order_release);
	repl->readable_due = true;
}

/* The slots are closed first, because their keys may still hold uncommitted values of the peer's former process. */
void
reads_forget(struct replication *repl, struct repl_peer *peer)
{
	if (peer->ready)
		reads_stop(repl);
	for (uint32_t s = 0; s < WORKER_MAX; s++)
		peer->in[s].doubt = (struct repl_doubt){ 0 };
	peer->streams_in_doubt = 0;
	publish_oldest(repl, peer);
}

/* A leader is ready when its takeover has made all owners equal. So the doubts of former leaders no longer count. */
static uint16_t
find_source(const struct replication *repl, uint16_t slot)
{
	const struct repl_peer *leader = repl_peer_at(repl, repl_leader(repl, slot));

	if (!leader || !leader->ready || !slot_set_has(&repl->complete, slot) || !slot_set_has(&repl->synced, slot))
		return 0;
	/* In a frozen slot, only the leader knows which keys may be read (serve/doubt.h). */
	return slot_set_has(&repl->frozen, slot) ? 0 : (uint16_t)(leader - repl->peers + 1);
}

void
reads_update_ready(struct replication *repl)
{
	if (!repl->readable_due)
		return;
	repl->readable_due = false;
	for (uint16_t i = 0; i < repl->peer_count; i++)
		publish_oldest(repl, &repl->peers[i]);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		atomic_store_explicit(&repl->readable.sources[slot], find_source(repl, slot), memory_order_release);
}
