#include "serve/repl_job.h"

#include <string.h>

#include "base/check.h"
#include "base/mutation.h"
#include "proto/journal.h"
#include "proto/level.h"
#include "proto/peer/change.h"
#include "proto/peer/hot_key.h"
#include "serve/apply.h"
#include "serve/compare.h"
#include "serve/hot_keys.h"
#include "serve/load.h"
#include "serve/redis/run/long_step.h"
#include "serve/route.h"
#include "serve/state.h"
#include "store/deadline.h"
#include "store/departures.h"
#include "store/evicted.h"
#include "store/heat.h"
#include "store/protection.h"
#include "store/reservation.h"
#include "store/wanted.h"

enum { OUTCOME_STEPS = ONCE_RESULTS / 8 }; /* entries of the deduplication table per job */

static ON_WORKER struct change
change_of(const struct serve *serve, const struct item *item, uint16_t slot)
{
	const uint8_t heat = item_is_page(item) && !MUTATED(&serve->config, HOT_PAGES_UNWANTED) ?
	    wanted_heat_of(serve->shard, item_key(item)) : item_heat(item);

	return (struct change){ .kind = CHANGE_SET, .slot = slot, .key = item_key(item), .value = item_value(item),
		.version = item->version, .expiry_ms = item_expiry_ms(item), .client_flags = item_client_flags(item),
		.state = item_state(item), .cas = item_own_cas(item), .heat = heat };
}

/* --- APPLY ------------------------------------------------------------------------------------ */

/*
 * Fills the previous-value cache on a replica. `outcome` belongs to the write that made `change`. If the outcome has
 * the version of the item that is about to be replaced, the write returned that item's value.
 */
static ON_WORKER void
keep_previous(struct serve *serve, const struct now *now, const struct outcome *outcome, const struct change *change)
{
	const struct item *item;

	if (outcome->version == 0 || outcome->version == change->version || change_is_flush(change->kind) ||
	    !apply_is_own(serve, change))
		return;
	item = apply_find(serve, now, change->key);
	if (item && item->version == outcome->version)
		previous_put(&serve->previous, outcome->client, outcome->sequence, outcome->version,
		    MUTATED(&serve->config, OLD_VALUES_NEW) ? change->value : item_value(item));
}

/*
 * The log must get what the shard has done: a patch may not fit, and the shard raises a version that its own fence
 * would hide (shard_apply).
 */
static ON_WORKER void
apply_and_note(struct serve *serve, const struct now *now, struct repl_job *job, const struct change *change,
    uint64_t digest)
{
	const uint8_t misfit = apply_change(serve, now, job, change, digest);
	const struct item *item;

	job->misfits |= misfit;
	if (misfit != 0)
		change_set_state(change, misfit);
	if (!serve_has_journal(serve) || !change_is_store(change->kind) ||
	    change->version >= apply_hidden_below(serve, change) || !apply_is_own(serve, change))
		return;
	item = shard_now(serve->shard, now, change->key, digest);
	if (item)
		change_set_version(change, item->version);
}

/* Applies about `most` more changes, but an outcome together with its change. */
static ON_WORKER void
apply_changes(struct serve *serve, const struct now *now, struct repl_job *job, uint32_t most)
{
	struct reader in = reader_of(job->changes.data, job->changes.len);
	struct outcome outcome = { 0 };
	struct apply_batch batch;
	uint32_t count = 0;

	batch.is_load = false;
	if (job->applied > 0) /* a job without changes has no address */
		in.at += job->applied;
	do {
		apply_prefetch(serve, now, &in, &batch);
		for (uint32_t i = 0; i < batch.count; i++) {
			const struct change *change = &batch.changes[i];

			keep_previous(serve, now, &outcome, change);
			outcome = change->kind == CHANGE_OUTCOME ? change_outcome(change) : (struct outcome){ 0 };
			if (change->kind != CHANGE_COMPARE)
				apply_and_note(serve, now, job, change, batch.digests[i]);
			else if (apply_is_own(serve, change))
				compare_key(serve, now, job, change);
		}
		count += batch.count;
	} while (batch.count == APPLY_BATCH && (count < most || outcome.version != 0));
	job->applied = batch.count == APPLY_BATCH ? (uint32_t)(in.at - job->changes.data) : job->changes.len;
}

bool
serve_apply_slice(struct serve *serve, const struct now *now, struct repl_job *job)
{
	if (serve->config.ring)
		serve_see_table(serve, now);
	apply_changes(serve, now, job, REPL_JOB_STEPS);
	return job->applied < job->changes.len;
}

/* --- READ ------------------------------------------------------------------------------------- */

