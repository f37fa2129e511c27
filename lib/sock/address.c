#include "sock/address.h"

#include <arpa/inet.h>
#include <stdio.h>

enum { IPV4_AT = 12 }; /* offset of the IPv4 address in a mapped one */

static const uint8_t loopback4[4] = { 127, 0, 0, 1 };

socklen_t
sock_address_make(const uint8_t ip[16], uint16_t port, union sock_address *address)
{
	if (endpoint_is_mapped(ip)) {
		address->v4 = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons(port) };
		memcpy(&address->v4.sin_addr, ip + IPV4_AT, 4);
		return sizeof address->v4;
	}
	address->v6 = (struct sockaddr_in6){ .sin6_family = AF_INET6, .sin6_port = htons(port) };
	memcpy(&address->v6.sin6_addr, ip, 16);
	return sizeof address->v6;
}

uint16_t
sock_address_read(const union sock_address *address, uint8_t ip[16])
{
	switch (address->any.sa_family) {
	case AF_INET:
		endpoint_map_ipv4(ip, &address->v4.sin_addr);
		return ntohs(address->v4.sin_port);
	case AF_INET6:
		memcpy(ip, &address->v6.sin6_addr, 16);
		return ntohs(address->v6.sin6_port);
	default:
		endpoint_map_ipv4(ip, loopback4);
		return 0;
	}
}

bool
sock_ip_parse(const char *text, uint8_t ip[16])
{
	uint8_t ipv4[4];

	if (inet_pton(AF_INET, text, ipv4) != 1)
		return inet_pton(AF_INET6, text, ip) == 1;
	endpoint_map_ipv4(ip, ipv4);
	return true;
}

void
sock_ip_print(const uint8_t ip[16], uint16_t port, char text[SOCK_ADDRESS_TEXT_SIZE])
{
	bool ipv4 = endpoint_is_mapped(ip);
	char host[INET6_ADDRSTRLEN];
	int len;

	inet_ntop(ipv4 ? AF_INET : AF_INET6, ipv4 ? ip + IPV4_AT : ip, host, sizeof host);
	len = snprintf(text, SOCK_ADDRESS_TEXT_SIZE, ipv4 ? "%s" : "[%s]", host);
	if (port != 0)
		snprintf(text + len, (size_t)(SOCK_ADDRESS_TEXT_SIZE - len), ":%u", port);
}

bool
sock_ip_is_loopback(const uint8_t ip[16])
{
	return endpoint_is_mapped(ip) ? ip[IPV4_AT] == 127 : memcmp(ip, &in6addr_loopback, 16) == 0;
}

bool
sock_ip_is_wildcard(const uint8_t ip[16])
{
	static const uint8_t zeros[16];

	return endpoint_is_mapped(ip) ? memcmp(ip + IPV4_AT, zeros, 4) == 0 : memcmp(ip, zeros, 16) == 0;
}

void
sock_ip_to_loopback(uint8_t ip[16])
{
	if (endpoint_is_mapped(ip))
		endpoint_map_ipv4(ip, loopback4);
	else
		memcpy(ip, &in6addr_loopback, 16);
}
