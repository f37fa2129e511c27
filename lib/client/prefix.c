/*
 * Deletes the keys that begin with a prefix. Each shard of each node lists the keys that it leads, a page at a time,
 * and each page is deleted before the next one. If the topology changes meanwhile, keys may have moved from a node that
 * is still to be asked to one that was asked, so the walk begins again.
 */
#include <string.h>

#include "client/handle.h"
#include "proto/native/topology.h"

enum {
	PAGE_KEYS_MAX = 256,
	WALK_GAP_MS = 50, /* before a walk begins again */
};

enum stage { LEARNING, CHOOSING, LISTING, DELETING, PAUSING };

/* The errand's progress is the last page of a walk that got further than all before it. */
struct walk {
	struct errand errand;
	enum stage stage;
	uint64_t pages, pages_most;
	uint64_t again_ns;
	uint32_t epoch;
	uint32_t member, shard; /* the next member, and the shard of the pinned lane's node */
	/* the last page */
	uint64_t cursor;
	uint32_t shard_count, key_count;
	uint32_t next_key, next_key_at;
	uint8_t key_lens[PAGE_KEYS_MAX];
	uint8_t keys[DATAGRAM_SIZE_MAX];
};

static enum slipring_status
read_keys(struct walk *walk, struct view page)
{
	struct reader in = reader_of(page.data, page.len);
	const struct errand *errand = &walk->errand;
	uint32_t used = 0;

	walk->next_key = walk->next_key_at = 0;
	for (walk->key_count = 0; reader_left(&in) > 0; walk->key_count++) {
		const struct view key = reader_view(&in, reader_u8(&in));

		if (!key.data || walk->key_count == PAGE_KEYS_MAX || key.len > sizeof walk->keys - used ||
		    key.len < errand->key_len || memcmp(key.data, errand->key, errand->key_len) != 0)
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
	enum slipring_status status = completion->status;

	walk->cursor = completion->result.number;
	walk->shard_count = completion->result.client_flags;
	/* A detour ends at another node, which has listed its own keys. */
	if (completion->by && completion->by != completion->lane->node)
		status = SLIPRING_OWNER_TIMEOUT;
	else if (completion->by && completion->epoch != walk->epoch)
		status = SLIPRING_STALE_EPOCH;
	else if (status == SLIPRING_OK)
		status = read_keys(walk, completion->result.value);
	if (status == SLIPRING_OK && ++walk->pages > walk->pages_most) {
		walk->pages_most = walk->pages;
		walk->errand.progress_ns = handle->heard_ns;
	}
	errand_answered(&walk->errand, lane_explain(completion->lane, status));
}

/* Each stage returns OK if the walk can go on at once. */

static enum slipring_status
list_page(struct walk *walk, uint64_t now_ns)
{
	struct errand *errand = &walk->errand;
	struct lane *lane = errand->pinned;
	const struct request request = { .op = OP_KEYS, .slot = (uint16_t)walk->shard,
		.key = view_of(errand->key, errand->key_len), .handle = walk->cursor, .length = PAGE_KEYS_MAX };
	const struct lane_order order = { .run = on_keys, .context = walk };

	if (!lane_ready(lane) && lane_busy(lane))
		return NOT_YET;
	if (!lane_ready(lane) || !lane_queue(lane, &request, &order, now_ns))
		return handle_fail(errand->handle, SLIPRING_NO_MEMORY, "no memory for one more operation");
	errand->in_flight++;
	walk->stage = DELETING;
	return NOT_YET;
}

static void
on_deleted(void *context, const struct slipring_result *result)
{
	struct errand *errand = context;

	errand->result.number += result->status == SLIPRING_OK;
	errand_answered(errand, result->status == SLIPRING_NOT_FOUND ? SLIPRING_OK : result->status);
}

static enum slipring_status
delete_next(struct walk *walk)
{
	const struct slipring_request delete = { .op = SLIPRING_OP_DELETE, .key = walk->keys + walk->next_key_at,
		.key_len = walk->key_lens[walk->next_key] };
	struct errand *errand = &walk->errand;
	struct request request;
	enum slipring_status status = request_check(errand->handle, &errand->guarantees, &delete, &request);

	if (status == SLIPRING_OK)
		status = errand_ask(errand, handle_lane(errand->handle, request.slot), &request, on_deleted, 0);
	if (status == SLIPRING_OK)
		walk->next_key_at += walk->key_lens[walk->next_key++];
	return status;
}

static enum slipring_status
delete_page(struct walk *walk)
{
	enum slipring_status status = SLIPRING_OK;

	while (status == SLIPRING_OK && walk->next_key < walk->key_count)
		status = delete_next(walk);
	if (walk->errand.in_flight > 0) /* the next step meets a failure again */
		return NOT_YET;
	if (status != SLIPRING_OK)
		return status;
	walk->shard += walk->cursor == 0;
	walk->stage = walk->shard < walk->shard_count ? LISTING : CHOOSING;
	return SLIPRING_OK;
}

/* A member that owns no slot and cannot be asked has no keys to lead. */
static bool
may_lead(const struct node *node)
{
	return node->slots > 0 ||
	    (node->reachable && node->state != TOPOLOGY_NODE_DEAD && node->state != TOPOLOGY_NODE_LEFT);
}

/* Returns NULL when all have been walked. */
static struct node *
next_node(struct walk *walk)
{
	const struct slipring *handle = walk->errand.handle;

	if (handle->member_count == 0)
		return walk->member++ == 0 ? handle->home : NULL;
	while (walk->member < handle->member_count && !may_lead(handle->nodes[walk->member]))
		walk->member++;
	return walk->member < handle->member_count ? handle->nodes[walk->member++] : NULL;
}

/* Stays in its stage if no node is left. */
static enum slipring_status
choose_node(struct walk *walk)
{
	struct slipring *handle = walk->errand.handle;
	struct node *node;

	if (handle->epoch != walk->epoch)
		return handle_fail(handle, SLIPRING_STALE_EPOCH, "the cluster's topology keeps changing");
	node = next_node(walk);
	if (!node)
		return SLIPRING_OK;
	errand_pin(&walk->errand, handle_worker_lane(handle, node, 0));
	walk->stage = LISTING;
	walk->shard = 0;
	walk->cursor = 0;
	return walk->errand.pinned ? SLIPRING_OK : SLIPRING_UNREACHABLE;
}

static enum slipring_status
learn(struct walk *walk, uint64_t now_ns)
{
	const enum slipring_status status = errand_learn(&walk->errand, now_ns);

	walk->epoch = walk->errand.handle->epoch;
	walk->pages = walk->member = 0;
	walk->stage = status == SLIPRING_OK ? CHOOSING : LEARNING;
	return status;
}

static enum slipring_status
go_on(struct walk *walk, uint64_t now_ns)
{
	enum slipring_status status = errand_failure(&walk->errand);

	while (status == SLIPRING_OK)
		switch (walk->stage) {
		case LEARNING:
			status = learn(walk, now_ns);
			break;
		case CHOOSING:
			status = choose_node(walk);
			if (walk->stage == CHOOSING)
				return status;
			break;
		case LISTING:
			status = list_page(walk, now_ns);
			break;
		case DELETING:
			status = delete_page(walk);
			break;
		case PAUSING:
			if (now_ns < walk->again_ns)
				return NOT_YET;
			walk->stage = LEARNING;
			break;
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

static enum slipring_status
step_walk(struct errand *errand, uint64_t now_ns)
{
	struct walk *walk = (struct walk *)errand;
	const uint64_t gap_ns = WALK_GAP_MS * NS_PER_MS;
	enum slipring_status status = go_on(walk, now_ns);

	/* A new walk needs time to learn the topology, or its silence would hide this cause. */
	if (may_pass(status) && now_ns + 2 * gap_ns < handle_deadline_ns(errand->handle, errand->progress_ns)) {
		errand_pin(errand, NULL);
		walk->stage = PAUSING;
		walk->again_ns = now_ns + gap_ns;
		status = NOT_YET;
	}
	if (walk->stage == PAUSING)
		errand->due_ns = walk->again_ns;
	return status;
}

const struct errand_kind errand_delete_prefix = { sizeof(struct walk), step_walk, "prefix", 1 };
