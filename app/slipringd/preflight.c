#include "preflight.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "check_nic.h"
#include "interface_lock.h"
#include "log.h"
#include "machine/binding.h"
#include "machine/firmware.h"
#include "nic.h"
#include "rights.h"
#include "slipringd/config/doors.h"
#include "usocket.h"
#include "xdp_note.h"

static bool
is_driver(const struct io_profile *profile, const char *name)
{
	return strcmp(profile->driver, name) == 0;
}

static void
tell(struct problems *problems, enum status status, const struct error *error)
{
	if (status != STATUS_OK)
		problems_add(problems, false, "%s", error->text);
}

enum status
preflight_verdict(const struct problems *problems, struct error *error)
{
	for (uint32_t i = 0; i < problems->count; i++)
		if (!problems->list[i].warning)
			return error_set(error, STATUS_UNAVAILABLE, "%s", problems->list[i].text);
	for (uint32_t i = 0; i < problems->count; i++)
		log_warn("%s", problems->list[i].text);
	return STATUS_OK;
}

/* --- the process ------------------------------------------------------------------- */

void
preflight_look_at_folder(const char *key, const char *path, struct problems *problems)
{
	char copy[VALUE_TEXT_SIZE];
	struct stat st;

	if (stat(path, &st) == 0) {
		if (!S_ISDIR(st.st_mode) || access(path, W_OK) != 0)
			problems_add(problems, false, "%s %s: %s; give a directory this process may write to", key, path,
			    strerror(S_ISDIR(st.st_mode) ? errno : ENOTDIR));
		return;
	}
	snprintf(copy, sizeof copy, "%s", path);
	if (errno != ENOENT || access(dirname(copy), W_OK) != 0)
		problems_add(problems, false, "%s %s cannot be made: %s", key, path, strerror(errno));
}

/* Two nodes of one name would also share the notes in run_dir. */
static void
look_at_control_socket(const struct config *config, pid_t self, struct problems *problems)
{
	if (!usocket_is_listening(config->control_socket) || usocket_owner_of(config->control_socket) == self)
		return;
	if (config->is_exact_port[CONFIG_resp_port] && !config->cluster_enabled && config->port_offset == 0 &&
	    config->origins[CONFIG_node_id].source == SOURCE_DEFAULT)
		problems_add(problems, false, "a node is already running on %s: stop it, or give this one another "
		    "--port", config->control_socket);
	else
		problems_add(problems, false,
		    "a node is already running on %s: stop it, or give this one another node_id%s",
		    config->control_socket,
		    config_has_card(config) ? "" : config->origins[CONFIG_node_id].source == SOURCE_DEFAULT ?
		    " and other ports; --port-offset 1 does both" : " and other ports: --node-id n2 --port-offset 1");
}

static void
look_at_address(const struct config *config, struct problems *problems)
{
	char name[16];

	if (nic_find_address(config->ipv4.address, name))
		problems_add(problems, true,
		    "ipv4: this machine already has the address on interface %s, which would be an address conflict: "
		    "give the node its own address", name);
}

/* --- cards and sockets ---------------------------------------------------------------- */

/* A card that stays with the kernel has an interface there, which others may use and which has to be up. */
static void
look_at_shared_card(const struct config *config, const struct device *device, struct problems *problems)
{
	const char *interface = device->link.name;
	char needs[160];

	device_needs_text(device, needs, sizeof needs);
	if (device_is_needed(device))
		problems_add(problems, config->take_nic, "card %s is used by this machine (%s: %s); taking it would cut that off%s",
		    device->id, interface, needs, config->take_nic ? "" : ". Give another card, or use --take-nic");
	if (!device->link.up)
		problems_add(problems, false, "interface %s of card %s is down: ip link set dev %s up", interface, device->id, interface);
}

/* Queues, descriptors and offloads of a profile are those of its cards. */
static void
look_at_family(const struct io_profile *profile, const struct device *device, struct problems *problems)
{
	const char *pmd = device->bus == DEVICE_VMBUS ? "net_netvsc" : device->pmd ? device->pmd->name : "";

	if (*profile->cards && !pmd_is_listed(profile->cards, pmd))
		problems_add(problems, false,
		    "profile %s is for cards with driver %s, but %s needs driver %s; use profile: %s", profile->name,
		    profile->cards, device->id, pmd, device->profile);
}

