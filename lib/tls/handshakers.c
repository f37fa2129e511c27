#include "tls/handshakers.h"

#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
	NICENESS = 5, /* beside a busy worker this leaves a thread a quarter of the CPU */
	SLICE_NS = 20 * 1000 * 1000,
};

enum lane { LANE_BEGUN, LANE_NEW, LANE_COUNT }; /* in the order of priority */

struct tls_handshakers {
	struct tls_handshake *_Atomic submitted[LANE_COUNT]; /* newest first */
	sem_t work;            /* one for each handshake, and at the end one for each thread */
	pthread_mutex_t mutex; /* guards the next two; no worker takes it */
	struct tls_handshake *waiting[LANE_COUNT]; /* oldest first; older than all that are submitted */
	struct tls_credentials *credentials;
	atomic_bool stopping;
	uint32_t thread_count;
	pthread_t threads[TLS_THREADS_MAX];
};

static void
push(struct tls_handshake *_Atomic *stack, struct tls_handshake *handshake)
{
	handshake->next = atomic_load_explicit(stack, memory_order_relaxed);
	while (!atomic_compare_exchange_weak(stack, &handshake->next, handshake))
		;
}

/* Empties a stack, and returns its contents oldest first. */
static struct tls_handshake *
take_all(struct tls_handshake *_Atomic *stack)
{
	struct tls_handshake *newest = atomic_exchange(stack, NULL), *oldest = NULL;

	while (newest) {
		struct tls_handshake *handshake = newest;

		newest = handshake->next;
		handshake->next = oldest;
		oldest = handshake;
	}
	return oldest;
}

void
tls_handshakers_submit(struct tls_handshakers *handshakers, struct tls_handshake *handshake)
{
	push(&handshakers->submitted[handshake->session ? LANE_BEGUN : LANE_NEW], handshake);
	sem_post(&handshakers->work);
}

struct tls_handshake *
tls_inbox_take(struct tls_inbox *inbox)
{
	return atomic_load_explicit(&inbox->newest, memory_order_relaxed) ? take_all(&inbox->newest) : NULL;
}

/* Sleeps until there is a handshake. NULL: the thread is to end. */
static struct tls_handshake *
next_handshake(struct tls_handshakers *handshakers)
{
	struct tls_handshake *handshake = NULL;

	while (sem_wait(&handshakers->work) != 0)
		CHECK(errno == EINTR);
	pthread_mutex_lock(&handshakers->mutex);
	for (int lane = 0; lane < LANE_COUNT && !handshake; lane++) {
		handshake = handshakers->waiting[lane];
		if (!handshake)
			handshake = take_all(&handshakers->submitted[lane]);
		handshakers->waiting[lane] = handshake ? handshake->next : NULL;
	}
	pthread_mutex_unlock(&handshakers->mutex);
	CHECK(handshake || atomic_load(&handshakers->stopping));
	return handshake;
}

static struct tls_credentials *
hold_credentials(struct tls_handshakers *handshakers)
{
	struct tls_credentials *credentials;

	pthread_mutex_lock(&handshakers->mutex);
	credentials = tls_credentials_hold(handshakers->credentials);
	pthread_mutex_unlock(&handshakers->mutex);
	return credentials;
}

static void
run(struct tls_handshakers *handshakers, struct tls_handshake *handshake)
{
	if (!handshake->session)
		handshake->session = tls_session_create(hold_credentials(handshakers));
	if (handshake->session)
		handshake->consumed =
		    tls_session_shake(handshake->session, view_of(handshake->input, handshake->input_len));
}

/*
 * A batch thread never preempts the worker that wakes it. From Linux 6.12 on, a worker that wakes up preempts at once
 * only a thread with a longer slice than its own. If the call is refused, handshakes merely delay others more.
 */
