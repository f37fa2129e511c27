/* Frames that are larger than a packet: bulk frames on their way out, large segments on their way in. */
#include "net/tcp_frame.h"
#include "tests/unit/tcp_rig.h"

enum { MSS = 1448, WINDOW = 60000, FRAMES = 64 };

static uint8_t value[1 << 20], packets[FRAMES][RIG_ROOM];
static struct pkt pkts[FRAMES];
static struct tcp_frame frames[FRAMES];

static struct rig_peer
connect_with(bool offload, uint16_t mtu)
{
	struct tcp_config config = rig_config();
	struct rig_peer peer = { .port = 40000 };
	uint8_t options[sizeof rig_linux];

	config.offload = offload;
	config.mtu = mtu;
	rig_create(&config);
	memcpy(options, rig_linux, sizeof options);
	store_be16(options + 2, 8960);
	rig_syn(&peer, 1000, options, sizeof options);
	assert_int_equal(rig_out[0].options.mss, mtu - 40);
	peer.stamps = true;
	peer.tsval = 256;
	rig_in(&peer, TCP_ACK, peer.seq, peer.ack, WINDOW, NULL, 0);
	return peer;
}

static uint32_t
output(uint32_t max)
{
	struct spares spares = { pkts, FRAMES, 0 };
	uint32_t count;

	for (uint32_t i = 0; i < FRAMES; i++)
		pkts[i] = (struct pkt){ .data = packets[i], .room = RIG_ROOM };
	count = tcp_output(rig, rig_now_ns, &spares, frames, max);
	tcp_check(rig);
	return count;
}

static void
reply(uint32_t len, bool close)
{
	tcp_resume(rig, (struct connection){ 0, 0 });
	rig_serve(value, len, close);
}

static void
expect_bulk(uint32_t i, uint32_t offset, uint32_t len, uint32_t segment_len, uint8_t flags)
{
	assert_ptr_equal(frames[i].bulk.queue, &rig_conn()->out);
	assert_int_equal(frames[i].bulk.offset, offset);
	assert_int_equal(frames[i].bulk.len, len);
	assert_int_equal(frames[i].bulk.segment_len, segment_len);
	assert_int_equal(frames[i].len, TCP_HEADER_LEN + TCP_TIMESTAMP_LEN + len);
	assert_int_equal(load_be32(packets[i] + TCP_FRAME_OFFSET + 4), rig_conn()->snd_una + offset);
	assert_int_equal(packets[i][TCP_FRAME_OFFSET + 13], TCP_ACK | flags);
}

static void
three_segments_share_a_frame_and_two_do_not(void **state)
{
	struct rig_peer peer = connect_with(true, MTU);

	(void)state;
	reply(2 * MSS, false);
	assert_int_equal(output(FRAMES), 2);
	assert_int_equal(frames[0].bulk.len + frames[1].bulk.len, 0);
	rig_in(&peer, TCP_ACK, peer.seq, peer.ack + 2 * MSS, WINDOW, NULL, 0);
	reply(2 * MSS + 1, true);
	assert_int_equal(output(FRAMES), 1);
	expect_bulk(0, 0, 2 * MSS + 1, MSS, TCP_PSH | TCP_FIN);
	assert_int_equal(rig_conn()->rtx->count, 3);
	assert_int_equal(counter_read(&rig_counters, COUNTER_TCP_SEGMENTS_OUT), 1 + 2 + 3);
}

static void
a_bulk_frame_obeys_the_congestion_window_and_the_round(void **state)
{
	const uint32_t full = TCP_BULK_MAX / MSS * MSS;

	(void)state;
	connect_with(true, MTU);
	reply(200000, false);
	assert_int_equal(output(FRAMES), 1);
	expect_bulk(0, 0, 10 * MSS, MSS, 0);
	rig_conn()->cwnd = 1 << 20;
	reply(0, false);
	assert_int_equal(output(40), 1); /* one frame has used up the 40 segments */
	expect_bulk(0, 10 * MSS, full, MSS, 0);
	assert_int_equal(output(FRAMES), 2);
	expect_bulk(0, 10 * MSS + full, full, MSS, 0);
	expect_bulk(1, 10 * MSS + 2 * full, 200000 - 10 * MSS - 2 * full, MSS, TCP_PSH);
}

