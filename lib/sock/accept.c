/* New connections: worker 0 accepts them, and the worker with the fewest takes each. */
#include "sock/state.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <unistd.h>

enum {
	WRITER_BUSY_PERCENT = 50,
	ACCEPTS_MAX = 16,          /* from one listener in a round */
	KEEPALIVE_IDLE_MAX_S = 32767, /* the kernel refuses more */
};

#define ACCEPT_RETRY_NS (100 * NS_PER_MS)

static void
refuse_connection(struct sock *sock, const struct sock_handover *handover, enum tcp_limit limit)
{
	const enum drop why = limit == TCP_LIMIT_SOURCE ? DROP_TCP_SOURCE_LIMIT : DROP_TCP_CONNECTIONS;

	counters_bump(&sock->counters->drops[why], 1);
	tcp_refuse(&sock->limits, sock->counters, &handover->peer, limit);
	sock_close_with_reset(handover->fd);
}

static void
set_keepalive(int fd, uint32_t idle_s)
{
	const int options[][3] = {
		{ IPPROTO_TCP, TCP_KEEPIDLE, idle_s < KEEPALIVE_IDLE_MAX_S ? (int)idle_s : KEEPALIVE_IDLE_MAX_S },
		{ IPPROTO_TCP, TCP_KEEPINTVL, TCP_KEEPALIVE_STEP_S },
		{ IPPROTO_TCP, TCP_KEEPCNT, TCP_KEEPALIVES_MAX },
		{ SOL_SOCKET, SO_KEEPALIVE, 1 },
	};

	for (size_t i = 0; idle_s != 0 && i < sizeof options / sizeof *options; i++)
		(void)setsockopt(fd, options[i][0], options[i][1], &options[i][2], sizeof options[i][2]);
}

void
sock_watch_listeners(struct sock *sock, uint32_t events)
{
	const struct sock_listeners *listeners = sock->group->listeners;

	for (uint32_t i = 0; i < listeners->count; i++) {
		const struct sock_listener *listener = &listeners->list[i];

		if (listener->kind == SOCK_KIND_UDP || listener->fd < 0)
			continue;
		if (listener->kind == SOCK_KIND_TCP)
			set_keepalive(listener->fd, sock->limits.keepalive_s); /* connections inherit it */
		sock_watch(sock, EPOLL_CTL_MOD, listener->fd, events, SOCK_SOURCE_LISTENER, i);
	}
}

/* The connection is already counted in this worker's load. */
static void
adopt_connection(struct sock *sock, const struct sock_handover *handover)
{
	bool allowed = tcp_sources_take(&sock->sources, handover->peer.ip);
	struct sock_conn *conn = allowed ? sock_conn_take(sock) : NULL;

	if (!conn) {
		if (allowed)
			tcp_sources_give(&sock->sources, handover->peer.ip);
		atomic_fetch_sub_explicit(&sock->group->load[sock->worker], 1, memory_order_relaxed);
		refuse_connection(sock, handover, allowed ? TCP_LIMIT_CONNECTIONS : TCP_LIMIT_SOURCE);
		return;
	}
	/* The first turn comes at once, so that CLIENT LIST shows the connection. Its first request may be there. */
	*conn = (struct sock_conn){ .fd = handover->fd, .generation = conn->generation, .state = SOCK_OPEN,
		.service = handover->service, .watched = EPOLLIN, .readable = true, .forced = true,
		.opened_ns = sock->now_ns, .peer = handover->peer };
	memcpy(conn->local_ip, handover->local_ip, sizeof conn->local_ip);
	counter_add(sock->counters, COUNTER_TCP_ACCEPTED, 1);
	if (sock_watch(sock, EPOLL_CTL_ADD, conn->fd, EPOLLIN, SOCK_SOURCE_CONN, sock_index(sock, conn)))
		sock_list(sock, conn);
	else
		sock_end(sock, conn, TCP_NO_MEMORY);
}

void
sock_take_handovers(struct sock *sock)
{
	struct sock_handover handovers[SOCK_EVENTS_MAX];
	ssize_t len = read(sock->group->pipes[sock->worker][0], handovers, sizeof handovers);

	/* A pipe takes each small write whole, so only whole records come out. */
	for (ssize_t i = 0; i < len / (ssize_t)sizeof *handovers; i++)
		adopt_connection(sock, &handovers[i]);
}

void
sock_note_busy(struct sock *sock, uint8_t percent)
{
	atomic_store_explicit(&sock->group->busy_percent[sock->worker], percent, memory_order_relaxed);
}

/* The only writer bounds the whole node, and a connection's system calls cost it more than its writes. */
static bool
is_spared(const struct sock *sock)
{
	const uint8_t own = atomic_load_explicit(&sock->group->busy_percent[sock->worker], memory_order_relaxed);

	for (uint32_t i = 0; sock->is_only_writer && own >= WRITER_BUSY_PERCENT && i < sock->group->workers; i++)
		if (atomic_load_explicit(&sock->group->busy_percent[i], memory_order_relaxed) < own)
			return true;
	return false;
}

static void
assign_to_worker(struct sock *sock, const struct sock_handover *handover)
{
	struct sock_group *group = sock->group;
	const bool passes_on = is_spared(sock);
	uint32_t worker = 0, lowest = UINT32_MAX, total = 0;

	for (uint32_t i = 0; i < group->workers; i++) {
		uint32_t load = atomic_load_explicit(&group->load[i], memory_order_relaxed);

		total += load;
		if (load < lowest && !(passes_on && i == sock->worker)) {
			lowest = load;
			worker = i;
		}
	}
	if (total >= group->descriptors) {
		refuse_connection(sock, handover, TCP_LIMIT_FILES);
		return;
	}
	atomic_fetch_add_explicit(&group->load[worker], 1, memory_order_relaxed);
	if (worker == sock->worker) {
		adopt_connection(sock, handover);
	} else if (write(group->pipes[worker][1], handover, sizeof *handover) < 0) { /* that worker is stalled */
		atomic_fetch_sub_explicit(&group->load[worker], 1, memory_order_relaxed);
		atomic_fetch_add_explicit(&group->load[sock->worker], 1, memory_order_relaxed);
		adopt_connection(sock, handover);
	}
}

static void
read_addresses(const struct sock_listener *listener, const union sock_address *from, struct sock_handover *handover)
{
	union sock_address local = { 0 };
	socklen_t len = sizeof local;

	handover->service = listener->service;
	handover->peer.port = sock_address_read(from, handover->peer.ip);
	handover->peer.local_port = listener->port;
	handover->peer.socket = ENDPOINT_ANY_SOCKET;
	memcpy(handover->local_ip, listener->ip, sizeof handover->local_ip);
	if (sock_ip_is_wildcard(listener->ip) && getsockname(handover->fd, &local.any, &len) == 0)
		sock_address_read(&local, handover->local_ip);
}

void
sock_accept(struct sock *sock, const struct sock_listener *listener)
{
	for (uint32_t i = 0; i < ACCEPTS_MAX; i++) {
		struct sock_handover handover = { 0 };
		union sock_address from = { 0 };
		socklen_t len = sizeof from;

		handover.fd = accept4(listener->fd, &from.any, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
		if (handover.fd < 0) {
			/* The connection stays in the kernel's queue, and epoll would report it without a pause. */
			if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
				sock_watch_listeners(sock, 0);
				sock->accept_due_ns = sock->now_ns + ACCEPT_RETRY_NS;
			}
			return;
		}
		read_addresses(listener, &from, &handover);
		assign_to_worker(sock, &handover);
	}
}
