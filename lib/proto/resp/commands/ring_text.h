/*
 * ring_text.h - the replies to CLUSTER SLOTS, SHARDS and NODES, composed once for each table.
 *
 * Purpose: nearly every slot is a range of its own, so these replies have up to a megabyte. Each client requests one
 *   when it connects or the table changes. Workers refer to the text as they do to a large value (base/outq.h).
 * Threads: one thread creates it, and any worker reads it. `pins` counts the references.
 * Memory: one allocation, 3 MB for a cluster, and twice that with TLS. Its creator frees it when no table points to it
 *   and `pins` is 0.
 */
#ifndef PROTO_RESP_COMMANDS_RING_TEXT_H
#define PROTO_RESP_COMMANDS_RING_TEXT_H

#include <stdbool.h>

#include "base/view.h"
#include "proto/stream_facts.h"

enum ring_text_part {
	RING_TEXT_SLOTS, RING_TEXT_SLOTS_3, /* _3: over RESP3 */
	RING_TEXT_SHARDS, RING_TEXT_SHARDS_3,
	RING_TEXT_NODES, RING_TEXT_NODES_3,
	RING_TEXT_REPLICA_NODES, RING_TEXT_REPLICA_NODES_3, /* for the port that is a replica (role.h), or empty */
	RING_TEXT_TLS, /* from here on the same for clients that use TLS; empty on a node without it */
	RING_TEXT_PARTS = 2 * RING_TEXT_TLS
};

struct ring_text {
	uint16_t pins;
	bool must_copy;  /* replies must not refer to the text, because the NIC cannot read this memory */
	struct view parts[RING_TEXT_PARTS];
	uint8_t *bytes;
};

/*
 * Composes the replies from the table, the nodes, and this node's position and ports in `facts`. Returns NULL if
 * memory is short; the replies are then composed for each client.
 */
struct ring_text *ring_text_create(const struct stream_facts *facts, bool must_copy);
void ring_text_destroy(struct ring_text *text);

#endif
