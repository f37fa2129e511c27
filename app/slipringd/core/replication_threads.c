#include "slipringd/core/replication_threads.h"

#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

enum {
	IDLE_POLLS = 20000, /* some 100 us, in which the answer to a packet usually comes */
	SLEEP_US = 100 * 1000,
};

struct thread {
	struct envelope envelope;
	struct replication_threads *all;
	struct mailbox *mailbox;
	struct sender *sender; /* NULL: worker 0 sends */
	pthread_t id;
	uint64_t rounds;
	uint32_t key_changes;  /* those that its envelope has had */
	bool started;
};

struct replication_threads {
	struct thread list[REPLICATION_THREADS_MAX];
	struct replication_threads_config config;
	struct peer_io *io;
	pthread_mutex_t mutex; /* guards the keys */
	_Atomic uint32_t key_changes;
	atomic_bool stop;
	uint8_t key_count;
	uint8_t keys[ENVELOPE_KEYS_MAX][AEAD_CLUSTER_KEY_LEN];
};

void
replication_threads_rekey(struct replication_threads *threads, const uint8_t keys[][AEAD_CLUSTER_KEY_LEN],
    uint8_t key_count)
{
	pthread_mutex_lock(&threads->mutex);
	explicit_bzero(threads->keys, sizeof threads->keys);
	memcpy(threads->keys, keys, (size_t)key_count * AEAD_CLUSTER_KEY_LEN);
	threads->key_count = key_count;
	atomic_fetch_add(&threads->key_changes, 1);
	pthread_mutex_unlock(&threads->mutex);
}

const uint64_t *
replication_threads_rounds(const struct replication_threads *threads, uint32_t thread)
{
	return &threads->list[thread].rounds;
}

static void
take_new_keys(struct thread *thread)
{
	struct replication_threads *all = thread->all;

	if (atomic_load_explicit(&all->key_changes, memory_order_relaxed) == thread->key_changes)
		return;
	pthread_mutex_lock(&all->mutex);
	envelope_rekey(&thread->envelope, all->keys, all->key_count);
	thread->key_changes = atomic_load(&all->key_changes);
	pthread_mutex_unlock(&all->mutex);
}

static void
open_frame(struct thread *thread, struct peer_frame *frame)
{
	uint8_t *payload;
	uint64_t boot;
	size_t len;

	frame->verdict = (uint8_t)envelope_open(&thread->envelope, frame->bytes, frame->len, &boot, &payload, &len);
	frame->kind = PEER_KIND_OPENED;
}

/* Returns whether there was work. */
static bool
run_round(struct thread *thread)
{
	struct peer_frame *frames[DATAGRAM_OUT_MAX], *sealed[DATAGRAM_OUT_MAX];
	uint32_t count = mailbox_receive(thread->mailbox, (void **)frames, DATAGRAM_OUT_MAX), in = 0, out = 0;
	struct peer_io *io = thread->all->io;

	counters_bump(&thread->rounds, 1);
	take_new_keys(thread);
	for (uint32_t i = 0; i < count; i++) {
		if (frames[i]->kind == PEER_KIND_PLAIN) {
			envelope_seal_deferred(&thread->envelope, frames[i]->bytes, frames[i]->len);
			frames[i]->kind = PEER_KIND_UDP;
			sealed[out++] = frames[i];
		} else {
			open_frame(thread, frames[i]);
			frames[in++] = frames[i];
		}
	}
	peer_io_pass_to_core(io, frames, in);
	if (thread->sender) {
		sender_send_frames(thread->sender, sealed, out);
		peer_io_give(io, sealed, out);
	} else {
		peer_io_pass_to_worker(io, sealed, out);
	}
	return count > 0;
}

static void *
thread_main(void *argument)
{
	struct thread *thread = argument;
	uint32_t polls = thread->all->config.floating ? 0 : IDLE_POLLS, idle = 0;
	char name[16];

	snprintf(name, sizeof name, "replication-%c", (char)('0' + (thread - thread->all->list)));
	pthread_setname_np(pthread_self(), name);
	for (;;) {
		if (run_round(thread))
			idle = 0;
		else if (atomic_load_explicit(&thread->all->stop, memory_order_relaxed))
			return NULL;
		else if (idle < polls)
			idle++;
		else
			io_wait_us(NULL, thread->mailbox, SLEEP_US);
	}
}

/* Returns an errno, or 0. */
static int
launch(struct thread *thread, uint32_t cpu)
{
	pthread_attr_t attributes;
	cpu_set_t cpus;
	int failure = 0;

	CPU_ZERO(&cpus);
	CPU_SET(cpu, &cpus);
	pthread_attr_init(&attributes);
	if (!thread->all->config.floating)
		failure = pthread_attr_setaffinity_np(&attributes, sizeof cpus, &cpus);
	if (!failure)
		failure = pthread_create(&thread->id, &attributes, thread_main, thread);
	pthread_attr_destroy(&attributes);
	thread->started = !failure;
	return failure;
}

struct replication_threads *
replication_threads_start(const struct replication_threads_config *config, const struct envelope *envelope,
    struct peer_io *io, const struct senders *senders, struct error *error)
{
	struct replication_threads *threads = aligned_alloc(_Alignof(struct replication_threads), sizeof *threads);

	if (!threads) {
		error_set(error, STATUS_NO_MEMORY, "no memory for replication threads");
		return NULL;
	}
	memset(threads, 0, sizeof *threads);
	threads->config = *config;
	threads->io = io;
	pthread_mutex_init(&threads->mutex, NULL);
	for (uint32_t i = 0; i < config->count; i++) {
		struct thread *thread = &threads->list[i];
		int failure = ENOMEM;

		thread->all = threads;
		thread->mailbox = peer_io_thread_mailbox(io, i);
		thread->sender = senders_at(senders, SENDER_THREADS + i);
		if (envelope_init(&thread->envelope, &envelope->config, envelope->boot))
			failure = launch(thread, config->cpus[i]);
		if (failure) {
			error_set(error, STATUS_UNAVAILABLE, "cluster.replication_cpus: cannot start a thread for "
			    "CPU %u: %s", config->cpus[i], strerror(failure));
			replication_threads_stop(threads);
			return NULL;
		}
	}
	return threads;
}

void
replication_threads_stop(struct replication_threads *threads)
{
	if (!threads)
		return;
	atomic_store(&threads->stop, true);
	for (struct thread *thread = threads->list; thread < threads->list + threads->config.count; thread++) {
		if (thread->started) {
			mailbox_kick(thread->mailbox);
			pthread_join(thread->id, NULL);
		}
		envelope_deinit(&thread->envelope);
	}
	pthread_mutex_destroy(&threads->mutex);
	explicit_bzero(threads->keys, sizeof threads->keys);
	free(threads);
}
