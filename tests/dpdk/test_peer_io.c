/* Packets between workers and core over real mailboxes: classes do not take each other's room, control goes first. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/roles.h"
#include "link/envelope.h"
#include "link/parts.h"
#include "slipringd/core/peer_io.h"
#include "tests/dpdk/eal.h"

enum { PAYLOAD = 100, KNOWN = 77 };

static struct peer_io *io;
static struct counters counters;
static struct mailbox *worker0;

static int
begin(void **state)
{
	const uint32_t *threads = *state;
	struct error error;

	memset(&counters, 0, sizeof counters);
	io = peer_io_create(2, threads ? *threads : 0, UDP_PAYLOAD_MAX, &error);
	worker0 = mailbox_create("worker0", 64, &error);
	assert_true(io && worker0);
	peer_io_connect(io, worker0);
	return 0;
}

static int
end(void **state)
{
	(void)state;
	peer_io_destroy(io);
	mailbox_destroy(worker0);
	return 0;
}

/* A packet comes in at worker 1; whether it found room. */
static bool
comes(enum envelope_class class, uint64_t boot, uint8_t version)
{
	uint8_t payload[PAYLOAD] = { version, 1, 0, (uint8_t)class };
	struct pkt pkt = { .disposition = PKT_PENDING };
	struct datagram datagram = { .pkt = &pkt, .payload = payload, .payload_len = PAYLOAD, .service = SERVICE_PEER,
		.peer = { .port = 7946 } };

	store_le64(payload + 8, boot);
	assert_int_equal(peer_io_in(io, 1, &datagram, 1, &counters), 1);
	return pkt.disposition == PKT_PENDING;
}

static uint32_t
take_all(enum peer_class class)
{
	struct peer_frame *frames[32];
	uint32_t all = 0, n;

	while ((n = peer_io_receive(io, class, frames, 32)) > 0) {
		for (uint32_t i = 0; i < n; i++)
			assert_int_equal(frames[i]->len, PAYLOAD);
		peer_io_give(io, frames, n);
		all += n;
	}
	return all;
}

static void
a_flood_of_data_leaves_room_for_control(void **state)
{
	uint64_t lives[] = { 5, KNOWN };

	(void)state;
	role_worker_begin();
	role_core_begin();
	peer_io_lives(io, lives, 2);
	for (int round = 0; round < 3; round++) { /* no frame is lost in between */
		uint32_t room = 0, before = (uint32_t)drop_read(&counters, DROP_PEER_FULL);

		while (comes(ENVELOPE_DATA, KNOWN, ENVELOPE_VERSION))
			room++;
		assert_int_equal(room, PEER_IN_FRAMES);
		assert_int_equal(drop_read(&counters, DROP_PEER_FULL), before + 1);
		assert_false(comes(ENVELOPE_CONTROL, 99, ENVELOPE_VERSION)); /* a stranger */
		assert_false(comes(ENVELOPE_CONTROL, KNOWN, 3));             /* not this protocol */
		assert_true(comes(ENVELOPE_CONTROL, KNOWN, ENVELOPE_VERSION));
		assert_int_equal(drop_read(&counters, DROP_CONTROL_FULL), 0);
		assert_int_equal(take_all(PEER_CLASS_CONTROL), 1);
		assert_int_equal(take_all(PEER_CLASS_DATA), PEER_IN_FRAMES);
	}
	peer_io_lives(io, lives, 1);
	assert_true(comes(ENVELOPE_CONTROL, KNOWN, ENVELOPE_VERSION)); /* no longer known */
	assert_int_equal(take_all(PEER_CLASS_CONTROL), 0);
	assert_int_equal(take_all(PEER_CLASS_DATA), 1);
}

static void
other_datagrams_are_left_to_others(void **state)
{
	struct pkt pkt = { .disposition = PKT_PENDING };
	struct datagram datagrams[4] = { { .pkt = &pkt, .service = SERVICE_NATIVE }, { .pkt = &pkt, .service = SERVICE_ASK },
		{ .pkt = &pkt, .service = SERVICE_ECHO },
		{ .pkt = &pkt, .service = SERVICE_ARP, .payload = (uint8_t[PAYLOAD]){ 0 }, .payload_len = PAYLOAD } };
	struct peer_frame *frame;

	(void)state;
	role_worker_begin();
	role_core_begin();
	assert_int_equal(peer_io_in(io, 0, datagrams, 4, &counters), 1);
	assert_int_equal(peer_io_receive(io, PEER_CLASS_CONTROL, &frame, 1), 1);
	assert_int_equal(frame->kind, PEER_KIND_ARP);
	peer_io_give(io, &frame, 1);
}

