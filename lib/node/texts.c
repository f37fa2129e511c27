/*
 * The answers to CLUSTER SLOTS, SHARDS and NODES (proto/resp/commands/ring_text.h). They are composed once for a table,
 *   and kept while a table refers to them or a connection sends them.
 */
#include "node/state.h"
#include "proto/resp/commands/ring_text.h"
#include "store/reclaim.h"

/* A replaced table counts as a reference until no worker reads it any more. */
static bool
is_referenced(const struct node_logic *logic, const struct ring_text *text)
{
	uint64_t completed = reclaim_completed();

	for (int32_t i = 0; i < NODE_TABLES; i++) {
		const struct node_table *table = &logic->tables[i];

		if (table->ring && table->ring->ring_text == text &&
		    (table == logic->current || completed <= table->stamp))
			return true;
	}
	return false;
}

/* A text gains pins only while a table refers to it. After that, 0 pins stay 0. */
void
texts_sweep(struct node_logic *logic)
{
	for (uint32_t i = 0; i < NODE_TEXTS; i++) {
		struct ring_text *text = logic->texts[i];

		if (!text || is_referenced(logic, text) || __atomic_load_n(&text->pins, __ATOMIC_ACQUIRE) != 0)
			continue;
		ring_text_destroy(text);
		logic->texts[i] = NULL;
	}
}

/* Whether Redis clients get the same text for both. */
static bool
has_same_text(const struct serve_ring *a, const struct serve_ring *b)
{
	const struct ring_topology *topology = &b->snapshot.topology;

	return a->snapshot.topology.epoch == topology->epoch && a->snapshot.topology.digest == topology->digest &&
	    a->self == b->self && topology_has_same_nodes(a, b);
}

void
texts_give(struct node_logic *logic, const struct serve_ring *before, struct serve_ring *ring)
{
	const struct peer_clients *own = &logic->config.cluster->config.clients;
	const struct stream_facts facts = { .ring = &ring->snapshot, .nodes = ring->nodes, .self = ring->self,
		.resp_tls_port = own->resp_tls_port, .first_port_redirects = own->resp_redirects };
	uint32_t free = 0;

	ring->ring_text = NULL;
	if (own->resp_port == 0 && own->resp_tls_port == 0)
		return;
	if (before && before->ring_text && has_same_text(before, ring)) {
		ring->ring_text = before->ring_text;
		return;
	}
	texts_sweep(logic);
	while (free < NODE_TEXTS && logic->texts[free])
		free++;
	/* When slow clients hold all texts, workers compose these answers themselves. */
	if (free < NODE_TEXTS)
		ring->ring_text = logic->texts[free] = ring_text_create(&facts, logic->config.cards_know_items);
}
