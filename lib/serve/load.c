#include "serve/load.h"

#include "serve/apply.h"

enum { CLEAR_STEPS = 1024 };

/* An item that is gone still replaces the key's earlier value. */
static bool
is_gone(const struct serve *serve, const struct now *now, const struct serve_load *load, const struct change *change)
{
	return change->version < shard_hidden_below(serve->shard, now, change->slot) ||
	    (change->expiry_ms != 0 && (load->expiries_passed || change->expiry_ms <= now->wall_ms));
}

static ON_WORKER bool
has_room_for(struct serve *serve, const struct now *now, const struct change *change)
{
	uint64_t bytes = item_size(change->key.len, change->value.len) + ITEM_EXTRA_SIZE;

	bytes += bytes / 4; /* for size classes */
	return shard_room(serve->shard) >= bytes || shard_make_room(serve->shard, now, bytes);
}

static ON_WORKER bool
load_changes(struct serve *serve, const struct now *now, struct serve_load *load)
{
	struct reader in = reader_of(load->changes.data, load->changes.len);
	struct repl_job job = { .leader_ms = now->wall_ms };
	struct apply_batch batch;

	do {
		apply_prefetch(serve, now, &in, &batch);
		for (uint32_t i = 0; i < batch.count; i++) {
			struct change *change = &batch.changes[i];
			const uint8_t *end = change->value.data + change->value.len;

			if (serve_owner(serve, change->slot) == serve->config.worker && change->kind == CHANGE_SET) {
				if (is_gone(serve, now, load, change))
					change->kind = CHANGE_DELETE;
				else if (!has_room_for(serve, now, change) && !load->impatient)
					return false;
			}
			apply_change(serve, now, &job, change, batch.digests[i]);
			load->changes = view_of(end, (uint32_t)(in.end - end));
		}
	} while (batch.count == APPLY_BATCH);
	return true;
}

static ON_WORKER bool
clear_slots(struct serve *serve, struct serve_load *load)
{
	bool has_any = false;

	for (uint32_t slot = serve->config.worker; slot < SLOT_COUNT; slot += serve->config.worker_count)
		has_any |= slot_set_has(load->cleared, (uint16_t)slot);
	if (has_any && !apply_clear(serve, load->cleared, &load->clear_position, CLEAR_STEPS))
		return false;
	load->cleared = NULL;
	return true;
}

bool
serve_load(struct serve *serve, const struct now *now, struct serve_load *load)
{
	bool done;

	if (load->cleared && !clear_slots(serve, load))
		return false;
	if (load->expiries_passed) /* other owners may still have these items */
		shard_inherit_evictions(serve->shard);
	shard_load(serve->shard, !load->is_serving);
	done = load_changes(serve, now, load);
	shard_load(serve->shard, false);
	return done;
}
