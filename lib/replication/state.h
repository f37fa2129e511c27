/*
 * state.h - the functions that the files of lib/replication share. Only they and their tests include it.
 *
 * Files:
 *   replication.c                 setup, tables, timers, and the dispatch of messages and mails
 *   post.c                        chooses the next message for the link
 *   send.c, receive.c             the two ends of a stream of changes; commit points
 *   groups.c                      changes that a replica applies atomically
 *   patches.c                     which replicas get patches, and those that do not fit
 *   working.c                     keeps a replica that works on a large group from being silent
 *   reserve.c, grants.c           the two ends of a reservation for a large write (reserve.h)
 *   fullness.c, nominations.c     replicas that are full of protected keys, or of pages
 *   takeover.c                    a new leader, and keys in doubt (takeover.h)
 *   orphans.c, flushes.c          keep the lists of keys and flushes in doubt short
 *   resync.c, partial_resync.c    owners that are not in sync (resync.h)
 *   warm_restart.c                an absence that outlasts the process (warm_restart.h)
 *   eligible.c                    the rules for frozen slots
 *   claims.c                      what this node reports to the cluster
 *   reads.c                       the keys and slots in which a replica may answer reads
 *   readers.c, read_grants.c      what keeps such reads linearizable (readers.h, read_grants.h)
 *   compare.c, repair.c, hot.c    anti-entropy, read repair, and reports of hot keys
 *   reconcile*.c                  keys that a change of `eviction` protects (reconcile.h)
 *   durable.c, baseline.c         everything that depends on a log
 *   lineage.c                     the processes whose write outcomes this node remembers
 *   view.c                        a snapshot for status and metrics
 * Threads: the control core's. Memory: struct replication's.
 */
#ifndef REPLICATION_STATE_H
#define REPLICATION_STATE_H

#include "base/check.h"
#include "base/mutation.h"
#include "replication/replication.h"
#include "replication/resync.h"
#include "replication/takeover.h"

/* Set in the link tags that belong to replication. */
#define REPL_TAG (1ull << 63)
/* A resync's cursor with this bit is a position in the backlog. */
#define REPL_CURSOR_BACKLOG (1ull << 61)

static inline void
repl_list_add(struct repl_list *list, struct repl_batch *batch)
{
	batch->next = NULL;
	if (list->last)
		list->last->next = batch;
	else
		list->first = batch;
	list->last = batch;
}

static inline struct repl_batch *
repl_list_take(struct repl_list *list)
{
	struct repl_batch *batch = list->first;

	if (!batch)
		return NULL;
	list->first = batch->next;
	if (!list->first)
		list->last = NULL;
	batch->next = NULL;
	return batch;
}

/* replication.c */

/* The peer at a position of the current table, or with an id. NULL: it is this node, or shares no slot with it. */
struct repl_peer *repl_peer_at(const struct replication *repl, uint16_t position);
struct repl_peer *repl_peer_of(const struct replication *repl, uint64_t id);

/* The position of a slot's leader, or RING_NOBODY. */
static inline uint16_t
repl_leader(const struct replication *repl, uint16_t slot)
{
	const struct ring_table *table = &repl->ring->table;

	return table->synced[slot] & 1 ? ring_owner(table, slot, 0) : RING_NOBODY;
}

/* The current position of the slot's leader under the former table. RING_NOBODY: there was none, or it has left. */
uint16_t repl_former_leader(const struct replication *repl, uint16_t slot);

/* Whether this node's takeover has finished, so that it executes requests in all slots that it leads. */
static inline bool
repl_is_ready(const struct replication *repl)
{
	return repl->settled && !repl->any_pending;
}

/* Whether workers have no staged writes left in slots that other nodes lead now. */
bool repl_is_drained(const struct replication *repl);
/* Takes a mail for a worker's job. Returns NULL if all mails are in use. */
struct repl_mail *repl_mail_take(struct replication *repl, enum repl_job_kind kind);
void repl_mail_send(struct replication *repl, struct repl_mail *mail, uint32_t worker);
void repl_mail_give(struct replication *repl, struct repl_mail *mail);
/* Goes on after a job that has returned, and that the log has if it needs it. */
void repl_on_job_done(struct replication *repl, struct repl_mail *returned);

