/* run_pace.c - how much of a frame runs in this round, given the budget, free memory and a long step (run.h). */
#include "serve/run.h"

#include "serve/notify/notify.h"
#include "serve/room.h"

void
run_plan_datagram(struct run *run, uint32_t place)
{
	struct budget_slice slice;

	run->planned_end = run->frame_end;
	if (run->frame->service != SERVICE_NATIVE || run->frame->datagram->mail || place >= run->wait_from)
		return;
	slice = budget_plan_frame(run->serve, run->burst, run->frame, place);
	budget_charge_writes(run->serve, run->now, slice.work);
	run->wait_from = place + slice.count;
}

/* The mail's frame does not run in this round. */
static void
return_mail(struct run *run, const struct mail *mail)
{
	run->frame->is_put_off = true;
	run->frame->paused_at = mail->first_op;
}

/* Requests of other slices of a mail are neither executed nor answered now. */
static void
leave_out(struct run *run, uint32_t from, uint32_t end)
{
	for (uint32_t i = from; i < end; i++) {
		run->burst->requests[i].flags |= REQUEST_FOREIGN;
		run->burst->requests[i].op = OP_NONE;
	}
}

void
run_pause_mail(struct run *run, struct mail *mail, uint32_t end)
{
	struct frame *frame = run->frame;

	if (end == run->from) {
		return_mail(run, mail);
	} else {
		leave_out(run, end, run->frame_end);
		frame->paused_at = (uint16_t)(end - frame->first);
	}
	mail->budget = MAIL_PAUSED;
}

void
run_await_installation(struct run *run, uint32_t end)
{
	struct mail *mail = run->frame->datagram->mail;

	if (!mail || (end == run->frame_end && run->serve->commit_wait))
		return;
	mail->step.waits = true;
	if (mail->budget != MAIL_PAUSED || end < run->frame->first + run->frame->paused_at)
		run_pause_mail(run, mail, end);
}

static ON_WORKER struct budget_slice
plan_frame(struct run *run)
{
	uint32_t count = run->frame_end - run->from;

	if (!budget_applies(run->burst->requests + run->from, count))
		return (struct budget_slice){ count, 0 };
	return budget_plan_frame(run->serve, run->burst, run->frame, run->from);
}

static bool
meets_long_step(const struct run *run)
{
	return __builtin_expect(run->serve->steps.is_running, 0) &&
	    step_queue_delays(run->serve, run->burst->requests + run->from, run->frame_end - run->from);
}

/* Runs as much of a mail as the budget allows. If that finds no room, the mail goes back to the mailbox. */
static ON_WORKER void
begin_mail(struct run *run, struct mail *mail)
{
	struct budget_slice slice;

	run->from += mail->first_op;
	if (mail->ask)
		ask_prefetch_answers(mail);
	leave_out(run, run->frame->first, run->from);
	if (mail->budget == MAIL_REFUSED) {
		run->wait_from = run->from;
		return;
	}
	if (meets_long_step(run) && !step_queue_is_owner(run->serve, mail)) {
		mail->step.waits = true;
		run_pause_mail(run, mail, run->from);
		return;
	}
	slice = plan_frame(run);
	if (room_lacks(run->serve, run->now, run->burst->requests + run->from, slice.count) &&
	    room_waits(run->serve, run->now, mail)) {
		return_mail(run, mail);
		return;
	}
	run->has_turn = mail->budget == MAIL_GRANTED;
	mail->budget = MAIL_RUNNING;
	if (slice.work != 0)
		budget_charge_writes(run->serve, run->now, slice.work);
	if (run->from + slice.count < run->frame_end) {
		mail->room_since_ns = 0; /* each slice may wait for room */
		run_pause_mail(run, mail, run->from + slice.count);
	}
}

/* If a native frame finds no room, its writes for this worker wait. Passes were asked about before (ask.h). */
static ON_WORKER void
wait_for_room(struct run *run)
{
	if (!frame_is_own_pass(run->frame) &&
	    room_lacks(run->serve, run->now, run->burst->requests + run->from, plan_frame(run).count) &&
	    run->serve->mails.out < MAILS_MAX)
		run->wait_from = run->from;
}

void
run_begin_rare_frame(struct run *run, struct mail *mail)
{
	if (serve_shares_writes(run->serve))
		shard_group(run->serve->shard, true); /* a transaction is one frame */
	if (run->watched)
		track_author(run->serve, run->frame);
	if (mail)
		begin_mail(run, mail);
	else if (meets_long_step(run))
		run->wait_from = run->from; /* a pass gets here only if there was no memory to wait in */
	else if (run->tight)
		wait_for_room(run);
}
