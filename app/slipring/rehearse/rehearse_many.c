/*
 * Runs many seeds in parallel. Each run is a fork of this process, so the cluster is prepared only once and every run
 * starts from the same state.
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "slipring/clock.h"
#include "rehearse.h"

enum { AT_ONCE_MAX = 64, PROGRESS_MS = 200 };

/* The runs in progress. */
struct runs {
	struct { pid_t process; uint64_t seed; } list[AT_ONCE_MAX];
	uint32_t count, max;
	int ends[2]; /* the pipe that carries the outcomes */
};

static void
play_in_child(const struct runs *runs, const struct rehearse_operation *operation, uint64_t seed, uint64_t baseline_ns)
{
	struct rehearse_outcome outcome;

	signal(SIGINT, SIG_IGN); /* Ctrl-C reaches all processes; the parent ends the children */
	rehearse_play(operation, seed, baseline_ns, false, &outcome);
	_exit(write(runs->ends[1], &outcome, sizeof outcome) != sizeof outcome);
}

static bool
run_begin(struct runs *runs, const struct rehearse_operation *operation, uint64_t seed, uint64_t baseline_ns)
{
	pid_t process;

	fflush(stdout);
	process = fork();
	if (process == 0)
		play_in_child(runs, operation, seed, baseline_ns);
	if (process < 0)
		return false;
	runs->list[runs->count].process = process;
	runs->list[runs->count++].seed = seed;
	return true;
}

/*
 * Waits for any run to end. A run that crashed has sent no outcome and counts as broken. Returns false if a signal
 * interrupted the wait.
 */
static bool
run_end(struct runs *runs, struct rehearse_outcome *outcome)
{
	int status = 0;
	pid_t process = waitpid(-1, &status, 0);
	uint32_t i = 0;

	while (i < runs->count && runs->list[i].process != process)
		i++;
	if (i == runs->count)
		return false;
	*outcome = (struct rehearse_outcome){ .seed = runs->list[i].seed, .broken = true };
	runs->list[i] = runs->list[--runs->count];
	if (WIFEXITED(status) && WEXITSTATUS(status) == 0 &&
	    read(runs->ends[0], outcome, sizeof *outcome) != sizeof *outcome)
		return false;
	return true;
}

static void
runs_stop(struct runs *runs)
{
	for (uint32_t i = 0; i < runs->count; i++)
		kill(runs->list[i].process, SIGKILL);
	for (uint32_t i = 0; i < runs->count; i++)
		while (waitpid(runs->list[i].process, NULL, 0) < 0 && errno == EINTR)
			;
	close(runs->ends[0]);
	close(runs->ends[1]);
}

/* Updates a progress line several times a second, if stderr is a terminal. */
static void
show_progress(uint32_t done, uint32_t count)
{
	static uint64_t shown_ns;
	uint64_t now_ns = clock_ns();

	if (count < 2 || !isatty(STDERR_FILENO) || (done < count && now_ns < shown_ns + PROGRESS_MS * NS_PER_MS))
		return;
	shown_ns = now_ns;
	if (done < count)
		fprintf(stderr, "\r%u of %u runs ", done, count);
	else
		fprintf(stderr, "\r%30s\r", "");
}

static int
by_seed(const void *a, const void *b)
{
	uint64_t x = ((const struct rehearse_outcome *)a)->seed, y = ((const struct rehearse_outcome *)b)->seed;

	return (x > y) - (x < y);
}

uint32_t
rehearse_many(const struct rehearse_operation *operation, uint64_t first, uint32_t count, uint64_t baseline_ns,
    struct rehearse_outcome *outcomes)
{
	long cpus = sysconf(_SC_NPROCESSORS_ONLN);
	struct runs runs = { .max = cpus < 1 ? 1 : cpus > AT_ONCE_MAX ? AT_ONCE_MAX : (uint32_t)cpus };
	uint32_t begun = 0, done = 0;

	if (pipe(runs.ends) != 0)
		return 0;
	while (done < count && !interrupted()) {
		if (begun < count && runs.count < runs.max && run_begin(&runs, operation, first + begun, baseline_ns))
			begun++;
		else if (runs.count == 0)
			break; /* no process can be started */
		else
			done += run_end(&runs, &outcomes[done]);
		show_progress(done, count);
	}
	show_progress(count, count);
	runs_stop(&runs);
	qsort(outcomes, done, sizeof *outcomes, by_seed);
	return done;
}
