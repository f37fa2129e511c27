/*
 * io.h - the only layer that knows DPDK's devices: EAL, ports, mailboxes, clock.
 *
 * Purpose: frames as struct pkt, one port (device and queue) a worker; rings
 *   between workers; waiting for either.
 * Threads: what starts and ends EAL, lcores and ports on the main thread; port_rx, _tx,
 *   _refill, _append and _release on the port's lcore; mailbox_send on any thread,
 *   mailbox_receive and io_wait on the mailbox's owner.
 * Memory: one mbuf pool a port, and one for frames that refer to an item (tail.h); mailboxes by size.
 */
#ifndef IO_IO_H
#define IO_IO_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "base/limits.h"
#include "base/now.h"
#include "base/outq.h"
#include "base/roles.h"
#include "base/pkt.h"
#include "base/status.h"

/* What a drivers-config profile says (drivers-config/README.md). */
struct io_profile {
	char name[32];        /* of the profile */
	char driver[32];      /* net_af_xdp, net_af_packet, net_virtio_user, net_vhost, net_ring, or "pci" */
	char cards[64];       /* "pci": DPDK's drivers it is for, blank-separated; "": any */
	char arguments[160];  /* of the device, "a=1,b=2"; {interface} and {queue} are filled in */
	char eal[160];        /* extra EAL arguments, blank-separated */
	uint16_t rx_descriptors, tx_descriptors;
	uint32_t mbufs;       /* of a port's pool, fill ring included */
	uint16_t queues;      /* per port; more than one only for PCI */
	bool checksum_offload;/* use the NIC's if it offers it */
	bool verify_checksums;/* verify in software on RX */
	bool external_tx;     /* refer to large values rather than copy them, where the port can */
	bool segmentation_offload, receive_offload; /* where the port has them (offload.h) */
	bool spare_tx_queues; /* the card may have more transmit queues than receive queues (tx_queue.h) */
};

struct io_config {
	uint32_t worker_count;
	uint32_t worker_cpus[WORKER_MAX]; /* cpu of each worker */
	uint32_t control_cpu;
	bool float_lcores;                /* lab: let lcores run on any cpu */
	bool never_sleeps;                /* idle workers keep polling, so cards need no interrupts */
	bool shares;                      /* every page that items stand in goes through io_share() */
	bool no_huge;                     /* decided by the caller */
	bool giant_pages;                 /* the huge pages are larger than 2 MiB */
	uint32_t memory_mb;               /* EAL memory with no_huge or giant_pages: computed by io_memory_mb */
	uint16_t mtu;                     /* of TCP; 0: MTU */
	uint16_t peer_port;               /* UDP port on which other nodes may send jumbo frames; 0: none */
	uint16_t peer_threads;            /* threads other than workers that send to other nodes (tx_queue.h) */
	bool tagged;                      /* frames carry a VLAN tag */
	uint8_t mac[6];                   /* the node's address, which every port is to receive; zeros: each port's own */
	char interfaces[WORKER_MAX][64];  /* device, PCI address or socket path of each worker's port */
	char spare[64];                   /* a second device with a queue for each worker; "": none */
	bool is_spare;                    /* io_spare_config() has made this configuration */
	struct io_profile profile;
	char runtime_dir[96], name[64];   /* where DPDK's telemetry socket lies (telemetry.h); "": there is none */
};

struct port;

/* False: EAL runs without a port, for a node that has kernel sockets only. */
static inline bool
io_has_card(const struct io_config *config)
{
	return config->profile.driver[0] != '\0';
}

/* Whether the profile's ports are sockets on the kernel's interfaces. */
static inline bool
io_uses_interfaces(const struct io_profile *profile)
{
	return strcmp(profile->driver, "net_af_xdp") == 0 || strcmp(profile->driver, "net_af_packet") == 0;
}

/* A side is a port for each worker: 0 those of `interfaces`, 1 those of the spare. */
enum { IO_SIDES = 2 };

static inline uint32_t
io_sides(const struct io_config *config)
{
	return config->spare[0] ? IO_SIDES : 1;
}

/* The configuration with which port_open() opens the ports of side 1. */
struct io_config io_spare_config(const struct io_config *config);

/* Which of its device's queues worker i serves: how many earlier workers share the device. */
uint32_t io_queue_of(const struct io_config *config, uint32_t worker);

/* EAL memory a configuration needs, MiB: pools, rings, tables of `table_bytes`. */
uint32_t io_memory_mb(const struct io_config *config, uint64_t table_bytes);

