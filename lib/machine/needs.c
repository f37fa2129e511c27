#include "machine/needs.h"

#include <arpa/inet.h>
#include <errno.h>
#include <dirent.h>
#include <ifaddrs.h>
#include <limits.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "machine/netlink.h"
#include "machine/sysfs.h"

static struct device *
of_index(const struct devices *devices, int index)
{
	for (size_t i = 0; index && i < devices->count; i++)
		if (devices->list[i].link.index == index)
			return &devices->list[i];
	return NULL;
}

static void
note_addresses(const struct devices *devices)
{
	struct ifaddrs *list;

	if (getifaddrs(&list) != 0)
		return;
	for (struct ifaddrs *at = list; at; at = at->ifa_next) {
		const struct sockaddr_in6 *ipv6 = (const struct sockaddr_in6 *)at->ifa_addr;
		const struct sockaddr_in *ipv4 = (const struct sockaddr_in *)at->ifa_addr;
		int family = at->ifa_addr ? at->ifa_addr->sa_family : AF_UNSPEC;
		struct device *device = of_index(devices, (int)if_nametoindex(at->ifa_name));

		if (!device || *device->needs.address)
			continue;
		if (family == AF_INET)
			inet_ntop(family, &ipv4->sin_addr, device->needs.address, sizeof device->needs.address);
		else if (family == AF_INET6 && !IN6_IS_ADDR_LINKLOCAL(&ipv6->sin6_addr))
			inet_ntop(family, &ipv6->sin6_addr, device->needs.address, sizeof device->needs.address);
	}
	freeifaddrs(list);
}

/* --- routes ------------------------------------------------------------------------ */

struct route_request {
	struct nlmsghdr header;
	struct rtmsg route;
	char attributes[32];
};

/* Calls `note` for each outgoing interface of a route. A multipath route has several. */
static void
each_route_device(const struct nlmsghdr *message, void (*note)(struct device *device), const struct devices *devices)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, message, sizeof(struct rtmsg)) {
		int hops_len = mnl_attr_get_type(a) == RTA_MULTIPATH ? mnl_attr_get_payload_len(a) : 0;

		if (mnl_attr_get_type(a) == RTA_OIF && of_index(devices, (int)mnl_attr_get_u32(a)))
			note(of_index(devices, (int)mnl_attr_get_u32(a)));
		for (const struct rtnexthop *hop = mnl_attr_get_payload(a); hops_len && RTNH_OK(hop, hops_len);
		     hops_len -= RTNH_ALIGN(hop->rtnh_len), hop = RTNH_NEXT(hop))
			if (of_index(devices, hop->rtnh_ifindex))
				note(of_index(devices, hop->rtnh_ifindex));
	}
}

static void note_default(struct device *device) { device->needs.default_route = true; }
static void note_ssh(struct device *device) { device->needs.ssh = true; }
static void note_storage(struct device *device) { device->needs.storage = true; }

static int
on_default_route(const struct nlmsghdr *message, void *context)
{
	const struct rtmsg *route = mnl_nlmsg_get_payload(message);

	if (message->nlmsg_type == RTM_NEWROUTE && route->rtm_dst_len == 0 && route->rtm_type == RTN_UNICAST &&
	    !(route->rtm_flags & RTM_F_CLONED))
		each_route_device(message, note_default, context);
	return MNL_CB_OK;
}

static void
note_default_routes(struct devices *devices)
{
	for (int i = 0; i < 2; i++) {
		struct route_request request = { .header = { .nlmsg_len = NLMSG_LENGTH(sizeof request.route),
			.nlmsg_type = RTM_GETROUTE, .nlmsg_flags = NLM_F_DUMP },
			.route = { .rtm_family = i ? AF_INET6 : AF_INET } };

		while (netlink_request(&request.header, on_default_route, devices) == EINTR)
			continue;
	}
}

struct way {
	struct devices *devices;
	void (*note)(struct device *device);
};

static int
on_route(const struct nlmsghdr *message, void *context)
{
	const struct way *way = context;

	if (message->nlmsg_type == RTM_NEWROUTE)
		each_route_device(message, way->note, way->devices);
	return MNL_CB_OK;
}

