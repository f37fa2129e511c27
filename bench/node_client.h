/*
 * node_client.h - a native protocol client of one node, over a kernel UDP socket.
 *
 * Purpose: run single operations, read a node's counters, find the owner of a key, and run a closed loop of GETs or
 *   SETs with one operation per frame. A request without a reply after NODE_LOSS_NS counts as lost. Returned values are
 *   verified.
 * Threads: any; each thread uses its own clients.
 * Memory: the caller's. Any error ends the program with a message.
 * Bounds: NODE_WINDOW_MAX frames in flight.
 */
#ifndef BENCH_NODE_CLIENT_H
#define BENCH_NODE_CLIENT_H

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/histogram.h"
#include "base/limits.h"
#include "base/now.h"
#include "bench/workload.h"
#include "proto/native/native.h"
#include "proto/native/topology.h"
#include "ring/slot.h"
#include "ring/table.h"

enum { NODE_VALUE_LEN = 64, NODE_WINDOW_MAX = 256, NODE_BATCH = 32, NODE_SEQUENCE_MAP = 4096 };

#define NODE_LOSS_NS (200 * NS_PER_MS)

struct node_client {
	int fd;
	uint64_t client, cookie, sequence;
	uint8_t ip[16];
	bool sleeps; /* block instead of spinning while waiting for replies */
	struct node_flight {
		uint64_t sequence, sent_ns;
		uint32_t key;
		bool waiting;
	} flights[NODE_WINDOW_MAX];
	uint8_t flight_of_sequence[NODE_SEQUENCE_MAP]; /* index into flights, by sequence number */
};

/* The parameters of a load, and its results. */
struct node_load {
	enum op op; /* OP_GET or OP_SET */
	uint32_t window;
	const uint32_t *keys;
	uint32_t key_count;
	struct prng *prng;
	uint64_t answered, lost;
	double seconds;
	struct histogram times;
};

struct node_batch {
	struct mmsghdr messages[NODE_BATCH];
	struct iovec vectors[NODE_BATCH];
	uint8_t bytes[NODE_BATCH][UDP_PAYLOAD_MAX];
};

_Noreturn static inline void
node_fail(const char *what, const char *why)
{
	fprintf(stderr, "%s: %s\n", what, why);
	exit(1);
}

static inline uint64_t
node_now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * NS_PER_SEC + (uint64_t)t.tv_nsec;
}

static inline void
node_open(struct node_client *node, const char *server, uint16_t port, uint64_t client)
{
	struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(port) };
	struct timeval timeout = { 0, 200 * 1000 };

	if (inet_pton(AF_INET, server, &to.sin_addr) != 1)
		node_fail(server, "not an IPv4 address");
	*node = (struct node_client){ .client = client, .sequence = 1, .fd = socket(AF_INET, SOCK_DGRAM, 0) };
	endpoint_map_ipv4(node->ip, (const uint8_t *)&to.sin_addr);
	if (node->fd < 0 || connect(node->fd, (struct sockaddr *)&to, sizeof to) ||
	    setsockopt(node->fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout))
		node_fail("socket", strerror(errno));
}

static inline uint16_t
node_compose(const struct node_client *node, const struct request *request, uint8_t *bytes)
{
	struct native_header header = { .version = NATIVE_VERSION, .op_count = 1, .client = node->client,
		.sequence = node->sequence, .cookie = node->cookie, .window = 1024 };
	struct writer out = writer_of(bytes, UDP_PAYLOAD_MAX);

	native_header_compose(&header, writer_take(&out, NATIVE_HEADER_LEN));
	native_request_compose(&out, request);
	CHECK(!out.failed);
	return (uint16_t)(out.at - bytes);
}

/* ---- single operations ---- */

/* Runs one operation, retrying after cookie challenges and losses. The result's value points into `bytes`. */
static inline struct native_result
node_call(struct node_client *node, const struct request *request, uint8_t bytes[UDP_PAYLOAD_MAX])
{
	for (int tries = 0; tries < 50; tries++) {
		uint8_t out[UDP_PAYLOAD_MAX];
		uint16_t len = node_compose(node, request, out);
		struct native_header header;
		struct native_result result;
		struct reader in;
		ssize_t got;

		if (send(node->fd, out, len, 0) < 0)
			node_fail("send", strerror(errno));
		while ((got = recv(node->fd, bytes, UDP_PAYLOAD_MAX, 0)) > 0) {
			if (!native_header_parse(view_of(bytes, (uint32_t)got), &header) ||
			    header.sequence != node->sequence)
				continue;
			node->cookie = header.cookie;
			in = reader_of(bytes + NATIVE_HEADER_LEN, (size_t)got - NATIVE_HEADER_LEN);
			if (header.error || !native_result_parse(&in, &result) || result.status == OP_STATUS_BUSY)
				break;
			node->sequence++;
			return result;
		}
	}
	node_fail("no answer to", op_name((enum op)request->op));
}

