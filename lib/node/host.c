#include "node/host.h"

#include "base/prefetch.h"
#include "serve/ask.h"
#include "serve/job_queue.h"

/* Each step needs what the one before has loaded, so the misses of all mails overlap three times. */
void
host_prefetch(struct mail *const *mails, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		prefetch_write_all(mails[i], offsetof(struct mail, key));
	for (uint32_t i = 0; i < count; i++)
		if (mails[i]->ask)
			prefetch_read_all(mails[i]->ask, sizeof(struct ask));
	for (uint32_t i = 0; i < count; i++)
		if (mails[i]->ask)
			ask_prefetch(mails[i]);
}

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
	spare = mail->ask ? &burst->no_packet : spares_take(&burst->spares);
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
