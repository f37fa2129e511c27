#include "tests/sim/nodes/workers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/prng.h"
#include "serve/commit_wait.h"
#include "serve/state.h"
#include "tests/support/aligned.h"

enum { SPARES = 64, TICK_STEPS_BUSY = 4, TICK_STEPS_IDLE = 64 };

void
workers_start(struct workers *workers, struct serve_config *config)
{
	struct serving *servings[WORKERS_MAX];
	struct error error;

	CHECK(workers->count <= WORKERS_MAX);
	config->worker_count = workers->count;
	config->store = workers->store;
	for (uint32_t i = 0; i < workers->count; i++) {
		workers->at[i] = calloc_aligned(sizeof *workers->at[i]);
		CHECK(workers->at[i]);
		servings[i] = &workers->at[i]->s;
		if (config->connections_max > 0)
			pipes_init(&workers->at[i]->pipes);
	}
	CHECK(serving_start(servings, workers->count, config, &error));
}

void
workers_stop(struct workers *workers)
{
	for (uint32_t i = 0; i < workers->count; i++)
		serve_destroy(workers->at[i]->s.serve);
	for (uint32_t i = 0; i < workers->count; i++) {
		pipes_deinit(&workers->at[i]->pipes);
		free(workers->at[i]);
	}
}

static void
inbox_add(struct inbox *inbox, struct mail *mail)
{
	CHECK(inbox->count < INBOX_MAX);
	inbox->mails[inbox->count++] = mail;
}

void
workers_send(struct workers *workers, struct mail *mail, uint32_t to)
{
	if (to == MAIL_HOME_LOCAL) {
		workers->on_home(workers->context, workers->node, mail);
	} else if (to == MAIL_CORE) {
		inbox_add(&workers->core, mail);
	} else if (to == MAIL_HOME_LOG) {
		inbox_add(&workers->log, mail);
	} else {
		CHECK(to < workers->count);
		inbox_add(&workers->at[to]->inbox, mail);
	}
}

bool
workers_receive(struct workers *workers, uint32_t worker, const struct endpoint *peer, const uint8_t *bytes,
    uint16_t len)
{
	struct worker_model *w = workers->at[worker];
	struct wire_frame *frame = &w->frames[w->frame_count];

	if (w->frame_count == FRAMES_MAX)
		return false;
	CHECK(PKT_UDP_PAYLOAD_OFFSET + len <= SERVING_ROOM);
	frame->peer = *peer;
	frame->len = len;
	memcpy(frame->bytes + PKT_UDP_PAYLOAD_OFFSET, bytes, len);
	w->frame_count++;
	return true;
}

uint64_t
workers_progress_ns(const struct workers *workers)
{
	uint64_t last_ns = 0;

	for (uint32_t i = 0; i < workers->count; i++) {
		const struct commit_wait *wait = workers->at[i]->s.serve->commit_wait;

		if (wait && wait->progress_ns > last_ns)
			last_ns = wait->progress_ns;
	}
	return last_ns;
}

void
workers_commit(struct workers *workers)
{
	for (uint32_t i = 0; i < workers->count; i++)
		shard_commit(store_shard(workers->store, i), shard_written(store_shard(workers->store, i)));
}

/* --- a round -------------------------------------------------------------------------------------- */

/* Takes mails from the inbox. Returns how many were new, not counting mails that the worker had sent to itself. */
static uint32_t
take_mails(struct workers *workers, struct worker_model *w)
{
	uint32_t taken = 0, own;

	while (taken < w->inbox.count && taken < HOST_MAILS_MAX) {
		struct mail *mail = w->inbox.mails[taken++];

		if (serving_mail(&w->s, mail))
			workers_send(workers, mail, mail->home);
	}
	w->inbox.count -= taken;
	for (uint32_t i = 0; i < w->inbox.count; i++)
		w->inbox.mails[i] = w->inbox.mails[taken + i];
	own = taken < w->own_mails ? taken : w->own_mails;
	w->own_mails -= own;
	return taken - own;
}

static uint32_t
take_frames(struct worker_model *w)
{
	struct burst *burst = &w->s.burst;
	uint32_t taken = 0;

	for (; taken < w->frame_count && burst->datagram_count < BURST_MAX; taken++) {
		struct wire_frame *frame = &w->frames[taken];

		frame->pkt = (struct pkt){ .data = frame->bytes, .room = SERVING_ROOM,
			.len = (uint16_t)(PKT_UDP_PAYLOAD_OFFSET + frame->len) };
		burst->datagrams[burst->datagram_count++] = (struct datagram){ .pkt = &frame->pkt,
			.service = SERVICE_NATIVE,
			.payload = frame->bytes + PKT_UDP_PAYLOAD_OFFSET,
			.payload_len = frame->len,
			.peer = frame->peer };
	}
	return taken;
}

/* Sends the replies and mails of a burst. */
static void
send_burst(struct workers *workers, uint32_t worker)
{
	struct worker_model *w = workers->at[worker];
	const struct burst *burst = &w->s.burst;

	for (uint32_t i = 0; i < burst->reply_count; i++)
		workers->on_reply(workers->context, workers->node, &burst->replies[i]);
	for (uint32_t i = 0; i < burst->outbox.count; i++) {
		struct mail *mail = burst->outbox.mails[i].mail;
		uint32_t to = burst->outbox.mails[i].to;

		w->own_mails += to == worker;
		w->busy |= to != worker;
		if (to == MAIL_CORE && worker == 0 && workers->guest)
			node_logic_take(workers->guest, burst->now, mail);
		else
			workers_send(workers, mail, to);
	}
	for (uint32_t left = serve_take_wakes(w->s.serve); left != 0; left &= left - 1) {
		uint32_t reader = (uint32_t)__builtin_ctz(left);

		*(reader == MESSAGE_READER_CORE ? &workers->core_woken : &workers->at[reader]->woken) = true;
	}
}

