/* Checks of network cards: the link, the PCIe bus, and frames dropped between the wire and the cache. */
#include <fnmatch.h>
#include <string.h>

#include "doctor.h"
#include "machine/xdp.h"

enum {
	HARMLESS_FRAMES = 10,      /* a few drops are normal: switches send LLDP and spanning tree frames */
	HARMLESS_RATIO = 10000, /* past drops of at most one frame in this many are not reported */
};

/* --- the link -------------------------------------------------------------------------------- */

enum verdict
check_link(const struct facts *facts, const struct doctor_card *card, struct finding *finding)
{
	const struct link *link = &card->device.link;

	if (facts->node.elsewhere) {
		finding_add(finding->text, "this interface, which is in the node's network namespace");
		return VERDICT_UNKNOWN;
	}
	if (!card->found) {
		finding_add(finding->text, "there is no such interface or PCI device here");
		finding_add(finding->now, "slipring nic\n");
		return VERDICT_PROBLEM;
	}
	if (!link->name[0])
		return VERDICT_NONE; /* DPDK has the card, and the kernel sees no link */
	if (!link->up) {
		finding_add(finding->text, "is switched off");
		finding_add(finding->now, "ip link set dev %s up\n", link->name);
		finding_add(finding->permanent,
		    "printf 'auto %s\\niface %s inet manual\\n    up ip link set dev %s up\\n' "
		    ">/etc/network/interfaces.d/%s\n",
		    link->name, link->name, link->name, link->name);
		return VERDICT_PROBLEM;
	}
	if (!link->carrier) {
		finding_add(finding->text, "has no link: look at the cable, the module, and the switch's port");
		finding_add(finding->now, "ethtool %s\n", link->name);
		return VERDICT_PROBLEM;
	}
	if (link->speed_mbps)
		finding_add(finding->text, "up, %u Mbit/s", link->speed_mbps);
	else
		finding_add(finding->text, "up");
	return VERDICT_GOOD;
}

enum verdict
check_speed(const struct facts *facts, const struct doctor_card *card, struct finding *finding)
{
	const struct link *link = &card->device.link;
	bool slow = link->speed_mbps && link->speed_mbps < card->wire.best_mbps;

	(void)facts;
	if (!card->found || !link->carrier || (!slow && !card->wire.half_duplex))
		return VERDICT_NONE;
	if (slow)
		finding_add(finding->text, "has %u Mbit/s, and card and module can do %u", link->speed_mbps,
		    card->wire.best_mbps);
	if (card->wire.half_duplex)
		finding_add(finding->text, "%shalf duplex: frames collide", slow ? "; " : "runs ");
	finding_add(finding->text, "; if this command does not help, the cable or the switch's port is the limit");
	finding_add(finding->now, "ethtool -s %s autoneg on && ethtool -r %s\n", link->name, link->name);
	return VERDICT_PROBLEM;
}

/* Bandwidth of a PCIe slot in Mbit/s. The line code takes 1/5 up to 5 GT/s, and 1/65 above that. */
static double
slot_mbps(double gts, int lanes)
{
	return gts * lanes * 1000 * (gts > 5 ? 64.0 / 65 : 0.8);
}

enum verdict
check_pcie(const struct facts *facts, const struct doctor_card *card, struct finding *finding)
{
	double has = slot_mbps(card->lane_gts, card->lanes), can = slot_mbps(card->lane_gts_max, card->lanes_max);
	uint32_t speed =
	    card->wire.best_mbps > card->device.link.speed_mbps ? card->wire.best_mbps : card->device.link.speed_mbps;

	(void)facts;
	if (!card->found || has <= 0 || can <= 0)
		return VERDICT_NONE;
	finding_add(finding->text, "%d lanes of %g GT/s", card->lanes, card->lane_gts);
	if (has >= can)
		return VERDICT_GOOD;
	finding_add(finding->text, ", and the card can do %d of %g", card->lanes_max, card->lane_gts_max);
	if (speed && has >= speed) {
		finding_add(finding->text, "; enough for its %u Mbit/s", speed);
		return VERDICT_GOOD;
	}
	finding_add(finding->text,
	    ": %.0f Gbit/s at most. Put it into a wider slot; the firmware's settings may split or slow this one",
	    has / 1000);
	finding_add(finding->now, "lspci -vv -s %s | grep -E 'LnkCap:|LnkSta:'\n", card->device.id);
	return VERDICT_PROBLEM;
}

