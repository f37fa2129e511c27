/*
 * sources.h - counts the connections of each address, or of each /64 of IPv6, for tcp.per_source.
 *
 * Threads: the worker's. Memory: taken by tcp_sources_init(), and only if there is a limit.
 */
#ifndef TCP_SOURCES_H
#define TCP_SOURCES_H

#include "tcp/tcp.h"

struct tcp_sources {
	const struct tcp_config *config;
	struct tcp_entry *entries; /* hash of the address, number of connections; NULL: there is no limit */
	uint32_t mask;
};

/* The configuration outlives the table. False: no memory. */
bool tcp_sources_init(struct tcp_sources *sources, const struct tcp_config *config);
void tcp_sources_deinit(struct tcp_sources *sources);
/* Counts a new connection. Returns false if the address has reached its limit. */
bool tcp_sources_take(struct tcp_sources *sources, const uint8_t ip[16]);
void tcp_sources_give(struct tcp_sources *sources, const uint8_t ip[16]);

#endif
