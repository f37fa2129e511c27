/* Sockets of a handle, and datagrams out in batches. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/udp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/endpoint.h"
#include "base/now.h"
#include "client/handle.h"

enum { SOCKET_BUFFER_SIZE = 4 << 20 };

bool
socket_init(struct slipring *handle)
{
	handle->in = malloc(RUNS_MAX * sizeof *handle->in);
	for (int i = 0; handle->in && i < RUNS_MAX; i++) {
		handle->in_parts[i] = (struct iovec){ handle->in[i], sizeof handle->in[i] };
		handle->in_messages[i].msg_hdr = (struct msghdr){ .msg_iov = &handle->in_parts[i], .msg_iovlen = 1,
			.msg_control = &handle->in_controls[i], .msg_controllen = sizeof handle->in_controls[i] };
	}
	return handle->in != NULL;
}

/* Writes where a node's port is; returns the length. */
static socklen_t
place(const struct node_address *address, uint16_t port, struct sockaddr_storage *storage)
{
	struct sockaddr_in *in = (struct sockaddr_in *)storage;
	struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)storage;

	memset(storage, 0, sizeof *storage);
	if (endpoint_is_mapped(address->ip)) {
		in->sin_family = AF_INET;
		in->sin_port = htons(port);
		memcpy(&in->sin_addr, address->ip + 12, sizeof in->sin_addr);
		return sizeof *in;
	}
	in6->sin6_family = AF_INET6;
	in6->sin6_port = htons(port);
	in6->sin6_scope_id = address->scope;
	memcpy(&in6->sin6_addr, address->ip, sizeof in6->sin6_addr);
	return sizeof *in6;
}

int
socket_open(struct slipring *handle, struct node *node, uint16_t port)
{
	const struct timeval timeout = { 0, RECEIVE_TIMEOUT_US };
	const int size = SOCKET_BUFFER_SIZE;
	struct sockaddr_storage address;
	socklen_t len = place(&node->address, port, &address);
	int fd = socket(address.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	char where[NODE_TEXT_SIZE];
	int error;

	if (fd < 0)
		goto failed;
	/* A larger buffer is a help against bursts, not a need: the kernel may cut it. */
	(void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
	(void)setsockopt(fd, SOL_UDP, UDP_GRO, &(int){ 1 }, sizeof(int)); /* since Linux 5.0 */
	if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) == 0 &&
	    connect(fd, (const struct sockaddr *)&address, len) == 0)
		return fd;
failed:
	error = errno;
	handle_fail(handle, SLIPRING_UNREACHABLE, "cannot open a socket to %s: %s", node_print(node, port, where),
	    strerror(error));
	/* This machine has no route there, or not that family of addresses. So the other nodes are to be asked. */
	if (node_is_up(node) && (fd >= 0 || error == EAFNOSUPPORT))
		node_failed(handle, node, handle_now_ns());
	if (fd >= 0)
		close(fd);
	return -1;
}

bool
socket_watch(struct path *path)
{
	struct slipring *handle = path->lane->handle;
	struct epoll_event event = { .events = EPOLLIN, .data.ptr = path };

	/* A child of fork() shares the descriptor with its parent, which must not get the child's pointers. */
	if (handle->epoll_fd < 0 || !handle_is_ours(handle) ||
	    epoll_ctl(handle->epoll_fd, EPOLL_CTL_ADD, path->fd, &event) == 0)
		return true;
	handle_fail(handle, SLIPRING_UNREACHABLE, "cannot watch a socket: %s", strerror(errno));
	return false;
}

void
socket_watch_again(struct path *path)
{
	const struct slipring *handle = path->lane->handle;
	struct epoll_event event = { .events = EPOLLIN, .data.ptr = path };

	/* This cannot fail: every open path is watched, and the kernel allocates nothing for a change. */
	if (handle->epoll_fd >= 0 && handle_is_ours(handle))
		(void)epoll_ctl(handle->epoll_fd, EPOLL_CTL_MOD, path->fd, &event);
}

void
socket_close(struct path *path)
{
	const struct slipring *handle = path->lane->handle;

	/* Closing alone would leave the socket watched while a child of fork() has it open. */
	if (handle->epoll_fd >= 0 && handle_is_ours(handle))
		(void)epoll_ctl(handle->epoll_fd, EPOLL_CTL_DEL, path->fd, NULL);
	close(path->fd);
}

