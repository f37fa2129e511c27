#include "io/setup.h"

#include <stdio.h>
#include <string.h>

#include <rte_errno.h>
#include <rte_ethdev.h>
#include <rte_version.h>

#include "io/offload.h"
#include "io/pool.h"
#include "io/tail.h"

#define CHECKSUMS (RTE_ETH_TX_OFFLOAD_IPV4_CKSUM | RTE_ETH_TX_OFFLOAD_UDP_CKSUM | RTE_ETH_TX_OFFLOAD_TCP_CKSUM)

/*
 * uio has no MSI-X. Some drivers then refuse to start with RX interrupts (ena, virtio), and others share the single
 * interrupt with link events.
 */
static bool
may_interrupt(struct port *port, const struct io_config *config, const struct rte_eth_dev_info *info, uint16_t queues)
{
	const char *obstacle;

	if (strcmp(port->driver, "pci") != 0)
		return strcmp(port->driver, "net_virtio_user") == 0;
	if (config->never_sleeps || device_binding(DEVICE_PCI_FOLDER, port->interface) == DEVICE_UIO)
		return false;
	obstacle = device_interrupt_obstacle(DEVICE_PCI_FOLDER, port->interface, info->driver_name, queues);
	if (obstacle && port->owns_device)
		port_note(port, "interface %s: %s. So frames do not wake a sleeping worker, and the first one after "
		    "a pause waits up to 1 ms; `idle: busy` avoids that", port->interface, obstacle);
	return !obstacle;
}

/* Requests RX interrupts if the device may have them, and falls back to a configuration without them. */
static int
configure(struct port *port, uint16_t queues, struct rte_eth_conf *conf)
{
	uint16_t tx_queues = (uint16_t)(queues + port->spare_end - port->spare_next);
	int rc = -ENOTSUP;

	conf->intr_conf.rxq = port->late;
	if (conf->intr_conf.rxq)
		rc = rte_eth_dev_configure(port->id, queues, tx_queues, conf);
	if (rc != 0) {
		conf->intr_conf.rxq = 0;
		rc = rte_eth_dev_configure(port->id, queues, tx_queues, conf);
	}
	return rc;
}

/* Worker 0's device gets further transmit queues for other threads, as far as it has them. */
static void
reserve_spare_queues(struct port *port, const struct io_config *config, const struct rte_eth_dev_info *info,
    uint16_t queues)
{
	if (port->worker != 0 || !config->profile.spare_tx_queues || !device_is_pci(config))
		return;
	port->spare_next = queues;
	port->spare_end = (uint16_t)RTE_MIN(queues + config->peer_threads, (int)info->max_tx_queues);
}

/* All cards get the key of the first, so that a spare of the same kind gives each flow to the same worker. */
static void
share_rss_key(uint8_t *key, uint8_t len)
{
	static uint8_t first[DEVICE_RSS_KEY_MAX], first_len;

	if (first_len == 0)
		memcpy(first, key, first_len = len);
	memcpy(key, first, RTE_MIN(len, first_len));
}

/* Spreads flows over the queues with RSS, if the NIC supports it. */
static void
configure_rss(struct port *port, const struct rte_eth_dev_info *info, struct rte_eth_conf *conf)
{
	struct rte_eth_rss_conf rss = device_rss(info, port->rss_key);

	if (rss.rss_hf) {
		share_rss_key(port->rss_key, rss.rss_key_len);
		conf->rxmode.mq_mode = RTE_ETH_MQ_RX_RSS;
		conf->rx_adv_conf.rss_conf = rss;
		return;
	}
	port_note(port, "interface %s: the card has no RSS, so its host or firmware chooses each frame's queue and "
	    "worker; a worker that receives no frames still serves its keys through the others", port->interface);
}

/*
 * A NIC may start with a larger MTU (9001 on AWS) and deliver frames that fit no buffer. Drivers that cannot change the
 * MTU use the one from rte_eth_dev_configure().
 */
static void
limit_frames(const struct port *port, const struct rte_eth_dev_info *info)
{
	uint16_t mtu = port->mtu > MTU ? port->mtu : MTU; /* a smaller one is for TCP only */

	if (strcmp(port->driver, "pci") == 0)
		rte_eth_dev_set_mtu(port->id, info->max_mtu < mtu ? info->max_mtu : mtu);
}

