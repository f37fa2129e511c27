#include "client/errand.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "client/handle.h"

/* The kinds stand in the order of their operations. */
static const struct errand_kind *
kind_of(enum slipring_op op)
{
	static const struct errand_kind *const kinds[] = { &errand_ping, &errand_stats, &errand_topology, &errand_owner,
		&errand_delete_prefix };

	CHECK((size_t)op - SLIPRING_OP_PING_WORKER < sizeof kinds / sizeof kinds[0]);
	return kinds[op - SLIPRING_OP_PING_WORKER];
}

enum slipring_status
errand_start(struct slipring *handle, const struct guarantees *guarantees, const struct slipring_request *request,
    slipring_done done, void *context)
{
	const struct errand_kind *kind = kind_of(request->op);
	const size_t key_len = kind->key_name && request->key ? request->key_len : 0;
	struct errand *errand;

	if (key_len < kind->key_len_min || key_len > SLIPRING_KEY_MAX)
		return handle_fail(handle, SLIPRING_BAD_KEY, "the %s has %zu bytes; it needs %zu to %d", kind->key_name,
		    key_len, kind->key_len_min, SLIPRING_KEY_MAX);
	errand = calloc(1, kind->size);
	if (!errand)
		return handle_fail(handle, SLIPRING_NO_MEMORY, "no memory for one more operation");
	*errand = (struct errand){ .next = handle->errands, .kind = kind, .handle = handle, .done = done,
		.context = context, .guarantees = *guarantees, .key_len = (uint32_t)key_len, .number = request->delta,
		.progress_ns = handle_begin(handle) };
	if (key_len > 0)
		memcpy(errand->key, request->key, key_len);
	handle->errands = errand;
	handle->pending++;
	return SLIPRING_OK;
}

void
errand_pin(struct errand *errand, struct lane *lane)
{
	if (errand->pinned)
		errand->pinned->pins--;
	errand->pinned = lane;
	if (lane)
		lane->pins++;
}

static void
free_last(struct slipring *handle)
{
	if (handle->last_errand)
		free(handle->last_errand->memory);
	free(handle->last_errand);
	handle->last_errand = NULL;
}

static void
end(struct errand *errand, enum slipring_status status)
{
	struct slipring *handle = errand->handle;
	struct errand **at = &handle->errands;

	while (*at != errand)
		at = &(*at)->next;
	*at = errand->next;
	free_last(handle);
	handle->last_errand = errand;
	if (status != SLIPRING_OK)
		errand->result = (struct slipring_result){ .status = status, .number = errand->result.number };
	handle_finish(handle, errand->done, errand->context, &errand->result);
}

static enum slipring_status
step(struct errand *errand, uint64_t now_ns)
{
	enum slipring_status status;

	errand->due_ns = UINT64_MAX;
	if (errand->in_flight > 0)
		return NOT_YET;
	if (errand->is_cancelled)
		return SLIPRING_CANCELLED;
	status = seed_await(errand->handle, errand->progress_ns);
	return status == SLIPRING_OK ? errand->kind->step(errand, now_ns) : status;
}

uint64_t
errand_step(struct slipring *handle, uint64_t now_ns)
{
	uint64_t timer_ns = UINT64_MAX;

	/* A synchronous call's result must stay. What a completion starts waits for the next round. */
	for (struct errand *errand = handle->errands, *next; errand && !handle->answered; errand = next) {
		const enum slipring_status status = step(errand, now_ns);

		next = errand->next;
		if (status == NOT_YET) {
			timer_ns = errand->due_ns < timer_ns ? errand->due_ns : timer_ns;
			continue;
		}
		CHECK(errand->in_flight == 0);
		errand_pin(errand, NULL);
		end(errand, status);
	}
	return timer_ns;
}

void
errand_cancel(struct slipring *handle, bool (*is_chosen)(slipring_done done, const void *context))
{
	for (struct errand *errand = handle->errands; errand; errand = errand->next)
		errand->is_cancelled |= is_chosen(errand->done, errand->context);
}

bool
errand_has_cancelled(const struct slipring *handle, const void *context)
{
	for (const struct errand *errand = handle->errands; errand; errand = errand->next)
		if (errand == context)
			return errand->is_cancelled;
	return false;
}

void
errand_close(struct slipring *handle)
{
	while (handle->errands)
		end(handle->errands, SLIPRING_CANCELLED);
	free_last(handle);
}

/* The question goes on for others, but this errand has waited long enough. */
static enum slipring_status
give_up_learning(struct slipring *handle)
{
	struct lane *lane = handle->refresh.lane;

	if (!lane)
		return handle_fail(handle, SLIPRING_TIMEOUT, "no node has told its topology");
	lane->was_sent = lane->in_flight > 0;
	return lane_explain(lane, lane_silence(lane));
}

enum slipring_status
errand_learn(struct errand *errand, uint64_t now_ns)
{
	struct slipring *handle = errand->handle;
	struct refresh *refresh = &handle->refresh;
	const uint64_t deadline_ns = handle_deadline_ns(handle, errand->progress_ns);

	if (!errand->is_learning) {
		errand->is_learning = true;
		errand->refreshes = refresh->finished;
		handle_want_topology(handle, NULL);
		refresh->next_ns = 0;
	}
	/* CANCELLED: the node that was asked is silent, and another is asked instead. */
	if (refresh->finished != errand->refreshes && refresh->status != SLIPRING_CANCELLED) {
		errand->is_learning = false;
		return refresh->status == SLIPRING_OK ? SLIPRING_OK :
		    handle_fail(handle, refresh->status, "%s", refresh->error);
	}
	errand->due_ns = deadline_ns;
	errand->is_learning = now_ns < deadline_ns;
	return errand->is_learning ? NOT_YET : give_up_learning(handle);
}

enum slipring_status
errand_ask(struct errand *errand, struct lane *lane, const struct request *request, slipring_done done,
    uint64_t deadline_ns)
{
	const struct lane_order order = { .done = done, .context = errand, .deadline_ns = deadline_ns };
	const enum slipring_status status =
	    lane ? handle_queue(errand->handle, lane, request, order) : SLIPRING_UNREACHABLE;

	errand->in_flight += status == SLIPRING_OK;
	return status;
}

void
errand_answered(struct errand *errand, enum slipring_status status)
{
	CHECK(errand->in_flight > 0);
	errand->in_flight--;
	if (status == SLIPRING_OK || errand->status != SLIPRING_OK)
		return;
	errand->status = status;
	memcpy(errand->error, errand->handle->error, sizeof errand->error);
}

enum slipring_status
errand_failure(struct errand *errand)
{
	const enum slipring_status status = errand->status;

	errand->status = SLIPRING_OK;
	return status == SLIPRING_OK ? status : handle_fail(errand->handle, status, "%s", errand->error);
}
