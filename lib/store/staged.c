#include "store/staged.h"

#include "base/check.h"
#include "base/prefetch.h"
#include "store/absences.h"
#include "store/departures.h"
#include "store/loan.h"
#include "store/staged_patch.h"
#include "store/staged_ring.h"
#include "store/write_set.h"

enum {
	PREFETCH_AHEAD = 4, /* writes; the ring is too large to stay in the CPU's cache */
	COMMIT_BATCH = 16,  /* writes whose cache misses overlap in a commit */
};

static uint64_t
count_of(const struct staged *staged)
{
	return staged->put - staged->gone;
}

uint64_t
staged_last(const struct staged *staged, uint64_t digest)
{
	const uint64_t head = *staged_key_head(staged, digest);

	return head > staged->heads_from ? head : staged->heads_from;
}

/* Returns a key's newest staged write, or NULL. The search ends at a committed write, as all older ones are too. */
static struct staged_write *
newest_of_key(const struct staged *staged, uint64_t digest, struct view key)
{
	struct staged_write *write;

	for (uint64_t at = *staged_key_head(staged, digest); at > staged->gone; at = write->older_by_key) {
		write = staged_write_at(staged, at);
		if (!write->ended && write->digest == digest && item_has_key(write->item, key))
			return write;
	}
	return NULL;
}

/* The number of the newest write of the key at a position, in its chain from number `at` down; or 0. */
static inline uint64_t
newest_from(const struct staged *staged, uint64_t position, uint64_t at)
{
	const struct staged_write *write;

	for (; at > staged->gone; at = write->older_by_position) {
		write = staged_write_at(staged, at);
		if (!write->ended && write->position == position)
			return at;
	}
	return 0;
}

static struct staged_write *
newest_at(const struct staged *staged, uint64_t position)
{
	const uint64_t number = newest_from(staged, position, *staged_position_head(staged, position));

	return number != 0 ? staged_write_at(staged, number) : NULL;
}

/* A version that supersede_write() has dropped is passed over, as nobody gets it. */
const struct item *
staged_replaced(const struct shard *shard, const struct staged_write *last)
{
	const uint64_t number = newest_from(shard->staging, last->position, last->older_by_position);
	const struct staged_write *write = number != 0 ? staged_write_at(shard->staging, number) : NULL;
	const struct item *item = write ? write->item : keymap_at(shard->map, last->position);

	return (write && write->removes) || item == &keymap_nothing ? NULL : item;
}

bool
staged_has(const struct staged *staged, uint64_t position)
{
	return newest_at(staged, position) != NULL;
}

uint64_t
staged_digest_at(const struct staged *staged, uint64_t position)
{
	const struct staged_write *write = newest_at(staged, position);

	CHECK(write);
	return write->digest;
}

void
staged_move(struct staged *staged, uint64_t from, uint64_t to)
{
	uint64_t *link = staged_position_head(staged, from), *target = staged_position_head(staged, to);
	bool same_chain = link == target;

	while (*link > staged->gone) {
		uint64_t at = *link;
		struct staged_write *write = staged_write_at(staged, at);
		bool moves = !write->ended && write->position == from;

		if (moves)
			write->position = to;
		if (!moves || same_chain) {
			link = &write->older_by_position;
			continue;
		}
		/* Chains are sorted, newest first. */
		*link = write->older_by_position;
		while (*target > at)
			target = &staged_write_at(staged, *target)->older_by_position;
		write->older_by_position = *target;
		*target = at;
	}
}

struct item *
staged_lookup(const struct shard *shard, uint64_t digest, struct view key, uint64_t *position)
{
	const struct staged_write *write = newest_of_key(shard->staging, digest, key);

	if (!write)
		return keymap_find(shard->map, digest, key, position);
	*position = write->position;
	return write->removes ? NULL : write->item;
}

struct item *
staged_newest(const struct staged *staged, uint64_t position, struct item *item)
{
	const struct staged_write *write = newest_at(staged, position);

	if (!write)
		return item;
	return write->removes ? NULL : write->item;
}

void
staged_end_run(struct staged *staged)
{
	staged->run_from = staged->put;
	staged->run_bytes = 0;
}

