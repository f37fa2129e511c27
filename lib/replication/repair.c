/*
 * Read repair: a leader asks its replicas for keys that it may have evicted, and stores the items that they have.
 *
 * It asks one replica after the other. A replica is asked only after it has applied all earlier writes of the leader,
 *   so that neither an older value nor a deleted key comes back. If the key is written meanwhile, the answer is
 *   discarded (shard_repair).
 *
 * Bounds: REPL_REPAIRS_MAX keys at a time, REPAIR_TIMEOUT_NS for each.
 */
#include "replication/state.h"

#include <string.h>

#define REPAIR_TIMEOUT_NS (100 * NS_PER_MS)
#define REPAIR_REPEAT_NS (20 * NS_PER_MS)

/* --- the leader ----------------------------------------------------------------------------------- */

/* Makes a batch of one change. Returns NULL if there is no memory. */
static struct repl_batch *
batch_of(struct replication *repl, const struct change *change)
{
	struct writer out = writer_of(repl->scratch, LINK_MESSAGE_MAX);

	change_compose(&out, change);
	return repl_batch_take(repl,
	    &(struct repl_record){ .body = view_of(repl->scratch, (uint32_t)(out.at - repl->scratch)) });
}

static bool
add_repair(struct replication *repl, struct now now, struct view key, uint64_t tag, bool background)
{
	uint16_t slot = slot_of_key(key);
	struct repl_repair *repair = repl->repairs;

	if (!repl->replicated || !repl_is_ready(repl) || !slot_set_has(&repl->own, slot) ||
	    repl->repair_count == REPL_REPAIRS_MAX)
		return false;
	while (repair->state != REPAIR_FREE)
		repair++;
	repair->name = batch_of(repl, &(struct change){ .kind = CHANGE_DELETE, .slot = slot, .key = key });
	if (!repair->name)
		return false;
	repair->state = REPAIR_DUE;
	repair->slot = slot;
	repair->rank = 1;
	repair->tag = tag;
	repair->background = background;
	repair->after = store_submitted(repl->config.store, slot_worker(slot, repl->config.worker_count));
	repair->deadline_ns = now.mono_ns + REPAIR_TIMEOUT_NS;
	repl->repair_count++;
	return true;
}

bool
replication_repair_key(struct replication *repl, struct now now, struct view key, uint64_t tag)
{
	return add_repair(repl, now, key, tag, false);
}

bool
repair_hot_key(struct replication *repl, struct now now, struct view key)
{
	/* Half of the entries stay free for reads that clients wait for. */
	return repl->repair_count < REPL_REPAIRS_MAX / 2 && add_repair(repl, now, key, 0, true);
}

static void
free_repair(struct replication *repl, struct repl_repair *repair)
{
	repl_batch_give(repl, repair->name);
	repair->name = NULL;
	repair->state = REPAIR_FREE;
	repl->repair_count--;
}

/* Iterates over the repairs in progress: returns the one after `repair`, or the first one for NULL. NULL at the end. */
static struct repl_repair *
next_repair(struct replication *repl, struct repl_repair *repair)
{
	repair = repair ? repair + 1 : repl->repairs;
	while (repl->repair_count > 0 && repair < repl->repairs + REPL_REPAIRS_MAX && repair->state == REPAIR_FREE)
		repair++;
	return repl->repair_count > 0 && repair < repl->repairs + REPL_REPAIRS_MAX ? repair : NULL;
}

bool
replication_next_repaired(struct replication *repl, uint64_t *tag)
{
	for (struct repl_repair *repair = NULL; (repair = next_repair(repl, repair)) != NULL;)
		if (repair->state == REPAIR_DONE && !repair->background) {
			*tag = repair->tag;
			free_repair(repl, repair);
			return true;
		}
	return false;
}

/* The replica to ask next, or NULL if all have been asked. */
static struct repl_peer *
next_replica(const struct replication *repl, struct repl_repair *repair)
{
	const struct ring_table *table = &repl->ring->table;

	for (; repair->rank < (uint8_t)ring_places(table, repair->slot); repair->rank++) {
		struct repl_peer *peer = repl_peer_at(repl, ring_owner(table, repair->slot, repair->rank));

		if (peer && !peer->silent && ring_is_synced(table, repair->slot, repair->rank))
			return peer;
	}
	return NULL;
}

static bool
is_due(struct replication *repl, struct repl_repair *repair, const struct repl_peer *peer)
{
	return repair->state == REPAIR_DUE && next_replica(repl, repair) == peer &&
	    peer->out[slot_worker(repair->slot, repl->config.worker_count)].safe >= repair->after;
}

/* Lists the keys that are due for this peer, as many as fit, and assigns them to the current question. */
static void
compose_question(struct replication *repl, const struct repl_peer *peer, struct writer *out)
{
	for (struct repl_repair *repair = NULL; (repair = next_repair(repl, repair)) != NULL;) {
		if (!is_due(repl, repair, peer) || repair->name->len > writer_left(out))
			continue;
		writer_bytes(out, repair->name->bytes, repair->name->len);
		repair->question = repl->question;
	}
}

void
repair_tick(struct replication *repl, struct now now)
{
	for (struct repl_repair *repair = NULL; (repair = next_repair(repl, repair)) != NULL;) {
		if (repair->state == REPAIR_ASKED && now.mono_ns >= repair->asked_ns + REPAIR_REPEAT_NS)
			repair->state = REPAIR_DUE;
		if ((repair->state == REPAIR_DUE || repair->state == REPAIR_ASKED) &&
		    (now.mono_ns >= repair->deadline_ns || !slot_set_has(&repl->own, repair->slot) ||
		    !next_replica(repl, repair)))
			repair->state = REPAIR_DONE;
		if (repair->state == REPAIR_DONE && repair->background)
			free_repair(repl, repair);
	}
}

