/* Creates a worker's sockets, and passes epoll's events on. */
#include "sock/state.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

struct sock_group *
sock_group_create(struct sock_listeners *listeners, uint32_t workers, uint32_t descriptors, struct error *error)
{
	struct sock_group *group = calloc(1, sizeof *group);

	while (group && group->workers < workers && pipe2(group->pipes[group->workers], O_NONBLOCK | O_CLOEXEC) == 0)
		group->workers++;
	if (!group || group->workers < workers) {
		error_set(error, STATUS_UNAVAILABLE, "cannot create the pipes between workers: %s", strerror(errno));
		sock_group_destroy(group);
		return NULL;
	}
	group->listeners = listeners;
	group->descriptors = descriptors;
	return group;
}

void
sock_group_destroy(struct sock_group *group)
{
	for (uint32_t i = 0; group && i < group->workers; i++) {
		struct sock_handover handover;

		while (read(group->pipes[i][0], &handover, sizeof handover) == sizeof handover)
			close(handover.fd);
		close(group->pipes[i][0]);
		close(group->pipes[i][1]);
	}
	free(group);
}

static bool
watch_shared(struct sock *sock)
{
	const struct sock_listeners *listeners = sock->group->listeners;

	for (uint32_t i = 0; i < listeners->count; i++) {
		const struct sock_listener *listener = &listeners->list[i];

		if (listener->worker != sock->worker)
			continue;
		if (!sock_watch(sock, EPOLL_CTL_ADD, listener->fd, EPOLLIN, SOCK_SOURCE_LISTENER, i) ||
		    (listener->service == SERVICE_PEER && !sock_udp_enable_gro(sock->udp, i)))
			return false;
	}
	if (sock->worker == 0)
		sock_watch_listeners(sock, EPOLLIN);
	return sock_watch(sock, EPOLL_CTL_ADD, sock->group->pipes[sock->worker][0], EPOLLIN, SOCK_SOURCE_PIPE, 0);
}

struct sock *
sock_create(const struct sock_config *config, uint64_t now_ns, struct error *error)
{
	struct sock *sock = calloc(1, sizeof *sock);

	if (sock) {
		sock->group = config->group;
		sock->limits = *config->limits;
		sock->worker = config->worker;
		sock->first_index = config->first_index;
		sock->is_only_writer = config->is_only_writer;
		sock->blocks = config->blocks;
		sock->counters = config->counters;
		sock->epoll = epoll_create1(EPOLL_CLOEXEC);
		/* The kernel allocates these pages on first use. */
		sock->conns = calloc(sock->limits.connections_max, sizeof *sock->conns);
		sock->scratch = malloc((size_t)(BURST_MAX + 1) * SOCK_READ_MAX);
		sock->udp = sock_udp_create(config->group->listeners, config->counters);
	}
	if (!sock || sock->epoll < 0 || !sock->conns || !sock->scratch || !sock->udp ||
	    !tcp_sources_init(&sock->sources, &sock->limits) || !watch_shared(sock)) {
		error_set(error, STATUS_UNAVAILABLE, "cannot set up the sockets of worker %u: %s", config->worker,
		    strerror(errno));
		sock_destroy(sock);
		return NULL;
	}
	sock_now(sock, now_ns);
	wheel_init(&sock->wheel, &sock->conns[0].timer, sizeof *sock->conns, sock->now_ms);
	return sock;
}

void
sock_destroy(struct sock *sock)
{
	if (!sock)
		return;
	for (uint32_t i = 0; i < sock->conn_end; i++)
		if (sock->conns[i].state != SOCK_FREE && sock->conns[i].state != SOCK_GONE)
			sock_end(sock, &sock->conns[i], TCP_CLOSED);
	if (sock->epoll >= 0)
		close(sock->epoll);
	tcp_sources_deinit(&sock->sources);
	sock_udp_destroy(sock->udp);
	free(sock->scratch);
	free(sock->conns);
	free(sock);
}

int
sock_fd(const struct sock *sock)
{
	return sock->epoll;
}

uint64_t
sock_deadline(const struct sock *sock)
{
	uint64_t deadline = sock->accept_due_ns != 0 ? sock->accept_due_ns : UINT64_MAX;
	uint32_t tick;

	if (sock->ready_first != 0)
		return 0;
	if (wheel_deadline(&sock->wheel, &tick)) {
		int32_t left_ms = (int32_t)(tick - sock->now_ms);

		deadline = now_earlier(deadline, sock->now_ns + (left_ms > 0 ? (uint64_t)left_ms * NS_PER_MS : 0));
	}
	return deadline;
}

/* An error shows in the next read or send. Input that arrived before a peer hung up is still executed. */
static void
note_events(struct sock *sock, struct sock_conn *conn, uint32_t events)
{
	if (events & (EPOLLHUP | EPOLLERR)) {
		conn->hung_up = true;
		sock_watch(sock, EPOLL_CTL_DEL, conn->fd, 0, SOCK_SOURCE_CONN, 0);
	}
	conn->readable |= (events & EPOLLIN) != 0;
	if (events & (EPOLLOUT | EPOLLHUP | EPOLLERR))
		sock_send(sock, conn);
	sock_list(sock, conn);
}

static void
note_listener(struct sock *sock, uint32_t index)
{
	const struct sock_listener *listener = &sock->group->listeners->list[index];

	if (listener->kind == SOCK_KIND_UDP)
		sock->udp_ready[sock->udp_ready_count++] = index;
	else
		sock_accept(sock, listener);
}

uint32_t
sock_poll(struct sock *sock, uint64_t now_ns)
{
	struct epoll_event events[SOCK_EVENTS_MAX];
	int count;

	sock_now(sock, now_ns);
	if (sock->accept_due_ns != 0 && now_ns >= sock->accept_due_ns) {
		sock->accept_due_ns = 0;
		sock_watch_listeners(sock, EPOLLIN);
	}
	sock->udp_ready_count = 0;
	count = epoll_wait(sock->epoll, events, SOCK_EVENTS_MAX, 0);
	for (int i = 0; i < count; i++) {
		enum sock_source source = (enum sock_source)(events[i].data.u64 >> 32);
		uint32_t index = (uint32_t)events[i].data.u64;

		if (source == SOCK_SOURCE_CONN)
			note_events(sock, &sock->conns[index], events[i].events);
		else if (source == SOCK_SOURCE_LISTENER)
			note_listener(sock, index);
		else
			sock_take_handovers(sock);
	}
	return count > 0 ? (uint32_t)count : 0;
}

/* Each ready socket gets an equal share of what is left, so that a flood on one does not starve the others. */
uint32_t
sock_datagrams(struct sock *sock, struct spares *spares, struct datagram *datagrams, uint32_t first, uint32_t max)
{
	uint32_t count = 0;

	for (; sock->udp_ready_count > 0; sock->udp_ready_count--) {
		uint32_t share = (max - count + sock->udp_ready_count - 1) / sock->udp_ready_count;

		count += sock_udp_receive(sock->udp, sock->udp_ready[sock->udp_ready_count - 1], spares, datagrams,
		    first + count, share);
	}
	return count;
}

uint32_t
sock_reply(struct sock *sock, struct reply *replies, uint32_t count)
{
	return sock_udp_send(sock->udp, replies, count);
}
