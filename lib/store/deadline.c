#include "store/deadline.h"

#include <stdlib.h>

#include "base/spin.h"
#include "store/flush.h"
#include "store/staged.h"

struct slot_deadline {
	uint64_t version; /* 0: the slot never had one */
	uint64_t due_ms;  /* as in struct deadline */
	uint64_t below;   /* not 0: the slot is overdue, and versions below this one are to be flushed */
};

struct deadlines {
	uint64_t next_ms;     /* atomic: no deadline that is still to come is earlier; 0: there is none */
	uint64_t expirations; /* atomic */
	uint64_t overdue_below; /* atomic: the highest `below` ever */
	struct spin lock;     /* guards all that follows, and writes to the words above */
	bool used;            /* some slot has had a deadline */
	uint64_t node_ms;     /* the node's deadline; 0: none */
	struct slot_deadline slots[SLOT_COUNT];
};

struct deadlines *
deadlines_create(void)
{
	return calloc(1, sizeof(struct deadlines));
}

static struct deadlines *
lock_deadlines(struct store *store)
{
	struct deadlines *all = store_deadlines(store);

	spin_lock(&all->lock);
	return all;
}

static void
unlock_deadlines(struct deadlines *all)
{
	spin_unlock(&all->lock);
}

static struct fence *
fence_of(struct store *store)
{
	return store_shard(store, 0)->fence;
}

/* The slot's deadline, unless it has none or a later flush has cancelled it. */
static struct slot_deadline *
find_deadline(struct deadlines *all, const struct fence *fence, uint32_t slot)
{
	struct slot_deadline *own = &all->slots[slot];

	return own->due_ms != 0 && own->version > fence_below(fence, 0, (uint16_t)slot) ? own : NULL;
}

static uint64_t
earlier_of(uint64_t a_ms, uint64_t b_ms)
{
	return a_ms == 0 || (b_ms != 0 && b_ms < a_ms) ? b_ms : a_ms;
}

static void
expect_deadline(struct deadlines *all, uint64_t due_ms)
{
	__atomic_store_n(&all->next_ms, earlier_of(all->next_ms, due_ms), __ATOMIC_RELEASE);
}

/* Looks at every `step`th slot from `first` on. */
static void
put_deadline(struct deadlines *all, const struct deadline *deadline, uint32_t first, uint32_t step)
{
	for (uint32_t slot = first; slot < SLOT_COUNT; slot += step)
		if (slot_set_has(&deadline->slots, (uint16_t)slot) && all->slots[slot].version < deadline->version)
			all->slots[slot] = (struct slot_deadline){ deadline->version, deadline->due_ms, 0 };
	all->used = true;
	expect_deadline(all, deadline->due_ms);
}

/* Gives the deadline a new version, and makes it a write of the shard. */
static ON_WORKER bool
stage_deadline(struct store *store, struct deadlines *all, uint32_t index, struct deadline *deadline)
{
	struct shard *shard = store_shard(store, index);

	deadline->version = store_next_fence(store);
	if (!staged_flush(shard, CHANGE_FLUSH_LATER, 1u << SCOPE_ALL, &deadline->slots, deadline->version,
	    deadline->due_ms))
		return false;
	shard_follow(shard, deadline->version);
	put_deadline(all, deadline, 0, 1);
	return true;
}

bool
deadline_set(struct store *store, uint32_t shard, const struct slot_set *slots, uint64_t due_ms)
{
	struct deadlines *all = lock_deadlines(store);
	struct deadline deadline = { .slots = *slots, .due_ms = due_ms };
	bool staged = stage_deadline(store, all, shard, &deadline);

	if (staged)
		all->node_ms = due_ms;
	unlock_deadlines(all);
	return staged;
}

void
deadline_set_for_node(struct store *store, uint64_t due_ms)
{
	struct deadlines *all = lock_deadlines(store);

	all->node_ms = due_ms;
	expect_deadline(all, due_ms);
	unlock_deadlines(all);
}