/* resync.c: read buffers, which anti-entropy, read repair and hot keys use too */

/* Takes a mail with a read buffer. Returns NULL if all are in use. */
struct repl_mail *repl_read_take(struct replication *repl, enum repl_job_kind kind);
void repl_read_give(struct replication *repl, struct repl_mail *mail);
/* Detaches the stream's page. It is freed at once, or when its job returns. */
void repl_stream_drop_read(struct replication *repl, struct repl_stream *stream);

/* post.c */

/* Makes a message of one record. Its head is stored in `scratch` until replication_posted(); the body may follow it. */
void post_record(struct replication *repl, struct repl_peer *peer, const struct repl_record *record,
    struct replication_post *post);

/* send.c */

/* Begins a new run at the first change that the replica has not acknowledged. */
void send_restart_stream(struct replication *repl, struct now now, struct repl_peer *peer, uint32_t worker);
/* Handles REPL_APPLIED. */
void send_on_ack(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record);
/* Raises each worker's commit point to the last write that all required replicas have. */
void send_advance_commit(struct replication *repl);
/* Composes the stream's next message: changes, a page or a commit notice. Returns false if none is due. */
bool send_post_changes(struct replication *repl, struct now now, struct repl_peer *peer, uint32_t worker,
    struct replication_post *post);
/* Whether the peer's next message is the one in repl->encoded. */
bool send_can_share(const struct replication *repl, const struct repl_peer *peer);
/* The link has accepted that message. */
void send_on_posted(struct replication *repl, struct now now);
/* Starts the timeout after which the replica is silent, unless it is running already. */
void send_start_timeout(struct repl_stream *stream, struct now now);
/* Retransmits, and detects a silent replica. */
void send_tick(struct replication *repl, struct now now, struct repl_peer *peer);
/* Whether the stream has changes or a page that it may send now. */
bool send_is_due(const struct replication *repl, const struct repl_peer *peer, uint32_t worker);

/* groups.c */

/* Whether a change belongs to the same group as the one before it. */
bool groups_is_joined(const struct replication *repl, uint32_t worker, uint64_t number,
    const struct store_change *change);
/* The last change of a worker that may be sent. It is the end of a group. */
uint64_t groups_last_sendable(const struct replication *repl, uint32_t worker);
/* Whether a change belongs to a tail that a table has interrupted. */
bool groups_is_void(const struct replication *repl, uint32_t worker, uint64_t number,
    const struct store_change *change);
/* A new table has come. */
void groups_tail_interrupt(struct replication *repl);
/* Workers are about to stage the keys of repl->restage. */
void groups_tail_begin(struct replication *repl);
/* One of these jobs has returned. `stuck`: it cannot continue until some writes are committed. */
void groups_tail_staged(struct replication *repl, uint32_t worker, uint64_t written, bool stuck);
/* The last batch of the group that begins with `first`. NULL: it has not arrived, or there are too few free mails. */
struct repl_batch *groups_last_batch(const struct replication *repl, struct repl_batch *first);

/* patches.c */

/* As the leader: the first change of the stream's next message that may be a patch. UINT64_MAX: none may. */
uint64_t patches_first(const struct replication *repl, const struct repl_peer *peer, uint32_t worker);
/* An APPLY job has returned with misfits. */
void patches_on_misfits(struct replication *repl, const struct repl_mail *mail);

/* working.c */

/* As a replica: tells the leaders that wait here of this node's progress. */
void working_tick(struct replication *repl, struct now now);
/* As the leader: handles the flags of a REPL_APPLIED. */
void working_on_ack(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record);

/* reserve.c */

