#include "client/port_search.h"

#include <string.h>

#include "client/pending.h"

/* The search is over, with or without success. */
static void
rest(struct lane *lane)
{
	path_close(&lane->scout);
	lane->direct.met = (struct path_met){ 0 };
	lane->search = (struct search){ .due_frame = lane->counter + SEARCH_REST_FRAMES };
}

static void
send_probe(struct path *path, uint64_t now_ns)
{
	struct lane *lane = path->lane;

	lane_send_probe(path, now_ns);
	if (lane->handle->out_count > 0)
		socket_flush(lane->handle);
	lane->search.lost_ns = now_ns + path_repeat_ns(lane->handle, &lane->direct, 1 + lane->search.losses);
}

/* Whether the node answers directly. A probe on any other occasion would be lost, or would hide a restart. */
static bool
may_search(const struct lane *lane)
{
	return lane->path == &lane->direct && path_is_ready(&lane->direct) && node_is_up(lane->node);
}

static void
check_direct_path(struct lane *lane, uint64_t now_ns)
{
	const struct path_met met = lane->direct.met;
	struct search *search = &lane->search;

	if (lane->counter < search->due_frame || lane->node->worker_count == 1 || !may_search(lane))
		return;
	if (met.is_known) {
		if (met.worker == lane->worker || lane->worker >= met.workers)
			rest(lane);
		else
			*search = (struct search){ .state = SEARCH_SCOUTING };
		return;
	}
	/* Nobody reads the socket of an idle lane, where the answer may be waiting. */
	if (now_ns < search->lost_ns || !lane_busy(lane))
		return;
	search->losses += search->lost_ns != 0;
	if (search->losses < SEARCH_LOSSES_MAX)
		send_probe(&lane->direct, now_ns);
	else
		rest(lane);
}

/* The application's call does not fail for lack of a socket here, so its error text stays as it is. */
static bool
open_scout(struct lane *lane)
{
	struct slipring *handle = lane->handle;
	char error[sizeof handle->error];

	memcpy(error, handle->error, sizeof error);
	if (path_open(&lane->scout, lane, lane->node, lane->worker))
		return true;
	memcpy(handle->error, error, sizeof error);
	return false;
}

static void
try_next_port(struct lane *lane, uint64_t now_ns)
{
	struct search *search = &lane->search;
	const uint32_t workers = lane->direct.met.workers;
	const uint32_t most = search->has_varied ? SEARCH_TRIES_PER_WORKER * workers : SEARCH_ALIKE_MAX;

	path_close(&lane->scout);
	if (search->tries++ >= most || search->losses >= SEARCH_LOSSES_MAX || !open_scout(lane)) {
		rest(lane);
		return;
	}
	search->has_cookie = false;
	send_probe(&lane->scout, now_ns);
}

static void
follow_scout(struct lane *lane, uint64_t now_ns)
{
	struct search *search = &lane->search;
	struct path *scout = &lane->scout;

	wait_take_one(scout);
	/* With another boot, the direct path has yet to learn of a restart, which begins the search again. */
	if (scout->cookie != 0 && scout->boot != lane->direct.boot) {
		rest(lane);
	} else if (scout->met.is_known && scout->met.worker == lane->worker) {
		path_exchange(&lane->direct, scout);
		*search = (struct search){ .state = SEARCH_DRAINING, .drained = lane->unsent };
	} else if (scout->met.is_known) {
		search->has_varied |= scout->met.worker != lane->direct.met.worker;
		try_next_port(lane, now_ns);
	} else if (scout->cookie != 0 && !search->has_cookie) {
		search->has_cookie = true;
		send_probe(scout, now_ns);
	} else if (now_ns >= search->lost_ns) {
		search->losses++;
		try_next_port(lane, now_ns);
	}
}

/* `has_room`: the lane may open a scout. */
static void
step_lane(struct lane *lane, bool has_room, uint64_t now_ns)
{
	struct search *search = &lane->search;

	if (search->state == SEARCH_DRAINING) {
		if (lane->floor >= search->drained)
			rest(lane);
		return;
	}
	/* A scout of the node's earlier boot may be left. */
	if (search->state == SEARCH_CHECKING)
		path_close(&lane->scout);
	if (lane->retired)
		rest(lane);
	else if (search->state == SEARCH_CHECKING)
		check_direct_path(lane, now_ns);
	if (search->state != SEARCH_SCOUTING)
		return;
	if (!may_search(lane))
		lane_search_again(lane);
	else if (path_is_open(&lane->scout))
		follow_scout(lane, now_ns);
	else if (has_room)
		try_next_port(lane, now_ns);
}

void
search_step(struct slipring *handle, uint64_t now_ns)
{
	uint32_t scouts = 0;

	for (uint32_t i = 0; i < handle->lane_count; i++)
		scouts += path_is_open(&handle->lanes[i]->scout);
	handle->searches = false;
	for (uint32_t i = 0; i < handle->lane_count; i++) {
		struct lane *lane = handle->lanes[i];

		scouts -= path_is_open(&lane->scout);
		if (!handle->answered)
			step_lane(lane, scouts < SEARCH_SCOUTS_MAX, now_ns);
		scouts += path_is_open(&lane->scout);
		handle->searches |= lane->search.state != SEARCH_CHECKING || path_is_open(&lane->scout);
	}
}
