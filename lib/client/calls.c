/* Synchronous calls: submit one operation, go round until it is done. */
#include <string.h>

#include "client/handle.h"

struct wait {
	struct slipring_result result;
	struct slipring *handle;
	bool done;
	char error[ERROR_SIZE];
};

/* Its error is kept: other completions may leave theirs behind. */
static void
wait_done(void *context, const struct slipring_result *result)
{
	struct wait *wait = context;

	wait->result = *result;
	wait->done = wait->handle->answered = true;
	if (result->status != SLIPRING_OK)
		memcpy(wait->error, wait->handle->error, sizeof wait->error);
}

/* Goes round until a host has an address. The wait counts as an operation, so that the rounds sleep. */
static enum slipring_status
await_host(struct slipring *handle, uint64_t since_ns)
{
	enum slipring_status status;

	handle->pending++;
	while ((status = seed_await(handle, since_ns)) == NOT_YET)
		handle_round(handle, handle_deadline_ns(handle, since_ns));
	handle->pending--;
	return status;
}

/* Queues an operation on its lane, and waits for room if need be. */
static enum slipring_status
queue_one(struct slipring *handle, const struct slipring_request *from, struct wait *wait)
{
	const uint64_t now_ns = handle_begin(handle);
	const struct lane_order order = { .done = wait_done, .context = wait,
		.deadline_ns = handle_deadline_ns(handle, now_ns) };
	struct request request;
	enum slipring_status status = request_check(handle, &handle->guarantees, from, &request);
	struct lane *lane;

	if (status == SLIPRING_OK && !handle->home)
		status = await_host(handle, now_ns);
	if (status != SLIPRING_OK)
		return status;
	lane = handle_lane(handle, request.slot);
	if (!lane)
		return SLIPRING_UNREACHABLE;
	while ((status = handle_queue(handle, lane, &request, order)) == SLIPRING_WINDOW_FULL) {
		lane->pins++; /* it must not go while it is waited for */
		handle_round(handle, UINT64_MAX);
		lane->pins--;
	}
	return status;
}

static enum slipring_status
run(struct slipring *handle, const struct slipring_request *from, struct slipring_result *result)
{
	enum slipring_status status = slipring_ready(handle);
	struct wait wait;

	wait.handle = handle;
	wait.done = false;
	if (status == SLIPRING_OK) {
		handle_enter(handle);
		pause_check(handle);
		status = op_is_errand(from->op) ? errand_start(handle, &handle->guarantees, from, wait_done, &wait) :
		    queue_one(handle, from, &wait);
	}
	if (status != SLIPRING_OK) {
		if (result)
			*result = (struct slipring_result){ .status = status };
		return status;
	}
	while (!wait.done)
		handle_round(handle, UINT64_MAX);
	handle->answered = false;
	if (result)
		*result = wait.result;
	if (wait.result.status == SLIPRING_OK)
		handle->error[0] = '\0';
	else
		memcpy(handle->error, wait.error, sizeof handle->error);
	return wait.result.status;
}

enum slipring_status
slipring_get(struct slipring *handle, const void *key, size_t key_len, struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_GET, .key = key, .key_len = key_len }, result);
}

enum slipring_status
slipring_gat(struct slipring *handle, const void *key, size_t key_len, uint64_t ttl_ms,
    struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_GAT, .key = key, .key_len = key_len,
	    .ttl_ms = ttl_ms }, result);
}

enum slipring_status
slipring_set(struct slipring *handle, const void *key, size_t key_len, const void *value, size_t value_len,
    uint32_t flags, uint64_t ttl_ms, struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_SET, .key = key, .key_len = key_len,
	    .value = value, .value_len = value_len, .flags = flags, .ttl_ms = ttl_ms }, result);
}

enum slipring_status
slipring_add(struct slipring *handle, const void *key, size_t key_len, const void *value, size_t value_len,
    uint32_t flags, uint64_t ttl_ms, struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_SET, .mode = SLIPRING_ADD, .key = key,
	    .key_len = key_len, .value = value, .value_len = value_len, .flags = flags, .ttl_ms = ttl_ms }, result);
}

enum slipring_status
slipring_replace(struct slipring *handle, const void *key, size_t key_len, const void *value, size_t value_len,
    uint32_t flags, uint64_t ttl_ms, struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_SET, .mode = SLIPRING_REPLACE, .key = key,
	    .key_len = key_len, .value = value, .value_len = value_len, .flags = flags, .ttl_ms = ttl_ms }, result);
}