/*
 * Composes a flush of no slots. It only raises the resynced node's versions above all flushes that the node missed.
 * Otherwise, if that node's clock is behind and it leads later, the other replicas would treat its writes as flushed.
 * The record also says whether this shard has evicted keys, because the resynced node then lacks them too.
 * Returns false if there is no room.
 */
static ON_WORKER bool
compose_fence(const struct serve *serve, struct writer *out)
{
	static const struct slot_set none;
	const struct change flush = { .kind = CHANGE_FLUSH_SLOTS, .key = view_of((const uint8_t *)&none, sizeof none),
		.state = shard_has_lost(serve->shard) ? CHANGE_SOURCE_EVICTED : 0,
		.version = store_highest_fence(serve->config.store) };

	if ((flush.version == 0 && flush.state == 0) || MUTATED(&serve->config, FILL_WITHOUT_FENCE))
		return true;
	if (change_len(&flush) > writer_left(out))
		return false;
	change_compose(out, &flush);
	return true;
}

/* The delayed flushes of this worker's slots among those that are resynced. False: no room. */
static ON_WORKER bool
compose_deadlines(const struct serve *serve, const struct repl_job *job, struct writer *out)
{
	struct slot_set slots = { { 0 } };
	struct deadline deadline;

	for (uint32_t slot = serve->first_slot; slot < SLOT_COUNT; slot += serve->writer_count)
		if (slot_set_has(job->slots, (uint16_t)slot))
			slot_set_add(&slots, (uint16_t)slot);
	while (!MUTATED(&serve->config, RESYNC_WITHOUT_DEADLINE) &&
	    deadline_next(serve->config.store, &slots, &deadline)) {
		const struct change change = { .kind = CHANGE_FLUSH_LATER, .expiry_ms = deadline.due_ms,
			.key = view_of(&deadline.slots, sizeof deadline.slots), .version = deadline.version };

		if (change_len(&change) > writer_left(out))
			return false;
		change_compose(out, &change);
	}
	return true;
}

static bool
wants_outcome(const struct repl_job *job, const struct writer *out)
{
	return writer_left(out) >= CHANGE_OUTCOME_LEN && job->out_size - writer_left(out) < job->out_want;
}

/* Continues at client `at`, and returns where to go on. Each record needs some slot of the resync. */
static ON_WORKER uint32_t
compose_floors(const struct serve *serve, const struct now *now, const struct repl_job *job, uint32_t at,
    struct writer *out)
{
	uint32_t slot = serve->first_slot;
	struct outcome outcome;

	while (slot < SLOT_COUNT && !slot_set_has(job->slots, (uint16_t)slot))
		slot += serve->writer_count;
	if (slot >= SLOT_COUNT)
		return ONCE_CLIENTS;
	while (wants_outcome(job, out) && once_next_floor(serve->once, now, &at, &outcome))
		change_outcome_compose(out, (uint16_t)slot, &outcome);
	return at;
}

/*
 * After the items, a resync sends this worker's deduplication entries for the slots. The floors come last, so they also
 * cover the results that are settled meanwhile.
 */
static ON_WORKER void
read_outcomes(const struct serve *serve, const struct now *now, struct repl_job *job, struct writer *out)
{
	uint32_t at = (uint32_t)(job->cursor - REPL_JOB_OUTCOMES);
	uint32_t end = at + OUTCOME_STEPS < ONCE_RESULTS ? at + OUTCOME_STEPS : ONCE_RESULTS;
	struct outcome outcome;
	uint16_t slot;

	while (wants_outcome(job, out) &&
	    once_next(serve->once, job->outcome_slots ? job->outcome_slots : job->slots, &at, end, &slot, &outcome))
		if (slot_set_has(job->slots, slot) || level_has_refused(outcome.status))
			change_outcome_compose(out, slot, &outcome);
	if (at >= ONCE_RESULTS)
		at = ONCE_RESULTS + compose_floors(serve, now, job, at - ONCE_RESULTS, out);
	if (at == ONCE_RESULTS + ONCE_CLIENTS && compose_fence(serve, out) && compose_deadlines(serve, job, out))
		job->cursor = REPL_JOB_END;
	else
		job->cursor = REPL_JOB_OUTCOMES + at;
}

static ON_WORKER const struct item *
walk_for(struct serve *serve, const struct now *now, const struct repl_job *job, uint64_t *position, uint32_t *steps)
{
	if (job->expiring_ms != 0)
		return shard_walk_expiring(serve->shard, now, job->expiring_ms, position, steps);
	return (job->with_unreported ? shard_walk_unreported : shard_walk)(serve->shard, now, position, steps);
}