/* Follows the workers' tickets. */
void reserve_tick(struct replication *repl, struct now now);
void reserve_on_answer(struct replication *repl, struct now now, uint64_t owner, uint8_t worker, uint64_t run,
    bool is_granted);
bool reserve_post(struct replication *repl, struct repl_peer *peer, struct replication_post *post);

/* grants.c. The leader may be this node. */

/* With `need` NULL, it only renews a grant. */
void grants_ask(struct replication *repl, struct now now, uint64_t leader, uint8_t stream, uint64_t run,
    const struct room_need *need);
/* Ends the grants of a stream up to `run`. */
void grants_release(struct replication *repl, uint64_t leader, uint8_t stream, uint64_t run);
/* Ends a peer's grants in the slots that it no longer leads, or `all`. */
void grants_forget(struct replication *repl, struct repl_peer *peer, bool all);
/* Handles REPL_RESERVE and REPL_RELEASE. */
void grants_on_record(struct replication *repl, struct now now, struct repl_peer *peer,
    const struct repl_record *record);
void grants_on_job(struct replication *repl, struct repl_mail *mail);
void grants_tick(struct replication *repl, struct now now);
bool grants_post(struct replication *repl, struct repl_peer *peer, struct replication_post *post);

/* nominations.c */

void nominations_tick(struct replication *repl);
bool nominations_post(struct replication *repl, struct repl_peer *peer, struct replication_post *post);
void nominations_on_record(struct replication *repl, const struct repl_peer *peer, const struct repl_record *record);

/* receive.c */

/* Handles REPL_CHANGES. */
void receive_on_changes(struct replication *repl, struct repl_peer *peer, const struct repl_record *record);
/* An APPLY job has returned. */
void receive_on_applied(struct replication *repl, struct repl_mail *mail);
/* Starts the batches that waited for mails, and acknowledges those that have been applied. */
void receive_resume(struct replication *repl, struct repl_peer *peer);
/* Copies a record's body into a new batch. Returns NULL if there is no memory. */
struct repl_batch *repl_batch_take(struct replication *repl, const struct repl_record *record);
void repl_batch_give(struct replication *repl, struct repl_batch *batch);
/* Ends the run and frees the batches that were not applied. `all`: the leader is gone, so the others become orphans. */
void receive_reset(struct replication *repl, struct repl_inflow *inflow, bool all);
/* Sets batch->workers. Returns false if the batch is malformed or there is no memory. */
bool receive_assign_workers(struct replication *repl, const struct repl_peer *peer, struct repl_batch *batch);
/*
 * Sends these workers their jobs. `later`: the workers that get more of the same group. Returns false if the mails ran
 * out first.
 */
bool receive_start_batch(struct replication *repl, struct repl_batch *batch, enum repl_job_kind kind, uint32_t later);

/* reads.c */

/* What workers know about the peer as their leader. */
struct replica_leader *reads_leader(const struct replication *repl, const struct repl_peer *peer);
/* A message with the changes up to `upto` has arrived. Returns the serial number for the cells of its keys. */
uint64_t reads_on_changes(struct replication *repl, struct repl_peer *peer, uint32_t stream, uint64_t upto);
/* The leader has sent the commit point of a stream. */
void reads_on_commit(struct replication *repl, struct repl_peer *peer, uint32_t stream, uint64_t upto);
/* Resets the peer's commit points, because its next process numbers its writes from the start. */
void reads_forget(struct replication *repl, struct repl_peer *peer);
/* Stops replica reads until the next tick finds the leaders ready. Call it before workers see a new table. */
void reads_stop(struct replication *repl);
/* Publishes the slots in which workers may read as a replica, if they have changed. */
void reads_update_ready(struct replication *repl);

/* readers.c */

/* Whether the current table lets replicas answer reads of the default level. */
bool readers_are_allowed(const struct replication *repl);
/* Finds the replicas that have left an in-sync set. Needs `own` and `pending`. `former` is NULL for the first table. */
void readers_on_table(struct replication *repl, struct now now, const struct ring_snapshot *former,
    const struct replication_table *table);