void
socket_forget_error(struct path *path)
{
	int error;

	(void)getsockopt(path->fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){ sizeof error });
}

void
socket_failed(struct path *path, int error)
{
	if (error == EAGAIN || error == EINTR || error == ENOBUFS)
		return;
	path->network_error = error;
	path->refused = true;
	/* In a cluster the next way is tried at once. */
	if (path->lane->handle->node_count > 1)
		path_waited(path->lane->handle, path, handle_now_ns());
}

/* Room for the control message that tells the kernel the size of the datagrams. */
union segment_control {
	uint8_t bytes[CMSG_SPACE(sizeof(uint16_t))];
	struct cmsghdr aligned;
};

/*
 * Makes a message of the first frames, and returns their number. Frames of one length, and a shorter one
 * behind them, pass through the kernel's stack as one (UDP_SEGMENT).
 */
static uint32_t
fill_message(const struct path *path, struct iovec *parts, uint32_t count, struct msghdr *header,
    union segment_control *control)
{
	const uint16_t size = (uint16_t)parts[0].iov_len;
	uint32_t run = 1;

	while (!path->lacks_gso && run < count && parts[run - 1].iov_len == size && parts[run].iov_len <= size)
		run++;
	*header = (struct msghdr){ .msg_iov = parts, .msg_iovlen = run };
	if (run == 1)
		return 1;
	*control = (union segment_control){ .aligned = { .cmsg_len = CMSG_LEN(sizeof size), .cmsg_level = SOL_UDP,
		.cmsg_type = UDP_SEGMENT } };
	memcpy(control->bytes + CMSG_LEN(0), &size, sizeof size);
	header->msg_control = control;
	header->msg_controllen = sizeof *control;
	return run;
}

/* Makes one system call, and returns how many of the frames have been sent or dropped. */
static uint32_t
send_some(struct path *path, struct iovec *parts, uint32_t count)
{
	union segment_control controls[CLIENT_BATCH];
	struct mmsghdr messages[CLIENT_BATCH];
	uint32_t ends[CLIENT_BATCH] = { 0 }, n = 0;
	int sent;

	for (uint32_t at = 0; at < count; at = ends[n++])
		ends[n] = at + fill_message(path, parts + at, count - at, &messages[n].msg_hdr, &controls[n]);
	sent = sendmmsg(path->fd, messages, n, 0);
	if (sent > 0)
		return ends[sent - 1];
	/* The route's MTU is too small for that, or its device does not compute checksums. */
	if (ends[0] > 1 && (errno == EINVAL || errno == EMSGSIZE || errno == EIO)) {
		path->lacks_gso = true;
		return 0;
	}
	socket_failed(path, errno);
	return ends[0];
}

/* Sends the batch. What the kernel does not take is lost like any datagram, and repeated later. */
void
socket_flush(struct slipring *handle)
{
	struct path *path = handle->out_path;
	struct iovec parts[CLIENT_BATCH];
	uint32_t n = handle->out_count;

	handle->out_count = 0;
	handle->counters.frames_sent += n;
	if (n == 1) {
		/* A refusal reported here is an earlier datagram's; this one was not sent. */
		for (int tries = 0; tries < 2 && send(path->fd, handle->out[0], handle->out_len[0], 0) < 0; tries++)
			socket_failed(path, errno);
		return;
	}
	/* A kernel before 4.18 would ignore the control message, and send one large datagram. */
	if (!path->has_asked_gso)
		path->lacks_gso = setsockopt(path->fd, SOL_UDP, UDP_SEGMENT, &(int){ 0 }, sizeof(int)) != 0;
	path->has_asked_gso = true;
	for (uint32_t i = 0; i < n; i++)
		parts[i] = (struct iovec){ handle->out[i], handle->out_len[i] };
	for (uint32_t sent = 0; sent < n;)
		sent += send_some(path, parts + sent, n - sent);
}

uint8_t *
socket_frame(struct path *path)
{
	struct slipring *handle = path->lane->handle;

	if (handle->out_count > 0 && (handle->out_path != path || handle->out_count == CLIENT_BATCH))
		socket_flush(handle);
	handle->out_path = path;
	return handle->out[handle->out_count] + (path->session ? SEALED_HEADER_LEN : 0);
}

void
socket_frame_done(struct slipring *handle, uint16_t len)
{
	handle->out_len[handle->out_count++] = len;
}
