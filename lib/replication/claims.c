/* What this node reports to the cluster about its replicas and about itself (cluster/claims.h). */
#include "replication/state.h"

struct claim_list {
	struct replication_claim *claims;
	uint32_t count, max;
};

/* `peer` is NULL for a claim about this node. */
static void
add_claim(const struct replication *repl, struct claim_list *list, const struct repl_peer *peer, uint8_t kind)
{
	if (list->count == list->max)
		return;
	list->claims[list->count++] = (struct replication_claim){ .id = peer ? peer->id : repl->config.self,
		.boot = peer ? peer->boot : 0, .kind = kind, .epoch = repl->epoch,
		.slots = peer && kind == REPL_CLAIM_RESYNCED ? &peer->resync_slots : NULL };
}

static bool
has_silent_replica(const struct replication *repl)
{
	for (uint16_t i = 0; i < repl->peer_count; i++)
		if (repl->peers[i].id != 0 && repl->peers[i].silent)
			return true;
	return false;
}

/*
 * A leader that reports a silent replica also reports the owners that it cannot reach to resynchronize them. They are
 * out of sync already, but they show the proposer that the fault is more likely the leader's.
 */
static bool
is_reported_silent(const struct replication *repl, const struct repl_peer *peer)
{
	if (peer->silent)
		return true;
	return peer->resync == RESYNC_CLEARING && peer->unreachable && !peer->synced && has_silent_replica(repl);
}

uint32_t
replication_claims(const struct replication *repl, struct replication_claim *claims, uint32_t max)
{
	struct claim_list list = { .claims = claims, .max = max };

	if (repl->any_no_data)
		add_claim(repl, &list, NULL, REPL_CLAIM_NO_DATA);
	if (repl->withdraws)
		add_claim(repl, &list, NULL, REPL_CLAIM_SILENT);
	if (repl->unfreezes)
		add_claim(repl, &list, NULL, REPL_CLAIM_UNFREEZE);
	for (uint16_t i = 0; repl->replicated && i < repl->peer_count; i++) {
		const struct repl_peer *peer = &repl->peers[i];

		if (peer->id == 0 || peer->boot == 0)
			continue;
		if (is_reported_silent(repl, peer))
			add_claim(repl, &list, peer, REPL_CLAIM_SILENT);
		else if (peer->resync == RESYNC_DONE && repl->resyncs_claimed)
			add_claim(repl, &list, peer, REPL_CLAIM_RESYNCED);
	}
	return list.count;
}
