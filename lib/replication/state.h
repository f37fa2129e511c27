/*
 * state.h - what the files of lib/replication share; nobody else includes this.
 *
 * Parts: replication.c (tables, time, life), send.c (changes to replicas, commits), receive.c (changes of leaders), takeover.c (a new leader and what
 *   owners are unsure of), flushes.c (flushes among that), groups.c (changes that belong together), reads.c (what replicas may answer), fill.c (owners that are not in sync), partial_resync.c and backlog.c (those
 *   that were away for a moment), compare.c (whether owners have the same), repair.c (keys that the leader has
 *   evicted), hot.c (keys that clients read), lineage.c (whose writes this node
 *   remembers), post.c (one message after the other), view.c and census.c (what people see).
 *   orphans.c keeps the list of keys in doubt short.
 *   eligible.c has the rules for frozen slots, and claims.c what this node reports to the cluster.
 * Threads: none. Memory: struct copies'.
 */
#ifndef REPLICATION_STATE_H
#define REPLICATION_STATE_H

#include "base/check.h"
#include "base/mutation.h"
#include "replication/replication.h"

#define REPL_TAG (1ull << 63)
/* A stream's cursor while it fills: with this bit, a position in the backlog. */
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

/* The peer at a position of the ring, which is not our own; NULL: no slot is shared with it. */
struct repl_peer *repl_peer_at(const struct replication *repl, uint16_t position);
struct repl_peer *repl_peer_of(const struct replication *repl, uint64_t id);
/* Position of the node that leads a slot; RING_NOBODY: nobody does. */
static inline uint16_t
repl_leader(const struct replication *repl, uint16_t slot)
{
	const struct ring_table *table = &repl->ring->table;

	return table->synced[slot] & 1 ? ring_owner(table, slot, 0) : RING_NOBODY;
}
/* Who led it by the former table, as a position in this one; RING_NOBODY: nobody, or a member that is gone. */
uint16_t repl_former_leader(const struct replication *repl, uint16_t slot);
/* A mail for a worker's job; NULL: all are out. It is sent by repl_mail_send(). */
struct repl_mail *repl_mail_take(struct replication *repl, enum repl_job_kind kind);
void repl_mail_send(struct replication *repl, struct repl_mail *mail, uint32_t worker);
void repl_mail_give(struct replication *repl, struct repl_mail *mail);
/* Whether workers have nothing staged any more in slots that went to others. */
bool repl_is_drained(const struct replication *repl);

/* post.c */

/* A message of one record, whose head stands in `scratch` until replication_posted(). Its body may stand behind that. */
void post_record(struct replication *repl, struct repl_peer *peer, const struct repl_record *record, struct replication_post *post);

/* send.c */

/* Messages of the stream begin anew, behind what has arrived. */
void send_restart_stream(struct replication *repl, struct now now, struct repl_peer *peer, uint32_t worker);
void send_on_ack(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record);
/* Says in `commit` what all who must have it have. */
void send_advance_commit(struct replication *repl);
/* The next message with changes, or with news of commits. False: nothing is to be told. */
bool send_post_changes(struct replication *repl, struct now now, struct repl_peer *peer, uint32_t worker, struct replication_post *post);
void send_on_posted(struct replication *repl, struct now now);
/* A message waits for an acknowledgement, or the link does not take it. */
void send_start_timeout(struct repl_stream *stream, struct now now);
void send_tick(struct replication *repl, struct now now, struct repl_peer *peer);
/* Whether there is something that send_post_changes would tell now. */
bool send_is_due(const struct replication *repl, const struct repl_peer *peer, uint32_t worker);

/* groups.c */

/* Whether a replica may not have the change before this one without this one. */
bool groups_is_joined(const struct replication *repl, uint32_t worker, uint64_t number, const struct store_change *change);
/* The last change of a worker that may be sent: it ends a group. */
uint64_t groups_last_sendable(const struct replication *repl, uint32_t worker);
/* Workers are about to stage the keys of copies->again. */
void groups_tail_begin(struct replication *repl);
/* One of these jobs is back. stuck: it cannot go on before something is committed. */
void groups_tail_staged(struct replication *repl, uint32_t worker, uint64_t written, bool stuck);
/* Replica: the last batch of the group that begins with this one. NULL: it is not here yet, or there are not mails enough for all of it. */
struct repl_batch *groups_last_batch(const struct replication *repl, struct repl_batch *first);

/* receive.c */

