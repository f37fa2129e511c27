#include "base/check.h"
#include "proto/native/sealed.h"
#include "serve/admit_native.h"
#include "serve/condition.h"
#include "serve/flush.h"
#include "serve/notify/notify.h"
#include "serve/notify/track_keys.h"
#include "serve/redis/pages/sweep.h"
#include "serve/repair.h"
#include "serve/replica_read.h"
#include "serve/state.h"
#include "store/reap.h"

static ON_WORKER bool
parse_native(struct serve *serve, struct burst *burst, struct frame *frame)
{
	struct datagram *datagram = frame->datagram;
	enum native_verdict verdict = native_parse(datagram, &burst->now, frame,
	    burst->requests + burst->request_count, FRAME_OPS_MAX);
	/* The answer carries the present cookie; most requests do too, so it is computed once for both. Another node puts its own there. */
	uint64_t fresh = datagram->mail && datagram->mail->forwarded ? 0 : admit_cookie(&serve->admit, &datagram->peer);

	if (!datagram->mail && !admit_native(serve, burst, frame, verdict, fresh))
		return false;
	CHECK(verdict == NATIVE_OK); /* the home worker has parsed the frame of a mail before */
	if (datagram->mail && frame->authenticated)
		frame->key = datagram->mail->key;
	frame->cookie = fresh;
	return true;
}

static ON_WORKER bool
parse(struct serve *serve, struct burst *burst, struct frame *frame)
{
	struct datagram *datagram = frame->datagram;

	if (__builtin_expect(datagram->mail != NULL, 0) && datagram->mail->ask) {
		ask_parse(burst, frame);
		if (__builtin_expect(serve->tracks.remote_watch != 0, 0) && datagram->mail->home == MAIL_HOME_CORE)
			track_foreign(serve, burst->requests + frame->first, frame->count);
		return true;
	}
	/* A mail has the frame as its home worker has opened it. */
	if (datagram->service == SERVICE_NATIVE && __builtin_expect(serve->sessions != NULL, 0) && !datagram->mail &&
	    sealed_is_claimed(datagram->payload, datagram->payload_len))
		return admit_sealed(serve, burst, frame);
	if (datagram->service == SERVICE_NATIVE)
		return parse_native(serve, burst, frame);
	return false; /* another stage answers it */
}

/* Returns whether writes are refused. */
static bool
see_disk(struct serve *serve)
{
	serve->log_failed = serve->config.persistence->failed;
	serve->refuses_writes = serve->log_failed || serve->config.persistence->full;
	return serve->refuses_writes;
}

void
serve_see_table(struct serve *serve, const struct now *now)
{
	const struct serve_ring *former = serve->ring;

	serve->ring = atomic_load_explicit(serve->config.ring, memory_order_acquire);
	if (__builtin_expect(serve->ring != former, 0)) {
		sweep_see_slots(serve);
		reap_recall(serve->shard); /* a new leader purges fields before its first read */
	}
	serve->epoch = serve->ring ? serve->ring->epoch : 0;
	serve->strict = (serve->config.persistence && see_disk(serve)) || (serve->ring && serve->ring->strict);
	serve->now = *now;
	serve->refusal = (uint8_t)condition_refusal(serve);
	serve->repairs = repair_is_due(serve);
	if (__builtin_expect(serve->restaged.count > 0, 0) && serve->ring && !serve->ring->unfinished)
		seen_clear(&serve->restaged);
	if (doubt_has_any(&serve->doubts))
		doubt_see_epoch(&serve->doubts, serve->ring ? serve->ring->snapshot.topology.epoch : 0);
	if (serve->config.commit && serve->copied != (serve->ring && serve->ring->copied))
		commit_wait_switch(serve, now);
	if (__builtin_expect(serve->ring && serve->ring->serial != serve->ring_serial, 0)) {
		serve->ring_serial = serve->ring->serial;
		replica_see_table(serve);
	}
}

static bool
is_of_http_client(const struct burst *burst, const struct frame *frame)
{
	return frame->datagram->mail->home == MAIL_HOME_LOCAL && op_has_key(burst->requests[frame->first].op);
}

static ON_WORKER void
count_arrivals(struct serve *serve, const struct burst *burst, uint32_t count)
{
	counter_add(serve->config.counters, COUNTER_COMMANDS, count);
	if (!serve_is_monitored(serve))
		return;
	for (const struct frame *frame = burst->frames; frame < burst->frames + burst->frame_count; frame++)
		if (!frame->datagram->mail)
			monitor_show(serve, &burst->now, &frame->datagram->peer, burst->requests + frame->first,
			    frame->count);
}

/* Returns whether memcached datagrams are left. */
static ON_WORKER bool
parse_datagrams(struct serve *serve, struct burst *burst)
{
	struct datagram *datagram = burst->datagrams, *end = datagram + burst->datagram_count;
	struct frame *frame = burst->frames;
	uint32_t mailed = 0; /* requests that were counted where they arrived */
	bool has_passes = false;

	for (; datagram < end; datagram++) {
		frame->datagram = datagram;
		frame->first = burst->request_count;
		frame->service = datagram->service;
		frame->is_put_off = frame->uncommitted = frame->rereads = false;
		frame->turn = NULL;
		frame->flush_mail = NULL;
		if (!parse(serve, burst, frame)) {
			has_passes |= datagram->service == SERVICE_MEMCACHED;
			continue;
		}
		frame->proven = true;
		frame->stamp = 0;
		if (__builtin_expect(datagram->mail != NULL, 0)) {
			timing_take_over(frame, datagram->mail);
			mailed += is_of_http_client(burst, frame) ? 0 : frame->count;
		}
		burst->request_count += frame->count;
		frame++;
	}
	burst->frame_count = (uint32_t)(frame - burst->frames);
	if (burst->request_count > mailed)
		count_arrivals(serve, burst, burst->request_count - mailed);
	return has_passes;
}

void
serve_parse(struct serve *serve, struct burst *burst)
{
	bool has_passes;

	burst->request_count = burst->reply_count = burst->outbox.count = burst->pass_count = burst->timed_count = 0;
	if (__builtin_expect(serve->jobs.mails.first != NULL, 0))
		job_queue_continue(serve, burst);
	if (__builtin_expect(serve->config.ring != NULL, 0))
		serve_see_table(serve, &burst->now);
	else if (__builtin_expect(serve->config.persistence != NULL, 0))
		serve->strict = see_disk(serve);
	flush_if_due(serve, &burst->now);
	if (__builtin_expect(notify_is_due(serve), 0))
		notify_begin_burst(serve, burst);
	serve->room_kept = 0;
	if (__builtin_expect(serve->budget.active, 0))
		budget_begin_burst(serve, burst);
	admit_turn(&serve->admit, &burst->now);
	has_passes = parse_datagrams(serve, burst);
	if (timing_is_due(&serve->timing, burst->now.mono_ns, burst->request_count))
		timing_stamp_burst(&serve->timing, burst);
	if (has_passes || serve->datagram_passes.ready.first)
		datagram_passes_parse(serve, burst);
	if (burst->turn_count > 0)
		streams_parse(serve, burst);
}

void
serve_accept(struct mail *mail, struct pkt *spare, struct datagram *datagram)
{
	datagram->pkt = spare;
	datagram->payload = mail->payload;
	datagram->payload_len = mail->payload_len;
	datagram->service = mail->service;
	datagram->mail = mail;
	datagram->peer = mail->peer;
}
