/*
 * Staged writes: what the owner sees, what other workers see, and what is submitted to the control core. Also the
 * changes that a replica applies.
 */
#include <stdlib.h>

#include "base/change_kind.h"
#include "tests/conformance/store.h"

enum { STAGED_MAX = 1024 };

static struct store *
new_staging_store(struct store_config config)
{
	struct store *store;

	config.staged_max = STAGED_MAX;
	store = new_store(config);
	for (uint32_t i = 0; i < store_shard_count(store); i++)
		shard_stage(store_shard(store, i), true);
	return store;
}

static struct item *
owner_get(struct store *store, struct now now, const char *key)
{
	struct view k = view_text(key);

	return shard_find(store_shard(store, shard_of(store, k)), &now, k, store_digest(store, k));
}

static void
only_the_owner_sees_a_write_before_its_commit(void **state)
{
	struct store *store = new_staging_store(one_shard);
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);

	(void)state;
	assert_int_equal(set(store, now, "k", view_text("one"), 0), STORE_OK);
	assert_true(holds(owner_get(store, now, "k"), "one"));
	assert_null(get(store, now, "k"));
	assert_int_equal(shard_written(shard), 1);
	assert_int_equal(store_committed(store, 0), 0);
	shard_commit(shard, 1);
	assert_int_equal(store_committed(store, 0), 1);
	assert_true(holds(get(store, now, "k"), "one"));
	assert_int_equal(set(store, now, "k", view_text("two"), 0), STORE_OK);
	shard_remove(shard, owner_get(store, now, "k"), store_digest(store, view_text("k")));
	assert_null(owner_get(store, now, "k"));
	assert_true(holds(get(store, now, "k"), "one"));
	shard_commit(shard, 2);
	assert_true(holds(get(store, now, "k"), "two"));
	shard_commit(shard, 3);
	assert_null(get(store, now, "k"));
	settle(store, now);
	store_destroy(store);
}

static void
nothing_is_staged_or_numbered_while_staging_is_off(void **state)
{
	struct store *store = new_staging_store(one_shard);
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);

	(void)state;
	shard_stage(shard, false);
	assert_int_equal(set(store, now, "k", view_text("one"), 0), STORE_OK);
	assert_true(shard_remove_absent(shard, view_text("l"), store_digest(store, view_text("l"))));
	shard_submit(shard);
	assert_int_equal(store_submitted(store, 0), 0);
	assert_true(holds(get(store, now, "k"), "one"));
	assert_int_equal(shard_written(shard), 0);
	shard_stage(shard, true);
	assert_int_equal(set(store, now, "k", view_text("two"), 0), STORE_OK);
	assert_true(holds(get(store, now, "k"), "one"));
	assert_true(shard_is_staged(shard, store_digest(store, view_text("k"))));
	assert_false(shard_is_staged(shard, store_digest(store, view_text("l"))));
	shard_commit(shard, shard_written(shard));
	shard_stage(shard, false);
	assert_true(holds(get(store, now, "k"), "two"));
	assert_int_equal(set(store, now, "k", view_text("three"), 0), STORE_OK);
	assert_true(holds(get(store, now, "k"), "three"));
	assert_int_equal(store_committed(store, 0), shard_written(shard));
	store_destroy(store);
}

static void
keys_with_staged_writes_are_evicted_only_after_the_commit(void **state)
{
	struct store *store = new_staging_store(one_shard);
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	char key[8];

	(void)state;
	for (int i = 0; i < 40; i++) {
		snprintf(key, sizeof key, "k%d", i);
		assert_int_equal(set(store, now, key, view_text("value"), 0), STORE_OK);
	}
	shard_commit(shard, 10);
	assert_int_equal(set(store, now, "k3", view_text("newer"), 0), STORE_OK);
	assert_int_equal(shard_evict(shard, &now, SHARD_EVICT_MAX), 9);
	assert_true(holds(get(store, now, "k3"), "value") && holds(owner_get(store, now, "k3"), "newer"));
	assert_int_equal(shard_live(shard, 0), 31);
	shard_commit(shard, shard_written(shard));
	assert_int_equal(shard_evict(shard, &now, SHARD_EVICT_MAX), 31);
	settle(store, now);
	store_destroy(store);
}

/* An unpublished copy of a present item, as TOUCH makes it. */
static struct item *
copy_of(struct store *store, struct now now, const struct item *old)
{
	struct item *item;

	assert_int_equal(shard_take(store_shard(store, 0), &now, item_key(old), old->value_len, &item), STORE_OK);
	memcpy(item_value_room(item), item_value(old).data, old->value_len);
	return item;
}

