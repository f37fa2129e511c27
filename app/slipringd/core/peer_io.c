#include "slipringd/core/peer_io.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "link/envelope.h"
#include "link/parts.h"

enum {
	HOME_CORE = WORKER_MAX,
	BURST = 32,
	LANES = PEER_CLASS_COUNT + REPLICATION_THREADS_MAX, /* mailboxes: one for each class and thread */
	IN_SIZE = 2 * PEER_IN_FRAMES * WORKER_MAX,
};

_Static_assert((int)PEER_CLASS_CONTROL == (int)ENVELOPE_CONTROL && (int)PEER_CLASS_DATA == (int)ENVELOPE_DATA,
    "a packet's class is its envelope's");

_Static_assert(PEER_BUNDLE_FRAMES <= PEER_IN_FRAMES && PEER_IN_FRAMES <= PEER_OUT_FRAMES,
    "a hand has room for a whole pool");
_Static_assert(PEER_BUNDLE_FRAMES >= 2 * ASSEMBLIES_MAX, "incomplete bundles leave frames for whole ones");
_Static_assert((PEER_IN_FRAMES + PEER_BUNDLE_FRAMES) * WORKER_MAX + PEER_OUT_FRAMES + PEER_BUNDLE_FRAMES < IN_SIZE,
    "a thread's mailbox has room for all frames of data");

/* The free frames that a home has taken from its pool. As a stack, it uses few, and these stay cached. */
struct hand {
	void *frames[PEER_OUT_FRAMES];
	uint32_t count;
} __attribute__((aligned(64)));

struct batch {
	void *mails[BURST];
	uint32_t count;
};

struct peer_io {
	uint32_t workers, threads;
	uint32_t payload_max;
	struct mailbox *in[LANES];  /* to the core, where data rings control's bell; to the threads */
	struct mailbox *out[LANES]; /* to worker 0; the same mailboxes of the threads */
	struct mailbox *pools[WORKER_MAX + 1][PEER_POOL_COUNT]; /* free frames of a home */
	uint8_t *frames[WORKER_MAX + 1][PEER_POOL_COUNT];
	struct hand hands[WORKER_MAX + 1][PEER_POOL_COUNT]; /* each its home's */
	struct assemblies assemblies[WORKER_MAX];           /* each its worker's; the buffers are frames' bytes */
	_Atomic uint64_t lives[PEER_LIVES]; /* open hash; written by the core, in place: see peer_io_lives */
	/* the core's */
	struct batch going[LANES];
};

/* --- making it ---------------------------------------------------------------------------- */

static struct mailbox *
create_box(const char *what, uint32_t home, uint32_t class, uint32_t size, struct error *error)
{
	char name[32];

	snprintf(name, sizeof name, "peer_%s%u_%u", what, home, class);
	return mailbox_create(name, size, error);
}

static uint32_t
pool_size(uint32_t home, enum peer_pool pool)
{
	return pool == PEER_POOL_BUNDLES ? PEER_BUNDLE_FRAMES : home == HOME_CORE ? PEER_OUT_FRAMES : PEER_IN_FRAMES;
}

/* A pool's mailbox has room for all its frames: rings hold one less than their size. */
static bool
create_pool(struct peer_io *io, uint32_t home, enum peer_pool pool, struct error *error)
{
	const uint32_t len = pool == PEER_POOL_BUNDLES ? BUNDLE_LEN_MAX : io->payload_max;
	const size_t frame_size = sizeof(struct peer_frame) + (len + 7) / 8 * 8;

	io->frames[home][pool] = calloc(pool_size(home, pool), frame_size);
	if (!io->frames[home][pool])
		return false;
	io->pools[home][pool] = create_box("pool", home, pool, 2 * pool_size(home, pool), error);
	for (uint32_t i = 0; io->pools[home][pool] && i < pool_size(home, pool); i++)
		CHECK(mailbox_send(io->pools[home][pool], io->frames[home][pool] + i * frame_size));
	return io->pools[home][pool] != NULL;
}

