#include "serve/apply.h"

#include <string.h>

#include "base/mutation.h"
#include "store/deadline.h"
#include "store/load.h"
#include "store/page_items.h"
#include "store/reap.h"

/* Converts the change's expiry to this node's clock. */
static uint64_t
moved_expiry(const struct now *now, const struct repl_job *job, const struct change *change)
{
	return expiry_received(change->expiry_ms, job->leader_ms, now->wall_ms);
}

static ON_WORKER void
apply_flush(struct serve *serve, const struct change *change)
{
	struct slot_set slots;

	memcpy(&slots, change->key.data, sizeof slots);
	store_fence_below(serve->config.store, MUTATED(&serve->config, REPLICA_FLUSHES_ALL) ? SCOPE_ALL : change->scope,
	    &slots, change->version);
	if (change->state == CHANGE_SOURCE_EVICTED)
		shard_inherit_evictions(serve->shard);
	shard_follow(serve->shard, change->version);
}

static ON_WORKER void
apply_deadline(struct serve *serve, const struct now *now, const struct repl_job *job, const struct change *change)
{
	struct deadline deadline = { .due_ms = moved_expiry(now, job, change), .version = change->version };

	memcpy(&deadline.slots, change->key.data, sizeof deadline.slots);
	deadline_apply(serve->config.store, serve->config.worker, &deadline);
}

struct store_copy
apply_copy_of(const struct now *now, const struct repl_job *job, const struct change *change, uint64_t digest)
{
	return (struct store_copy){ .key = change->key, .value = change->value, .version = change->version,
		.slot = change->slot, .client_flags = change->client_flags, .state = change->state,
		.digest = digest, .expiry_ms = moved_expiry(now, job, change), .cas = change->cas,
		.heat = change->heat };
}

/*
 * A shard that has evicted pages usually lacks their whole collection, which one more page would not bring back.
 * wanted.h fetches the popular ones.
 */
static ON_WORKER uint8_t
drop_misfit(struct serve *serve, const struct now *now, const struct change *change, const struct store_copy *copy)
{
	const bool is_gone = change->version < apply_hidden_below(serve, change) ||
	    (copy->expiry_ms != 0 && copy->expiry_ms <= now->wall_ms);
	const bool is_futile = key_is_page(copy->key) && shard_has_lost(serve->shard) &&
	    !shard_now(serve->shard, now, copy->key, copy->digest);

	if (!MUTATED(&serve->config, MISFIT_KEEPS_VALUE))
		shard_apply_delete(serve->shard, copy->key, copy->digest, copy->version);
	if (is_gone)
		return PATCH_DROPPED;
	if (shard_is_protected(serve->shard, copy->key, copy->client_flags, copy->expiry_ms))
		return PATCH_DROPPED | PATCH_LOST;
	shard_inherit_evictions(serve->shard);
	return is_futile ? PATCH_DROPPED : PATCH_DROPPED | PATCH_WANTED;
}

static ON_WORKER uint8_t
apply_write(struct serve *serve, const struct now *now, const struct repl_job *job, const struct change *change,
    uint64_t digest)
{
	const struct store_copy copy = apply_copy_of(now, job, change, digest);

	if (change->kind == CHANGE_SET || (MUTATED(&serve->config, PATCH_BECOMES_VALUE) &&
	    change->kind == CHANGE_PATCH && !shard_now(serve->shard, now, copy.key, digest)))
		shard_apply(serve->shard, now, &copy);
	else if (change->kind != CHANGE_PATCH)
		shard_apply_delete(serve->shard, copy.key, copy.digest, copy.version);
	else if (!shard_apply_patch(serve->shard, now, &copy))
		return drop_misfit(serve, now, change, &copy);
	return 0;
}

static ON_WORKER void
apply_outcome(struct serve *serve, const struct now *now, const struct change *change)
{
	const struct outcome outcome = change_outcome(change);

	once_learn(serve->once, now, change->slot, &outcome);
	if (change->value.len > 0)
		replies_put(serve->replies, outcome.client, outcome.sequence, outcome.number, change->value);
}

uint8_t
apply_change(struct serve *serve, const struct now *now, const struct repl_job *job, const struct change *change,
    uint64_t digest)
{
	if (change->kind == CHANGE_FLUSH_LATER)
		apply_deadline(serve, now, job, change);
	else if (change->kind == CHANGE_FLUSH_SLOTS)
		apply_flush(serve, change);
	else if (change->kind != CHANGE_OUTCOME)
		return apply_is_own(serve, change) ? apply_write(serve, now, job, change, digest) : 0;
	else if (apply_is_own(serve, change) || change_is_floor(change))
		apply_outcome(serve, now, change);
	return 0;
}

bool
apply_clear(struct serve *serve, const struct slot_set *slots, uint64_t *position, uint32_t steps)
{
	shard_clear(serve->shard, slots, position, &steps);
	if (*position < shard_positions(serve->shard))
		return false;
	once_clear(serve->once, slots);
	deadline_clear(serve->config.store, serve->config.worker, slots);
	for (uint32_t slot = serve->first_slot; slot < SLOT_COUNT; slot += serve->writer_count)
		if (slot_set_has(slots, (uint16_t)slot))
			store_unfence(serve->config.store, (uint16_t)slot);
	return true;
}

_Static_assert((int)APPLY_BATCH <= (int)LOOKUP_BATCH_MAX, "one lookup covers a batch");

void
apply_prefetch(struct serve *serve, const struct now *now, struct reader *in, struct apply_batch *batch)
{
	struct lookup lookups[APPLY_BATCH];
	const struct item *items[APPLY_BATCH];
	struct page_wish wishes[APPLY_BATCH];
	uint32_t keys = 0, pages = 0;
	uint64_t expired;

	for (batch->count = 0; batch->count < APPLY_BATCH && change_next(in, &batch->changes[batch->count]);) {
		const struct change *change = &batch->changes[batch->count];
		uint64_t *digest = &batch->digests[batch->count++];

		*digest = 0;
		if (serve_owner(serve, change->slot) != serve->config.worker) {
			batch->count -= batch->is_load && change_is_write(change->kind);
			continue;
		}
		if (change->kind == CHANGE_OUTCOME) {
			const struct outcome outcome = change_outcome(change);

			once_prefetch(serve->once, outcome.client, outcome.sequence);
		} else if (change->kind == CHANGE_PATCH && key_is_page(change->key)) {
			*digest = store_digest(serve->config.store, change->key);
			wishes[pages++] = (struct page_wish){ .name = page_key_tree(change->key),
				.number = page_key_number(change->key) };
		} else if (change_is_write(change->kind)) {
			*digest = store_digest(serve->config.store, change->key);
			lookups[keys++] = (struct lookup){ change->key, *digest, serve->config.worker, false };
			shard_prefetch_apply(serve->shard, *digest, change->slot);
			if (batch->is_load)
				shard_load_prefetch(serve->shard, *digest);
		}
	}
	if (keys > 1)
		store_find(serve->config.store, now, lookups, keys, items, &expired);
	if (pages > 1 && shard_has_trees(serve->shard))
		shard_load_pages(serve->shard, wishes, pages);
}