/* A frame of a network with jumbo frames has room for more than a node's packet. */
static void
a_packet_that_is_too_long_is_dropped_by_name(void **state)
{
	static uint8_t bytes[2000];
	struct pkt pkt = { .disposition = PKT_PENDING };
	struct datagram datagram = { .pkt = &pkt, .service = SERVICE_PEER, .payload = bytes };
	struct peer_frame *frame;

	(void)state;
	role_worker_begin();
	role_core_begin();
	for (datagram.payload_len = UDP_PAYLOAD_MAX + 1; datagram.payload_len < sizeof bytes; datagram.payload_len++) {
		uint64_t before = drop_read(&counters, DROP_UDP_LARGE);

		pkt.disposition = PKT_PENDING;
		assert_int_equal(peer_io_in(io, 0, &datagram, 1, &counters), 1);
		assert_int_equal(drop_read(&counters, DROP_UDP_LARGE), before + 1);
		assert_int_equal(peer_io_receive(io, PEER_CLASS_DATA, &frame, 1), 0);
	}
	datagram.payload_len = UDP_PAYLOAD_MAX;
	pkt.disposition = PKT_PENDING;
	assert_int_equal(peer_io_in(io, 0, &datagram, 1, &counters), 1);
	assert_int_equal(peer_io_receive(io, PEER_CLASS_DATA, &frame, 1), 1);
	assert_int_equal(frame->len, UDP_PAYLOAD_MAX);
	peer_io_give(io, &frame, 1);
}

enum { BUNDLE_LEN = 50000, PART_LEN = 1000 };

/* Parts `first` and following of a bundle arrive at worker 1, as one run on a socket. */
static void
parts_come(const uint8_t *bundle, uint32_t first)
{
	static uint8_t run[UINT16_MAX];
	struct pkt pkt = { .disposition = PKT_PENDING };
	struct datagram datagram = { .pkt = &pkt, .payload = run, .segment_len = PART_LEN, .service = SERVICE_PEER,
		.peer = { .port = 7946, .socket = 1 } };

	for (uint32_t i = first; i < parts_count(BUNDLE_LEN, PART_LEN); i++) {
		const struct view bytes = part_compose(run + datagram.payload_len, view_of(bundle, BUNDLE_LEN), PART_LEN, i);

		memcpy(run + datagram.payload_len + PART_HEAD_LEN, bytes.data, bytes.len);
		datagram.payload_len += (uint16_t)(PART_HEAD_LEN + bytes.len);
	}
	assert_int_equal(peer_io_in(io, 1, &datagram, 1, &counters), 1);
}

static void
a_bundle_is_one_frame_whatever_is_left_incomplete(void **state)
{
	static uint8_t bundle[BUNDLE_LEN];
	uint64_t known = KNOWN;
	struct peer_frame *frames[2];

	(void)state;
	role_worker_begin();
	role_core_begin();
	peer_io_lives(io, &known, 1);
	for (uint32_t i = 0; i < BUNDLE_LEN; i++)
		bundle[i] = (uint8_t)(i + i / 256);
	store_le64(bundle + 8, KNOWN);
	for (uint64_t counter = 1; counter < 4 * PEER_BUNDLE_FRAMES; counter += 2) {
		store_le64(bundle + 16, counter);
		parts_come(bundle, 1);
		store_le64(bundle + 16, counter + 1);
		parts_come(bundle, 0);
		assert_int_equal(peer_io_receive(io, PEER_CLASS_DATA, frames, 2), 1);
		assert_int_equal(frames[0]->len, BUNDLE_LEN);
		assert_memory_equal(frames[0]->bytes, bundle, BUNDLE_LEN);
		peer_io_give(io, frames, 1);
	}
	assert_int_equal(drop_read(&counters, DROP_PEER_FULL), 0);
}

static void
send(enum peer_class class, uint8_t name)
{
	struct peer_frame *frame = peer_io_take(io, (enum peer_pool)class);

	role_core_begin();
	assert_non_null(frame);
	frame->kind = PEER_KIND_UDP;
	frame->len = PAYLOAD;
	frame->bytes[0] = name;
	peer_io_send(io, frame);
}