static bool
create_boxes(struct peer_io *io, struct error *error)
{
	for (enum peer_pool pool = 0; pool < PEER_POOL_COUNT; pool++)
		for (uint32_t i = 0; i <= io->workers; i++)
			if (!create_pool(io, i < io->workers ? i : HOME_CORE, pool, error))
				return false;
	for (uint32_t class = 0; class < PEER_CLASS_COUNT; class++) {
		io->in[class] = create_box("in", 0, class, IN_SIZE, error);
		io->out[class] = create_box("out", 0, class, 2 * PEER_OUT_FRAMES, error);
		if (!io->in[class] || !io->out[class])
			return false;
	}
	mailbox_attach(io->in[PEER_CLASS_DATA], io->in[PEER_CLASS_CONTROL]);
	for (uint32_t lane = PEER_CLASS_COUNT; lane < PEER_CLASS_COUNT + io->threads; lane++) {
		io->in[lane] = io->out[lane] = create_box("in", 0, lane, IN_SIZE, error);
		if (!io->in[lane])
			return false;
	}
	return true;
}

struct peer_io *
peer_io_create(uint32_t workers, uint32_t threads, uint16_t payload_max, struct error *error)
{
	struct peer_io *io = aligned_alloc(64, (sizeof *io + 63) / 64 * 64);

	CHECK(workers >= 1 && workers <= WORKER_MAX && threads <= REPLICATION_THREADS_MAX);
	error_set(error, STATUS_NO_MEMORY, "no memory for packets between nodes");
	if (!io)
		return NULL;
	memset(io, 0, sizeof *io);
	io->workers = workers;
	io->threads = threads;
	io->payload_max = payload_max > UDP_PAYLOAD_MAX ? payload_max : UDP_PAYLOAD_MAX;
	if (create_boxes(io, error))
		return io;
	peer_io_destroy(io);
	return NULL;
}

static void
destroy_box(struct mailbox *box)
{
	if (box)
		mailbox_destroy(box);
}

void
peer_io_destroy(struct peer_io *io)
{
	if (!io)
		return;
	for (uint32_t lane = 0; lane < LANES; lane++)
		destroy_box(io->in[lane]);
	for (uint32_t class = 0; class < PEER_CLASS_COUNT; class++)
		destroy_box(io->out[class]);
	for (uint32_t home = 0; home <= WORKER_MAX; home++)
		for (uint32_t pool = 0; pool < PEER_POOL_COUNT; pool++) {
			destroy_box(io->pools[home][pool]);
			free(io->frames[home][pool]);
		}
	free(io);
}

struct mailbox *
peer_io_bell(struct peer_io *io)
{
	return io->in[PEER_CLASS_CONTROL];
}

void
peer_io_connect(struct peer_io *io, struct mailbox *worker0)
{
	for (uint32_t class = 0; class < PEER_CLASS_COUNT; class++)
		mailbox_attach(io->out[class], worker0);
}

static struct peer_frame *
take(struct peer_io *io, uint32_t home, enum peer_pool pool)
{
	struct hand *hand = &io->hands[home][pool];
	struct peer_frame *frame;

	if (hand->count % BURST == 0 || pool == PEER_POOL_BUNDLES) /* a burst of bundles would not stay cached */
		hand->count +=
		    mailbox_receive(io->pools[home][pool], hand->frames + hand->count, PEER_OUT_FRAMES - hand->count);
	if (hand->count == 0)
		return NULL;
	frame = hand->frames[--hand->count];
	frame->home = (uint8_t)home;
	frame->pool = (uint8_t)pool;
	return frame;
}

static enum peer_class
frame_class(const struct peer_frame *frame)
{
	return frame->pool == PEER_POOL_CONTROL ? PEER_CLASS_CONTROL : PEER_CLASS_DATA;
}

/* Every mailbox has room for all frames that can be sent to it. */
static void
send_all(struct mailbox *mailbox, void *const *frames, uint32_t n)
{
	if (n)
		CHECK(mailbox_send_many(mailbox, frames, n) == n);
}

/* --- workers ------------------------------------------------------------------------------ */

/* A call of peer_io_in(). */
struct intake {
	struct peer_io *io;
	uint32_t worker;
	struct batch batches[LANES];
};

/* Boot nonces are random already. */
static uint32_t
bucket_of(uint64_t boot)
{
	return (uint32_t)(boot ^ boot >> 32) & (PEER_LIVES - 1);
}

static bool
is_known(const struct peer_io *io, uint64_t boot)
{
	for (uint32_t at = bucket_of(boot);; at = (at + 1) & (PEER_LIVES - 1)) {
		uint64_t life = atomic_load_explicit(&io->lives[at], memory_order_relaxed);

		if (life == boot || life == 0)
			return life != 0;
	}
}

