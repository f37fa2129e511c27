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
	handle->options.authenticate |= handle->options.sealed;
	if (handle->options.sealed)
		memcpy(handle->sealing_key, handle->options.shared_key, sizeof handle->sealing_key);
	if (handle->options.authenticate)
		seal_tag_key(&handle->tag_key, handle->options.shared_key);
	memset(handle->options.shared_key, 0, sizeof handle->options.shared_key);
}

/* A handle without options and hosts. NULL: no memory. */
static struct slipring *
create(void)
{
	struct slipring *handle = calloc(1, sizeof *handle);

	if (!handle || !socket_init(handle)) {
		free(handle);
		return NULL;
	}
	handle_claim(handle);
	handle->epoll_fd = -1;
	handle->topology.worker_count = 1;
	pause_init(&handle->pause);
	if (!seal_start())
		handle->ready = handle_fail(handle, SLIPRING_UNREACHABLE, "the system provides no random bytes");
	return handle;
}

/* The options are set. */
static void
begin(struct slipring *handle, struct hosts *hosts)
{
	handle->prng.state = handle->options.seed;
	if (handle->options.seed == 0)
		seal_random(&handle->prng.state, sizeof handle->prng.state);
	handle->topology.ports[0] = handle->options.port;
	handle->hosts = hosts;
	handle->lost = handle->chores = true;
	seed_take(handle, handle_now_ns());
}

struct slipring *
slipring_start(const char *hosts, const struct slipring_options *options)
{
	struct slipring *handle = create();
	struct hosts *parsed;

	if (!handle || handle->ready != SLIPRING_OK)
		return handle;
	take_options(handle, options);
	handle->ready = check_options(handle);
	parsed = handle->ready == SLIPRING_OK ? hosts_create(handle, hosts) : NULL;
	if (parsed)
		begin(handle, parsed);
	return handle;
}

struct slipring *
slipring_open(const char *hosts, const struct slipring_options *options)
{
	struct slipring *handle = slipring_start(hosts, options);

	if (!handle || handle->ready != SLIPRING_OK)
		return handle;
	hosts_resolve(handle->hosts);
	seed_take(handle, handle_now_ns());
	if (!handle->home)
		handle->ready = hosts_explain(handle->hosts, handle);
	else if (!handle_lane(handle, 0))
		handle->ready = SLIPRING_UNREACHABLE;
	else
		handle->error[0] = '\0';
	return handle;
}

/* It reads only what never changes in an open handle, because another thread may be using that. */
struct slipring *
slipring_copy(const struct slipring *original)
{
	struct slipring *handle = create();

	if (!handle || handle->ready != SLIPRING_OK)
		return handle;
	if (!original->hosts) {
		handle->ready = handle_fail(handle, SLIPRING_BAD_ARGUMENT, "the original has invalid hosts or options");
		return handle;
	}
	handle->options = original->options;
	handle->tag_key = original->tag_key;
	memcpy(handle->sealing_key, original->sealing_key, sizeof handle->sealing_key);
	begin(handle, hosts_hold(original->hosts));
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
	for (uint32_t i = 0; i < handle->lane_count; i++)
		lane_destroy(handle->lanes[i]);
	large_close(handle);
	errand_close(handle);
	hosts_release(handle->hosts);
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
	free(handle->in);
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
