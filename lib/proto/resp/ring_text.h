/*
 * ring_text.h - what CLUSTER SLOTS, SHARDS and NODES answer, composed once for a ring.
 *
 * Purpose: nearly every slot is a range of its own, so these answers have up to a megabyte, and each client asks for one when it
 *   connects or the ring changes. Workers refer to the text as they do to a large value (base/outq.h).
 * Threads: made by one thread; any worker reads it. `pins` counts who still does.
 * Memory: one piece, 3 MB for a cluster. Whoever made it frees it when no ring leads to it any more and `pins` is 0.
 */
#ifndef PROTO_RESP_RING_TEXT_H
#define PROTO_RESP_RING_TEXT_H

#include <stdbool.h>

#include "base/view.h"
#include "proto/stream_facts.h"

enum ring_text_part {
	RING_TEXT_SLOTS, RING_TEXT_SLOTS_3, /* _3: over RESP3 */
	RING_TEXT_SHARDS, RING_TEXT_SHARDS_3,
	RING_TEXT_NODES, RING_TEXT_NODES_3,
	RING_TEXT_PARTS
};

struct ring_text {
	uint16_t pins;
	bool must_copy;     /* it may not be referred to: a card would read it, and does not know this memory */
	struct view parts[RING_TEXT_PARTS];
	uint8_t *bytes;
};

/* Of facts' ring, its nodes and this node's place there. NULL: no memory; the answers are then composed for each client. */
struct ring_text *ring_text_create(const struct stream_facts *facts, bool must_copy);
void ring_text_destroy(struct ring_text *text);

#endif
