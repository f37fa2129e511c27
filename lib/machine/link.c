#include "machine/link.h"

#include <errno.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "machine/netlink.h"

struct listing {
	struct link *links;
	size_t count, size;
	bool no_memory;
};

static void
read_kind(struct link *link, const struct nlattr *nested)
{
	const struct nlattr *a;

	mnl_attr_for_each_nested(a, nested)
		if (mnl_attr_get_type(a) == IFLA_INFO_KIND)
			snprintf(link->kind, sizeof link->kind, "%s", mnl_attr_get_str(a));
}

static void
read_xdp(struct link *link, const struct nlattr *nested)
{
	const struct nlattr *a;

	mnl_attr_for_each_nested(a, nested)
		if (mnl_attr_get_type(a) == IFLA_XDP_PROG_ID)
			link->xdp_program = mnl_attr_get_u32(a);
}

static void
read_attribute(struct link *link, const struct nlattr *a)
{
	switch (mnl_attr_get_type(a)) {
	case IFLA_IFNAME:
		snprintf(link->name, sizeof link->name, "%s", mnl_attr_get_str(a));
		break;
	case IFLA_ADDRESS:
		if (mnl_attr_get_payload_len(a) == sizeof link->mac)
			memcpy(link->mac, mnl_attr_get_payload(a), sizeof link->mac);
		break;
	case IFLA_MTU: link->mtu = mnl_attr_get_u32(a); break;
	case IFLA_CARRIER: link->carrier = mnl_attr_get_u8(a) != 0; break;
	case IFLA_NUM_RX_QUEUES: link->queues = link->queues_max = mnl_attr_get_u32(a); break;
	case IFLA_MASTER: link->master = (int)mnl_attr_get_u32(a); break;
	case IFLA_LINK: link->below = (int)mnl_attr_get_u32(a); break;
	case IFLA_LINKINFO: read_kind(link, a); break;
	case IFLA_XDP: read_xdp(link, a); break;
	case IFLA_STATS64: /* struct rtnl_link_stats64, which begins with rx_packets */
		if (mnl_attr_get_payload_len(a) >= sizeof link->received)
			memcpy(&link->received, mnl_attr_get_payload(a), sizeof link->received);
		break;
	default: break;
	}
}

static int
parse_link(const struct nlmsghdr *message, void *context)
{
	const struct ifinfomsg *facts = mnl_nlmsg_get_payload(message);
	struct link *link = context;
	const struct nlattr *a;

	*link = (struct link){ .index = facts->ifi_index, .ethernet = facts->ifi_type == ARPHRD_ETHER,
		.loopback = facts->ifi_flags & IFF_LOOPBACK, .up = facts->ifi_flags & IFF_UP };
	mnl_attr_for_each(a, message, sizeof(struct ifinfomsg))
		read_attribute(link, a);
	if (strcmp(link->kind, "veth") == 0) /* IFLA_LINK is the other end there */
		link->below = 0;
	return MNL_CB_OK;
}

static int
append_link(const struct nlmsghdr *message, void *context)
{
	struct listing *listing = context;

	if (message->nlmsg_type != RTM_NEWLINK || listing->no_memory)
		return MNL_CB_OK;
	if (listing->count == listing->size) {
		size_t size = listing->size ? 2 * listing->size : 16;
		struct link *links = realloc(listing->links, size * sizeof *links);

		if (!links) {
			listing->no_memory = true;
			return MNL_CB_OK;
		}
		listing->links = links;
		listing->size = size;
	}
	parse_link(message, &listing->links[listing->count++]);
	return MNL_CB_OK;
}

/* SIOCETHTOOL; 0 or errno. */
static int
ethtool(int fd, const char *name, void *order)
{
	struct ifreq request = { .ifr_data = order };

	snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
	return ioctl(fd, SIOCETHTOOL, &request) == 0 ? 0 : errno;
}

static void
read_channels(int fd, struct link *link)
{
	struct ethtool_channels channels = { .cmd = ETHTOOL_GCHANNELS };

	if (ethtool(fd, link->name, &channels) != 0 || channels.rx_count + channels.combined_count == 0)
		return;
	link->separate_queues = channels.combined_count == 0;
	link->queues = channels.rx_count + channels.combined_count;
	link->queues_max = link->separate_queues ? channels.max_rx : channels.max_combined;
}

/* The first call only returns the size of the link mode masks, which the second call must pass in. */
static void
read_speed(int fd, struct link *link)
{
	_Alignas(struct ethtool_link_settings) char
	    room[sizeof(struct ethtool_link_settings) + 3 * 127 * sizeof(uint32_t)] = { 0 };
	struct ethtool_link_settings *settings = (struct ethtool_link_settings *)room;

	settings->cmd = ETHTOOL_GLINKSETTINGS;
	if (ethtool(fd, link->name, settings) != 0 || settings->link_mode_masks_nwords >= 0)
		return;
	settings->link_mode_masks_nwords = (int8_t)-settings->link_mode_masks_nwords;
	settings->cmd = ETHTOOL_GLINKSETTINGS;
	if (ethtool(fd, link->name, settings) == 0 && settings->speed != (uint32_t)SPEED_UNKNOWN)
		link->speed_mbps = settings->speed;
}

