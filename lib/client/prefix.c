/*
 * Deletes the keys that begin with a prefix. Each shard of each node lists the keys that it leads, a page at a time,
 * and each page is deleted as a batch. If the topology changes meanwhile, keys may have moved from a node that is still
 * to be asked to one that was asked, so the walk begins again.
 */
#include <string.h>
#include <time.h>

#include "client/handle.h"
#include "proto/native/topology.h"

enum {
	PAGE_KEYS_MAX = 256,
	WALK_GAP_MS = 50, /* before a walk begins again */
};

struct walk {
	struct slipring *handle;
	struct view prefix;
	uint64_t deleted;
	uint64_t progress_ns; /* the start, or the last page of a walk that got further than all before it */
	uint64_t pages, pages_most;
	uint32_t epoch;
	/* the last page */
	bool is_answered;
	enum slipring_status status;
	uint64_t cursor;
	uint32_t shard_count, key_count;
	uint8_t key_lens[PAGE_KEYS_MAX];
	uint8_t keys[sizeof ((struct slipring *)0)->in[0]];
};

static enum slipring_status
read_keys(struct walk *walk, struct view page)
{
	struct reader in = reader_of(page.data, page.len);
	uint32_t used = 0;

	for (walk->key_count = 0; reader_left(&in) > 0; walk->key_count++) {
		const struct view key = reader_view(&in, reader_u8(&in));

		if (!key.data || walk->key_count == PAGE_KEYS_MAX || key.len > sizeof walk->keys - used ||
		    key.len < walk->prefix.len || memcmp(key.data, walk->prefix.data, walk->prefix.len) != 0)
			return SLIPRING_BAD_REPLY;
		memcpy(walk->keys + used, key.data, key.len);
		walk->key_lens[walk->key_count] = (uint8_t)key.len;
		used += key.len;
	}
	return SLIPRING_OK;
}

static void
on_keys(struct slipring *handle, const struct completion *completion)
{
	struct walk *walk = completion->context;

	(void)handle;
	walk->is_answered = true;
	walk->status = completion->status;
	walk->cursor = completion->result.number;
	walk->shard_count = completion->result.client_flags;
	/* A detour ends at another node, which has listed its own keys. */
	if (completion->by && completion->by != completion->lane->node)
		walk->status = SLIPRING_OWNER_TIMEOUT;
	else if (completion->by && completion->epoch != walk->epoch)
		walk->status = SLIPRING_STALE_EPOCH;
	else if (walk->status == SLIPRING_OK)
		walk->status = read_keys(walk, completion->result.value);
	lane_explain(completion->lane, walk->status);
}

static enum slipring_status
list_page(struct walk *walk, struct lane *lane, uint32_t shard)
{
	const struct request request = { .op = OP_KEYS, .slot = (uint16_t)shard, .key = walk->prefix,
		.handle = walk->cursor, .length = PAGE_KEYS_MAX };
	struct slipring *handle = walk->handle;

	while (!lane_ready(lane) && lane_busy(lane))
		handle_round(handle, UINT64_MAX);
	if (!lane_ready(lane) ||
	    !lane_queue(lane, &request, &(struct lane_order){ .run = on_keys, .context = walk }, handle_now_ns()))
		return handle_fail(handle, SLIPRING_NO_MEMORY, "no memory for one more operation");
	walk->is_answered = false;
	while (!walk->is_answered)
		handle_round(handle, UINT64_MAX);
	if (walk->status == SLIPRING_OK && ++walk->pages > walk->pages_most) {
		walk->pages_most = walk->pages;
		walk->progress_ns = handle->heard_ns;
	}
	return walk->status;
}

static enum slipring_status
delete_page(struct walk *walk)
{
	const struct slipring_request request = { .op = SLIPRING_OP_DELETE };
	struct slipring_batch batch = { .count = walk->key_count, .requests = &request, .keys = walk->keys,
		.key_lens = walk->key_lens };
	enum slipring_status status = slipring_batch_run(walk->handle, &batch);

	for (size_t i = 0; batch.results && i < batch.count; i++) {
		const struct slipring_result *result = &batch.results[i];

		walk->deleted += result->status == SLIPRING_OK;
		if (result->status != SLIPRING_OK && result->status != SLIPRING_NOT_FOUND)
			status = handle_fail(walk->handle, result->status, "%s", (const char *)result->value);
	}
	slipring_batch_free(&batch);
	return status;
}

static enum slipring_status
walk_node(struct walk *walk, struct node *node)
{
	struct lane *lane = handle_worker_lane(walk->handle, node, 0);
	enum slipring_status status = SLIPRING_OK;

	if (!lane)
		return SLIPRING_UNREACHABLE;
	lane->pins++; /* the lane and its node must outlive a new topology */
	walk->shard_count = 1;
	walk->cursor = 0;
	for (uint32_t shard = 0; status == SLIPRING_OK && shard < walk->shard_count; shard += walk->cursor == 0) {
		status = list_page(walk, lane, shard);
		if (status == SLIPRING_OK)
			status = delete_page(walk);
	}
	lane->pins--;
	return status;
}

/* A member that owns no slot and cannot be asked has no keys to lead. */
static bool
may_lead(const struct node *node)
{
	return node->slots > 0 ||
	    (node->reachable && node->state != TOPOLOGY_NODE_DEAD && node->state != TOPOLOGY_NODE_LEFT);
}

static enum slipring_status
walk_all(struct walk *walk)
{
	struct slipring *handle = walk->handle;
	enum slipring_status status = handle_learn(handle);

	walk->epoch = handle->epoch;
	walk->pages = 0;
	if (status == SLIPRING_OK && handle->member_count == 0)
		return walk_node(walk, handle->home);
	for (uint32_t i = 0; status == SLIPRING_OK && i < handle->member_count; i++) {
		if (may_lead(handle->nodes[i]))
			status = walk_node(walk, handle->nodes[i]);
		if (status == SLIPRING_OK && handle->epoch != walk->epoch)
			status = handle_fail(handle, SLIPRING_STALE_EPOCH, "the cluster's topology keeps changing");
	}
	return status;
}

/* Whether a failover or a restart may be the cause. Deleting a key again does no harm. */
static bool
may_pass(enum slipring_status status)
{
	return status == SLIPRING_STALE_EPOCH || status == SLIPRING_OWNER_TIMEOUT || status == SLIPRING_OWNER_DEAD ||
	    status == SLIPRING_OUTCOME_UNKNOWN || status == SLIPRING_BUSY || status == SLIPRING_BAD_RANGE;
}

enum slipring_status
slipring_delete_prefix(struct slipring *handle, const void *prefix, size_t prefix_len, uint64_t *deleted)
{
	struct walk walk = { .handle = handle, .prefix = view_of(prefix, (uint32_t)prefix_len),
		.progress_ns = handle_now_ns() };
	enum slipring_status status = slipring_ready(handle);

	if (status == SLIPRING_OK && (!prefix || prefix_len == 0 || prefix_len > SLIPRING_KEY_MAX))
		status = handle_fail(handle, SLIPRING_BAD_KEY, "the prefix has %zu bytes; it needs 1 to %d", prefix_len,
		    SLIPRING_KEY_MAX);
	if (status == SLIPRING_OK)
		status = walk_all(&walk);
	while (may_pass(status) && handle_now_ns() < handle_deadline_ns(handle, walk.progress_ns)) {
		nanosleep(&(struct timespec){ .tv_nsec = WALK_GAP_MS * (long)NS_PER_MS }, NULL);
		status = walk_all(&walk);
	}
	if (deleted)
		*deleted = walk.deleted;
	return status;
}
