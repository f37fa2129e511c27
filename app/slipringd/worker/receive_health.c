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
monitor_step(struct receive_monitor *monitor, uint64_t received, uint64_t offered)
{
	if (!monitor->known || received != monitor->received || offered < monitor->offered)
		*monitor = (struct receive_monitor){ received, offered, 0, true };
	else if (monitor->idle_steps < RECEIVE_STALL_STEPS)
		monitor->idle_steps++;
	return monitor->idle_steps == RECEIVE_STALL_STEPS && offered - monitor->offered >= RECEIVE_STALL_FRAMES;
}

/* `offered` is 0 if there is no reading. The comparison then restarts with the next reading. */
static bool
monitor_step_if_known(struct receive_monitor *monitor, uint64_t received, uint64_t offered)
{
	if (offered)
		return monitor_step(monitor, received, offered);
	monitor->known = false;
	return false;
}

static uint32_t
port_of(const struct receive_counts *counts, uint32_t worker)
{
	return counts[worker].shares_port ? counts[worker].interface : worker;
}

uint32_t
receive_health_step(struct receive_health *health, const struct receive_counts *counts)
{
	uint64_t port_frames[WORKER_MAX] = { 0 }, interface_frames[WORKER_MAX] = { 0 };
	bool port_stalled[WORKER_MAX] = { 0 }, interface_stalled[WORKER_MAX] = { 0 };
	uint32_t stalled = 0;

	for (uint32_t i = 0; i < health->worker_count; i++) {
		port_frames[port_of(counts, i)] += counts[i].received;
		interface_frames[counts[i].interface] += counts[i].received;
	}
	/* The first worker of a group comes before the others, so their verdict is ready. */
	for (uint32_t i = 0; i < health->worker_count; i++) {
		const struct receive_counts *own = &counts[i];
		uint32_t port = port_of(counts, i);
		uint64_t missed = own->out_of_buffers ? counts[port].missed : 0;
		bool starved = monitor_step_if_known(&health->workers[i], own->received, missed);

		if (port == i)
			port_stalled[i] = monitor_step(&health->ports[i], port_frames[i], own->missed);
		if (own->interface == i)
			interface_stalled[i] =
			    monitor_step_if_known(&health->interfaces[i], interface_frames[i], own->arrived);
		stalled |= (uint32_t)(starved || port_stalled[port] || interface_stalled[own->interface]) << i;
	}
	return stalled;
}
