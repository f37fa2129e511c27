/*
 * tap.h - tap interfaces for the relays of `bench/run peers --vhost`.
 */
#ifndef BENCH_TAP_H
#define BENCH_TAP_H

#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* Returns a non-blocking descriptor, or -1. Each frame begins with a struct virtio_net_hdr. */
static inline int
tap_create(const char *name, bool offloads)
{
	struct ifreq request = { .ifr_flags = IFF_TAP | IFF_NO_PI | IFF_VNET_HDR };
	int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);

	snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
	if (fd >= 0 && (ioctl(fd, TUNSETIFF, &request) != 0 ||
	    ioctl(fd, TUNSETOFFLOAD, offloads ? TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO6 : 0) != 0)) {
		close(fd);
		return -1;
	}
	return fd;
}

#endif
