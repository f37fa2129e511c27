#include "node/host.h"

#include "serve/job_queue.h"

bool
host_accept(struct serve *serve, struct burst *burst, struct counters *counters, struct mail *mail)
{
	struct pkt *spare;

	if (mail->done) {
		serve_home(serve, burst, mail);
		return true;
	}
	if (mail->service == SERVICE_COPY)
		return !job_queue_offer(serve, &burst->now, mail);
	spare = spares_take(&burst->spares);
	if (!spare) {
		counters_bump(&counters->drops[DROP_NO_SPARE], 1);
		mail->done = true;
		return false;
	}
	serve_accept(mail, spare, &burst->datagrams[burst->datagram_count++]);
	return true;
}

void
host_run(struct serve *serve, struct burst *burst, struct counters *counters, struct mail *const *mails, uint32_t count)
{
	struct mail *finished[BURST_MAX];
	uint32_t finished_count = 0;

	burst->datagram_count = burst->turn_count = 0;
	for (uint32_t i = 0; i < count; i++)
		if (!host_accept(serve, burst, counters, mails[i]))
			finished[finished_count++] = mails[i];
	serve_parse(serve, burst); /* it empties the outbox */
	for (uint32_t i = 0; i < finished_count; i++)
		outbox_add(&burst->outbox, finished[i], finished[i]->home);
	serve_run(serve, burst);
}
