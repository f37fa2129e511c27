#include "nic.h"

#include <errno.h>
#include <ifaddrs.h>
#include <linux/bpf.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "machine/needs.h"

/* Needs CAP_SYS_ADMIN; without it the name stays empty. */
static void
read_xdp_name(struct nic *nic)
{
	struct bpf_prog_info info = { 0 };
	union bpf_attr by_id = { .prog_id = nic->xdp_program }, query = { 0 };
	int fd = (int)syscall(SYS_bpf, BPF_PROG_GET_FD_BY_ID, &by_id, sizeof by_id);

	if (fd < 0)
		return;
	query.info.bpf_fd = (uint32_t)fd;
	query.info.info_len = sizeof info;
	query.info.info = (uint64_t)(uintptr_t)&info;
	if (syscall(SYS_bpf, BPF_OBJ_GET_INFO_BY_FD, &query, sizeof query) == 0)
		snprintf(nic->xdp_name, sizeof nic->xdp_name, "%.15s", info.name);
	close(fd);
}

uint64_t
nic_received(const char *name)
{
	struct link link;

	return link_read(name, &link) == 0 ? link.received : 0;
}

bool
nic_read_carrier(const char *name, bool *has_carrier)
{
	struct link link;
	const int failure = link_read(name, &link);

	*has_carrier = failure == 0 && link.carrier && link.up;
	return failure == 0 || failure == ENODEV;
}

bool
nic_find_address(const uint8_t ipv4[4], char name[16])
{
	struct ifaddrs *list;
	bool found = false;

	if (getifaddrs(&list) != 0)
		return false;
	for (struct ifaddrs *at = list; at && !found; at = at->ifa_next) {
		found = at->ifa_addr && at->ifa_addr->sa_family == AF_INET &&
		    memcmp(&((const struct sockaddr_in *)at->ifa_addr)->sin_addr, ipv4, 4) == 0;
		snprintf(name, 16, "%.15s", at->ifa_name);
	}
	freeifaddrs(list);
	return found;
}

enum status
nic_read(const char *name, struct nic *nic, struct error *error)
{
	struct device device = { 0 };
	struct devices devices = { .list = &device, .count = 1 };
	int failed = link_read(name, &device.link);

	*nic = (struct nic){ .up = device.link.up, .loopback = device.link.loopback, .mtu = device.link.mtu,
		.rx_queues = device.link.queues, .xdp_program = device.link.xdp_program };
	if (failed)
		return error_set(error, STATUS_UNAVAILABLE, "interface %s: %s", name, strerror(failed));
	needs_read_ip(&devices);
	nic->default_route = device.needs.default_route;
	memcpy(nic->address, device.needs.address, sizeof nic->address);
	if (nic->xdp_program)
		read_xdp_name(nic);
	return STATUS_OK;
}

enum status
nic_detach_xdp(const char *name, struct error *error)
{
	int failed = link_detach_xdp(name);

	return failed ? error_set(error, STATUS_UNAVAILABLE, "cannot detach the XDP program: %s", strerror(failed)) : STATUS_OK;
}

void
nic_names(char *text, size_t size)
{
	struct if_nameindex *list = if_nameindex();
	size_t at = 0;

	text[0] = '\0';
	for (struct if_nameindex *nic = list; nic && nic->if_index && at < size; nic++)
		if (strcmp(nic->if_name, "lo") != 0)
			at += (size_t)snprintf(text + at, size - at, "%s%s", at ? ", " : "", nic->if_name);
	if (list)
		if_freenameindex(list);
}
