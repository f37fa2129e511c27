#include "slipringd/restart.h"

#include <errno.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char program[PATH_MAX];
static cpu_set_t cpus;

/* A program that is started as /proc/self/exe would be named "exe". */
void
restart_prepare(void)
{
	if (!realpath("/proc/self/exe", program))
		program[0] = '\0';
	sched_getaffinity(0, sizeof cpus, &cpus);
}

void
restart_now(char **argv)
{
	sched_setaffinity(0, sizeof cpus, &cpus);
	closefrom(STDERR_FILENO + 1); /* drivers leave descriptors open */
	execv(program, argv);
	fprintf(stderr, "slipringd: cannot start again: %s; start the node yourself\n", strerror(errno));
}
