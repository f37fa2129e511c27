/* Receives the packets of other nodes: control packets first, then data. */
#include <string.h>

#include "slipringd/core/event_log.h"
#include "slipringd/core/state.h"

enum { CONTROL_BURSTS = 8, DATA_BURSTS = 4 };

static ON_CORE void
handle_packet(struct core *core, struct peer_frame *frame)
{
	struct cluster_event event = { .kind = CLUSTER_PACKET, .data = frame->bytes, .len = frame->len,
		.opened = frame->kind == PEER_KIND_OPENED, .verdict = frame->verdict };
	struct now now = core->now;

	memcpy(event.from.ip, frame->peer.ip, sizeof event.from.ip);
	event.from.port = frame->peer.port;
	if (!node_logic_event(&core->logic, &event))
		return;
	if (!core->actions.genuine)
		event_log_unreadable(&core->config.cluster, core->actions.verdict, &event.from, now.mono_ns);
	else if (!core->config.on_sockets)
		core_net_release(core,
		    neighbour_confirm(&core->neighbours, now.mono_ns, frame->peer.ip + MAPPED, frame->peer.mac));
	core_apply_actions(core);
}

static ON_CORE uint32_t
receive_burst(struct core *core, enum peer_class class)
{
	struct peer_frame *frames[CORE_BURST];
	uint32_t n = peer_io_receive(core->io, class, frames, CORE_BURST);

	for (uint32_t i = 0; i < n; i++)
		if (frames[i]->kind == PEER_KIND_ARP)
			core_net_arp(core, frames[i]);
		else
			handle_packet(core, frames[i]);
	if (n)
		peer_io_give(core->io, frames, n);
	return n;
}

/* Even control packets are limited per call, to bound the length of a round. */
static ON_CORE uint32_t
receive_control(struct core *core)
{
	uint32_t n = 0, got = CORE_BURST;

	for (int i = 0; i < CONTROL_BURSTS && got == CORE_BURST; i++)
		n += got = receive_burst(core, PEER_CLASS_CONTROL);
	return n;
}

/*
 * Control packets take priority over data. Several bursts are read, because a core hosted on worker 0 must catch up
 * with the worker's rounds since its last one.
 */
bool
core_receive(struct core *core)
{
	uint32_t n = 0, got = CORE_BURST;

	for (int i = 0; i < DATA_BURSTS && got == CORE_BURST; i++) {
		n += receive_control(core);
		n += got = receive_burst(core, PEER_CLASS_DATA);
	}
	return n > 0;
}
