/*
 * role.h - whether an address of this node is a master or a replica, for ROLE, INFO, HELLO and the slot maps.
 *
 * Purpose: a Redis node has one role, and a replica has one master. A member leads some slots and copies others, so its
 *   port that redirects is a master, and the one that forwards may be a replica.
 * With `resp.cluster: redirect`, the second port is a replica everywhere, with an id of its own. Where one master must
 *   be named, that is the member before it, in a circle. So each master has one replica, which answers any read: from
 *   its copy, or by forwarding.
 * With `resp.cluster: sentinel`, the leader is the master and all other nodes are its replicas (sentinel/view.h). They
 *   still forward writes.
 * Otherwise the port that forwards is that of plain clients, and some of these write only to a master. So it is a
 *   replica only in CLUSTER SLOTS and SHARDS. CLUSTER NODES leaves it out, because its readers ask INFO for the role,
 *   and would find each key at two masters.
 * Threads: the connection's worker. Memory: none.
 */
#ifndef PROTO_RESP_COMMANDS_ROLE_H
#define PROTO_RESP_COMMANDS_ROLE_H

#include "proto/resp/resp.h"

enum role { ROLE_MASTER, ROLE_REPLICA, ROLE_COUNT };

/* These two return a position in the ring, or RING_NOBODY if the member has no such role. */
uint16_t resp_master_of(const struct stream_facts *facts, uint16_t position);
uint16_t resp_replica_of(const struct stream_facts *facts, uint16_t position);

/* Of the address to which the client has connected. */
enum role resp_role(const struct stream_facts *facts);
void resp_id_in_role(const struct stream_facts *facts, const char *name, enum role role, char id[RESP_ID_SIZE]);
/* Replication is synchronous, so all have the same offset. It is the epoch, because Lettuce shuns a replica at 0. */
uint64_t resp_replication_offset(const struct stream_facts *facts);

/* For WAIT and WAITAOF: the running replicas that have the connection's writes. */
uint32_t resp_count_replicas(const struct resp_compose *c);

/* The lines of INFO replication. */
void resp_put_replication(struct resp_out *out, const struct stream_facts *facts);

#endif