static enum peer_pool
pool_for(const struct peer_io *io, const struct datagram *datagram, struct view bytes)
{
	if (datagram->service == SERVICE_ARP)
		return PEER_POOL_CONTROL;
	if (envelope_class_claimed(bytes.data, bytes.len) == ENVELOPE_CONTROL &&
	    is_known(io, envelope_boot_claimed(bytes.data)))
		return PEER_POOL_CONTROL;
	return PEER_POOL_DATA;
}

/*
 * Class and boot id are authenticated. So a genuine packet can only reach one envelope, whose window then refuses it a
 * second time.
 */
static uint32_t
lane_of(const struct peer_io *io, const struct peer_frame *frame)
{
	if (io->threads == 0 || frame->kind != PEER_KIND_UDP || frame->len <= ENVELOPE_HEADER_LEN ||
	    envelope_class_claimed(frame->bytes, frame->len) != ENVELOPE_DATA)
		return frame_class(frame);
	return PEER_CLASS_COUNT + bucket_of(envelope_boot_claimed(frame->bytes)) % io->threads;
}

/* Mails a frame whose `len` bytes have come with this datagram, or have been completed by it. */
static void
pass_on(struct intake *intake, struct peer_frame *frame, const struct datagram *datagram, uint32_t len)
{
	struct batch *batch;
	uint32_t lane;

	frame->peer = datagram->peer;
	frame->len = (uint16_t)len;
	frame->kind = datagram->service == SERVICE_ARP ? PEER_KIND_ARP : PEER_KIND_UDP;
	lane = lane_of(intake->io, frame);
	batch = &intake->batches[lane];
	batch->mails[batch->count++] = frame;
	if (batch->count < BURST)
		return;
	send_all(intake->io->in[lane], batch->mails, batch->count);
	batch->count = 0;
}

static enum drop
take_part(struct intake *intake, const struct datagram *datagram, const struct part *part)
{
	struct assembly *assembly = assembly_of(&intake->io->assemblies[intake->worker], part);
	struct peer_frame *frame;

	if (!assembly->bytes && (frame = take(intake->io, intake->worker, PEER_POOL_BUNDLES)) != NULL)
		assembly->bytes = frame->bytes;
	if (!assembly->bytes)
		return DROP_PEER_FULL;
	if (assembly_add(assembly, part)) {
		frame = (struct peer_frame *)(void *)(assembly->bytes - offsetof(struct peer_frame, bytes));
		assembly->bytes = NULL;
		pass_on(intake, frame, datagram, part->total);
	}
	return DROP_NONE;
}

/* A part of an unknown life goes to the core like any other packet that it cannot read, and is reported there. */
static enum drop
take_packet(struct intake *intake, const struct datagram *datagram, struct view bytes)
{
	struct peer_frame *frame;
	enum peer_pool pool;
	struct part part;

	if (bytes.len > intake->io->payload_max)
		return DROP_UDP_LARGE;
	if (datagram->service == SERVICE_PEER && part_parse(bytes, &part) && is_known(intake->io, part.boot))
		return take_part(intake, datagram, &part);
	pool = pool_for(intake->io, datagram, bytes);
	frame = take(intake->io, intake->worker, pool);
	if (!frame)
		return pool == PEER_POOL_CONTROL ? DROP_CONTROL_FULL : DROP_PEER_FULL;
	memcpy(frame->bytes, bytes.data, bytes.len);
	pass_on(intake, frame, datagram, bytes.len);
	return DROP_NONE;
}

static void
take_datagram(struct intake *intake, const struct datagram *datagram, struct counters *counters)
{
	const uint32_t size = datagram->peer.socket == ENDPOINT_CARD ? datagram->payload_len : datagram->segment_len;
	struct view left = view_of(datagram->payload, datagram->payload_len);

	do {
		const struct view bytes = view_of(left.data, left.len < size ? left.len : size);
		const enum drop why = take_packet(intake, datagram, bytes);

		if (why != DROP_NONE)
			pkt_drop(datagram->pkt, counters, why);
		counter_add(counters, COUNTER_PEER_FRAMES_IN, 1);
		left = view_after(left, bytes.len);
	} while (left.len > 0);
}