/* On a physical card, an AF_XDP worker runs the kernel's driver itself. Interrupts would compete with the worker. */
enum verdict
check_busy_polling(const struct facts *facts, const struct doctor_card *card, struct finding *finding)
{
	if (!card->found || card->device.bus == DEVICE_VIRTUAL || facts->node.assumed ||
	    strcmp(facts->node.driver, "net_af_xdp") != 0 || !card->interrupts_early)
		return VERDICT_NONE;
	finding_add(finding->text, "the card raises interrupts even while the workers poll its queues");
	finding_add(finding->now, "echo %d >/sys/class/net/%s/napi_defer_hard_irqs\n"
	    "echo %d >/sys/class/net/%s/gro_flush_timeout\n", XDP_DEFERRED_IRQS, card->name, XDP_FLUSH_TIMEOUT_NS,
	    card->name);
	finding_add(finding->permanent, "slipring nic use %s --profile af_xdp --workers %u --yes # stop the node\n",
	    card->name, card->device.link.queues);
	return VERDICT_HINT;
}

/* --- dropped frames ---------------------------------------------------------------------------- */

static const char longer_ring[] = "";

struct remedy {
	const char *pattern; /* fnmatch(3) pattern for the counter's name; the first match wins */
	const char *meaning;
	const char *command; /* a command to which the interface's name is appended, longer_ring, or NULL */
};

/* Current drops are a problem. Many past drops are a hint. */
static enum verdict
rate_loss(const struct doctor_losses *losses, const struct doctor_loss *loss)
{
	if (loss->lately >= HARMLESS_FRAMES)
		return VERDICT_PROBLEM;
	return loss->count >= HARMLESS_FRAMES && loss->count > losses->received / HARMLESS_RATIO ? VERDICT_HINT
												 : VERDICT_GOOD;
}

static const struct remedy *
find_remedy(const struct remedy *remedies, const char *name)
{
	for (; remedies->pattern; remedies++)
		if (fnmatch(remedies->pattern, name, 0) == 0)
			return remedies;
	return NULL;
}

static void
add_remedy(const struct doctor_card *card, const struct remedy *remedy, struct finding *finding)
{
	const char *name = card ? card->device.link.name : "";

	if (remedy->command == longer_ring && card && card->wire.ring < card->wire.ring_max) {
		finding_add(finding->now, "ethtool -G %s rx %u\n", name, card->wire.ring_max);
		finding_add(finding->permanent,
		    "mkdir -p /etc/systemd/system/slipring.service.d\n"
		    "printf '[Service]\\nExecStartPre=-+/usr/sbin/ethtool -G %s rx %u\\n' "
		    ">/etc/systemd/system/slipring.service.d/ring-%s.conf\n"
		    "systemctl daemon-reload\n",
		    name, card->wire.ring_max, name);
	} else if (remedy->command && remedy->command != longer_ring) {
		finding_add(finding->now, "%s%s\n", remedy->command, name);
	}
}

static enum verdict
check_losses(const struct doctor_card *card, const struct doctor_losses *losses, const struct remedy *remedies,
    struct finding *finding)
{
	enum verdict worst = VERDICT_GOOD;
	const struct remedy *last = NULL;

