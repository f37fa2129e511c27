/*
 * peer_text.h - addresses of nodes as people write them.
 *
 * Purpose: "10.9.0.1:7946", "[fd00::1]:7946" or "cache1" for a node's own address; "n2@rack7.example:7946" for seeds.
 * Threads: any. Memory: by value.
 */
#ifndef SLIPRINGD_CORE_PEER_TEXT_H
#define SLIPRINGD_CORE_PEER_TEXT_H

#include "proto/peer/peer.h"
#include "slipringd/config/value.h"
#include "sock/address.h"

enum { PEER_TEXT_SIZE = SOCK_ADDRESS_TEXT_SIZE };

struct peer_text {
	char id[PEER_ID_MAX + 1]; /* "" when it is not given */
	char host[PEER_HOST_MAX + 1]; /* without brackets */
	uint16_t port;
};

/* [id@]host[:port]. An IPv6 address needs brackets before a port. On false *why says what is wrong. */
bool peer_text_parse(const char *text, uint16_t port_default, struct peer_text *peer, struct why *why);
/* host[:port], where the host is a name or the address of one machine. */
bool peer_text_host(const char *text, uint16_t port_default, struct peer_text *peer, struct why *why);
/* The same without a port. The host is stored without brackets. */
bool peer_text_bare_host(const char *text, char host[PEER_HOST_MAX + 1], struct why *why);
/* The address of one machine, with or without a port: nothing is resolved. */
bool peer_text_address(const char *text, uint16_t port_default, struct peer_address *address, struct why *why);

/* Without brackets, as a host is stored. */
void peer_text_print_ip(const uint8_t ip[16], char text[PEER_TEXT_SIZE]);
/* "10.9.0.1:7946" or "[fd00::1]:7946". */
void peer_text_print(const struct peer_address *address, char text[PEER_TEXT_SIZE]);

#endif
