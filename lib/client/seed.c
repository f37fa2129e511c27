/*
 * Makes nodes of a handle's hosts: at first, and again while no node answers. A name that leads elsewhere by then, or a
 * node that a copy of the handle has met, makes one more node to ask. What is in flight goes by way of it, as when a
 * node of a cluster is down, and its topology takes the place of the old one.
 */
#include <stdlib.h>
#include <string.h>

#include "base/endpoint.h"
#include "base/now.h"
#include "client/handle.h"

enum {
	LOOK_GAP_MS = 2000,      /* between two lookups of a name */
	LOOK_GAP_MS_FIRST = 100, /* the same while there is no address at all */
	POLL_US_MIN = 100,       /* between two looks whether a name server has answered */
	POLL_US_MAX = 10000,
};

/* Nodes that the hosts led to before, and that no topology knows, need not be kept. */
static void
forget_former(struct slipring *handle)
{
	for (uint32_t i = handle->member_count; i < handle->node_count; i++) {
		struct node *node = handle->nodes[i];

		if (node != handle->home && node->id == 0) {
			node->known = false;
			handle->crowded = true;
		}
	}
}

static struct node *
find_node(const struct slipring *handle, const struct seed *seed)
{
	for (uint32_t i = 0; i < handle->node_count; i++)
		if (node_stands_at(handle->nodes[i], &seed->address, seed->port))
			return handle->nodes[i];
	return NULL;
}

static struct node *
add_node(struct slipring *handle, const struct seed *seed, uint64_t now_ns)
{
	struct node **nodes = realloc(handle->nodes, (handle->node_count + 1) * sizeof(struct node *)), *node;

	if (!nodes)
		return NULL;
	handle->nodes = nodes;
	node = node_create(seed->name, &seed->address, seed->port);
	if (!node)
		return NULL;
	node->failures = seed->is_down;
	node->retry_ns = now_ns + NODE_BACKOFF_MS_MIN * NS_PER_MS;
	return nodes[handle->node_count++] = node;
}

/*
 * A name's addresses are as old as its last lookup, whereas the nodes that copies have met follow the cluster. So a new
 * handle begins with these, and takes the others for down.
 */
static void
prefer_met(struct seed *seeds, uint32_t count)
{
	bool has_met = false;

	for (uint32_t i = 0; i < count; i++)
		has_met |= seeds[i].is_met;
	for (uint32_t i = 0; i < count; i++)
		seeds[i].is_down |= has_met && !seeds[i].is_met;
}

/*
 * Once one family has worked, the other leads to the same nodes. A write that took it as a detour could not tell
 * whether its node had restarted before it (restart.h).
 */
static bool
is_second_way(const struct slipring *handle, const struct seed *seed)
{
	return seed->is_dual && handle->refresh.learned &&
	    endpoint_is_mapped(seed->address.ip) != endpoint_is_mapped(handle->home->address.ip);
}

static void
take_seeds(struct slipring *handle, uint64_t now_ns)
{
	struct seed seeds[SEEDS_MAX];
	const uint32_t count = hosts_seeds(handle->hosts, seeds);
	const bool has_other = handle->home && node_any_up(handle);
	struct node *first = NULL, *first_new = NULL;

	if (!handle->home)
		prefer_met(seeds, count);
	forget_former(handle);
	for (const struct seed *seed = seeds; seed < seeds + count; seed++) {
		struct node *found = find_node(handle, seed), *node;

		if (is_second_way(handle, seed))
			continue;
		node = found ? found : add_node(handle, seed, now_ns);
		if (!node || node == handle->home) /* home is being asked all the time */
			continue;
		node->known = true;
		if (seed->is_down || (found && has_other)) /* those that are up have their turn first */
			continue;
		node_heard(node);
		first = first ? first : node;
		first_new = first_new || found ? first_new : node;
	}
	if (!handle->home && handle->node_count > 0) {
		handle->home = first = handle->nodes[0];
		handle->topology.ports[0] = handle->home->first_port;
		handle->held = true;
	}
	if (first) {
		handle_want_topology(handle, first_new ? first_new : first);
		handle->refresh.next_ns = now_ns;
	}
}

