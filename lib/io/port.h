/*
 * port.h - what a port is; private to lib/io.
 */
#ifndef IO_PORT_H
#define IO_PORT_H

#include <rte_ether.h>
#include <rte_mbuf.h>
#include <rte_mempool.h>

#include "io/device.h"
#include "io/io.h"
#include "io/netdev.h"
#include "io/tx_backlog.h"

enum {
	PORT_FATAL_PER_QUEUE = 6,
	PORT_TX_RETRIES = 64, /* rte_eth_tx_burst calls without progress before a frame is dropped */
};

/* Who cuts large TCP frames into segments (offload.h). */
enum port_segmenter { PORT_SEGMENTER_NONE, PORT_SEGMENTER_DEVICE, PORT_SEGMENTER_GUEST, PORT_SEGMENTER_KERNEL };

struct port {
	/* set once */
	uint16_t id, queue;
	int fd; /* to sleep on; -1: the device has none */
	bool tx_checksum, owns_device;
	enum port_tails tails;
	enum port_segmenter segmenter;
	bool segmenter_sums_ipv4; /* the device computes the IPv4 checksum of each segment */
	bool gathers;             /* received frames may be chains, or lack their checksum (gather.h) */
	uint16_t mtu;
	bool accepts_runs;        /* port_info.accepts_runs */
	uint16_t peer_port;       /* io_config.peer_port */
	uint16_t spare_next, spare_end; /* the device's transmit queues that tx_queue_open() has not given out */
	int packet_socket, interface_index; /* for PORT_SEGMENTER_KERNEL; the socket is -1 if there is none */
	uint8_t *scratch;         /* for gather.c if `gathers`, else for bulk.c's kernel path */
	bool stopped;
	bool interrupts; /* fd tells of frames only after rte_eth_dev_rx_intr_enable */
	bool event;      /* fd then is an eventfd, to be read; else the driver does that */
	bool late;       /* fd is still to be asked for: the driver has it when all queues of the device are started */
	uint32_t worker, number; /* device_port_number() */
	struct rte_mempool *pool;
	struct rte_mempool *tail_pool; /* of mbufs without a buffer, for bytes that stand elsewhere; NULL unless PORT_TAILS_REFERRED */
	char driver[32], interface[64];
	struct netdev netdev;
	struct rte_ether_addr own; /* the device's address as it came */
	char notice[600]; /* port_info.notice */
	uint8_t rss_key[DEVICE_RSS_KEY_MAX]; /* drivers read it again when the device starts */
	uint64_t fatal_ids[PORT_FATAL_PER_QUEUE * WORKER_MAX]; /* xstats that mean a failed device (health.c) */
	uint32_t fatal_count;
	/* any thread, under the lock of health.c */
	uint64_t rx_missed, rx_nombuf, tx_errors;
	/* owner lcore */
	uint32_t blind_us; /* next wait without anything to wake us */
	struct tx_backlog backlog;
};

/* Adds a sentence to what the operator is to know. */
void port_note(struct port *port, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Sends frames on one of the device's queues, or drops them. Only one thread may use each queue. */
void port_transmit(struct port *port, uint16_t queue, struct rte_mbuf **mbufs, uint32_t n, struct counters *counters);

/* Of a device that runs. */
void port_find_interrupts(struct port *port);

enum { PORT_BLIND_MIN_US = 50, PORT_BLIND_MAX_US = 1000 };

#endif