/* Acknowledges the first `segments` of the connection, and returns the number of frames that this releases. */
static uint32_t
acknowledge(const struct rig_peer *peer, uint32_t segments)
{
	struct tcp_segment segment;

	rig_segment(&pkts[0], &segment, packets[0], peer, TCP_ACK, peer->seq, peer->ack + segments * MSS, WINDOW, NULL,
	    0, NULL, 0);
	tcp_input(rig, rig_now_ns, &segment, 1);
	return output(FRAMES);
}

static void
slow_start_counts_the_whole_ack_of_a_bulk_frame(void **state)
{
	struct rig_peer peer = connect_with(true, MTU);

	(void)state;
	reply(200000, false);
	output(FRAMES);
	assert_int_equal(acknowledge(&peer, 10), 1);
	expect_bulk(0, 0, 20 * MSS, MSS, 0);
}

static void
a_bulk_frame_waits_for_a_third_of_the_window(void **state)
{
	struct rig_peer peer = connect_with(true, MTU);

	(void)state;
	rig_conn()->cwnd = rig_conn()->ssthresh = 30 * MSS;
	reply(200000, false);
	output(FRAMES);
	assert_int_equal(acknowledge(&peer, 8), 0);
	assert_int_equal(acknowledge(&peer, 12), 1);
	expect_bulk(0, 18 * MSS, 12 * MSS, MSS, 0);
	assert_int_equal(acknowledge(&peer, 14), 0);
	rig_now_ns += 50 * NS_PER_MS;
	tcp_timers(rig, rig_now_ns);
	assert_int_equal(counter_read(&rig_counters, COUNTER_TCP_TAIL_PROBES), 1);
	assert_int_equal(output(FRAMES), 1); /* a tail loss probe does not wait */
}

static void
a_small_reply_does_not_overtake_a_bulk_frame(void **state)
{
	struct rig_peer peer = connect_with(true, MTU);

	(void)state;
	reply(5000, false);
	output(FRAMES);
	reply(5, false);
	assert_int_equal(output(FRAMES), 1);
	expect_bulk(0, 5000, 5, 5, TCP_PSH);
	rig_in(&peer, TCP_ACK, peer.seq, peer.ack + 5005, WINDOW, NULL, 0);
	reply(5, false);
	assert_int_equal(output(FRAMES), 1);
	assert_int_equal(frames[0].bulk.len, 0);
}

static void
a_lost_part_is_repeated_as_one_segment(void **state)
{
	struct rig_peer peer = connect_with(true, MTU);

	(void)state;
	reply(4 * MSS, false);
	output(FRAMES);
	rig_in(&peer, TCP_ACK, peer.seq, peer.ack + 3 * MSS, WINDOW, NULL, 0);
	rig_wait_ms(250);
	assert_int_equal(rig_out_count, 1);
	assert_int_equal(rig_out[0].seq, peer.ack + 3 * MSS);
	assert_int_equal(rig_out[0].len, MSS);
}

static void
a_jumbo_segment_is_a_bulk_frame_without_offload(void **state)
{
	(void)state;
	connect_with(false, 9000);
	reply(9000, false);
	assert_int_equal(output(FRAMES), 2);
	expect_bulk(0, 0, 8948, 8948, 0);
	assert_int_equal(frames[1].bulk.len, 0);
	assert_int_equal(frames[1].len, TCP_HEADER_LEN + TCP_TIMESTAMP_LEN + 52);
}

static uint32_t
window_with_room(uint32_t index)
{
	struct turn turn;

	tcp_resume(rig, (struct connection){ index, 0 });
	assert_int_equal(tcp_turns(rig, rig_now_ns, &turn, 1), 1);
	turn.room = value;
	turn.room_len = sizeof value;
	tcp_apply(rig, rig_now_ns, &turn, 1);
	rig_flush();
	assert_int_equal(rig_out_count, 1);
	return (uint32_t)rig_out[0].window << TCP_RCV_SHIFT;
}