static void
control_leaves_first_and_no_round_takes_more_than_a_burst(void **state)
{
	struct peer_frame *frames[PEER_OUT_BURST];
	uint32_t rounds = 0, sent = 0;

	(void)state;
	role_worker_begin();
	role_core_begin();
	for (uint8_t i = 0; i < 100; i++)
		send(PEER_CLASS_DATA, 1);
	send(PEER_CLASS_CONTROL, 2);
	peer_io_flush(io);
	for (uint32_t n; (n = peer_io_out(io, frames)) > 0; rounds++) {
		assert_true(n <= PEER_OUT_BURST);
		for (uint32_t i = 0; i < n; i++) {
			assert_int_equal(frames[i]->len, PAYLOAD);
			assert_int_equal(frames[i]->bytes[0], rounds == 0 && i == 0 ? 2 : 1);
		}
		sent += n;
		peer_io_give(io, frames, n);
	}
	assert_int_equal(sent, 101);
	assert_int_equal(rounds, 4);
}

static void
every_frame_comes_back_to_its_pool(void **state)
{
	struct peer_frame *frames[PEER_OUT_FRAMES];

	(void)state;
	role_worker_begin();
	role_core_begin();
	for (int i = 0; i < 5000; i++) {
		send(i % 3 ? PEER_CLASS_DATA : PEER_CLASS_CONTROL, 1);
		peer_io_flush(io);
		assert_int_equal(peer_io_out(io, frames), 1);
		peer_io_give(io, frames, 1);
	}
	for (uint32_t class = 0; class < PEER_CLASS_COUNT; class++) {
		for (uint32_t i = 0; i < PEER_OUT_FRAMES; i++) {
			frames[i] = peer_io_take(io, class);
			assert_non_null(frames[i]);
		}
		assert_null(peer_io_take(io, class));
		peer_io_give(io, frames, PEER_OUT_FRAMES);
	}
}

static uint32_t
waiting_for_thread(uint32_t thread)
{
	struct peer_frame *frames[32];
	uint32_t n = mailbox_receive(peer_io_thread_mailbox(io, thread), (void **)frames, 32);

	peer_io_give(io, frames, n);
	return n;
}

/* If two envelopes could get the same packet, it could be replayed once. */
static void
data_of_a_process_goes_to_one_thread_and_control_to_the_core(void **state)
{
	uint64_t known = KNOWN;

	(void)state;
	role_worker_begin();
	role_core_begin();
	for (uint32_t count = 0; count < 2; count++) { /* as a stranger, and then as a member */
		peer_io_lives(io, &known, count);
		assert_true(comes(ENVELOPE_DATA, KNOWN, ENVELOPE_VERSION));
		assert_true(comes(ENVELOPE_CONTROL, KNOWN, ENVELOPE_VERSION));
	}
	assert_int_equal(take_all(PEER_CLASS_CONTROL) + take_all(PEER_CLASS_DATA), 2);
	assert_int_equal(waiting_for_thread(KNOWN % 2), 2);
	assert_true(comes(ENVELOPE_DATA, KNOWN + 1, ENVELOPE_VERSION));
	assert_int_equal(waiting_for_thread((KNOWN + 1) % 2), 1);
}

static void
plain_text_goes_to_its_peers_thread(void **state)
{
	struct peer_frame *frames[PEER_OUT_BURST];

	(void)state;
	role_worker_begin();
	role_core_begin();
	for (uint32_t peer = 1; peer <= 3; peer++) {
		struct peer_frame *frame = peer_io_take(io, PEER_POOL_DATA);

		frame->kind = PEER_KIND_PLAIN;
		peer_io_send_plain(io, frame, peer);
	}
	peer_io_flush(io);
	assert_int_equal(peer_io_out(io, frames), 0);
	assert_int_equal(waiting_for_thread(0), 1);
	assert_int_equal(waiting_for_thread(1), 2);
}

int
main(void)
{
	static uint32_t threads = 2;
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_flood_of_data_leaves_room_for_control, begin, end),
		cmocka_unit_test_setup_teardown(other_datagrams_are_left_to_others, begin, end),
		cmocka_unit_test_setup_teardown(a_bundle_is_one_frame_whatever_is_left_incomplete, begin, end),
		cmocka_unit_test_setup_teardown(a_packet_that_is_too_long_is_dropped_by_name, begin, end),
		cmocka_unit_test_setup_teardown(control_leaves_first_and_no_round_takes_more_than_a_burst, begin, end),
		cmocka_unit_test_setup_teardown(every_frame_comes_back_to_its_pool, begin, end),
		cmocka_unit_test_prestate_setup_teardown(data_of_a_process_goes_to_one_thread_and_control_to_the_core,
		    begin, end, &threads),
		cmocka_unit_test_prestate_setup_teardown(plain_text_goes_to_its_peers_thread, begin, end, &threads),
	};

	eal_start();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