static void
state_set_by_readers_carries_over_to_a_staged_copy(void **state)
{
	struct store *store = new_staging_store(one_shard);
	struct shard *shard = store_shard(store, 0);
	uint64_t digest = store_digest(store, view_text("k"));
	struct now now = at_ms(0);
	struct item *copy;

	(void)state;
	assert_int_equal(set(store, now, "k", view_text("one"), 0), STORE_OK);
	shard_commit(shard, 1);
	copy = copy_of(store, now, owner_get(store, now, "k"));
	item_keep_state(copy, owner_get(store, now, "k"), ITEM_STATES, 0);
	assert_int_equal(shard_publish(shard, &now, copy, digest), STORE_OK);
	item_read(get(store, now, "k"));
	assert_true(item_win(get(store, now, "k")));
	assert_int_equal(item_state(owner_get(store, now, "k")), 0);
	shard_commit(shard, 2);
	assert_ptr_equal(get(store, now, "k"), copy);
	assert_int_equal(item_state(copy), ITEM_FETCHED | ITEM_TOKEN_SENT);
	assert_int_equal(set(store, now, "k", view_text("two"), 0), STORE_OK); /* a new value inherits no state */
	item_read(get(store, now, "k"));
	shard_commit(shard, 3);
	assert_int_equal(item_state(get(store, now, "k")), 0);
	settle(store, now);
	store_destroy(store);
}

static void
there_is_no_room_for_writes_while_too_many_are_staged(void **state)
{
	struct store *store = new_staging_store(one_shard);
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	char key[8];

	(void)state;
	assert_true(shard_room(shard) > 0);
	for (int i = 0; i < STAGED_MAX; i++) {
		snprintf(key, sizeof key, "k%d", i);
		assert_int_equal(set(store, now, key, view_text("value"), 0), STORE_OK);
	}
	assert_int_equal(shard_room(shard), 0);
	assert_false(shard_can_write(shard));
	assert_int_equal(set(store, now, "more", view_text("value"), 0), STORE_NO_MEMORY);
	assert_false(shard_remove_absent(shard, view_text("more"), store_digest(store, view_text("more"))));
	assert_false(shard_restage(shard, &now, view_text("k1"), store_digest(store, view_text("k1"))));
	assert_int_equal(shard_written(shard), STAGED_MAX);
	shard_commit(shard, 1);
	assert_true(shard_can_write(shard));
	shard_commit(shard, STAGED_MAX);
	assert_true(shard_room(shard) > 0);
	assert_int_equal(set(store, now, "more", view_text("value"), 0), STORE_OK);
	store_destroy(store);
}

static void
staged_keys_with_one_digest_stay_apart(void **state)
{
	enum { DIGEST = 12345 };
	struct store *store = new_staging_store(one_shard);
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	struct lookup lookups[2] = { { view_text("first"), DIGEST, 0, false },
		{ view_text("other"), DIGEST, 0, false } };
	const struct item *items[2];
	uint64_t expired;

	(void)state;
	for (int i = 0; i < 4; i++) {
		struct item *item;

		assert_int_equal(shard_take(shard, &now, lookups[i % 2].key, 1, &item), STORE_OK);
		*item_value_room(item) = (uint8_t)('1' + i);
		assert_int_equal(shard_publish(shard, &now, item, DIGEST), STORE_OK);
	}
	assert_true(holds(shard_find(shard, &now, lookups[0].key, DIGEST), "3"));
	assert_true(holds(shard_find(shard, &now, lookups[1].key, DIGEST), "4"));
	shard_remove(shard, shard_find(shard, &now, lookups[0].key, DIGEST), DIGEST);
	assert_null(shard_find(shard, &now, lookups[0].key, DIGEST));
	shard_commit(shard, 3);
	store_find(store, &now, lookups, 2, items, &expired);
	assert_true(holds(items[0], "3") && holds(items[1], "2"));
	shard_commit(shard, 5);
	store_find(store, &now, lookups, 2, items, &expired);
	assert_true(!items[0] && holds(items[1], "4"));
	settle(store, now);
	store_destroy(store);
}

/* Submits all writes, and returns the change with this number. */
static struct store_change
change_of(struct store *store, uint64_t number)
{
	struct store_change change;

	shard_submit(store_shard(store, 0));
	assert_int_equal(store_submitted(store, 0), shard_written(store_shard(store, 0)));
	store_change(store, 0, number, &change);
	return change;
}

