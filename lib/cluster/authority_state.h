/*
 * authority_state.h - what the parts of the authority share.
 *
 * Purpose: authority.c runs the ballots, authority_voters.c says who votes on which number, authority_table.c copies tables and puts those together that
 *   come in parts, authority_due.c says when this node proposes, authority_wanted.c and sync.c say what.
 * Threads: none. Memory: the caller's.
 */
#ifndef CLUSTER_AUTHORITY_STATE_H
#define CLUSTER_AUTHORITY_STATE_H

#include "base/now.h"
#include "cluster/authority.h"

/* Time between ticks, and from a question to the same question again. */
#define AUTHORITY_TICK_NS (50 * NS_PER_MS)
#define AUTHORITY_ASK_NS (100 * NS_PER_MS)
/* Without a new vote a round is given up; for so long others let it be. */
#define AUTHORITY_ROUND_NS NS_PER_SEC

/* --- authority_table.c */

/* Sets the digests. */
void authority_table_seal(struct authority_table *table);
void authority_table_copy(struct authority_table *to, const struct authority_table *from);
/* Members alone: a table without copies. */
void authority_members_copy(struct authority_table *to, const struct authority_table *from);
/* The table of this number and digest, whole, wherever it is. */
const struct authority_table *authority_content(const struct authority *authority, uint64_t epoch, uint64_t digest);

/* The members in one part of a table. */
uint16_t authority_part_size(const struct authority_table *table);
/* Whether the parts alone do not say who is in sync. */
bool authority_sends_marks(const struct authority_table *table);
/* These write one section each. They return false, and write nothing, if it does not fit. */
bool authority_part_compose(struct writer *out, const struct authority_table *table, uint16_t first, bool committed);
bool authority_marks_compose(struct writer *out, const struct authority_table *table, uint8_t range, bool committed);

/* Takes in a part of a table on its way here. Returns whether authority->coming is whole, and what its digest says. */
bool authority_take_part(struct authority *authority, const struct peer_part *part, struct reader *voters, bool committed);
bool authority_take_marks(struct authority *authority, const struct peer_in_sync *part, bool committed);

/* --- authority_voters.c */

/* Whether the member at a position votes on the table after this one. */
static inline bool
authority_votes(const struct authority_table *table, uint16_t position)
{
	return table->copied ? table->voters[position / 64] >> position % 64 & 1 : table->ring.members[position].state == RING_ALIVE;
}

uint32_t authority_voter_count(const struct authority *authority);
uint32_t authority_majority(const struct authority *authority);
/* So many voters share one with every majority. */
uint32_t authority_veto_count(const struct authority *authority);
/* So many voters live a new life, or none, that those who remember are no majority any more. */
bool authority_recovers(const struct authority *authority, const struct members *members);
/* The number to decide next. Once a vote was given on a recovery there is no way back below it. */
uint64_t authority_next(const struct authority *authority, const struct members *members);
/* Whether a number may be decided on this table: the next one, or a recovery's that is not below ours. */
bool authority_fits(const struct authority *authority, uint64_t epoch);
/* Position of a life among the voters on a number; RING_NOBODY: it has no vote. */
uint16_t authority_voter(const struct authority *authority, const struct members *members, uint64_t id, uint64_t boot, uint64_t epoch);
/* A new life may have a vote on a recovery, but not before it had time to hear of others, and has their table. */
bool authority_is_early(const struct authority *authority, const struct members *members, uint64_t now_ns);

/* --- authority_due.c */

/* A majority of those we know is in view. */
bool authority_sees_majority(const struct authority *authority, const struct members *members);
/* Whether the table in force should change, has been so for long enough, and it is our turn. What to propose is then in authority->proposal. */
bool authority_due(struct authority *authority, const struct members *members, uint64_t now_ns);

/* --- authority_wanted.c */

/*
 * Fills *wanted (all but its epoch) with the table that membership calls for; false when
 * that is what the table in force says, or when there is nobody to own anything. With copies: when it is sure to be what the table in force says.
 */
bool authority_wanted(const struct authority *authority, const struct members *members, uint64_t now_ns,
    struct authority_table *wanted);
/* It is Dead for so long that others get its slots. */
bool authority_is_lost(const struct authority *authority, const struct member *member, uint64_t now_ns);
/* How much longer a member that was stopped keeps its slots, because it may be restarting. 0: it is not awaited. */
uint64_t authority_awaits_ns(const struct authority *authority, const struct members *members,
    const struct member *member, uint64_t now_ns);

/* --- authority_stage.c */

/* The stage for the next table. `ring` has its members and the current stage; `changed`: other members than now. */
uint8_t authority_stage_wanted(const struct authority *authority, const struct members *members,
    const struct ring_topology *ring, bool changed);

/* --- loss.c */

/* Slots that lose their keys when `next` replaces the current table. `follows` and `tenure_from` must be set for it. */
uint32_t authority_count_lost(const struct authority *authority, const struct authority_table *next);

/* How long a ballot may go without a new vote. */
static inline uint64_t
authority_round_ns(const struct authority *authority)
{
	return authority->alone ? AUTHORITY_ROUND_NS : AUTHORITY_ROUND_NS << authority->timeouts;
}

#endif
