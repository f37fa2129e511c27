/*
 * topology.h - the value of TOPOLOGY: which slots lead where.
 *
 * Purpose: one encoder for the server, one decoder for the client.
 *  Header, 16 bytes:
 *    0 u32 epoch  4 u16 rule  6 u16 node_count  8 u16 slot_count  10 u16 node_len  12 u8 replication  13 reserved 0
 *  then node_count entries of node_len bytes, by ascending index:
 *    0 ip[16]  16 u16 index  18 u16 first_port  20 u8 worker_count  21 u8 state  22 u16 reserved 0
 *  and, with rule 2,
 *    24 u64 id  32 u32 rack  36 u16 weight  38 u16 reserved 0
 *  and, unless the table is of version 1 and no member has a place,
 *    40 u8 table version, the same in all entries  41 u8 place  42 two bytes that are ignored
 *  If all keys have one slot (ring/mapping.h), its owners have places: 1 for the leader, and the next ones for the
 *  others. These replace the table. Earlier clients compute one nevertheless, and their requests are forwarded.
 *  A later server may send longer entries: what is behind the known fields is skipped.
 *  The table version is no new rule, because earlier clients would then send everything to one node. This way they
 *  compute version 1, still know all nodes, and their requests are forwarded.
 *  rule 1: every slot belongs to the only node; node_len 24, replication 0.
 *  rule 2: owners by the table that doc/reference/RING.md computes from id, rack, weight, state
 *  and replication; node_len 40. The fields are those of struct ring_member.
 *  A client that does not know a rule sends to the node it knows: any node takes any
 *  operation.
 *  Within a node: worker = slot mod worker_count, UDP port = first_port + worker.
 *  An all-zero ip is the address the topology was asked at. With rule 2, first_port 0 says
 *  that the node asked does not know where that one is; it counts for the table all the same.
 * Threads: any. Memory: borrowed. Bounds: TOPOLOGY_NODES_MAX nodes.
 */
#ifndef PROTO_NATIVE_TOPOLOGY_H
#define PROTO_NATIVE_TOPOLOGY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/limits.h"

enum {
	TOPOLOGY_HEADER_LEN = 16,
	TOPOLOGY_NODE_LEN = 24,
	TOPOLOGY_MEMBER_LEN = 40, /* of rule 2 */
	TOPOLOGY_VERSIONED_LEN = 44, /* of rule 2 with a table version */
	TOPOLOGY_NODES_MAX = 1024, /* versions have 10 bits for the node index */
	TOPOLOGY_SIZE_MAX = TOPOLOGY_HEADER_LEN + TOPOLOGY_NODES_MAX * TOPOLOGY_VERSIONED_LEN,
	TOPOLOGY_REPLICATION_MAX = 5,
};

enum topology_rule {
	TOPOLOGY_ONE_NODE = 1,
	TOPOLOGY_RENDEZVOUS = 2, /* capped weighted rendezvous: doc/reference/RING.md */
};

/* As enum ring_state: alive, suspected and dead ones own slots, the others do not. */
enum topology_state {
	TOPOLOGY_NODE_ALIVE = 1,
	TOPOLOGY_NODE_SUSPECTED = 2,
	TOPOLOGY_NODE_DEAD = 3, /* to be skipped */
	TOPOLOGY_NODE_JOINING = 4,
	TOPOLOGY_NODE_LEAVING = 5,
	TOPOLOGY_NODE_LEFT = 6,
};

struct topology_node {
	uint8_t ip[16];
	uint16_t index, first_port; /* first_port 0: not known where */
	uint8_t worker_count; /* 1..WORKER_MAX */
	uint8_t state;        /* enum topology_state; others may come with other rules */
	/* Rule 2 only, else 0. */
	uint16_t weight;
	uint32_t rack; /* 0: none */
	uint64_t id;
	uint8_t place; /* among the owners of all keys, from 1; 0: it has none */
};

struct topology {
	uint32_t epoch;
	uint16_t rule, slot_count, node_count;
	uint8_t replication;     /* rule 2: 1..TOPOLOGY_REPLICATION_MAX; else 0 */
	uint8_t table_version;   /* rule 2: of doc/reference/RING.md; 0 means 1 */
	bool has_places;         /* rule 2; only for composing */
	uint16_t node_len;       /* set by parse */
	const uint8_t *entries;  /* set by parse; dies with the value parsed */
};

/* Writes the header (of rule, figures and epoch), to be followed by node_count nodes, by ascending index. */
void topology_compose(struct writer *out, const struct topology *topology);
void topology_node_compose(struct writer *out, const struct topology_node *node);   /* rule 1 */
/* Rule 2. */
void topology_member_compose(struct writer *out, const struct topology *topology, const struct topology_node *node);

/* False: lengths, counts, reserved fields or the order of nodes are wrong. */
bool topology_parse(struct view value, struct topology *topology);

/* Node number i (i < node_count) of a parsed topology. */
void topology_node(const struct topology *topology, uint32_t i, struct topology_node *node);

#endif