/* Calls `note` for the interface through which the machine reaches an address. An invalid address is ignored. */
static void
note_route_to(const char *address, struct devices *devices, void (*note)(struct device *device))
{
	struct route_request request = { .header = { .nlmsg_len = NLMSG_LENGTH(sizeof request.route),
		.nlmsg_type = RTM_GETROUTE } };
	struct way way = { devices, note };
	uint8_t bytes[16];

	request.route.rtm_family = strchr(address, ':') ? AF_INET6 : AF_INET;
	request.route.rtm_dst_len = request.route.rtm_family == AF_INET6 ? 128 : 32;
	if (inet_pton(request.route.rtm_family, address, bytes) != 1)
		return;
	mnl_attr_put(&request.header, RTA_DST, request.route.rtm_dst_len / 8, bytes);
	netlink_request(&request.header, on_route, &way);
}

/* --- ssh sessions and mounts ---------------------------------------------------------- */

/* The value of a variable in /proc/PID/environ. */
static void
environment_of(const char *root, long pid, const char *name, char *value, size_t size)
{
	char path[PATH_MAX], *entry = NULL;
	size_t room = 0, len = strlen(name);

	snprintf(path, sizeof path, "%s/proc/%ld/environ", root, pid);
	FILE *file = fopen(path, "re");
	value[0] = '\0';
	while (file && !*value && getdelim(&entry, &room, '\0', file) > 0)
		if (strncmp(entry, name, len) == 0 && entry[len] == '=')
			snprintf(value, size, "%s", entry + len + 1);
	free(entry);
	if (file)
		fclose(file);
}

static long
parent_of(const char *root, long pid)
{
	char line[512];
	long parent = 0;

	sysfs_text(line, sizeof line, "%s/proc/%ld/stat", root, pid);
	const char *end = strrchr(line, ')'); /* the program's name may hold anything */
	if (!end || sscanf(end + 1, " %*c %ld", &parent) != 1)
		return 0;
	return parent;
}

/* sudo removes SSH_CONNECTION, so the ancestors of this process are searched as well. */
static void
note_login(const char *root, struct devices *devices)
{
	char connection[128];
	long pid = getpid();

	for (int depth = 0; pid > 1 && depth < 32; depth++, pid = parent_of(root, pid)) {
		environment_of(root, pid, "SSH_CONNECTION", connection, sizeof connection);
		connection[strcspn(connection, " ")] = '\0';
		if (!*connection)
			continue;
		note_route_to(connection, devices, note_ssh);
		return;
	}
}

/* NFS and the like name their server in the mount's options. */
static void
note_mounts(const char *root, struct devices *devices)
{
	char path[PATH_MAX], *line = NULL;
	size_t size = 0;

	snprintf(path, sizeof path, "%s/proc/self/mounts", root);
	FILE *file = fopen(path, "re");
	while (file && getline(&line, &size, file) > 0) {
		char *address = strstr(line, ",addr=");

		if (!address)
			continue;
		address += strlen(",addr=");
		address[strcspn(address, ", \n")] = '\0';
		note_route_to(address, devices, note_storage);
	}
	free(line);
	if (file)
		fclose(file);
}

static void
note_iscsi(const char *root, struct devices *devices)
{
	char path[PATH_MAX], address[64];
	struct dirent *entry;

	snprintf(path, sizeof path, "%s/sys/class/iscsi_connection", root);
	DIR *folder = opendir(path);
	while (folder && (entry = readdir(folder))) {
		sysfs_text(address, sizeof address, "%s/%s/persistent_address", path, entry->d_name);
		note_route_to(address, devices, note_storage);
	}
	if (folder)
		closedir(folder);
}

/* --- stacked interfaces ------------------------------------------------------------------ */

static const char *
name_of(const struct link *links, size_t count, int index)
{
	for (size_t i = 0; i < count; i++)
		if (links[i].index == index)
			return links[i].name;
	return "";
}

static void
note_stacks(const struct devices *devices, const struct link *links, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		struct device *upper = of_index(devices, links[i].index), *below = of_index(devices, links[i].below);

		if (upper && links[i].master)
			snprintf(upper->needs.member_of, sizeof upper->needs.member_of, "%s",
			    name_of(links, count, links[i].master));
		if (below && !*below->needs.member_of)
			snprintf(below->needs.member_of, sizeof below->needs.member_of, "%s", links[i].name);
	}
}

void
needs_read_ip(struct devices *devices)
{
	note_addresses(devices);
	note_default_routes(devices);
}

void
needs_read(const char *root, struct devices *devices, const struct link *links, size_t link_count)
{
	needs_read_ip(devices);
	note_login(root, devices);
	note_mounts(root, devices);
	note_iscsi(root, devices);
	note_stacks(devices, links, link_count);
}
