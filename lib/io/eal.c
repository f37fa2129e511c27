/* EAL start-up: from a configuration to an argument vector. */
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_launch.h>
#include <rte_lcore.h>
#include <rte_log.h>

#include "base/check.h"
#include "io/device.h"
#include "io/dma.h"
#include "io/io.h"
#include "io/pool.h"
#include "io/tail.h"

enum { ARGUMENTS_MAX = 64 + WORKER_MAX, ARGUMENT_SIZE = 256 };

static char telemetry_folder[sizeof((struct io_config *)0)->runtime_dir + sizeof((struct io_config *)0)->name + 8];

struct arguments {
	char text[ARGUMENTS_MAX][ARGUMENT_SIZE];
	char lcores[ARGUMENT_SIZE + CPU_SETSIZE * sizeof "1023"]; /* may list every CPU */
	char *vector[ARGUMENTS_MAX + 1];
	int count;
};

static void __attribute__((format(printf, 2, 3)))
add(struct arguments *a, const char *format, ...)
{
	va_list list;

	CHECK(a->count < ARGUMENTS_MAX);
	va_start(list, format);
	vsnprintf(a->text[a->count], ARGUMENT_SIZE, format, list);
	va_end(list);
	a->vector[a->count] = a->text[a->count];
	a->count++;
}

/* All lcores share the CPUs that the process inherited, as in "(0-2)@(4,5,8)". */
static int
print_floating(const struct io_config *config, char *text, size_t size)
{
	int at = snprintf(text, size, "(0-%u)@(", config->worker_count);
	cpu_set_t allowed;

	CHECK(sched_getaffinity(0, sizeof allowed, &allowed) == 0);
	for (uint32_t cpu = 0; cpu < CPU_SETSIZE; cpu++)
		if (CPU_ISSET(cpu, &allowed))
			at += snprintf(text + at, size - (size_t)at, "%u,", cpu);
	text[at - 1] = ')';
	return at;
}

static int
print_pinned(const struct io_config *config, char *text, size_t size)
{
	int at = snprintf(text, size, "0@%u", config->control_cpu);

	for (uint32_t i = 0; i < config->worker_count; i++)
		at += snprintf(text + at, size - (size_t)at, ",%u@%u", i + 1, config->worker_cpus[i]);
	return at;
}

/* lcore 0 is the main thread; lcore i + 1 is worker i. */
static void
add_lcores(struct arguments *a, const struct io_config *config)
{
	int len = (config->float_lcores ? print_floating : print_pinned)(config, a->lcores, sizeof a->lcores);

	CHECK((size_t)len < sizeof a->lcores);
	add(a, "--lcores");
	a->vector[a->count++] = a->lcores;
}

static bool
sets_memory(const char *options)
{
	return strstr(options, "-m ") || strstr(options, "--socket-mem") || strstr(options, "--numa-mem");
}

/*
 * Why each: --in-memory leaves nothing behind after kill -9, but needs huge pages. The process's own addresses are
 * preferred: root would get physical ones also where nothing needs them.
 */
static void
add_memory(struct arguments *a, const struct io_config *config)
{
	add(a, "--iova-mode=%s", dma_is_physical(config) ? "pa" : "va");
	if (config->no_huge) {
		add(a, "--no-huge");
		add(a, "--no-shconf");
	} else {
		add(a, "--in-memory");
	}
	/* EAL would otherwise keep a descriptor for each huge page. Newer versions refuse a repeated option. */
	if (!config->no_huge && !strstr(config->profile.eal, "--single-file-segments") &&
	    !strstr(config->profile.eal, "--legacy-mem"))
		add(a, "--single-file-segments");
	/* A heap that grows on demand wastes up to a page for each table. One that is mapped at once does not. */
	if (config->no_huge || (config->giant_pages && !sets_memory(config->profile.eal))) {
		add(a, "-m");
		add(a, "%u", config->memory_mb);
	}
}

/* EAL puts its folder where systemd's variable says; the name tells nodes of one machine apart. */
static void
add_telemetry(struct arguments *a, const struct io_config *config)
{
	telemetry_folder[0] = '\0';
	if (!config->runtime_dir[0]) {
		add(a, "--no-telemetry");
		return;
	}
	snprintf(telemetry_folder, sizeof telemetry_folder, "%s/dpdk/%s", config->runtime_dir, config->name);
	setenv("RUNTIME_DIRECTORY", config->runtime_dir, 1);
	add(a, "--file-prefix=%s", config->name);
}

/* For its owner and root only, as the control socket is: DPDK leaves it to the umask. */
static void
protect_telemetry(void)
{
	char socket[sizeof telemetry_folder + 32];

	if (!telemetry_folder[0])
		return;
	snprintf(socket, sizeof socket, "%s/dpdk_telemetry.v2", telemetry_folder);
	chmod(socket, 0600);
}

/* EAL leaves its folders and the socket behind; folders in which others are at home stay. */
static void
remove_telemetry(void)
{
	char socket[sizeof telemetry_folder + 32];

	if (!telemetry_folder[0])
		return;
	snprintf(socket, sizeof socket, "%s/dpdk_telemetry.v2", telemetry_folder);
	unlink(socket);
	rmdir(telemetry_folder);
	*strrchr(telemetry_folder, '/') = '\0';
	rmdir(telemetry_folder);
}