static void
large_values_share_the_receive_queue(void **state)
{
	(void)state;
	connect_with(false, MTU);
	rig->config.queue_bytes = 3 << 19;
	for (uint16_t i = 1; i < 4; i++)
		rig_connect((uint16_t)(40000 + i), 1, true);
	assert_int_equal(window_with_room(0), 65536 + sizeof value);
	assert_int_equal(window_with_room(1), 3 << 18);
	assert_int_equal(window_with_room(2), 1 << 19);
	tcp_abort(rig, (struct connection){ 0, 0 });
	rig_wait_ms(1);
	assert_int_equal(window_with_room(3), 1 << 19);
}

static void
a_burst_behind_a_gap_gets_three_duplicate_acks(void **state)
{
	struct rig_peer peer = connect_with(false, MTU);
	struct tcp_segment segments[8];

	(void)state;
	for (uint32_t i = 0; i < 8; i++)
		rig_segment(&pkts[i], &segments[i], packets[i], &peer, TCP_ACK, peer.seq + (1 + i) * MSS, peer.ack,
		    WINDOW, NULL, MSS, NULL, 0);
	tcp_input(rig, rig_now_ns, segments, 8);
	rig_wait_ms(0);
	assert_int_equal(rig_out_count, 3);
	assert_int_equal(rig_out[0].options.sack[0].end, peer.seq + 9 * MSS);
}

/* One round with `count` segments of `len` bytes. Returns how many segments the node sends. */
static uint32_t
stream(struct rig_peer *peer, uint32_t count, uint32_t len)
{
	struct tcp_segment segments[BURST_MAX];

	for (uint32_t i = 0; i < count; i++, peer->seq += len)
		rig_segment(&pkts[i], &segments[i], packets[i], peer, TCP_ACK, peer->seq, peer->ack, WINDOW, NULL, len,
		    NULL, 0);
	tcp_input(rig, rig_now_ns, segments, count);
	rig_wait_ms(0);
	return rig_out_count;
}

static void
a_backlog_of_a_large_value_gets_one_ack_for_64_kib(void **state)
{
	struct rig_peer peer = connect_with(false, MTU);

	(void)state;
	window_with_room(0);
	for (uint32_t i = 0; i < 3; i++) {
		assert_int_equal(stream(&peer, BURST_MAX, MSS), 0);
		assert_int_equal(stream(&peer, BURST_MAX, MSS), 1);
		assert_int_equal(rig_out[0].ack, peer.seq);
	}
	assert_int_equal(stream(&peer, BURST_MAX, MSS), 0);
	assert_true(tcp_deadline(rig) <= rig_now_ns);
	assert_int_equal(stream(&peer, 0, 0), 1);
	assert_int_equal(rig_out[0].ack, peer.seq);
	assert_true(tcp_deadline(rig) > rig_now_ns);
}

static void
other_input_is_acknowledged_in_its_round(void **state)
{
	struct rig_peer peer = connect_with(false, MTU);

	(void)state;
	assert_int_equal(stream(&peer, BURST_MAX, MSS), 1); /* no large value */
	window_with_room(0);
	assert_int_equal(stream(&peer, BURST_MAX - 1, MSS), 1); /* no backlog */
	assert_int_equal(stream(&peer, BURST_MAX, 100), 1);
	peer.seq += BURST_MAX * MSS;
	assert_int_equal(stream(&peer, BURST_MAX, MSS), 3); /* behind a gap */
	peer.seq -= 2 * BURST_MAX * MSS;
	assert_int_equal(stream(&peer, BURST_MAX, MSS), 1); /* the gap is closed */
	assert_int_equal(rig_out[0].ack, peer.seq + BURST_MAX * MSS);
}

