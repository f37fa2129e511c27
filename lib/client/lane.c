/* One worker's lane: its life, its operations, and their moving to another. */
#include "client/lane.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "client/pending.h"

struct lane *
lane_create(struct slipring *handle, struct node *node, uint32_t worker, uint32_t window)
{
	struct lane *lane = calloc(1, sizeof *lane);
	uint32_t most = 2;

	while (most < window)
		most <<= 1;
	if (!lane)
		goto no_memory;
	*lane = (struct lane){ .handle = handle, .node = node, .worker = worker, .most = most,
		.number = handle->lanes_opened++,
		.floor = 1, .unsent = 1, .next = 1, .retry_ns = UINT64_MAX, .early_ns = UINT64_MAX,
		.hedge_ns = UINT64_MAX, .congestion = CONGESTION_FIRST, .threshold = most,
		.size = most < LANE_SLOTS_FIRST ? most : LANE_SLOTS_FIRST, .path = &lane->direct,
		.direct.fd = -1, .detour.fd = -1, .scout.fd = -1, .search.due_frame = SEARCH_FIRST_FRAME };
	lane->mask = lane->size - 1;
	lane->pending = calloc(lane->size, sizeof *lane->pending);
	lane->wires = malloc((size_t)lane->size * sizeof *lane->wires);
	if (!lane->pending || !lane->wires)
		goto no_memory;
	if (!path_open(&lane->direct, lane, node, worker))
		goto failed;
	lane->client = seal_number(); /* 0 would mean: do not remember my writes */
	return lane;
no_memory:
	handle_fail(handle, SLIPRING_NO_MEMORY, "no memory for a window of operations");
failed:
	if (lane) {
		free(lane->pending);
		free(lane->wires);
	}
	free(lane);
	return NULL;
}

/* "n1:7411", or "n2:7411 by way of n1:7411". */
static void
name_way(const struct lane *lane, char *text, size_t size)
{
	const struct path *detour = &lane->detour;
	char where[NODE_TEXT_SIZE];
	int len = snprintf(text, size, "%s", node_print(lane->node, lane->direct.port, where));

	if (lane->path == detour && len >= 0 && (size_t)len < size)
		snprintf(text + len, size - (size_t)len, " via %s",
		    node_print(detour->node, detour->port, where));
}

/* A node drops frames whose key it does not know, so a wrong key looks like silence. */
static const char *
advice_on_key(const struct slipring *handle)
{
	if (!handle->options.authenticate)
		return "";
	return handle->options.sealed ? "; if the node runs, it does not know this key" :
	    "; if the node runs, this is not its shared key (a user's key needs sealed frames)";
}

enum slipring_status
lane_silence(const struct lane *lane)
{
	if (lane->path->network_error == EPROTONOSUPPORT)
		return SLIPRING_UNSUPPORTED_VERSION;
	return lane->path->network_error ? SLIPRING_UNREACHABLE : SLIPRING_TIMEOUT;
}

enum slipring_status
lane_explain(const struct lane *lane, enum slipring_status status)
{
	struct slipring *handle = lane->handle;
	const char *text = status == SLIPRING_BUSY && lane->last_busy ? op_status_text(lane->last_busy) :
	    slipring_status_text(status);
	char way[400];

	if (status == SLIPRING_OK)
		return status;
	name_way(lane, way, sizeof way);
	switch (status) {
	case SLIPRING_TIMEOUT:
		return handle_fail(handle, status, "no answer from %s within %u ms; the request was %s%s", way,
		    handle->options.deadline_us / 1000, lane->was_sent ? "sent" : "not sent", advice_on_key(handle));
	case SLIPRING_UNREACHABLE:
		return handle_fail(handle, status, "%s: %s", way, strerror(lane->path->network_error));
	case SLIPRING_OWNER_TIMEOUT:
		return handle_fail(handle, status, "%s: %s", way, text);
	case SLIPRING_UNSUPPORTED_VERSION:
		return handle_fail(handle, status, "%s: %s", way, handle->options.sealed ?
		    "the node takes no sealed frames: it has no native.shared_key_file" :
		    handle->options.authenticate ? "the node takes only sealed frames, or speaks another version" : text);
	default:
		/* Of one node there is nothing to tell apart. */
		return handle->member_count > 1 ? handle_fail(handle, status, "%s: %s", way, text) :
		    handle_fail(handle, status, "%s", text);
	}
}