	for (uint32_t i = 0; i < losses->count; i++) {
		const struct doctor_loss *loss = &losses->list[i];
		const struct remedy *remedy = find_remedy(remedies, loss->name);
		enum verdict verdict = rate_loss(losses, loss);

		if (!remedy || verdict == VERDICT_GOOD)
			continue;
		finding_add(finding->text, "%s%s %llu", finding->text[0] ? "; " : "", loss->name,
		    (unsigned long long)loss->count);
		if (loss->lately)
			finding_add(finding->text, " (%llu just now)", (unsigned long long)loss->lately);
		if (remedy != last) {
			finding_add(finding->text, ": %s", remedy->meaning);
			add_remedy(card, remedy, finding);
		}
		last = remedy;
		worst = verdict > worst ? verdict : worst;
	}
	if (worst == VERDICT_GOOD)
		finding_add(
		    finding->text, "%llu frames received, almost none lost", (unsigned long long)losses->received);
	return worst;
}

enum verdict
check_card_drops(const struct facts *facts, const struct doctor_card *card, struct finding *finding)
{
	static const char late[] =
	    "frames arrived faster than they were read: add workers or queues, or use a longer ring for bursts";
	static const struct remedy remedies[] = {
		{ "*crc*", "frames arrive broken: cable, module, or the switch's port", "ethtool -m " },
		{ "*alloc*", "the driver found no memory for a frame: more free memory, or larger mbufs in the profile",
		    NULL },
		{ "rx_queue_*drops",
		    "the worker fell behind and its socket's ring was full: more workers, or idle: busy", NULL },
		{ "rx_dropped", "dropped by the kernel: no room in a socket, or an unknown protocol", "ethtool -S " },
		{ "*", late, longer_ring },
		{ 0 },
	};

	(void)facts;
	if (!card->found || !card->device.link.name[0])
		return VERDICT_NONE;
	return check_losses(card, &card->losses, remedies, finding);
}

enum verdict
check_port_drops(const struct facts *facts, struct finding *finding)
{
	static const struct remedy remedies[] = {
		{ "rx_missed", "the worker fell behind: more workers, or more rx_descriptors in the profile", NULL },
		{ "rx_nombuf", "no packet buffer was free: more mbufs in the profile", NULL },
		{ "tx_errors", "the card refused replies: its link, or the profile's offloads", NULL },
		{ 0 },
	};

	if (!facts->node.running)
		return VERDICT_NONE;
	if (facts->node.hidden) {
		finding_add(finding->text,
		    "what the running node's ports dropped: only its owner may open the control socket %s",
		    facts->node.control_socket);
		return VERDICT_UNKNOWN;
	}
	return check_losses(NULL, &facts->node.ports, remedies, finding);
}

/* Lists only the drop reasons that an operator can fix. The others come from unrelated traffic. */
enum verdict
check_node_drops(const struct facts *facts, struct finding *finding)
{
	static const struct remedy remedies[] = {
		{ "vlan", "the VLAN tag of frames differs from `vlan`, or the switch's port sends no tag", NULL },
		{ "[ut][dc]p_checksum",
		    "a sender offloads checksums without a real NIC (veth): ethtool -K DEVICE tx off on its side",
		    NULL },
		{ "native_auth", "clients with a different shared key, or none: compare native.shared_key_file", NULL },
		{ "memcached_source", "memcached clients by UDP from outside of memcached.allow", NULL },
		{ "no_spare", "no packet buffer was free for a reply: more mbufs in the profile", NULL },
		{ "tx_full",
		    "the card sends more slowly than the node answers: its link, or more tx_descriptors in the profile",
		    NULL },
		{ "tx_refused", "the card cannot write these checksums: checksum_offload: false in the profile", NULL },
		{ "rx_chain", "frames larger than a packet buffer: an MTU of 1500 on the interface", NULL },
		{ "*_full", "the node is overloaded: more workers, or more nodes", NULL },
		{ "tcp_memory", "connections hold all of tcp.memory: raise it, or find the clients that do not read",
		    NULL },
		{ "tcp_connections", "as many connections as tcp.connections allows", NULL },
		{ "tcp_source_limit", "one address has as many connections as tcp.per_source allows", NULL },
		{ "icmp_rate", "pings above icmp.echoes a second", NULL },
		{ 0 },
	};

	if (!facts->node.running || facts->node.hidden)
		return VERDICT_NONE;
	return check_losses(NULL, &facts->node.drops, remedies, finding);
}
