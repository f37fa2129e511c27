#include "client/restart.h"

#include "client/pending.h"

void
restart_note_send(const struct lane *lane, struct pending *pending, uint64_t now_ns)
{
	const uint16_t boot = lane->path == &lane->direct ? lane->direct.boot : 0;

	if (pending->clean) {
		pending->exposed_ns = now_ns;
		pending->cookie_boot = boot;
	} else if (pending->cookie_boot != boot) {
		pending->cookie_boot = 0;
	}
}

/* Whether this is a write that only an earlier boot of the lane's node can have accepted. */
static bool
is_in_doubt(const struct lane *lane, const struct pending *pending)
{
	return pending && op_is_once((enum op)pending->op) && pending_perhaps_executed(pending) &&
	    pending->cookie_boot != 0 && pending->cookie_boot != lane->direct.boot;
}

void
restart_notice(struct lane *lane, uint64_t heard_ns, uint64_t started_ns, uint64_t now_ns)
{
	struct path *path = &lane->direct;

	path->earlier_boot_ns = heard_ns;
	if (path->session) {
		restart_learn(lane, started_ns, now_ns);
		return;
	}
	for (uint64_t s = lane->floor; s < lane->unsent; s++)
		path->asks_uptime |= is_in_doubt(lane, pending_live(lane, s));
	path->probe_ns = 0;
	path->probes = 0;
}

void
restart_learn(struct lane *lane, uint64_t started_ns, uint64_t now_ns)
{
	lane->direct.asks_uptime = false;
	lane->direct.probes = 0;
	if (lane->in_flight > 0)
		lane->retry_ns = now_ns;
	/* Both boots have run at once, so the address has moved to another node, and nobody knows when. */
	if (started_ns <= lane->direct.earlier_boot_ns)
		return;
	for (uint64_t s = lane->floor; s < lane->unsent; s++) {
		struct pending *pending = pending_live(lane, s);

		if (!is_in_doubt(lane, pending) || pending->exposed_ns < started_ns)
			continue;
		pending->clean = pending->refused = pending->turned = true;
		pending->told = false;
		pending->due_ns = now_ns;
	}
}
