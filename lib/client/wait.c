/* Waits for datagrams on the sockets of all lanes in use, and hands them to their lanes. */
#include <errno.h>
#include <netinet/udp.h>
#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/now.h"
#include "client/handle.h"

/* Hands the datagrams of a run to their lane, and readies its message for the next one. */
static void
take_run(struct path *path, struct msghdr *message, uint32_t len, uint64_t now_ns)
{
	const struct cmsghdr *control = CMSG_FIRSTHDR(message);
	uint8_t *run = message->msg_iov->iov_base;
	int size = 0;

	if (control && control->cmsg_level == SOL_UDP && control->cmsg_type == UDP_GRO)
		memcpy(&size, CMSG_DATA(control), sizeof size);
	message->msg_controllen = sizeof(union run_control);
	for (uint32_t at = 0, step; at < len; at += step) {
		step = size > 0 && (uint32_t)size < len - at ? (uint32_t)size : len - at;
		lane_receive(path, run + at, step < DATAGRAM_SIZE_MAX ? step : DATAGRAM_SIZE_MAX, now_ns);
	}
}

/* Receives one message, the common case for a synchronous call. Returns whether there was one. */
static bool
receive_one(struct slipring *handle, struct path *path, int flags)
{
	ssize_t len = recvmsg(path->fd, &handle->in_messages[0].msg_hdr, flags);

	if (len < 0) {
		socket_failed(path, errno);
		return false;
	}
	take_run(path, &handle->in_messages[0].msg_hdr, (uint32_t)len, handle_now_ns());
	return true;
}

/* Receives up to one batch of messages, and returns their number. */
static int
receive_batch(struct slipring *handle, struct path *path, int flags)
{
	int n = recvmmsg(path->fd, handle->in_messages, RUNS_MAX, flags, NULL);
	uint64_t now_ns;

	if (n < 0) {
		socket_failed(path, errno);
		return 0;
	}
	now_ns = handle_now_ns();
	for (int i = 0; i < n; i++)
		take_run(path, &handle->in_messages[i].msg_hdr, handle->in_messages[i].msg_len, now_ns);
	return n;
}

/* Lists the paths on which a lane's operations may be answered, and returns their number. */
static uint32_t
list_paths(struct lane *lane, struct path *paths[LANE_PATHS])
{
	uint32_t n = 0;

	paths[n++] = &lane->direct;
	if (path_is_open(&lane->detour))
		paths[n++] = &lane->detour;
	if (lane->search.state == SEARCH_DRAINING)
		paths[n++] = &lane->scout;
	return n;
}

void
wait_drain(struct lane *lane)
{
	struct slipring *handle = lane->handle;
	struct path *paths[LANE_PATHS];
	const uint32_t n = list_paths(lane, paths);

	for (uint32_t i = 0; i < n; i++)
		while (!handle->answered && receive_batch(handle, paths[i], MSG_DONTWAIT) == RUNS_MAX)
			;
}

void
wait_take_one(struct path *path)
{
	receive_one(path->lane->handle, path, MSG_DONTWAIT);
}

static bool
receive(struct slipring *handle, struct path *path, bool wait)
{
	if (path->lane->in_flight == 1)
		return receive_one(handle, path, wait ? 0 : MSG_DONTWAIT);
	return receive_batch(handle, path, wait ? MSG_WAITFORONE : MSG_DONTWAIT) > 0;
}

/* Sleeps until a socket is readable or wait_ns have passed. It also handles waits shorter than a kernel tick. */
static void
sleep_on(struct slipring *handle, uint32_t n, uint64_t wait_ns)
{
	const struct timespec wait = { (time_t)(wait_ns / NS_PER_SEC), (long)(wait_ns % NS_PER_SEC) };

	for (uint32_t i = 0; i < n; i++)
		handle->polls[i] = (struct pollfd){ handle->polled[i]->fd, POLLIN, 0 };
	if (ppoll(handle->polls, n, &wait, NULL) <= 0)
		return;
	/* Completion callbacks may open lanes and so reallocate both arrays. Keep no pointers into them. */
	for (uint32_t i = 0; i < n && !handle->answered; i++)
		if (handle->polls[i].revents)
			receive(handle, handle->polled[i], false);
}

/* Busy-polls all sockets until one has data or the time is up. */
static void
spin_on(struct slipring *handle, uint32_t n, uint64_t until_ns)
{
	bool some = false;

	do {
		for (uint32_t i = 0; i < n && !handle->answered; i++)
			some |= receive(handle, handle->polled[i], false);
	} while (!some && handle_now_ns() < until_ns);
}

/*
 * With one socket and a long enough wait, a blocking recv(2) saves the poll(2). Its timeout is only as precise as the
 * kernel's tick.
 */
static bool
can_block_in_recv(const struct slipring *handle, uint32_t n, uint64_t now_ns, uint64_t until_ns)
{
	return n == 1 && until_ns - now_ns >= RECEIVE_TIMEOUT_US * NS_PER_US &&
	    handle->options.try_timeout_us >= RECEIVE_TIMEOUT_US && handle->options.hedge_percent == 0;
}

/* Lists the sockets of the lanes that have operations in flight, and returns their number. */
static uint32_t
list_sockets(struct slipring *handle)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < handle->active_count; i++)
		if (lane_busy(handle->active[i]))
			n += list_paths(handle->active[i], handle->polled + n);
	return n;
}

void
wait_for_answers(struct slipring *handle, uint64_t timer_ns, uint64_t until_ns)
{
	uint64_t now_ns = handle_now_ns(), end_ns = timer_ns < until_ns ? timer_ns : until_ns;
	uint32_t n = list_sockets(handle);

	if (n == 0) { /* what is pending then waits for a timer */
		if (handle->pending > 0 && timer_ns != UINT64_MAX && end_ns > now_ns)
			sleep_on(handle, 0, end_ns - now_ns);
	} else if (end_ns <= now_ns || handle->options.spin) {
		spin_on(handle, n, end_ns);
	} else if (can_block_in_recv(handle, n, now_ns, until_ns)) {
		receive(handle, handle->polled[0], true);
	} else {
		sleep_on(handle, n, end_ns - now_ns);
	}
}

void
wait_take_ready(struct slipring *handle)
{
	struct epoll_event events[CLIENT_BATCH];
	int n = epoll_wait(handle->epoll_fd, events, CLIENT_BATCH, 0);

	/* Completions close no path, so all of these stay. What is left over keeps the descriptor readable. */
	for (int i = 0; i < n; i++)
		receive(handle, events[i].data.ptr, false);
}

static bool
watch_lane(struct lane *lane)
{
	return !lane || (socket_watch(&lane->direct) && (!path_is_open(&lane->detour) || socket_watch(&lane->detour)) &&
	    (!path_is_open(&lane->scout) || socket_watch(&lane->scout)));
}

int
slipring_fd(struct slipring *handle)
{
	bool is_watched;

	if (slipring_ready(handle) != SLIPRING_OK)
		return -1;
	if (handle->epoll_fd >= 0)
		return handle->epoll_fd;
	handle->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	if (handle->epoll_fd < 0) {
		handle_fail(handle, SLIPRING_UNREACHABLE, "cannot make a descriptor: %s", strerror(errno));
		return -1;
	}
	is_watched = watch_lane(handle->refresh.lane);
	for (uint32_t i = 0; i < handle->lane_count && is_watched; i++)
		is_watched = watch_lane(handle->lanes[i]);
	if (!is_watched) {
		close(handle->epoll_fd);
		handle->epoll_fd = -1;
	}
	return handle->epoll_fd;
}
