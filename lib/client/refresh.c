#include "client/refresh.h"

#include <stdlib.h>

#include "client/pending.h"
#include "proto/native/topology.h"

/* An attempt is over. What passes is tried again after a pause. */
static void
finish(struct slipring *handle, enum slipring_status status)
{
	struct refresh *refresh = &handle->refresh;
	bool passes = status == SLIPRING_TIMEOUT || status == SLIPRING_UNREACHABLE || status == SLIPRING_BUSY ||
	    status == SLIPRING_CANCELLED || status == SLIPRING_STALE_EPOCH || status == SLIPRING_OWNER_TIMEOUT ||
	    status == SLIPRING_CHANGED;

	refresh->status = status;
	memcpy(refresh->error, handle->error, sizeof refresh->error);
	refresh->finished++;
	refresh->len = 0;
	refresh->wanted = passes;
	if (!passes)
		refresh->source = NULL;
	refresh->gap_ms = !passes || refresh->gap_ms == 0 ? REFRESH_GAP_MS : refresh->gap_ms * 2;
	if (refresh->gap_ms > REFRESH_GAP_MS_MAX)
		refresh->gap_ms = REFRESH_GAP_MS_MAX;
	refresh->next_ns = handle_now_ns() + (refresh->gap_ms / 2 + prng_below(&handle->prng, refresh->gap_ms)) * NS_PER_MS;
	/* Asked of nobody else yet: what waits for a topology goes without one. */
	if (status != SLIPRING_CANCELLED)
		handle->held = false;
	handle->chores = true;
}

/* Appends a page; false: it makes no sense with those before it. */
static bool
take_page(struct refresh *refresh, const struct completion *completion)
{
	const struct native_result *page = &completion->result;

	if (page->total_len > REFRESH_SIZE_MAX || page->value.len == 0 || page->total_len < refresh->len + page->value.len)
		return false;
	if (refresh->len == 0) {
		uint8_t *bytes = realloc(refresh->bytes, page->total_len);

		if (!bytes)
			return false;
		refresh->bytes = bytes;
		refresh->total = page->total_len;
		refresh->epoch = completion->epoch;
	}
	memcpy(refresh->bytes + refresh->len, page->value.data, page->value.len);
	refresh->len += page->value.len;
	return true;
}

static void
on_page(struct slipring *handle, const struct completion *completion)
{
	struct refresh *refresh = &handle->refresh;
	enum slipring_status status = completion->status;

	handle->chores = true;
	if (status == SLIPRING_OK && refresh->len > 0 &&
	    (completion->epoch != refresh->epoch || completion->result.total_len != refresh->total))
		status = SLIPRING_CHANGED; /* the pages are of two topologies */
	if (status == SLIPRING_OK && !take_page(refresh, completion))
		status = SLIPRING_BAD_REPLY;
	if (status != SLIPRING_OK) {
		if (status != SLIPRING_CANCELLED)
			lane_explain(completion->lane, status);
		finish(handle, status);
	} else {
		refresh->complete = refresh->len == refresh->total;
	}
}

/* The node after the one that was asked last. That is the same one again if there is no other. */
static struct node *
next_in_turn(const struct slipring *handle)
{
	for (uint32_t i = 1; i <= handle->node_count; i++) {
		struct node *node = handle->nodes[(handle->refresh.turn + i) % handle->node_count];

		if (node->known && node->reachable)
			return node;
	}
	return handle->home;
}

/*
 * The one that knows more, else home, else any that is up. Otherwise the nodes take turns: nothing else asks a node
 * that has no operations of its own, and it may only have been silent because it waited for a dead owner.
 */
static struct node *
whom(struct slipring *handle)
{
	struct node *source = handle->refresh.source, *home = handle_home(handle);

	if (source && node_is_up(source))
		return source;
	return node_is_up(home) ? home : next_in_turn(handle);
}

/* Whether no node is up, and this question has found its own one silent. The next one needs time to answer. */
static bool
is_turn_over(const struct slipring *handle, uint64_t now_ns)
{
	const struct lane *lane = handle->refresh.lane;

	return lane && lane_busy(lane) && lane->direct.waits >= PATH_SILENT_WAITS - 1 && !node_is_up(lane->node) &&
	    next_in_turn(handle) != lane->node &&
	    now_ns + handle->options.try_timeout_us * NS_PER_US < handle->refresh.deadline_ns;
}

