#include "store/defrag.h"

#include "store/hold.h"
#include "store/staged.h"

enum { FREE_PART = 16, SHORT_PART = 128 }; /* divisors of the arena's limit */
enum { LOOKS_PER_MOVE = 32 }; /* looks at an item's address that take as long as a move */
enum { HURRIED_MOVES = 256, HURRIED_EVICTIONS = 16 }; /* in each round */

static uint64_t
least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

bool
defrag_begin(struct shard *shard, uint64_t gain, uint64_t most_bytes)
{
	struct defrag *defrag = &shard->defrag;
	uint64_t free_bytes = arena_free_bytes(shard->arena);

	if (free_bytes < defrag->left_bytes)
		defrag->left_bytes = free_bytes;
	if (free_bytes - defrag->left_bytes <= gain)
		return false;
	arena_drain_begin(shard->arena, most_bytes);
	*defrag = (struct defrag){ .stage = DEFRAG_MOVE, .owed_bytes = (int64_t)(least(gain, most_bytes) / 2) };
	return true;
}

static bool
begin_if_short(struct shard *shard)
{
	const uint64_t limit = shard_arena_limit(shard), goal = figure_read(&shard->budget_goal);
	/* A large write or a lower budget needs all its pages, so more passes would only add walks. */
	const uint64_t needed = shard->wanted_bytes + shard->reservations.total.free_bytes +
	    (shard->budget_bytes > goal ? shard->budget_bytes - goal : 0);

	return defrag_begin(shard, shard_lacks_pages(shard, shard->wanted_bytes) ?
	    least(limit / FREE_PART, shard_spare_blocks(shard) + DEFRAG_PASS_BYTES) : UINT64_MAX,
	    DEFRAG_PASS_BYTES + 2 * needed);
}

/* Readers may change the header's state and the time of the last read meanwhile, so these are loaded atomically. */
static struct item *
copy_item(uint8_t *memory, const struct item *old)
{
	size_t options_len = item_has_options(old) ? ITEM_OPTIONS_LEN : 0;
	struct item *item = (struct item *)(void *)(memory + options_len);
	const struct item_extra *extra = item_extra(old);

	memcpy(memory, item_memory(old), options_len);
	*item = (struct item){ .version = old->version, .value_len = old->value_len, .key_code = old->key_code,
		.page_notes = item_is_page(old) ? old->page_notes : 0,
		.freq = __atomic_load_n(&old->freq, __ATOMIC_RELAXED),
		.mark = __atomic_load_n(&old->mark, __ATOMIC_RELAXED) };
	memcpy(item->bytes, old->bytes, item_len(old) - ITEM_HEADER_LEN);
	if (extra) {
		struct item_extra *copy = (void *)(item->bytes + ((const uint8_t *)extra - old->bytes));

		memcpy(copy->cas, extra->cas, sizeof extra->cas);
		copy->read_s = __atomic_load_n(&extra->read_s, __ATOMIC_RELAXED);
	}
	return item;
}

/* Returns false if a look at the address was enough. */
static bool
move_if_drained(struct shard *shard, uint64_t position)
{
	struct item *old = keymap_at(shard->map, position), *item;
	uint8_t *memory;

	if (!old || !arena_is_drained(shard->arena, item_memory(old)) || !shard_has_place(shard) ||
	    (shard->staging && staged_has(shard->staging, position)) || (shard->hold && hold_pins(shard->hold, old)))
		return false;
	memory = arena_take_free(shard->arena, item_taken(old));
	if (!memory)
		return true;
	item = copy_item(memory, old);
	keymap_replace(shard->map, position, keymap_digest_of(shard->map, old), item);
	if (item_is_page(old))
		trees_replace(shard, old, item);
	retire_put(&shard->retired, old);
	return true;
}

/* Writes need the retire list too. Pinned items may fill it for a long time, so the walk does not wait for those. */
static bool
must_pause(const struct retire_list *list)
{
	return list->chain.count >= list->limit / 2 && list->bytes > 0;
}

static bool
move_items(struct shard *shard, uint32_t moves)
{
	struct defrag *defrag = &shard->defrag;
	int64_t looks = (int64_t)moves * LOOKS_PER_MOVE;

	while (looks > 0 && !must_pause(&shard->retired)) {
		defrag->position = taken_next(&shard->taken, defrag->position);
		if (defrag->position == shard->entries) {
			defrag->retired = shard->retired.put;
			defrag->stage = DEFRAG_END;
			break;
		}
		looks -= move_if_drained(shard, defrag->position++) ? LOOKS_PER_MOVE : 1;
	}
	return looks <= 0;
}

static void
release_slabs(struct shard *shard)
{
	struct defrag *defrag = &shard->defrag;
	const uint64_t active = arena_active(shard->arena);
	const bool has_ended = arena_drain_end(shard->arena);

	defrag->owed_bytes -= (int64_t)(active - arena_active(shard->arena));
	/* After a success, the next pass drains other addresses, and may release as much. */
	if (has_ended)
		*defrag = (struct defrag){ .left_bytes = defrag->owed_bytes < 0 ? 0 : arena_free_bytes(shard->arena) };
}

bool
defrag_continue(struct shard *shard, uint32_t moves)
{
	if (shard->defrag.stage == DEFRAG_MOVE) /* while a step holds all keys, the walk would be in vain */
		return !(shard->hold && shard->hold->has_listed) && move_items(shard, moves);
	if (shard->retired.freed < shard->defrag.retired)
		return false;
	release_slabs(shard);
	return true;
}

bool
defrag_tick(struct shard *shard, uint32_t steps)
{
	bool hurries;

	if (shard->defrag.stage == DEFRAG_IDLE && !begin_if_short(shard))
		return false;
	hurries = shard->wanted_bytes > 0 || shard->reservations.held != 0 ||
	    shard_room(shard) < shard_arena_limit(shard) / SHORT_PART;
	shard->defrag.evictions = hurries ? HURRIED_EVICTIONS : 0;
	return defrag_continue(shard, hurries || steps > HURRIED_MOVES ? HURRIED_MOVES : steps);
}