static void
each_write_is_submitted_to_the_core(void **state)
{
	struct store *store = new_staging_store(one_shard);
	struct shard *shard = store_shard(store, 0);
	uint64_t digest = store_digest(store, view_text("k")), version;
	struct now now = at_ms(0);
	struct store_change change;

	(void)state;
	assert_int_equal(set(store, now, "k", view_text("one"), 0), STORE_OK);
	assert_int_equal(store_submitted(store, 0), 0); /* the round is not over */
	change = change_of(store, 1);
	version = change.version;
	assert_true(change.kind == CHANGE_SET && holds(change.item, "one") && change.item->version == version);
	assert_int_equal(change.slot, slot_of_key(view_text("k")));
	shard_remove(shard, owner_get(store, now, "k"), digest);
	change = change_of(store, 2);
	assert_true(change.kind == CHANGE_DELETE && item_has_key(change.item, view_text("k")) &&
	    change.version >= version);
	assert_true(shard_remove_absent(shard, view_text("k"), digest));
	change = change_of(store, 3);
	assert_true(change.kind == CHANGE_DELETE && item_has_key(change.item, view_text("k")));
	assert_true(holds(change_of(store, 1).item, "one")); /* it stays readable until its commit */
	shard_commit(shard, 3);
	assert_null(get(store, now, "k"));
	assert_int_equal(set(store, now, "k", view_text("two"), 0), STORE_OK);
	shard_commit(shard, 4);
	assert_true(shard_restage(shard, &now, view_text("k"), digest));
	assert_true(shard_restage(shard, &now, view_text("other"), store_digest(store, view_text("other"))));
	change = change_of(store, 5);
	assert_true(change.kind == CHANGE_SET && holds(change.item, "two"));
	assert_int_equal(shard_evict(shard, &now, SHARD_EVICT_MAX), 0);
	change = change_of(store, 6);
	assert_true(change.kind == CHANGE_DELETE && item_has_key(change.item, view_text("other")));
	shard_commit(shard, 6);
	assert_true(holds(get(store, now, "k"), "two"));
	assert_int_equal(shard_evict(shard, &now, SHARD_EVICT_MAX), 1);
	settle(store, now);
	store_destroy(store);
}

static struct store_copy
copy_for(struct store *store, const char *key, const char *value, uint64_t version)
{
	return (struct store_copy){ .key = view_text(key), .slot = slot_of_key(view_text(key)),
		.value = view_text(value), .digest = store_digest(store, view_text(key)), .version = version };
}

static void
a_replicated_change_is_visible_at_once(void **state)
{
	struct store *store = new_staging_store(one_shard);
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	uint64_t later = at_ms(5000).wall_ms;
	struct store_copy copy = copy_for(store, "k", "theirs", ((later - VERSION_EPOCH_MS) * 1000) << 13 | 7);

	(void)state;
	assert_int_equal(set(store, now, "other", view_text("mine"), 0), STORE_OK);
	/* staged while this node was the leader */
	assert_int_equal(set(store, now, "k", view_text("mine"), 0), STORE_OK);
	copy.expiry_ms = at_ms(9000).wall_ms;
	copy.client_flags = 77;
	copy.state = ITEM_STALE | 0x80;
	assert_true(shard_apply(shard, &now, &copy));
	assert_true(holds(get(store, now, "k"), "theirs") && holds(owner_get(store, now, "k"), "theirs"));
	assert_true(get(store, now, "k")->version == copy.version && item_client_flags(get(store, now, "k")) == 77);
	assert_int_equal(item_expiry_ms(get(store, now, "k")), copy.expiry_ms);
	assert_int_equal(item_state(get(store, now, "k")), ITEM_STALE);
	assert_int_equal(shard_written(shard), 2);
	assert_true(holds(change_of(store, 2).item, "mine"));
	shard_commit(shard, 2); /* it changes nothing any more */
	assert_true(holds(get(store, now, "k"), "theirs") && holds(get(store, now, "other"), "mine"));
	assert_int_equal(set(store, now, "k", view_text("next"), 0), STORE_OK);
	assert_true(owner_get(store, now, "k")->version > copy.version);
	shard_apply_delete(shard, copy.key, copy.digest, copy.version + (1 << 20));
	assert_true(!get(store, now, "k") && !owner_get(store, now, "k"));
	shard_commit(shard, 3);
	assert_null(get(store, now, "k"));
	assert_int_equal(shard_live(shard, 0), 1);
	assert_int_equal(set(store, now, "k", view_text("last"), 0), STORE_OK);
	assert_true(owner_get(store, now, "k")->version > copy.version + (1 << 20));
	shard_commit(shard, 4);
	settle(store, now);
	store_destroy(store);
}