/* Whether the cards could work without huge pages. The error ends with "must be in huge pages". */
enum status io_check_small_pages(const struct io_config *config, struct error *error) MUST_USE;
/* Whether all of EAL's memory counts against RLIMIT_MEMLOCK. */
bool io_locks_memory(const struct io_config *config);
/* Starts EAL. Errors say what to run (huge pages, interface, permissions). */
enum status io_start(const struct io_config *config, struct error *error) MUST_USE ON_MAIN;
void io_stop(void) ON_MAIN;

/*
 * Between these calls, the main thread allocates at the socket of a worker's CPU, and at other sockets when that has no
 * memory left. The thread runs on that CPU meanwhile, so it must start no thread, which would stay there.
 */
void io_allocate_for(const struct io_config *config, uint32_t worker) ON_MAIN;
void io_allocate_for_control(const struct io_config *config) ON_MAIN;

/* Moves the calling thread, which is no lcore, to the CPUs of this worker. */
void io_run_beside(uint32_t worker);

/* Runs main(argument) on worker i's lcore; io_join waits for its end and returns its result. */
enum status io_launch(uint32_t worker, int (*main)(void *), void *argument) MUST_USE ON_MAIN;
int io_join(uint32_t worker) ON_MAIN;

/* Opens worker i's port, starts it; mac is filled with the port's address. */
struct port *port_open(const struct io_config *config, uint32_t worker, uint8_t mac[6],
    struct error *error) MUST_USE ON_MAIN;
/* Nothing is at the NIC any more: its driver has freed all frames. Of all ports, before any is closed: queues of one device have pools of their own. */
void port_stop(struct port *port) ON_MAIN;
void port_close(struct port *port) ON_MAIN;

/* At most n <= BURST_MAX received frames, contiguous, PKT_PENDING. */
uint32_t port_rx(struct port *port, struct pkt *pkts, uint32_t n, struct counters *counters) ON_WORKER;
/* Frees received frames unread. Returns how many of them were addressed to `mac`. */
uint32_t port_discard(struct port *port, const uint8_t mac[6]) ON_WORKER;
/* Sends PKT_SEND, frees the rest; all n are consumed. A chain the port cannot send is refused. */
void port_tx(struct port *port, struct pkt *pkts, uint32_t n, struct counters *counters) ON_WORKER;
/*
 * Sends frames that port_tx() kept because the transmit queue was full (tx_backlog.h). A caller that sends bulk frames
 * calls this every round, sends no TCP segments while it returns false, and does not sleep while there is a backlog.
 */
bool port_drain(struct port *port, uint64_t now_ns, struct counters *counters) ON_WORKER;
bool port_has_backlog(const struct port *port); /* on the port's lcore */
/* Whether port_tx() takes a bulk frame of several segments now. With vhost, that depends on the guest. Any thread. */
bool port_can_segment(const struct port *port);
/* Refills spares: used ones are replaced by fresh packets; size shrinks when the pool is empty. */
void port_refill(struct port *port, struct spares *spares) ON_WORKER;
/*
 * Moves those of n received packets that are PKT_DONE to the empty `renewed`, as fresh ones. That costs less than to
 * free them and take others. Returns how many packets are left, in their order.
 */
uint32_t port_renew(const struct port *port, struct pkt *pkts, uint32_t n, struct spares *renewed) ON_WORKER;
/* Frees all spares that are left, and the backlog. */
void port_release(struct port *port, struct spares *spares) ON_WORKER;

/*
 * Appends the tail's bytes to the frame: by reference where the port may (port_info.tails), else, or when the port
 * has as many under way as it can, as a copy behind pkt->len, where there is room. The tail's pin is this function's:
 * it is given back when the NIC has sent the frame, on whatever thread frees it then, or at once when the bytes were copied.
 */
void port_append(struct port *port, struct pkt *pkt, const struct pkt_tail *tail) ON_WORKER;
enum { PORT_TAIL_MIN = 1024 }; /* what is shorter is as cheaply copied (measured: bench/run tails) */

/*
 * A PCI card reads bytes where they stand only if the IOMMU lets it: io_can_share() tells, after io_start(), whether
 * the profile asks for that and it can be had for `len` bytes of addresses; io_share() makes pages known to all cards,
 * for as long as the process lives.
 */
bool io_can_share(const struct io_profile *profile, uint64_t len) ON_MAIN;
bool io_share(void *memory, uint64_t len);

/* Whether a port sends bytes from where they stand, and why it does not. */
enum port_tails {
	PORT_TAILS_REFERRED,
	PORT_TAILS_OFF,    /* the profile's external_tx says so */
	PORT_TAILS_DRIVER, /* the driver sends no chains */
	PORT_TAILS_MEMORY, /* the device reaches packet buffers only, not the cache's memory */
};

