/*
 * Checks this node's own claims against the current table, and puts them into the list that lease requests carry.
 * Also takes the reports that members make about their disks.
 */
#include <string.h>

#include "base/check.h"
#include "cluster/authority_state.h"
#include "cluster/cluster_state.h"

/* Whether `slots` has every slot that the leader leads and in which the replica needs a resync. */
static bool
covers_resync(const struct cluster *c, uint16_t leader, uint16_t replica, const struct slot_set *slots)
{
	const struct ring_table *table = &c->authority.config.sync->before;

	sync_owners(&c->authority);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		unsigned complete = table->synced[slot] | table->eligible[slot];

		if (slot_set_has(slots, slot) || sync_leader(table, slot) != leader)
			continue;
		for (unsigned n = 0; n < ring_places(table, slot); n++)
			if (table->owners[n][slot] == replica && !(complete >> n & 1))
				return false;
	}
	return true;
}

static bool
is_in_scope(const struct cluster *c, uint16_t self, uint16_t position, const struct cluster_report *report)
{
	if (MUTATED(&c->config, STALE_CLAIMS))
		return true;
	if (report->epoch != c->authority.committed.ring.epoch)
		return false;
	return report->claim != CLUSTER_RESYNCED || !report->slots || covers_resync(c, self, position, report->slots);
}

static uint8_t
claim_about_self(uint8_t claim)
{
	switch (claim) {
	case CLUSTER_SILENT:
		return CLAIM_SILENT;
	case CLUSTER_UNFREEZE:
		return CLAIM_UNFREEZE;
	case CLUSTER_NO_DATA:
		return CLAIM_NO_DATA;
	default:
		return CLAIM_NONE;
	}
}

/* A replica that falls silent after it was reported as resynced in this epoch is withdrawn. */
static uint8_t
claim_about_replica(struct sync *sync, uint16_t position, uint8_t claim)
{
	if (claim != CLUSTER_RESYNCED)
		return sync_has(sync->resynced, position) ? CLAIM_WITHDRAWN : CLAIM_SILENT;
	sync->resynced[position / 64] |= 1ull << position % 64;
	return CLAIM_RESYNCED;
}

void
cluster_report(struct cluster *c, struct now now, const struct cluster_report *reports, uint32_t count)
{
	const struct authority_table *table = &c->authority.committed;
	struct sync *sync = c->authority.config.sync;
	uint8_t claims[RING_MEMBERS_MAX] = { CLAIM_NONE };
	uint16_t self = lease_position(c, c->self->id, c->config.boot), list[CLAIMS_OF_ONE_MAX];
	uint32_t listed = 0;

	CHECK(!c->actions);
	if (self == RING_NOBODY)
		return;
	for (uint32_t i = 0; i < count; i++) {
		uint16_t position = reports[i].id == c->self->id ? self :
		    lease_position(c, reports[i].id, reports[i].boot);

		if (position == RING_NOBODY || !is_in_scope(c, self, position, &reports[i]))
			continue;
		if (position == self)
			claims[self] |= claim_about_self(reports[i].claim);
		else
			claims[position] = claim_about_replica(sync, position, reports[i].claim);
	}
	for (uint16_t i = 0; i < table->ring.count && listed < CLAIMS_OF_ONE_MAX; i++)
		if (claims[i])
			list[listed++] = claim_of(i, claims[i]);
	if (!claims_set(&sync->claims, self, list, listed))
		return;
	authority_hurry(&c->authority, now.mono_ns);
	c->lease.next_ns = now.mono_ns;
	if (c->deadline_ns > now.mono_ns)
		c->deadline_ns = now.mono_ns;
}

void
cluster_take_report(struct cluster *c, struct now now, uint64_t id, uint64_t boot, const struct repl_record *report)
{
	const struct authority_table *table = &c->authority.committed;
	struct sync *sync = c->authority.config.sync;
	uint16_t position = lease_position(c, id, boot);

	if (position == RING_NOBODY || !table->has_disks || report->epoch != table->ring.epoch)
		return;
	sync->dormant.orders |= report->flags & (REPL_STOP_CLUSTER | REPL_ACCEPT_LOSS);
	if ((report->flags & REPL_HAS_STATES) && !sync_has(sync->seen, position)) {
		c->counters.malformed += !dormant_take_report(&c->authority, position, report->body);
		sync_add(sync->seen, position);
	}
	authority_hurry(&c->authority, now.mono_ns);
	if (c->deadline_ns > now.mono_ns)
		c->deadline_ns = now.mono_ns;
}

void
cluster_take_emptied(struct cluster *c, struct slot_set *slots)
{
	struct sync *sync = c->authority.config.sync;

	memset(slots, 0, sizeof *slots);
	if (!sync)
		return;
	*slots = sync->emptied;
	memset(&sync->emptied, 0, sizeof sync->emptied);
}
