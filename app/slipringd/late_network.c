#include "slipringd/late_network.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "control/listen.h"
#include "slipringd/clock.h"
#include "slipringd/config/compose_sockets.h"
#include "slipringd/log.h"
#include "slipringd/nic.h"
#include "slipringd/notify.h"
#include "slipringd/startup.h"
#include "sock/address.h"

enum { WAIT_MS = 10000, POLL_US = 100000, NAME_SIZE = 128 };

/* Binding also fails while IPv6 still checks the address for duplicates. */
static bool
lacks_address(const uint8_t ip[16], char name[NAME_SIZE])
{
	union sock_address address;
	const socklen_t len = sock_address_make(ip, 0, &address);
	const int fd = socket(address.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	const bool lacks = fd >= 0 && bind(fd, &address.any, len) != 0 && errno == EADDRNOTAVAIL;

	if (fd >= 0)
		close(fd);
	sock_ip_print(ip, 0, name);
	return lacks;
}

static bool
lacks_control_address(const struct config *config, char name[NAME_SIZE])
{
	struct sockaddr_storage address;
	uint8_t ip[16];

	if (!listen_parse(config->control_listen, &address))
		return false;
	sock_address_read((const union sock_address *)&address, ip);
	return lacks_address(ip, name);
}

static bool
lacks_interface(const struct config *config, const struct io_profile *profile, char name[NAME_SIZE])
{
	const char *devices[CONFIG_DEVICES_MAX];
	const uint32_t count = io_uses_interfaces(profile) ? config_devices(config, devices) : 0;
	struct error error;
	struct nic nic;

	for (uint32_t i = 0; i < count; i++) {
		snprintf(name, NAME_SIZE, "interface %.64s", devices[i]);
		if (nic_read(devices[i], &nic, &error) != STATUS_OK || !nic.up)
			return true;
	}
	return false;
}

static bool
find_missing(const struct config *config, const struct io_profile *profile, char name[NAME_SIZE])
{
	static struct sock_listeners listeners;

	compose_sockets(config, &listeners);
	for (const struct sock_listener *at = listeners.list; at < listeners.list + listeners.count; at++)
		if (at->kind != SOCK_KIND_UNIX && !at->optional && lacks_address(at->ip, name))
			return true;
	return lacks_control_address(config, name) || lacks_interface(config, profile, name);
}

void
late_network_await(const struct config *config, const struct io_profile *profile)
{
	const uint64_t until_ms = clock_ms() + WAIT_MS;
	char name[NAME_SIZE];

	if (!getenv("NOTIFY_SOCKET") || !find_missing(config, profile, name))
		return;
	log_info("waiting up to %d s for this machine to bring up %s", WAIT_MS / 1000, name);
	notify_send("STATUS=waiting for %s", name);
	while (clock_ms() < until_ms && !startup_is_interrupted() && find_missing(config, profile, name))
		usleep(POLL_US);
}