/* Appends a write to the ring. The caller has checked that there is room. */
static void
append_write(struct staged *staged, struct staged_write write)
{
	CHECK(count_of(staged) < staged->limit + staged->loan);
	if (write.item)
		write.slot = slot_of_key(item_key(write.item));
	write.joined = staged->put > staged->group_from && staged_write_at(staged, staged->put)->slot == write.slot;
	/* A long run ends between two groups, or one of them would join it to the next run. */
	if (staged->put <= staged->submitted || staged_write_at(staged, staged->put)->slot != write.slot ||
	    (staged->run_bytes > STAGED_RUN_BYTES && !write.joined))
		staged_end_run(staged);
	if (staged->run_bytes == 0)
		staged->run_version = write.version;
	staged->run_bytes += STAGED_RECORD_BYTES + (write.item ? write.item->value_len : 0);
	staged_link(staged, &write, ++staged->put);
	*staged_write_at(staged, staged->put) = write;
	prefetch_write(staged_write_at(staged, staged->put + PREFETCH_AHEAD));
}

/* Each staged write may keep one extra item alive. The retire list must have room for all of them. */
static bool
has_room(const struct shard *shard, uint64_t more)
{
	uint64_t count = count_of(shard->staging) + more;

	return count <= shard->staging->limit + shard->staging->loan &&
	    shard->retired.chain.count + count <= shard->retired.limit;
}

bool
staged_is_nearly_full(const struct shard *shard)
{
	uint64_t spare = shard->staging->limit / 4;

	return !has_room(shard, spare < BURST_REQUESTS_MAX ? spare : BURST_REQUESTS_MAX);
}

bool
staged_add(struct shard *shard, struct item *item, uint64_t digest, uint8_t keeps, uint64_t *position)
{
	const struct staged_write *removal = newest_of_key(shard->staging, digest, item_key(item));

	if (!has_room(shard, 1))
		return false;
	if (removal)
		*position = removal->position;
	else if (!keymap_put(shard->map, digest, &keymap_nothing, position))
		return false;
	return staged_change(shard, *position, item, digest, keeps);
}

/* Whether the write before the last one is in its group, and the core has not seen it yet. */
static bool
precedes_in_group(const struct staged *staged, uint64_t number)
{
	return number == staged->put - 1 && number > staged->group_from && number > staged->submitted;
}

uint64_t
staged_find_write(const struct staged *staged, const struct item *page, uint64_t digest)
{
	const struct staged_write *write;

	for (uint64_t at = *staged_key_head(staged, digest); at > staged->gone; at = write->older_by_key) {
		write = staged_write_at(staged, at);
		if (write->item == page)
			return write->stores && !write->removes && !write->ended ? at : 0;
	}
	return 0;
}

bool
staged_run_goes_on(const struct shard *shard, uint64_t number)
{
	const struct staged *staged = shard->staging;

	return number > staged->run_from && number > staged->submitted && staged->run_bytes <= STAGED_RUN_BYTES &&
	    staged->group_from <= staged->put && staged_write_at(staged, number)->author == shard->author;
}

/* Tracking must learn of each author. */
bool
staged_join_run(struct staged *staged, uint64_t number)
{
	if (number <= staged->run_from ||
	    staged_write_at(staged, number)->author != staged_write_at(staged, staged->put)->author)
		return false;
	if (staged->run_joined <= staged->run_from)
		staged->run_joined = staged->run_from + 1;
	while (staged->run_joined < staged->put)
		staged_write_at(staged, ++staged->run_joined)->joined = true;
	return true;
}

/*
 * The last write has replaced a version that may still be staged. Replicas apply a group as a whole, so a version that
 * its own group replaces is dropped, and only its outcome is sent. Any other version stays until its commit.
 */
static void __attribute__((noinline))
supersede_write(struct shard *shard, bool is_of_collection)
{
	struct staged *staged = shard->staging;
	struct staged_write *last = staged_write_at(staged, staged->put), *write;
	const uint64_t number = newest_from(staged, last->position, last->older_by_position);
	bool is_large;

	if (number == 0)
		return;
	write = staged_write_at(staged, number);
	if (!write->stores || write->removes)
		return;
	is_large = write->item->value_len >= STAGED_LARGE_LEN && last->item->value_len >= STAGED_LARGE_LEN;
	if (!(is_large && precedes_in_group(staged, number)) &&
	    !(is_of_collection && staged_join_run(staged, number))) {
		write->superseded = is_large;
		shard->superseded_bytes += is_large ? item_bytes(write->item) : 0;
		return;
	}
	retire_put(&shard->retired, write->item);
	write->item = NULL;
	write->kind = write->numbered ? CHANGE_OUTCOME : CHANGE_NOTHING;
	write->stores = write->patched = false;
	write->ended = true;
	last->keeps &= write->keeps;
}

