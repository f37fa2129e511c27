/*
 * Keeps a forwarded batch from timing out while it waits for its turns at the owner (serve/budget.h).
 *
 * A worker whose queue moves sets `progressed` in the mails that wait there. The core collects these flags and reports
 *   to each asking node. So a worker that hangs or cannot commit extends no deadline.
 */
#include "forward/state.h"

#define REPORT_NS (FORWARD_PATIENCE_NS / 8)

void
forward_working_on_report(struct forward *forward, struct now now, uint64_t from, uint64_t id)
{
	struct forward_call *call = forward_call_find(forward, id);

	if (call && call->member == from && call->job->ask)
		forward_extend(forward, now, call->job);
}

/* A mail may have come home since its flag was set. Its call has ended then, and the asker ignores the report. */
void
forward_working_report(struct forward *forward, struct now now)
{
	if (forward->mails.out == 0 || now.mono_ns < forward->working_ns)
		return;
	forward->working_ns = now.mono_ns + REPORT_NS;
	for (uint32_t i = 0; i < forward->mails.fresh; i++) {
		struct forward_frame *frame = (struct forward_frame *)mail_pool_at(&forward->mails, i);

		if (!atomic_exchange_explicit(&frame->mail.progressed, false, memory_order_relaxed))
			continue;
		if (frame->member == forward->config.self)
			forward_working_on_report(forward, now, frame->member, frame->call);
		else
			forward_notify(forward, (struct forward_notice){ .member = frame->member, .call = frame->call,
			    .ops = UINT64_MAX, .kind = CALL_WORKING });
	}
}
