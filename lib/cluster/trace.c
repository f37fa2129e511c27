#include "cluster/trace.h"

#include <string.h>

#include "base/mutation.h"
#include "cluster/authority_state.h"
#include "cluster/recovery.h"
#include "cluster/sync.h"
#include "ring/score.h"

static uint64_t
shape_of(const struct authority_table *table)
{
	uint64_t shape = table->ring.digest;

	for (uint16_t i = 0; i < table->ring.count; i++)
		shape = score_mix(shape + authority_votes(table, i));
	return shape;
}

static uint32_t
class_of(const struct ring_table *table, uint16_t slot, unsigned n)
{
	uint32_t number = 0;

	for (unsigned rank = 0; rank < table->owner_count; rank++)
		number = number * table->member_count + table->owners[rank][slot];
	return (number * table->owner_count + n) % (64 * PEER_TRACE_WORDS);
}

/* A later table may have dropped a keeper without a trace. With five copies a keeper may have the last owner's rank. */
bool
trace_holds(const struct peer_trace *trace, const struct ring_table *table, uint16_t slot, unsigned n)
{
	if (n >= table->owner_count || n == RING_OWNERS_MAX - 1)
		return false;
	return trace_lists(trace, table->owners[n][slot]) ||
	    (table->owner_count < RING_OWNERS_MAX && sync_has(trace->holding, (uint16_t)class_of(table, slot, n)));
}

struct peer_trace
trace_of_all(void)
{
	struct peer_trace trace;

	memset(&trace, 0xff, sizeof trace);
	return trace;
}

void
trace_intersect(struct peer_trace *trace, const struct peer_trace *other)
{
	trace->intact &= other->intact;
	for (uint32_t i = 0; i < PEER_TRACE_WORDS; i++)
		trace->holding[i] &= other->holding[i];
}

/* Uses sync->after, which only holds the results of one call. */
static void
remove_lacking(struct sync *sync, const struct authority_table *table, struct peer_trace *trace)
{
	const struct ring_table *owners = &sync->after;

	ring_build(&table->ring, sync->scratch, &sync->after);
	for (uint16_t slot = 0; slot < (uint16_t)SLOT_COUNT; slot++) {
		const unsigned holders = table->marks->synced[slot] | table->marks->eligible[slot];

		for (unsigned n = 0; n < owners->owner_count; n++) {
			const uint16_t position = owners->owners[n][slot];
			uint32_t class;

			if (holders >> n & 1)
				continue;
			class = class_of(owners, slot, n);
			trace->holding[class / 64] &= ~(1ull << class % 64);
			trace->intact &= position < 64 ? ~(1ull << position) : UINT64_MAX;
		}
	}
}

/* With disks, a recovery waits for the missing table instead (recovery.h). */
static struct table_trace
trace_of(const struct authority *authority, const struct authority_table *table)
{
	struct table_trace trace = { .shape = shape_of(table) };

	if (!authority->config.sync || table->has_disks)
		return trace;
	trace.owners = trace_of_all();
	if (authority_sends_marks(table))
		remove_lacking(authority->config.sync, table, &trace.owners);
	return trace;
}

/* Any of the tables that this node has voted for since its current one may have been decided. */
void
trace_on_vote(struct authority *authority, const struct authority_table *table)
{
	struct table_trace trace = trace_of(authority, table);

	if (authority->known > authority->committed.ring.epoch)
		trace_intersect(&trace.owners,
		    trace.shape == authority->trace.shape ? &authority->trace.owners : &(struct peer_trace){});
	authority->trace = trace;
	if (table->ring.epoch > authority->known)
		authority->known = table->ring.epoch;
}

/* The trace of a table that has had this node's vote is at hand, and a failover waits for this step. */
void
trace_on_table(struct authority *authority, const struct authority_table *table)
{
	const bool is_traced = authority->accepted_first == table->digest && !authority->accepted_others;

	if (table->ring.epoch < authority->known)
		return;
	if (!is_traced)
		authority->trace = trace_of(authority, table);
	authority->known = table->ring.epoch;
}

struct peer_trace
trace_for_promise(const struct authority *authority)
{
	if (authority->trace.shape != shape_of(&authority->committed) || MUTATED(&authority->config, TRACE_IGNORED))
		return (struct peer_trace){};
	return authority->trace.owners;
}

/* --- the proposer of a recovery --------------------------------------------------------------- */

void
trace_on_promise(struct authority *authority, const struct member *voter, uint16_t position, uint64_t told,
    const struct peer_trace *trace)
{
	const uint64_t base = authority->committed.ring.epoch;

	if (told > base)
		trace_intersect(&authority->holders, trace);
	else if (base != 0 && voter && recovery_vouches(authority, voter, position))
		authority->refuting++;
}

/* Other voters may have decided a later number, in a recovery from an earlier table. */
static bool
is_refutable(const struct authority *authority)
{
	const uint64_t next = authority->committed.ring.epoch + 1;

	return authority->config.sync && next > 1 && authority->told == next && authority->proposal.ring.epoch != next;
}

bool
trace_is_refuted(const struct authority *authority)
{
	return is_refutable(authority) && authority->refuting >= authority_veto_count(authority);
}

/* Whether the traces rule out all processes that hold some slot and have not restarted. */
static bool
would_empty(const struct authority *authority, const struct members *members)
{
	const struct authority_table *table = &authority->committed;
	const struct ring_table *owners = &authority->config.sync->before;
	uint64_t running[RING_MEMBERS_MAX / 64] = {};

	for (uint16_t i = 0; i < table->ring.count; i++) {
		const struct member *member = members_find(members, table->ring.members[i].id);

		if (member && member->record.boot == table->boots[i])
			sync_add(running, i);
	}
	sync_owners(authority);
	for (uint16_t slot = 0; slot < (uint16_t)SLOT_COUNT; slot++) {
		bool is_held = false, is_kept = false;

		for (unsigned n = 0; n < ring_places(owners, slot); n++) {
			const bool holds = sync_has(running, owners->owners[n][slot]) &&
			    (ring_has_all(owners, slot, n) || (table->copied && ring_is_eligible(owners, slot, n)));

			is_held |= holds;
			is_kept |= holds && trace_holds(&authority->holders, owners, slot, n);
		}
		if (is_held && !is_kept)
			return true;
	}
	return false;
}

bool
trace_awaits_promises(struct authority *authority, const struct members *members)
{
	const uint32_t missing = authority_voter_count(authority) - authority->vote_count;
	struct authority_doubt *doubt = &authority->doubt;

	if (!is_refutable(authority) || trace_is_refuted(authority) ||
	    authority->refuting + missing < authority_veto_count(authority) || !would_empty(authority, members))
		return false;
	if (doubt->refuting_ns == 0)
		doubt->refuting_ns = authority->now_ns;
	return authority->now_ns < doubt->refuting_ns + authority->config.dead_delay_ns;
}
