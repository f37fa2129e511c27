/* A worker's peer socket hands out all datagrams with their lengths, however the kernel has coalesced them. */
#include <netinet/udp.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "sock/sock.h"

enum { PACKET_SIZE = 2048, WAIT_MS = 20000 };

struct rig { // NOLINT(clang-analyzer-optin.performance.Padding): a test has one
	struct counters counters;
	struct sock_listeners listeners;
	struct sock_group *group;
	struct sock *sock;
	int sender;
	struct pkt pkts[BURST_MAX];
	uint8_t packets[BURST_MAX][PACKET_SIZE];
	struct datagram datagrams[BURST_MAX];
	uint32_t count, next; /* datagrams of the last round; the first one that the test has not looked at */
	uint32_t offset;      /* bytes of that one's run that it has looked at */
};

static int
setup(void **state)
{
	struct rig *r = *state = aligned_alloc(_Alignof(struct rig), sizeof *r);
	static struct blocks no_blocks;
	union sock_address address;
	socklen_t len = sizeof address;
	struct tcp_config limits;
	struct error error;

	assert_non_null(r);
	memset(r, 0, sizeof *r);
	r->listeners.list[r->listeners.count++] = (struct sock_listener){ .setting = "cluster.port",
		.kind = SOCK_KIND_UDP, .service = SERVICE_PEER };
	assert_true(sock_ip_parse("127.0.0.1", r->listeners.list[0].ip));
	assert_int_equal(sock_listeners_open(&r->listeners, &error), STATUS_OK);
	tcp_defaults(&limits);
	r->group = sock_group_create(&r->listeners, 1, 1, &error);
	assert_non_null(r->group);
	r->sock = sock_create(&(struct sock_config){ .group = r->group, .limits = &limits, .blocks = &no_blocks,
	    .counters = &r->counters }, 0, &error);
	assert_non_null(r->sock);
	r->sender = socket(AF_INET, SOCK_DGRAM, 0);
	assert_int_equal(getsockname(r->listeners.list[0].fd, &address.any, &len), 0);
	assert_int_equal(connect(r->sender, &address.any, len), 0);
	return 0;
}

static int
teardown(void **state)
{
	struct rig *r = *state;

	close(r->sender);
	sock_destroy(r->sock);
	sock_group_destroy(r->group);
	sock_listeners_close(&r->listeners);
	free(r);
	return 0;
}

/* Sends `len` bytes in one call, as datagrams of `size` bytes. Datagram i is filled with `first` + i. */
static void
send_segments(const struct rig *r, uint32_t len, int size, uint8_t first)
{
	static uint8_t bytes[UINT16_MAX];

	for (uint32_t i = 0; i < len; i++)
		bytes[i] = (uint8_t)(first + i / (uint32_t)size);
	if (setsockopt(r->sender, SOL_UDP, UDP_SEGMENT, &size, sizeof size) != 0)
		skip(); /* before Linux 4.18 */
	assert_int_equal(send(r->sender, bytes, len, 0), len);
}

/* Like a worker, sleeps unless the deadline is due. */
static void
run_round(struct rig *r)
{
	struct spares spares = { .pkts = r->pkts, .size = BURST_MAX };

	for (uint32_t i = 0; i < BURST_MAX; i++)
		r->pkts[i] = (struct pkt){ .data = r->packets[i], .room = PACKET_SIZE };
	if (sock_deadline(r->sock) != 0)
		assert_int_equal(poll(&(struct pollfd){ .fd = sock_fd(r->sock), .events = POLLIN }, 1, WAIT_MS), 1);
	assert_int_equal(sock_poll(r->sock, 0), 1);
	r->count = sock_datagrams(r->sock, &spares, r->datagrams, 0, BURST_MAX);
	r->next = 0;
}

static void
expect_datagram(struct rig *r, uint32_t len, uint8_t byte)
{
	const struct datagram *datagram;
	uint32_t left;

	while (r->next == r->count)
		run_round(r);
	datagram = &r->datagrams[r->next];
	left = datagram->payload_len - r->offset;
	assert_int_equal(datagram->service, SERVICE_PEER);
	assert_true(sock_ip_is_loopback(datagram->peer.ip));
	assert_int_equal(left < datagram->segment_len ? left : datagram->segment_len, len);
	for (uint32_t i = 0; i < len; i++)
		assert_int_equal(datagram->payload[r->offset + i], byte);
	r->offset = len == left ? 0 : r->offset + len;
	r->next += len == left;
}

static void
runs_arrive_in_order(void **state)
{
	struct rig *r = *state;

	send_segments(r, 40 * UDP_PAYLOAD_MAX + 7, UDP_PAYLOAD_MAX, 0);
	send_segments(r, 90, 100, 100);
	send_segments(r, 3 * 50, 50, 200);
	for (uint8_t i = 0; i < 40; i++)
		expect_datagram(r, UDP_PAYLOAD_MAX, i);
	expect_datagram(r, 7, 40);
	expect_datagram(r, 90, 100);
	for (uint8_t i = 0; i < 3; i++)
		expect_datagram(r, 50, 200 + i);
	assert_int_equal(r->next, r->count);
	assert_int_equal(sock_deadline(r->sock), UINT64_MAX);
	assert_int_equal(sock_poll(r->sock, 0), 0);
}

static void
long_and_empty_datagrams_keep_their_lengths(void **state)
{
	struct rig *r = *state;

	send_segments(r, UDP_PAYLOAD_MAX + 1, 3000, 1);
	send_segments(r, 2 * 3000, 3000, 2);
	send_segments(r, 0, 100, 0);
	send_segments(r, 10, 100, 9);
	expect_datagram(r, UDP_PAYLOAD_MAX + 1, 1);
	expect_datagram(r, 3000, 2);
	expect_datagram(r, 3000, 3);
	expect_datagram(r, 0, 0);
	expect_datagram(r, 10, 9);
	assert_int_equal(counter_read(&r->counters, COUNTER_SOCKET_READS), 5);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(runs_arrive_in_order, setup, teardown),
		cmocka_unit_test_setup_teardown(long_and_empty_datagrams_keep_their_lengths, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
