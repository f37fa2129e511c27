/*
 * Enforces the limits on HTTP connections. Idle connections are closed to make room for new ones, the longest idle
 * first. A request in progress is never aborted for another one. libmicrohttpd accepts HTTP_SPARE connections above
 * the limit, so that health checks still get through when the server is full.
 */
#include <assert.h>
#include <string.h>
#include <sys/socket.h>

#include "control/server.h"

/* A new connection has this long to send its request before it counts as idle. */
enum { SILENT_MS_MIN = 100 };

static_assert((int)HTTP_UNIX_MAX <= (int)HTTP_TCP_PER_ADDRESS_MAX,
    "crowd_make_room() assumes that HTTP_UNIX_MAX is the lowest limit");

static bool
is_open_on_same_listener(const struct http_connection *one, const struct http_connection *other)
{
	return one->used && !one->ended && one->tcp == other->tcp;
}

/*
 * Counts the connections on the listener of `ours`, including itself. `address` restricts the count to its client
 * address, and `busy` to connections with a request in progress.
 */
static uint32_t
count_like(const struct http *http, const struct http_connection *ours, bool address, bool busy)
{
	uint32_t count = 0;

	for (int i = 0; i < HTTP_CONNECTIONS_MAX; i++) {
		const struct http_connection *one = &http->connections[i];

		count += is_open_on_same_listener(one, ours) && (!busy || one->busy) &&
		    (!address || memcmp(one->address, ours->address, sizeof one->address) == 0);
	}
	return count;
}

static bool
is_crowded(const struct http *http, const struct http_connection *ours, bool busy)
{
	return count_like(http, ours, false, busy) > (ours->tcp ? HTTP_TCP_MAX : HTTP_UNIX_MAX) ||
	    (ours->tcp && count_like(http, ours, true, busy) > HTTP_TCP_PER_ADDRESS_MAX);
}

bool
crowd_is_busy(const struct http *http, const struct http_connection *ours)
{
	return is_crowded(http, ours, true);
}

bool
crowd_make_room(struct http *http, uint64_t now_ms)
{
	/* No limit can be exceeded below the lowest one, so this loop is rarely entered. */
	while (http->figures.connections > HTTP_UNIX_MAX) {
		struct http_connection *oldest = NULL;
		bool crowded = false;

		for (int i = 0; i < HTTP_CONNECTIONS_MAX; i++) {
			struct http_connection *one = &http->connections[i];

			if (!one->used || one->ended || one->busy || (oldest && one->since_ms >= oldest->since_ms) ||
			    !is_crowded(http, one, false))
				continue;
			crowded = true;
			if (now_ms - one->since_ms >= SILENT_MS_MIN)
				oldest = one;
		}
		if (!oldest)
			return crowded;
		shutdown(oldest->fd, SHUT_RDWR);
		oldest->ended = true;
		http->figures.crowded_out++;
	}
	return false;
}