bool
staged_change(struct shard *shard, uint64_t position, struct item *item, uint64_t digest, uint8_t keeps)
{
	const bool may_patch = staged_may_patch(item), is_of_collection = may_patch || item_is_head(item);

	if (!has_room(shard, 1))
		return false;
	append_write(shard->staging, (struct staged_write){ .item = item, .digest = digest, .version = item->version,
	    .position = position, .author = shard->author, .kind = CHANGE_SET, .keeps = keeps, .stores = true,
	    .wants_patch = may_patch });
	if (__builtin_expect(is_of_collection || item->value_len >= STAGED_LARGE_LEN, 0))
		supersede_write(shard, is_of_collection);
	if (may_patch)
		shard->staging->last_wanting = shard->staging->put;
	return true;
}

void
staged_take_back(struct shard *shard, uint64_t position, struct item *item, uint64_t digest)
{
	struct staged_write *write = newest_at(shard->staging, position);

	if (write) {
		write->removes = true;
		return;
	}
	keymap_remove(shard->map, position, digest);
	shard_report_change(shard, digest, item, 0);
	retire_put(&shard->retired, item);
}

void
staged_remove(struct shard *shard, uint64_t position, struct item *item, uint64_t digest)
{
	append_write(shard->staging, (struct staged_write){ .item = item, .digest = digest,
	    .version = shard_last_version(shard), .position = position, .author = shard->author, .kind = CHANGE_DELETE,
	    .removes = true });
}

bool
staged_forget(struct shard *shard, uint64_t digest, struct view key)
{
	struct staged *staged = shard->staging;
	const struct staged_write *newest = newest_of_key(staged, digest, key);
	struct item *shown, *last = NULL;
	uint64_t position;

	if (!newest)
		return false;
	position = newest->position;
	shown = keymap_at(shard->map, position);
	for (uint64_t at = *staged_key_head(staged, digest); at > staged->gone;
	    at = staged_write_at(staged, at)->older_by_key) {
		struct staged_write *write = staged_write_at(staged, at);

		if (write->ended || write->digest != digest || !item_has_key(write->item, key))
			continue;
		/* Consecutive writes can refer to the same item. The commit of the last one frees it. */
		write->drops = write->item != last;
		write->ended = true;
		last = write->item;
	}
	keymap_remove(shard->map, position, digest);
	if (shown == &keymap_nothing)
		return true;
	shard_report_change(shard, digest, shown, 0);
	if (shown != last)
		retire_put(&shard->retired, shown);
	return true;
}

/* Copies the state that readers have recorded on the published item since the new one was made. */
static void
merge_state(struct item *item, const struct item *old, uint8_t keeps)
{
	uint8_t reads = __atomic_load_n(&old->freq, __ATOMIC_RELAXED) & ITEM_FREQ_MASK;

	item_set_state(item, item_state(item) | (item_state(old) & keeps));
	if (reads > (item->freq & ITEM_FREQ_MASK))
		item->freq = (uint8_t)((item->freq & ~ITEM_FREQ_MASK) | reads);
}

/* Makes a write visible to all readers. */
static void
publish_write(struct shard *shard, const struct staged_write *write)
{
	if (write->stores) {
		struct item *old = keymap_at(shard->map, write->position);

		if (old != &keymap_nothing) {
			merge_state(write->item, old, write->keeps);
			retire_put(&shard->retired, old);
		}
		keymap_replace(shard->map, write->position, write->digest, write->item);
	}
	if (!write->removes)
		return;
	if (newest_at(shard->staging, write->position) == write)
		keymap_remove(shard->map, write->position, write->digest);
	else
		keymap_replace(shard->map, write->position, write->digest, &keymap_nothing);
	retire_put(&shard->retired, write->item);
}