enum slipring_status
slipring_cas(struct slipring *handle, const void *key, size_t key_len, const void *value, size_t value_len,
    uint32_t flags, uint64_t ttl_ms, uint64_t version, struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_SET, .mode = SLIPRING_CAS, .key = key,
	    .key_len = key_len, .value = value, .value_len = value_len, .flags = flags, .ttl_ms = ttl_ms,
	    .version = version }, result);
}

enum slipring_status
slipring_delete(struct slipring *handle, const void *key, size_t key_len, uint64_t version)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_DELETE,
	    .mode = version ? SLIPRING_CAS : SLIPRING_PLAIN, .key = key, .key_len = key_len, .version = version }, NULL);
}

enum slipring_status
slipring_touch(struct slipring *handle, const void *key, size_t key_len, uint64_t ttl_ms)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_TOUCH, .key = key, .key_len = key_len,
	    .ttl_ms = ttl_ms }, NULL);
}

enum slipring_status
slipring_incr(struct slipring *handle, const void *key, size_t key_len, uint64_t delta,
    struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_INCR, .key = key, .key_len = key_len,
	    .delta = delta }, result);
}

enum slipring_status
slipring_decr(struct slipring *handle, const void *key, size_t key_len, uint64_t delta,
    struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_DECR, .key = key, .key_len = key_len,
	    .delta = delta }, result);
}

enum slipring_status
slipring_incr_create(struct slipring *handle, const void *key, size_t key_len, uint64_t delta, uint64_t initial,
    uint64_t ttl_ms, struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_INCR, .mode = SLIPRING_CREATE, .key = key,
	    .key_len = key_len, .delta = delta, .initial = initial, .ttl_ms = ttl_ms }, result);
}

enum slipring_status
slipring_incrby(struct slipring *handle, const void *key, size_t key_len, int64_t delta, uint64_t ttl_ms, int64_t *sum)
{
	struct slipring_result result;

	run(handle, &(struct slipring_request){ .op = SLIPRING_OP_INCRBY, .key = key, .key_len = key_len,
	    .delta = (uint64_t)delta, .ttl_ms = ttl_ms }, &result);
	if (sum)
		*sum = (int64_t)result.number;
	return result.status;
}

enum slipring_status
slipring_append(struct slipring *handle, const void *key, size_t key_len, const void *value, size_t value_len,
    struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_APPEND, .key = key, .key_len = key_len,
	    .value = value, .value_len = value_len }, result);
}

enum slipring_status
slipring_prepend(struct slipring *handle, const void *key, size_t key_len, const void *value, size_t value_len,
    struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_PREPEND, .key = key, .key_len = key_len,
	    .value = value, .value_len = value_len }, result);
}

enum slipring_status
slipring_meta(struct slipring *handle, const void *key, size_t key_len, struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_META, .key = key, .key_len = key_len }, result);
}

enum slipring_status
slipring_ping(struct slipring *handle, unsigned worker)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_PING_WORKER, .delta = worker }, NULL);
}

enum slipring_status
slipring_stats(struct slipring *handle, const char *group, struct slipring_result *result)
{
	return run(handle, &(struct slipring_request){ .op = SLIPRING_OP_STATS, .key = group,
	    .key_len = group ? strlen(group) : 0 }, result);
}

enum slipring_status
slipring_topology(struct slipring *handle, struct slipring_topology *topology)
{
	struct slipring_result result;

	if (run(handle, &(struct slipring_request){ .op = SLIPRING_OP_TOPOLOGY }, &result) == SLIPRING_OK)
		memcpy(topology, result.value, sizeof *topology);
	return result.status;
}

enum slipring_status
slipring_owner(struct slipring *handle, const void *key, size_t key_len, unsigned rank, struct slipring_node *node)
{
	const struct slipring_request request = { .op = SLIPRING_OP_OWNER, .key = key, .key_len = key_len,
		.delta = rank };
	struct slipring_result result;

	if (run(handle, &request, &result) == SLIPRING_OK)
		memcpy(node, result.value, sizeof *node);
	return result.status;
}

enum slipring_status
slipring_delete_prefix(struct slipring *handle, const void *prefix, size_t prefix_len, uint64_t *deleted)
{
	struct slipring_result result;

	run(handle, &(struct slipring_request){ .op = SLIPRING_OP_DELETE_PREFIX, .key = prefix, .key_len = prefix_len },
	    &result);
	if (deleted)
		*deleted = result.number;
	return result.status;
}
