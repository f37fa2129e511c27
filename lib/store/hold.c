#include "store/hold.h"

#include "base/mutation.h"
#include "store/staged.h"
#include "store/write_set.h"

void
hold_begin(struct hold *hold, struct shard *shard, const struct now *now, uint16_t slot)
{
	memset(hold, 0, sizeof *hold);
	hold->shard = shard;
	hold->wall_ms = now->wall_ms;
	hold->slot = slot;
}

void
hold_end(struct hold *hold)
{
	CHECK(!hold->shard->hold && !hold->shard->write_set);
	hold->shard->retired.is_held = false;
}

/* A new key needs no bit, which would only pin other keys. */
void
hold_key(struct hold *hold, struct view key, uint64_t digest)
{
	uint64_t position;

	if (staged_find(hold->shard, digest, key, &position))
		hold->keys[digest % HOLD_BITS / 64] |= 1ull << digest % 64;
}

static bool
has_key(const struct hold *hold, struct view key)
{
	const uint64_t digest = keymap_digest(hold->shard->trees.secret, key);

	return hold->has_listed || (hold->keys[digest % HOLD_BITS / 64] >> digest % 64 & 1);
}

void
hold_pause(struct hold *hold)
{
	CHECK(!hold->shard->hold);
	hold->set = hold->shard->write_set;
	if (!hold->set)
		return;
	write_set_detach(hold->set);
	hold->shard->hold = hold;
}

void
hold_resume(struct hold *hold)
{
	hold->shard->hold = NULL;
	if (hold->set)
		write_set_attach(hold->set);
	hold->set = NULL;
}

static void
break_hold(struct hold *hold, bool is_noticed)
{
	hold->is_broken |= is_noticed;
	hold->shard->retired.is_held = true;
}

bool
hold_is_broken(struct hold *hold)
{
	if (hold->set && write_set_is_flushed(hold->set))
		break_hold(hold, !MUTATED(hold, STEP_OUTLIVES_FLUSH));
	if (hold->set && MUTATED(hold, STEP_OUTLIVES_FLUSH))
		write_set_forget_flush(hold->set);
	return hold->is_broken;
}

static bool
covers_key(const struct hold *hold, struct view key)
{
	return hold->slot == SLOT_COUNT || slot_of_key(key) == hold->slot;
}

bool
hold_pins(const struct hold *hold, const struct item *item)
{
	const struct tree_record *record;
	struct tree_name name;
	struct view key;

	if (!item_is_page(item))
		return covers_key(hold, item_key(item)) && has_key(hold, item_key(item));
	name = page_key_tree(item_key(item));
	record = trees_find(&hold->shard->trees, &name);
	key = view_of(record->key, record->key_len);
	/* After a RENAME, the pages may be in another slot than their key. */
	return covers_key(hold, record->key ? key : item_key(item)) && (record->heads != 1 || has_key(hold, key));
}

/* A flush since the step began has broken the hold, so hidden items never count. */
bool
hold_sees(const struct hold *hold, const struct item *item)
{
	return covers_key(hold, item_key(item)) && !item_expired(item, hold->wall_ms) &&
	    !shard_hides(hold->shard, item, figure_read(&hold->shard->floor));
}

/* Pages leave only behind their head, or with a flush. */
static bool
has_used(const struct hold *hold, const struct item *item)
{
	return !item_is_page(item) && hold_sees(hold, item) && has_key(hold, item_key(item));
}

bool
hold_needs(const struct hold *hold, const struct item *item)
{
	return has_used(hold, item) && !MUTATED(hold, STEP_KEYS_EVICTED);
}

void
hold_note_removal(struct hold *hold, const struct item *item)
{
	const bool is_ignored = MUTATED(hold, STEP_KEYS_EVICTED);

	if (has_used(hold, item))
		break_hold(hold, !is_ignored && !MUTATED(hold, STEP_OUTLIVES_TAKEOVER));
}

void
hold_note_change(struct hold *hold, struct view key)
{
	if (covers_key(hold, key))
		break_hold(hold, !MUTATED(hold, STEP_OUTLIVES_TAKEOVER));
}