/* Reads the named statistics of the node. A name that the node does not report yields 0. */
static inline void
node_figures(struct node_client *node, const char *const names[], uint32_t count, uint64_t *figures)
{
	struct request request = { .op = OP_STATS };
	uint8_t bytes[UDP_PAYLOAD_MAX];

	memset(figures, 0, count * sizeof *figures);
	for (uint32_t lines = UINT32_MAX; request.offset < lines;) {
		struct native_result page = node_call(node, &request, bytes);
		const char *at = (const char *)page.value.data, *end = at + page.value.len;

		lines = page.total_len;
		if (page.status != OP_STATUS_OK || page.value.len == 0)
			break;
		for (; at < end; at = memchr(at, '\n', (size_t)(end - at)), at = at ? at + 1 : end, request.offset++)
			for (uint32_t i = 0; i < count; i++) {
				size_t len = strlen(names[i]);

				if ((size_t)(end - at) > len && memcmp(at, names[i], len) == 0 && at[len] == ' ')
					figures[i] = strtoull(at + len, NULL, 10);
			}
	}
}

static inline void
node_set(struct node_client *node, uint32_t index)
{
	uint8_t key[WORKLOAD_KEY_LEN], value[NODE_VALUE_LEN], bytes[UDP_PAYLOAD_MAX];
	struct request request = {
		.op = OP_SET, .key = view_of(key, sizeof key), .value = view_of(value, sizeof value)
	};

	workload_key(key, index);
	workload_value(value, sizeof value, index);
	request.slot = slot_of_key(request.key);
	if (node_call(node, &request, bytes).status != OP_STATUS_OK)
		node_fail("set", "refused");
}

/* ---- key ownership ---- */

struct node_ring {
	struct ring_topology topology;
	struct ring_table table;
	uint8_t ips[RING_MEMBERS_MAX][16]; /* by the member's index */
};

static inline void
node_read_ring(struct node_client *node, struct node_ring *ring)
{
	const struct request request = { .op = OP_TOPOLOGY };
	uint8_t bytes[UDP_PAYLOAD_MAX];
	struct native_result result = node_call(node, &request, bytes);
	void *scratch = aligned_alloc(64, (ring_scratch_size() + 63) / 64 * 64);
	struct topology topology;

	CHECK(scratch);
	if (result.status != OP_STATUS_OK || result.value.len != result.total_len ||
	    !topology_parse(result.value, &topology) || topology.rule != TOPOLOGY_RENDEZVOUS)
		node_fail("topology", "missing, malformed or too large for one frame");
	memset(ring, 0, sizeof *ring);
	ring->topology.replication = topology.replication;
	ring->topology.stage = ring_stage_of(topology.table_version);
	for (uint32_t i = 0; i < topology.node_count; i++) {
		struct topology_node of;
		struct ring_member member;

		topology_node(&topology, i, &of);
		member = (struct ring_member){
			.id = of.id, .rack = of.rack, .index = of.index, .weight = of.weight, .state = of.state
		};
		memcpy(ring->ips[of.index], of.ip, 16);
		if (!ring_topology_add(&ring->topology, &member))
			node_fail("topology", "lists a member twice");
	}
	ring_build(&ring->topology, scratch, &ring->table);
	free(scratch);
}

/* Picks the first `count` keys of the workload whose first owner is this node. */
static inline void
node_pick_keys(const struct node_ring *ring, const struct node_client *owner, uint32_t *keys, uint32_t count)
{
	for (uint32_t i = 0, found = 0; found < count; i++) {
		uint8_t key[WORKLOAD_KEY_LEN];
		uint32_t first;

		workload_key(key, i);
		first = ring_owner(&ring->table, slot_of_key(view_of(key, sizeof key)), 0);
		if (memcmp(ring->ips[ring->topology.members[first].index], owner->ip, 16) == 0)
			keys[found++] = i;
		if (i > 1000 * count)
			node_fail("keys", "the node owns too few");
	}
}

