/*
 * More connections than there are places for. Silent ones make room for newcomers, the one that was silent longest first; a
 * request under way is never ended for another one. libmicrohttpd accepts HTTP_SPARE connections above the limit, so that health
 * checks are heard while all places are taken.
 */
#include <assert.h>
#include <string.h>
#include <sys/socket.h>

#include "control/server.h"

/* A newcomer may take this long to send its request. */
enum { SILENT_MS_MIN = 100 };

static_assert((int)HTTP_UNIX_MAX <= (int)HTTP_TCP_PER_ADDRESS_MAX, "up to the least limit there is nothing to look at");

static bool
is_open_on_same_listener(const struct http_connection *one, const struct http_connection *other)
{
	return one->used && !one->ended && one->tcp == other->tcp;
}

/* Connections like `ours`, itself too: of its listener, or only those of its address; all, or only those with a request under way. */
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
	/* Most of the time this is all there is to it. */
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