void
lane_activate(struct lane *lane)
{
	struct slipring *handle = lane->handle;

	CHECK(handle->active_count < handle->lane_size + LANES_OWN);
	handle->active[handle->active_count++] = lane;
	lane->active = true;
}

void
lane_deactivate(struct lane *lane)
{
	struct slipring *handle = lane->handle;
	uint32_t i = 0;

	if (!lane->active)
		return;
	while (handle->active[i] != lane)
		i++;
	handle->active[i] = handle->active[--handle->active_count];
	lane->active = false;
}

void
lane_check(const struct lane *lane)
{
	uint32_t in_flight = 0;

	CHECK(lane->floor <= lane->unsent && lane->unsent <= lane->next);
	CHECK(lane->next - lane->floor <= lane->size && lane->size <= lane->most);
	for (uint64_t s = lane->floor; s < lane->unsent; s++)
		in_flight += pending_live(lane, s) != NULL;
	CHECK(in_flight == 0 || lane->retry_ns != UINT64_MAX);
	CHECK(in_flight == lane->in_flight);
}

/* Takes an operation out of the lane; its entry is free after. */
static void
leave(struct lane *lane, struct pending *pending)
{
	if (pending->sequence < lane->unsent)
		lane->in_flight--;
	else
		lane->queued_bytes -= pending->wire_len;
	if (lane->in_flight == 0)
		lane->retry_ns = UINT64_MAX;
	pending->sequence = 0;
	while (lane->floor < lane->next && !pending_live(lane, lane->floor))
		lane->floor++;
	if (lane->unsent < lane->floor)
		lane->unsent = lane->floor;
}

void
lane_settle(struct lane *lane, struct pending *pending, enum slipring_status status, const struct native_result *result,
    const struct completion *from)
{
	struct slipring *handle = lane->handle;
	struct completion completion = { .status = status, .lane = lane, .context = pending->context,
		.done = pending->done, .tag = pending->tag, .level = pending_wire(lane, pending)[7] % NATIVE_DURABLE,
		.flags = pending_wire(lane, pending)[1],
		.key = view_of(pending_wire(lane, pending) + pending->key_at, pending->key_len) };
	lane_run run = pending->run;

	if (result)
		completion.result = *result;
	if (from) {
		completion.by = from->by;
		completion.epoch = from->epoch;
	}
	leave(lane, pending);
	handle->counters.operations += !lane->own;
	handle->settled++;
	run(handle, &completion);
}

void
lane_destroy(struct lane *lane)
{
	for (uint64_t s = lane->floor; s < lane->next; s++)
		if (pending_live(lane, s))
			lane_settle(lane, pending_at(lane, s), SLIPRING_CANCELLED, NULL, NULL);
	lane_detour_close(lane);
	path_close(&lane->scout);
	path_close(&lane->direct);
	free(lane->pending);
	free(lane->wires);
	free(lane);
}

void
lane_search_again(struct lane *lane)
{
	lane->direct.met = (struct path_met){ 0 };
	lane->search = (struct search){ 0 };
	lane->handle->searches = true;
}

bool
lane_renew(struct lane *lane)
{
	/* Without a search the scout sends nothing more, so its session need not be renewed. */
	if (lane->search.state != SEARCH_CHECKING)
		lane_search_again(lane);
	return path_renew(&lane->direct) && (!path_is_open(&lane->detour) || path_renew(&lane->detour));
}

