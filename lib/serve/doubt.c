#include "serve/doubt.h"

#include "base/check.h"
#include "base/mutation.h"
#include "serve/level.h"

void
doubt_note(struct serve *serve, uint16_t slot, uint64_t digest)
{
	struct doubts *doubts = &serve->doubts;

	if (!level_is_frozen(serve, slot) || MUTATED(&serve->config, DOUBT_IS_READ))
		return;
	seen_add(&doubts->keys, serve->ring->snapshot.topology.epoch, digest);
	CHECK(doubt_hides(doubts, digest)); /* without memory for it, the key would be read */
	slot_set_add(&doubts->slots, slot);
}

void
doubt_see_epoch(struct doubts *doubts, uint64_t epoch)
{
	if (doubts->keys.epoch == epoch)
		return;
	seen_clear(&doubts->keys);
	doubts->slots = (struct slot_set){};
}

bool
doubt_hides_listing(const struct doubts *doubts, const struct request *request)
{
	if (!doubt_has_any(doubts) || request->op != OP_KEYS || (request->options & REQUEST_HELD))
		return false;
	if (request->options & REQUEST_IN_SLOT)
		return request->slot < SLOT_COUNT && slot_set_has(&doubts->slots, request->slot);
	return true;
}
