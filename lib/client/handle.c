/* What all files of the client need of a handle: time, errors, and handing results to the application. */
#include "client/handle.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#include "base/check.h"
#include "base/now.h"
#include "ring/slot.h"

uint32_t handle_forks;

static void
count_fork(void)
{
	handle_forks++;
}

static void __attribute__((constructor))
watch_forks(void)
{
	pthread_atfork(NULL, NULL, count_fork);
}

uint64_t
handle_now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * NS_PER_SEC + (uint64_t)t.tv_nsec;
}

enum slipring_status
handle_fail(struct slipring *handle, enum slipring_status status, const char *format, ...)
{
	va_list arguments;

	if (!handle)
		return status;
	va_start(arguments, format);
	vsnprintf(handle->error, sizeof handle->error, format, arguments);
	va_end(arguments);
	return status;
}

void
handle_want_topology(struct slipring *handle, struct node *source)
{
	struct refresh *refresh = &handle->refresh;

	refresh->wanted = handle->chores = true;
	if (source)
		refresh->source = source;
}

void
handle_finish(struct slipring *handle, slipring_done done, void *context, const struct slipring_result *result)
{
	bool inside = handle->inside;

	CHECK(handle->pending > 0);
	handle->pending--;
	handle->completed++;
	/* What was in flight when a child was forked completes in its parent. */
	if (!done || !handle_is_ours(handle))
		return;
	handle->inside = true;
	done(context, result);
	handle->inside = inside;
}

enum slipring_status
slipring_ready(const struct slipring *handle)
{
	return handle_is_ours(handle) ? handle->ready : SLIPRING_BAD_ARGUMENT;
}

const char *
slipring_error(const struct slipring *handle)
{
	return handle_is_ours(handle) ? handle->error :
	    "the handle was opened before fork(); a child process must open its own";
}

unsigned
slipring_slot(const void *key, size_t key_len)
{
	return slot_of_key(view_of(key, (uint32_t)key_len));
}