/* A reader that never gets to a quiescent state holds all memory back. */
static void
a_replicated_value_without_memory_removes_the_old_one(void **state)
{
	static char value[100000];
	struct store *store = new_staging_store((struct store_config){ .shard_count = 1, .memory_bytes = 4 << 20,
	    .items_max = 1000 });
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	struct store_copy copy = copy_for(store, "k", "old", 1);
	char key[8];
	int stored = 0;

	(void)state;
	memset(value, 'v', sizeof value - 1);
	assert_true(shard_apply(shard, &now, &copy));
	assert_true(holds(get(store, now, "k"), "old"));
	for (int i = 0; i < 100; i++) {
		struct store_copy large;

		snprintf(key, sizeof key, "k%d", i % 50);
		large = copy_for(store, key, value, 1);
		stored += shard_apply(shard, &now, &large);
	}
	assert_true(stored > 20 && stored < 50);
	copy.value = view_text(value);
	assert_false(shard_apply(shard, &now, &copy));
	assert_null(get(store, now, "k"));
	settle(store, now);
	assert_true(shard_apply(shard, &now, &copy));
	store_destroy(store);
}

static void
a_key_that_is_newer_than_a_late_flush_is_counted(void **state)
{
	struct store *replica = new_staging_store(one_shard);
	struct shard *shard = store_shard(replica, 0);
	struct now now = at_ms(0);
	struct store_copy old = copy_for(replica, "{a}old", "v", 1000), new = copy_for(replica, "{a}new", "v", 3000);
	struct slot_set ours = { 0 };

	(void)state;
	slot_set_add(&ours, new.slot);
	assert_true(shard_apply(shard, &now, &old));
	assert_true(shard_apply(shard, &now, &new));
	store_fence_below(replica, SCOPE_ALL, &ours, 2000);
	settle(replica, now);
	assert_int_equal(shard_live_in(shard, 0, new.slot), 1);
	assert_true(shard_apply(shard, &now, &old)); /* hidden on arrival */
	assert_int_equal(shard_live_in(shard, 0, new.slot), 1);
	settle(replica, now);
	assert_int_equal(shard_live(shard, 0), 1);
	assert_int_equal(store_count_keys(replica, 0, NULL).keys, 1);
	store_destroy(replica);
}

static void
a_flush_counts_though_another_leader_flushed_at_a_higher_version(void **state)
{
	struct store *replica = new_staging_store(one_shard);
	struct shard *shard = store_shard(replica, 0);
	struct now now = at_ms(0);
	struct store_copy copy = copy_for(replica, "k", "old", 1000);
	struct slot_set others = { 0 }, ours = { 0 };
	struct shard_stats stats;

	(void)state;
	slot_set_add(&others, (uint16_t)(copy.slot + 1));
	slot_set_add(&ours, copy.slot);
	assert_true(shard_apply(shard, &now, &copy));
	store_fence_below(replica, SCOPE_ALL, &others, 9000);
	settle(replica, now);
	assert_int_equal(shard_live_in(shard, 0, copy.slot), 1);
	store_fence_below(replica, SCOPE_ALL, &ours, 2000);
	assert_int_equal(shard_live_in(shard, 0, copy.slot), 0);
	settle(replica, now);
	shard_stats(shard, &stats);
	assert_int_equal(stats.items, 0);
	assert_true(shard_apply(shard, &now, &copy)); /* arrives after the flush */
	assert_int_equal(shard_live_in(shard, 0, copy.slot), 0);
	store_destroy(replica);
}