/* A profile's arguments may name another file, or let the driver run without one. */
static void
look_at_firmware(const struct io_profile *profile, const struct device *device, struct problems *problems)
{
	struct firmware_lack lack;

	if (!strstr(profile->arguments, "ddp_pkg_file=") && !strstr(profile->arguments, "safe-mode-support=1") &&
	    firmware_is_lacking("", device, &lack))
		problems_add(problems, false, "card %s: %s: %s", device->id, lack.reason, lack.command);
}

static void
look_at_card(const struct config *config, const struct io_profile *profile, const struct devices *devices, const char *id,
    struct problems *problems)
{
	const struct device *device = device_find(devices, id);
	uint32_t wanted = check_queues_wanted(config, id);
	struct error error;

	if (!device || strcmp(device->id, id) != 0) {
		problems_add(problems, false, "there is no network card %s%s%s%s", id, device ? "; did you mean " :
		    " (such as 0000:03:00.0); slipring nic lists them", device ? device->id : "", device ? "?" : "");
		return;
	}
	if (binding_check("", device, &error) != STATUS_OK) {
		problems_add(problems, false, "%s", error.text);
		return;
	}
	look_at_family(profile, device, problems);
	look_at_firmware(profile, device, problems);
	tell(problems, rights_check_card(profile, id, binding_way("", device), &error), &error);
	if (device->pmd && device->pmd->keeps_kernel)
		look_at_shared_card(config, device, problems);
	if (wanted > profile->queues)
		problems_add(problems, false, "PCI device %s is given to %u workers, and profile %s allows "
		    "%u queues", id, wanted, profile->name, profile->queues);
}

/* The switch's socket must be there. */
static void
look_at_switch(const char *path, struct problems *problems)
{
	struct stat st;

	if (stat(path, &st) != 0 || !S_ISSOCK(st.st_mode))
		problems_add(problems, false, "there is no vhost-user socket %s: start the switch first", path);
}

/* --- interfaces -------------------------------------------------------------------------- */

static void
look_at_interface(const struct config *config, const struct io_profile *profile, const struct devices *devices,
    const char *interface, pid_t self, struct problems *problems)
{
	pid_t holder = interface_lock_holder(profile, interface);
	struct error error;

	if (holder && holder != self) {
		problems_add(problems, false, INTERFACE_IN_USE, interface, (int)holder);
		return;
	}
	if (is_driver(profile, "pci"))
		look_at_card(config, profile, devices, interface, problems);
	else if (is_driver(profile, "net_virtio_user"))
		look_at_switch(interface, problems);
	else if (is_driver(profile, "net_vhost")) { /* we make the socket; a dead process may have left one */
		if (!self || usocket_owner_of(interface) != self)
			tell(problems, usocket_check(interface, &error), &error);
	} else if (!is_driver(profile, "net_ring"))
		check_nic(config, profile, interface, problems);
}

void
preflight_look(const struct config *config, const struct io_profile *profile, pid_t self, struct problems *problems)
{
	const char *names[CONFIG_DEVICES_MAX];
	const uint32_t count = config_devices(config, names);
	struct devices devices = { 0 };
	struct error error;

	if (*profile->driver && !config->interfaces.count && !is_driver(profile, "net_ring"))
		problems_add(problems, false, "no interface is given, and profile %s needs one: interfaces: [...] "
		    "in the configuration, or --interfaces NAME", profile->name);
	tell(problems, rights_check(profile, &error), &error);
	preflight_look_at_folder("run_dir", config->run_dir, problems);
	look_at_control_socket(config, self, problems);
	if (config_has_card(config))
		look_at_address(config, problems);
	doors_warn(config, problems);
	if (is_driver(profile, "pci"))
		tell(problems, devices_read("", &devices, &error), &error);
	for (uint32_t i = 0; i < count; i++)
		look_at_interface(config, profile, &devices, names[i], self, problems);
	if (config_has_several_interfaces(config))
		problems_add(problems, true, "the interfaces all send with one MAC address, so the switch must aggregate "
		    "their ports, without LACP; and the node needs all their links. For redundancy, name one interface "
		    "and set spare_interface");
	devices_free(&devices);
}

/* --- taking and giving back ------------------------------------------------------------------ */

