#include "proto/resp/commands/ring_text.h"

#include <stdlib.h>

#include "proto/resp/resp.h"

/* Scratch memory for composing the longest reply. It is freed afterwards. */
enum { COMPOSING_BYTES = 16 << 20 };

static void (*const composers[])(struct resp_compose *c, const struct resp_run *run) = {
	[RING_TEXT_SLOTS / 2] = resp_compose_cluster_slots,
	[RING_TEXT_SHARDS / 2] = resp_compose_cluster_shards,
	[RING_TEXT_NODES / 2] = resp_compose_cluster_nodes,
	[RING_TEXT_REPLICA_NODES / 2] = resp_compose_cluster_nodes,
};

/* Appends an answer to the text's bytes. */
static bool
compose_part(struct ring_text *text, const struct stream_facts *facts, struct blocks *blocks, uint32_t part,
    uint32_t *len)
{
	struct outq queue = { 0 };
	struct stream_facts client = *facts;
	struct stream_reply reply = { .facts = &client, .blocks = blocks, .out = &queue };
	struct resp_compose c;
	uint8_t *bytes;

	client.tls = part >= RING_TEXT_TLS;
	client.is_second_port = part % RING_TEXT_TLS >= RING_TEXT_REPLICA_NODES;
	if ((client.tls && facts->resp_tls_port == 0) || (client.is_second_port && !facts->first_port_redirects))
		return true;
	c.reply = &reply;
	c.state = NULL;
	c.resp3 = part % 2;
	resp_out_begin(&c.out, blocks, &queue);
	composers[part % RING_TEXT_TLS / 2](&c, NULL);
	resp_flush(&c.out);
	bytes = c.out.failed ? NULL : realloc(text->bytes, *len + queue.len);
	if (bytes) {
		text->bytes = bytes;
		outq_read(&queue, 0, bytes + *len, queue.len);
		text->parts[part].len = queue.len;
		*len += queue.len;
	}
	outq_clear(blocks, &queue);
	return bytes;
}

struct ring_text *
ring_text_create(const struct stream_facts *facts, bool must_copy)
{
	struct ring_text *text = calloc(1, sizeof *text);
	struct blocks blocks;
	uint32_t len = 0, part = 0;

	if (!text || !blocks_init(&blocks, COMPOSING_BYTES)) {
		free(text);
		return NULL;
	}
	text->must_copy = must_copy;
	while (part < RING_TEXT_PARTS && compose_part(text, facts, &blocks, part, &len))
		part++;
	blocks_deinit(&blocks);
	if (part < RING_TEXT_PARTS) {
		ring_text_destroy(text);
		return NULL;
	}
	len = 0;
	for (part = 0; part < RING_TEXT_PARTS; part++) {
		text->parts[part].data = text->bytes + len;
		len += text->parts[part].len;
	}
	return text;
}

void
ring_text_destroy(struct ring_text *text)
{
	if (text)
		free(text->bytes);
	free(text);
}