static void
a_flush_of_slots_is_a_write_and_holds_everywhere(void **state)
{
	struct store *store = new_staging_store(one_shard), *replica = new_staging_store(one_shard);
	struct shard *shard = store_shard(store, 0);
	struct now now = at_ms(0);
	struct store_copy copy = copy_for(replica, "k", "old", 0), kept = copy_for(replica, "other", "kept", 0);
	struct slot_set slots = { 0 };
	struct store_change change;

	(void)state;
	assert_int_equal(set(store, now, "k", view_text("old"), 0), STORE_OK);
	assert_int_equal(set(store, now, "other", view_text("kept"), 0), STORE_OK);
	copy.version = owner_get(store, now, "k")->version;
	kept.version = owner_get(store, now, "other")->version;
	assert_true(shard_apply(store_shard(replica, 0), &now, &copy) &&
	    shard_apply(store_shard(replica, 0), &now, &kept));
	slot_set_add(&slots, slot_of_key(copy.key));
	assert_true(store_flush_slots(store, 0, SCOPE_ALL, &slots, 0));
	change = change_of(store, 3);
	assert_true(change.kind == CHANGE_FLUSH_SLOTS && change.version > copy.version);
	assert_memory_equal(item_key(change.item).data, &slots, sizeof slots);
	assert_true(!owner_get(store, now, "k") && holds(owner_get(store, now, "other"), "kept"));
	store_fence_below(replica, SCOPE_ALL, &slots, change.version);
	assert_true(!get(replica, now, "k") && holds(get(replica, now, "other"), "kept"));
	/* A write after the flush gets a higher version than the flush. */
	assert_int_equal(set(store, now, "k", view_text("new"), 0), STORE_OK);
	assert_true(owner_get(store, now, "k")->version > change.version);
	/* Another worker of the leader sends an item from before the flush late. */
	assert_true(shard_apply(store_shard(replica, 0), &now, &copy));
	assert_null(get(replica, now, "k"));
	/* A leader whose clock is behind resyncs the slot. No fence may hide its items. */
	store_unfence(replica, slot_of_key(copy.key));
	copy.value = view_text("new");
	copy.version = 1000;
	assert_true(shard_apply(store_shard(replica, 0), &now, &copy));
	assert_true(holds(get(replica, now, "k"), "new"));
	store_flush(replica, &now, 0);
	assert_null(get(replica, now, "k"));
	assert_true(shard_apply(store_shard(replica, 0), &now, &copy));
	assert_true(holds(get(replica, now, "k"), "new"));
	assert_int_equal(shard_live(store_shard(replica, 0), 0), 1);
	shard_commit(shard, shard_written(shard));
	settle(store, now);
	settle(replica, now);
	store_destroy(store);
	store_destroy(replica);
}

/*
 * Property test: runs random operations on one shard. After each, both views of some keys are compared with two
 * dictionaries: `own`, which a write changes at once, and `shown`, which its commit changes. The store may evict a key
 * that has no staged write; the dictionaries drop the key when they find it missing. Until its commit, each write must
 * be readable by the control core.
 */
enum { KEYS = 300, STEPS = 60000, VALUE_MAX = 60000, NO_KEY = KEYS };

struct value {
	bool exists;
	uint64_t number, version, expiry_ms;
};

struct pending {
	uint32_t key;      /* NO_KEY: it is a flush */
	bool overruled;        /* a change from a leader has replaced it */
	uint8_t kind;
	uint64_t version, number; /* as submitted to the core */
	struct value value;
};

struct world {
	struct store *store;
	struct shard *shard;
	struct prng prng;
	struct now now;
	uint32_t staged_max;
	struct value own[KEYS], shown[KEYS];
	uint32_t staged[KEYS]; /* writes of this key in `pending` */
	struct pending pending[STAGED_MAX];
	uint32_t pending_count;
	uint64_t written, committed, flush_at_ms;
	uint32_t evicted, refused, overruled; /* to check that the run covered these cases */
};

static const char *
name_of(uint32_t key)
{
	static char names[8][24];
	static uint32_t next;
	char *name = names[next++ % 8];

	snprintf(name, sizeof names[0], "{%u}%u", key % 5, key);
	return name;
}

static uint64_t
digest_of(const struct world *world, uint32_t key)
{
	return store_digest(world->store, view_text(name_of(key)));
}

static bool
is_live(const struct world *world, const struct value *value)
{
	return value->exists && (value->expiry_ms == 0 || value->expiry_ms > world->now.wall_ms);
}

static void
assert_is(const struct item *item, const struct value *value)
{
	assert_true(item && item->version == value->version);
	assert_true(item && memcmp(item_value(item).data, &value->number, sizeof value->number) == 0);
}

