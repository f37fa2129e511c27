/*
 * Any bytes as the value of another node's OP_COMMAND or OP_QUERY: a failure or a query changes nothing.
 *
 * The first byte chooses the operation and the RESP version, and the second is the length of the watched keys.
 */
#include "proto/resp/delegate/delegate.h"
#include "proto/resp/keys.h"
#include "serve/redis/run/command.h"
#include "tests/support/resp_end.h"

static struct resp_node *node;

static void
clear_node(void)
{
	node->now.wall_ms += 10 * MS_PER_SEC;
	store_flush(node->store, &node->now, 0);
	for (uint32_t i = 0; i < 4; i++) {
		serve_tick(node->serve, &node->now, 20000);
		reclaim_quiescent();
	}
	node->serve->scratch_used = 0;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct frame frame = { .datagram = &(struct datagram){ .service = SERVICE_RESP }, .service = SERVICE_RESP };
	struct resp_text_keys keys;
	struct response response;
	struct request request;
	struct view key;

	if (!node) {
		resp_end_start();
		node = resp_node_create(NULL);
	}
	if (size < 2 || data[1] > size - 2)
		return 0;
	request = (struct request){ .op = data[0] & 1 ? OP_QUERY : OP_COMMAND, .key = view_text("k"),
		.value = view_of(data + 2, (uint32_t)size - 2), .offset = (uint32_t)size - 2 - data[1],
		.client_flags = data[0] >> 1 & 3, .handle = (uint64_t)(data[0] >> 3 & 1) << DELEGATION_ONE };
	request.digest = store_digest(node->serve->config.store, request.key);
	for (resp_text_keys_begin(&keys, delegation_of(&request).commands); resp_text_keys_next(&keys, &key);)
		CHECK(key.data > data && key.data + key.len < data + size);
	command_run(node->serve, &node->now, &frame, &request, &(struct command_turn){ .granted = true }, &response);
	if (response.status != OP_STATUS_OK || request.op == OP_QUERY)
		CHECK(shard_live(node->serve->shard, 0) == 0);
	clear_node();
	return 0;
}
