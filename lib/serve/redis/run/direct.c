#include "serve/redis/run/direct.h"

#include "base/mutation.h"
#include "proto/resp/delegate/single.h"
#include "proto/resp/keys.h"
#include "serve/level.h"
#include "serve/notify/blocked.h"
#include "serve/redis/run/run_handler.h"
#include "store/page_items.h"
#include "store/protection.h"

enum {
	/* The new item and the reply have at most WORK_LIGHT bytes each. The rest is for size classes. */
	ROOM_MIN = 4 * WORK_LIGHT,
};

/* The argument that is the command's only key, or 0. A blocking pop is left to an attempt. */
static uint32_t
only_key(const struct resp_command *command, const struct resp_args *args)
{
	struct resp_read_options options;

	if (!(command->flags & RESP_FLAG_STREAMS))
		return resp_has_one_key(command) && !(command->flags & RESP_FLAG_BLOCKING);
	options = resp_read_options(args->at, args->count);
	return options.keys == 1 ? options.end + 1 : 0;
}

static bool
is_everyday(const struct attempt *attempt)
{
	const struct resp_command *command = attempt->commands->command;
	const struct resp_args *args = &attempt->commands->args;
	const struct view name = key_name(attempt->request->key);
	uint32_t key;

	if (request_is_handled_read(attempt->request) && attempt->request->local == RESP_REPLY_SINGLE)
		return args->count == args->held; /* this node's parser has checked the rest */
	key = only_key(command, args);
	return key > 0 && command->type != TYPE_STRING && command->type != TYPE_ANY && args->count == args->held &&
	    (attempt->request->op == OP_COMMAND) == ((command->flags & RESP_FLAG_WRITE) != 0) &&
	    name.len == args->at[key].len && (name.data == args->at[key].data || view_equal(name, args->at[key]));
}

static bool
node_allows(const struct attempt *attempt)
{
	const struct serve *serve = attempt->serve;

	if (serve->ring && (resp_handler_refusal(attempt->commands->command, &serve->ring->snapshot) !=
	    RESP_REPLY_COMPOSED || (attempt->request->op == OP_QUERY &&
	    (serve_read_level(serve) == LEVEL_ALL || request_level(attempt->request) == LEVEL_ALL))))
		return false;
	return attempt->request->op == OP_QUERY ||
	    (serve->keyspace.flags == 0 && shard_room(serve->shard) >= serve->room_kept + ROOM_MIN);
}

/* Near the limit, an attempt weighs what a command adds. A page that grows in place would pass unnoticed. */
static ON_WORKER bool
begin_pages(struct attempt *attempt, const struct item *head)
{
	const struct tree_name name = item_head(head).name;

	if (attempt->request->op == OP_QUERY)
		return true;
	storage_allow_rewrites(&attempt->storage, &name);
	return !protection_may_refuse(attempt->serve->shard);
}

/* A collection that gets pages, or loses all of them, is left to an attempt. */
static bool
keeps_encoding(const struct collection *collection, bool had_pages)
{
	if (had_pages)
		return collection->paged && collection->paged->pages.is_stored && collection->count > 0;
	return !collection->paged && collection->value.len <= WORK_LIGHT;
}

bool
direct_prepare(struct attempt *attempt, struct direct *direct)
{
	const struct request *request = attempt->request;
	struct call *call = &direct->call;
	struct collection *collection;

	if (!is_everyday(attempt) || !node_allows(attempt) || doubt_has_any(&attempt->serve->doubts))
		return false;
	direct->found = shard_find(attempt->serve->shard, attempt->now, request->key, request->digest);
	direct->changed = NULL;
	direct->has_pages = direct->found && item_is_head(direct->found);
	storage_begin(&attempt->storage, attempt->serve, attempt->now, NULL);
	if ((direct->has_pages && !begin_pages(attempt, direct->found)) ||
	    (direct->found && direct->found->value_len > FOUND_LEN_MAX))
		return false;
	if (direct->found)
		direct_prefetch(item_value(direct->found));
	attempt->allowance.left = WORK_LIGHT - WORK_PER_REQUEST;
	attempt->out = writer_of(attempt->out_start = attempt->reply, WORK_LIGHT);
	attempt->kept = 0;
	handler_begin(call, attempt, attempt->commands->command->verb, key_database(request->key));
	call->direct = direct;
	handler_invoke(call, &attempt->commands->args, attempt->delegation.resp3, &attempt->out);
	CHECK(call->opened == call->last_opened);
	if (call->opened && (collection = &call->opened->collection)->has_changed) {
		collection_apply(collection);
		direct->changed = call->opened;
		if (!keeps_encoding(collection, direct->has_pages))
			return false;
	}
	attempt->out = call->out;
	return !call_has_failed(call) && !call->out.failed;
}