/* Checks both views of a key against the dictionaries. Returns the owner's item. */
static struct item *
check_key(struct world *world, uint32_t key)
{
	const struct item *shown = get(world->store, world->now, name_of(key));
	struct item *item = owner_get(world->store, world->now, name_of(key));
	struct value *value = &world->own[key];

	if (world->staged[key] == 0 && !item && !shown && is_live(world, value)) {
		world->evicted++;
		value->exists = world->shown[key].exists = false;
	}
	if (is_live(world, value))
		assert_is(item, value);
	else
		assert_null(item);
	if (is_live(world, &world->shown[key]))
		assert_is(shown, &world->shown[key]);
	else
		assert_null(shown);
	return item;
}

static void
note_write(struct world *world, uint32_t key, struct value value)
{
	assert_true(world->pending_count < world->staged_max);
	world->own[key] = value;
	world->pending[world->pending_count++] = (struct pending){ .key = key, .value = value, .version = value.version,
		.number = value.number, .kind = value.exists ? CHANGE_SET : CHANGE_DELETE };
	world->staged[key]++;
	world->written++;
}

static void
store_value(struct world *world, uint32_t key, uint64_t number, uint64_t expiry_ms)
{
	struct view name = view_text(name_of(key));
	uint32_t len = sizeof number + prng_below(&world->prng, prng_below(&world->prng, 3) == 0 ? VALUE_MAX : 500);
	struct item *item;

	if (shard_take(world->shard, &world->now, name, len, &item) != STORE_OK)
		return; /* readers pin too much memory right now */
	check_key(world, key); /* taking room may have evicted it */
	memcpy(item_value_room(item), &number, sizeof number);
	item_set_expiry_ms(item, expiry_ms);
	if (shard_publish(world->shard, &world->now, item, digest_of(world, key)) == STORE_OK) {
		note_write(world, key, (struct value){ true, number, item->version, expiry_ms });
	} else {
		struct shard_stats stats;

		shard_stats(world->shard, &stats);
		assert_true(world->pending_count == world->staged_max ||
		    stats.items + stats.retired + world->pending_count >= shard_positions(world->shard));
		world->refused++;
	}
}

static void
remove_key(struct world *world, uint32_t key)
{
	struct item *item = check_key(world, key);

	assert_int_equal(shard_can_write(world->shard), world->pending_count < world->staged_max);
	if (!shard_can_write(world->shard)) {
		world->refused++;
		return;
	}
	if (!item) {
		if (shard_remove_absent(world->shard, view_text(name_of(key)), digest_of(world, key)))
			note_write(world, key, (struct value){ 0 });
		return;
	}
	shard_remove(world->shard, item, digest_of(world, key));
	note_write(world, key, (struct value){ 0 });
}

static void
write_again(struct world *world, uint32_t key)
{
	struct item *item = check_key(world, key);

	if (shard_restage(world->shard, &world->now, view_text(name_of(key)), digest_of(world, key)))
		note_write(world, key, item ? world->own[key] : (struct value){ 0 });
}

/* Applies a value or a removal from another leader. */
static void
apply(struct world *world, uint32_t key, uint64_t number)
{
	struct store_copy copy = { .key = view_text(name_of(key)), .slot = slot_of_key(view_text(name_of(key))),
		.digest = digest_of(world, key),
		.version = prng_below(&world->prng, 2) ? 1 :
		    ((world->now.wall_ms + 1 - VERSION_EPOCH_MS) * 1000) << 13 | 7,
		.value = view_of((const uint8_t *)&number, sizeof number) };
	struct value value = { .exists = true, .number = number };

	if (prng_below(&world->prng, 4) == 0) {
		shard_apply_delete(world->shard, copy.key, copy.digest, copy.version);
		value.exists = false;
	} else {
		value.exists = shard_apply(world->shard, &world->now, &copy);
	}
	if (value.exists)
		value.version = owner_get(world->store, world->now, name_of(key))->version;
	assert_true(!value.exists || value.version >= copy.version);
	world->own[key] = world->shown[key] = value;
	world->overruled += world->staged[key] > 0;
	world->staged[key] = 0;
	for (uint32_t i = 0; i < world->pending_count; i++)
		world->pending[i].overruled |= world->pending[i].key == key;
}

/* Checks that a submitted write is still readable. */
static void
check_change(struct world *world, uint64_t number, const struct pending *write)
{
	struct store_change change;

	store_change(world->store, 0, number, &change);
	assert_int_equal(change.kind, write->kind);
	if (write->key == NO_KEY)
		return;
	assert_true(item_has_key(change.item, view_text(name_of(write->key))));
	assert_int_equal(change.slot, slot_of_key(view_text(name_of(write->key))));
	if (write->kind == CHANGE_SET)
		assert_is(change.item, &(struct value){ .number = write->number, .version = write->version });
}