static void
close_lane(struct slipring *handle)
{
	struct lane *lane = handle->refresh.lane;

	handle->refresh.lane = NULL;
	if (!lane)
		return;
	lane_deactivate(lane);
	lane_destroy(lane);
}

/* The next page, or the first. */
static void
ask(struct slipring *handle, uint64_t now_ns, uint64_t deadline_ns)
{
	struct refresh *refresh = &handle->refresh;
	const struct request request = { .op = OP_TOPOLOGY, .offset = refresh->len };
	const struct lane_order order = { .run = on_page, .deadline_ns = deadline_ns };

	if (refresh->len == 0 || !refresh->lane) {
		close_lane(handle);
		refresh->len = 0;
		refresh->lane = handle_lists_ready(handle, 0) ? lane_create(handle, whom(handle), 0, 1) : NULL;
		if (!refresh->lane) {
			finish(handle, SLIPRING_UNREACHABLE);
			return;
		}
		refresh->lane->own = true;
		for (uint32_t i = 0; i < handle->node_count; i++)
			if (handle->nodes[i] == refresh->lane->node)
				refresh->turn = i;
	}
	refresh->deadline_ns = deadline_ns;
	lane_queue(refresh->lane, &request, &order, now_ns);
}

static void
adopt(struct slipring *handle, uint64_t now_ns)
{
	struct refresh *refresh = &handle->refresh;
	struct view value = view_of(refresh->bytes, refresh->total);
	bool older = refresh->learned && value.len >= 4 && (int32_t)(load_le32(value.data) - handle->epoch) < 0 &&
	    handle->owners && now_ns - refresh->confirmed_ns <= REFRESH_DOUBT_MS * NS_PER_MS;
	bool done = older || adopt_topology(handle, value, refresh->lane->node);

	refresh->complete = false;
	refresh->learned |= done;
	refresh->adopted += done && !older;
	if (done && !older) {
		refresh->confirmed_ns = now_ns;
		seed_share(handle);
	}
	free(refresh->bytes);
	refresh->bytes = NULL;
	if (!done) {
		char where[NODE_TEXT_SIZE];

		handle_fail(handle, SLIPRING_BAD_REPLY, "the topology from %s cannot be parsed",
		    node_print(refresh->lane->node, refresh->lane->direct.port, where));
	}
	finish(handle, done ? SLIPRING_OK : SLIPRING_BAD_REPLY);
	if (done && handle->incomplete) {
		refresh->wanted = true;
		/* Not from now_ns: a slow machine may have computed the table for longer than this pause. */
		refresh->next_ns = handle_now_ns() + REFRESH_GAP_MS_MAX * NS_PER_MS;
	}
}

void
refresh_step(struct slipring *handle, uint64_t now_ns)
{
	struct refresh *refresh = &handle->refresh;
	struct lane *lane = refresh->lane;

	if (!handle->home)
		return;
	if (refresh->complete)
		adopt(handle, now_ns);
	/* Whom we asked is silent, and another is not: ask that one, at once. */
	if (lane && lane_busy(lane) && !node_is_up(lane->node) && node_is_up(whom(handle))) {
		close_lane(handle);
		refresh->next_ns = now_ns;
	} else if (is_turn_over(handle, now_ns)) {
		close_lane(handle);
		ask(handle, now_ns, refresh->deadline_ns); /* a caller waits for the end of all turns */
	}
	if (refresh->lane && lane_busy(refresh->lane))
		return;
	if (!refresh->wanted)
		close_lane(handle);
	else if (refresh->len > 0 || now_ns >= refresh->next_ns)
		ask(handle, now_ns, handle_deadline_ns(handle, now_ns));
}

uint64_t
refresh_deadline(const struct slipring *handle)
{
	const struct refresh *refresh = &handle->refresh;

	if (refresh->complete || is_turn_over(handle, handle_now_ns()))
		return 0;
	if (!refresh->wanted || (refresh->lane && lane_busy(refresh->lane)))
		return UINT64_MAX;
	return refresh->len > 0 ? 0 : refresh->next_ns;
}

void
refresh_close(struct slipring *handle)
{
	close_lane(handle);
	free(handle->refresh.bytes);
}