void
deadline_apply(struct store *store, uint32_t shard, const struct deadline *deadline)
{
	struct deadlines *all = lock_deadlines(store);

	shard_follow(store_shard(store, shard), deadline->version);
	put_deadline(all, deadline, store_first_slot(store, shard), store_writer_count(store));
	unlock_deadlines(all);
}

void
deadline_clear(struct store *store, uint32_t shard, const struct slot_set *slots)
{
	struct deadlines *all = lock_deadlines(store);
	uint32_t step = store_writer_count(store);

	for (uint32_t slot = store_first_slot(store, shard); all->used && slot < SLOT_COUNT; slot += step)
		if (slot_set_has(slots, (uint16_t)slot))
			all->slots[slot] = (struct slot_deadline){ 0 };
	unlock_deadlines(all);
}

/* --- replication ----------------------------------------------------------------------------------- */

/*
 * Whether the node's deadline applies to a slot without one of its own. It does not if the same command has reached the
 * slot by replication, and a former leader has already carried it out: the slot would be flushed twice.
 */
static bool
follows_node(const struct deadlines *all, uint32_t slot)
{
	uint64_t former_ms = all->slots[slot].due_ms;

	if (all->node_ms == 0)
		return false;
	return former_ms + FLUSH_SKEW_MS < all->node_ms || all->node_ms + FLUSH_SKEW_MS < former_ms;
}

/* When a slot that this node leads is to be flushed. The node's deadline gets the lowest version above all fences. */
static struct slot_deadline
effective_deadline(struct deadlines *all, const struct fence *fence, uint32_t slot)
{
	const struct slot_deadline *own = find_deadline(all, fence, slot);

	if (own)
		return *own;
	if (follows_node(all, slot))
		return (struct slot_deadline){ fence_newest(fence) + 1, all->node_ms, 0 };
	return (struct slot_deadline){ 0 };
}

/* Moves the first of *slots, and all with the same deadline or likewise none, to *group. False: *slots is empty. */
static bool
take_group(struct deadlines *all, const struct fence *fence, struct slot_set *slots, struct deadline *group)
{
	bool any = false;

	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		struct slot_deadline own;

		if (!slot_set_has(slots, (uint16_t)slot))
			continue;
		own = effective_deadline(all, fence, slot);
		if (!any)
			*group = (struct deadline){ .due_ms = own.due_ms, .version = own.version };
		any = true;
		if (own.due_ms != group->due_ms || own.version != group->version)
			continue;
		slot_set_add(&group->slots, (uint16_t)slot);
		slot_set_remove(slots, (uint16_t)slot);
	}
	return any;
}

bool
deadline_next(struct store *store, struct slot_set *slots, struct deadline *deadline)
{
	struct deadlines *all = lock_deadlines(store);
	bool found = false;

	while (!found && (all->used || all->node_ms != 0) && take_group(all, fence_of(store), slots, deadline))
		found = deadline->due_ms != 0;
	unlock_deadlines(all);
	return found;
}

bool
deadline_replicate(struct store *store, uint32_t shard, const struct slot_set *slots, uint64_t version)
{
	struct deadlines *all = lock_deadlines(store);
	struct slot_set left = *slots;
	struct deadline group;
	bool staged = true;

	shard_follow(store_shard(store, shard), version);
	while (staged && take_group(all, fence_of(store), &left, &group))
		staged = stage_deadline(store, all, shard, &group);
	unlock_deadlines(all);
	return staged;
}

/* --- expired deadlines ----------------------------------------------------------------------------- */

bool
deadline_is_due(const struct store *store, const struct now *now)
{
	uint64_t next_ms = __atomic_load_n(&store_deadlines(store)->next_ms, __ATOMIC_ACQUIRE);

	return next_ms != 0 && next_ms <= now->wall_ms;
}

struct deadline_horizon
deadline_horizon(const struct store *store)
{
	const struct deadlines *all = store_deadlines(store);
	const uint64_t next_ms = __atomic_load_n(&all->next_ms, __ATOMIC_ACQUIRE);

	return (struct deadline_horizon){ next_ms, __atomic_load_n(&all->overdue_below, __ATOMIC_RELAXED) };
}