static void
commit(struct world *world, uint64_t number)
{
	uint32_t done = (uint32_t)(number - world->committed);

	shard_submit(world->shard);
	for (uint32_t i = 0; i < done; i++)
		check_change(world, world->committed + 1 + i, &world->pending[i]);
	shard_commit(world->shard, number);
	for (uint32_t i = 0; i < done; i++) {
		const struct pending *write = &world->pending[i];

		if (write->key == NO_KEY || write->overruled)
			continue;
		world->shown[write->key] = write->value;
		world->staged[write->key]--;
	}
	world->pending_count -= done;
	memmove(world->pending, world->pending + done, world->pending_count * sizeof world->pending[0]);
	world->committed = number;
}

/* Flushes the dictionaries, including staged writes: in `slots`, or everywhere if that is NULL. */
static void
forget(struct world *world, const struct slot_set *slots)
{
	bool hidden[KEYS + 1] = { false };

	for (uint32_t key = 0; key < KEYS; key++) {
		hidden[key] = !slots || slot_set_has(slots, slot_of_key(view_text(name_of(key))));
		if (hidden[key])
			world->own[key].exists = world->shown[key].exists = false;
	}
	for (uint32_t i = 0; i < world->pending_count; i++)
		if (hidden[world->pending[i].key])
			world->pending[i].value.exists = false;
}

static void
flush_slots(struct world *world, const struct slot_set *slots)
{
	if (prng_below(&world->prng, 2) && store_flush_slots(world->store, 0, SCOPE_ALL, slots, 0)) {
		world->pending[world->pending_count++] = (struct pending){ .key = NO_KEY, .kind = CHANGE_FLUSH_SLOTS };
		world->written++;
	} else {
		store_fence(world->store, slots);
	}
}

/* Removes all items of the slots, a few steps per call. */
static void
clear(struct world *world, const struct slot_set *slots)
{
	uint64_t position = 0;

	while (position < shard_positions(world->shard)) {
		uint32_t steps = 1 + (uint32_t)prng_below(&world->prng, 50);

		shard_clear(world->shard, slots, &position, &steps);
	}
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot_set_has(slots, (uint16_t)slot))
			assert_int_equal(shard_live_in(world->shard, 0, (uint16_t)slot), 0);
}

static void
flush(struct world *world)
{
	struct slot_set slots = { 0 };

	slot_set_add(&slots, slot_of_key(view_text(name_of(prng_below(&world->prng, KEYS)))));
	switch (prng_below(&world->prng, 5)) {
	case 0:
		store_flush(world->store, &world->now, 0);
		world->flush_at_ms = 0; /* the last flush wins */
		forget(world, NULL);
		break;
	case 1:
		world->flush_at_ms = world->now.wall_ms + 1 + prng_below(&world->prng, 300);
		store_flush(world->store, &world->now, world->flush_at_ms);
		break;
	case 2:
		commit(world, world->written); /* otherwise readers still see the keys */
		clear(world, &slots);
		forget(world, &slots);
		break;
	default:
		flush_slots(world, &slots);
		forget(world, &slots);
		break;
	}
}

static void
pass_time(struct world *world)
{
	uint64_t ms = prng_below(&world->prng, 10) == 0 ? prng_below(&world->prng, 2000) : 1;

	if (world->flush_at_ms != 0 && world->flush_at_ms <= world->now.wall_ms + ms) {
		forget(world, NULL);
		world->flush_at_ms = 0;
	}
	world->now.wall_ms += ms;
	world->now.mono_ns += ms * NS_PER_MS;
	store_run_delayed_flush(world->store, &world->now, scope_of_database(0));
	reclaim_quiescent();
	shard_tick(world->shard, &world->now, 1 + prng_below(&world->prng, 100));
}

/* A walk finds exactly the owner's keys. Once expired items are removed, the counts match too. */
static void
count_all(struct world *world)
{
	uint64_t position = 0;
	uint32_t steps = UINT32_MAX, walked = 0, exists = 0, in_slot = 0;
	uint16_t slot = slot_of_key(view_text(name_of(0)));

	shard_expire(world->shard, &world->now, &position, &steps);
	for (uint32_t key = 0; key < KEYS; key++) {
		bool found = check_key(world, key) != NULL;

		exists += found;
		in_slot += found && slot_of_key(view_text(name_of(key))) == slot;
	}
	position = 0, steps = UINT32_MAX;
	while (shard_walk(world->shard, &world->now, &position, &steps))
		walked++;
	assert_int_equal(walked, exists);
	assert_int_equal(shard_live(world->shard, 0), exists);
	assert_int_equal(shard_live_in(world->shard, 0, slot), in_slot);
}