void receive_on_changes(struct replication *repl, struct repl_peer *peer, const struct repl_record *record);
void receive_on_applied(struct replication *repl, struct repl_mail *mail);
/* Jobs that waited for mails. */
void receive_resume(struct replication *repl, struct repl_peer *peer);
/* A block for a batch with this body; NULL: no room. */
struct repl_batch *repl_batch_take(struct replication *repl, const struct repl_record *record);
void repl_batch_give(struct replication *repl, struct repl_batch *batch);
/* The leader's life is over, or another table is in force: what is not applied is given back. `all`: also what was applied is nobody's any more. */
void receive_reset(struct replication *repl, struct repl_inflow *inflow, bool all);

/* Which workers have something to do with a batch. False: it makes no sense, or there is no memory. */
bool receive_assign_workers(struct replication *repl, const struct repl_peer *peer, struct repl_batch *batch);
/* Tells these workers, as far as there are mails. False: some are not told yet. */
bool receive_start_batch(struct replication *repl, struct repl_batch *batch, enum repl_job_kind kind);

/* reads.c */

/* Of changes up to a number, in the stream of a leader's worker. */
uint64_t reads_position(const struct replication *repl, const struct repl_peer *peer, uint32_t stream, uint64_t upto);
/* The leader says how much of a stream is committed. */
void reads_on_commit(struct replication *repl, const struct repl_peer *peer, uint32_t stream, uint64_t upto);
/* The leader counts anew. */
void reads_forget(struct replication *repl, const struct repl_peer *peer);
/* Another table, before workers see it: nothing is answered until leaders are ready. The former leaders are still known. */
void reads_on_table(struct replication *repl);
/* Says which slots may be read here, if that has changed. */
void reads_update_ready(struct replication *repl);

/* orphans.c */

/* Removes duplicates from `orphans`. Once in an epoch, before any leader gets a report of them. */
void orphans_compact(struct replication *repl);
/* The time to let pass before a report is composed again, because that reads the whole list. 0 for a short list. */
uint64_t orphans_pause_ns(const struct replication *repl);

/* takeover.c */

/*
 * Another table: who must say what before this node executes requests in pending slots. quiet_ns: all leases of older tables are over then. unfinished: there
 * were pending slots before. follows: the leaders of the former table are the last ones.
 */
void takeover_begin(struct replication *repl, uint64_t quiet_ns, bool unfinished, bool follows);
/* Own writes in slots that went to other leaders become unsure keys. */
void takeover_on_settled(struct replication *repl);
void takeover_on_report(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record);
void takeover_tick(struct replication *repl, struct now now);
void takeover_on_restaged(struct replication *repl, struct repl_mail *mail);
bool takeover_post_report(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post);
/* Whether a leader is not ready yet, and needs to hear what this node is unsure of. */
bool takeover_is_report_awaited(const struct replication *repl);
/* Some leader is ready: forgets keys that nobody is unsure of any more. */
void takeover_sweep_orphans(struct replication *repl);
/*
 * Another leader has told something and did not end its takeover. So nobody knows whether keys here are as these changes left them, and outcomes that
 * came with them may be wrong.
 */
void takeover_doubt_outcomes(struct repl_list *list);
/* Keys to be staged once more. False: no memory. */
bool takeover_queue_restage(struct replication *repl, const struct repl_record *record);
/* Moves changes to the orphans whose slots have another leader than the one that sent them; `from` leads at a position. */
void takeover_add_orphans(struct replication *repl, struct repl_list *list, uint16_t from);

/* eligible.c */

/* Whether a leader that keeps a slot must take it over again. copies->frozen is still that of the former table. */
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
/* All flushes among the orphans; `out` is an empty message, which has room for 500 of them. */
void flushes_compose(const struct replication *repl, struct writer *out);

/* resync.c */

/* Leader: which owners are to be filled, by the table in force. */
void resync_on_table(struct repl_peer *peer, bool follows);
void resync_tick(struct replication *repl, struct now now, struct repl_peer *peer);
void resync_abort(struct replication *repl, struct now now, struct repl_peer *peer);
void resync_on_answer(struct replication *repl, struct now now, struct repl_peer *peer, const struct repl_record *record);
void resync_on_page_read(struct replication *repl, struct repl_mail *mail);
/* A buffer for something that a worker reads out; NULL: all are in use. */
struct repl_mail *repl_read_take(struct replication *repl, enum repl_job_kind kind);
void repl_read_give(struct replication *repl, struct repl_mail *mail);
/* The part that was read out for a stream is not needed any more. */
void repl_stream_drop_read(struct replication *repl, struct repl_stream *stream);
/* Owner: a leader is about to fill us. */
void resync_on_request(struct replication *repl, struct repl_peer *peer, const struct repl_record *record);
void resync_start_clearing(struct replication *repl);
void resync_on_cleared(struct replication *repl, struct repl_mail *mail);
/* Whether this leader executes requests in all its slots. */
static inline bool
repl_is_ready(const struct replication *repl)
{
	return repl->settled && !repl->any_pending;
}

