/* The part of slots.h that reads the store. `slipring data` links the rest without one. */
#include "log/slots.h"

static bool
compose_fence(struct log_slots *slots, const struct store *store, uint8_t scope, struct writer *out)
{
	struct change flush = { .kind = CHANGE_FLUSH_SLOTS, .scope = scope };
	struct slot_set fenced;

	memset(&fenced, 0, sizeof fenced);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		uint64_t fence = store_fence_of(store, scope, slot);

		if (fence <= slots->fences[scope][slot] || (flush.version != 0 && fence != flush.version))
			continue;
		slots->fences[scope][slot] = flush.version = fence;
		log_slots_flush(slots, slot, fence);
		slot_set_add(&fenced, slot);
	}
	if (flush.version == 0)
		return false;
	slots->fenced_scopes |= 1u << scope;
	flush.key = view_of(&fenced, sizeof fenced);
	change_compose(out, &flush);
	return true;
}

bool
log_slots_compose_fence(struct log_slots *slots, const struct store *store, struct writer *out)
{
	const uint64_t stamp = store_fence_stamp(store) + 1;

	if (stamp == slots->fences_seen)
		return false;
	for (uint32_t left = store_scopes(store); left != 0; left &= left - 1)
		if (compose_fence(slots, store, (uint8_t)__builtin_ctz(left), out))
			return true;
	slots->fences_seen = stamp;
	return false;
}

void
log_slots_compose_evicted(struct log_slots *slots, struct store *store, struct writer *out)
{
	static const struct slot_set none;

	for (uint32_t w = 0; !slots->has_evicted && w < store_shard_count(store); w++) {
		slots->has_evicted = shard_has_lost(store_shard(store, w));
		if (slots->has_evicted)
			change_compose(out, &(struct change){ .kind = CHANGE_FLUSH_SLOTS,
			    .state = CHANGE_SOURCE_EVICTED, .key = view_of(&none, sizeof none) });
	}
}