static void
step(struct world *world)
{
	uint32_t key = prng_below(&world->prng, KEYS), dice = prng_below(&world->prng, 1000);
	const struct value *value = &world->own[key];
	uint64_t expiry_ms = 0;
	bool exists;

	if (dice < 350) {
		if (prng_below(&world->prng, 8) == 0)
			expiry_ms = world->now.wall_ms + 1 + prng_below(&world->prng, 3000);
		store_value(world, key, prng_next(&world->prng), expiry_ms);
	} else if (dice < 550) { /* INCR, which keeps the expiry */
		exists = check_key(world, key) != NULL;
		store_value(world, key, exists ? value->number + 1 : 1, exists ? value->expiry_ms : 0);
	} else if (dice < 680) {
		remove_key(world, key);
	} else if (dice < 720) {
		write_again(world, key);
	} else if (dice < 750) {
		check_key(world, key);
		apply(world, key, prng_next(&world->prng));
	} else if (dice < 900) {
		commit(world,
		    world->committed + prng_below(&world->prng, (uint32_t)(world->written - world->committed) + 1));
	} else if (dice < 994) {
		pass_time(world);
	} else if (dice < 996) {
		flush(world);
	} else {
		count_all(world);
	}
	check_key(world, key);
	check_key(world, prng_below(&world->prng, KEYS));
	assert_int_equal(shard_written(world->shard), world->written);
	assert_int_equal(store_committed(world->store, 0), world->committed);
}

static void
check_against_model(uint64_t seed, uint32_t staged_max)
{
	struct world *world = calloc(1, sizeof *world);
	struct shard_stats stats;

	print_message("seed %llu, %u staged at most\n", (unsigned long long)seed, staged_max);
	world->prng.state = seed;
	world->staged_max = staged_max;
	world->now = at_ms(0);
	world->store = new_store((struct store_config){ .shard_count = 1, .memory_bytes = 2 << 20,
	    .items_max = seed <= 2 ? 200 : 60, .staged_max = staged_max });
	world->shard = store_shard(world->store, 0);
	shard_stage(world->shard, true);
	for (uint32_t i = 0; i < STEPS; i++)
		step(world);
	assert_true(world->evicted > 0 && world->overruled > 0);
	assert_int_equal(world->refused > 0, staged_max < STAGED_MAX);
	commit(world, world->written);
	count_all(world);
	store_flush(world->store, &world->now, 0);
	forget(world, NULL);
	count_all(world);
	settle(world->store, world->now);
	shard_stats(world->shard, &stats);
	assert_int_equal(stats.items, 0);
	assert_int_equal(stats.item_bytes, 0);
	assert_int_equal(stats.active_bytes, 0);
	store_destroy(world->store);
	free(world);
}

static void
random_writes_and_commits(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 4; seed++)
		check_against_model(seed, seed % 2 ? STAGED_MAX : 32);
}

static const struct CMUnitTest staged_tests[] = {
	cmocka_unit_test(only_the_owner_sees_a_write_before_its_commit),
	cmocka_unit_test(nothing_is_staged_or_numbered_while_staging_is_off),
	cmocka_unit_test(keys_with_staged_writes_are_evicted_only_after_the_commit),
	cmocka_unit_test(state_set_by_readers_carries_over_to_a_staged_copy),
	cmocka_unit_test(there_is_no_room_for_writes_while_too_many_are_staged),
	cmocka_unit_test(staged_keys_with_one_digest_stay_apart),
	cmocka_unit_test(each_write_is_submitted_to_the_core),
	cmocka_unit_test(a_replicated_change_is_visible_at_once),
	cmocka_unit_test(a_replicated_value_without_memory_removes_the_old_one),
	cmocka_unit_test(a_flush_of_slots_is_a_write_and_holds_everywhere),
	cmocka_unit_test(a_flush_counts_though_another_leader_flushed_at_a_higher_version),
	cmocka_unit_test(a_key_that_is_newer_than_a_late_flush_is_counted),
	cmocka_unit_test(random_writes_and_commits),
};

int
main(void)
{
	return cmocka_run_group_tests_name("staged writes", staged_tests, start_reader, stop_reader);
}
