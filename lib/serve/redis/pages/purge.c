#include "serve/redis/pages/purge.h"

#include "base/mutation.h"
#include "collection/field_expiry.h"
#include "serve/redis/pages/sweep.h"
#include "serve/redis/run/attempt.h"
#include "store/reap.h"

enum { FIELDS_PER_ROUND = 64, FIELDS_PER_STEP = 64, CREDIT_MAX = 4096 };

struct purge {
	struct serve *serve;
	const struct now *now;
	struct view key;
	uint64_t digest;
	struct item *head;
	uint32_t fields; /* that it has removed */
	bool is_last;    /* the key has gone with them */
};

/* During such a long step no hash can be purged. Parked ones would miss the rounds between two steps. */
static bool
must_wait(const struct serve *serve)
{
	return serve->steps.is_running && (serve->steps.is_closed || serve->steps.slot == SLOT_COUNT);
}

/* A long step has read the hash, and would write its former pages back. */
static bool
may_purge(const struct serve *serve, uint16_t slot)
{
	if (!sweep_may_write(serve, slot) && !MUTATED(&serve->config, REPLICAS_PURGE))
		return false;
	return !serve->steps.is_running || serve->steps.slot != slot || MUTATED(&serve->config, PURGE_OVERTAKES_STEP);
}

/* These two write into the open set. */
static ON_WORKER bool
remove_key(struct purge *purge)
{
	purge->fields = item_head(purge->head).count;
	purge->is_last = true;
	shard_remove(purge->serve->shard, purge->head, purge->digest);
	return true;
}

static ON_WORKER bool
remove_fields(struct purge *purge, uint32_t most)
{
	struct attempt *attempt = purge->serve->attempt;
	struct shard *shard = purge->serve->shard;
	const struct tree_head head = item_head(purge->head);
	struct allowance allowance = { .left = INT64_MAX };
	uint8_t room[TREE_HEAD_LEN_MAX];
	struct workspace space;
	struct paged *hash;
	struct item *item;
	struct view value;

	storage_begin(&attempt->storage, purge->serve, purge->now, attempt->writes);
	space = storage_workspace(&attempt->storage, writer_of(attempt->workspace, ATTEMPT_MEMORY), &allowance);
	hash = paged_open(&space, TYPE_HASH, &head);
	if (hash)
		purge->fields = field_expiry_purge(hash, now_date(purge->now), most);
	if (space.fault == FAULT_DAMAGED || space.fault == FAULT_MISSING) /* the calendar has only whole hashes */
		calendar_note_damage(shard, purge->key);
	if (!hash || space.fault != FAULT_NONE)
		return false;
	if (paged_count(hash) == 0) /* only a forged head hides that it is spent */
		return remove_key(purge);
	value = storage_write(hash, purge->key, room);
	if (space.fault != FAULT_NONE || shard_take(shard, purge->now, purge->key, value.len, &item) != STORE_OK)
		return false;
	memcpy(item_value_room(item), value.data, value.len);
	item_set_client_flags(item, HASH_HEAD_FLAGS);
	item_set_expiry_ms(item, item_expiry_ms(purge->head));
	return shard_publish(shard, purge->now, item, purge->digest) == STORE_OK;
}

/* Returns false if nothing has changed. */
static ON_WORKER bool
take_step(struct purge *purge, uint32_t most)
{
	struct serve *serve = purge->serve;
	struct write_set *writes = serve->attempt->writes;

	write_set_open(writes, serve->shard, purge->now, slot_of_key(purge->key));
	write_set_lend_reserve(writes); /* a removal can lengthen an inner page */
	purge->head = shard_find(serve->shard, purge->now, purge->key, purge->digest);
	if (!purge->head || !item_has_due_fields(purge->head, purge->now) ||
	    !(item_is_spent(purge->head, purge->now) ? remove_key(purge) : remove_fields(purge, most)) ||
	    write_set_prepare(writes, purge->now) != WRITE_SET_OK) {
		write_set_abort(writes);
		return false;
	}
	write_set_commit(writes, purge->now);
	counter_add(serve->config.counters, COUNTER_FIELDS_EXPIRED, purge->fields);
	if (serve->keyspace.flags != 0)
		keyspace_add(serve, KEY_EVENT_HEXPIRED, purge->key);
	if (serve->keyspace.flags != 0 && purge->is_last)
		keyspace_add(serve, KEY_EVENT_DEL, purge->key);
	return true;
}

/* Returns its cost, in fields. The key is copied, because the hash's record may go. */
static ON_WORKER uint32_t
purge_first(struct serve *serve, const struct now *now, uint32_t most)
{
	const struct view first = calendar_first_key(serve->shard);
	uint8_t room[STORED_KEY_LEN_MAX];
	struct purge purge = { .serve = serve, .now = now,
		.key = view_of(memcpy(room, first.data, first.len), first.len) };

	if (may_purge(serve, slot_of_key(purge.key))) {
		purge.digest = store_digest(serve->config.store, purge.key);
		if (take_step(&purge, most))
			return purge.is_last ? 1 : purge.fields;
	}
	if (purge_is_due(serve, now)) /* opening the set may have evicted the hash */
		calendar_park_first(serve->shard);
	return 1;
}

void
purge_run(struct serve *serve, const struct now *now)
{
	const uint32_t credit = serve->purge_credit < CREDIT_MAX ? (uint32_t)serve->purge_credit : CREDIT_MAX;
	uint32_t left = reap_staging_allows(serve->shard, FIELDS_PER_ROUND);

	if (left == 0 || must_wait(serve) || shard_is_installing(serve->shard) ||
	    (MUTATED(&serve->config, FIELDS_ONLY_HIDDEN) && now->wall_ms % MS_PER_SEC > 20))
		return;
	serve->purge_credit = 0;
	if (shard_is_watched(serve->shard))
		shard_set_author(serve->shard, 0);
	for (left += credit; left > 0 && purge_is_due(serve, now);) {
		const uint32_t cost = purge_first(serve, now, left < FIELDS_PER_STEP ? left : FIELDS_PER_STEP);

		left -= cost < left ? cost : left;
	}
	shard_submit(serve->shard);
}
