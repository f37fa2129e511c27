#include "slipringd/worker/worker.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>

#include "base/check.h"
#include "pubsub/message_ring.h"
#include "serve/timing.h"
#include "slipringd/worker/stray.h"
#include "slipringd/worker/transport.h"
#include "store/reclaim.h"

enum {
	MAILBOX_SIZE = 2 * WORKER_MAX * MAILS_MAX, /* a ring holds one less than its size */
	TICK_STEPS_BUSY = 4,
	TICK_STEPS_IDLE = 64,
	ROUNDS_AFTER_SLEEP = 64,
	WATCHING_SLEEP_US = 1000, /* clients are told so late that another worker has changed what they have cached */
};

#define CLOSE_NS NS_PER_MS /* work that comes so soon after other work follows it closely */

_Static_assert((MAILBOX_SIZE & (MAILBOX_SIZE - 1)) == 0, "ring sizes are powers of two");

static ON_WORKER void
take_mail(struct worker *w, struct mail *mail)
{
	if (mail->service == SERVICE_FRAME && !mail->done) {
		stray_accept(w, mail);
		return;
	}
	w->strays_out -= mail->service == SERVICE_FRAME;
	if (!host_accept(w->serve, &w->burst, w->counters, mail))
		CHECK(mailbox_send(w->mailboxes[mail->home], mail));
}

/* Mails from other workers become datagrams; our own, come home, are freed. */
static ON_WORKER uint32_t
mailbox_drain(struct worker *w)
{
	struct mail *mails[HOST_MAILS_MAX];
	uint32_t n = mailbox_receive(w->mailbox, (void **)mails, HOST_MAILS_MAX);

	host_prefetch(mails, n);
	for (uint32_t i = 0; i < n; i++)
		take_mail(w, mails[i]);
	return n;
}

static void
post_mails(struct worker *w)
{
	struct outbox *outbox = &w->burst.outbox;

	for (uint32_t i = 0; i < outbox->count;) {
		uint8_t to = outbox->mails[i].to;

		if (to == MAIL_CORE && w->guest.take)
			w->guest.take(w->guest.context, w->burst.now, outbox->mails[i++].mail);
		else
			i += mailbox_post(w->mailboxes[to], outbox, i);
	}
}

/* Replicas or the log are to get what was written in this round, and their thread may sleep. */
static ON_WORKER void
wake_core(struct worker *w)
{
	uint64_t news = w->config.serve.commit ? serve_news(w->serve) : 0;

	if (__builtin_expect(news == w->news, 1))
		return;
	w->news = news;
	if (w->mailboxes[MAIL_HOME_CORE])
		mailbox_kick(w->mailboxes[MAIL_HOME_CORE]);
	if (w->mailboxes[MAIL_HOME_LOG])
		mailbox_kick(w->mailboxes[MAIL_HOME_LOG]);
}

/* Other threads have messages to read, and may sleep. */
static ON_WORKER void
wake_readers(struct worker *w)
{
	for (uint32_t left = serve_take_wakes(w->serve); left != 0; left &= left - 1) {
		uint32_t reader = (uint32_t)__builtin_ctz(left);

		mailbox_kick(w->mailboxes[reader == MESSAGE_READER_CORE ? MAIL_HOME_CORE : reader]);
		w->after_peers |= reader != MESSAGE_READER_CORE; /* that worker may share this CPU */
	}
}

/* Sends the frames of threads that have no sender. Returns how many all threads have sent since the last round. */
static ON_WORKER uint32_t
peers_out(struct worker *w)
{
	struct peer_frame *frames[PEER_OUT_BURST];
	uint32_t n;

	if (__builtin_expect(!w->senders, 1))
		return 0;
	n = peer_io_out(w->peer_io, frames);
	if (n) {
		sender_send_frames(senders_at(w->senders, SENDER_WORKER), frames, n);
		peer_io_give(w->peer_io, frames, n);
	}
	return senders_collect(w->senders);
}

