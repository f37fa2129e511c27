#include "io/netdev.h"

#include <linux/ethtool.h>
#include <linux/if_packet.h>
#include <linux/sockios.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

static bool
interface_ioctl(const struct netdev *netdev, unsigned long what, struct ifreq *request)
{
	memset(request, 0, sizeof *request);
	memcpy(request->ifr_name, netdev->name, sizeof netdev->name);
	return ioctl(netdev->socket, what, request) == 0;
}

void
netdev_open(struct netdev *netdev, unsigned index, bool restores)
{
	struct ifreq request;

	*netdev = (struct netdev){ .socket = -1, .restores = restores };
	if (index == 0 || !if_indextoname(index, netdev->name))
		return;
	/* With protocol 0 the socket receives no frames. */
	netdev->socket = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (netdev->socket < 0)
		return;
	if (interface_ioctl(netdev, SIOCGIFFLAGS, &request))
		netdev->flags = request.ifr_flags;
	if (interface_ioctl(netdev, SIOCGIFMTU, &request))
		netdev->mtu = request.ifr_mtu;
	if (interface_ioctl(netdev, SIOCGIFHWADDR, &request))
		memcpy(netdev->mac, request.ifr_hwaddr.sa_data, sizeof netdev->mac);
}

static void
restore(const struct netdev *netdev)
{
	const short ours = IFF_PROMISC | IFF_ALLMULTI;
	struct ifreq request;

	if (interface_ioctl(netdev, SIOCGIFFLAGS, &request) && ((request.ifr_flags ^ netdev->flags) & ours)) {
		request.ifr_flags = (short)((request.ifr_flags & ~ours) | (netdev->flags & ours));
		ioctl(netdev->socket, SIOCSIFFLAGS, &request);
	}
	if (interface_ioctl(netdev, SIOCGIFMTU, &request) && request.ifr_mtu != netdev->mtu && netdev->mtu) {
		request.ifr_mtu = netdev->mtu;
		ioctl(netdev->socket, SIOCSIFMTU, &request);
	}
	if (interface_ioctl(netdev, SIOCGIFHWADDR, &request) &&
	    memcmp(request.ifr_hwaddr.sa_data, netdev->mac, sizeof netdev->mac) != 0) {
		memcpy(request.ifr_hwaddr.sa_data, netdev->mac, sizeof netdev->mac);
		ioctl(netdev->socket, SIOCSIFHWADDR, &request);
	}
}

void
netdev_close(struct netdev *netdev)
{
	if (netdev->socket < 0)
		return;
	if (netdev->restores)
		restore(netdev);
	close(netdev->socket);
	netdev->socket = -1;
}

static bool
add_membership(const struct netdev *netdev, unsigned short what, const uint8_t *mac)
{
	struct packet_mreq membership = { .mr_ifindex = (int)if_nametoindex(netdev->name), .mr_type = what };

	if (mac) {
		membership.mr_alen = 6;
		memcpy(membership.mr_address, mac, 6);
	}
	return setsockopt(netdev->socket, SOL_PACKET, PACKET_ADD_MEMBERSHIP, &membership, sizeof membership) == 0;
}

bool
netdev_receive_all(const struct netdev *netdev, const uint8_t mac[6])
{
	bool all = add_membership(netdev, PACKET_MR_PROMISC, NULL);

	add_membership(netdev, PACKET_MR_ALLMULTI, NULL);
	return memcmp(mac, netdev->mac, 6) == 0 || add_membership(netdev, PACKET_MR_UNICAST, mac) || all;
}

bool
netdev_is_running(const struct netdev *netdev)
{
	struct ifreq request;

	return !interface_ioctl(netdev, SIOCGIFFLAGS, &request) || request.ifr_flags & IFF_RUNNING;
}

/* All names are empty if the kernel does not answer. */
static struct ethtool_drvinfo
driver_of(const char *name)
{
	struct ethtool_drvinfo info = { .cmd = ETHTOOL_GDRVINFO };
	struct ifreq request = { .ifr_data = (void *)&info };
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return info;
	snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
	ioctl(fd, SIOCETHTOOL, &request);
	close(fd);
	return info;
}

bool
netdev_is_nic(const char *name)
{
	return driver_of(name).bus_info[0] != '\0';
}

bool
netdev_is_veth(const char *name)
{
	const struct ethtool_drvinfo info = driver_of(name);

	return strcmp(info.driver, "veth") == 0;
}