static enum status
lock_interfaces(struct preflight *preflight, const struct io_profile *profile, struct error *error)
{
	const char *names[CONFIG_DEVICES_MAX];
	const uint32_t count = config_devices(preflight->config, names);

	for (uint32_t i = 0; i < count; i++) {
		int fd = interface_lock(profile, names[i], error);
		if (fd < 0)
			return error->status;
		preflight->locks[preflight->lock_count].fd = fd;
		preflight->locks[preflight->lock_count++].interface = names[i];
	}
	return STATUS_OK;
}

static bool
is_locked(const struct preflight *preflight, const char *interface)
{
	for (uint32_t i = 0; i < preflight->lock_count; i++)
		if (strcmp(preflight->locks[i].interface, interface) == 0)
			return true;
	return false;
}

/* What an earlier life of this node left on an interface that another node has now is that one's affair. */
static void
take_over(struct preflight *preflight, const struct io_profile *profile)
{
	struct segments *segments = &preflight->segments;

	segments_init(segments, preflight->config);
	for (uint32_t i = segments->count; i-- > 0;)
		if (!is_locked(preflight, segments->list[i].interface) && interface_lock_holder(profile, segments->list[i].interface))
			segments->list[i] = segments->list[--segments->count];
}

/* A killed process leaves its program attached, and frames then pass it by. */
static enum status
detach_left(const char *interface, struct error *error)
{
	struct nic nic;

	if (nic_read(interface, &nic, error) != STATUS_OK)
		return error->status;
	if (!nic.xdp_program)
		return STATUS_OK;
	log_info("interface %s: detaching the XDP program that an earlier process left", interface);
	return nic_detach_xdp(interface, error);
}

static enum status
take_interfaces(struct preflight *preflight, const struct io_profile *profile, struct error *error)
{
	preflight->xdp = is_driver(profile, "net_af_xdp");
	for (uint32_t i = 0; i < preflight->lock_count; i++) {
		const char *interface = preflight->locks[i].interface;

		if ((preflight->xdp && detach_left(interface, error) != STATUS_OK) ||
		    (is_driver(profile, "net_vhost") && usocket_clear(interface, error) != STATUS_OK))
			return error->status;
		if (is_driver(profile, "net_af_packet"))
			segments_split(&preflight->segments, interface);
	}
	return STATUS_OK;
}

enum status
preflight_run(struct preflight *preflight, const struct config *config, const struct io_profile *profile,
    struct error *error)
{
	struct problems problems = { 0 };

	memset(preflight, 0, sizeof *preflight);
	preflight->config = config;
	if (lock_interfaces(preflight, profile, error) != STATUS_OK)
		goto refused;
	take_over(preflight, profile);
	preflight_look(config, profile, getpid(), &problems);
	if (preflight_verdict(&problems, error) != STATUS_OK)
		goto refused;
	if (mkdir(config->run_dir, 0755) != 0 && errno != EEXIST) {
		error_set(error, STATUS_IO, "run_dir %s cannot be made: %s", config->run_dir, strerror(errno));
		goto refused;
	}
	if (take_interfaces(preflight, profile, error) == STATUS_OK)
		return STATUS_OK;
refused:
	preflight_release(preflight);
	return error->status;
}

void
preflight_remember(struct preflight *preflight, const struct config *config)
{
	const char *interfaces[WORKER_MAX];

	for (uint32_t i = 0; i < preflight->lock_count; i++)
		interfaces[i] = preflight->locks[i].interface;
	if (preflight->xdp)
		xdp_note_write(config, interfaces, preflight->lock_count);
}

void
preflight_answer(struct preflight *preflight)
{
	for (uint32_t i = 0; i < preflight->lock_count; i++)
		interface_lock_answer(preflight->locks[i].fd);
}

static void
give_back(const char *interface)
{
	struct error error;
	struct nic nic;

	if (nic_read(interface, &nic, &error) == STATUS_OK && nic.xdp_program &&
	    nic_detach_xdp(interface, &error) != STATUS_OK)
		log_warn("interface %s: %s; ip link set dev %s xdp off", interface, error.text, interface);
}

void
preflight_release(struct preflight *preflight)
{
	if (preflight->xdp) {
		for (uint32_t i = 0; i < preflight->lock_count; i++)
			give_back(preflight->locks[i].interface);
		xdp_note_remove(preflight->config);
	}
	segments_restore(&preflight->segments);
	while (preflight->lock_count)
		close(preflight->locks[--preflight->lock_count].fd);
	preflight->xdp = false;
}
