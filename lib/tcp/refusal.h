/*
 * refusal.h - reports a connection that is refused or closed for a limit (base/refusal.h), on a card or on sockets.
 *
 * Threads: the connection's worker. Memory: none.
 */
#ifndef TCP_REFUSAL_H
#define TCP_REFUSAL_H

#include "tcp/tcp.h"

enum tcp_limit { TCP_LIMIT_CONNECTIONS, TCP_LIMIT_SOURCE, TCP_LIMIT_FILES, TCP_LIMIT_MEMORY, TCP_LIMIT_STUCK };

static inline void
tcp_refuse(const struct tcp_config *config, struct counters *counters, const struct endpoint *peer,
    enum tcp_limit limit)
{
	static const struct {
		const char *error;
		enum refusal_remedy remedy;
	} limits[] = {
		[TCP_LIMIT_CONNECTIONS] = { "too many connections", REMEDY_CONNECTIONS },
		[TCP_LIMIT_SOURCE] = { "too many connections from one address", REMEDY_PER_SOURCE },
		[TCP_LIMIT_FILES] = { "too many open files", REMEDY_OPEN_FILES },
		[TCP_LIMIT_MEMORY] = { "no memory left for connections", REMEDY_TCP_MEMORY },
		[TCP_LIMIT_STUCK] = { "too many requests before the client reads a reply", REMEDY_TCP_MEMORY },
	};

	refusal_note(&(struct refusal_log){ config->report_refusal, counters }, "the connection", peer,
	    limits[limit].error, limits[limit].remedy);
}

#endif
