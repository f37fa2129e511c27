/*
 * address.h - converts between the kernel's socket addresses and ours, which are 16 bytes with IPv4 mapped.
 *
 * Threads: any. Memory: the caller's.
 */
#ifndef SOCK_ADDRESS_H
#define SOCK_ADDRESS_H

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

#include "base/endpoint.h"

enum { SOCK_ADDRESS_TEXT_SIZE = INET6_ADDRSTRLEN + 8 };

union sock_address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

/* Returns the length to pass to the kernel. */
socklen_t sock_address_make(const uint8_t ip[16], uint16_t port, union sock_address *address);
/* Returns the port. The address of a Unix socket reads as 127.0.0.1, port 0. */
uint16_t sock_address_read(const union sock_address *address, uint8_t ip[16]);

/* Parses a numeric IPv4 or IPv6 address. */
bool sock_ip_parse(const char *text, uint8_t ip[16]);
/* Prints "127.0.0.1:6379" or "[::1]:6379". Port 0 is left out. */
void sock_ip_print(const uint8_t ip[16], uint16_t port, char text[SOCK_ADDRESS_TEXT_SIZE]);
bool sock_ip_is_loopback(const uint8_t ip[16]);
/* 0.0.0.0 or "::". */
bool sock_ip_is_wildcard(const uint8_t ip[16]);
/* Replaces an address by the loopback address of its family. */
void sock_ip_to_loopback(uint8_t ip[16]);

#endif