void readers_tick(struct replication *repl, struct now now);
void readers_on_lease_expired(struct replication *repl, uint64_t member);
/* Handles REPL_SETTLED. The sender need not be a peer. */
void readers_on_notice(struct replication *repl, uint64_t from, uint64_t boot, const struct repl_record *record);
/* Composes a REPL_SETTLED. If the link refuses the message, it is dropped. */
bool readers_post(struct replication *repl, struct replication_post *post);

/* read_grants.c */

/* Needs the peers' slots, and `own` before any takeover has finished. */
void read_grants_on_table(struct replication *repl);
void read_grants_forget(struct replication *repl, struct repl_peer *peer);
void read_grants_ask_soon(struct repl_peer *peer);
void read_grants_tick(struct replication *repl, struct now now);
/* The earlier of `deadline` and the time at which a question or a walk is due. */
uint64_t read_grants_deadline(const struct replication *repl, struct now now, uint64_t deadline);
/* Handles REPL_MAY_READ and REPL_READ_GRANT, of any epoch. */
void read_grants_on_record(struct replication *repl, struct now now, struct repl_peer *peer,
    const struct repl_record *record);
/* Composes one of these. If the link refuses the message, it is dropped. */
bool read_grants_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post);
/* Call after store_submitted(). Revokes all grants after a gap. Returns whether a replica has yet to confirm that. */
bool read_grants_hold_commits(struct replication *repl, uint32_t worker);

/* orphans.c */

/* Once in an epoch, before any leader gets a report of `orphans`, their duplicates are removed. */
void orphans_begin_compacting(struct replication *repl);
/* Does another slice of that. Returns whether it is done. */
bool orphans_compact(struct replication *repl);
/* The time to let pass before a report is composed again, because that reads the whole list. 0 for a short list. */
uint64_t orphans_pause_ns(const struct replication *repl);

/* eligible.c */

/* Whether a leader that keeps a slot must take it over again. repl->frozen is still that of the former table. */
bool eligible_must_retake(const struct replication *repl, uint16_t slot);
/* Whether an uncommitted change must be remembered until its slot is no longer frozen. */
bool eligible_keeps_in_doubt(const struct replication *repl, const struct change *change);
/* Whether a change records a refused write that a returning eligible replica must not execute later. */
bool eligible_is_refusal_for(const struct repl_peer *peer, const struct store_change *change);
/* Returns the last write of a worker, at most `upto`, that may be committed. Asks to unfreeze slots if one waits. */
uint64_t eligible_commit_limit(struct replication *repl, uint32_t worker, uint64_t upto);

/* flushes.c */

/*
 * Removes the slots from a received flush that its sender does not lead any more. Their new leader has decided whether
 * that flush counts, and the other owners of these slots may never receive it.
 */
void flushes_restrict(const struct change *change, const struct slot_set *led);
/* Whether a flush or a deadline is for a slot that the node at position `from` does not lead. */
bool flushes_is_orphan(const struct replication *repl, const struct change *change, uint16_t from);
/* Notes the slots in which this node's flushes in doubt no longer count. Needs `synced` and `eligible`. */
void flushes_on_table(struct replication *repl);
/* Writes the flushes among the orphans. `out` is an empty message, which has room for 500 of them. */
void flushes_compose(const struct replication *repl, struct writer *out);

/* compare.c */

void compare_tick(struct replication *repl, struct now now, struct repl_peer *peer);
uint64_t compare_deadline(const struct replication *repl);
/* A COMPARE job has returned. */
void compare_on_read(struct replication *repl, struct repl_mail *mail);
/* The replica's workers have compared a batch of the leader's digests. */
void compare_on_applied(struct replication *repl, struct repl_peer *peer, struct repl_batch *batch);
/* Asks the leader for the keys of a batch whose state has one of these bits, unless another list waits to be sent. */
void compare_ask_for(struct replication *repl, struct repl_peer *peer, const struct repl_batch *batch, uint8_t states,
    uint8_t flags);
