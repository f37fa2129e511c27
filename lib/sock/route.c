#include "sock/route.h"

#include <unistd.h>

#include "sock/address.h"

/* Connecting a UDP socket looks the route up, and sends nothing. */
uint32_t
sock_route_mtu(const uint8_t from[16], const uint8_t to[16], uint16_t port)
{
	const bool is_ipv4 = endpoint_is_mapped(to);
	const int fd = socket(is_ipv4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	union sock_address address;
	socklen_t len;
	int mtu = 0;

	if (fd < 0)
		return 0;
	/* The source may choose the routing table. Behind NAT it is no address of this machine, and is left out. */
	len = sock_address_make(from, 0, &address);
	(void)!bind(fd, &address.any, len);
	len = sock_address_make(to, port, &address);
	if (connect(fd, &address.any, len) != 0 || getsockopt(fd, is_ipv4 ? IPPROTO_IP : IPPROTO_IPV6,
	    is_ipv4 ? IP_MTU : IPV6_MTU, &mtu, &(socklen_t){ sizeof mtu }) != 0)
		mtu = 0;
	close(fd);
	return (uint32_t)mtu;
}
