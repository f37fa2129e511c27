#include "sock/listeners.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum {
	BACKLOG = 65535,          /* the kernel lowers it to net.core.somaxconn */
	UDP_BUFFER_BYTES = 4 << 20, /* and this to net.core.rmem_max and wmem_max */
};

static void
set_option(int fd, int level, int name, int value)
{
	(void)setsockopt(fd, level, name, &value, sizeof value);
}

static void
set_udp_options(const struct sock_listener *listener)
{
	set_option(listener->fd, SOL_SOCKET, SO_RCVBUF, UDP_BUFFER_BYTES);
	set_option(listener->fd, SOL_SOCKET, SO_SNDBUF, UDP_BUFFER_BYTES);
	set_option(listener->fd, SOL_SOCKET, SO_RXQ_OVFL, 1);
	if (!sock_ip_is_wildcard(listener->ip))
		return;
	/* Clients connect their sockets, so a reply must come from the address that was asked. */
	if (endpoint_is_mapped(listener->ip))
		set_option(listener->fd, IPPROTO_IP, IP_PKTINFO, 1);
	else
		set_option(listener->fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1);
}

/* These return false with errno set. */
static bool
create_socket(struct sock_listener *listener)
{
	bool udp = listener->kind == SOCK_KIND_UDP, is_ipv4 = endpoint_is_mapped(listener->ip);
	int type = (udp ? SOCK_DGRAM : SOCK_STREAM) | SOCK_NONBLOCK | SOCK_CLOEXEC;

	listener->fd = socket(is_ipv4 ? AF_INET : AF_INET6, type, 0);
	if (listener->fd < 0)
		return false;
	if (!is_ipv4)
		set_option(listener->fd, IPPROTO_IPV6, IPV6_V6ONLY, 1);
	if (udp) {
		set_udp_options(listener);
	} else {
		set_option(listener->fd, SOL_SOCKET, SO_REUSEADDR, 1);
		set_option(listener->fd, IPPROTO_TCP, TCP_NODELAY, 1); /* connections inherit it */
	}
	return true;
}

static bool
bind_ip(const struct sock_listener *listener)
{
	union sock_address address;
	socklen_t len = sock_address_make(listener->ip, listener->port, &address);

	return bind(listener->fd, &address.any, len) == 0;
}

static bool
bind_path(struct sock_listener *listener)
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	mode_t mask;
	bool bound;

	_Static_assert(sizeof address.sun_path == sizeof listener->path, "every path fits");
	memcpy(address.sun_path, listener->path, sizeof address.sun_path);
	listener->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (listener->fd < 0)
		return false;
	mask = umask(0777 & ~(mode_t)listener->mode);
	bound = bind(listener->fd, (const struct sockaddr *)&address, sizeof address) == 0;
	umask(mask);
	return bound;
}

static bool
open_listener(struct sock_listener *listener, bool is_deferred)
{
	if (!(listener->kind == SOCK_KIND_UNIX ? bind_path(listener) : create_socket(listener) && bind_ip(listener)))
		return false;
	if (listener->kind != SOCK_KIND_UDP)
		return is_deferred || listen(listener->fd, BACKLOG) == 0;
	if (!is_deferred)
		return true;
	close(listener->fd); /* it would queue datagrams, and has only shown that the port is free */
	return create_socket(listener);
}

static bool
is_missing_address(int failure)
{
	return failure == EADDRNOTAVAIL || failure == EAFNOSUPPORT;
}

static enum status
explain_bind_failure(const struct sock_listener *listener, int failure, struct error *error)
{
	const char *protocol = listener->kind == SOCK_KIND_UDP ? "UDP" : "TCP";
	char address[SOCK_ADDRESS_TEXT_SIZE];

	if (listener->kind == SOCK_KIND_UNIX)
		return error_set(error, STATUS_UNAVAILABLE, "%s: cannot listen on %s: %s", listener->setting,
		    listener->path, strerror(failure));
	sock_ip_print(listener->ip, is_missing_address(failure) ? 0 : listener->port, address);
	if (is_missing_address(failure))
		return error_set(error, STATUS_UNAVAILABLE, "this machine does not have %s; `ip addr` lists the "
		    "addresses that can be bound", address);
	if (failure == EADDRINUSE)
		return error_set(error, STATUS_UNAVAILABLE, "%s: another program listens on %s %s. Stop it, change "
		    "%s, or shift all ports with --port-offset", listener->setting, protocol, address,
		    listener->setting);
	return error_set(error, STATUS_UNAVAILABLE, "%s: cannot listen on %s %s: %s%s", listener->setting, protocol,
	    address, strerror(failure), failure == EACCES ? "; ports below 1024 need CAP_NET_BIND_SERVICE" : "");
}

enum status
sock_listeners_open(struct sock_listeners *listeners, struct error *error)
{
	uint32_t wanted = listeners->count;

	listeners->count = 0;
	for (uint32_t i = 0; i < wanted; i++) {
		struct sock_listener listener = listeners->list[i];
		int failure;

		if (open_listener(&listener, listeners->is_deferred)) {
			listeners->list[listeners->count++] = listener;
			continue;
		}
		failure = errno;
		if (listener.fd >= 0)
			close(listener.fd);
		if (listener.optional && is_missing_address(failure))
			continue;
		sock_listeners_close(listeners);
		return explain_bind_failure(&listener, failure, error);
	}
	return STATUS_OK;
}

enum status
sock_listeners_begin(const struct sock_listeners *listeners, struct error *error)
{
	for (const struct sock_listener *at = listeners->list; at < listeners->list + listeners->count; at++)
		if (!(at->kind == SOCK_KIND_UDP ? bind_ip(at) : listen(at->fd, BACKLOG) == 0))
			return explain_bind_failure(at, errno, error);
	return STATUS_OK;
}

void
sock_listener_close(struct sock_listener *listener)
{
	if (listener->fd < 0)
		return;
	if (listener->kind == SOCK_KIND_UNIX)
		unlink(listener->path);
	close(listener->fd);
	listener->fd = -1;
}

void
sock_listeners_close(struct sock_listeners *listeners)
{
	for (uint32_t i = 0; i < listeners->count; i++)
		sock_listener_close(&listeners->list[i]);
}