/* Twice the entries; each operation finds its place by its number again. */
static bool
grow_entries(struct lane *lane)
{
	struct lane larger = *lane;

	larger.size = lane->size * 2;
	larger.mask = larger.size - 1;
	larger.pending = calloc(larger.size, sizeof *larger.pending);
	larger.wires = malloc((size_t)larger.size * sizeof *larger.wires);
	if (!larger.pending || !larger.wires) {
		free(larger.pending);
		free(larger.wires);
		return false;
	}
	for (uint64_t s = lane->floor; s < lane->next; s++) {
		const struct pending *pending = pending_live(lane, s);

		if (!pending)
			continue;
		*pending_at(&larger, s) = *pending;
		memcpy(larger.wires[s & larger.mask], pending_wire(lane, pending), pending->wire_len);
	}
	free(lane->pending);
	free(lane->wires);
	*lane = larger;
	return true;
}

bool
lane_ready(struct lane *lane)
{
	uint32_t used = (uint32_t)(lane->next - lane->floor);

	return used < lane->size || (lane->size < lane->most && grow_entries(lane));
}

uint32_t
lane_room(struct lane *lane)
{
	uint32_t used = (uint32_t)(lane->next - lane->floor), window = lane->handle->options.window;

	return used < window && lane_ready(lane) ? window - used : 0;
}

uint32_t
lane_value_max(const struct lane *lane, const struct request *request)
{
	struct request empty = *request;

	empty.value.len = 0;
	return lane_wire_room(lane) - (uint32_t)native_request_size(&empty);
}

/* The next number's entry is filled: it counts from here on. */
static void
enter(struct lane *lane, const struct pending *pending)
{
	/* A probe goes first, so that a write which the network refuses has certainly not been executed. */
	if (lane->handle->refused && !lane_busy(lane))
		path_start_over(lane->path);
	if (pending->deadline_ns < lane->latest_ns && pending->deadline_ns < lane->early_ns)
		lane->early_ns = pending->deadline_ns;
	if (pending->deadline_ns > lane->latest_ns)
		lane->latest_ns = pending->deadline_ns;
	lane->next++;
	lane->queued_bytes += pending->wire_len;
	lane->used = ++lane->handle->ticks;
	if (!lane->active)
		lane_activate(lane);
}

bool
lane_queue(struct lane *lane, const struct request *request, const struct lane_order *order, uint64_t now_ns)
{
	uint64_t sequence = lane->next;
	struct pending *pending = pending_at(lane, sequence);
	struct writer wire = writer_of(lane->wires[sequence & lane->mask], lane_wire_room(lane));
	uint32_t before_value;

	CHECK(lane->next - lane->floor < lane->size);
	native_request_compose(&wire, request);
	if (wire.failed)
		return false;
	*pending = (struct pending){ .sequence = sequence, .run = order->run, .context = order->context,
		.done = order->done, .tag = order->tag, .op = request->op,
		.deadline_ns = order->deadline_ns ? order->deadline_ns : handle_deadline_ns(lane->handle, now_ns) };
	pending->wire_len = (uint16_t)(lane_wire_room(lane) - writer_left(&wire));
	before_value = pending->wire_len - request->value.len;
	pending->key_len = (uint16_t)request->key.len;
	pending->key_at = (uint8_t)(before_value - request->key.len);
	enter(lane, pending);
	return true;
}

/* An upload's steps belong to its lane's client; a write that may have run stays under its number. */
bool
lane_may_move(const struct pending *pending)
{
	return op_has_key((enum op)pending->op) && !op_is_upload((enum op)pending->op) &&
	    !(op_is_once((enum op)pending->op) && pending_perhaps_executed(pending));
}

void
lane_move(struct lane *from, struct pending *pending, struct lane *to)
{
	struct pending *place = pending_at(to, to->next);

	*place = (struct pending){ .sequence = to->next, .run = pending->run, .context = pending->context, .done = pending->done,
		.tag = pending->tag, .op = pending->op, .deadline_ns = pending->deadline_ns, .wire_len = pending->wire_len,
		.key_len = pending->key_len, .key_at = pending->key_at };
	memcpy(to->wires[to->next & to->mask], pending_wire(from, pending), pending->wire_len);
	enter(to, place);
	if (pending->tries > 0)
		to->handle->counters.retries++;
	leave(from, pending);
}
