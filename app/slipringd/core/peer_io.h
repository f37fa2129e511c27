/*
 * peer_io.h - packets between the workers, who have the NIC, and the control core.
 *
 * Purpose: a worker copies what came for the port of the peers (and ARP news) into a frame
 *   and mails it to the core, or data to a replication thread if there are any. Threads without a sender of their own
 *   (sender.h) send their frames through worker 0.
 * How: two mailboxes each way, so that gossip and probes pass data: the core empties
 *   that of control packets before it looks at the other, and worker 0 sends them first. What a
 *   packet is, its envelope says in the clear (link/envelope.h); that is believed only of
 *   lives that are known, so that a flood of lies cannot take the place of the truth. Strangers
 *   go with the data, and ask again when that is too much. Frames come from two pools and go
 *   back through mailboxes nobody sleeps on, so that returning one wakes nobody.
 * Bundles: the worker assembles their parts (link/parts.h), so the core handles one frame for up to 44 datagrams.
 *   Only parts of known lives are taken. Frames for bundles come from a third pool, and count as data.
 * Threads: created and destroyed on the main thread. peer_io_in and peer_io_out: workers;
 *   peer_io_take, _send, _flush, _receive: the core; peer_io_pass_*: replication threads.
 * Memory: all taken at creation: PEER_IN_FRAMES a worker and PEER_OUT_FRAMES frames of an MTU, and
 *   PEER_BUNDLE_FRAMES for each worker and for the core. Their pages are mapped on first use.
 * Invariants: 1. a frame is in one pool, one mailbox or one hand. 2. data can fill neither the
 *   pool nor the mailbox of control packets: each class has its own.
 * Bounds: a full pool or mailbox drops by name (control_full, peer_full).
 */
#ifndef SLIPRINGD_CORE_PEER_IO_H
#define SLIPRINGD_CORE_PEER_IO_H

#include "base/mail.h"
#include "base/pkt.h"
#include "base/roles.h"
#include "base/status.h"
#include "io/io.h"

enum {
	PEER_IN_FRAMES = 512,   /* of each class, a worker */
	PEER_OUT_FRAMES = 1024, /* of each class */
	PEER_BUNDLE_FRAMES = 256,
	PEER_OUT_BURST = BURST_MAX, /* frames a round of worker 0 takes from the core */
	PEER_LIVES = 4096,      /* room of the table of known lives: twice what envelopes remember */
};

enum peer_class { PEER_CLASS_CONTROL = 0, PEER_CLASS_DATA, PEER_CLASS_COUNT };
enum peer_pool { PEER_POOL_CONTROL = 0, PEER_POOL_DATA, PEER_POOL_BUNDLES, PEER_POOL_COUNT };

enum peer_kind {
	PEER_KIND_UDP = 1, /* bytes: a UDP payload; peer: where from, where to */
	PEER_KIND_ARP,     /* in: an ARP packet of NEIGHBOUR_ARP_LEN bytes */
	PEER_KIND_RAW,     /* out: a whole Ethernet frame */
	PEER_KIND_PLAIN,   /* out: a UDP payload that a replication thread must still encrypt */
	PEER_KIND_OPENED,  /* in: a UDP payload that a replication thread has opened, with `verdict` */
};

struct peer_frame {
	struct endpoint peer;
	uint16_t len;
	uint16_t part_len; /* out: as in struct cluster_action */
	uint8_t kind;  /* enum peer_kind */
	uint8_t pool;  /* enum peer_pool */
	uint8_t home;  /* worker whose pool it is from; the core's: WORKER_MAX */
	uint8_t verdict; /* enum envelope_verdict */
	bool peer_accepts_runs; /* out: as in struct datagram_out */
	uint8_t bytes[] __attribute__((aligned(8))); /* payload_max, at least UDP_PAYLOAD_MAX; or BUNDLE_LEN_MAX */
};

struct peer_io;

struct peer_io *peer_io_create(uint32_t workers, uint32_t threads, uint16_t payload_max, struct error *error) MUST_USE;
void peer_io_destroy(struct peer_io *io); /* all threads have stopped; NULL is nothing */

/* What the core sleeps on: wakes for control, data, and whatever is attached to it. */
struct mailbox *peer_io_bell(struct peer_io *io);
/* Worker 0's mailbox wakes for frames to be sent. Before any thread runs. */
void peer_io_connect(struct peer_io *io, struct mailbox *worker0);

/* Workers: mails the peers' datagrams and ARP news of a burst to the core; returns how many of `n` these are. */
uint32_t peer_io_in(struct peer_io *io, uint32_t worker, const struct datagram *datagrams, uint32_t n,
    struct counters *counters) ON_WORKER;
/* Worker 0: takes frames to be sent, control packets first. It gives them back afterwards. */
uint32_t peer_io_out(struct peer_io *io, struct peer_frame *frames[PEER_OUT_BURST]) ON_WORKER;

/* Where a replication thread gets frames of PEER_KIND_PLAIN to encrypt, and of PEER_KIND_UDP to decrypt. */
struct mailbox *peer_io_thread_mailbox(struct peer_io *io, uint32_t thread);
void peer_io_pass_to_core(struct peer_io *io, struct peer_frame *const *frames, uint32_t n);
void peer_io_pass_to_worker(struct peer_io *io, struct peer_frame *const *frames, uint32_t n);

/* The core: these lives (boot nonces, not 0) are known, and no others; at most PEER_LIVES / 2. */
void peer_io_lives(struct peer_io *io, const uint64_t *boots, uint32_t n) ON_CORE;
/* At most n frames of a class. */
uint32_t peer_io_receive(struct peer_io *io, enum peer_class class, struct peer_frame **frames, uint32_t n) ON_CORE;
/* Gives frames back to where they came from. */
void peer_io_give(struct peer_io *io, struct peer_frame *const *frames, uint32_t n);
/* An empty frame to fill; NULL: all are on their way. */
struct peer_frame *peer_io_take(struct peer_io *io, enum peer_pool pool) ON_CORE;
/* Sends a frame; it leaves with the next flush, or when a burst is full. */
void peer_io_send(struct peer_io *io, struct peer_frame *frame) ON_CORE;
/* The same for a frame of PEER_KIND_PLAIN. Frames with the same `peer` number pass the same thread. */
void peer_io_send_plain(struct peer_io *io, struct peer_frame *frame, uint32_t peer) ON_CORE;
void peer_io_flush(struct peer_io *io) ON_CORE;

#endif