static ON_WORKER void
read_items(struct serve *serve, const struct now *now, struct repl_job *job, struct writer *out)
{
	uint64_t position = job->cursor;
	uint32_t steps = REPL_JOB_STEPS;
	const struct item *item;

	while (job->out_size - writer_left(out) < job->out_want &&
	    (item = walk_for(serve, now, job, &position, &steps))) {
		uint16_t slot = slot_of_key(item_key(item));
		struct change change = change_of(serve, item, slot);

		if (!slot_set_has(job->slots, slot))
			continue;
		if (change_len(&change) > writer_left(out)) {
			position--; /* this item begins the next part */
			break;
		}
		change_compose(out, &change);
	}
	position = shard_walk_from(serve->shard, position);
	job->cursor = position < shard_positions(serve->shard) ? position : REPL_JOB_OUTCOMES;
}

static ON_WORKER void
read_for_resync(struct serve *serve, const struct now *now, struct repl_job *job)
{
	struct writer out = writer_of(job->out, job->out_size);

	CHECK(job->out_size >= CHANGE_LEN_MAX);
	job->positions = shard_positions(serve->shard);
	if (job->cursor < REPL_JOB_OUTCOMES)
		read_items(serve, now, job, &out);
	if (job->cursor >= REPL_JOB_OUTCOMES && MUTATED(&serve->config, FILL_WITHOUT_OUTCOMES))
		job->cursor = REPL_JOB_END;
	else if (job->cursor >= REPL_JOB_OUTCOMES && job->items_only)
		job->cursor = compose_deadlines(serve, job, &out) ? REPL_JOB_END : job->cursor;
	else if (job->cursor >= REPL_JOB_OUTCOMES)
		read_outcomes(serve, now, job, &out);
	job->out_len = job->out_size - writer_left(&out);
}

/* --- READ_KEYS --------------------------------------------------------------------------------- */

static ON_WORKER void
read_named(struct serve *serve, const struct now *now, struct repl_job *job)
{
	struct reader in = reader_of(job->changes.data, job->changes.len);
	struct writer out = writer_of(job->out, job->out_size);
	struct change name;

	while (change_next(&in, &name)) {
		struct change change = { .kind = CHANGE_DELETE, .slot = name.slot, .key = name.key };
		const struct item *item;

		if (!apply_is_own(serve, &name))
			continue;
		item = !job->with_unreported ? apply_find(serve, now, name.key) :
		    shard_now_unreported(serve->shard, now, name.key, store_digest(serve->config.store, name.key));
		if (item)
			change = change_of(serve, item, name.slot);
		if (job->out_size - writer_left(&out) >= job->out_want || change_len(&change) > writer_left(&out)) {
			job->cursor = name.version;
			break;
		}
		change_compose(&out, &change);
	}
	job->out_len = job->out_size - (uint32_t)writer_left(&out);
}

/* --- HOT_READ --------------------------------------------------------------------------------- */

static ON_WORKER void
read_hot_items(struct serve *serve, const struct now *now, struct repl_job *job)
{
	struct reader in = reader_of(job->changes.data, job->changes.len);
	struct writer out = writer_of(job->out, job->out_size);
	struct hot_key hot;

	while (job->out_size - writer_left(&out) < job->out_want && hot_key_next(&in, &hot)) {
		const struct item *item = slot_set_has(job->slots, hot.slot) ? apply_find(serve, now, hot.key) : NULL;

		if (item && slot_of_key(hot.key) == hot.slot) {
			struct change change = change_of(serve, item, hot.slot);

			if (change_len(&change) > writer_left(&out))
				break;
			change.heat |= HEAT_MAIN; /* it may be hot only at another replica */
			change_compose(&out, &change);
			job->keys++;
		}
		job->cursor = (uint64_t)(in.at - job->changes.data);
	}
	job->out_len = job->out_size - (uint32_t)writer_left(&out);
}

/* --- RESTAGE ---------------------------------------------------------------------------------- */

/* Stages a flush again that some owners may have missed, for those of its slots that this node leads now. */
static ON_WORKER bool
restage_flush(struct serve *serve, const struct repl_job *job, const struct change *change)
{
	struct slot_set slots, some;

	if (!job->slots || !serve->copied)
		return true;
	slots = *job->slots;
	memcpy(&some, change->key.data, sizeof some);
	slot_set_keep_all(&slots, &some);
	if (change->kind == CHANGE_FLUSH_LATER)
		return deadline_replicate(serve->config.store, serve->config.worker, &slots, change->version);
	return store_flush_slots(serve->config.store, serve->config.worker, change->scope, &slots, change->version);
}

