#include "store/defrag.h"

#include "store/hold.h"
#include "store/staged.h"

enum { FREE_PART = 16, LOSS_PART = 16 }; /* divisors of the arena's limit */

bool
defrag_begin(struct shard *shard, uint64_t gain)
{
	struct defrag *defrag = &shard->defrag;
	uint64_t free_bytes = arena_free_bytes(shard->arena);

	if (free_bytes < defrag->left_bytes)
		defrag->left_bytes = free_bytes;
	if (free_bytes - defrag->left_bytes <= gain)
		return false;
	arena_drain_begin(shard->arena);
	*defrag = (struct defrag){ .stage = DEFRAG_MOVE, .first_bytes = shard->item_bytes,
		.floor_bytes = shard->item_bytes };
	return true;
}

void
defrag_consider(struct shard *shard, bool lacks_pages)
{
	defrag_begin(shard, lacks_pages ? shard_arena_limit(shard) / FREE_PART : UINT64_MAX);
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

static void
move_if_drained(struct shard *shard, uint32_t position)
{
	struct item *old = keymap_at(shard->map, position), *item;
	uint8_t *memory;

	if (!old || !arena_is_drained(shard->arena, item_memory(old)) || !shard_has_place(shard) ||
	    (shard->staging && staged_has(shard->staging, position)) || (shard->hold && hold_pins(shard->hold, old)))
		return;
	memory = arena_take_free(shard->arena, item_taken(old));
	if (!memory)
		return;
	item = copy_item(memory, old);
	keymap_replace(shard->map, position, keymap_digest_of(shard->map, old), item);
	if (item_is_page(old))
		trees_replace(shard, old, item);
	retire_put(&shard->retired, old);
}

/* Writes need the retire list too. Pinned items may fill it for a long time, so the walk does not wait for those. */
static bool
must_pause(const struct retire_list *list)
{
	return list->chain.count >= list->limit / 2 && list->bytes > 0;
}

static bool
move_items(struct shard *shard, uint32_t steps)
{
	struct defrag *defrag = &shard->defrag;
	uint64_t loss_bytes;

	for (; steps > 0 && !must_pause(&shard->retired); steps--) {
		defrag->position = taken_next(&shard->taken, defrag->position);
		if (defrag->position == shard->entries) {
			defrag->retired = shard->retired.put;
			defrag->stage = DEFRAG_END;
			break;
		}
		move_if_drained(shard, defrag->position++);
	}
	loss_bytes = shard_arena_limit(shard) / LOSS_PART / 256 * (256ull * defrag->position / shard->entries);
	defrag->floor_bytes = defrag->first_bytes > loss_bytes ? defrag->first_bytes - loss_bytes : 0;
	return steps == 0;
}

bool
defrag_tick(struct shard *shard, uint32_t steps)
{
	struct defrag *defrag = &shard->defrag;

	/* Items also leave for other reasons. A write that waits for room still gets its evictions in every round. */
	if (shard->item_bytes < defrag->floor_bytes) {
		defrag->first_bytes -= defrag->floor_bytes - shard->item_bytes;
		defrag->floor_bytes = shard->item_bytes;
	}
	if (defrag->stage == DEFRAG_MOVE) /* while a step holds all keys, the walk would be in vain */
		return !(shard->hold && shard->hold->has_listed) && move_items(shard, steps);
	if (shard->retired.freed < defrag->retired)
		return false;
	if (arena_drain_end(shard->arena))
		*defrag = (struct defrag){ .left_bytes = arena_free_bytes(shard->arena) };
	return true;
}