static bool
is_lost(const struct slipring *handle)
{
	return !handle->home || handle->heard_ns < handle->lost_ns || !node_any_up(handle);
}

void
seed_take(struct slipring *handle, uint64_t now_ns)
{
	const struct hosts_state state = hosts_state(handle->hosts);

	/* The first host of the list is to be asked first, unless its name takes much longer than another. */
	if (!handle->home && !state.is_complete &&
	    (state.asked_ns == 0 || now_ns < state.asked_ns + handle->options.try_timeout_us * NS_PER_US / 2))
		return;
	if (state.generation != handle->generation)
		take_seeds(handle, now_ns);
	handle->generation = state.generation;
	handle->lost = is_lost(handle);
	handle->chores |= handle->lost;
}

static uint64_t
look_gap_ns(const struct slipring *handle)
{
	return (handle->home ? LOOK_GAP_MS : LOOK_GAP_MS_FIRST) * NS_PER_MS;
}

void
seed_step(struct slipring *handle, uint64_t now_ns)
{
	handle->lost = handle->lost && is_lost(handle);
	if (!handle->lost)
		return;
	seed_take(handle, now_ns);
	if (handle->lost)
		hosts_ask(handle->hosts, now_ns, look_gap_ns(handle));
}

/* Whether a lookup is running, or its result has yet to be taken. */
static bool
expects_news(const struct slipring *handle, const struct hosts_state *state)
{
	return state->is_asking || state->generation != handle->generation;
}

enum slipring_status
seed_await(struct slipring *handle, uint64_t since_ns)
{
	struct hosts_state state;
	uint64_t now_ns;

	if (handle->home)
		return SLIPRING_OK;
	now_ns = handle_now_ns();
	seed_step(handle, now_ns);
	if (handle->home)
		return SLIPRING_OK;
	state = hosts_state(handle->hosts);
	if (expects_news(handle, &state) && now_ns < handle_deadline_ns(handle, since_ns))
		return NOT_YET;
	return hosts_explain(handle->hosts, handle);
}

uint64_t
seed_deadline(const struct slipring *handle, uint64_t now_ns)
{
	const struct hosts_state state = hosts_state(handle->hosts);
	const uint64_t poll_us = now_ns > state.asked_ns ? (now_ns - state.asked_ns) / 4 / NS_PER_US : 0;

	if (!expects_news(handle, &state))
		return state.answered_ns == UINT64_MAX ? UINT64_MAX : state.answered_ns + look_gap_ns(handle);
	return now_ns + (poll_us < POLL_US_MAX ? poll_us + POLL_US_MIN : POLL_US_MAX) * NS_PER_US;
}

/* Adds the nodes of one kind, until the list has `most`. */
static uint32_t
list_met(const struct slipring *handle, bool is_down, struct seed *met, uint32_t count, uint32_t most)
{
	for (uint32_t i = 0; i < handle->node_count && count < most; i++) {
		const struct node *node = handle->nodes[i];

		if (node->reachable && (is_down ? !node_is_up(node) : node->known && node_is_up(node)))
			met[count++] = (struct seed){ .address = node->address, .port = node->first_port,
				.is_down = is_down, .is_met = true };
	}
	return count;
}

void
seed_share(struct slipring *handle)
{
	const bool was_current = hosts_state(handle->hosts).generation == handle->generation;
	struct seed met[HOSTS_MET_MAX];
	const uint32_t up = list_met(handle, false, met, 0, HOSTS_MET_MAX / 2);

	hosts_tell(handle->hosts, met, list_met(handle, true, met, up, HOSTS_MET_MAX));
	if (was_current) /* its own report is no news */
		handle->generation = hosts_state(handle->hosts).generation;
}
