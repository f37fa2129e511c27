#include "slipringd/links.h"

#include <time.h>

#include "base/check.h"
#include "slipringd/log.h"
#include "slipringd/nic.h"

/* Some drivers take milliseconds to ask their firmware, so a node without a spare asks less often. */
enum { PERIOD_MS = 250, SPARE_PERIOD_MS = 50 };

static const char *
interface_of(const struct links *links, uint32_t side, uint32_t worker)
{
	return side == 0 ? links->io->interfaces[worker] : links->io->spare;
}

static bool
is_first_on_interface(const struct links *links, uint32_t worker)
{
	return io_queue_of(links->io, worker) == 0;
}

/*
 * The carrier of a kernel interface shows a loss at once, but reading it takes a free descriptor. The port needs none,
 * and may learn of the loss a second later.
 */
static bool
has_link(const struct links *links, uint32_t side, uint32_t worker)
{
	const struct port *port = links->ports[side][worker];
	bool has_carrier;

	if (io_uses_interfaces(&links->io->profile) &&
	    nic_read_carrier(interface_of(links, side, worker), &has_carrier))
		return port_is_usable(port) && has_carrier;
	return port_read_link(port);
}

/* Returns a bit for each worker without a link. */
static uint32_t
read_side(const struct links *links, uint32_t side)
{
	const struct io_config *io = links->io;
	uint32_t down = 0;

	for (uint32_t i = 0; i < io->worker_count; i++) {
		if (!is_first_on_interface(links, i) || has_link(links, side, i))
			continue;
		for (uint32_t k = i; k < io->worker_count; k++)
			down |= (uint32_t)(strcmp(io->interfaces[k], io->interfaces[i]) == 0) << k;
	}
	return down;
}

static void
log_changes(const struct links *links, uint32_t side, uint32_t before, uint32_t down)
{
	for (uint32_t i = 0; i < links->io->worker_count; i++) {
		if (!((before ^ down) >> i & 1) || !is_first_on_interface(links, i))
			continue;
		if (down >> i & 1)
			log_warn("interface %s: the link is down", interface_of(links, side, i));
		else
			log_info("interface %s: the link is up", interface_of(links, side, i));
	}
}

/* The log comes last, because writing it may block. */
void
links_look(struct links *links)
{
	const uint32_t sides = io_sides(links->io), former = links->side;
	uint32_t before[IO_SIDES] = { 0 }, down[IO_SIDES] = { 0 };

	for (uint32_t side = 0; side < sides; side++)
		down[side] = read_side(links, side);
	const uint32_t active = sides > 1 && down[former] != 0 && down[!former] == 0 ? !former : former;
	/* The side changes before the former one counts as down, so that the node stays ready. */
	before[active] = atomic_exchange(&links->down[active], down[active]);
	links->side = active;
	before[!active] = atomic_exchange(&links->down[!active], down[!active]);
	links->unlinked = down[active];
	if ((down[active] & 1) != *links->changes % 2) /* worker 0 announces */
		++*links->changes;
	links->switches += active != former;
	for (uint32_t i = 0; active != former && links->workers && i < links->io->worker_count; i++)
		mailbox_kick(links->workers[i]);
	for (uint32_t side = 0; side < sides; side++)
		log_changes(links, side, before[side], down[side]);
	if (active != former)
		log_warn("interface %s takes over from %s", interface_of(links, active, 0),
		    interface_of(links, former, 0));
}

/* Returns false when the watcher is to stop. */
static bool
await_next_look(struct links *links)
{
	const uint64_t period_ns = (io_sides(links->io) > 1 ? SPARE_PERIOD_MS : PERIOD_MS) * NS_PER_MS;
	struct timespec until;

	clock_gettime(CLOCK_MONOTONIC, &until);
	const uint64_t ns = (uint64_t)until.tv_nsec + period_ns;
	until = (struct timespec){ until.tv_sec + (time_t)(ns / NS_PER_SEC), (long)(ns % NS_PER_SEC) };
	return sem_clockwait(&links->stop, CLOCK_MONOTONIC, &until) != 0;
}

static void *
watch(void *links)
{
	while (await_next_look(links))
		links_look(links);
	return NULL;
}

enum status
links_watch(struct links *links, struct mailbox *const *workers, struct error *error)
{
	links->workers = workers;
	CHECK(sem_init(&links->stop, 0, 0) == 0);
	const int failure = pthread_create(&links->thread, NULL, watch, links);
	if (failure)
		return error_set(error, STATUS_UNAVAILABLE, "no thread to watch the links: %s", strerror(failure));
	pthread_setname_np(links->thread, "links");
	links->is_watching = true;
	return STATUS_OK;
}

void
links_stop(struct links *links)
{
	if (!links->is_watching)
		return;
	sem_post(&links->stop);
	pthread_join(links->thread, NULL);
	sem_destroy(&links->stop);
	links->is_watching = false;
}

void
links_report(const struct links *links, struct links_report *report)
{
	/* The reverse of the order in links_look(). */
	const uint32_t down[IO_SIDES] = { links->down[0], links->down[1] };
	const uint32_t active = links->side;

	*report = (struct links_report){ .switches = links->switches };
	for (uint32_t side = 0; side < io_sides(links->io); side++)
		for (uint32_t i = 0; i < links->io->worker_count; i++) {
			if (!is_first_on_interface(links, i))
				continue;
			report->list[report->count].interface = interface_of(links, side, i);
			report->list[report->count].is_up = !(down[side] >> i & 1);
			report->list[report->count++].is_active = side == active;
		}
}

const char *
links_failure(struct links *links, uint32_t worker, const char **interface)
{
	const char *reasons[IO_SIDES] = { NULL };
	const uint32_t sides = io_sides(links->io);

	for (uint32_t side = 0; side < sides; side++)
		reasons[side] = port_failure(links->ports[side][worker]);
	for (uint32_t side = 0; side < sides; side++) {
		if (!reasons[side])
			continue;
		*interface = interface_of(links, side, worker);
		if (sides == 1 || reasons[!side] || links->down[!side] != 0)
			return reasons[side];
		if (!links->has_logged_failure[side])
			log_error("interface %s: %s; the node has no spare port until a restart sets the card up again",
			    *interface, reasons[side]);
		links->has_logged_failure[side] = true;
	}
	return NULL;
}
