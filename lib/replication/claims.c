/* What this node reports to the cluster about its replicas and about itself (cluster/claims.h). */
#include "replication/state.h"

struct claim_list {
	struct replication_claim *claims;
	uint32_t count, max;
};

/* `peer` is NULL for a claim about this node. */
static void
add_claim(const struct replication *copies, struct claim_list *list, const struct repl_peer *peer, uint8_t kind)
{
	if (list->count == list->max)
		return;
	list->claims[list->count++] = (struct replication_claim){ .id = peer ? peer->id : copies->config.self,
		.boot = peer ? peer->boot : 0, .kind = kind, .epoch = copies->epoch,
		.slots = peer && kind == REPL_CLAIM_RESYNCED ? &peer->filling : NULL };
}

static bool
has_silent_replica(const struct replication *copies)
{
	for (uint16_t i = 0; i < copies->peer_count; i++)
		if (copies->peers[i].id != 0 && copies->peers[i].silent)
			return true;
	return false;
}

/*
 * A leader that reports a silent replica also reports the owners that it cannot reach to resynchronize them. They are
 * out of sync already, but they show the proposer that the fault is more likely the leader's.
 */
static bool
is_reported_silent(const struct replication *copies, const struct repl_peer *peer)
{
	if (peer->silent)
		return true;
	return peer->fill == RESYNC_CLEARING && peer->unreachable && !peer->synced && has_silent_replica(copies);
}

uint32_t
replication_claims(const struct replication *copies, struct replication_claim *claims, uint32_t max)
{
	struct claim_list list = { .claims = claims, .max = max };

	if (copies->any_no_data)
		add_claim(copies, &list, NULL, REPL_CLAIM_NO_DATA);
	if (copies->unfreezes)
		add_claim(copies, &list, NULL, REPL_CLAIM_UNFREEZE);
	for (uint16_t i = 0; copies->copied && i < copies->peer_count; i++) {
		const struct repl_peer *peer = &copies->peers[i];

		if (peer->id == 0 || peer->boot == 0)
			continue;
		if (is_reported_silent(copies, peer))
			add_claim(copies, &list, peer, REPL_CLAIM_SILENT);
		else if (peer->fill == COPIES_FILLED && copies->fills_told)
			add_claim(copies, &list, peer, REPL_CLAIM_RESYNCED);
	}
	return list.count;
}