/* ---- the closed loop ---- */

static inline void
node_queue_request(struct node_client *node, const struct node_load *load, struct node_batch *batch, uint32_t n,
    uint8_t flight_index)
{
	uint32_t index = load->keys[prng_below(load->prng, load->key_count)];
	uint8_t key[WORKLOAD_KEY_LEN], value[NODE_VALUE_LEN];
	struct request request = { .op = (uint8_t)load->op, .key = view_of(key, sizeof key) };

	workload_key(key, index);
	request.slot = slot_of_key(request.key);
	if (load->op == OP_SET) {
		workload_value(value, sizeof value, index);
		request.value = view_of(value, sizeof value);
	}
	node->flights[flight_index] =
	    (struct node_flight){ .sequence = node->sequence, .sent_ns = node_now_ns(), .key = index, .waiting = true };
	node->flight_of_sequence[node->sequence % NODE_SEQUENCE_MAP] = flight_index;
	batch->vectors[n] = (struct iovec){ batch->bytes[n], node_compose(node, &request, batch->bytes[n]) };
	batch->messages[n].msg_hdr = (struct msghdr){ .msg_iov = &batch->vectors[n], .msg_iovlen = 1 };
	node->sequence++;
}

static inline void
node_send_more(struct node_client *node, struct node_load *load, struct node_batch *batch)
{
	uint64_t now = node_now_ns();
	uint32_t n = 0;

	for (uint32_t i = 0; i < load->window && n < NODE_BATCH; i++) {
		struct node_flight *flight = &node->flights[i];

		if (flight->waiting && now - flight->sent_ns < NODE_LOSS_NS)
			continue;
		load->lost += flight->waiting;
		node_queue_request(node, load, batch, n++, (uint8_t)i);
	}
	if (n > 0 && sendmmsg(node->fd, batch->messages, n, 0) < 0 && errno != EAGAIN)
		node_fail("send", strerror(errno));
}

static inline void
node_handle_reply(struct node_client *node, struct node_load *load, struct view payload)
{
	struct native_header header;
	struct native_result result;
	struct node_flight *flight;
	struct reader in;

	if (!native_header_parse(payload, &header) || header.error)
		return;
	flight = &node->flights[node->flight_of_sequence[header.sequence % NODE_SEQUENCE_MAP]];
	in = reader_of(payload.data + NATIVE_HEADER_LEN, payload.len - NATIVE_HEADER_LEN);
	if (!flight->waiting || flight->sequence != header.sequence || !native_result_parse(&in, &result))
		return;
	flight->waiting = false;
	node->cookie = header.cookie;
	if (result.status == OP_STATUS_BUSY) {
		load->lost++;
		return;
	}
	if (result.status != OP_STATUS_OK || (load->op == OP_GET && (result.value.len != NODE_VALUE_LEN ||
	    !workload_value_is(result.value.data, NODE_VALUE_LEN, flight->key))))
		node_fail(op_name(load->op), op_status_name((enum op_status)result.status));
	load->answered++;
	histogram_record(&load->times, node_now_ns() - flight->sent_ns);
}

static inline void
node_receive(struct node_client *node, struct node_load *load, struct node_batch *batch)
{
	int n;

	for (uint32_t i = 0; i < NODE_BATCH; i++) {
		batch->vectors[i] = (struct iovec){ batch->bytes[i], UDP_PAYLOAD_MAX };
		batch->messages[i].msg_hdr = (struct msghdr){ .msg_iov = &batch->vectors[i], .msg_iovlen = 1 };
	}
	n = recvmmsg(node->fd, batch->messages, NODE_BATCH, node->sleeps ? MSG_WAITFORONE : MSG_DONTWAIT, NULL);
	for (int i = 0; i < n; i++)
		node_handle_reply(node, load, view_of(batch->bytes[i], batch->messages[i].msg_len));
}

/* Keeps load->window frames in flight for `seconds`, and adds the results to `load`. Later replies are ignored. */
static inline void
node_run(struct node_client *node, struct node_load *load, double seconds)
{
	static struct node_batch out, in;
	uint64_t start = node_now_ns(), end = start + (uint64_t)(seconds * 1e9);

	memset(node->flights, 0, sizeof node->flights);
	while (node_now_ns() < end) {
		node_send_more(node, load, &out);
		node_receive(node, load, &in);
	}
	load->seconds += (double)(node_now_ns() - start) / 1e9;
}

#endif
