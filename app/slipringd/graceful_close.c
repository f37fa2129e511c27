#include "slipringd/graceful_close.h"

#include <time.h>

#include "slipringd/clock.h"
#include "slipringd/log.h"
#include "slipringd/notify.h"

enum {
	STEP_MS = 5,
	COUNT_MS = 2000, /* between two log lines with the number of open connections */
	REMAINING_STOP_S = 30,     /* bounds the rest of the stop: last replies, leaving the cluster, closing ports */
};

void
graceful_close_begin(struct graceful_close *state, uint64_t now_ms, uint64_t timeout_ms)
{
	*state = (struct graceful_close){ .how = TCP_REFUSING, .until_ms = now_ms + timeout_ms };
}

static void
enter_stage(struct graceful_close *state, enum tcp_stopping how, uint64_t until_ms)
{
	state->how = how;
	state->until_ms = until_ms;
}

bool
graceful_close_step(struct graceful_close *state, uint64_t now_ms, uint32_t left, bool hurry)
{
	if (left == 0 && state->how != TCP_RESETTING)
		return false;
	if (hurry && !state->hurried && state->how != TCP_RESETTING)
		enter_stage(state, TCP_ENDING, now_ms + GRACEFUL_CLOSE_HURRY_MS);
	state->hurried |= hurry;
	if (now_ms < state->until_ms)
		return true;
	if (state->how == TCP_RESETTING)
		return false;
	if (state->how == TCP_REFUSING)
		enter_stage(state, TCP_ENDING, now_ms + GRACEFUL_CLOSE_END_MS);
	else
		enter_stage(state, TCP_RESETTING, now_ms + GRACEFUL_CLOSE_RESET_MS);
	return true;
}

/* --- progress reports ---------------------------------------------------------------------- */

struct progress {
	enum tcp_stopping how;      /* the last stage that was logged */
	uint64_t step_ms, count_ms; /* when the service manager and the log get their next update */
};

static void
log_stage(const struct graceful_close *state, uint64_t now_ms, uint32_t left)
{
	const char *s = left == 1 ? "" : "s";

	if (state->how == TCP_REFUSING)
		log_info(
		    "stopping: %u TCP connection%s still open, served until the client ends it, for %.1f s at most",
		    left, s, (double)(state->until_ms - now_ms) / MS_PER_SEC);
	else if (state->how == TCP_ENDING)
		log_info("stopping: closing %u TCP connection%s after the last answer", left, s);
	else
		log_warn(
		    "stopping: resetting %u TCP connection%s whose client did not read its answers in time", left, s);
}

/* Sends the number of open connections to the service manager, and extends its stop timeout (sd_notify(3)). */
static void
notify_manager(const struct graceful_close *state, uint64_t now_ms, uint32_t left)
{
	uint64_t rest_s = REMAINING_STOP_S + (state->until_ms > now_ms ? (state->until_ms - now_ms) / MS_PER_SEC : 0);

	notify_send("EXTEND_TIMEOUT_USEC=%llu\nSTATUS=stopping, %u TCP connection%s left",
	    (unsigned long long)rest_s * 1000000, left, left == 1 ? "" : "s");
}

static void
log_progress(struct progress *progress, const struct graceful_close *state, uint64_t now_ms, uint32_t left)
{
	if (state->how != progress->how) {
		log_stage(state, now_ms, left);
		progress->how = state->how;
		progress->count_ms = now_ms + COUNT_MS;
	} else if (now_ms >= progress->count_ms) {
		log_info("stopping: %u TCP connection%s left", left, left == 1 ? "" : "s");
		progress->count_ms = now_ms + COUNT_MS;
	}
}

/* --- the loop ------------------------------------------------------------------------------ */

/*
 * Passes the stage to the workers, and returns whether all have acted on it. A stalled worker counts as an open
 * connection, so it is waited for until the timeout.
 */
static ON_MAIN bool
poll_workers(const struct graceful_close_config *config, enum tcp_stopping how, uint32_t *left)
{
	bool all = node_close(config->node, how, left);

	atomic_store_explicit(&config->condition->connections, *left, memory_order_relaxed);
	if (!all && *left == 0)
		*left = 1;
	return all;
}

void
graceful_close_run(const struct graceful_close_config *config)
{
	const struct timespec step = { 0, STEP_MS * 1000 * 1000 };
	struct progress progress = { .how = TCP_SERVING };
	const uint64_t halfway_ms = clock_ms() + config->timeout_ms / 2;
	struct graceful_close state;
	uint32_t left;

	graceful_close_begin(&state, clock_ms(), config->timeout_ms);
	for (;;) {
		bool known = poll_workers(config, state.how, &left);
		uint64_t now_ms = clock_ms();

		if (now_ms >= halfway_ms)
			node_send_clients_away(config->node);
		if (known && left > 0)
			log_progress(&progress, &state, now_ms, left);
		if (!graceful_close_step(&state, now_ms, left, atomic_load(config->hurry)))
			break;
		if (now_ms >= progress.step_ms) {
			notify_manager(&state, now_ms, left);
			config->step(config->context);
			progress.step_ms = now_ms + MS_PER_SEC;
		}
		nanosleep(&step, NULL);
	}
	if (progress.how != TCP_SERVING)
		log_info("stopping: %s", left == 0 ? "all TCP connections have ended"
						   : "a worker has stalled, so its connections were not closed");
}