/* Handles REPL_HELD and REPL_DIFFERS. */
void compare_on_record(struct replication *repl, struct repl_peer *peer, const struct repl_record *record);
bool compare_post(struct replication *repl, struct repl_peer *peer, struct replication_post *post);
void compare_on_posted(struct replication *repl, struct repl_peer *peer, enum repl_kind kind);
/* Drops the comparisons in progress, after a new table or a restart of the peer. */
void compare_forget(struct replication *repl, struct repl_peer *peer);

/* reconcile.c */

/* This node has got items from a source that is complete only under this enum eviction_policy. */
void reconcile_doubt(struct replication *repl, uint64_t source_complete_under);
/* Whether this node may lack keys that its own policy protects. */
bool reconcile_is_incomplete(const struct replication *repl);
/* Gives up the walk. The next tick begins another one, if that is needed. */
void reconcile_restart(struct replication *repl);
void reconcile_tick(struct replication *repl);
/* Whether no walk is running. */
bool reconcile_is_free(const struct replication *repl);
/* Begins a walk that deletes the peer's keys in these slots that this leader lacks. Its end adds them to `pruned`. */
void reconcile_prune(struct replication *repl, struct repl_peer *peer, const struct slot_set *slots);
void reconcile_stop_pruning(struct replication *repl);
bool reconcile_post_question(struct replication *repl, struct now now, struct repl_peer *peer,
    struct replication_post *post);
/* Handles REPL_LISTED. */
void reconcile_on_names(struct replication *repl, struct now now, const struct repl_peer *peer,
    const struct repl_record *record);
/* A LACKING job has returned. */
void reconcile_on_filtered(struct replication *repl, struct repl_mail *mail);

/* reconcile_news.c */

void reconcile_news_on_table(struct replication *repl, uint16_t self);
void reconcile_news_forget(struct replication *repl, uint64_t id);
void reconcile_news_on_record(struct replication *repl, uint64_t from, const struct repl_record *record);
bool reconcile_news_post(struct replication *repl, struct now now, struct replication_post *post);
/* Returns false if a member has not told its policy yet, so that the goal may be lower. */
bool reconcile_find_goal(const struct replication *repl, uint8_t *goal);

/* reconcile_peers.c */

void reconcile_on_table(struct replication *repl, uint16_t self);
void reconcile_forget(struct replication *repl, struct repl_peer *peer);
/* The earlier of `deadline` and the time at which a message is due. */
uint64_t reconcile_deadline(const struct replication *repl, uint64_t deadline);
/* Handles REPL_LIST and REPL_LISTED. */
void reconcile_on_record(struct replication *repl, struct now now, struct repl_peer *peer,
    const struct repl_record *record);
/* A PROTECTED job has returned. */
void reconcile_on_listed(struct replication *repl, struct repl_mail *mail);
bool reconcile_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post);
void reconcile_on_answer_posted(struct replication *repl, struct repl_peer *peer);

/* repair.c */

void repair_tick(struct replication *repl, struct now now);
/* Handles REPL_WANT and REPL_FOUND. */
void repair_on_record(struct replication *repl, struct repl_peer *peer, const struct repl_record *record);
bool repair_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post);
void repair_on_posted(struct replication *repl, struct now now, struct repl_peer *peer);
/* Like replication_repair_key(), but nobody waits for the result. False: ask again later. */
bool repair_hot_key(struct replication *repl, struct now now, struct view key);
/* The leader's worker has stored an item that a replica had. */
void repair_on_stored(struct replication *repl, struct repl_mail *mail);
/* The replica's worker has looked up the keys of a REPL_WANT. */
void repair_on_read(struct replication *repl, struct repl_mail *mail);
/* Drops the answers for a peer that has restarted or shares no slot with this node any more. */
void repair_forget(struct replication *repl, struct repl_peer *peer);

/* hot.c */

