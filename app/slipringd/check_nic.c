#include "check_nic.h"

#include <stdlib.h>
#include <string.h>

#include "machine/xdp.h"
#include "xdp_note.h"

enum {
	/* AF_PACKET's ring: the driver's frame size without framesz, and the kernel's header before each frame. */
	RING_FRAME_SIZE = 2048, RING_FRAME_HEAD = 66,
};

/* The node would consume the kernel's frames, which would cut off anyone logged in over this interface. */
static void
check_unused(const struct config *config, const char *interface, const struct nic *nic, struct problems *problems)
{
	if (!*nic->address && !nic->default_route)
		return;
	if (config->take_nic)
		problems_add(problems, true, "interface %s: taken although the kernel uses it%s%s%s (take_nic)",
		    interface, *nic->address ? ", address " : "", nic->address,
		    nic->default_route ? ", default route" : "");
	else
		problems_add(problems, false, "interface %s is used by this machine%s%s%s; taking it would cut "
		    "that off. Give another interface, remove the address (ip addr flush dev %s), or pass --take-nic",
		    interface, *nic->address ? ": it has address " : "", nic->address,
		    !nic->default_route ? "" : *nic->address ? " and the default route" : ": it has the default route",
		    interface);
}

uint32_t
check_queues_wanted(const struct config *config, const char *interface)
{
	uint32_t wanted = 0;

	if (config->interfaces.count == 1 || strcmp(interface, config->spare_interface) == 0)
		return config->workers;
	for (uint32_t i = 0; i < config->interfaces.count; i++)
		wanted += strcmp(config->interfaces.values[i], interface) == 0;
	return wanted;
}

/* An AF_XDP socket reads one queue; frames that the sender hashes to a queue without one are lost. */
static void
check_queues(const struct config *config, const char *interface, const struct nic *nic, struct problems *problems)
{
	uint32_t wanted = check_queues_wanted(config, interface);

	if (wanted > nic->rx_queues)
		problems_add(problems, false, "interface %s has %u receive queues for %u workers: give each an "
		    "interface, or more queues: ethtool -L %s combined %u (veth: rx %u tx %u, on both ends)", interface,
		    nic->rx_queues, wanted, interface, wanted, wanted, wanted);
	if (wanted < nic->rx_queues)
		problems_add(problems, false,
		    "interface %s has %u receive queues and %u would be read, so frames in the others would be lost: "
		    "ethtool -L %s combined %u (veth: rx %u tx %u, on both ends), or more workers",
		    interface, nic->rx_queues, wanted, interface, wanted, wanted, wanted);
}

static void
check_xdp(const struct config *config, const char *interface, const struct nic *nic, struct problems *problems)
{
	if (nic->xdp_program && !xdp_note_is_ours(config, interface, nic))
		problems_add(problems, false, "interface %s has an XDP program attached (id %u%s%s) that is "
		    "not ours: stop what uses it, or: ip link set dev %s xdp off", interface, nic->xdp_program,
		    *nic->xdp_name ? ", " : "", nic->xdp_name, interface);
}

static void
check_xdp_driver(const struct config *config, const char *interface, struct problems *problems)
{
	struct error error;
	struct link link;
	bool merges = false;

	if (link_read(interface, &link) != 0) {
		problems_add(problems, false, "interface %s has disappeared", interface);
		return;
	}
	link_read_driver(&link);
	const enum xdp_offer offer = xdp_read_offer(&link);
	if (xdp_check(link.driver, &link, offer, check_queues_wanted(config, interface), &error) != STATUS_OK)
		problems_add(problems, false, "%s", error.text);
	if (link.mtu > xdp_mtu_max(link.driver, offer))
		problems_add(problems, false,
		    "interface %s has an MTU of %u, and AF_XDP takes %u at most; the node sends no frames beyond %d: "
		    "ip link set dev %s mtu %d",
		    interface, link.mtu, xdp_mtu_max(link.driver, offer), MTU, interface, MTU);
	if (xdp_forbids_lro(link.driver, offer) && link_get_offload(interface, LINK_LRO, &merges) == 0 && merges)
		problems_add(problems, false, "interface %s: the driver %s refuses XDP with LRO: ethtool -K %s lro off",
		    interface, link.driver, interface);
}

/* A large MTU is only a warning, because only packets that really are that large get lost. */
static void
check_ring(const struct config *config, const struct io_profile *profile, const char *interface, const struct nic *nic,
    struct problems *problems)
{
	const char *given = strstr(profile->arguments, "framesz=");
	uint32_t wanted = check_queues_wanted(config, interface);
	uint32_t frame = given ? (uint32_t)strtoul(given + strlen("framesz="), NULL, 10) : RING_FRAME_SIZE;
	uint32_t most = frame - RING_FRAME_HEAD - ETHERNET_HEADER_LEN;

	if (wanted > 1)
		problems_add(problems, false, "profile %s opens one queue an interface, and %s is given to "
		    "%u workers: each would see every frame", profile->name, interface, wanted);
	if (frame > RING_FRAME_HEAD && nic->mtu > most)
		problems_add(problems, true,
		    "interface %s has an MTU of %u, and the frames of profile %s hold %u: longer packets will be cut "
		    "off and dropped: ip link set dev %s mtu %d",
		    interface, nic->mtu, profile->name, most, interface, MTU);
}

void
check_nic(
    const struct config *config, const struct io_profile *profile, const char *interface, struct problems *problems)
{
	struct error error;
	char names[160];
	struct nic nic;

	if (nic_read(interface, &nic, &error) != STATUS_OK) {
		nic_names(names, sizeof names);
		problems_add(problems, false, "there is no interface %s here; there is: %s", interface,
		    *names ? names : "none but lo (is this the right network namespace?)");
		return;
	}
	if (nic.loopback) {
		problems_add(problems, false, "interface %s is the loopback and no network card: give a card's "
		    "name (ip -br link lists them)", interface);
		return;
	}
	check_unused(config, interface, &nic, problems);
	if (!nic.up)
		problems_add(problems, false, "interface %s is down: ip link set dev %s up", interface, interface);
	if (config->tcp_mtu > MTU) /* neither AF_XDP nor AF_PACKET chains packet buffers */
		problems_add(problems, false, "tcp.mtu: %u is too large for interface %s, whose driver %s carries at "
		    "most %d", (uint32_t)config->tcp_mtu, interface, profile->driver, MTU);
	if (strcmp(profile->driver, "net_af_xdp") == 0) {
		check_queues(config, interface, &nic, problems);
		check_xdp(config, interface, &nic, problems);
		check_xdp_driver(config, interface, problems);
	} else {
		check_ring(config, profile, interface, &nic, problems);
	}
}