uint64_t
deadline_expirations(const struct store *store)
{
	return __atomic_load_n(&store_deadlines(store)->expirations, __ATOMIC_ACQUIRE);
}

/* The node's deadline has passed. Copies it to the slots to which it applies. */
static void
expire_node(struct deadlines *all, const struct fence *fence, const struct slot_set *led)
{
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot_set_has(led, (uint16_t)slot) && !find_deadline(all, fence, slot) && follows_node(all, slot))
			all->slots[slot] = effective_deadline(all, fence, slot);
	all->used = true;
	all->node_ms = 0;
}

void
deadline_expire(struct store *store, const struct now *now, const struct slot_set *led)
{
	struct deadlines *all = lock_deadlines(store);
	const struct fence *fence = fence_of(store);
	uint64_t below, next_ms;
	bool any = false;

	if (all->node_ms != 0 && all->node_ms <= now->wall_ms)
		expire_node(all, fence, led);
	below = store_choose_flush(store);
	next_ms = all->node_ms;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
		struct slot_deadline *own = find_deadline(all, fence, slot);

		if (!own || own->below != 0)
			continue;
		if (own->due_ms > now->wall_ms) {
			next_ms = earlier_of(next_ms, own->due_ms);
			continue;
		}
		own->below = below;
		any = true;
	}
	if (any)
		__atomic_store_n(&all->overdue_below, below, __ATOMIC_RELAXED);
	/* In this order: a worker that finds nothing due any more must see that slots are overdue. */
	__atomic_store_n(&all->expirations, all->expirations + any, __ATOMIC_RELEASE);
	__atomic_store_n(&all->next_ms, next_ms, __ATOMIC_RELEASE);
	unlock_deadlines(all);
}

/* Finds the slots that became overdue together with the first overdue one. Returns their `below`, or 0 if none. */
static uint64_t
find_overdue(struct deadlines *all, const struct fence *fence, const struct slot_set *slots, struct slot_set *overdue)
{
	uint64_t below = 0;

	*overdue = (struct slot_set){ { 0 } };
	for (uint32_t slot = 0; all->used && slot < SLOT_COUNT; slot++) {
		const struct slot_deadline *own = find_deadline(all, fence, slot);

		if (!own || own->below == 0 || !slot_set_has(slots, (uint16_t)slot))
			continue;
		if (below == 0)
			below = own->below;
		if (own->below == below)
			slot_set_add(overdue, (uint16_t)slot);
	}
	return below;
}

bool
deadline_flush_overdue(struct store *store, uint32_t shard, uint8_t scope, const struct slot_set *slots)
{
	struct deadlines *all = lock_deadlines(store);
	struct slot_set left = *slots, overdue;
	uint64_t below;
	bool staged = true;

	while (staged && (below = find_overdue(all, fence_of(store), &left, &overdue)) != 0) {
		staged = store_flush_slots(store, shard, scope, &overdue, below);
		slot_set_remove_all(&left, &overdue);
	}
	unlock_deadlines(all);
	return staged;
}

uint64_t
deadline_take(struct store *store, uint8_t scope, const struct slot_set *own)
{
	struct deadlines *all = lock_deadlines(store);
	struct fence *fence = fence_of(store);
	struct slot_set left = *own, overdue;
	uint64_t below, due_ms = all->node_ms, newest = 0;

	while ((below = find_overdue(all, fence, &left, &overdue)) != 0) {
		fence_flush(fence, scope, &overdue, below);
		slot_set_remove_all(&left, &overdue);
	}
	for (uint32_t slot = 0; all->used && slot < SLOT_COUNT; slot++) {
		const struct slot_deadline *coming = find_deadline(all, fence, slot);

		if (coming && slot_set_has(&left, (uint16_t)slot) && coming->version > newest) {
			newest = coming->version;
			due_ms = coming->due_ms;
		}
		all->slots[slot] = (struct slot_deadline){ 0 };
	}
	all->used = false;
	all->node_ms = 0;
	__atomic_store_n(&all->next_ms, 0, __ATOMIC_RELEASE);
	unlock_deadlines(all);
	return due_ms;
}
