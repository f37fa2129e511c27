/* Opening and closing ports. */
#include "io/port.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <rte_errno.h>
#include <rte_ethdev.h>

#include "io/driver_sockets.h"
#include "io/health.h"
#include "io/offload.h"
#include "io/setup.h"

/* AF_XDP's socket appears with its queue. AF_PACKET's exist since probing, in the order of the ports. */
static int
find_socket(struct port *port, const struct driver_sockets *before)
{
	int fd = -1;

	if (strcmp(port->driver, "net_af_xdp") == 0)
		fd = driver_sockets_find_new(before);
	else if (strcmp(port->driver, "net_af_packet") != 0)
		return -1;
	else if (port->number < before->count)
		fd = before->fds[port->number];
	if (fd < 0)
		port_note(port, "interface %s: the driver's socket is not in /proc/self/fd, so frames cannot wake the "
		    "worker and wait up to 1 ms. Mount /proc", port->interface);
	return fd;
}

void
port_find_interrupts(struct port *port)
{
	port->late = false;
	port->fd = rte_eth_dev_rx_intr_ctl_q_get_fd(port->id, port->queue);
	/* Some drivers have the fd, but no interrupt that it could tell of. */
	if (port->fd >= 0 && rte_eth_dev_rx_intr_enable(port->id, port->queue) != 0)
		port->fd = -1;
	port->interrupts = port->fd >= 0;
	port->event = strcmp(port->driver, "pci") != 0 || device_binding(DEVICE_PCI_FOLDER, port->interface) != DEVICE_KERNEL;
}

void
port_note(struct port *port, const char *format, ...)
{
	size_t len = strlen(port->notice);
	va_list list;

	if (len)
		len += (size_t)snprintf(port->notice + len, sizeof port->notice - len, "; ");
	if (len >= sizeof port->notice)
		return;
	va_start(list, format);
	vsnprintf(port->notice + len, sizeof port->notice - len, format, list);
	va_end(list);
}

/* The card's filter takes the node's address beside or instead of its own. */
static bool
filter(const struct port *port, struct rte_ether_addr *mac)
{
	return rte_eth_dev_mac_addr_add(port->id, mac, 0) == 0 || rte_eth_dev_default_mac_addr_set(port->id, mac) == 0;
}

/*
 * All ports of a node share one MAC, which need not be the card's. Promiscuous mode alone is not enough: some cards have none (ena,
 * gve), and a virtual function may get it from its host or not. Groups are for IPv6 and come through by either mode.
 */
static void
hear(struct port *port, const struct io_config *config)
{
	struct rte_ether_addr mac;
	bool card = strcmp(port->driver, "pci") == 0, hears;

	memcpy(mac.addr_bytes, config->mac, sizeof mac);
	if (rte_is_zero_ether_addr(&mac))
		mac = port->own;
	if (!card && port->netdev.socket >= 0) {
		hears = netdev_receive_all(&port->netdev, mac.addr_bytes);
	} else {
		hears = rte_eth_promiscuous_enable(port->id) == 0;
		rte_eth_allmulticast_enable(port->id);
		hears |= !card || rte_is_same_ether_addr(&mac, &port->own) || filter(port, &mac);
	}
	if (!hears)
		port_note(port, "interface %s receives no frames for the node's address " RTE_ETHER_ADDR_PRT_FMT ": it has " RTE_ETHER_ADDR_PRT_FMT
		    ", and refused another address and promiscuous mode. Leave out `mac` and list this interface first, or give it that address "
		    "on its host", port->interface, RTE_ETHER_ADDR_BYTES(&mac), RTE_ETHER_ADDR_BYTES(&port->own));
}

static ON_MAIN enum status
start(struct port *port, const struct io_config *config, struct error *error)
{
	const struct driver_sockets before = driver_sockets_list();
	enum status status;
	int rc;

	status = port->owns_device ? health_subscribe(port, error) : STATUS_OK;
	if (status == STATUS_OK)
		status = setup_device(port, config, error);
	if (status == STATUS_OK)
		status = setup_pools(port, config, error);
	if (status == STATUS_OK)
		status = setup_queue(port, config, error);
	if (status != STATUS_OK)
		return status;
	/* A shared device starts when its last queue is set up. */
	if (port->queue + 1u == device_queues(config, port->worker)) {
		health_forget_reset(port);
		rc = rte_eth_dev_start(port->id);
		if (rc != 0)
			return error_set(error, STATUS_UNAVAILABLE, "interface %s: %s did not start: %s",
			    port->interface, port->driver, rte_strerror(-rc));
		hear(port, config);
		health_find_counters(port, port->queue + 1u);
		health_read_link(port);
	}
	port->fd = find_socket(port, &before);
	offload_start(port); /* last, because its packet socket looks like a driver's */
	return STATUS_OK;
}