struct port_info {
	char device[64], driver[32], interface[64];
	uint16_t port, queue;
	uint16_t mtu;          /* of TCP: io_config.mtu, or the kernel interface's if that is smaller */
	int numa_node;
	bool tx_checksum;      /* what the port offers and the profile allows */
	enum port_tails tails;
	bool accepts_runs;     /* UDP datagrams that another machine has sent as one always arrive cut apart */
	const char *notice;    /* what the operator is to know of the port, "" or sentences; as long as the port lives */
	/* Totals of the device. Its queue 0 reports them and the others report 0, so a sum over workers is right. */
	uint64_t rx_missed, rx_nombuf, tx_errors;
	uint32_t buffers, buffers_free; /* for packets; the rest waits in the card's queues, to be filled or sent */
};
void port_info(struct port *port, struct port_info *info);
/*
 * Whether the card or interface has a carrier, or a vhost port a guest; others say yes. Only a device's first port asks
 * the driver, and its further ports repeat that answer.
 */
bool port_read_link(const struct port *port);
/* False: the device has failed, or its driver is recovering it. It has no link then. */
bool port_is_usable(const struct port *port);

/* Runs the drivers' timers, such as ENA's watchdog. Call it several times a second. */
void io_run_timers(void) ON_MAIN;
/* Why the port's device will not work again until it is opened by a new process, or NULL. */
const char *port_failure(const struct port *port) ON_MAIN;

/* Mailboxes: one a worker, many producers. A mail is a pointer. */
struct mailbox;
struct mailbox *mailbox_create(const char *name, uint32_t size, struct error *error) MUST_USE;
void mailbox_destroy(struct mailbox *mailbox);
bool mailbox_send(struct mailbox *mailbox, void *mail); /* false: full; wakes a sleeper */
void mailbox_kick(struct mailbox *mailbox);              /* ends the present or the next sleep, without mail */
/* Returns how many went in, from the first on; one wake-up for all. */
uint32_t mailbox_send_many(struct mailbox *mailbox, void *const *mails, uint32_t n);
/*
 * Sends the outbox's mail number `first`, together with those behind it that go to the same mailbox, which must have
 * room. Returns how many that were.
 */
struct outbox;
uint32_t mailbox_post(struct mailbox *mailbox, const struct outbox *outbox, uint32_t first);
uint32_t mailbox_receive(struct mailbox *mailbox, void **mails, uint32_t n); /* its owner's thread only */
/*
 * Whoever sleeps on `bell` wakes for mail in this one too. Before any thread sends to it;
 * both have one owner. At most MAILBOX_ATTACHED_MAX to a bell.
 */
enum { MAILBOX_ATTACHED_MAX = 8 };
void mailbox_attach(struct mailbox *mailbox, struct mailbox *bell);
/* `bell` and what is attached to it are attached to `to` instead: their owner is to be that one's, and sleeps on it. */
void mailbox_move(struct mailbox *bell, struct mailbox *to);

/*
 * Sleeps until the port has a frame, the mailbox or one attached to it has mail, or timeout_ms passed;
 * without a port (NULL), until one of the latter two.
 * Sleeper: set flag, full fence, look at every ring again, poll(2). Producer:
 * enqueue, full fence, read flag, kick the eventfd.
 */
void io_wait(struct port *port, struct mailbox *mailbox, int timeout_ms) ON_WORKER;
/* The same to the microsecond. */
void io_wait_us(struct port *port, struct mailbox *mailbox, uint32_t timeout_us);
/* The same, but it also wakes when `fd` is readable; -1: there is none. */
void io_wait_also(struct port *port, int fd, struct mailbox *mailbox, uint32_t timeout_us);

/*
 * Clock: TSC-based, refreshed from the kernel's clocks. wall_ms begins with the first look at it, or here: at the wall
 * clock's time, and not before least_ms. Any thread. A thread's mono_ns counts a suspend, never goes back, and stays
 * within 15 us of every other thread's (tsc.h).
 */
void io_clock_start(uint64_t least_ms);
uint64_t io_wall_ms(void); /* now->wall_ms, for threads that need no more */
uint64_t io_cycles(void); /* for durations within one thread; never goes back */
uint64_t io_cycles_hz(void);
uint64_t io_cycles_ns(uint64_t cycles); /* on a thread that has called io_now */
void io_now(struct now *now);
/* Only mono_ns, for a thread that calls io_now() often. */
uint64_t io_mono_ns(void);

#endif