/* The items of these writes, and those that they replace, have left the CPU's cache during the round trip. */
static void
prefetch_commits(const struct shard *shard, uint64_t last)
{
	uint64_t positions[COMMIT_BATCH];
	uint32_t n = 0;

	for (uint64_t at = shard->staging->gone + 1; at <= last; at++) {
		const struct staged_write *write = staged_write_at(shard->staging, at);

		prefetch_read(staged_write_at(shard->staging, at + COMMIT_BATCH));
		if (write->ended)
			continue;
		prefetch_write(write->item);
		positions[n++] = write->position;
	}
	if (n > 1)
		keymap_prefetch(shard->map, positions, n);
}

static void
publish_writes(struct shard *shard, uint64_t number)
{
	struct staged *staged = shard->staging;
	const uint64_t from = staged->gone;
	const bool watched = shard_is_watched(shard);

	if (watched)
		event_ring_group(shard->events, true);
	for (uint64_t prefetched = staged->gone; staged->gone < number; staged->gone++) {
		const struct staged_write *write = staged_write_at(staged, staged->gone + 1);

		if (staged->gone == prefetched) {
			prefetched = number - prefetched < COMMIT_BATCH ? number : prefetched + COMMIT_BATCH;
			prefetch_commits(shard, prefetched);
		}
		if (__builtin_expect(write->superseded, 0))
			shard->superseded_bytes -= item_bytes(write->item);
		if (!write->ended) {
			publish_write(shard, write);
			shard_report_change(shard, write->digest, write->item, write->author);
		} else if (write->drops) {
			retire_put(&shard->retired, write->item);
		}
	}
	if (watched)
		event_ring_group(shard->events, false);
	if ((from ^ number) >= STAGED_CHUNK_WRITES)
		staged_pass_chunks(staged, from);
	shard->cache_flushed = false; /* old items are on their way back to the arena */
}

/* Between the slices the owner finds each key's newest write as always. The step counter keeps other readers off. */
void
shard_commit(struct shard *shard, uint64_t number)
{
	struct staged *staged = shard->staging;

	if (!staged)
		return;
	if (__builtin_expect(shard->is_installing, 0) && number > staged->submitted)
		number = staged->submitted;
	if (staged->due == staged->gone) {
		if (number <= staged->gone)
			return;
		CHECK(number <= staged->put);
		staged->due = number;
		staged->has_step = staged->gone < shard->last_step;
		if (staged->has_step && shard->readers_held_until == 0)
			sequence_write_begin(&shard->steps);
	}
	publish_writes(shard, __builtin_expect(staged->loan > 0, 0) && staged->due - staged->gone > shard->step_slice ?
	    staged->gone + shard->step_slice : staged->due);
	if (staged->gone < staged->due)
		return;
	if (shard->readers_held_until != 0 ? staged->gone >= shard->readers_held_until : staged->has_step) {
		shard->readers_held_until = 0;
		sequence_write_end(&shard->steps);
	}
	__atomic_store_n(&staged->committed, staged->due, __ATOMIC_RELEASE);
}

bool
shard_is_committing(const struct shard *shard)
{
	return shard->staging && shard->staging->gone < shard->staging->due;
}

void
shard_stage(struct shard *shard, bool on)
{
	CHECK(!on || shard->staged); /* store_config.staged_max */
	CHECK(!shard->staged || count_of(shard->staged) == 0);
	shard->staging = on ? shard->staged : NULL;
}

void
shard_group(struct shard *shard, bool begins)
{
	if (shard->staging)
		shard->staging->group_from = begins ? shard->staging->put : UINT64_MAX;
}

void
shard_begin_step(struct shard *shard)
{
	if (shard->open_steps++ == 0 && !shard->staging)
		sequence_write_begin(&shard->steps);
}

/* Without staging, the step itself holds them. */
void
shard_hold_readers(struct shard *shard)
{
	if (!shard->staging)
		return;
	if (shard->readers_held_until == 0 && !(shard_is_committing(shard) && shard->staging->has_step))
		sequence_write_begin(&shard->steps);
	shard->readers_held_until = UINT64_MAX;
}

