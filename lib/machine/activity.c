#include "machine/activity.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "machine/sysfs.h"

enum { PATH_SIZE = 512, KERNEL_THREAD = 0x00200000 /* PF_KTHREAD */ };

/* Appends a zeroed element to an array. Returns NULL if there is no memory. */
static void *
grow(void **list, size_t *count, size_t size)
{
	size_t number = *count;

	if ((number & (number - 1)) == 0) { /* room for 1, 2, 4, 8... */
		void *larger = realloc(*list, (number ? 2 * number : 1) * size);

		if (!larger)
			return NULL;
		*list = larger;
	}
	(*count)++;
	return memset((char *)*list + number * size, 0, size);
}

/* --- threads ------------------------------------------------------------------------ */

/* Returns field `number` of a stat file (proc(5)). `at` points to the space before field 3, the state. */
static long long
stat_field(const char *at, int number)
{
	for (; number > 3 && at; number--)
		at = strchr(at + 1, ' ');
	return at ? strtoll(at, NULL, 10) : 0;
}

/* The thread's name is in parentheses, and may contain any character. */
static bool
read_stat(const char *folder, struct activity_thread *thread)
{
	char text[1024];

	sysfs_text(text, sizeof text, "%s/stat", folder);
	const char *open = strchr(text, '('), *close = strrchr(text, ')');
	if (!open || !close)
		return false;
	snprintf(thread->name, sizeof thread->name, "%.*s", (int)(close - open - 1), open + 1);
	thread->kernel = stat_field(close + 1, 9) & KERNEL_THREAD;
	thread->cpu = (int)stat_field(close + 1, 39);
	return true;
}

static void
add_thread(const char *folder, int process, int number, const cpu_set_t *watched, struct activity *activity)
{
	struct activity_thread thread = { .process = process, .thread = number }, *place;
	char text[64];

	if (!read_stat(folder, &thread) || thread.cpu < 0 || thread.cpu >= CPU_SETSIZE ||
	    !CPU_ISSET(thread.cpu, watched))
		return;
	sysfs_text(text, sizeof text, "%s/schedstat", folder);
	thread.run_ns = strtoull(text, NULL, 10);
	place = grow((void **)&activity->threads, &activity->thread_count, sizeof *place);
	if (place)
		*place = thread;
}

static void
add_process(const char *root, int process, const cpu_set_t *watched, struct activity *activity)
{
	char path[PATH_SIZE], folder[2 * PATH_SIZE];
	struct dirent *entry;

	snprintf(path, sizeof path, "%s/proc/%d/task", root, process);
	DIR *tasks = opendir(path);
	while (tasks && (entry = readdir(tasks))) {
		int number = atoi(entry->d_name);

		snprintf(folder, sizeof folder, "%s/%d", path, number);
		if (number > 0)
			add_thread(folder, process, number, watched, activity);
	}
	if (tasks)
		closedir(tasks);
}

/* Reads the last component of the thread's cgroup path, if that is a systemd service. */
static void
read_unit(const char *root, struct activity_thread *thread)
{
	char text[PATH_SIZE];

	sysfs_text(text, sizeof text, "%s/proc/%d/cgroup", root, thread->process);
	const char *name = strrchr(text, '/'), *end = strrchr(text, '.');
	if (name && end && strcmp(end, ".service") == 0 && strlen(name) <= sizeof thread->unit)
		snprintf(thread->unit, sizeof thread->unit, "%s", name + 1);
}

/* --- interrupts --------------------------------------------------------------------- */

static void
read_affinity(const char *root, struct activity_irq *irq)
{
	char text[1024];

	sysfs_text(text, sizeof text, "%s/proc/irq/%d/effective_affinity_list", root, irq->number);
	if (!text[0])
		sysfs_text(text, sizeof text, "%s/proc/irq/%d/smp_affinity_list", root, irq->number);
	cpulist_parse(text, &irq->cpus);
}

/* "24:  1  0  IO-APIC  5-edge  eth0": a column for each CPU of the heading, then chip, kind and name. */
static void
add_irq(const char *root, char *line, const int *columns, int column_count, const cpu_set_t *watched,
    struct activity *activity)
{
	struct activity_irq irq = { 0 }, *place;
	char *at, *name;

