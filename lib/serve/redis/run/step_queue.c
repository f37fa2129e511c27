#include "serve/redis/run/step_queue.h"

#include "base/mutation.h"
#include "proto/level.h"
#include "proto/resp/delegate/delegation.h"
#include "serve/redis/run/long_step.h"
#include "serve/redis/run/step_board.h"
#include "serve/route.h"

/* Attempts and reads of level all may write, and a listing sees all slots. */
static bool
meets_installation(const struct serve *serve, struct request *request)
{
	if (request->op == OP_FLUSH)
		return true;
	if (!op_has_key(request->op) && !route_is_for_owner(request->op))
		return false;
	if (op_has_key(request->op))
		route_find_slot(request);
	if (serve_owner(serve, request->slot) != serve->config.worker)
		return false;
	return !op_is_read(request->op) || request_level(request) == LEVEL_ALL ||
	    serve_read_level(serve) == LEVEL_ALL || serve->steps.slot == SLOT_COUNT ||
	    slot_of_key(request->key) == serve->steps.slot;
}

/* A step announces a stream's entries before they can be read, so a check of the old state would miss the call. */
static bool
checks_for_waiter(const struct request *request)
{
	const enum waiter_try try = delegation_of(request).try;

	return try == TRY_FIRST || try == TRY_AGAIN;
}

static bool
may_name_any_key(const struct request *request)
{
	const struct delegation delegation = delegation_of(request);

	return op_is_delegated(request->op) && !(delegation.is_one_command && delegation.key_count == 1);
}

static bool
is_in_scope(const struct serve *serve, struct request *request)
{
	if (request->op == OP_FLUSH) /* with several writers, any of them may execute it, so it cancels the step */
		return serve->steps.slot == SLOT_COUNT;
	if (request->op == OP_UPLOAD_COMMIT) /* it does not name its key */
		return serve_owner(serve, request->slot) == serve->config.worker;
	if ((!op_is_write(request->op) && !checks_for_waiter(request)) || !op_has_key(request->op))
		return false;
	if (serve->steps.slot == SLOT_COUNT || (serve_has_one_writer(serve) && may_name_any_key(request)))
		return true;
	route_find_slot(request);
	return request->slot == serve->steps.slot;
}

bool
step_queue_delays(const struct serve *serve, struct request *requests, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		if ((serve->steps.is_closed ? meets_installation : is_in_scope)(serve, &requests[i]))
			return !MUTATED(&serve->config, STEP_OVERTAKEN);
	return false;
}

/* The owner may have gone home and come again as another mail, but then without this mark. */
bool
step_queue_is_owner(const struct serve *serve, const struct mail *mail)
{
	return mail == serve->steps.owner && mail->step.is_long;
}

/* The sender of a datagram does not wait long, and nothing slows it down. */
static bool
is_patient(const struct mail *mail)
{
	return mail->service == SERVICE_ASK && mail->ask->service != SERVICE_MEMCACHED;
}

bool
step_queue_take(struct serve *serve, const struct now *now, struct mail *mail)
{
	struct step_queue *queue = &serve->steps;

	mail->step.waits = false;
	if (mail == queue->owner)
		long_step_end(serve, now);
	if (queue->is_running)
		mail_line_add(is_patient(mail) ? &queue->asks : &queue->datagrams, mail);
	else if (mail->step.is_long)
		long_step_begin(serve, mail);
	return queue->is_running;
}

/* The time in these queues does not count as a wait for memory or for a commit. */
static void
restart_timeouts(struct mail *mail, const struct now *now)
{
	if (mail->room_since_ns != 0)
		mail->room_since_ns += now->mono_ns - mail->paused_ns;
	mail->paused_ns = now->mono_ns;
}

void
step_queue_send(struct serve *serve, struct burst *burst, struct mail *mail, enum mail_budget verdict)
{
	restart_timeouts(mail, &burst->now);
	mail->budget = (uint8_t)verdict;
	outbox_add(&burst->outbox, mail, serve->config.worker);
}

void
step_queue_tend(struct serve *serve, struct burst *burst, bool has_owner)
{
	struct step_queue *queue = &serve->steps;
	const uint64_t now_ns = burst->now.mono_ns;

	if (queue->datagrams.first && now_ns >= queue->datagrams.first->paused_ns + COMMIT_WAIT_MS * NS_PER_MS)
		step_queue_send(serve, burst, mail_line_take(&queue->datagrams), MAIL_REFUSED);
	if (now_ns < queue->reported_ns + BUDGET_REPORT_MS * NS_PER_MS)
		return;
	queue->reported_ns = now_ns;
	if (has_owner)
		budget_report_progress(queue->owner);
	for (struct mail *mail = queue->asks.first; mail; mail = mail->next_free)
		budget_report_progress(mail);
}

static void
move_all(struct mail_line *to, struct mail_line *from, const struct now *now)
{
	for (struct mail *mail; (mail = mail_line_take(from)) != NULL;) {
		if (now)
			restart_timeouts(mail, now);
		mail_line_add(to, mail);
	}
}

/* A step that begins again goes behind the writes that have waited, so that restarts do not starve them. */
void
step_queue_disown(struct serve *serve, bool has_owner)
{
	if (has_owner)
		mail_line_add(&serve->steps.asks, serve->steps.owner);
	serve->steps.owner = NULL;
}

void
step_queue_release(struct serve *serve, const struct now *now)
{
	struct step_queue *queue = &serve->steps;
	struct mail_line later = serve->budget.writes;

	if (now) {
		serve->budget.writes = (struct mail_line){ NULL, NULL };
		move_all(&serve->budget.writes, &queue->datagrams, now);
		move_all(&serve->budget.writes, &queue->asks, now);
		move_all(&serve->budget.writes, &later, NULL);
	}
	queue->is_running = queue->is_closed = false;
	step_board_note_long_step(serve->config.steps, serve->config.worker, false);
}
