#include "machine/wire.h"

#include <linux/ethtool.h>
#include <linux/if_link.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "machine/netlink.h"

enum { COUNTERS_MAX = 16384 };

static void
add_loss(struct wire *wire, const char *name, uint64_t count)
{
	if (count == 0 || wire->loss_count == WIRE_LOSSES_MAX)
		return;
	snprintf(wire->losses[wire->loss_count].name, WIRE_LOSS_SIZE, "%s", name);
	wire->losses[wire->loss_count++].count = count;
}

/* --- the kernel's counters ------------------------------------------------------------ */

static int
parse_statistics(const struct nlmsghdr *message, void *context)
{
	struct rtnl_link_stats64 statistics = { 0 };
	struct wire *wire = context;
	const struct nlattr *a;

	if (message->nlmsg_type != RTM_NEWLINK)
		return MNL_CB_OK;
	mnl_attr_for_each(a, message, sizeof(struct ifinfomsg))
		if (mnl_attr_get_type(a) == IFLA_STATS64)
			memcpy(&statistics, mnl_attr_get_payload(a),
			    MIN(mnl_attr_get_payload_len(a), sizeof statistics));
	wire->received = statistics.rx_packets;
	add_loss(wire, "rx_missed", statistics.rx_missed_errors);
	add_loss(wire, "rx_dropped", statistics.rx_dropped);
	add_loss(wire, "rx_crc_errors", statistics.rx_crc_errors);
	add_loss(wire, "rx_fifo_errors", statistics.rx_fifo_errors);
	return MNL_CB_OK;
}

static void
read_statistics(int index, struct wire *wire)
{
	struct {
		struct nlmsghdr header;
		struct ifinfomsg facts;
	} request = { { .nlmsg_len = sizeof request, .nlmsg_type = RTM_GETLINK }, { .ifi_index = index } };

	(void)netlink_request(&request.header, parse_statistics, wire);
}

/* --- the driver's counters --------------------------------------------------------------- */

static bool
ethtool(int fd, const char *name, void *order)
{
	struct ifreq request = { .ifr_data = order };

	snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
	return ioctl(fd, SIOCETHTOOL, &request) == 0;
}

static bool
is_loss_counter(const char *name)
{
	static const char *const words[] = { "drop", "miss", "discard", "no_buf", "out_of_buffer", "no_dma", "crc_err",
		"alloc_fail", "alloc_err", "overrun" };

	for (size_t i = 0; i < sizeof words / sizeof *words; i++)
		if (strstr(name, words[i]))
			return strncmp(name, "tx", 2) != 0;
	return false;
}

/* ethtool returns names and values as two lists in the same order. */
static void
read_counters(int fd, const char *name, struct wire *wire)
{
	struct ethtool_drvinfo info = { .cmd = ETHTOOL_GDRVINFO };
	uint32_t count = ethtool(fd, name, &info) && info.n_stats <= COUNTERS_MAX ? info.n_stats : 0;
	struct ethtool_gstrings *names = calloc(1, sizeof *names + (size_t)count * ETH_GSTRING_LEN);
	struct ethtool_stats *numbers = calloc(1, sizeof *numbers + count * sizeof(uint64_t));

	if (count && names && numbers) {
		*names = (struct ethtool_gstrings){ .cmd = ETHTOOL_GSTRINGS, .string_set = ETH_SS_STATS, .len = count };
		*numbers = (struct ethtool_stats){ .cmd = ETHTOOL_GSTATS, .n_stats = count };
		if (!ethtool(fd, name, names) || !ethtool(fd, name, numbers))
			count = 0;
		for (uint32_t i = 0; i < count; i++) {
			char one[ETH_GSTRING_LEN + 1] = "";

			memcpy(one, names->data + (size_t)i * ETH_GSTRING_LEN, ETH_GSTRING_LEN);
			if (numbers->data[i] && is_loss_counter(one))
				add_loss(wire, one, numbers->data[i]);
		}
	}
	free(names);
	free(numbers);
}

static void
read_ring(int fd, const char *name, struct wire *wire)
{
	struct ethtool_ringparam ring = { .cmd = ETHTOOL_GRINGPARAM };

	if (!ethtool(fd, name, &ring))
		return;
	wire->ring = ring.rx_pending;
	wire->ring_max = ring.rx_max_pending;
}

/* --- speeds -------------------------------------------------------------------------------- */

/* Link modes by number, as linux/ethtool.h has them. */
static const struct {
	uint8_t first, last;
	uint32_t mbps;
} modes[] = {
	{ 0, 1, 10 }, { 2, 3, 100 }, { 4, 5, 1000 }, { 12, 12, 10000 }, { 15, 15, 2500 },
	{ 17, 17, 1000 }, { 18, 20, 10000 }, { 21, 22, 20000 }, { 23, 26, 40000 }, { 27, 30, 56000 },
	{ 31, 33, 25000 }, { 34, 35, 50000 }, { 36, 39, 100000 }, { 40, 40, 50000 }, { 41, 41, 1000 },
	{ 42, 46, 10000 }, { 47, 47, 2500 }, { 48, 48, 5000 }, { 52, 56, 50000 }, { 57, 61, 100000 },
	{ 62, 66, 200000 }, { 67, 67, 100 }, { 68, 68, 1000 }, { 69, 73, 400000 }, { 75, 79, 100000 },
	{ 80, 84, 200000 }, { 85, 89, 400000 }, { 90, 91, 100 }, { 92, 92, 10 },
};

static uint32_t
fastest(const uint32_t *supported, int words)
{
	uint32_t best = 0;

	for (size_t i = 0; i < sizeof modes / sizeof *modes; i++)
		for (int mode = modes[i].first; mode <= modes[i].last && mode < 32 * words; mode++)
			if (supported[mode / 32] >> mode % 32 & 1 && modes[i].mbps > best)
				best = modes[i].mbps;
	return best;
}

/* The first call only returns the size of the link mode masks, which the second call must pass in. */
static void
read_modes(int fd, const char *name, struct wire *wire)
{
	_Alignas(struct ethtool_link_settings) char
	    room[sizeof(struct ethtool_link_settings) + 3 * 127 * sizeof(uint32_t)] = { 0 };
	struct ethtool_link_settings *settings = (struct ethtool_link_settings *)room;

	settings->cmd = ETHTOOL_GLINKSETTINGS;
	if (!ethtool(fd, name, settings) || settings->link_mode_masks_nwords >= 0)
		return;
	settings->link_mode_masks_nwords = (int8_t)-settings->link_mode_masks_nwords;
	settings->cmd = ETHTOOL_GLINKSETTINGS;
	if (!ethtool(fd, name, settings))
		return;
	wire->half_duplex = settings->duplex == DUPLEX_HALF;
	wire->best_mbps = fastest(settings->link_mode_masks, settings->link_mode_masks_nwords);
}

void
wire_read(int index, const char *name, struct wire *wire)
{
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	memset(wire, 0, sizeof *wire);
	read_statistics(index, wire);
	if (fd < 0)
		return;
	read_counters(fd, name, wire);
	read_ring(fd, name, wire);
	read_modes(fd, name, wire);
	close(fd);
}