/*
 * Stages the outcome of a write again, because the owners may disagree about it. This node's entry decides, as all
 * owners will have this node's items. If the reported outcome is itself in doubt, the write is marked as having an
 * unknown outcome, so that no node executes it again.
 */
static ON_WORKER bool
restage_outcome(struct serve *serve, const struct now *now, const struct change *change)
{
	struct outcome asked = change_outcome(change), known;

	once_recall(serve->once, asked.client, asked.sequence, &known);
	if (asked.kind == OUTCOME_DOUBT && known.kind != OUTCOME_VOID) {
		known.status = OP_STATUS_OUTCOME_UNKNOWN;
		once_learn(serve->once, now, change->slot, &known);
	}
	return shard_stage_outcome(serve->shard, change->slot, &known);
}

/*
 * Every owner reports its uncommitted keys and outcomes, so a new leader receives most names several times. Nothing
 * changes in a slot that is being taken over, so each of its names is staged only once. Returns false if there is no
 * room.
 */
static ON_WORKER bool
restage_name(struct serve *serve, const struct now *now, const struct repl_job *job, const struct change *change)
{
	bool taking_over = serve->ring && !slot_set_has(&serve->ring->own, change->slot), done;
	uint64_t name[CHANGE_OUTCOME_NAME_WORDS];
	uint64_t digest = store_digest(serve->config.store, change_name(change, false, name));

	if (taking_over && seen_has(&serve->restaged, job->epoch, digest))
		return true;
	done = change->kind == CHANGE_OUTCOME ? restage_outcome(serve, now, change) :
	    (taking_over ? shard_restage_tail : shard_restage)(serve->shard, now, change->key, digest);
	if (!done || !taking_over)
		return done;
	seen_add(&serve->restaged, job->epoch, digest);
	if (change->kind != CHANGE_OUTCOME)
		doubt_note(serve, change->slot, digest);
	return true;
}

static ON_WORKER void
restage_all(struct serve *serve, const struct now *now, struct repl_job *job)
{
	struct reader in = reader_of(job->changes.data + job->cursor, job->changes.len - (uint32_t)job->cursor);
	uint64_t cursor = job->cursor;
	struct change change;

	if (serve->ring && serve->ring->snapshot.topology.epoch != job->epoch) {
		job->cursor = REPL_JOB_END;
		return;
	}
	for (uint32_t steps = REPL_JOB_STEPS; change_next(&in, &change); steps--) {
		bool done = true;

		if (steps == 0)
			break;
		if (change_is_flush(change.kind))
			done = restage_flush(serve, job, &change);
		else if (apply_is_own(serve, &change))
			done = restage_name(serve, now, job, &change);
		if (!done)
			break; /* too many writes wait for a commit */
		cursor = (uint64_t)(in.at - job->changes.data);
	}
	if (cursor > job->cursor && cursor < job->changes.len) /* other writes are committed behind a long tail */
		progress_note_own(store_progress(serve->config.store));
	job->cursor = cursor < job->changes.len && !in.failed ? cursor : REPL_JOB_END;
}

/* --- REPAIR ------------------------------------------------------------------------------------ */

static ON_WORKER void
repair_key(struct serve *serve, const struct now *now, struct repl_job *job)
{
	struct reader in = reader_of(job->changes.data, job->changes.len);
	struct change change;
	struct store_copy copy;

	if (!change_next(&in, &change) || change.kind != CHANGE_SET || !apply_is_own(serve, &change) ||
	    !route_is_ours(serve, change.slot))
		return;
	copy = apply_copy_of(now, job, &change, store_digest(serve->config.store, change.key));
	job->keys = shard_repair(serve->shard, now, &copy, job->written);
	if (job->keys)
		serve_count(serve, COUNTER_READ_REPAIRS);
}

/* --- CLEAR, FORGET ------------------------------------------------------------------------------------ */

static ON_WORKER void
clear_slots(struct serve *serve, struct repl_job *job)
{
	uint64_t position = job->cursor;

	/* Under a newer table these slots may have new items. The old ones are then fenced, or cleared by a new job. */
	if (serve->ring && serve->ring->snapshot.topology.epoch > job->epoch &&
	    !MUTATED(&serve->config, CLEAR_GOES_ON)) {
		job->cursor = REPL_JOB_END;
		return;
	}
	job->has_cleared = apply_clear(serve, job->slots, &position, REPL_JOB_STEPS);
	job->cursor = job->has_cleared ? REPL_JOB_END : position;
}

/* --- RESERVE ---------------------------------------------------------------------------------- */

