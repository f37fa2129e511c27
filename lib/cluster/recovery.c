#include "cluster/recovery.h"

#include "base/mutation.h"
#include "cluster/authority_state.h"
#include "cluster/sync.h"

struct turnout {
	uint32_t vouching, promised; /* running voters that vouch; those of them that have promised */
	uint32_t absent, replaced;   /* disks that the table names */
};

bool
recovery_vouches(const struct authority *authority, const struct member *member, uint16_t position)
{
	const struct authority_table *table = &authority->committed;
	const uint8_t flags = member->id == authority->config.id ? authority->history.flags : member->history_flags;

	if (member->record.boot == table->boots[position])
		return true;
	return table->disks[position] != 0 ? member->record.disk == table->disks[position] : !(flags & PEER_NO_FLOOR);
}

static struct turnout
count_turnout(const struct authority *authority, const struct members *members)
{
	const struct authority_table *table = &authority->committed;
	struct turnout turnout = { 0 };

	for (uint16_t i = 0; i < table->ring.count; i++) {
		const struct member *member = members_find(members, table->ring.members[i].id);
		const bool has_disk = table->disks[i] != 0 && table->ring.members[i].state != RING_LEFT;

		if (!member || member->record.state >= PEER_SUSPECTED) {
			turnout.absent += has_disk;
		} else if (!recovery_vouches(authority, member, i)) {
			turnout.replaced += has_disk;
		} else if (authority_votes(table, i)) {
			turnout.vouching++;
			turnout.promised += sync_has(authority->votes, i);
		}
	}
	return turnout;
}

bool
recovery_waits(const struct authority *authority, const struct members *members)
{
	const struct authority_doubt *doubt = &authority->doubt;
	struct turnout turnout;

	if (doubt->since_ns == 0 || doubt->accepts_loss || MUTATED(&authority->config, LATE_DISK_NOT_AWAITED))
		return false;
	turnout = count_turnout(authority, members);
	if (turnout.vouching > doubt->vouching) /* another ballot may clear the doubt */
		return false;
	return turnout.absent > 0 || (doubt->is_outdated && turnout.replaced > 0);
}

enum recovery_step
recovery_on_promises(struct authority *authority, const struct members *members)
{
	const struct turnout turnout = count_turnout(authority, members);
	struct authority_doubt *doubt = &authority->doubt;

	doubt->is_outdated = authority->told > authority->committed.ring.epoch;
	if (!doubt->is_outdated &&
	    (turnout.promised >= authority_veto_count(authority) || MUTATED(&authority->config, NEW_DISK_VOUCHES))) {
		doubt->since_ns = 0;
		return RECOVERY_PROPOSE;
	}
	if (!doubt->is_outdated && turnout.vouching >= authority_veto_count(authority))
		return RECOVERY_LISTEN;
	if (doubt->since_ns == 0)
		doubt->since_ns = authority->now_ns;
	doubt->vouching = turnout.vouching;
	if (recovery_waits(authority, members))
		return RECOVERY_WAIT;
	if (authority->config.empties_on_rollback) {
		sync_forget(&authority->proposal);
		return RECOVERY_PROPOSE;
	}
	authority->proposal.rollbacks = authority->committed.rollbacks + SLOT_COUNT;
	authority_table_seal(&authority->proposal);
	return RECOVERY_PROPOSE;
}

bool
recovery_needs_table(const struct authority *authority)
{
	const struct authority_table *table = &authority->committed;

	if (authority->config.disk == 0 || !table->has_disks || !authority->proposal.has_disks)
		return false;
	for (uint16_t i = 0; i < table->ring.count; i++)
		if (authority_votes(table, i) && table->disks[i] == 0)
			return true;
	return false;
}
