#include "machine/xdp.h"

#include <string.h>

#include "machine/netlink.h"

/* From linux/netdev.h, which Debian 12 lacks. */
enum { NETDEV_GET_DEVICE = 1, NETDEV_INDEX = 1, NETDEV_XDP_FEATURES = 3, NETDEV_CAN_REDIRECT = 2 };

/* A frame, its headroom and the kernel's metadata must fit into one page (tested on veth), or into gve's 2 KiB. */
enum { USUAL_MTU_MAX = 3506, ENA_MTU_MAX = 3498, GVE_MTU_MAX = 2032 };

static bool
is_ena(const char *driver)
{
	return strcmp(driver, "ena") == 0;
}

/* Older kernels call the driver gvnic on the PCI bus. */
static bool
is_gve(const char *driver)
{
	return strcmp(driver, "gve") == 0 || strcmp(driver, "gvnic") == 0;
}

/* A kernel that reports no offers has a gve without XDP. Generic XDP then works without conditions. */
static bool
is_gve_with_xdp(const char *driver, enum xdp_offer offer)
{
	return is_gve(driver) && offer != XDP_OFFER_UNKNOWN;
}

enum xdp_offer
xdp_read_offer(const struct link *link)
{
	const struct netlink_query query = { .command = NETDEV_GET_DEVICE, .key_type = NETDEV_INDEX,
		.key = &link->index, .key_len = sizeof link->index, .answer_type = NETDEV_XDP_FEATURES };
	uint64_t features = 0;

	if ((!is_ena(link->driver) && !is_gve(link->driver)) ||
	    netlink_ask_family("netdev", &query, &features, sizeof features) != 0)
		return XDP_OFFER_UNKNOWN;
	return features & NETDEV_CAN_REDIRECT ? XDP_OFFER_YES : XDP_OFFER_NO;
}

/* Both drivers give XDP a transmit queue of its own for each receive queue. */
uint32_t
xdp_queues_advised(const char *driver, const struct link *link)
{
	return is_ena(driver) || is_gve(driver) ? link->queues_max / 2 : link->queues_max;
}

enum status
xdp_check(const char *driver, const struct link *link, enum xdp_offer offer, uint32_t queues, struct error *error)
{
	const uint32_t most = xdp_queues_advised(driver, link);
	/* ena withdraws its offer while it has too many queues, so an offer vouches for the present number. */
	const bool is_limited = is_ena(driver) ? offer != XDP_OFFER_YES || queues > link->queues :
	    is_gve_with_xdp(driver, offer);

	if (is_gve(driver) && offer == XDP_OFFER_NO)
		return error_set(error, STATUS_INVALID, "interface %s: this kernel's driver gve has no XDP for the "
		    "queue format of this machine type. Use profile gve, which needs DPDK 23.07 or later here "
		    "(Debian 13), or profile af_packet", link->name);
	if (!is_limited || queues <= most)
		return STATUS_OK;
	if (most == 0)
		return error_set(error, STATUS_INVALID, "interface %s: the driver %s needs two queues for XDP, and the "
		    "card has one. Use profile %s or af_packet", link->name, driver, is_ena(driver) ? "ena" : "gve");
	return error_set(error, STATUS_INVALID, "interface %s: the driver %s accepts XDP with at most %u of its %u "
	    "queues, and each worker needs one. Set workers: %u, and run: slipring nic use %s --profile af_xdp "
	    "--workers %u --yes", link->name, driver, most, link->queues_max, most, link->name, most);
}

uint32_t
xdp_mtu_max(const char *driver, enum xdp_offer offer)
{
	return is_ena(driver) ? ENA_MTU_MAX : is_gve_with_xdp(driver, offer) ? GVE_MTU_MAX : USUAL_MTU_MAX;
}

bool
xdp_forbids_lro(const char *driver, enum xdp_offer offer)
{
	return is_gve_with_xdp(driver, offer);
}