static void
read_driver(int fd, struct link *link)
{
	struct ethtool_drvinfo info = { .cmd = ETHTOOL_GDRVINFO };

	if (ethtool(fd, link->name, &info) != 0)
		return;
	snprintf(link->driver, sizeof link->driver, "%.31s", info.driver);
	snprintf(link->bus_id, sizeof link->bus_id, "%.31s", info.bus_info);
}

int
link_list(struct link **links, size_t *count)
{
	struct {
		struct nlmsghdr header;
		struct ifinfomsg facts;
	} request = { { .nlmsg_len = sizeof request, .nlmsg_type = RTM_GETLINK, .nlmsg_flags = NLM_F_DUMP }, { 0 } };
	struct listing listing = { 0 };
	int failed, fd;

	while ((failed = netlink_request(&request.header, append_link, &listing)) == EINTR)
		listing.count = 0;
	fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (!failed && (listing.no_memory || fd < 0))
		failed = listing.no_memory ? ENOMEM : errno;
	for (size_t i = 0; !failed && i < listing.count; i++) {
		read_driver(fd, &listing.links[i]);
		read_channels(fd, &listing.links[i]);
		read_speed(fd, &listing.links[i]);
	}
	if (fd >= 0)
		close(fd);
	if (failed)
		free(listing.links);
	*links = failed ? NULL : listing.links;
	*count = failed ? 0 : listing.count;
	return failed;
}

int
link_read(const char *name, struct link *link)
{
	struct {
		struct nlmsghdr header;
		struct ifinfomsg facts;
	} request = { { .nlmsg_len = sizeof request, .nlmsg_type = RTM_GETLINK },
		{ .ifi_index = (int)if_nametoindex(name) } };
	int failed = request.facts.ifi_index ? netlink_request(&request.header, parse_link, link) : errno;
	int fd = failed ? -1 : socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return failed ? failed : errno;
	read_channels(fd, link);
	close(fd);
	return 0;
}

void
link_read_driver(struct link *link)
{
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return;
	read_driver(fd, link);
	close(fd);
}

/* --- changes ------------------------------------------------------------------------- */

/* Changes an interface's flags and, unless `type` is 0, one attribute with `len` bytes of data. */
static int
change_link(const char *name, unsigned flags, unsigned changed, unsigned short type, const void *data,
    unsigned short len)
{
	struct {
		struct nlmsghdr header;
		struct ifinfomsg facts;
		char attributes[16];
	} request = { .header = { .nlmsg_len = NLMSG_LENGTH(sizeof request.facts), .nlmsg_type = RTM_NEWLINK },
		.facts = { .ifi_index = (int)if_nametoindex(name), .ifi_flags = flags, .ifi_change = changed } };

	if (!request.facts.ifi_index)
		return errno;
	if (type)
		mnl_attr_put(&request.header, type, len, data);
	return netlink_request(&request.header, NULL, NULL);
}

int
link_set_up(const char *name, bool up)
{
	return change_link(name, up ? IFF_UP : 0, IFF_UP, 0, NULL, 0);
}

int
link_set_mtu(const char *name, uint32_t mtu)
{
	return change_link(name, 0, 0, IFLA_MTU, &mtu, sizeof mtu);
}

int
link_detach_xdp(const char *name)
{
	const struct {
		struct rtattr head;
		int descriptor;
	} none = { { RTA_LENGTH(sizeof none.descriptor), IFLA_XDP_FD }, -1 };

	return change_link(name, 0, 0, NLA_F_NESTED | IFLA_XDP, &none, sizeof none);
}

/* Runs one ethtool command on a temporary socket. */
static int
run_ethtool(const char *name, void *what)
{
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return errno;
	int failed = ethtool(fd, name, what);
	close(fd);
	return failed;
}

int
link_set_queues(const char *name, uint32_t queues)
{
	struct ethtool_channels channels = { .cmd = ETHTOOL_GCHANNELS };
	int failed = run_ethtool(name, &channels);

	if (failed)
		return failed;
	channels.cmd = ETHTOOL_SCHANNELS;
	if (channels.combined_count)
		channels.combined_count = queues;
	else
		channels.rx_count = channels.tx_count = queues;
	return run_ethtool(name, &channels);
}

static uint32_t
flag_of(enum link_offload offload)
{
	return offload == LINK_LRO ? ETH_FLAG_LRO : ETH_FLAG_RXVLAN;
}

int
link_get_offload(const char *name, enum link_offload offload, bool *on)
{
	struct ethtool_value value = { .cmd = offload == LINK_GRO ? ETHTOOL_GGRO : ETHTOOL_GFLAGS };
	int failed = run_ethtool(name, &value);

	*on = offload == LINK_GRO ? value.data != 0 : (value.data & flag_of(offload)) != 0;
	return failed;
}

int
link_set_offload(const char *name, enum link_offload offload, bool on)
{
	struct ethtool_value value = { .cmd = offload == LINK_GRO ? ETHTOOL_GGRO : ETHTOOL_GFLAGS };
	int failed = run_ethtool(name, &value);

	if (failed)
		return failed;
	value.cmd = offload == LINK_GRO ? ETHTOOL_SGRO : ETHTOOL_SFLAGS;
	if (offload == LINK_GRO)
		value.data = on;
	else
		value.data = on ? value.data | flag_of(offload) : value.data & ~flag_of(offload);
	return run_ethtool(name, &value);
}
