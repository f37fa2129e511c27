/*
 * Read repair on the control core. A worker returns a frame that reads keys which this node may have evicted
 *   (serve/repair.h). The frame waits here until the replicas have been asked for each of these keys. It is then run,
 *   whatever they answered.
 */
#include "base/check.h"
#include "forward/state.h"

void
forward_repair_hold(struct forward *forward, struct mail *mail)
{
	((struct forward_frame *)mail)->repairs = 0;
	mail_line_add(&forward->missing, mail);
}

static const struct request *
find_request(const struct forward *forward, uint32_t count, uint32_t index)
{
	for (uint32_t i = 0; i < count; i++)
		if (forward->requests[i].index == index)
			return &forward->requests[i];
	return NULL;
}

bool
forward_repair_next(struct forward *forward, struct now now, struct forward_wanted *wanted)
{
	struct mail *mail = forward->missing.first;
	struct forward_frame *frame = (struct forward_frame *)mail;
	const struct request *request;
	uint32_t index, count;

	if (!mail)
		return false;
	index = (uint32_t)__builtin_ctzll(mail->missed);
	mail->missed &= mail->missed - 1;
	frame->repairs++;
	if (mail->missed == 0)
		mail_line_take(&forward->missing);
	if (mail->ask)
		request = &mail->ask->requests[index];
	else
		request = forward_parse(forward, now, mail, &count) ? find_request(forward, count, index) : NULL;
	CHECK(request);
	*wanted = (struct forward_wanted){ .key = request->key, .tag = (uint64_t)(uintptr_t)frame };
	return true;
}

void
forward_repair_done(struct forward *forward, uint64_t tag)
{
	struct forward_frame *frame = (struct forward_frame *)(uintptr_t)tag;
	struct mail *mail = &frame->mail;

	CHECK(frame->repairs > 0);
	if (--frame->repairs > 0 || mail->missed != 0)
		return;
	mail->repaired = true;
	mail->done = false;
	mail->stale = mail->reply_len = 0;
	forward_mail_to(forward, mail, mail->to);
}
