/* What all files of the client need of a handle: time, errors, and handing results to the application. */
#include "client/handle.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>

#include "base/check.h"
#include "base/now.h"
#include "ring/slot.h"

static _Atomic uint32_t unwiped_process;
_Atomic uint32_t *handle_process = &unwiped_process;

static void
forget_process(void)
{
	atomic_store(handle_process, 0);
}

/* clone(2) and _Fork() run no handlers, but wipe the page. Emulators and old kernels wipe nothing, but run handlers. */
static void __attribute__((constructor))
watch_forks(void)
{
	void *page = mmap(NULL, sizeof *handle_process, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (page != MAP_FAILED) {
		(void)madvise(page, sizeof *handle_process, MADV_WIPEONFORK);
		handle_process = page;
	}
	pthread_atfork(NULL, NULL, forget_process);
}

void
handle_claim(struct slipring *handle)
{
	static _Atomic uint32_t last; /* a child inherits it, and so goes on above its ancestors' numbers */
	uint32_t none = 0;

	if (atomic_load(handle_process) == 0)
		atomic_compare_exchange_strong(handle_process, &none, atomic_fetch_add(&last, 1) + 1);
	handle->process = atomic_load(handle_process);
}

uint64_t
handle_now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * NS_PER_SEC + (uint64_t)t.tv_nsec;
}

uint64_t
handle_begin(struct slipring *handle)
{
	const uint64_t now_ns = handle_now_ns();

	if (handle->pending == 0 && !handle->refresh.lane)
		handle->left_ns = handle->expected_ns = now_ns;
	else if (handle->expected_ns > now_ns)
		handle->expected_ns = now_ns;
	handle->due_ns = 0;
	return now_ns;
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

enum slipring_protection
slipring_protection(const struct slipring *handle)
{
	if (handle->options.sealed)
		return SLIPRING_PROTECTION_SEALED;
	return handle->options.authenticate ? SLIPRING_PROTECTION_SIGNED : SLIPRING_PROTECTION_NONE;
}

unsigned
slipring_slot(const void *key, size_t key_len)
{
	return slot_of_key(view_of(key, (uint32_t)key_len));
}
