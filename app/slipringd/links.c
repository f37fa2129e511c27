#include "slipringd/links.h"

#include <errno.h>
#include <time.h>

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

/* The drivers of the kernel's interfaces say that there is always a link. */
static bool
has_link(const struct links *links, uint32_t side, uint32_t worker)
{
	const struct port *port = links->ports[side][worker];

	if (io_uses_interfaces(&links->io->profile))
		return port_is_usable(port) && nic_has_carrier(interface_of(links, side, worker));
	return port_read_link(port);
}

/* Returns the workers without a link. */
static uint32_t
read_side(struct links *links, uint32_t side)
{
	const struct io_config *io = links->io;
	const uint32_t before = links->down[side];
	uint32_t down = 0;

	for (uint32_t i = 0; i < io->worker_count; i++) {
		if (!is_first_on_interface(links, i))
			continue;
		const bool is_up = has_link(links, side, i);

		for (uint32_t k = i; k < io->worker_count && !is_up; k++)
			down |= (uint32_t)(strcmp(io->interfaces[k], io->interfaces[i]) == 0) << k;
		if (!is_up && !(before >> i & 1))
			log_warn("interface %s: the link is down", interface_of(links, side, i));
		else if (is_up && before >> i & 1)
			log_info("interface %s: the link is up", interface_of(links, side, i));
	}
	return links->down[side] = down;
}

static void
change_sides(struct links *links)
{
	const uint32_t side = !links->side;

	links->side = side;
	for (uint32_t i = 0; links->workers && i < links->io->worker_count; i++)
		mailbox_kick(links->workers[i]);
	links->switches++;
	log_warn("interface %s takes over from %s", interface_of(links, side, 0), interface_of(links, !side, 0));
}

void
links_look(struct links *links)
{
	const bool is_down = read_side(links, links->side) != 0;

	if (io_sides(links->io) > 1 && read_side(links, !links->side) == 0 && is_down)
		change_sides(links);
	links->unlinked = links->down[links->side];
	/* Worker 0 announces. */
	if ((links->unlinked & 1) != *links->changes % 2)
		++*links->changes;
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
	const int failure = sem_init(&links->stop, 0, 0) == 0 ? pthread_create(&links->thread, NULL, watch, links) : errno;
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
	const uint32_t active = links->side;

	*report = (struct links_report){ .switches = links->switches };
	for (uint32_t side = 0; side < io_sides(links->io); side++)
		for (uint32_t i = 0; i < links->io->worker_count; i++) {
			if (!is_first_on_interface(links, i))
				continue;
			report->list[report->count].interface = interface_of(links, side, i);
			report->list[report->count].is_up = !(links->down[side] >> i & 1);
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
