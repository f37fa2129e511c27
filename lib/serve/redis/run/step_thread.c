#include "serve/redis/run/step_thread.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/check.h"
#include "base/now.h"

struct step_thread {
	void (*job)(void *context);
	void *context;
	bool has_clock;
	pthread_t id;
	pthread_mutex_t mutex;
	pthread_cond_t changed;
	/* under the mutex */
	bool has_turn;    /* the thread, not the worker */
	bool is_apart;
	bool is_waiting;  /* the thread has not taken up its turn yet */
	bool has_returned;
	bool must_end;
	/* the thread's own */
	uint64_t slice_end_ns, start_cpu_ns;
};

static uint64_t
read_ns(clockid_t clock)
{
	struct timespec time;

	clock_gettime(clock, &time);
	return (uint64_t)time.tv_sec * NS_PER_SEC + (uint64_t)time.tv_nsec;
}

/* --- the thread; its static functions need the mutex -------------------------------------------- */

static void
await_turn(struct step_thread *thread)
{
	thread->is_waiting = true;
	while (!thread->has_turn)
		pthread_cond_wait(&thread->changed, &thread->mutex);
	thread->is_waiting = false;
	if (thread->has_clock)
		thread->slice_end_ns = read_ns(CLOCK_MONOTONIC) + STEP_SLICE_NS;
}

/* Waking the worker under the mutex would only make it wait again, because they share a CPU. */
static void
end_turn(struct step_thread *thread)
{
	thread->has_turn = false;
	thread->is_waiting = true;
	pthread_mutex_unlock(&thread->mutex);
	pthread_cond_signal(&thread->changed);
	pthread_mutex_lock(&thread->mutex);
}

static void *
run_jobs(void *argument)
{
	struct step_thread *thread = argument;

	pthread_mutex_lock(&thread->mutex);
	for (await_turn(thread); !thread->must_end; await_turn(thread)) {
		pthread_mutex_unlock(&thread->mutex);
		thread->start_cpu_ns = thread->has_clock ? read_ns(CLOCK_THREAD_CPUTIME_ID) : 0;
		thread->job(thread->context);
		pthread_mutex_lock(&thread->mutex);
		CHECK(thread->has_turn && !thread->is_apart);
		thread->has_returned = true;
		end_turn(thread);
	}
	pthread_mutex_unlock(&thread->mutex);
	return NULL;
}

bool
step_thread_is_due(const struct step_thread *thread)
{
	return !thread->has_clock || read_ns(CLOCK_MONOTONIC) >= thread->slice_end_ns;
}

void
step_thread_pause(struct step_thread *thread)
{
	pthread_mutex_lock(&thread->mutex);
	end_turn(thread);
	await_turn(thread);
	pthread_mutex_unlock(&thread->mutex);
}

void
step_thread_set_apart(struct step_thread *thread, bool is_apart)
{
	pthread_mutex_lock(&thread->mutex);
	CHECK(thread->is_apart != is_apart);
	if (!thread->has_turn)
		await_turn(thread);
	thread->is_apart = is_apart;
	pthread_mutex_unlock(&thread->mutex);
}

uint64_t
step_thread_spent_ns(const struct step_thread *thread)
{
	return thread->has_clock ? read_ns(CLOCK_THREAD_CPUTIME_ID) - thread->start_cpu_ns : 0;
}

/* --- the worker ------------------------------------------------------------------------------- */

static void
free_thread(struct step_thread *thread)
{
	pthread_cond_destroy(&thread->changed);
	pthread_mutex_destroy(&thread->mutex);
	free(thread);
}

struct step_thread *
step_thread_create(void (*job)(void *context), void *context, uint32_t worker, bool has_clock)
{
	struct step_thread *thread = malloc(sizeof *thread);
	pthread_condattr_t attributes;
	char name[16];

	if (!thread)
		return NULL;
	*thread = (struct step_thread){ .job = job, .context = context, .has_clock = has_clock, .is_waiting = true };
	pthread_mutex_init(&thread->mutex, NULL);
	pthread_condattr_init(&attributes);
	pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
	pthread_cond_init(&thread->changed, &attributes);
	pthread_condattr_destroy(&attributes);
	if (pthread_create(&thread->id, NULL, run_jobs, thread) != 0) {
		free_thread(thread);
		return NULL;
	}
	snprintf(name, sizeof name, "step-%u", worker);
	pthread_setname_np(thread->id, name);
	return thread;
}

static void
give_turn(struct step_thread *thread, bool must_end)
{
	pthread_mutex_lock(&thread->mutex);
	thread->must_end = must_end;
	thread->has_turn = true;
	pthread_mutex_unlock(&thread->mutex);
	pthread_cond_signal(&thread->changed);
}

void
step_thread_destroy(struct step_thread *thread)
{
	if (!thread)
		return;
	give_turn(thread, true);
	pthread_join(thread->id, NULL);
	free_thread(thread);
}

/* Returns false if that has taken two slices. */
static bool
await_change(struct step_thread *thread)
{
	uint64_t end_ns;

	if (!thread->has_clock)
		return pthread_cond_wait(&thread->changed, &thread->mutex) == 0;
	end_ns = read_ns(CLOCK_MONOTONIC) + 2ull * STEP_SLICE_NS;
	return pthread_cond_timedwait(&thread->changed, &thread->mutex,
	    &(struct timespec){ (time_t)(end_ns / NS_PER_SEC), (long)(end_ns % NS_PER_SEC) }) != ETIMEDOUT;
}

bool
step_thread_run(struct step_thread *thread)
{
	bool has_returned;

	give_turn(thread, false);
	pthread_mutex_lock(&thread->mutex);
	while (thread->has_turn)
		if (!await_change(thread) && (thread->is_apart || thread->is_waiting))
			thread->has_turn = false;
	has_returned = thread->has_returned;
	thread->has_returned = false;
	pthread_mutex_unlock(&thread->mutex);
	return has_returned;
}
