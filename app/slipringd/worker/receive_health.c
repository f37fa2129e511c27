#include "slipringd/worker/receive_health.h"

#include <string.h>

#include "base/check.h"

void
receive_health_init(struct receive_health *health, uint32_t worker_count)
{
	CHECK(worker_count <= WORKER_MAX);
	memset(health, 0, sizeof *health);
	health->worker_count = worker_count;
}

static bool
is_deaf(struct receive_monitor *ear, uint64_t received, uint64_t offered)
{
	if (!ear->known || received != ear->received || offered < ear->offered)
		*ear = (struct receive_monitor){ received, offered, 0, true };
	else if (ear->silent < RECEIVE_STALL_STEPS)
		ear->silent++;
	return ear->silent == RECEIVE_STALL_STEPS && offered - ear->offered >= RECEIVE_STALL_FRAMES;
}

/* A count of 0 means that there is no reading. The comparison then begins again with the next one. */
static bool
has_stalled(struct receive_monitor *ear, uint64_t received, uint64_t offered)
{
	if (offered)
		return is_deaf(ear, received, offered);
	ear->known = false;
	return false;
}

static uint32_t
port_of(const struct receive_counts *figures, uint32_t worker)
{
	return figures[worker].shares_port ? figures[worker].interface : worker;
}

uint32_t
receive_health_step(struct receive_health *health, const struct receive_counts *figures)
{
	uint64_t port_frames[WORKER_MAX] = { 0 }, interface_frames[WORKER_MAX] = { 0 };
	bool port_stalled[WORKER_MAX] = { 0 }, interface_stalled[WORKER_MAX] = { 0 };
	uint32_t stalled = 0;

	for (uint32_t i = 0; i < health->worker_count; i++) {
		port_frames[port_of(figures, i)] += figures[i].received;
		interface_frames[figures[i].interface] += figures[i].received;
	}
	/* The first worker of a group comes before the others, so their verdict is ready. */
	for (uint32_t i = 0; i < health->worker_count; i++) {
		const struct receive_counts *own = &figures[i];
		uint32_t port = port_of(figures, i);
		uint64_t missed = own->out_of_buffers ? figures[port].missed : 0;
		bool starved = has_stalled(&health->workers[i], own->received, missed);

		if (port == i)
			port_stalled[i] = is_deaf(&health->ports[i], port_frames[i], own->missed);
		if (own->interface == i)
			interface_stalled[i] = has_stalled(&health->interfaces[i], interface_frames[i], own->arrived);
		stalled |= (uint32_t)(starved || port_stalled[port] || interface_stalled[own->interface]) << i;
	}
	return stalled;
}