/* After a new table every hot key is reported again. */
void hot_on_table(struct replication *repl);
void hot_tick(struct replication *repl, struct now now);
/* The earlier of `deadline` and the time at which hot_tick() has work. */
uint64_t hot_deadline(const struct replication *repl, struct now now, uint64_t deadline);
/* Handles REPL_HOT, REPL_HOT_ACK and REPL_HOT_MISSING. */
void hot_on_record(struct replication *repl, struct repl_peer *peer, const struct repl_record *record);
/* Composes one of these. If the link refuses the message, it is dropped. */
bool hot_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post);
/* A HOT_LIST, HOT_MARK or HOT_READ job has returned. */
void hot_on_listed(struct replication *repl, struct repl_mail *mail);
void hot_on_marked(struct replication *repl, struct repl_mail *mail);
void hot_on_read(struct replication *repl, struct repl_mail *mail);
/* The peer has restarted or shares no slot with this node any more. */
void hot_forget(struct replication *repl, struct repl_peer *peer);

/* baseline.c, only with a log */

/* Appends the numbers of the stream's writes before `next`, if they fit. */
void baseline_number_writes(const struct replication *repl, const struct repl_peer *peer, uint32_t worker,
    uint64_t next, struct writer *out);
void baseline_on_notice(struct replication *repl, struct repl_peer *peer, struct view body);
void baseline_on_table(struct replication *repl);
void baseline_tick(struct replication *repl);

/* durable.c. The first three may be called without a log. */

/* Whether replicas must sync a message that begins with this write: because a client asks for it, or always. */
bool durable_is_wanted(const struct replication *repl, uint32_t worker, uint64_t number);
bool durable_is_always(const struct replication *repl);
/* Workers may stage writes in these slots from now on. */
void durable_note_leading(struct replication *repl, const struct slot_set *slots);
/* Keeps a returned mail until the log has its job. Returns false if that is not necessary. */
bool durable_holds(struct replication *repl, struct repl_mail *mail);
/* Starts the barrier at the end of the peer's resync of this node, unless it is running. */
void durable_seal_resync(struct replication *repl, struct repl_peer *peer, struct repl_clearing *wanted);
/* Call before the slots of a new table are classified, and when the table is in place. */
void durable_before_table(struct replication *repl, uint16_t self, const struct slot_set *emptied);
void durable_after_table(struct replication *repl);
void durable_on_jobs_done(struct replication *repl, const struct repl_clearing *clearing);
void durable_tick(struct replication *repl, struct now now);
/* Whether it has jobs to start. */
bool durable_is_busy(const struct replication *repl);

/* lineage.c */

/* Updates repl->lineage for a new table. */
void lineage_on_table(struct replication *repl, const uint16_t *boots);
/* Packs the latest four boot ids of ended processes that the lineage has for all of these slots. */
uint64_t lineage_bequeath(const struct replication *repl, const struct slot_set *slots);
/* A resync of these slots has brought the outcomes of such processes. */
void lineage_inherit(struct replication *repl, const struct slot_set *slots, uint64_t boots);

/* view.c */

/* Updates repl->under_replicated for a new table. */
void view_note_under_replicated(struct replication *repl);
/* Counts the under-replicated ones among a worker's writes after `commit`, up to `upto`, before they are committed. */
void view_count_under_replicated(struct replication *repl, uint32_t worker, uint64_t commit, uint64_t upto);

/* --- fullness.c ------------------------------------------------------------------------------- */

/* Whether the workers have room for the whole group that begins with this batch. It may split a takeover's tail. */
bool fullness_admits(struct replication *repl, struct repl_peer *peer, uint32_t stream, struct repl_batch *first);
uint8_t fullness_ack_flags(const struct replication *repl, const struct repl_inflow *inflow);
void fullness_on_ack(struct replication *repl, struct now now, struct repl_peer *peer,
    const struct repl_record *record);
void fullness_tick(struct replication *repl, struct now now);

#endif
