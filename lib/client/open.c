/* Opening and closing a handle. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/now.h"
#include "client/handle.h"

enum {
	TRY_TIMEOUT_US_MIN = 100,
	TIMEOUT_US_MAX = 60000000,
	WINDOW_DEFAULT = 256,
	HEDGE_PERCENT_MAX = 50,
	HEDGE_AFTER_DEFAULT = 100,
	HEDGE_AFTER_MIN = 10,
	HEDGE_AFTER_MAX = 1000,
};

void
slipring_options_init(struct slipring_options *options)
{
	*options = (struct slipring_options){ .size = sizeof *options, .port = SLIPRING_PORT,
		.try_timeout_us = 200000, .deadline_us = 2000000, .window = WINDOW_DEFAULT,
		.hedge_after_percent = HEDGE_AFTER_DEFAULT };
}

/* slipring_options_init() writes the whole struct, so a new member must fit into the padding of released programs. */
_Static_assert(sizeof(struct slipring_options) == 80, "the size of released programs");

/* A function and not only a member, so that a program that seals cannot run with a library that would not. */
void
slipring_options_seal(struct slipring_options *options, const void *key)
{
	memmove(options->shared_key, key, sizeof options->shared_key);
	options->authenticate = options->sealed = true;
}

static enum slipring_status
check_options(struct slipring *handle)
{
	const struct slipring_options *o = &handle->options;

	if (o->port == 0)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "port 0");
	if (o->try_timeout_us < TRY_TIMEOUT_US_MIN || o->try_timeout_us > TIMEOUT_US_MAX)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "try_timeout_us %u is not %d to %d",
		    o->try_timeout_us, TRY_TIMEOUT_US_MIN, TIMEOUT_US_MAX);
	if (o->deadline_us < o->try_timeout_us)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "deadline_us %u is less than try_timeout_us %u",
		    o->deadline_us, o->try_timeout_us);
	if (o->window < 1 || o->window > SLIPRING_WINDOW_MAX)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "window %u is not 1 to %d", o->window,
		    SLIPRING_WINDOW_MAX);
	if (o->hedge_percent > HEDGE_PERCENT_MAX)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "hedge_percent %u is not 0 to %d", o->hedge_percent,
		    HEDGE_PERCENT_MAX);
	if (o->hedge_after_percent < HEDGE_AFTER_MIN || o->hedge_after_percent > HEDGE_AFTER_MAX)
		return handle_fail(handle, SLIPRING_BAD_ARGUMENT, "hedge_after_percent %u is not %d to %d",
		    o->hedge_after_percent, HEDGE_AFTER_MIN, HEDGE_AFTER_MAX);
	return SLIPRING_OK;
}

/* An application built against a shorter struct leaves the rest at its defaults. */
static void
take_options(struct slipring *handle, const struct slipring_options *options)
{
	slipring_options_init(&handle->options);
	if (options)
		memcpy(&handle->options, options,
		    options->size < sizeof handle->options ? options->size : sizeof handle->options);
	handle->options.size = sizeof handle->options;
	handle->prng.state = handle->options.seed;
	if (handle->options.seed == 0)
		seal_random(&handle->prng.state, sizeof handle->prng.state);
	handle->options.authenticate |= handle->options.sealed;
	if (handle->options.sealed)
		memcpy(handle->sealing_key, handle->options.shared_key, sizeof handle->sealing_key);
	if (handle->options.authenticate)
		seal_tag_key(&handle->tag_key, handle->options.shared_key);
	memset(handle->options.shared_key, 0, sizeof handle->options.shared_key);
}

struct slipring *
slipring_open(const char *hosts, const struct slipring_options *options)
{
	struct slipring *handle = calloc(1, sizeof *handle);

	if (!handle)
		return NULL;
	handle_claim(handle);
	handle->epoll_fd = -1;
	if (!seal_start()) {
		handle->ready = handle_fail(handle, SLIPRING_UNREACHABLE, "the system provides no random bytes");
		return handle;
	}
	take_options(handle, options);
	socket_init(handle);
	pause_init(&handle->pause);
	handle->topology.worker_count = 1;
	handle->topology.ports[0] = handle->options.port;
	handle->ready = check_options(handle);
	if (handle->ready != SLIPRING_OK || !seed_nodes(handle, hosts))
		return handle;
	handle->home = handle->nodes[0];
	handle->topology.ports[0] = handle->home->first_port;
	handle->held = true;
	handle_want_topology(handle, NULL);
	if (!handle_worker_lane(handle, handle->home, 0))
		handle->ready = SLIPRING_UNREACHABLE;
	return handle;
}

void
slipring_close(struct slipring *handle)
{
	if (!handle)
		return;
	CHECK(!handle->inside);
	handle->ready = SLIPRING_CANCELLED; /* completions that submit again get this */
	waitlist_close(handle);
	refresh_close(handle);
	seed_close(handle);
	for (uint32_t i = 0; i < handle->lane_count; i++)
		lane_destroy(handle->lanes[i]);
	large_close(handle);
	for (uint32_t i = 0; i < handle->node_count; i++) {
		handle->nodes[i]->lane_count = 0;
		node_destroy(handle->nodes[i]);
	}
	free(handle->nodes);
	free(handle->owners);
	free(handle->lanes);
	free(handle->active);
	free(handle->polls);
	free(handle->polled);
	if (handle->epoll_fd >= 0)
		close(handle->epoll_fd);
	seal_wipe(handle->sealing_key, sizeof handle->sealing_key);
	free(handle);
}

void
slipring_counters(const struct slipring *handle, struct slipring_counters *counters)
{
	const struct lane *first = handle->home ? handle->home->lanes[0] : NULL;

	*counters = handle->counters;
	counters->rtt_us = first ? (uint32_t)(first->direct.srtt_ns / NS_PER_US) : 0;
}
