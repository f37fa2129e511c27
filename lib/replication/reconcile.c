/* The walk of a node that may lack protected keys (reconcile.h). */
#include "replication/state.h"

#include "proto/peer/feature.h"
#include "store/protection.h"

#define PAUSE_MIN_NS NS_PER_MS
#define PAUSE_MAX_NS (256 * NS_PER_MS)
#define REPEAT_NS (100 * NS_PER_MS)

void
reconcile_doubt(struct replication *repl, uint64_t source_complete_under)
{
	bool has_lost = false;

	for (uint32_t w = 0; w < repl->config.worker_count; w++)
		has_lost |= shard_has_lost(store_shard(repl->config.store, w));
	if (!has_lost || source_complete_under >= EVICTION_COUNT ||
	    eviction_covers(source_complete_under, repl->reconcile.complete_under))
		return;
	repl->reconcile.complete_under = (uint8_t)source_complete_under;
	reconcile_restart(repl);
	/* An acknowledgement tells the leaders to send no more patches. */
	for (uint16_t i = 0; i < repl->peer_count; i++)
		repl->peers[i].acks_due |= repl->peers[i].id != 0 && repl->peers[i].in[0].run != 0;
}

void
reconcile_restart(struct replication *repl)
{
	struct repl_reconcile *walk = &repl->reconcile;

	if (walk->names && !walk->filter) /* otherwise the job's return frees the names */
		repl_batch_give(repl, walk->names);
	*walk = (struct repl_reconcile){ .complete_under = walk->complete_under, .mended = walk->mended,
		.question = walk->question + 1 };
}

/* An owner that is away may return by a partial resync, with keys that no walk has seen. */
static bool
are_all_owners_in_sync(const struct replication *repl)
{
	const struct ring_table *table = &repl->ring->table;
	const uint16_t self = ring_find_id(&repl->ring->topology, repl->config.self);

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (ring_owns(table, slot, self) && (!slot_set_has(&repl->synced, slot) ||
		    table->synced[slot] != (1u << ring_places(table, slot)) - 1))
			return false;
	return true;
}

/* Goes to the next peer that shares slots of the turn's kind with this node, or ends the walk. */
static void
next_turn(struct replication *repl)
{
	struct repl_reconcile *walk = &repl->reconcile;

	walk->cursor = walk->worker = 0;
	while (walk->turn < 2u * repl->peer_count) {
		const bool is_as_leader = walk->turn < repl->peer_count;

		walk->peer = &repl->peers[walk->turn++ % repl->peer_count];
		walk->slots = walk->peer->synced_slots;
		slot_set_keep_all(&walk->slots, &repl->synced);
		slot_set_remove_all(&walk->slots, &repl->frozen); /* a write would cost them their eligible replicas */
		(is_as_leader ? slot_set_keep_all : slot_set_remove_all)(&walk->slots, &repl->own);
		if (slot_set_any(&walk->slots) && !(is_as_leader && MUTATED(&repl->config, LEADER_NOT_RECONCILED)))
			return;
	}
	walk->step = RECONCILE_ENDED;
	if (are_all_owners_in_sync(repl) || MUTATED(&repl->config, RECONCILED_WITHOUT_ALL))
		walk->complete_under = walk->goal;
}

bool
reconcile_is_free(const struct replication *repl)
{
	return repl->reconcile.step == RECONCILE_IDLE || repl->reconcile.step == RECONCILE_ENDED;
}

void
reconcile_prune(struct replication *repl, struct repl_peer *peer, const struct slot_set *slots)
{
	struct repl_reconcile *walk = &repl->reconcile;

	CHECK(reconcile_is_free(repl) && slot_set_covers(&repl->own, slots));
	walk->prunes = true;
	walk->step_before = walk->step;
	walk->step = RECONCILE_ASKING;
	walk->peer = peer;
	walk->slots = *slots;
	walk->cursor = walk->worker = 0;
}

void
reconcile_stop_pruning(struct replication *repl)
{
	if (repl->reconcile.prunes)
		reconcile_restart(repl);
}

static void
end_pruning(struct repl_reconcile *walk)
{
	slot_set_add_all(&walk->peer->holder.pruned, &walk->slots);
	walk->prunes = false;
	walk->step = walk->step_before;
}

static void
next_page(struct replication *repl)
{
	struct repl_reconcile *walk = &repl->reconcile;

	repl_batch_give(repl, walk->names);
	walk->names = NULL;
	walk->due_ns = walk->lacking = 0;
	if (walk->cursor != REPL_JOB_END)
		return;
	walk->cursor = 0;
	if (++walk->worker < walk->workers)
		return;
	if (walk->prunes)
		end_pruning(walk);
	else
		next_turn(repl);
}

/* Asks a leader for the lacking keys of its slots, as long as *bytes allows more. */
static void
fetch_from(struct replication *repl, struct repl_peer *leader, uint64_t *bytes)
{
	const struct repl_batch *names = repl->reconcile.names;
	struct reader in = reader_of(names->bytes, names->len);
	const uint64_t before = *bytes;
	struct change name;

	while (change_next(&in, &name)) {
		const bool is_wanted = *bytes < RECONCILE_FETCH_BYTES && slot_set_has(&leader->led, name.slot);

		change_set_state(&name, is_wanted);
		*bytes += is_wanted ? change_len(&name) + (uint64_t)name.client_flags : 0;
	}
	if (*bytes > before)
		compare_ask_for(repl, leader, names, 1, REPL_RECONCILES);
}

