/* Setup, teardown and invariant checks. */
#include <stdlib.h>

#include "base/check.h"
#include "forward/state.h"

bool
forward_init(struct forward *forward, const struct forward_config *config)
{
	*forward = (struct forward){ .config = *config, .self = RING_NOBODY };
	forward->texts = (struct long_texts){ &forward->text_pool, .limit = FORWARD_BLOCKS / 2 };
	if (config->texts_max > 0 && config->texts_max < forward->texts.limit)
		forward->texts.limit = config->texts_max;
	CHECK(config->worker_count >= 1 && config->worker_count <= WORKER_MAX);
	forward->jobs = calloc(FORWARD_JOBS_MAX, sizeof *forward->jobs);
	forward->calls = calloc(FORWARD_CALLS_MAX, sizeof *forward->calls);
	forward->notices = calloc(FORWARD_NOTICES_MAX, sizeof *forward->notices);
	forward->requests = calloc(FRAME_OPS_MAX, sizeof *forward->requests);
	if (!mail_pool_init(&forward->mails, MAIL_HOME_CORE, FORWARD_MAILS_MAX, sizeof(struct forward_frame),
	    MAIL_REPLY_CLUSTER) || !forward_ask_init(forward) || !forward->jobs ||
	    !forward->calls || !forward->notices || !forward->requests) {
		forward_deinit(forward);
		return false;
	}
	for (uint32_t i = FORWARD_JOBS_MAX; i-- > 0;) {
		forward->jobs[i].after = forward->free_jobs;
		forward->free_jobs = &forward->jobs[i];
	}
	for (uint32_t i = FORWARD_CALLS_MAX; i-- > 0;) {
		forward->calls[i].id = forward_call_first(config->boot, i);
		forward_call_release(forward, &forward->calls[i]);
	}
	return true;
}

void
forward_deinit(struct forward *forward)
{
	forward_parts_expire(forward, NULL);
	mail_pool_deinit(&forward->mails);
	forward_ask_deinit(forward);
	free(forward->jobs);
	free(forward->calls);
	free(forward->notices);
	free(forward->requests);
}

static void
check_job(const struct forward_job *job)
{
	uint64_t ops = 0;

	CHECK(job->mail && job->calls);
	for (const struct forward_call *call = job->calls; call; call = call->after) {
		CHECK(call->job == job && call->ops != 0 && call->state != FORWARD_FREE);
		CHECK((ops & call->ops & ~job->flushes) == 0);
		CHECK((call->ops & job->told & ~job->flushes) == 0);
		ops |= call->ops;
	}
}

void
forward_check(const struct forward *forward)
{
	uint64_t deadline_ns = 0;

	for (const struct forward_job *job = forward->first_job; job; job = job->after) {
		CHECK(job->deadline_ns >= deadline_ns);
		deadline_ns = job->deadline_ns;
		check_job(job);
	}
	for (const struct forward_call *call = forward->flow.first; call; call = call->flow.after)
		CHECK(call->flow.held && call->flow.charge == 0 && call->job && call->job->ask);
	CHECK(forward->clogged_count > 0 || (!forward->home_aside.first && !forward->asks_aside.first));
}
