/*
 * bench_relay - joins two tap interfaces by rings in memory, so that a kernel server gets the link that bench_tap gives
 * a node on vhost.
 *
 * Each tap has a thread with its own CPU, and each thread copies a frame once. The client's thread does the work of
 * bench_tap. The server's thread does the work of the node's vhost driver, or of the kernel's vhost-net. Frames of
 * 64 KiB stay whole, nobody computes their checksums, and an idle thread sleeps.
 */
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/eventfd.h>

#include "tap.h"

enum { SLOTS = 128, BURST = 32, FRAME_SIZE = 65536 + 128 /* with the Ethernet and virtio headers */ };

/* One tap, and the ring of the frames that were read from it. */
struct side {
	int tap, doorbell;
	struct side *other;
	_Atomic uint32_t produced; /* by this side's thread */
	cpu_set_t cpus;
	uint32_t lens[SLOTS];
	_Atomic uint32_t consumed; /* by the other side's */
	_Alignas(64) uint8_t frames[SLOTS][FRAME_SIZE];
};

static const char usage[] =
    "usage: bench_relay INTERFACE CPU INTERFACE CPU\n"
    "Creates two tap interfaces and relays between them until it is killed. Each is served on its CPU.\n";

static void __attribute__((noreturn))
fail(const char *what)
{
	fprintf(stderr, "bench_relay: %s\n", what);
	exit(1);
}

static bool
is_full(const struct side *side)
{
	return side->produced - side->consumed == SLOTS;
}

/* Frames wait in the tap's queue while the ring is full. */
static uint32_t
read_frames(struct side *side)
{
	uint32_t count = 0;

	for (; count < BURST && !is_full(side); count++) {
		uint32_t slot = side->produced % SLOTS;
		ssize_t len = read(side->tap, side->frames[slot], FRAME_SIZE);

		if (len <= 0)
			break;
		side->lens[slot] = (uint32_t)len;
		side->produced++;
		if (count == 0) /* the other thread starts while this one reads on */
			eventfd_write(side->other->doorbell, 1);
	}
	if (count > 1)
		eventfd_write(side->other->doorbell, 1);
	return count;
}

static uint32_t
write_frames(const struct side *side)
{
	struct side *from = side->other;
	uint32_t count = 0;

	for (; count < BURST && from->consumed != from->produced; count++) {
		uint32_t slot = from->consumed % SLOTS;

		if (write(side->tap, from->frames[slot], from->lens[slot]) < 0 && errno != EIO) /* EIO: it is down */
			fail("cannot write to the tap interface");
		from->consumed++;
		if (from->produced - from->consumed >= SLOTS - 1) /* the other thread may wait for room */
			eventfd_write(from->doorbell, 1);
	}
	return count;
}

static void *
relay(void *argument)
{
	struct side *side = argument;
	struct pollfd sources[] = { { side->doorbell, POLLIN, 0 }, { side->tap, POLLIN, 0 } };
	eventfd_t rings;

	if (sched_setaffinity(0, sizeof side->cpus, &side->cpus) != 0)
		fail("cannot run on that CPU");
	for (;;)
		if (write_frames(side) + read_frames(side) == 0 && poll(sources, is_full(side) ? 1 : 2, -1) > 0 &&
		    sources[0].revents)
			eventfd_read(side->doorbell, &rings);
	return NULL;
}

static void
open_side(struct side *side, struct side *other, const char *interface, const char *cpu)
{
	char *end;
	unsigned long number = strtoul(cpu, &end, 10);

	if (end == cpu || *end || number >= CPU_SETSIZE)
		fail("a CPU is given by its number");
	CPU_SET(number, &side->cpus);
	side->other = other;
	side->tap = tap_create(interface, true);
	side->doorbell = eventfd(0, EFD_CLOEXEC);
	if (side->tap < 0 || side->doorbell < 0)
		fail("cannot create the tap interface");
}

int
main(int argc, char **argv)
{
	static struct side sides[2];
	pthread_t thread;

	if (argc != 5) {
		fputs(usage, stderr);
		return 2;
	}
	open_side(&sides[0], &sides[1], argv[1], argv[2]);
	open_side(&sides[1], &sides[0], argv[3], argv[4]);
	if (pthread_create(&thread, NULL, relay, &sides[1]) != 0)
		fail("cannot start a thread");
	puts("relaying");
	fflush(stdout);
	relay(&sides[0]);
	return 0;
}
