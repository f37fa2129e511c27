#include "io/device.h"

#include <limits.h>
#include <linux/pci_regs.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include <rte_uuid.h>

#include "base/bytes.h"
#include "io/netdev.h"

bool
device_is_pci(const struct io_config *config)
{
	return strcmp(config->profile.driver, "pci") == 0;
}

struct io_config
io_spare_config(const struct io_config *config)
{
	struct io_config spare = *config;

	spare.is_spare = true;
	for (uint32_t i = 0; i < config->worker_count; i++)
		memcpy(spare.interfaces[i], config->spare, sizeof config->spare);
	return spare;
}

uint32_t
device_port_number(const struct io_config *config, uint32_t worker)
{
	return config->is_spare ? config->worker_count + worker : worker;
}

uint32_t
io_queue_of(const struct io_config *config, uint32_t worker)
{
	uint32_t queue = 0;

	for (uint32_t i = 0; i < worker; i++)
		queue += strcmp(config->interfaces[i], config->interfaces[worker]) == 0;
	return queue;
}

bool
device_is_shared(const struct io_config *config, uint32_t worker)
{
	return device_is_pci(config) && io_queue_of(config, worker) > 0;
}

uint32_t
device_queues(const struct io_config *config, uint32_t worker)
{
	uint32_t queues = 0;

	if (!device_is_pci(config))
		return 1;
	for (uint32_t i = 0; i < config->worker_count; i++)
		queues += strcmp(config->interfaces[i], config->interfaces[worker]) == 0;
	return queues;
}

bool
device_is_vmbus(const char *address)
{
	rte_uuid_t uuid;

	return rte_uuid_parse(address, uuid) == 0;
}

/* Last part of the link FOLDER/ADDRESS/NAME, or "". */
static void
link_target(const char *folder, const char *address, const char *name, char out[64])
{
	char path[PATH_MAX], target[PATH_MAX];
	const char *slash;
	ssize_t len;

	snprintf(path, sizeof path, "%s/%s/%s", folder, address, name);
	len = readlink(path, target, sizeof target - 1);
	target[len > 0 ? len : 0] = '\0';
	slash = strrchr(target, '/');
	snprintf(out, 64, "%.63s", slash ? slash + 1 : target);
}

/* vfio makes a group of its own for a card without an IOMMU. */
static bool
has_iommu(const char *folder, const char *address)
{
	char path[PATH_MAX], name[64] = "";
	FILE *file;

	snprintf(path, sizeof path, "%s/%s/iommu_group/name", folder, address);
	file = fopen(path, "r");
	if (file) {
		if (!fgets(name, sizeof name, file))
			name[0] = '\0';
		fclose(file);
	}
	return strncmp(name, "vfio-noiommu", 12) != 0;
}

enum device_binding
device_binding(const char *pci_folder, const char *address)
{
	char driver[64];

	if (device_is_vmbus(address))
		return DEVICE_VMBUS;
	link_target(pci_folder, address, "driver", driver);
	if (strcmp(driver, "uio_pci_generic") == 0 || strcmp(driver, "igb_uio") == 0)
		return DEVICE_UIO;
	if (strcmp(driver, "vfio-pci") != 0)
		return DEVICE_KERNEL;
	return has_iommu(pci_folder, address) ? DEVICE_VFIO : DEVICE_NOIOMMU;
}

bool
device_is_physical(enum device_binding binding)
{
	return binding == DEVICE_NOIOMMU || binding == DEVICE_UIO || binding == DEVICE_VMBUS;
}

/* The size of the card's MSI-X table; 0 if unknown. Without cap_sys_admin, the capabilities cannot be read. */
static uint32_t
count_vectors(const char *folder, const char *address)
{
	uint8_t config[PCI_CFG_SPACE_SIZE] = { 0 };
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s/config", folder, address);
	FILE *file = fopen(path, "re");
	const size_t len = file ? fread(config, 1, sizeof config, file) : 0;
	if (file)
		fclose(file);
	for (size_t steps = 0, at = config[PCI_CAPABILITY_LIST]; at != 0 && at + 4 <= len && steps < len / 4;
	     steps++, at = config[at + PCI_CAP_LIST_NEXT])
		if (config[at] == PCI_CAP_ID_MSIX)
			return (load_le16(config + at + PCI_MSIX_FLAGS) & PCI_MSIX_FLAGS_QSIZE) + 1u;
	return 0;
}

