/*
 * Preloaded into a node, this gives every interface a bus address, so that the node takes a veth for a real card.
 * Each such answer is noted on standard error, for the test to see. CARD_DRIVER replaces the name of the driver.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int
ioctl(int fd, unsigned long request, ...)
{
	struct ethtool_drvinfo *info;
	struct ifreq *argument;
	va_list arguments;
	int result;

	va_start(arguments, request);
	argument = va_arg(arguments, void *);
	va_end(arguments);
	result = (int)syscall(SYS_ioctl, fd, request, argument);
	if (result != 0 || request != SIOCETHTOOL)
		return result;
	info = (void *)argument->ifr_data;
	if (info->cmd == ETHTOOL_GDRVINFO) {
		snprintf(info->bus_info, sizeof info->bus_info, "0000:ff:1f.7");
		if (getenv("CARD_DRIVER"))
			snprintf(info->driver, sizeof info->driver, "%s", getenv("CARD_DRIVER"));
		dprintf(STDERR_FILENO, "%s has a bus address\n", argument->ifr_name);
	}
	return 0;
}