void
shard_end_step(struct shard *shard)
{
	shard->open_steps--;
	if (shard->staging)
		shard->last_step = shard->staging->put;
	else if (shard->open_steps == 0)
		sequence_write_end(&shard->steps);
	if (__builtin_expect(shard->readers_held_until != UINT64_MAX || shard->open_steps > 0, 1))
		return;
	shard->readers_held_until = shard->last_step > shard->staging->gone ? shard->last_step : 0;
	if (shard->readers_held_until == 0)
		sequence_write_end(&shard->steps);
}

uint64_t
shard_written(const struct shard *shard)
{
	return shard->staged ? shard->staged->put + shard->staged->promised : 0;
}

bool
shard_can_write(const struct shard *shard)
{
	return !shard->is_installing &&
	    (!shard->staging || count_of(shard->staging) < shard->staging->limit + shard->staging->loan);
}

void
shard_prefetch_staged(const struct shard *shard, uint64_t digest)
{
	if (shard->staging)
		prefetch_write(staged_key_head(shard->staging, digest));
}

bool
shard_is_staged(const struct shard *shard, uint64_t digest)
{
	const struct staged *staged = shard->staging;

	return staged && ((count_of(staged) > 0 && *staged_key_head(staged, digest) > staged->gone) ||
	    shard_absence_is_in_doubt(shard, digest));
}

/* --- writes that change nothing here ------------------------------------------------------------ */

void
staged_pass_on(struct shard *shard, struct item *item, uint64_t digest, enum change_kind kind)
{
	if (kind == CHANGE_DELETE)
		item->version = shard_last_version(shard);
	append_write(shard->staging, (struct staged_write){ .item = item, .digest = digest, .version = item->version,
	    .kind = (uint8_t)kind, .drops = true, .ended = true });
}

void
staged_remove_name(struct shard *shard, struct item *name, uint64_t digest)
{
	name->version = shard_last_version(shard);
	append_write(shard->staging, (struct staged_write){ .item = name, .digest = digest, .version = name->version,
	    .kind = CHANGE_DELETE, .is_eviction = true, .ended = true });
}

void
staged_repeat(struct shard *shard, struct item *item, uint64_t digest)
{
	uint64_t position;

	CHECK(staged_find(shard, digest, item_key(item), &position) == item);
	append_write(shard->staging, (struct staged_write){ .item = item, .digest = digest, .version = item->version,
	    .position = position, .kind = CHANGE_SET });
}

bool
shard_remove_absent(struct shard *shard, struct view key, uint64_t digest)
{
	struct item *item;

	if (!shard->staging)
		return true;
	if (shard->write_set)
		return write_set_remove_absent(shard->write_set, key, digest);
	item = shard_can_write(shard) ? shard_take_name(shard, key) : NULL;
	if (item)
		staged_pass_on(shard, item, digest, CHANGE_DELETE);
	return item != NULL;
}

const struct item *
shard_now(const struct shard *shard, const struct now *now, struct view key, uint64_t digest)
{
	uint64_t position;
	const struct item *item = staged_find(shard, digest, key, &position);

	return item && !shard_gone(shard, item, now->wall_ms) ? item : NULL;
}

bool
shard_restage(struct shard *shard, const struct now *now, struct view key, uint64_t digest)
{
	struct item *item;

	if (!shard->staging)
		return true;
	if (!shard_can_write(shard))
		return false;
	item = shard_find(shard, now, key, digest);
	if (!item && shard->departures)
		item = departures_before_restage(shard, now, key, digest);
	if (!item)
		return shard_remove_absent(shard, key, digest);
	if (shard->write_set)
		return write_set_restage(shard->write_set, item, digest);
	staged_repeat(shard, item, digest);
	return true;
}

/* The names of missing keys may exceed the budget: a tail that is cut could leave half a transaction behind. */
bool
shard_restage_tail(struct shard *shard, const struct now *now, struct view key, uint64_t digest)
{
	const struct staged *staged = shard->staging;
	bool is_staged;

	shard->protection.overdraws = staged &&
	    (count_of(staged) < staged->limit / 2 + staged->loan || loan_take(shard, STAGED_CHUNK_WRITES));
	is_staged = shard_restage(shard, now, key, digest);
	shard->protection.overdraws = false;
	return is_staged;
}