const char *
device_interrupt_obstacle(const char *pci_folder, const char *address, const char *driver, uint32_t queues)
{
	enum { IAVF_USUAL_VECTORS = 5 };
	const uint32_t vectors = count_vectors(pci_folder, address);

	/*
	 * i40e_dev_rx_queue_intr_disable() does not set WB_ON_ITR, as ice and iavf do. The card then writes descriptors
	 * back only by whole cache lines. An interrupt that stayed enabled would fire all the time under load.
	 */
	if (strcmp(driver, "net_i40e") == 0)
		return "with interrupts, the driver would hold frames back while a worker polls";
	/* iavf_dev_start() asks vfio for a vector for each queue and one more, and ignores a refusal. */
	if (strcmp(driver, "net_iavf") == 0 && queues >= (vectors ? vectors : IAVF_USUAL_VECTORS))
		return "the virtual function has too few interrupt vectors for all workers";
	return NULL;
}

bool
device_find_port(const char *name, uint16_t *port)
{
	struct rte_eth_dev_info info;

	if (rte_eth_dev_get_port_by_name(name, port) == 0)
		return true;
	RTE_ETH_FOREACH_DEV(*port)
		if (rte_eth_dev_info_get(*port, &info) == 0 && info.device && strcmp(rte_dev_name(info.device), name) == 0)
			return true;
	return false;
}

void
device_dpdk_name(const struct io_config *config, uint32_t worker, char name[DEVICE_NAME_SIZE])
{
	if (device_is_pci(config))
		snprintf(name, DEVICE_NAME_SIZE, "%s", config->interfaces[worker]);
	else
		snprintf(name, DEVICE_NAME_SIZE, "%s%u", config->profile.driver, device_port_number(config, worker));
}

/*
 * With busy_budget=0 AF_XDP's driver does without a system call for an empty poll, but when the kernel's driver wants to be woken, which
 * it does with zero copy only, it sleeps up to a second in it, and the worker with it.
 */
static void
stay_awake(const struct io_config *config, uint32_t worker, char *arguments, size_t size)
{
	enum { BUDGET = 64 }; /* the driver's own preset */
	const char *off = strstr(arguments, "busy_budget=0");
	size_t at = strlen(arguments);

	if (off && (off[13] == ',' || !off[13]) && strcmp(config->profile.driver, "net_af_xdp") == 0 && !strstr(arguments, "force_copy=1") &&
	    netdev_is_nic(config->interfaces[worker]))
		snprintf(arguments + at, size - at, ",busy_budget=%u", BUDGET); /* the last one counts */
}

void
device_arguments(const struct io_config *config, uint32_t worker, char *out, size_t size)
{
	const char *from = config->profile.arguments;
	size_t at = 0;

	out[0] = '\0';
	while (*from && at + 1 < size) {
		int n = 1;

		if (strncmp(from, "{interface}", 11) == 0) {
			n = snprintf(out + at, size - at, "%s", config->interfaces[worker]);
			from += 11;
		} else if (strncmp(from, "{queue}", 7) == 0) {
			n = snprintf(out + at, size - at, "%u", io_queue_of(config, worker));
			from += 7;
		} else {
			out[at] = *from++;
			out[at + 1] = '\0';
		}
		at += (size_t)n;
	}
	stay_awake(config, worker, out, size);
	at = strlen(out);
	if (config->profile.receive_offload && strcmp(config->profile.driver, "net_vhost") == 0)
		snprintf(out + at, size - at, ",tso=1"); /* lets the guest send large frames */
}

/* Some drivers hash UDP by addresses only, and say so by leaving it out. */
static uint64_t
hashed(uint64_t offered)
{
	uint64_t ports = (RTE_ETH_RSS_UDP | RTE_ETH_RSS_TCP) & offered;

	return ports & RTE_ETH_RSS_UDP ? ports : ports | (RTE_ETH_RSS_IP & offered);
}

/* vmxnet3's takes a key, but does not say how long it is. */
static uint8_t
key_len(const struct rte_eth_dev_info *info)
{
	enum { VMXNET3_KEY = 40 };

	if (info->hash_key_size == 0 && info->driver_name && strcmp(info->driver_name, "net_vmxnet3") == 0)
		return VMXNET3_KEY;
	return info->hash_key_size;
}

struct rte_eth_rss_conf
device_rss(const struct rte_eth_dev_info *info, uint8_t key[DEVICE_RSS_KEY_MAX])
{
	struct rte_eth_rss_conf rss = { .rss_hf = hashed(info->flow_type_rss_offloads) };
	uint8_t len = key_len(info);

	if (len > 0 && len <= DEVICE_RSS_KEY_MAX && getrandom(key, len, 0) == len) {
		rss.rss_key = key;
		rss.rss_key_len = len;
	}
	return rss;
}