/* --- storing ---------------------------------------------------------------------------------- */

/* The key's next item. Returns NULL if there is no memory. */
static ON_WORKER struct item *
take_successor(struct attempt *attempt, const struct opened *changed, struct view value)
{
	struct item *item;

	if (shard_take(attempt->serve->shard, attempt->now, attempt->request->key, value.len, &item) != STORE_OK)
		return NULL;
	memcpy(item_value_room(item), value.data, value.len);
	item_set_client_flags(item, (changed->collection.paged ? type_head_flags : type_flags)(changed->type));
	item_set_expiry_ms(item, changed->expiry_ms);
	return item;
}

static ON_WORKER bool
store_flat(struct attempt *attempt, const struct direct *direct)
{
	const struct request *request = attempt->request;
	struct item *item = take_successor(attempt, direct->changed, direct->changed->collection.value);

	if (item && !direct->found) /* nobody waits for a collection that has elements */
		blocked_before_store(attempt->serve, attempt->now, &(struct request){ .key = request->key,
		    .digest = request->digest, .client_flags = item_client_flags(item) });
	return item &&
	    shard_publish_successor(attempt->serve->shard, attempt->now, item, request->digest, direct->found);
}

/* Records the head, and the pages that need new items, in the open write set. */
static ON_WORKER bool
record_pages(struct attempt *attempt, const struct direct *direct)
{
	const struct request *request = attempt->request;
	struct shard *shard = attempt->serve->shard;
	uint8_t room[TREE_HEAD_LEN_MAX];
	struct view head;
	struct item *item;

	/* The set knows nothing of a flush before it was opened, and the opening may have evicted the key. */
	if (shard_find(shard, attempt->now, request->key, request->digest) != direct->found)
		return false;
	head = storage_write(direct->changed->collection.paged, request->key, room);
	item = call_has_failed(&direct->call) ? NULL : take_successor(attempt, direct->changed, head);
	return item && shard_publish(shard, attempt->now, item, request->digest) == STORE_OK &&
	    write_set_usage(attempt->writes)->record_bytes <= WORK_LIGHT;
}

static ON_WORKER bool __attribute__((noinline))
store_several(struct attempt *attempt, const struct direct *direct)
{
	const uint64_t open_write = attempt->storage.open_write;

	write_set_open(attempt->writes, attempt->serve->shard, attempt->now, attempt->request->slot);
	if (!record_pages(attempt, direct) || write_set_prepare(attempt->writes, attempt->now) != WRITE_SET_OK ||
	    (open_write != 0 && !shard_is_open(attempt->serve->shard, open_write))) {
		write_set_abort(attempt->writes);
		return false;
	}
	write_set_commit(attempt->writes, attempt->now);
	return true;
}

/* Pages are rewritten last, because that cannot fail. */
static ON_WORKER bool
store_paged(struct attempt *attempt, const struct direct *direct, struct paged *paged)
{
	const bool is_stored = !storage_plan_rewrites(paged) ? store_several(attempt, direct) :
	    shard_update_head(attempt->serve->shard, attempt->now, direct->found, attempt->request->digest,
	    &paged->pages.head);

	if (is_stored)
		storage_rewrite(paged);
	return is_stored;
}

static ON_WORKER bool
write_result(struct attempt *attempt, const struct direct *direct)
{
	const struct collection *collection = direct->changed ? &direct->changed->collection : NULL;
	const struct request *request = attempt->request;
	struct serve *serve = attempt->serve;

	if (collection && collection->count > 0) {
		if (collection->paged ? !store_paged(attempt, direct, collection->paged) : !store_flat(attempt, direct))
			return false;
		serve_count(serve, COUNTER_CMD_SET);
		return true;
	}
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