/* partial_resync.c */

/* Another table: who is away now. `former` is the epoch of the table before. follows: nothing was decided between the two that this node does not know. */
void partial_on_table(struct replication *repl, uint64_t former, bool follows);
/* A change that this node has made or was told. Costs little while nobody is away (copies->notes). */
void partial_record_change(struct replication *repl, const struct change *change);
/* A worker's writes up to this one, before they are committed. */
void partial_record_writes(struct replication *repl, uint32_t worker, uint64_t upto);
/* Nothing that anybody has in these slots can be completed. */
void partial_forget(struct replication *repl, const struct slot_set *slots);
/* Owner: whether it has what it needs to get only what it missed of these slots since an epoch, and can say of what it is unsure in one message. */
bool partial_can_keep(const struct replication *repl, const struct slot_set *slots, uint64_t epoch);
/* Writes the names of keys of which it is unsure. False: there are too many by now. */
bool partial_compose_in_doubt(const struct replication *repl, const struct slot_set *slots, struct writer *out);
/* Leader: whether it knows all that a peer missed. */
bool partial_is_possible(const struct replication *repl, const struct repl_peer *peer);
/* The peer says of what it is unsure. False: the leader does not know any more what it missed. */
bool partial_on_in_doubt(struct replication *repl, struct repl_peer *peer, struct view names);
/* The next names for a worker, in REPL_NAMES_LEN bytes of room. False: they are not there any more. */
bool partial_read_keys(struct replication *repl, const struct repl_peer *peer, uint32_t worker, uint64_t cursor, uint8_t *room, struct repl_job *job);

/* compare.c */

void compare_tick(struct replication *repl, struct now now, struct repl_peer *peer);
uint64_t compare_deadline(const struct replication *repl);
/* A worker has read out what is to be compared. */
void compare_on_read(struct replication *repl, struct repl_mail *mail);
/* Replica: a batch that compares has been applied. */
void compare_on_applied(struct replication *repl, struct repl_peer *peer, struct repl_batch *batch);
/* HELD and DIFFERS. */
void compare_on_record(struct replication *repl, struct repl_peer *peer, const struct repl_record *record);
bool compare_post(struct replication *repl, struct repl_peer *peer, struct replication_post *post);
void compare_on_posted(struct replication *repl, struct repl_peer *peer, enum repl_kind kind);
/* Another life of the peer. */
void compare_forget(struct replication *repl, struct repl_peer *peer);

/* repair.c */

void repair_tick(struct replication *repl, struct now now);
/* WANT and FOUND. */
void repair_on_record(struct replication *repl, struct repl_peer *peer, const struct repl_record *record);
bool repair_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post);
void repair_on_posted(struct replication *repl, struct now now, struct repl_peer *peer);
/* Like replication_repair_key(), but nobody waits for the result. False: ask again later. */
bool repair_hot_key(struct replication *repl, struct now now, struct view key);
/* A worker has stored what was found; it has looked what there is of a key that a leader wants. */
void repair_on_stored(struct replication *repl, struct repl_mail *mail);
void repair_on_read(struct replication *repl, struct repl_mail *mail);
/* Another life of the peer. */
void repair_forget(struct replication *repl, struct repl_peer *peer);

/* hot.c */

/* Another table: every hot key is reported once more. */
void hot_on_table(struct replication *repl);
void hot_tick(struct replication *repl, struct now now);
/* The earlier of `deadline` and the time at which hot_tick() has work. */
uint64_t hot_deadline(const struct replication *repl, struct now now, uint64_t deadline);
/* HOT, HOT_ACK and HOT_MISSING. A message that the link refuses is dropped. */
void hot_on_record(struct replication *repl, struct repl_peer *peer, const struct repl_record *record);
bool hot_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post);
/* A worker has done HOT_LIST, HOT_MARK or HOT_READ. */
void hot_on_listed(struct replication *repl, struct repl_mail *mail);
void hot_on_marked(struct replication *repl, struct repl_mail *mail);
void hot_on_read(struct replication *repl, struct repl_mail *mail);
/* The peer has restarted or shares no slot with this node any more. */
void hot_forget(struct replication *repl, struct repl_peer *peer);

/* lineage.c */

/* Another table: whose writes this node remembers. */
void lineage_on_table(struct replication *repl, const uint16_t *boots);

/* view.c */

/* Another table: which slots have too few copies. */
void view_note_under_replicated(struct replication *repl);
/* Writes of a worker behind `commit` and up to `upto` are about to be committed: counts those with too few copies. */
void view_count_under_replicated(struct replication *repl, uint32_t worker, uint64_t commit, uint64_t upto);

bool resync_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post);

#endif
