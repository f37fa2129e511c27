#include "cluster/succession.h"

#include "base/check.h"
#include "base/mutation.h"
#include "cluster/sync.h"
#include "ring/mapping.h"

bool
succession_applies(const struct authority *authority)
{
	return mapping_has_one_slot() && authority->levels.minimum >= FEATURE_RELEASE_0_5;
}

static bool
is_stopping(const struct member *member)
{
	return member->farewell_boot == member->record.boot;
}

/*
 * A rolling restart has passed the process with the higher level, or else the one that has started later. To a process
 * that has just started, all others may seem as new as itself.
 */
static bool
stays_longer(const struct authority *authority, const struct member *a, const struct member *b)
{
	if (is_stopping(a) != is_stopping(b))
		return is_stopping(b);
	if (a->record.feature_level != b->record.feature_level)
		return a->record.feature_level > b->record.feature_level;
	if (a->named_epoch != b->named_epoch)
		return a->named_epoch > b->named_epoch;
	return a->id == authority->config.id;
}

uint16_t
succession_choose(const struct authority *authority, const struct members *members, unsigned owners)
{
	const struct member *best = nullptr;
	uint16_t chosen = RING_NOBODY;

	for (; owners != 0; owners &= owners - 1) {
		const uint16_t position = authority->config.sync->before.owners[__builtin_ctz(owners)][0];
		const struct member *member = members_find(members, authority->committed.ring.members[position].id);

		if (!best || (member && stays_longer(authority, member, best))) {
			best = member;
			chosen = position;
		}
	}
	return chosen;
}

/* The current owners that may lead under the next table. A drained member could only do so as a keeper. */
static unsigned
find_candidates(const struct sync *sync, const struct ring_topology *next)
{
	unsigned candidates = sync->next_in_sync[0] & ~sync->returning[0];

	for (unsigned n = 0; n < ring_places(&sync->before, 0); n++) {
		const uint16_t position = sync->will_be[ring_owner(&sync->before, 0, n)];

		if (position == RING_NOBODY || !ring_state_owns(next->members[position].state))
			candidates &= ~(1u << n);
	}
	return candidates;
}

static bool
is_candidate(const struct sync *sync, unsigned candidates, uint16_t position)
{
	return position != RING_NOBODY && (candidates >> ring_rank(&sync->before, 0, position) & 1);
}

static uint16_t
find_heir(const struct authority *authority, const struct members *members, unsigned candidates)
{
	const struct sync *sync = authority->config.sync;
	const uint16_t leader = sync_leader(&sync->before, 0);
	const uint16_t ordered = ring_find_id(&authority->committed.ring, sync->heir);

	if (is_candidate(sync, candidates, ordered))
		return ordered;
	if (is_candidate(sync, candidates, leader))
		return leader;
	/* After a failure the newest process is no better than another one, and it may be the one that crashes. */
	if (leader != RING_NOBODY && (sync->status[leader] == SYNC_PRESENT ||
	    (claims_find(&sync->claims, leader, leader) & CLAIM_SILENT)))
		return succession_choose(authority, members, candidates);
	return ring_owner(&sync->before, 0, (unsigned)__builtin_ctz(candidates));
}

/* Without replication only the first owner has keys. */
static bool
would_lead(const struct sync *sync, unsigned candidates, bool is_copied, uint16_t heir)
{
	for (unsigned n = 0; n < sync->after.owner_count; n++) {
		const uint16_t position = sync->was[ring_owner(&sync->after, 0, n)];

		if (!is_copied || is_candidate(sync, candidates, position))
			return position == heir;
	}
	return false;
}

void
succession_pin(const struct authority *authority, const struct members *members, struct authority_table *wanted)
{
	struct sync *sync = authority->config.sync;
	unsigned candidates;
	uint16_t heir;

	/* The owners of a dormant slot must keep their ranks, and a slot without keys may wake later than slot 0. */
	if (!succession_applies(authority) || sync->dormant.next_count > 0 || MUTATED(&authority->config, LEAD_RETURNS))
		return;
	candidates = find_candidates(sync, &wanted->ring);
	if (candidates == 0)
		return;
	heir = find_heir(authority, members, candidates);
	CHECK(is_candidate(sync, candidates, heir));
	if (would_lead(sync, candidates, wanted->copied, heir))
		return;
	for (uint16_t i = 0; i < wanted->ring.count; i++)
		wanted->ring.members[i].is_pinned = i == sync->will_be[heir];
	ring_build(&wanted->ring, sync->scratch, &sync->after);
	CHECK(ring_owner(&sync->after, 0, 0) == sync->will_be[heir]);
}