/* Before DPDK 23.07 the driver probes Google's newer NICs, but has no burst functions for them, and would call NULL. */
static bool
lacks_burst_functions(const struct rte_eth_dev_info *info)
{
	return RTE_VERSION < RTE_VERSION_NUM(23, 7, 0, 0) && strcmp(info->driver_name, "net_gve") == 0 &&
	    info->rx_offload_capa & RTE_ETH_RX_OFFLOAD_TCP_LRO;
}

static enum status
check_limits(const struct port *port, const struct rte_eth_dev_info *info, uint16_t queues, struct error *error)
{
	const uint16_t most = info->max_rx_queues < info->max_tx_queues ? info->max_rx_queues : info->max_tx_queues;

	if (lacks_burst_functions(info))
		return error_set(error, STATUS_UNAVAILABLE, "interface %s: this machine type's card has queue "
		    "format DQO, which DPDK's driver supports from 23.07 on: use the packages for Debian 13, or "
		    "profile af_xdp with Linux 6.1", port->interface);
	if (queues > most)
		return error_set(error, STATUS_UNAVAILABLE, "interface %s has %u queue%s (%s) for %u workers: "
		    "give the others another card, or set workers: %u", port->interface, most, most == 1 ? "" : "s",
		    info->driver_name, queues, most);
	if (strcmp(port->driver, "net_af_xdp") == 0 && port->netdev.mtu > (int)info->max_mtu)
		return error_set(error, STATUS_UNAVAILABLE,
		    "interface %s has an MTU of %d, and AF_XDP takes %u at most: ip link set dev %s mtu %u",
		    port->interface, port->netdev.mtu, info->max_mtu, port->interface, MTU);
	return STATUS_OK;
}

enum status
setup_device(struct port *port, const struct io_config *config, struct error *error)
{
	struct rte_eth_dev_info info;
	struct rte_eth_conf conf = { 0 };
	uint16_t queues = (uint16_t)device_queues(config, port->worker);
	int rc = rte_eth_dev_info_get(port->id, &info);

	if (rc != 0)
		return error_set(error, STATUS_UNAVAILABLE, "interface %s: %s does not report its capabilities: %s",
		    port->interface, port->driver, rte_strerror(-rc));
	port->tx_checksum = config->profile.checksum_offload && (info.tx_offload_capa & CHECKSUMS) == CHECKSUMS;
	port->late = may_interrupt(port, config, &info, queues);
	port->tails = tail_decide(config, port->worker, &info);
	if (port->owns_device)
		netdev_open(&port->netdev, info.if_index, io_queue_of(config, port->worker) == 0);
	if (offload_configure(port, config, &info, &conf, error) != STATUS_OK)
		return error->status;
	if (!port->owns_device)
		return STATUS_OK;
	if (check_limits(port, &info, queues, error) != STATUS_OK)
		return error->status;
	if (port->tx_checksum)
		conf.txmode.offloads |= CHECKSUMS;
	if (port->tails == PORT_TAILS_REFERRED)
		conf.txmode.offloads |= RTE_ETH_TX_OFFLOAD_MULTI_SEGS;
	if (queues > 1)
		configure_rss(port, &info, &conf);
	reserve_spare_queues(port, config, &info, queues);
	rc = configure(port, queues, &conf);
	if (rc != 0)
		return error_set(error, STATUS_UNAVAILABLE, "interface %s: %s refused %u queue(s): %s", port->interface,
		    info.driver_name, queues, rte_strerror(-rc));
	limit_frames(port, &info);
	return STATUS_OK;
}

/* Call this after setup_device(), which decides the port's offloads. */
enum status
setup_pools(struct port *port, const struct io_config *config, struct error *error)
{
	char name[32];

	snprintf(name, sizeof name, "pkt%u", port->number);
	port->pool = pool_create(name, pool_layout(config, port->worker), pool_buffers(config, port->worker));
	if (port->pool && port->tails == PORT_TAILS_REFERRED)
		port->tail_pool = tail_pool_create(&config->profile, port->number);
	if (port->pool && (port->tail_pool || port->tails != PORT_TAILS_REFERRED))
		return STATUS_OK;
	return error_set(error, STATUS_NO_MEMORY,
	    "no memory for %u packet buffers of worker %u (%s): free huge pages "
	    "(sysctl -w vm.nr_hugepages=N), or set huge_pages: no",
	    pool_buffers(config, port->worker), port->worker, rte_strerror(rte_errno));
}