static struct repl_repair *
find_asked(struct replication *repl, uint64_t question, const struct change *change)
{
	for (struct repl_repair *repair = NULL; (repair = next_repair(repl, repair)) != NULL;)
		if (repair->state == REPAIR_ASKED && repair->question == question && repair->slot == change->slot &&
		    view_equal(change->key,
		    view_of(repair->name->bytes + CHANGE_HEADER_LEN, repair->name->len - CHANGE_HEADER_LEN)))
			return repair;
	return NULL;
}

/* Has a worker store the item that a replica has sent. Returns false if there is no memory. */
static bool
store_found(struct replication *repl, struct repl_repair *repair, const struct change *change, uint64_t wall_ms)
{
	struct repl_batch *found = batch_of(repl, change);
	struct repl_mail *mail = found ? repl_mail_take(repl, REPL_JOB_REPAIR) : NULL;

	if (!mail) {
		if (found)
			repl_batch_give(repl, found);
		return false;
	}
	repl_batch_give(repl, repair->name);
	repair->name = found;
	repair->state = REPAIR_STORING;
	mail->repair = repair;
	mail->job.changes = view_of(found->bytes, found->len);
	mail->job.leader_ms = wall_ms;
	mail->job.written = repair->after;
	repl_mail_send(repl, mail, slot_worker(repair->slot, repl->config.worker_count));
	return true;
}

static void
take_found(struct replication *repl, const struct repl_record *record)
{
	struct reader in = reader_of(record->body.data, record->body.len);
	struct change change;

	while (change_next(&in, &change)) {
		struct repl_repair *repair = find_asked(repl, record->run, &change);

		if (repair && change.kind != CHANGE_SET) {
			repair->rank++;
			repair->state = REPAIR_DUE;
		} else if (repair && !store_found(repl, repair, &change, record->wall_ms)) {
			repair->state = REPAIR_DONE;
		}
	}
}

void
repair_on_stored(struct replication *repl, struct repl_mail *mail)
{
	mail->repair->state = REPAIR_DONE;
	repl_mail_give(repl, mail);
}

/* --- the replica ----------------------------------------------------------------------------------- */

/* The workers that own the listed keys, as a bit mask. */
static uint32_t
workers_of(const struct replication *repl, struct view names)
{
	struct reader in = reader_of(names.data, names.len);
	struct change name;
	uint32_t workers = 0;

	while (change_next(&in, &name))
		if (slot_set_has(&repl->synced, name.slot))
			workers |= 1u << slot_worker(name.slot, repl->config.worker_count);
	return workers;
}

/* Has workers look up the keys of a REPL_WANT. */
static void
take_question(struct replication *repl, const struct repl_peer *peer, const struct repl_record *record)
{
	uint32_t workers = record->body.len <= REPL_NAMES_LEN ? workers_of(repl, record->body) : 0;

	for (; workers != 0; workers &= workers - 1) {
		struct repl_mail *mail = repl_read_take(repl, REPL_JOB_READ_KEYS);

		if (!mail)
			return; /* the leader will ask again */
		memcpy(mail->job.out + LINK_MESSAGE_MAX, record->body.data, record->body.len);
		mail->job.changes = view_of(mail->job.out + LINK_MESSAGE_MAX, record->body.len);
		mail->job.out_want = UINT32_MAX;
		mail->asker = peer->id;
		mail->question = record->run;
		repl_mail_send(repl, mail, (uint32_t)__builtin_ctz(workers));
	}
}

void
repair_on_read(struct replication *repl, struct repl_mail *mail)
{
	struct repl_peer *peer = repl_peer_of(repl, mail->asker);

	if (peer)
		mail_line_add(&peer->found, &mail->mail);
	else
		repl_read_give(repl, mail);
}

void
repair_forget(struct replication *repl, struct repl_peer *peer)
{
	while (peer->found.first)
		repl_read_give(repl, (struct repl_mail *)mail_line_take(&peer->found));
}

/* --- messages --------------------------------------------------------------------------------------- */

void
repair_on_record(struct replication *repl, struct repl_peer *peer, const struct repl_record *record)
{
	if (record->kind == REPL_WANT)
		take_question(repl, peer, record);
	else
		take_found(repl, record);
}

bool
repair_post(struct replication *repl, struct now now, struct repl_peer *peer, struct replication_post *post)
{
	const struct repl_mail *found = (const struct repl_mail *)peer->found.first;
	struct writer out = writer_of(repl->scratch + REPL_HEAD_LEN, REPL_NAMES_LEN);
	struct repl_record record = { .kind = found ? REPL_FOUND : REPL_WANT, .epoch = repl->epoch,
		.wall_ms = now.wall_ms };

	if (found) {
		record.run = found->question;
		record.body = view_of(found->job.out, found->job.out_len);
	} else {
		record.run = ++repl->question;
		compose_question(repl, peer, &out);
		record.body =
		    view_of(repl->scratch + REPL_HEAD_LEN, (uint32_t)(out.at - repl->scratch) - REPL_HEAD_LEN);
		if (record.body.len == 0)
			return false;
	}
	post_record(repl, peer, &record, post);
	return true;
}

void
repair_on_posted(struct replication *repl, struct now now, struct repl_peer *peer)
{
	if (repl->posting.kind == REPL_FOUND) {
		repl_read_give(repl, (struct repl_mail *)mail_line_take(&peer->found));
		return;
	}
	for (struct repl_repair *repair = NULL; (repair = next_repair(repl, repair)) != NULL;)
		if (repair->state == REPAIR_DUE && repair->question == repl->question) {
			repair->state = REPAIR_ASKED;
			repair->asked_ns = now.mono_ns;
		}
}