bool
staged_flush(struct shard *shard, enum change_kind kind, uint32_t scopes, const struct slot_set *slots,
    uint64_t version, uint64_t due_ms)
{
	const uint32_t count = (uint32_t)__builtin_popcount(scopes);
	const struct view name = view_of((const uint8_t *)slots, sizeof *slots);
	struct item *items[SCOPE_COUNT];
	uint32_t taken = 0;

	if (shard->is_installing || count_of(shard->staging) + count > shard->staging->limit + shard->staging->loan)
		return false;
	while (taken < count && (items[taken] = shard_take_name(shard, name)) != NULL)
		taken++;
	for (uint32_t i = 0; i < taken; i++, scopes &= scopes - 1) {
		if (taken < count) {
			shard_give(shard, items[i]);
			continue;
		}
		items[i]->version = version;
		item_set_expiry_ms(items[i], due_ms);
		item_set_client_flags(items[i], (uint32_t)__builtin_ctz(scopes));
		append_write(shard->staging, (struct staged_write){ .item = items[i], .version = version,
		    .kind = (uint8_t)kind, .drops = true, .ended = true });
	}
	if (taken < count)
		return false;
	if (slot_set_any(slots)) {
		__atomic_store_n(&shard->staging->last_flush, shard->staging->put, __ATOMIC_RELEASE);
		__atomic_fetch_add(&shard->fence->staged, 1, __ATOMIC_RELEASE);
	}
	return true;
}

/* --- outcomes ------------------------------------------------------------------------------------ */

void
shard_outcome(struct shard *shard, const struct outcome *outcome)
{
	struct staged *staged = shard->staging;

	*staged_outcome_at(staged, staged->put) = *outcome;
	staged_write_at(staged, staged->put)->numbered = true;
	prefetch_write(staged_outcome_at(staged, staged->put + PREFETCH_AHEAD));
}

bool
shard_stage_outcome(struct shard *shard, uint16_t slot, const struct outcome *outcome)
{
	if (!shard->staging)
		return true;
	if (!shard_can_write(shard))
		return false;
	append_write(shard->staging, (struct staged_write){ .slot = slot, .kind = CHANGE_OUTCOME, .ended = true });
	shard_outcome(shard, outcome);
	return true;
}

void
shard_stage_reply(struct shard *shard, struct item *reply)
{
	staged_pass_on(shard, reply, 0, CHANGE_OUTCOME);
}

bool
shard_stage_barrier(struct shard *shard)
{
	if (!shard_can_write(shard))
		return false;
	append_write(shard->staging, (struct staged_write){ .kind = CHANGE_NOTHING, .ended = true });
	return true;
}

/* --- the control core ----------------------------------------------------------------------------- */

void
shard_submit(struct shard *shard)
{
	if (!shard->staging || shard->is_installing)
		return;
	if (shard->staging->last_wanting > shard->staging->submitted)
		staged_patch(shard, shard->staging->submitted);
	__atomic_store_n(&shard->staging->submitted, shard->staging->put, __ATOMIC_RELEASE);
}

uint64_t
staged_submitted(const struct staged *staged)
{
	return __atomic_load_n(&staged->submitted, __ATOMIC_ACQUIRE);
}

void
staged_read_change(const struct staged *staged, uint64_t number, struct store_change *change)
{
	const struct staged_write *write;

	CHECK(number <= staged_submitted(staged));
	*change = (struct store_change){ .kind = CHANGE_NOTHING };
	if (number <= __atomic_load_n(&staged->committed, __ATOMIC_ACQUIRE))
		return;
	write = staged_write_at(staged, number);
	if (number + PREFETCH_AHEAD <= staged_submitted(staged)) /* the caller reads the next items too */
		prefetch_read(staged_write_at(staged, number + PREFETCH_AHEAD)->item);
	*change = (struct store_change){ .item = write->item, .version = write->version, .slot = write->slot,
		.kind = write->kind, .joined = write->joined, .is_eviction = write->is_eviction,
		.scope = write->kind == CHANGE_FLUSH_SLOTS ? (uint8_t)item_client_flags(write->item) : SCOPE_ALL,
		.outcome = write->numbered ? staged_outcome_at(staged, number) : NULL,
		.recipe = write->patched ? staged_recipe_at(staged, number) : NULL };
}