static ON_WORKER void
expect_parts(const struct tcp_segment *large, uint32_t len)
{
	static struct net net;
	struct net_config config = { .mac = { 2, 0, 0, 0, 9, 1 }, .ipv4 = { 10, 9, 0, 1 }, .ipv6_count = 2,
		.ipv6 = { { 0xfe, 0x80, [15] = 1 }, { 0xfd, [15] = 1 } }, .tcp = true, .verify_checksums = true };
	uint32_t offset = 0, done = 0;

	net_init(&net, &config, &rig_counters);
	net.alone.ipv6_usable = true;
	do {
		struct pkt pkt = { .data = packets[0], .room = RIG_ROOM };
		const struct tcp_segment *part = &net.segments[0];
		struct datagram datagram;

		pkt.len = tcp_segment_copy_part(large, &offset, pkt.data);
		assert_true(pkt.len <= FRAME_LEN_MAX);
		net_input(&net, 0, &pkt, 1, &datagram);
		assert_int_equal(net.segment_count, 1);
		assert_int_equal(load_be32(part->header + 4), UINT32_MAX - 100 + done);
		assert_int_equal(part->header[13], offset ? TCP_ACK : TCP_ACK | TCP_PSH | TCP_FIN);
		assert_memory_equal(part->header + 32, value + done, part->len - 32u);
		done += part->len - 32u;
	} while (offset > 0);
	assert_int_equal(done, len);
}

static void
a_large_segment_is_copied_into_ordinary_frames(void **state)
{
	static const uint32_t lens[] = { 0, 1, 1428, MSS, MSS + 1, 8948, 65000 };
	static uint8_t bytes[1 << 16];
	const struct rig_peer peer = { .port = 40000, .stamps = true };

	(void)state;
	role_worker_begin();
	for (uint32_t i = 0; i < 2 * sizeof lens / sizeof *lens; i++) {
		const uint32_t ipv6 = i % 2, len = lens[i / 2];
		struct tcp_segment large;
		struct pkt pkt;

		rig_segment(&pkt, &large, bytes + 20, &peer, TCP_ACK | TCP_PSH | TCP_FIN, UINT32_MAX - 100, 7, WINDOW,
		    value, len, NULL, 0);
		if (ipv6) {
			pkt.data = bytes;
			large.local = 2;
			memcpy(large.source, (uint8_t[16]){ 0xfd, [15] = 2 }, 16);
			memcpy(large.destination, (uint8_t[16]){ 0xfd, [15] = 1 }, 16);
		}
		memcpy(pkt.data, (uint8_t[12]){ 2, 0, 0, 0, 9, 1, 2, 0, 0, 0, 9, 2 }, 12);
		store_be16(pkt.data + 12, ipv6 ? 0x86dd : 0x0800);
		expect_parts(&large, len);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(three_segments_share_a_frame_and_two_do_not, rig_teardown),
		cmocka_unit_test_teardown(a_bulk_frame_obeys_the_congestion_window_and_the_round, rig_teardown),
		cmocka_unit_test_teardown(slow_start_counts_the_whole_ack_of_a_bulk_frame, rig_teardown),
		cmocka_unit_test_teardown(a_bulk_frame_waits_for_a_third_of_the_window, rig_teardown),
		cmocka_unit_test_teardown(a_small_reply_does_not_overtake_a_bulk_frame, rig_teardown),
		cmocka_unit_test_teardown(a_lost_part_is_repeated_as_one_segment, rig_teardown),
		cmocka_unit_test_teardown(a_jumbo_segment_is_a_bulk_frame_without_offload, rig_teardown),
		cmocka_unit_test_teardown(large_values_share_the_receive_queue, rig_teardown),
		cmocka_unit_test_teardown(a_burst_behind_a_gap_gets_three_duplicate_acks, rig_teardown),
		cmocka_unit_test_teardown(a_backlog_of_a_large_value_gets_one_ack_for_64_kib, rig_teardown),
		cmocka_unit_test_teardown(other_input_is_acknowledged_in_its_round, rig_teardown),
		cmocka_unit_test(a_large_segment_is_copied_into_ordinary_frames),
	};

	for (uint32_t i = 0; i < sizeof value; i++)
		value[i] = (uint8_t)(i * 2654435761u >> 24);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