/* What other nodes sent goes to the control core; serve passes it over. */
static ON_WORKER uint32_t
peers_in(struct worker *w)
{
	if (__builtin_expect(!w->peer_io, 1))
		return 0;
	return peer_io_in(w->peer_io, w->config.serve.worker, w->burst.datagrams, w->burst.datagram_count, w->counters);
}

enum round { ROUND_EMPTY, ROUND_OF_PEERS /* nothing but frames from and to other nodes */, ROUND_BUSY };

/* Values were read before now. That matters only if other nodes may lead the slots later (serve/commit_wait.h). */
static ON_WORKER void
note_ran(struct worker *w)
{
	struct now now;

	if (__builtin_expect(!w->config.serve.lease_ns, 1))
		return;
	io_now(&now);
	w->burst.ran_ns = now.mono_ns;
}

static ON_WORKER void
note_answered(struct worker *w)
{
	struct now now;

	if (__builtin_expect(w->burst.timed_count == 0, 1))
		return;
	io_now(&now);
	timing_count(&w->burst, now.mono_ns, w->counters);
}

/* One round: each stage takes the whole burst. */
static ON_WORKER enum round
worker_poll(struct worker *w)
{
	struct burst *b = &w->burst;
	uint32_t peers, mails, frames, heard, streams;

	io_now(&b->now);
	if (w->standby.port)
		standby_step(w);
	b->datagram_count = w->stray_count = 0;
	peers = peers_out(w);
	mails = mailbox_drain(w);
	frames = transport_receive(w);
	heard = peers_in(w);
	streams = transport_turns(w);
	/* A request must not run at a time before it was sent: PTTL would exceed what another worker has just set. */
	if (frames + mails + streams > 0 && w->config.serve.worker_count > 1)
		io_now(&b->now);
	serve_parse(w->serve, b);
	serve_run(w->serve, b);
	note_ran(w);
	serve_compose(w->serve, b);
	b->reply_count += net_echo(b->datagrams, b->datagram_count, b->replies + b->reply_count);
	streams += transport_send(w);
	post_mails(w);
	wake_core(w);
	wake_readers(w);
	note_answered(w);
	w->unfinished = serve_tick(w->serve, &b->now, frames ? TICK_STEPS_BUSY : TICK_STEPS_IDLE);
	reclaim_quiescent();
	return frames + mails + streams > heard ? ROUND_BUSY : frames + peers > 0 ? ROUND_OF_PEERS : ROUND_EMPTY;
}

/* Packets that nothing is sent in are as good as new. */
static void
take_back(struct spares *spares, uint32_t used)
{
	for (uint32_t i = used; i < spares->used; i++)
		spares->pkts[i].disposition = PKT_PENDING;
	spares->used = used;
}

/* A client has its answer and may ask again at once: the worker polls for that, and keeps its CPU. */
static void
expect_more(struct worker *w)
{
	w->idle_rounds = 0;
	w->after_peers = false;
}

void
worker_run(void *worker, struct now now, struct mail *const *mails, uint32_t n)
{
	struct worker *w = worker;
	struct burst *b = &w->burst;
	uint32_t used = b->spares.used;

	role_worker_begin(); /* the guest's round is on this lcore */
	b->now = now;
	host_run(w->serve, b, w->counters, mails, n);
	note_ran(w);
	serve_compose(w->serve, b);
	if (b->reply_count > 0) {
		transport_send_replies(w);
		expect_more(w);
	} else {
		take_back(&b->spares, used);
	}
	post_mails(w);
	wake_readers(w);
	note_answered(w);
}

/* A round that found work: what came in it waited no longer than it took. */
static ON_WORKER void
count_busy(struct worker *w, uint64_t cycles)
{
	counter_add(w->counters, COUNTER_POLLS_BUSY, 1);
	counter_add(w->counters, COUNTER_BUSY_CYCLES, cycles);
	w->load.busy += cycles;
	durations_add(&w->counters->rounds, io_cycles_ns(cycles));
}

