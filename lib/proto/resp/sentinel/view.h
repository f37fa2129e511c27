/*
 * view.h - the master and the replicas that a node names with `resp.cluster: sentinel`.
 *
 * Purpose: SENTINEL, its events, ROLE and INFO must agree, because clients check one against the other.
 * The master is the leader of slot 0, and the replicas are that slot's other owners. The view is only a hint: leases
 *   decide who executes a command, and a node that was named wrongly forwards or refuses.
 * Sentinel never shows the master as down. Clients would wait for seconds, while a failover takes less than one.
 * Threads: the connection's worker. Memory: a view has copies of all its texts, so it may outlive its table.
 */
#ifndef PROTO_RESP_SENTINEL_VIEW_H
#define PROTO_RESP_SENTINEL_VIEW_H

#include "proto/resp/resp.h"

enum { SENTINEL_PRIORITY = 100 }; /* of every replica; Redis' default */

struct sentinel_node {
	char host[STREAM_HOST_SIZE];
	char run_id[RESP_ID_SIZE];
	uint64_t down_ns; /* as in stream_node */
	uint16_t port;
	bool is_self;
	bool is_down; /* it does not run, or it is a replica that is not in sync */
};

struct sentinel_view {
	struct sentinel_node master, replicas[RING_OWNERS_MAX];
	uint32_t replica_count;
};

void sentinel_describe(const struct stream_node *member, uint16_t port, struct sentinel_node *node);

/* The view for clients with TLS, or without. A node without a table names the address that its client has used. */
void sentinel_view_of(const struct stream_facts *facts, bool tls, struct sentinel_view *view);

/*
 * Finds the next other Sentinel, from the ring's position *at on, and moves *at behind that member.
 * Returns false after the last one.
 */
bool sentinel_next_other(const struct stream_facts *facts, bool tls, uint32_t *at, struct sentinel_node *other);
uint32_t sentinel_count_others(const struct stream_facts *facts);

static inline bool
sentinel_is_same_address(const struct sentinel_node *a, const struct sentinel_node *b)
{
	return a->port == b->port && strcmp(a->host, b->host) == 0;
}

enum { SENTINEL_ADDRESS_SIZE = STREAM_HOST_SIZE + sizeof "[]:65535" };

/* Prints the host and the port, which are also the name of a replica or a Sentinel. Returns `text`. */
const char *sentinel_address_text(const struct sentinel_node *node, char text[SENTINEL_ADDRESS_SIZE]);

#endif