static bool
is_power_of_two(uint32_t n)
{
	return (n & (n - 1)) == 0;
}

/* Drivers report only "invalid argument" for all of these causes, so find the likely one. */
static enum status
explain_queue(const struct port *port, const struct io_profile *profile, int rc, struct error *error)
{
	bool rx = !is_power_of_two(profile->rx_descriptors);
	uint32_t given = rx ? profile->rx_descriptors : profile->tx_descriptors, less = 64;

	while (less * 2 < given)
		less *= 2;
	if (!is_power_of_two(given))
		return error_set(error, STATUS_INVALID,
		    "profile %s: %s: %u: the driver of interface %s needs a power of two, such as %u (%s)",
		    profile->name, rx ? "rx_descriptors" : "tx_descriptors", given, port->interface, less,
		    rte_strerror(-rc));
	if (port->netdev.mtu > MTU)
		return error_set(error, STATUS_UNAVAILABLE, "interface %s queue %u: %s could not set up its "
		    "queues (%s); the MTU is %d, and some cards only work with at most %u here: "
		    "ip link set dev %s mtu %u", port->interface, port->queue, port->driver, rte_strerror(-rc),
		    port->netdev.mtu, MTU, port->interface, MTU);
	if (strcmp(port->driver, "pci") == 0)
		return error_set(error, STATUS_UNAVAILABLE, "interface %s queue %u: its driver refused %u receive "
		    "and %u transmit descriptors (%s); see DPDK's message above", port->interface, port->queue,
		    profile->rx_descriptors, profile->tx_descriptors, rte_strerror(-rc));
	/* Another process is not a likely cause: the daemon has locked the interface and looked for XDP programs. */
	return error_set(error, STATUS_UNAVAILABLE,
	    "interface %s queue %u: %s could not set up its queues (%s); DPDK's message above names the step that "
	    "failed, and `dmesg` may have the reason of the kernel's driver. Without the card, the node can serve on "
	    "the kernel's sockets (doc/start/SOCKETS.md)",
	    port->interface, port->queue, port->driver, rte_strerror(-rc));
}

/*
 * Some NICs use more descriptors than requested, and vmxnet3 uses two buffers for each. A port without a free buffer
 * receives nothing.
 */
static enum status
check_buffers(const struct port *port, const struct io_profile *profile, uint32_t rx, uint32_t tx, struct error *error)
{
	uint32_t need = 2 * rx + (1u + port->spare_end - port->spare_next) * tx + SPARE_MAX + POOL_CACHED;

	if (strcmp(port->driver, "pci") != 0 || profile->mbufs >= need)
		return STATUS_OK;
	return error_set(error, STATUS_INVALID, "profile %s: mbufs: %u is too few for interface %s, whose queues "
	    "take %u and %u descriptors: mbufs: %u", profile->name, profile->mbufs, port->interface, rx, tx, need);
}

enum status
setup_queue(struct port *port, const struct io_config *config, struct error *error)
{
	uint16_t rx = config->profile.rx_descriptors, tx = config->profile.tx_descriptors;
	int rc = rte_eth_dev_adjust_nb_rx_tx_desc(port->id, &rx, &tx);

	if (rc == 0 && check_buffers(port, &config->profile, rx, tx, error) != STATUS_OK)
		return error->status;
	if (rc == 0)
		rc = pool_attach(port->pool, port->id, port->queue, rx);
	if (rc == 0)
		rc = rte_eth_tx_queue_setup(port->id, port->queue, tx, SOCKET_ID_ANY, NULL);
	for (uint16_t queue = port->spare_next; rc == 0 && queue < port->spare_end; queue++)
		rc = rte_eth_tx_queue_setup(port->id, queue, tx, SOCKET_ID_ANY, NULL);
	return rc == 0 ? STATUS_OK : explain_queue(port, &config->profile, rc, error);
}
