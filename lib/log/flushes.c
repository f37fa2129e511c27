/*
 * Logs a single node's flushes: the floor and the delayed flush in each stamp, and the databases' fences as changes.
 *
 * They are read from the store, because a delayed flush takes effect without a staged write. But the store shows a
 * flush before the later writes of its transaction are submitted, and a crash must not divide them. So while any flush
 * is early, only those count whose staged writes the log has passed.
 */
#include "log/recorder_state.h"

bool
flushes_are_early(const struct recorder *recorder)
{
	for (uint32_t w = 0; w < recorder->worker_count && !recorder->config.slots; w++)
		if (store_last_flush(recorder->config.store, w) > recorder->shards[w].logged.write)
			return true;
	return false;
}

static void
lift(uint64_t *version, uint64_t to)
{
	*version = to > *version ? to : *version;
}

void
flushes_read(struct recorder *recorder)
{
	const struct store *store = recorder->config.store;
	/* The state comes first, so that it lacks a delayed flush only if the fences have it. */
	struct recorder_flushes read = { .state = store_flush_state(store) };

	/* A single node flushes a database in all slots, and slot 0 is the first whose fence hides anything. */
	for (uint32_t left = store_scopes(store) & ~(1u << SCOPE_ALL); left != 0; left &= left - 1)
		read.fences[__builtin_ctz(left)] = store_fence_of(store, (uint8_t)__builtin_ctz(left), 0);
	if (!flushes_are_early(recorder))
		recorder->whole = read;
	recorder->delayed_flush = recorder->whole.state.word;
}

void
flushes_pass(struct recorder *recorder, const struct store_change *flush)
{
	struct recorder_flushes *whole = &recorder->whole;
	const uint64_t former = whole->state.word;

	if (recorder->config.slots)
		return;
	if (item_expiry_ms(flush->item) != 0) {
		/* The delayed flush that this one replaces may have taken effect since the store was read. */
		if (former != FLUSH_NONE &&
		    store_fence_of(recorder->config.store, FLUSH_DELAYED_SCOPE, 0) >= flush_boundary(former))
			lift(&whole->fences[FLUSH_DELAYED_SCOPE], flush_boundary(former));
		whole->state.word = flush->version;
		return;
	}
	lift(flush->scope == SCOPE_ALL ? &whole->state.floor : &whole->fences[flush->scope], flush->version);
	if (flush->scope == SCOPE_ALL || flush->scope == FLUSH_DELAYED_SCOPE)
		whole->state.word = FLUSH_NONE;
}

struct flush
flushes_for_stamp(const struct recorder *recorder)
{
	const uint64_t floor = store_flush_state(recorder->config.store).floor;

	return (struct flush){ .word = recorder->delayed_flush,
		.floor = flushes_are_early(recorder) ? recorder->whole.state.floor : floor };
}

bool
flushes_log_fences(struct recorder *recorder)
{
	for (uint32_t scope = SCOPE_ALL + 1; scope < SCOPE_COUNT; scope++) {
		const uint64_t version = recorder->whole.fences[scope];

		if (version <= recorder->fences[scope])
			continue;
		if (!recorder_put_change(recorder, &(struct change){ .kind = CHANGE_FLUSH_SLOTS,
		    .scope = (uint8_t)scope, .key = view_of(&recorder->slots, sizeof recorder->slots),
		    .version = version }))
			return false;
		recorder->fences[scope] = version;
	}
	return true;
}
