/* The errands that ask about a node or the cluster: a worker's ping, statistics, the topology, and a key's owner. */
#include <stdlib.h>
#include <string.h>

#include "client/handle.h"
#include "ring/slot.h"

/* Statistics grow with the node's version; more than this is no statistics. */
enum { STATS_SIZE_MAX = 1 << 20 };

struct inquiry {
	struct errand errand;
	bool has_learned, is_complete;
	uint32_t lines; /* of statistics that have come */
	struct slipring_topology topology;
	struct slipring_node node;
};

/* Asks a worker of the node that answers for operations without a key. */
static enum slipring_status
ask_home(struct errand *errand, uint32_t worker, const struct request *request, slipring_done done)
{
	struct slipring *handle = errand->handle;
	struct node *node = handle_home(handle);
	const enum slipring_status status = errand_ask(errand,
	    handle_worker_lane(handle, node, worker % node->worker_count), request, done,
	    handle_deadline_ns(handle, errand->progress_ns));

	return status == SLIPRING_OK ? NOT_YET : status;
}

static void
on_pong(void *context, const struct slipring_result *result)
{
	struct inquiry *inquiry = context;

	inquiry->is_complete = true;
	errand_answered(&inquiry->errand, result->status);
}

static enum slipring_status
step_ping(struct errand *errand, uint64_t now_ns)
{
	struct inquiry *inquiry = (struct inquiry *)errand;
	struct slipring *handle = errand->handle;

	if (inquiry->is_complete)
		return errand_failure(errand);
	if (errand->number >= handle->topology.worker_count && !inquiry->has_learned) { /* perhaps not asked yet */
		const enum slipring_status status = errand_learn(errand, now_ns);

		if (status != SLIPRING_OK)
			return status;
		inquiry->has_learned = true;
	}
	if (errand->number >= handle->topology.worker_count)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "worker %llu of %u",
		    (unsigned long long)errand->number, handle->topology.worker_count);
	return ask_home(errand, (uint32_t)errand->number, &(struct request){ .op = OP_PING }, on_pong);
}

static uint32_t
lines_in(const char *text, size_t len)
{
	uint32_t lines = 0;

	for (const char *at = text; (at = memchr(at, '\n', (size_t)(text + len - at))); at++)
		lines++;
	return lines;
}

static void
on_stats_page(void *context, const struct slipring_result *page)
{
	struct inquiry *inquiry = context;
	struct errand *errand = &inquiry->errand;
	struct slipring_result *text = &errand->result;

	errand_answered(errand, page->status);
	inquiry->is_complete =
	    page->status != SLIPRING_OK || page->value_len == 0 || text->value_len + page->value_len > STATS_SIZE_MAX;
	if (inquiry->is_complete)
		return;
	memcpy((char *)errand->memory + text->value_len, page->value, page->value_len);
	text->value_len += page->value_len;
	inquiry->lines += lines_in(page->value, page->value_len);
	inquiry->is_complete = inquiry->lines >= page->total_len;
	errand->progress_ns = errand->handle->heard_ns;
}

/* Pages are pulled by line number. */
static enum slipring_status
step_stats(struct errand *errand, uint64_t now_ns)
{
	const struct inquiry *inquiry = (struct inquiry *)errand;
	const struct request request = { .op = OP_STATS, .key = view_of(errand->key, errand->key_len),
		.offset = inquiry->lines };

	(void)now_ns;
	if (inquiry->is_complete)
		return errand_failure(errand);
	if (!errand->memory)
		errand->result.value = errand->memory = malloc(STATS_SIZE_MAX);
	if (!errand->memory)
		return handle_fail(errand->handle, SLIPRING_NO_MEMORY, "no memory for statistics");
	return ask_home(errand, 0, &request, on_stats_page);
}

static enum slipring_status
step_topology(struct errand *errand, uint64_t now_ns)
{
	struct inquiry *inquiry = (struct inquiry *)errand;

	inquiry->topology = errand->handle->topology;
	errand->result.value = &inquiry->topology;
	errand->result.value_len = sizeof inquiry->topology;
	return errand_learn(errand, now_ns);
}

static enum slipring_status
step_owner(struct errand *errand, uint64_t now_ns)
{
	struct inquiry *inquiry = (struct inquiry *)errand;
	struct slipring *handle = errand->handle;
	const uint32_t slot = slot_of_key(view_of(errand->key, errand->key_len));
	const enum slipring_status status = handle->refresh.learned ? SLIPRING_OK : errand_learn(errand, now_ns);
	const uint64_t rank = errand->number;

	if (status != SLIPRING_OK)
		return status;
	if (rank >= (handle->owners ? handle->rank_count : 1))
		return handle_fail(handle, SLIPRING_NOT_FOUND, "slot %u has no owner of rank %llu", slot,
		    (unsigned long long)rank);
	node_describe(handle->owners ? handle->nodes[handle->owners[rank * SLOT_COUNT + slot]] : handle->home,
	    &inquiry->node);
	errand->result.value = &inquiry->node;
	errand->result.value_len = sizeof inquiry->node;
	return SLIPRING_OK;
}

const struct errand_kind errand_ping = { sizeof(struct inquiry), step_ping, NULL, 0 };
const struct errand_kind errand_stats = { sizeof(struct inquiry), step_stats, "group's name", 0 };
const struct errand_kind errand_topology = { sizeof(struct inquiry), step_topology, NULL, 0 };
const struct errand_kind errand_owner = { sizeof(struct inquiry), step_owner, "key", 1 };