static ON_WORKER void
reserve_room(struct serve *serve, const struct now *now, struct repl_job *job)
{
	if (job->need)
		job->verdict = (uint8_t)shard_reserve(serve->shard, now, job->reservation, job->need, job->reserver);
	else
		shard_unreserve(serve->shard, job->reservation);
}

/* --- with a log ------------------------------------------------------------------------------- */

static ON_WORKER void
reload_page(struct serve *serve, const struct now *now, struct repl_job *job)
{
	struct serve_load load = { .changes = job->changes, .cleared = job->slots,
		.clear_position = job->cursor, .is_serving = true };

	job->is_void = serve->ring && serve->ring->snapshot.topology.epoch != job->epoch;
	job->cursor = job->is_void || serve_load(serve, now, &load) ? REPL_JOB_END : load.clear_position;
}

/* Of a CLEAR the log needs the first part and the last one. */
static bool
concerns_log(const struct repl_job *job, bool is_first_part)
{
	if (job->kind == REPL_JOB_APPLY)
		return job->changes.len == 0 || job->changes.data[4] != CHANGE_COMPARE;
	if (job->kind == REPL_JOB_CLEAR)
		return is_first_part || job->has_cleared;
	return job->kind == REPL_JOB_FORGET || job->kind == REPL_JOB_GRADE || job->kind == REPL_JOB_BASELINE ||
	    (job->kind == REPL_JOB_REPAIR && job->keys);
}

/* The recorder reads the writes up to job->written, so these are submitted first. */
static ON_WORKER void
note_in_journal(struct serve *serve, const struct now *now, struct repl_job *job, bool is_first_part)
{
	struct journal_shard *list = &serve->config.persistence->journal->shards[serve->config.worker];

	shard_submit(serve->shard);
	job->ran_ms = now->wall_ms;
	job->is_journaled = false;
	job->journaled = list->count;
	if (!concerns_log(job, is_first_part))
		return;
	journal_add(list, job);
	serve->log_tickets++;
}

static ON_WORKER void
run_job(struct serve *serve, const struct now *now, struct repl_job *job)
{
	switch ((enum repl_job_kind)job->kind) {
	case REPL_JOB_APPLY:
		apply_changes(serve, now, job, UINT32_MAX);
		if (job->more && !job->is_in_resync)
			protection_follow_group(serve->shard);
		job->applied = 0;
		job->cursor = REPL_JOB_END;
		break;
	case REPL_JOB_READ:
		read_for_resync(serve, now, job);
		break;
	case REPL_JOB_RESTAGE:
		restage_all(serve, now, job);
		break;
	case REPL_JOB_CLEAR:
		clear_slots(serve, job);
		break;
	case REPL_JOB_READ_KEYS:
		read_named(serve, now, job);
		break;
	case REPL_JOB_COMPARE:
		compare_digests(serve, now, job);
		break;
	case REPL_JOB_PROTECTED:
		compare_list_protected(serve, now, job);
		break;
	case REPL_JOB_LACKING:
		compare_keep_lacking(serve, now, job);
		break;
	case REPL_JOB_REPAIR:
		repair_key(serve, now, job);
		break;
	case REPL_JOB_HOT_LIST:
		hot_keys_list(serve, now, job);
		break;
	case REPL_JOB_HOT_MARK:
		hot_keys_mark(serve, now, job);
		break;
	case REPL_JOB_HOT_READ:
		read_hot_items(serve, now, job);
		break;
	case REPL_JOB_FORGET:
		once_clear(serve->once, job->slots);
		job->cursor = REPL_JOB_END;
		break;
	case REPL_JOB_RELOAD:
		reload_page(serve, now, job);
		break;
	case REPL_JOB_RESERVE:
		reserve_room(serve, now, job);
		break;
	case REPL_JOB_BASELINE:
	case REPL_JOB_GRADE:
		job->cursor = REPL_JOB_END;
		break;
	}
}

void
serve_repl_job(struct serve *serve, const struct now *now, struct mail *mail)
{
	struct repl_job *job = mail->job;
	const bool is_first_part = job->cursor == 0;

	long_step_finish_installing(serve, now);
	if (serve->config.ring)
		serve_see_table(serve, now);
	run_job(serve, now, job);
	protection_publish(serve->shard);
	job->requests = counter_read(serve->config.counters, COUNTER_CMD_GET) + shard_written(serve->shard);
	job->written = shard_written(serve->shard);
	job->evicted = evicted_mark(serve->shard);
	if (serve_has_journal(serve))
		note_in_journal(serve, now, job, is_first_part);
	mail->done = true;
}