/* New connections follow the load of the last tenth of a second. */
static ON_WORKER void
publish_load(struct worker *w, uint64_t cycles, uint64_t period)
{
	if (cycles - w->load.since < period || !w->sock)
		return;
	sock_note_busy(w->sock, (uint8_t)(w->load.busy * 100 / (cycles - w->load.since)));
	w->load.since = cycles;
	w->load.busy = 0;
}

/* Who slept in vain, or for gossip, soon sleeps again. */
static void
soon_idle(struct worker *w)
{
	uint32_t all = w->config.idle_polls, few = all / 4 < ROUNDS_AFTER_SLEEP ? all / 4 : ROUNDS_AFTER_SLEEP;

	if (w->idle_rounds > all - few)
		w->idle_rounds = all - few;
}

/*
 * Only work that follows other work closely earns a full period of polling. After an occasional request, polling finds
 * nothing. On a shared CPU it also delays the next request by a millisecond, because the scheduler makes a thread that
 * has used the CPU for so long wait for the others.
 */
static void
stay_awake(struct worker *w)
{
	uint64_t now_ns = w->burst.now.mono_ns;

	if (now_ns < w->busy_ns + CLOSE_NS)
		w->idle_rounds = 0;
	else
		soon_idle(w);
	w->busy_ns = now_ns;
}

/* Until a connection's timer is due, at most as long as may be slept. */
static ON_WORKER uint32_t
sleep_us(const struct worker *w)
{
	uint64_t deadline = transport_deadline(w), now = w->burst.now.mono_ns;
	uint64_t left = deadline <= now ? 0 : (deadline - now + NS_PER_US - 1) / NS_PER_US;
	uint64_t most = now_earlier(w->config.idle_sleep_ms, serve_due_in_ms(w->serve, &w->burst.now)) * 1000ull;

	if (most > WATCHING_SLEEP_US && serve_is_watching(w->serve))
		most = WATCHING_SLEEP_US;
	return (uint32_t)(left < most ? left : most);
}

/*
 * Yields the CPU to other nodes that share it: in the first empty round after frames from or to them, and while the
 * guest polls for an answer. Otherwise the receiver of a message would wait until this worker sleeps
 * (bench/bench_forward.c).
 */
static ON_WORKER void
idle(struct worker *w)
{
	uint32_t wait_us, guest_us;

	if (w->config.idle == WORKER_BUSY)
		return;
	if (w->after_peers)
		sched_yield();
	w->after_peers = false;
	if (++w->idle_rounds < w->config.idle_polls || w->unfinished)
		return;
	wait_us = sleep_us(w);
	guest_us = w->guest.round ? w->guest.wait_us(w->guest.context) : wait_us;
	if (guest_us == 0 || wait_us == 0) {
		sched_yield();
		return;
	}
	counter_add(w->counters, COUNTER_SLEEPS, 1);
	reclaim_offline(); /* else grace periods wait for the sleeper */
	transport_wait(w, guest_us < wait_us ? guest_us : wait_us);
	reclaim_online();
	soon_idle(w);
}

static ON_WORKER bool
guest_round(struct worker *w, enum round round)
{
	return w->guest.round && host_core_is_due(&w->host, round == ROUND_EMPTY) && w->guest.round(w->guest.context);
}

int
worker_main(void *argument)
{
	const uint64_t load_period = io_cycles_hz() / 10;
	struct worker *w = argument;

	role_worker_begin();
	prctl(PR_SET_TIMERSLACK, 1); /* the default of 50 us would be added to every sleep */
	reclaim_register();
	transport_acquire(w);
	while (!atomic_load_explicit(&w->stop, memory_order_relaxed)) {
		uint64_t start = io_cycles();
		enum round round;

		publish_load(w, start, load_period);
		round = worker_poll(w);
		counter_add(w->counters, COUNTER_POLLS, 1);
		if (round != ROUND_EMPTY) {
			if (round == ROUND_BUSY)
				stay_awake(w);
			else
				soon_idle(w);
			w->after_peers |= round == ROUND_OF_PEERS;
			count_busy(w, io_cycles() - start);
		} else if (w->unfinished) {
			w->load.busy += io_cycles() - start;
		}
		if (!guest_round(w, round) && round == ROUND_EMPTY)
			idle(w);
	}
	transport_release(w);
	reclaim_unregister();
	return 0;
}