uint32_t
peer_io_in(struct peer_io *io, uint32_t worker, const struct datagram *datagrams, uint32_t n, struct counters *counters)
{
	uint32_t lanes = PEER_CLASS_COUNT + io->threads, count = 0;
	struct intake intake;

	intake.io = io;
	intake.worker = worker;
	for (uint32_t lane = 0; lane < LANES; lane++)
		intake.batches[lane].count = 0;
	for (const struct datagram *datagram = datagrams; datagram < datagrams + n; datagram++)
		if (datagram->service == SERVICE_PEER || datagram->service == SERVICE_ARP) {
			take_datagram(&intake, datagram, counters);
			count++;
		}
	for (uint32_t lane = 0; lane < lanes; lane++)
		send_all(io->in[lane], intake.batches[lane].mails, intake.batches[lane].count);
	return count;
}

uint32_t
peer_io_out(struct peer_io *io, struct peer_frame *frames[PEER_OUT_BURST])
{
	uint32_t n = mailbox_receive(io->out[PEER_CLASS_CONTROL], (void **)frames, PEER_OUT_BURST);

	return n + mailbox_receive(io->out[PEER_CLASS_DATA], (void **)frames + n, PEER_OUT_BURST - n);
}

/* --- replication threads ------------------------------------------------------------------ */

struct mailbox *
peer_io_thread_mailbox(struct peer_io *io, uint32_t thread)
{
	return io->in[PEER_CLASS_COUNT + thread];
}

void
peer_io_pass_to_core(struct peer_io *io, struct peer_frame *const *frames, uint32_t n)
{
	send_all(io->in[PEER_CLASS_DATA], (void *const *)frames, n);
}

void
peer_io_pass_to_worker(struct peer_io *io, struct peer_frame *const *frames, uint32_t n)
{
	send_all(io->out[PEER_CLASS_DATA], (void *const *)frames, n);
}

/* --- the core ----------------------------------------------------------------------------- */

/* A worker that looks while the table is written may take a known life for a stranger: its packet goes with the data. */
void
peer_io_lives(struct peer_io *io, const uint64_t *boots, uint32_t n)
{
	CHECK(n <= PEER_LIVES / 2);
	for (uint32_t at = 0; at < PEER_LIVES; at++)
		atomic_store_explicit(&io->lives[at], 0, memory_order_relaxed);
	for (uint32_t i = 0; i < n; i++) {
		uint32_t at = bucket_of(boots[i]);

		while (atomic_load_explicit(&io->lives[at], memory_order_relaxed))
			at = (at + 1) & (PEER_LIVES - 1);
		atomic_store_explicit(&io->lives[at], boots[i], memory_order_relaxed);
	}
}

uint32_t
peer_io_receive(struct peer_io *io, enum peer_class class, struct peer_frame **frames, uint32_t n)
{
	return mailbox_receive(io->in[class], (void **)frames, n);
}

/* Runs of one home and pool go back in one piece. */
void
peer_io_give(struct peer_io *io, struct peer_frame *const *frames, uint32_t n)
{
	for (uint32_t i = 0, end; i < n; i = end) {
		for (end = i + 1; end < n && frames[end]->home == frames[i]->home && frames[end]->pool == frames[i]->pool;)
			end++;
		send_all(io->pools[frames[i]->home][frames[i]->pool], (void *const *)(frames + i), end - i);
	}
}

struct peer_frame *
peer_io_take(struct peer_io *io, enum peer_pool pool)
{
	return take(io, HOME_CORE, pool);
}

static ON_CORE void
flush(struct peer_io *io, uint32_t lane)
{
	send_all(io->out[lane], io->going[lane].mails, io->going[lane].count);
	io->going[lane].count = 0;
}

static ON_CORE void
send_on_lane(struct peer_io *io, struct peer_frame *frame, uint32_t lane)
{
	struct batch *batch = &io->going[lane];

	CHECK(frame->home == HOME_CORE);
	batch->mails[batch->count++] = frame;
	if (batch->count == BURST)
		flush(io, lane);
}

void
peer_io_send(struct peer_io *io, struct peer_frame *frame)
{
	CHECK(frame->kind != PEER_KIND_PLAIN);
	send_on_lane(io, frame, frame_class(frame));
}

void
peer_io_send_plain(struct peer_io *io, struct peer_frame *frame, uint32_t peer)
{
	CHECK(frame->kind == PEER_KIND_PLAIN && io->threads > 0);
	send_on_lane(io, frame, PEER_CLASS_COUNT + peer % io->threads);
}

void
peer_io_flush(struct peer_io *io)
{
	for (uint32_t lane = 0; lane < PEER_CLASS_COUNT + io->threads; lane++)
		flush(io, lane);
}