/* Packet sockets and generic XDP get a frame as another process of this machine has sent it. veth's XDP does not. */
static bool
accepts_runs(const struct port *port)
{
	if (strcmp(port->driver, "net_af_xdp") == 0)
		return netdev_is_nic(port->interface) || netdev_is_veth(port->interface);
	return strcmp(port->driver, "net_af_packet") != 0;
}

static void
fill_names(struct port *port, const struct io_config *config, uint32_t worker)
{
	port->worker = worker;
	port->number = device_port_number(config, worker);
	port->peer_port = config->peer_port;
	port->owns_device = !device_is_shared(config, worker);
	port->queue = device_queues(config, worker) > 1 ? (uint16_t)io_queue_of(config, worker) : 0;
	snprintf(port->driver, sizeof port->driver, "%s", config->profile.driver);
	snprintf(port->interface, sizeof port->interface, "%s", config->interfaces[worker]);
	port->netdev.socket = port->packet_socket = -1;
}

/* Its queues give their buffers back, so pools go later. */
static void
close_device(struct port *port)
{
	struct rte_ether_addr now;

	if (!rte_eth_dev_is_valid_port(port->id))
		return;
	if (rte_eth_macaddr_get(port->id, &now) == 0 && !rte_is_same_ether_addr(&now, &port->own))
		rte_eth_dev_default_mac_addr_set(port->id, &port->own);
	rte_eth_dev_stop(port->id);
	rte_eth_dev_close(port->id);
	netdev_close(&port->netdev);
}

struct port *
port_open(const struct io_config *config, uint32_t worker, uint8_t mac[6], struct error *error)
{
	struct port *port = calloc(1, sizeof *port);
	char name[DEVICE_NAME_SIZE];

	if (!port) {
		error_set(error, STATUS_NO_MEMORY, "no memory for a port");
		return NULL;
	}
	fill_names(port, config, worker);
	port->accepts_runs = accepts_runs(port);
	device_dpdk_name(config, worker, name);
	if (!device_find_port(name, &port->id)) {
		error_set(error, STATUS_UNAVAILABLE,
		    "interface %s: no device %s; is it bound to a driver DPDK can use "
		    "(dpdk-devbind.py --status)?", port->interface, name);
		free(port);
		return NULL;
	}
	rte_eth_macaddr_get(port->id, &port->own);
	if (start(port, config, error) != STATUS_OK) {
		close_device(port);
		port->stopped = true;
		port_close(port);
		return NULL;
	}
	memcpy(mac, port->own.addr_bytes, 6);
	return port;
}

void
port_stop(struct port *port)
{
	if (port->owns_device && !port->stopped)
		close_device(port);
	port->stopped = true;
}

void
port_close(struct port *port)
{
	port_stop(port);
	offload_close(port);
	rte_mempool_free(port->tail_pool);
	rte_mempool_free(port->pool);
	free(port);
}

bool
port_is_usable(const struct port *port)
{
	return health_is_good(port);
}

bool
port_read_link(const struct port *port)
{
	if (port->owns_device)
		health_read_link(port);
	return health_is_good(port) && health_has_link(port);
}

void
port_info(struct port *port, struct port_info *info)
{
	memset(info, 0, sizeof *info);
	rte_eth_dev_get_name_by_port(port->id, info->device);
	memcpy(info->driver, port->driver, sizeof info->driver);
	memcpy(info->interface, port->interface, sizeof info->interface);
	info->port = port->id;
	info->queue = port->queue;
	info->mtu = port->mtu;
	info->numa_node = rte_eth_dev_socket_id(port->id);
	info->tails = port->tails;
	info->accepts_runs = port->accepts_runs;
	info->tx_checksum = port->tx_checksum;
	info->notice = port->notice;
	if (port->owns_device)
		health_read_losses(port, info);
	info->buffers = port->pool->size;
	info->buffers_free = rte_mempool_avail_count(port->pool);
}
