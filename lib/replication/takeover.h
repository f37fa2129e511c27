/*
 * takeover.h - what a new leader does before it executes requests. Private to lib/replication.
 *
 * Purpose: when a leader is replaced, the owners may differ in the writes that it had not committed. The new leader
 *   makes them equal, and waits until the old leader can no longer answer.
 * How: each owner remembers the changes that it does not know to be committed. When their leader is replaced, these
 *   become *orphans*. The owner reports their keys to the new leader (REPL_IN_DOUBT). The new leader *restages* each
 *   key: it stages its own current state of the key as a new write, which is replicated like any other.
 * Example: leader A sends SET k=2 to replica C, but dies before B has it. B becomes the leader, and C reports k.
 *   B restages k=1, which overwrites C's value. No client was told that k=2 had succeeded. If B alone had got the SET,
 *   it would restage k=2. Either way B and C agree before the first request.
 * Rejected: exchanging logs. A key's current state says the same, and nothing has to be undone.
 *
 * States: all slots in `pending` are taken over together. The states are not stored, but follow from the fields on the
 * right. A new table restarts the takeover from any state. takeover_tick() makes the last three transitions.
 *
 *         |  takeover_begin(): a new table makes this node the leader of some slots
 *         v
 *     SETTLING       workers may still run under the former table                !settled
 *         |  takeover_on_settled(): uncommitted writes in slots that were lost become orphans
 *         v
 *     DRAINING       workers end these writes, and clear slots declared empty    settled, !reported
 *         |  report_to_self(): queues this node's own keys in doubt
 *         v
 *     COLLECTING     takeover_on_report() queues those of the other owners       reported, !tail.begun
 *         |  groups_tail_begin(), when have_all_reported() and not leads_without_data()
 *         v
 *     RESTAGING      workers restage the keys, and replicas acknowledge them     tail.begun, any_pending
 *         |  finish_takeover(), when is_restage_committed() and have_former_leaders_stopped()
 *         v
 *     READY          the slots have moved from `pending` to `own`                repl_is_ready()
 *
 * Every owner passes SETTLING and DRAINING. It then repeats its report to each leader (takeover_post_report) until that
 * leader's messages have REPL_READY, and then frees its orphans (takeover_sweep_orphans).
 *
 * Fencing: a former leader has stopped if its own report has arrived, because it reports only after DRAINING. It has
 *   also stopped if the voters say that its lease has expired, or when lease_wait_ns has passed. For leaders of still
 *   older tables only the time counts. Reports pass the remaining time on, as the new leader may not know of them.
 *   Replicas that have left the in-sync set must have stopped too (readers.h).
 * Threads: the control core's. Memory: struct replication's.
 */
#ifndef REPLICATION_TAKEOVER_H
#define REPLICATION_TAKEOVER_H

#include "replication/replication.h"

/*
 * Decides, for a new table, whose reports and leases this node must wait for. All leases of older tables have expired
 * at leases_end_ns. `unfinished`: the table interrupts a takeover. `follows`: this node has missed no epoch.
 */
void takeover_begin(struct replication *repl, uint64_t leases_end_ns, bool unfinished, bool follows);
/* Adds this node's uncommitted writes in slots that it no longer executes to the orphans. */
void takeover_on_settled(struct replication *repl);
void takeover_tick(struct replication *repl, struct now now);
/* Without replication the slots begin empty, and a takeover only waits for the former owner's lease. */
void takeover_tick_unreplicated(struct replication *repl, struct now now);

/* The new leader */

/* Handles one part of an owner's REPL_IN_DOUBT. */
void takeover_on_report(struct replication *repl, struct now now, struct repl_peer *peer,
    const struct repl_record *record);
/* Queues the keys in a record's body for restaging. Returns false if there is no memory. */
bool takeover_queue_restage(struct replication *repl, const struct repl_record *record);
/* A RESTAGE job has returned. */
void takeover_on_restaged(struct replication *repl, struct repl_mail *mail);

/* Every owner */

/* Moves the batches of `list` to the orphans if their sender, at position `from`, no longer leads all their slots. */
void takeover_add_orphans(struct replication *repl, struct repl_list *list, uint16_t from);
/*
 * Flags the outcomes in a list as doubtful, because a leader has sent changes and did not finish its takeover. It may
 * have overwritten the keys that these outcomes describe.
 */
void takeover_doubt_outcomes(struct repl_list *list);
/* Composes the next part of this node's report to a leader. Returns false if none is due. */
bool takeover_post_report(struct replication *repl, struct now now, struct repl_peer *peer,
    struct replication_post *post);
/* Whether a leader that is not ready yet needs this node's report. */
bool takeover_is_report_awaited(const struct replication *repl);
/* Frees the orphans whose leaders have finished their takeovers. */
void takeover_sweep_orphans(struct replication *repl);

#endif