	irq.number = (int)strtol(line, &at, 10);
	if (*at != ':')
		return; /* NMI and other per-CPU interrupts */
	at++;
	for (int i = 0; i < column_count; i++) {
		uint64_t count = strtoull(at, &at, 10);

		if (CPU_ISSET(columns[i], watched))
			irq.count += count;
	}
	read_affinity(root, &irq);
	if (irq.count == 0 || cpulist_common(&irq.cpus, watched) == 0)
		return;
	at[strcspn(at, "\n")] = '\0';
	name = strrchr(at, ' ');
	snprintf(irq.name, sizeof irq.name, "%.31s", name ? name + 1 : at);
	place = grow((void **)&activity->irqs, &activity->irq_count, sizeof *place);
	if (place)
		*place = irq;
}

static void
read_irqs(const char *root, const cpu_set_t *watched, struct activity *activity)
{
	int columns[CPU_SETSIZE], count = 0;
	char path[PATH_SIZE], *line = NULL;
	size_t size = 0;

	snprintf(path, sizeof path, "%s/proc/interrupts", root);
	FILE *file = fopen(path, "re");
	if (!file)
		return;
	if (getline(&line, &size, file) > 0) {
		for (char *at = line; (at = strstr(at, "CPU")) && count < CPU_SETSIZE; at += 3)
			columns[count++] = atoi(at + 3) % CPU_SETSIZE;
		while (getline(&line, &size, file) > 0)
			add_irq(root, line, columns, count, watched, activity);
	}
	free(line);
	fclose(file);
}

/* --- the host ------------------------------------------------------------------------ */

/* proc(5): user nice system idle iowait irq softirq steal. */
static void
read_steal(const char *root, const cpu_set_t *watched, struct activity *activity)
{
	char path[PATH_SIZE], line[512];

	snprintf(path, sizeof path, "%s/proc/stat", root);
	FILE *file = fopen(path, "re");
	while (file && fgets(line, sizeof line, file)) {
		unsigned long long ticks[8];
		int cpu;

		if (sscanf(line, "cpu%d %llu %llu %llu %llu %llu %llu %llu %llu", &cpu, &ticks[0], &ticks[1], &ticks[2],
			&ticks[3], &ticks[4], &ticks[5], &ticks[6], &ticks[7]) != 9 ||
		    cpu < 0 || cpu >= CPU_SETSIZE || !CPU_ISSET(cpu, watched))
			continue;
		activity->steal_ticks += ticks[7];
		for (int i = 0; i < 8; i++)
			activity->ticks += ticks[i];
	}
	if (file)
		fclose(file);
}

/* --- all together ---------------------------------------------------------------------- */

void
activity_sample(const char *root, const cpu_set_t *watched, struct activity *activity)
{
	char path[PATH_SIZE], uptime[64];
	struct dirent *entry;

	*activity = (struct activity){ 0 };
	snprintf(path, sizeof path, "%s/proc", root);
	DIR *processes = opendir(path);
	while (processes && (entry = readdir(processes)))
		if (entry->d_name[0] >= '1' && entry->d_name[0] <= '9')
			add_process(root, atoi(entry->d_name), watched, activity);
	if (processes)
		closedir(processes);
	read_irqs(root, watched, activity);
	read_steal(root, watched, activity);
	sysfs_text(uptime, sizeof uptime, "%s/proc/uptime", root);
	activity->seconds = strtod(uptime, NULL);
}

static int
busiest_first(const void *a, const void *b)
{
	uint64_t left = ((const struct activity_thread *)a)->run_ns;
	uint64_t right = ((const struct activity_thread *)b)->run_ns;

	return left > right ? -1 : left < right;
}

/* Returns 0 for a thread that moved to these CPUs between the samples, because its time on them is unknown. */
static uint64_t
ran_since(const struct activity *before, const struct activity_thread *thread)
{
	for (size_t i = 0; i < before->thread_count; i++)
		if (before->threads[i].thread == thread->thread && before->threads[i].run_ns <= thread->run_ns)
			return thread->run_ns - before->threads[i].run_ns;
	return 0;
}

void
activity_since(const char *root, struct activity *now, const struct activity *before)
{
	size_t kept = 0;

	for (size_t i = 0; i < now->thread_count; i++) {
		struct activity_thread thread = now->threads[i];

		thread.run_ns = ran_since(before, &thread);
		if (thread.run_ns == 0)
			continue;
		read_unit(root, &thread);
		now->threads[kept++] = thread;
	}
	now->thread_count = kept;
	if (kept)
		qsort(now->threads, kept, sizeof *now->threads, busiest_first);
	now->seconds_lately = now->seconds - before->seconds;
	now->steal_lately = now->steal_ticks - before->steal_ticks;
	now->ticks_lately = now->ticks - before->ticks;
}

void
activity_free(struct activity *activity)
{
	free(activity->threads);
	free(activity->irqs);
	*activity = (struct activity){ 0 };
}