/* Any of these requests may be dropped. The next round shows what they have achieved. */
static void
mend(struct replication *repl)
{
	const struct repl_reconcile *walk = &repl->reconcile;
	uint64_t bytes = 0;

	if (!walk->prunes && walk->turn > repl->peer_count) {
		for (uint16_t i = 0; i < repl->peer_count && !repl->fullness.is_full; i++)
			if (repl->peers[i].id != 0)
				fetch_from(repl, &repl->peers[i], &bytes);
	} else if (!repl->restage.first) {
		takeover_queue_restage(repl,
		    &(struct repl_record){ .body = view_of(walk->names->bytes, walk->names->len) });
	}
}

void
reconcile_on_filtered(struct replication *repl, struct repl_mail *mail)
{
	struct repl_reconcile *walk = &repl->reconcile;
	const uint32_t lacking = mail->job.keys;

	if (mail != walk->filter) {
		repl_batch_give(repl, mail->batch);
		repl_mail_give(repl, mail);
		return;
	}
	if (lacking > 0 && mail->mail.to + 1u < repl->config.worker_count) {
		repl_mail_send(repl, mail, mail->mail.to + 1u);
		return;
	}
	walk->names->len = mail->job.out_len;
	walk->filter = NULL;
	walk->step = RECONCILE_ASKING;
	if (walk->lacking > lacking)
		*(walk->prunes ? &repl->counters.pruned : &walk->mended) += walk->lacking - lacking;
	repl_mail_give(repl, mail);
	if (lacking == 0) {
		next_page(repl);
		return;
	}
	walk->pause_ns = lacking != walk->lacking ? PAUSE_MIN_NS : now_earlier(2 * walk->pause_ns, PAUSE_MAX_NS);
	walk->due_ns += walk->pause_ns;
	walk->lacking = lacking;
	mend(repl);
}

/* Returns false unless all records are names in the slots of the turn. */
static bool
count_names(const struct repl_reconcile *walk, struct view body, uint32_t *count)
{
	struct reader in = reader_of(body.data, body.len);
	struct change name;

	for (*count = 0; change_next(&in, &name); ++*count)
		if (name.kind != CHANGE_DELETE || !slot_set_has(&walk->slots, name.slot))
			return false;
	return !in.failed;
}

void
reconcile_on_names(struct replication *repl, struct now now, const struct repl_peer *peer,
    const struct repl_record *record)
{
	struct repl_reconcile *walk = &repl->reconcile;
	struct repl_batch *names;
	uint32_t count;

	if (walk->step != RECONCILE_ASKING || peer != walk->peer || record->run != walk->question ||
	    record->upto > WORKER_MAX || !count_names(walk, record->body, &count) ||
	    repl->mails.out == repl->mails.count || !(names = repl_batch_take(repl, record)))
		return;
	if (walk->names) {
		repl_batch_give(repl, walk->names);
	} else {
		walk->cursor = record->message;
		walk->workers = (uint32_t)record->upto;
		walk->checked += walk->prunes ? 0 : count;
	}
	walk->question++;
	walk->due_ns = now.mono_ns;
	walk->step = RECONCILE_FILTERING;
	walk->filter = repl_mail_take(repl, REPL_JOB_LACKING);
	CHECK(walk->filter);
	walk->filter->batch = walk->names = names;
	walk->filter->job.out = names->bytes;
	walk->filter->job.out_len = names->len;
	repl_mail_send(repl, walk->filter, 0);
}

bool
reconcile_post_question(struct replication *repl, struct now now, struct repl_peer *peer,
    struct replication_post *post)
{
	struct repl_reconcile *walk = &repl->reconcile;

	if (walk->step != RECONCILE_ASKING || peer != walk->peer || now.mono_ns < walk->due_ns)
		return false;
	walk->due_ns = now.mono_ns + REPEAT_NS;
	post_record(repl, peer, &(struct repl_record){ .kind = REPL_LIST, .epoch = repl->epoch, .run = walk->question,
	    .stream = (uint8_t)walk->worker, .message = walk->cursor, .upto = walk->prunes ? EVICTION_NONE : walk->goal,
	    .flags = (walk->names ? REPL_NAMED : 0) | (walk->prunes ? REPL_NO_TREES : 0),
	    .body = walk->names ? view_of(walk->names->bytes, walk->names->len) :
	    view_of(&walk->slots, sizeof walk->slots) }, post);
	return true;
}

void
reconcile_tick(struct replication *repl)
{
	struct repl_reconcile *walk = &repl->reconcile;

	/* Meanwhile a replica frees pages that a PERSIST may protect afterwards (store/nominees.h). */
	if (walk->complete_under == EVICTION_AUTO && repl->ring && repl->ring->feature_level < FEATURE_RELEASE_0_5)
		reconcile_doubt(repl, EVICTION_ALL);
	if (walk->step != RECONCILE_IDLE || !reconcile_is_incomplete(repl) || !repl->named || !repl_is_ready(repl) ||
	    !repl->cleared || !reconcile_find_goal(repl, &walk->goal) ||
	    eviction_covers(walk->complete_under, walk->goal))
		return;
	walk->step = RECONCILE_ASKING;
	next_turn(repl);
}

bool
reconcile_is_incomplete(const struct replication *repl)
{
	return !eviction_covers(repl->reconcile.complete_under, store_eviction(repl->config.store));
}
