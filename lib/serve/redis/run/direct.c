#include "serve/redis/run/direct.h"

#include "base/mutation.h"
#include "proto/resp/delegate/single.h"
#include "serve/level.h"
#include "serve/notify/blocked.h"
#include "serve/redis/run/run_handler.h"

enum {
	/* With more, reading and writing the value would probably exceed WORK_LIGHT. */
	FOUND_LEN_MAX = WORK_LIGHT / 2,
	/* The new item and the reply have at most WORK_LIGHT bytes each. The rest is for size classes. */
	ROOM_MIN = 4 * WORK_LIGHT,
	PREFETCHED_LEN_MAX = 2048,
};

static bool
is_everyday(const struct attempt *attempt)
{
	const struct resp_command *command = attempt->nested.parse.command;
	const struct resp_args *args = &attempt->nested.parse.args;
	const struct view name = key_name(attempt->request->key);

	return resp_has_one_key(command) && command->type != TYPE_STRING && command->type != TYPE_ANY &&
	    !(command->flags & RESP_FLAG_BLOCKING) && args->count == args->held &&
	    (attempt->request->op == OP_COMMAND) == ((command->flags & RESP_FLAG_WRITE) != 0) &&
	    name.len == args->at[1].len && (name.data == args->at[1].data || view_equal(name, args->at[1]));
}

static bool
node_allows(const struct attempt *attempt)
{
	const struct serve *serve = attempt->serve;

	if (serve->ring && (resp_handler_refusal(attempt->nested.parse.command, &serve->ring->snapshot) !=
	    RESP_REPLY_COMPOSED || (attempt->request->op == OP_QUERY && serve_read_level(serve) == LEVEL_ALL)))
		return false;
	if (attempt->request->op == OP_COMMAND && serve->keyspace.flags != 0)
		return false;
	return shard_room(serve->shard) >= serve->room_kept + ROOM_MIN;
}

/* A binary search would wait for one cache miss after the other. The burst has asked for the first lines. */
static void
prefetch_rest(struct view value)
{
	for (uint32_t at = 448; at < value.len && at < PREFETCHED_LEN_MAX; at += 64)
		__builtin_prefetch(value.data + at);
}

bool
direct_prepare(struct attempt *attempt, struct direct *direct)
{
	const struct request *request = attempt->request;
	struct collection *collection;
	struct call call;

	if (!is_everyday(attempt) || !node_allows(attempt))
		return false;
	direct->found = shard_find(attempt->serve->shard, attempt->now, request->key, request->digest);
	direct->changed = NULL;
	if (direct->found && (direct->found->value_len > FOUND_LEN_MAX || item_is_head(direct->found)))
		return false;
	if (direct->found)
		prefetch_rest(item_value(direct->found));
	attempt->allowance.left -= WORK_PER_REQUEST;
	attempt->out = writer_of(attempt->out_start = attempt->reply, WORK_LIGHT);
	attempt->kept = 0;
	storage_begin(&attempt->storage, attempt->serve, attempt->now, NULL);
	handler_begin(&call, attempt, attempt->nested.parse.command->verb, key_database(request->key));
	call.direct = direct;
	handler_invoke(&call, &attempt->nested.parse.args, attempt->delegation.resp3, &attempt->out);
	CHECK(call.opened == call.last_opened);
	if (call.opened && (collection = &call.opened->collection)->has_changed) {
		collection_apply(collection);
		direct->changed = call.opened;
		if (collection->paged || collection->value.len > WORK_LIGHT)
			return false;
	}
	attempt->out = call.out;
	return !call_has_failed(&call) && !call.out.failed;
}

static ON_WORKER bool
store(struct attempt *attempt, const struct direct *direct)
{
	const struct request *request = attempt->request;
	const struct view value = direct->changed->collection.value;
	const enum value_type type = direct->changed->type;
	struct serve *serve = attempt->serve;
	struct item *item;

	if (shard_take(serve->shard, attempt->now, request->key, value.len, &item) != STORE_OK)
		return false;
	memcpy(item_value_room(item), value.data, value.len);
	item_set_client_flags(item, type_flags(type));
	item_set_expiry_ms(item, direct->changed->expiry_ms);
	if (!direct->found) /* nobody waits for a collection that has elements */
		blocked_before_store(serve, attempt->now, &(struct request){ .key = request->key,
		    .digest = request->digest, .client_flags = type_flags(type) });
	if (!shard_publish_successor(serve->shard, attempt->now, item, request->digest, direct->found))
		return false;
	serve_count(serve, COUNTER_CMD_SET);
	return true;
}

static ON_WORKER bool
write_result(struct attempt *attempt, const struct direct *direct)
{
	const struct request *request = attempt->request;
	struct serve *serve = attempt->serve;

	if (direct->changed && direct->changed->collection.count > 0)
		return store(attempt, direct);
	/* The client may act on the miss, so the key must not return from a replica. */
	if (!direct->found)
		return MUTATED(&serve->config, MISS_NOT_REPLICATED) ||
		    shard_remove_absent(serve->shard, request->key, request->digest);
	if (direct->changed) {
		shard_remove(serve->shard, direct->found, request->digest);
		serve_count(serve, COUNTER_CMD_DELETE);
		serve_count(serve, COUNTER_DELETE_HITS);
	}
	return true;
}

bool
direct_commit(struct attempt *attempt, const struct direct *direct)
{
	struct serve *serve = attempt->serve;

	if (direct->found) { /* first, because a successor inherits the count of uses */
		item_read(direct->found);
		read_note(attempt->now, direct->found);
	}
	if (attempt->request->op == OP_QUERY) {
		attempt->read_staged |= shard_is_staged(serve->shard, attempt->request->digest);
		read_count(serve->config.counters, &(struct read_tally){ .gets = 1, .hits = direct->found != NULL });
	} else if (!write_result(attempt, direct)) {
		return false;
	}
	serve_count(serve, COUNTER_DELEGATED_RUN);
	return true;
}
