/*
 * repl_worker_rig.h - a node with two workers whose slots have replicas on other nodes. The test plays the control
 *   core: it commits writes and gives the workers replication jobs.
 */
#ifndef TESTS_REPL_WORKER_RIG_H
#define TESTS_REPL_WORKER_RIG_H

#define RIG_STAGED_MAX 256
#include "proto/peer/feature.h"
#include "tests/unit/stream_rig.h"

#include "proto/peer/change.h"

enum { WORKERS = 2, EPOCH = 40 };

static struct serve_ring rings[2];
static const struct serve_ring *_Atomic published;
static _Atomic uint64_t commits[WORKERS], lease_ns;
static unsigned turn;

static inline void
configure(struct serve_config *config)
{
	rig_stream_config(config);
	config->memcached_allow_count = 1; /* a prefix of no bits */
	config->ring = &published;
	config->commit = commits;
	config->lease_ns = &lease_ns;
}

/* Publishes a table in which this node leads all slots but `except_slot`; SLOT_COUNT: all of them. */
static inline const struct serve_ring *
publish(uint64_t epoch, bool copied, uint32_t except_slot)
{
	struct serve_ring *ring = &rings[++turn % 2];

	memset(ring, 0, sizeof *ring);
	ring->snapshot.topology.epoch = epoch;
	ring->snapshot.feature_level = FEATURE_LATEST;
	ring->epoch = (uint32_t)epoch;
	ring->copied = copied;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		if (slot != except_slot)
			slot_set_add(&ring->own, (uint16_t)slot);
	atomic_store(&published, ring);
	return ring;
}

static inline int
start(void **state)
{
	(void)state;
	atomic_store(&published, NULL);
	for (uint32_t w = 0; w < WORKERS; w++)
		atomic_store(&commits[w], 0);
	rig_streams_start_with(WORKERS, configure);
	rig_prove();
	atomic_store(&lease_ns, rig.now.mono_ns + 3600 * NS_PER_SEC);
	publish(EPOCH, true, SLOT_COUNT);
	return 0;
}

static inline void
poll_all(uint32_t rounds)
{
	for (; rounds > 0; rounds--)
		for (uint32_t w = 0; w < WORKERS; w++)
			rig_poll(w);
}

/* Commits every submitted write, as if all replicas had acknowledged it. */
static inline void
commit_staged(void)
{
	for (uint32_t w = 0; w < WORKERS; w++)
		atomic_store(&commits[w], store_submitted(rig.store, w));
}

/* Plays the control core's part of a flush: returns its mails with success. */
static inline void
answer_core(void)
{
	for (uint32_t i = 0; i < rig.core_count; i++) {
		struct mail *mail = rig.core_mail[i];
		struct rig_worker *w = rig.workers[mail->home];

		for (uint64_t left = mail->ops; mail->ask && left; left &= left - 1)
			mail->ask->responses[__builtin_ctzll(left)].status = OP_STATUS_OK;
		mail->done = true;
		w->inbox[w->inbox_count++] = mail;
	}
	rig.core_count = 0;
}

/* Commits all writes and sends all answers. */
static inline void
settle(void)
{
	for (uint32_t i = 0; i < 20; i++) {
		poll_all(1);
		commit_staged();
		answer_core();
	}
}

static inline int
stop(void **state)
{
	(void)state;
	atomic_store(&lease_ns, UINT64_MAX);
	for (uint32_t k = 0; k < RIG_STREAMS; k++)
		rig_streams[k].dead |= rig_streams[k].open;
	settle();
	for (uint32_t w = 0; w < WORKERS; w++) {
		struct commit_wait *queue = serve_of(w)->commit_wait ? serve_of(w)->commit_wait :
		    serve_of(w)->commit_wait_spare;

		blocks_check(&queue->blocks);
		assert_int_equal(queue->blocks.used, 0);
		assert_int_equal(serve_of(w)->mails.out, 0);
	}
	rig_streams_stop();
	return 0;
}

enum { NO_ANSWER = OP_STATUS_NOT_JOINED };

static inline int
status_of(uint64_t sequence)
{
	struct native_result result;

	return rig_result(sequence, 0, &result) ? (int)native_result_status(&result) : NO_ANSWER;
}

/* Runs one operation until it is answered. */
static inline struct native_result
run(uint32_t worker, struct request request)
{
	struct native_result result = { 0 };
	uint64_t sequence = rig_send_one(worker, request);

	settle();
	assert_true(rig_result(sequence, 0, &result));
	rig_clear();
	return result;
}

static inline void
set_all(const char *const *keys, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		assert_int_equal(run(0, rig_set(keys[i], "value")).status, OP_STATUS_OK);
}

/* --- jobs of the core --- */

static inline void
do_job(uint32_t worker, struct repl_job *job)
{
	static struct mail mail;
	struct serving *s = &rig.workers[worker]->s;

	mail_reset(&mail);
	mail.service = SERVICE_COPY;
	mail.home = MAIL_HOME_CORE;
	mail.job = job;
	serving_begin(s, rig.now, RIG_SPARES);
	assert_true(serving_mail(s, &mail));
	assert_true(mail.done);
	assert_int_equal(s->burst.datagram_count, 0);
	assert_int_equal(job->written, shard_written(serve_of(worker)->shard));
}

static inline struct change
change_of(enum change_kind kind, const char *key, const char *value)
{
	return (struct change){ .kind = (uint8_t)kind, .key = view_text(key), .value = view_text(value),
		.slot = slot_of_key(view_text(key)), .version = 5 };
}

#endif
