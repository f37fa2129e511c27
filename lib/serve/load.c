#include "serve/load.h"

#include "serve/apply.h"
#include "store/load.h"

enum { CLEAR_STEPS = 1024 };

/* An item that is gone still replaces the key's earlier value. */
static bool
is_gone(const struct serve *serve, const struct now *now, const struct serve_load *load, const struct change *change)
{
	return change->version < apply_hidden_below(serve, change) ||
	    (change->expiry_ms != 0 && (load->expiries_passed || change->expiry_ms <= now->wall_ms));
}

/* For a change of this worker's. */
static ON_WORKER void
prepare_change(struct serve *serve, const struct now *now, const struct serve_load *load, struct change *change,
    uint64_t digest)
{
	uint64_t bytes = item_size(change->key.len, change_stored_len(change)) + ITEM_EXTRA_SIZE;

	if (change_is_eviction(change)) /* a crash may have cut off the record that says so for the whole log */
		shard_inherit_evictions(serve->shard);
	if (change_is_store(change->kind) && is_gone(serve, now, load, change))
		change->kind = CHANGE_DELETE;
	else if (!load->is_serving && change_is_eviction(change))
		shard_load_eviction(serve->shard, &(struct eviction){ change->key, change->version, change->heat },
		    digest);
	if (!load->is_serving)
		shard_load_room(serve->shard, now, change_is_store(change->kind) ? bytes : 0);
}

static ON_WORKER void
load_changes(struct serve *serve, const struct now *now, struct serve_load *load)
{
	struct reader in = reader_of(load->changes.data, load->changes.len);
	struct repl_job job = { .leader_ms = now->wall_ms };
	struct apply_batch batch;

	batch.is_load = true;
	do {
		apply_prefetch(serve, now, &in, &batch);
		for (uint32_t i = 0; i < batch.count; i++) {
			struct change *change = &batch.changes[i];

			if (serve_owner(serve, change->slot) == serve->config.worker)
				prepare_change(serve, now, load, change, batch.digests[i]);
			if (apply_change(serve, now, &job, change, batch.digests[i]) & PATCH_LOST)
				load->lacks_base |= change->state & PATCH_NEEDS_BASE;
		}
	} while (batch.count == APPLY_BATCH);
}

static ON_WORKER bool
clear_slots(struct serve *serve, struct serve_load *load)
{
	bool has_any = false;

	for (uint32_t slot = serve->first_slot; slot < SLOT_COUNT; slot += serve->writer_count)
		has_any |= slot_set_has(load->cleared, (uint16_t)slot);
	if (has_any && !apply_clear(serve, load->cleared, &load->clear_position, CLEAR_STEPS))
		return false;
	load->cleared = NULL;
	return true;
}

bool
serve_load(struct serve *serve, const struct now *now, struct serve_load *load)
{
	if (load->cleared && !clear_slots(serve, load))
		return false;
	if (load->expiries_passed) /* other owners may still have these items */
		shard_inherit_evictions(serve->shard);
	load_changes(serve, now, load);
	shard_forget_demand(serve->shard);
	return true;
}