static void
lower_priority(void)
{
	const struct { /* sched_setattr(2) */
		uint32_t size, policy;
		uint64_t flags;
		int32_t nice;
		uint32_t priority;
		uint64_t runtime_ns, deadline_ns, period_ns;
	} attributes = { .size = sizeof attributes, .policy = SCHED_BATCH,
		.nice = getpriority(PRIO_PROCESS, 0) + NICENESS, .runtime_ns = SLICE_NS };

	(void)syscall(SYS_sched_setattr, 0, &attributes, 0);
}

static void *
thread_main(void *argument)
{
	struct tls_handshakers *handshakers = argument;
	struct tls_handshake *handshake;

	pthread_setname_np(pthread_self(), "tls-handshake");
	lower_priority();
	while ((handshake = next_handshake(handshakers))) {
		struct tls_inbox *inbox = handshake->inbox;

		if (!atomic_load(&handshake->abandoned) && !atomic_load(&handshakers->stopping))
			run(handshakers, handshake);
		push(&inbox->newest, handshake);
		inbox->wake(inbox->context);
	}
	return NULL;
}

/* Returns an errno, or 0. */
static int
start_threads(struct tls_handshakers *handshakers, const cpu_set_t *cpus, uint32_t count)
{
	pthread_attr_t attributes;
	int failure = pthread_attr_init(&attributes);

	if (failure != 0)
		return failure;
	failure = pthread_attr_setaffinity_np(&attributes, sizeof *cpus, cpus);
	while (failure == 0 && handshakers->thread_count < count) {
		pthread_t *thread = &handshakers->threads[handshakers->thread_count];

		failure = pthread_create(thread, &attributes, thread_main, handshakers);
		handshakers->thread_count += failure == 0;
	}
	pthread_attr_destroy(&attributes);
	return failure;
}

struct tls_handshakers *
tls_handshakers_create(struct tls_credentials *credentials, const cpu_set_t *cpus, uint32_t thread_count,
    struct error *error)
{
	struct tls_handshakers *handshakers = calloc(1, sizeof *handshakers);
	int failure;

	CHECK(thread_count > 0 && thread_count <= TLS_THREADS_MAX);
	if (!handshakers) {
		tls_credentials_release(credentials);
		error_set(error, STATUS_NO_MEMORY, "no memory for TLS");
		return NULL;
	}
	handshakers->credentials = credentials;
	sem_init(&handshakers->work, 0, 0);
	pthread_mutex_init(&handshakers->mutex, NULL);
	failure = start_threads(handshakers, cpus, thread_count);
	if (failure == 0)
		return handshakers;
	error_set(error, STATUS_UNAVAILABLE, "cannot start a thread for TLS handshakes: %s", strerror(failure));
	tls_handshakers_destroy(handshakers);
	return NULL;
}

void
tls_handshakers_destroy(struct tls_handshakers *handshakers)
{
	if (!handshakers)
		return;
	atomic_store(&handshakers->stopping, true);
	for (uint32_t i = 0; i < handshakers->thread_count; i++)
		sem_post(&handshakers->work);
	for (uint32_t i = 0; i < handshakers->thread_count; i++)
		pthread_join(handshakers->threads[i], NULL);
	tls_credentials_release(handshakers->credentials);
	pthread_mutex_destroy(&handshakers->mutex);
	sem_destroy(&handshakers->work);
	free(handshakers);
}

void
tls_handshakers_renew(struct tls_handshakers *handshakers, struct tls_credentials *credentials)
{
	struct tls_credentials *former;

	pthread_mutex_lock(&handshakers->mutex);
	former = handshakers->credentials;
	handshakers->credentials = credentials;
	pthread_mutex_unlock(&handshakers->mutex);
	tls_credentials_release(former);
}

struct tls_validity
tls_handshakers_validity(struct tls_handshakers *handshakers)
{
	struct tls_credentials *credentials = hold_credentials(handshakers);
	struct tls_validity validity = tls_credentials_validity(credentials);

	tls_credentials_release(credentials);
	return validity;
}