static void
parse_burst(struct workers *workers, struct worker_model *w, struct now now)
{
	struct burst *burst = &w->s.burst;
	uint32_t mails;

	burst->datagram_count = 0;
	w->woken = false;
	mails = take_mails(workers, w);
	w->frames_taken = take_frames(w);
	pipes_before(&w->pipes, burst);
	w->busy = mails + w->frames_taken + burst->turn_count > 0;
	/* As in worker_poll(): a request that came during a stall must not see a key that has expired for others. */
	if (w->busy && workers->count > 1)
		burst->now = now;
	serve_parse(w->s.serve, burst);
}

static void
answer_burst(struct workers *workers, uint32_t worker)
{
	struct worker_model *w = workers->at[worker];
	struct burst *burst = &w->s.burst;

	serve_compose(w->s.serve, burst);
	pipes_after(&w->pipes, burst);
	send_burst(workers, worker);
	w->frame_count -= w->frames_taken;
	memmove(w->frames, w->frames + w->frames_taken, w->frame_count * sizeof *w->frames);
	workers->core_woken |= serve_news(w->s.serve) != w->written;
	workers->log_woken |= serve_news(w->s.serve) != w->written;
	w->written = serve_news(w->s.serve);
	w->unfinished = serve_tick(w->s.serve, &burst->now, w->busy ? TICK_STEPS_BUSY : TICK_STEPS_IDLE);
	w->unfinished |= w->own_mails > 0;
	w->woken |= commit_wait_is_due(w->s.serve) && !w->s.serve->asks.foreign.first;
	grace_quiescent(&workers->grace, worker);
}

bool
workers_step(struct workers *workers, uint32_t worker, struct now now)
{
	struct worker_model *w = workers->at[worker];

	switch (w->step) {
	case WORKER_BEGIN:
		grace_quiescent(&workers->grace, worker);
		serving_begin(&w->s, now, SPARES);
		break;
	case WORKER_PARSE:
		parse_burst(workers, w, now);
		break;
	case WORKER_RUN:
		serve_run(w->s.serve, &w->s.burst);
		break;
	case WORKER_READ_CLOCK:
		w->s.burst.ran_ns = now.mono_ns;
		break;
	case WORKER_ANSWER:
		answer_burst(workers, worker);
		w->step = WORKER_BEGIN;
		return true;
	}
	w->step++;
	return false;
}

void
workers_host(struct workers *workers, const struct node_action *action, struct now now)
{
	struct worker_model *w = workers->at[0];
	struct burst *burst = &w->s.burst;

	serving_begin(&w->s, workers->guest->now, SPARES);
	host_run(w->s.serve, burst, &w->s.counters, action->mails, action->count);
	burst->ran_ns = now.mono_ns;
	serve_compose(w->s.serve, burst);
	send_burst(workers, 0);
}

bool
workers_has_work(struct worker_model *w)
{
	return w->step != WORKER_BEGIN || w->woken || w->busy || w->inbox.count > w->own_mails || w->frame_count > 0 ||
	    pipes_ready(&w->pipes);
}

void
workers_print(const struct workers *workers)
{
	uint64_t mailed = 0, forwarded = 0, run = 0, steps = 0, cancelled = 0;

	for (uint32_t i = 0; i < workers->count; i++) {
		mailed += counter_read(&workers->at[i]->s.counters, COUNTER_MAIL_SENT);
		forwarded += counter_read(&workers->at[i]->s.counters, COUNTER_FORWARD_SENT);
		run += counter_read(&workers->at[i]->s.counters, COUNTER_MAIL_RUN);
		steps += counter_read(&workers->at[i]->s.counters, COUNTER_LONG_STEPS);
		cancelled += counter_read(&workers->at[i]->s.counters, COUNTER_LONG_STEPS_CANCELLED);
	}
	printf("n%u has %u workers; operations mailed to other workers: %" PRIu64 ", to other nodes: %" PRIu64
	       ", executed from mails: %" PRIu64 "; long steps: %" PRIu64 ", cancelled: %" PRIu64 "\n",
	    workers->node + 1u, workers->count, mailed, forwarded, run, steps, cancelled);
}

const char *
workers_leak(const struct workers *workers)
{
	for (uint32_t i = 0; i < workers->count; i++) {
		struct worker_model *w = workers->at[i];
		const struct serve *serve = w->s.serve;

		blocks_check(&w->pipes.blocks);
		for (uint32_t k = 0; k < PIPES_MAX; k++)
			if (w->pipes.at[k].open || serve->streams.table[k].service)
				return "a stream";
		if (serve_waits(serve))
			return "an answer that waits for a commit";
		if (serve->asks.local.first || serve->asks.foreign.first)
			return "a pass that waits for a mail";
		if (serve->mails.out > 0)
			return "a mail";
		if (w->pipes.blocks.used > 0)
			return "a connection's block";
	}
	return NULL;
}

bool
workers_is_waiting(const struct workers *workers, const struct pipes *pipes, struct connection id)
{
	for (uint32_t i = 0; !pipes->in_round && i < workers->count; i++) {
		const uint8_t state = workers->at[i]->s.serve->waiters.table[id.index].state;

		if (&workers->at[i]->pipes == pipes)
			return state != WAITER_NONE && state != WAITER_TRYING;
	}
	return false;
}