int
worker_refuse(void *argument)
{
	struct worker *w = argument;

	role_worker_begin();
	transport_acquire(w);
	transport_open_card(w, false);
	while (!atomic_exchange(&w->stop, false))
		if (transport_refuse(w) == 0)
			io_wait(NULL, w->mailbox, 1);
	transport_open_card(w, true);
	transport_release(w);
	return 0;
}

static bool
take_burst(struct burst *b)
{
	b->requests = calloc(BURST_REQUESTS_MAX, sizeof *b->requests);
	b->responses = calloc(BURST_REQUESTS_MAX, sizeof *b->responses);
	b->replies = calloc(BURST_MAX + SPARE_MAX, sizeof *b->replies);
	b->spares.pkts = calloc(SPARE_MAX, sizeof *b->spares.pkts);
	return b->requests && b->responses && b->replies && b->spares.pkts;
}

static void
give_burst(struct burst *b)
{
	free(b->requests);
	free(b->responses);
	free(b->replies);
	free(b->spares.pkts);
}

struct worker *
worker_create(const struct worker_config *config, struct port *port, struct counters *counters,
    struct error *error)
{
	struct worker *w = aligned_alloc(64, (sizeof *w + 63) / 64 * 64);
	char name[32];

	error_set(error, STATUS_NO_MEMORY, "no memory for worker %u", config->serve.worker);
	if (!w)
		return NULL;
	memset(w, 0, sizeof *w);
	w->config = *config;
	w->port = port;
	w->standby = config->standby;
	w->counters = counters;
	snprintf(name, sizeof name, "mailbox%u", config->serve.worker);
	w->mailbox = mailbox_create(name, MAILBOX_SIZE, error);
	w->serve = w->mailbox ? serve_create(&config->serve, error) : NULL;
	if (w->serve && take_burst(&w->burst) && transport_create(w, error) == STATUS_OK)
		return w;
	worker_destroy(w);
	return NULL;
}

void
worker_connect(struct worker *w, struct worker *const *workers, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		w->mailboxes[i] = workers[i]->mailbox;
}

void
worker_connect_local(struct worker *w, struct mailbox *local)
{
	w->mailboxes[MAIL_HOME_LOCAL] = local;
}

void
worker_connect_core(struct worker *w, struct peer_io *io, struct senders *senders, struct mailbox *slots)
{
	w->peer_io = io;
	w->senders = w->config.serve.worker == 0 ? senders : NULL;
	w->mailboxes[MAIL_HOME_CORE] = slots;
}

void
worker_connect_log(struct worker *w, struct mailbox *log)
{
	w->mailboxes[MAIL_HOME_LOG] = log;
}

void
worker_connect_guest(struct worker *w, const struct worker_guest *guest)
{
	w->guest = *guest;
}

void
worker_destroy(struct worker *w)
{
	give_burst(&w->burst);
	if (w->serve)
		serve_destroy(w->serve);
	transport_destroy(w);
	if (w->mailbox)
		mailbox_destroy(w->mailbox);
	free(w);
}

void
worker_stop(struct worker *w)
{
	atomic_store_explicit(&w->stop, true, memory_order_relaxed);
	mailbox_kick(w->mailbox);
}

bool
worker_close(struct worker *w, enum tcp_stopping how, uint32_t *left)
{
	uint64_t closed = atomic_load_explicit(&w->closed, memory_order_relaxed);

	*left = 0;
	if (!w->tcp && !w->sock)
		return true;
	atomic_store_explicit(&w->closing, how, memory_order_relaxed);
	mailbox_kick(w->mailbox); /* it may sleep, and is to look again */
	*left = (uint32_t)closed;
	return closed >> 32 == how;
}
