/*
 * The control plane with more connections than its limit: which wait, which are closed, and that health checks are
 * always answered.
 */
#include <netinet/tcp.h>

#include "api_rig.h"
#include "control/http.h"
#include "tests/support/timed.h"

enum { SOON_MS = 1000, SILENT_MAX = HTTP_TCP_MAX + 20 };

static uint64_t
now_ms(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

static void
expect_soon(int (*open_one)(void), const char *path_asked, int status)
{
	char request[256];
	uint64_t start_ms = now_ms();

	snprintf(request, sizeof request, "GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n",
	    path_asked);
	assert_int_equal(send_raw(open_one(), request), status);
	assert_duration(now_ms() - start_ms, 0, SOON_MS);
}

static void
expect_service_despite_idle_connections(int (*open_one)(void), int count, const char *begun)
{
	int silent[SILENT_MAX];

	for (int i = 0; i < count; i++) {
		silent[i] = open_one();
		assert_int_equal(write(silent[i], begun, strlen(begun)), strlen(begun));
	}
	for (int i = 0; i < 5; i++)
		expect_soon(open_one, "/healthz", 200);
	expect_soon(open_one, "/openapi.json", 200);
	for (int i = 0; i < count; i++)
		close(silent[i]);
}

static void
idle_connections_are_evicted(void **state)
{
	(void)state;
	expect_service_despite_idle_connections(open_unix, HTTP_UNIX_MAX, "");
	expect_service_despite_idle_connections(open_unix, HTTP_UNIX_MAX + 20, "");
	expect_service_despite_idle_connections(open_tcp, HTTP_TCP_PER_ADDRESS_MAX, "");
	expect_service_despite_idle_connections(open_tcp, HTTP_TCP_MAX + 20, "");
}

static void
connections_stalled_within_a_header_are_evicted(void **state)
{
	(void)state;
	expect_service_despite_idle_connections(open_unix, HTTP_UNIX_MAX + 20, "GET /stats HTTP/1.1\r\nHo");
	expect_service_despite_idle_connections(open_tcp, HTTP_TCP_MAX + 20, "GET /stats HTTP/1.1\r\nHo");
}

/* New connections do not evict requests in progress. They get a 503, except for health checks. */
static void
requests_in_progress_are_not_evicted(void **state)
{
	static const char begun[] =
	    "PUT /log-level HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: 4\r\n\r\nwa";
	int busy[HTTP_UNIX_MAX];

	(void)state;
	for (int i = 0; i < HTTP_UNIX_MAX; i++) {
		busy[i] = open_unix();
		assert_int_equal(write(busy[i], begun, sizeof begun - 1), sizeof begun - 1);
	}
	for (int i = 0; i < 20; i++)
		expect_soon(open_unix, "/healthz", 200);
	expect_soon(open_unix, "/stats", 503);
	assert_non_null(strstr(answer, "\"busy\""));
	for (int i = 0; i < HTTP_UNIX_MAX; i++)
		assert_int_equal(send_raw(busy[i], "rn"), 200);
	expect_soon(open_unix, "/stats", 200);
}

/* All clients send their request at once, and all are answered. */
static void
a_rush_of_short_requests_is_served(void **state)
{
	static const char get[] = "GET /stats HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
	int fds[HTTP_UNIX_MAX + 20];

	(void)state;
	for (size_t i = 0; i < sizeof fds / sizeof *fds; i++)
		fds[i] = open_unix();
	for (size_t i = 0; i < sizeof fds / sizeof *fds; i++)
		assert_int_equal(write(fds[i], get, sizeof get - 1), sizeof get - 1);
	for (size_t i = 0; i < sizeof fds / sizeof *fds; i++) {
		char status[13] = "";

		assert_int_equal(recv(fds[i], status, sizeof status - 1, MSG_WAITALL), sizeof status - 1);
		assert_string_equal(status, "HTTP/1.1 200");
		close(fds[i]);
	}
}

/* The kernel drops a connection beyond the queue, and a health check that tries again has lost a second. */
static void
a_rush_fits_into_the_listen_queue(void **state)
{
	struct tcp_info info;
	socklen_t len = sizeof info;
	int fds[SILENT_MAX];

	(void)state;
	for (int i = 0; i < SILENT_MAX; i++)
		fds[i] = open_tcp();
	for (int i = 0; i < SILENT_MAX; i++) {
		assert_int_equal(getsockopt(fds[i], IPPROTO_TCP, TCP_INFO, &info, &len), 0);
		assert_int_equal(info.tcpi_total_retrans, 0);
		close(fds[i]);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(idle_connections_are_evicted),
		cmocka_unit_test(connections_stalled_within_a_header_are_evicted),
		cmocka_unit_test(requests_in_progress_are_not_evicted),
		cmocka_unit_test(a_rush_of_short_requests_is_served),
		cmocka_unit_test(a_rush_fits_into_the_listen_queue),
	};

	return cmocka_run_group_tests(tests, start, stop);
}
