#include "serve/load.h"

#include "serve/apply.h"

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

bool
serve_load(struct serve *serve, const struct now *now, struct serve_load *load)
{
	bool done;

	shard_load(serve->shard, true);
	done = load_changes(serve, now, load);
	shard_load(serve->shard, false);
	return done;
}
