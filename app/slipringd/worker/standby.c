#include "slipringd/worker/standby.h"

#include "base/check.h"
#include "slipringd/worker/worker.h"

#define EMPTY_PERIOD_NS NS_PER_MS

static ON_WORKER void
exchange_ports(struct worker *w)
{
	struct standby *standby = &w->standby;
	struct port *former = w->port;

	CHECK(w->burst.spares.used == 0);
	port_release(former, &w->burst.spares);
	w->port = standby->port;
	standby->port = former;
	standby->side = !standby->side;
	port_refill(w->port, &w->burst.spares);
	serve_set_worker_facts(w->serve, standby->facts[standby->side]);
	net_announce_again(&w->net, w->burst.now.mono_ns);
}

void
standby_step(struct worker *w)
{
	struct standby *standby = &w->standby;
	const uint64_t now_ns = w->burst.now.mono_ns;

	if (atomic_load_explicit(standby->wanted, memory_order_relaxed) != standby->side)
		exchange_ports(w);
	if (now_ns < standby->empty_ns)
		return;
	standby->empty_ns = now_ns + EMPTY_PERIOD_NS;
	const uint32_t misdirected = port_discard(standby->port, w->config.net.mac);
	if (misdirected == 0)
		return;
	counter_add(w->counters, COUNTER_SPARE_PORT_FRAMES, misdirected);
	net_reclaim(&w->net, now_ns);
}
