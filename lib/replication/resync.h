/*
 * resync.h - how a leader brings an owner into the in-sync set. Private to lib/replication.
 *
 * Purpose: an owner that is new, has restarted or has missed writes needs the slots' items, while writes continue.
 * Full resync (resync.c): the owner removes what it has of the slots. The leader's workers read their shards page by
 *   page, and the pages share the stream with the live changes.
 * Partial resync (partial_resync.c): after a short absence the owner keeps its items. It gets only the keys that were
 *   written meanwhile (backlog.h) and those that are in doubt at the owner. The states are the same.
 *
 * States: the leader has one for each peer, in peer->resync.
 *
 *     RESYNC_NONE <--------------------------------------------------------------------------+
 *         |  resync_tick(): the peer needs a resync, and the leader's takeover has finished  |
 *         v                                                                                  |
 *     RESYNC_CLEARING    repeats REPL_CLEAR; the owner clears the slots or keeps them -------+
 *         |  resync_on_answer(): REPL_CLEARED                                                |
 *         v                                                                                  |
 *     RESYNC_READING     sends pages and live changes; commits now wait for the peer --------+
 *         |  continue_reading(): all pages are acknowledged                                  |
 *         v                                                                                  |
 *     RESYNC_ENDING      repeats REPL_COMPLETE; the owner adds the slots to `complete` ------+
 *         |  resync_on_answer(): REPL_COMPLETE_ACK                                           |
 *         v                                                                                  |
 *     RESYNC_DONE        claims REPL_CLAIM_RESYNCED, so the next epoch lists it in sync -----+
 *
 * Three functions return to RESYNC_NONE:
 *   resync_on_table()  A new table. This is the normal end. A resync in RESYNC_READING or later continues instead if it
 *                      covers all slots that the peer still lacks, and this node has missed no epoch.
 *   resync_abort()     The peer is silent before RESYNC_DONE, has forgotten the resync (REPL_RUN_UNKNOWN), or needs
 *                      keys that the backlog has lost.
 *   peer_reset()       The peer has restarted, or shares no slot with this node any more.
 *
 * Invariant: from RESYNC_READING on, no write commits without the peer. So the claim stays true until the epoch ends.
 * Threads: the control core's. Memory: struct replication's.
 */
#ifndef REPLICATION_RESYNC_H
#define REPLICATION_RESYNC_H

#include "replication/replication.h"

/* resync.c, the leader */

/* Ends or continues a peer's resync under a new table. `follows`: this node has missed no epoch. */
void resync_on_table(struct repl_peer *peer, bool follows);
void resync_tick(struct replication *repl, struct now now, struct repl_peer *peer);
/* Gives up a peer's resync. The next one begins after a pause. */
void resync_abort(struct replication *repl, struct now now, struct repl_peer *peer);
/* Handles REPL_CLEARED, REPL_COMPLETE_ACK and REPL_RUN_UNKNOWN. */
void resync_on_answer(struct replication *repl, struct now now, struct repl_peer *peer,
    const struct repl_record *record);
/* A worker has read a page. */
void resync_on_page_read(struct replication *repl, struct repl_mail *mail);

/* resync.c, the owner */

/* Handles REPL_CLEAR and REPL_COMPLETE. */
void resync_on_request(struct replication *repl, struct now now, struct repl_peer *peer,
    const struct repl_record *record);
/* Has workers clear the slots that the current table declares empty, and those that this node no longer owns. */
void resync_start_clearing(struct replication *repl);
/* Sends every worker a job. Returns false if there is no memory or there are too few mails. */
bool resync_start_jobs(struct replication *repl, const struct repl_clearing *wanted);
/* Such a job has returned. */
void resync_on_cleared(struct replication *repl, struct repl_mail *mail);

/* Composes the request or answer that is due for a peer, in either role. Returns false if none is. */
bool resync_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post);

/* partial_resync.c, every owner */

/* Updates the absences for a new table. `former`: the former table's epoch. */
void partial_on_table(struct replication *repl, struct now now, uint64_t former, const struct replication_table *table);
/* Records the key of a change that this node has made or received. Needed only while repl->recording is set. */
void partial_record_change(struct replication *repl, const struct change *change);
/* Records the keys of a worker's writes up to `upto`. Must be called before they are committed. */
void partial_record_writes(struct replication *repl, uint32_t worker, uint64_t upto);
/* Rules out a partial resync of these slots, for every owner. */
void partial_forget(struct replication *repl, const struct slot_set *slots, enum full_cause cause);
/* How long an absence has lasted by this node's clock. Never 0. */
uint64_t partial_absence_ms(const struct repl_absence *absence, struct now now);

/* partial_resync.c, the owner that was absent */

/* Decides whether this node keeps its items of these slots after a REPL_CLEAR. If so it sets *clock, else *cause. */
bool partial_check_keep(const struct replication *repl, struct now now, const struct slot_set *slots,
    const struct repl_record *request, struct warm_clock *clock, enum full_cause *cause);
/* Writes its keys in doubt. Returns false if they do not fit, or the backlog has lost some. */
bool partial_compose_in_doubt(const struct replication *repl, const struct slot_set *slots, struct writer *out);

/* warm_restart.c, an owner whose absence is restored */

/* Compares the length of the absence with that by the leader's clock. Sets *clock unless it returns a cause. */
enum full_cause warm_check_clock(const struct replication *repl, struct now now, uint64_t leader_length_ms,
    struct warm_clock *clock);
/* Call when the leader has sent everything. Whether this node may still have keys that have expired at the leader. */
bool warm_has_expired_keys(struct warm_clock *clock, struct now now);

/* partial_resync.c, the leader */

/* Whether the backlog has all keys that the peer has missed. */
bool partial_is_possible(const struct replication *repl, const struct repl_peer *peer);
/* Adds the peer's keys in doubt to the backlog. Returns false if a partial resync is no longer possible. */
bool partial_on_in_doubt(struct replication *repl, struct repl_peer *peer, struct view names);
/*
 * Makes `job` read the worker's next keys of the backlog, which are copied to `room` (REPL_NAMES_LEN bytes). Returns
 * false if the backlog has lost them.
 */
bool partial_read_keys(struct replication *repl, const struct repl_peer *peer, uint32_t worker, uint64_t cursor,
    uint8_t *room, struct repl_job *job);

#endif
