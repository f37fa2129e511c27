#include "serve/job_queue.h"

#include "serve/repl_job.h"
#include "serve/state.h"
#include "store/reservation.h"

#define ROOM_WAIT_NS (40 * NS_PER_MS) /* well below the time after which a leader finds this node silent */

enum { HEAVY_LEN = 256 << 10 }; /* beyond a message of ordinary writes */

static bool
is_heavy(const struct repl_job *job)
{
	return job->more ||
	    ((job->kind == REPL_JOB_APPLY || job->kind == REPL_JOB_RESTAGE) && job->changes.len > HEAVY_LEN);
}

bool
job_queue_offer(struct serve *serve, const struct now *now, struct mail *mail)
{
	if (serve->jobs.mails.first || is_heavy(mail->job) || shard_is_installing(serve->shard)) {
		mail_line_add(&serve->jobs.mails, mail);
		return false;
	}
	serve_repl_job(serve, now, mail);
	return true;
}

/* A full replica would otherwise drop pages, because the memory that it evicts is free only after a grace period. */
static ON_WORKER bool
awaits_room(struct serve *serve, const struct now *now, const struct repl_job *job)
{
	struct job_queue *queue = &serve->jobs;

	if (queue->room_until_ns == 0)
		queue->room_until_ns = now->mono_ns + ROOM_WAIT_NS;
	if (now->mono_ns < queue->room_until_ns && !shard_make_room(serve->shard, now, 3ull * job->changes.len) &&
	    shard_may_gain_room(serve->shard))
		return true;
	queue->room_until_ns = 0;
	return false;
}

/* Returns whether the job must continue in another round. */
static ON_WORKER bool
apply_slice(struct serve *serve, const struct now *now, struct repl_job *job)
{
	bool continues;

	if (job->more && job->applied == 0 && !shard_has_reserved(serve->shard) && awaits_room(serve, now, job))
		return true;
	continues = serve_apply_slice(serve, now, job);
	if (continues || job->more)
		progress_note_own(store_progress(serve->config.store));
	return continues;
}

void
job_queue_continue(struct serve *serve, struct burst *burst)
{
	struct mail_line *mails = &serve->jobs.mails;
	bool was_heavy = false;

	for (uint32_t n = 0; n < OUTBOX_JOBS && mails->first && !was_heavy && !shard_is_installing(serve->shard); n++) {
		struct mail *mail = mails->first;

		was_heavy = is_heavy(mail->job);
		if (was_heavy && mail->job->kind == REPL_JOB_APPLY && apply_slice(serve, &burst->now, mail->job))
			return;
		mail_line_take(mails);
		serve_repl_job(serve, &burst->now, mail);
		outbox_add(&burst->outbox, mail, mail->home);
	}
}