/* Without a PCI card to allow, EAL would take all that it can drive; netvsc's fast path is one, which the profile allows by its address. */
static bool
wants_pci(const struct io_config *config)
{
	for (uint32_t i = 0; i < config->worker_count; i++)
		if (device_is_pci(config) && !device_is_vmbus(config->interfaces[i]))
			return true;
	if (device_is_pci(config) && config->spare[0] && !device_is_vmbus(config->spare))
		return true;
	return strstr(config->profile.eal, "-a ") || strstr(config->profile.eal, "--allow");
}

static void
add_side(struct arguments *a, const struct io_config *config)
{
	char name[DEVICE_NAME_SIZE], given[ARGUMENT_SIZE - DEVICE_NAME_SIZE - 16];

	for (uint32_t i = 0; i < config->worker_count && io_has_card(config); i++) {
		if (device_is_shared(config, i))
			continue;
		device_dpdk_name(config, i, name);
		device_arguments(config, i, given, sizeof given);
		if (device_is_pci(config))
			add(a, "-a");
		add(a, "%s%s%s%s", device_is_pci(config) ? "" : "--vdev=", name, given[0] ? "," : "", given);
	}
}

static void
add_devices(struct arguments *a, const struct io_config *config)
{
	const struct io_config spare = io_spare_config(config);

	if (!wants_pci(config))
		add(a, "--no-pci");
	add_side(a, config);
	if (config->spare[0])
		add_side(a, &spare);
}

static void
add_extra(struct arguments *a, const char *extra)
{
	char text[sizeof((struct io_profile *)0)->eal];
	char *save = NULL;

	snprintf(text, sizeof text, "%s", extra);
	for (char *word = strtok_r(text, " ", &save); word; word = strtok_r(NULL, " ", &save))
		add(a, "%s", word);
}

enum status
io_start(const struct io_config *config, struct error *error)
{
	static struct arguments arguments; /* EAL keeps pointers into it */

	CHECK(config->worker_count >= 1 && config->worker_count <= WORKER_MAX);
	if (config->no_huge && io_check_small_pages(config, error) != STATUS_OK)
		return error->status;
	arguments.count = 0;
	add(&arguments, "slipringd");
	add_lcores(&arguments, config);
	add_memory(&arguments, config);
	add_telemetry(&arguments, config);
	add_devices(&arguments, config);
	add(&arguments, "--log-level=lib.*:error");
	add(&arguments, "--log-level=pmd.*:error");
	add_extra(&arguments, config->profile.eal);
	if (rte_eal_init(arguments.count, arguments.vector) < 0)
		return error_set(error, STATUS_UNAVAILABLE,
		    "DPDK did not start (%s): see its message above; check the interface name, root rights, and free "
		    "huge pages (grep Huge /proc/meminfo)",
		    rte_strerror(rte_errno));
	protect_telemetry();
	return STATUS_OK;
}

void
io_stop(void)
{
	rte_eal_cleanup();
	remove_telemetry();
}

enum status
io_launch(uint32_t worker, int (*main)(void *), void *argument)
{
	return rte_eal_remote_launch(main, argument, worker + 1) == 0 ? STATUS_OK : STATUS_UNAVAILABLE;
}

void
io_run_beside(uint32_t worker)
{
	const rte_cpuset_t cpus = rte_lcore_cpuset(worker + 1);

	pthread_setaffinity_np(pthread_self(), sizeof cpus, &cpus); /* a failure costs only speed */
}

int
io_join(uint32_t worker)
{
	return rte_eal_wait_lcore(worker + 1);
}

/*
 * SOCKET_ID_ANY means the caller's socket first and then the others, also within drivers, whereas an allocation that
 * names a socket fails when that has no pages. The kernel too places a page at the socket that first touches it.
 */
static void
move_main_thread(const struct io_config *config, uint32_t cpu)
{
	rte_cpuset_t cpus;

	if (config->float_lcores || rte_socket_count() < 2)
		return;
	CPU_ZERO(&cpus);
	CPU_SET(cpu, &cpus);
	rte_thread_set_affinity(&cpus); /* DPDK logs a failure, which costs only speed */
}

void
io_allocate_for(const struct io_config *config, uint32_t worker)
{
	move_main_thread(config, config->worker_cpus[worker]);
}

void
io_allocate_for_control(const struct io_config *config)
{
	move_main_thread(config, config->control_cpu);
}

static uint64_t
side_bytes(const struct io_config *config)
{
	uint64_t pools = config->worker_count * tail_pool_bytes(&config->profile);

	for (uint32_t i = 0; i < config->worker_count; i++)
		pools += (uint64_t)config->profile.mbufs * pool_buffer_bytes(pool_layout(config, i));
	return pools;
}

uint32_t
io_memory_mb(const struct io_config *config, uint64_t table_bytes)
{
	const struct io_config spare = io_spare_config(config);
	uint64_t pools = side_bytes(config) + (config->spare[0] ? side_bytes(&spare) : 0);
	uint64_t fixed = 12ull << 20; /* EAL's own, rings, mempool caches: measured 9 MiB */

	return (uint32_t)((pools + table_bytes + table_bytes / 8 + fixed + (1 << 20) - 1) >> 20);
}
