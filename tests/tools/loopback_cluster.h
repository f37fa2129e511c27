/*
 * loopback_cluster.h - what the nodes of loopback_node share: the burst's memory, and
 *   between nodes a link, over which their logic (node/logic.h) asks for other nodes' keys.
 *
 * Purpose: a cluster's data path without gossip or NIC: tables and states are given by
 *   commands (loopback_node.c). The linker puts the link in the place of cluster_post() and
 *   cluster_step() (scripts/client.mk). It loses nothing but what goes to a node that
 *   is not there: it falls silent, as far as the sender knows.
 * Threads: one. Memory: static, and messages by malloc.
 */
#ifndef TESTS_LOOPBACK_CLUSTER_H
#define TESTS_LOOPBACK_CLUSTER_H

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "node/host.h"
#include "node/logic.h"
#include "proto/resp/script_cache.h"
#include "proto/relay.h"
#include "seal/seal.h"
#include "serve/redis/run/step_board.h"
#include "sock/sock.h"
#include "store/reclaim.h"
#include "tests/tools/loopback_shim.h"

enum {
	NODES_MAX = 16,
	SPARES = 256,
	PACKET_SIZE = 2048,
	MAIL_MAX = 4 * MAILS_MAX * WORKER_MAX,
	LATE_MAX = 1024,
};

/* A datagram for a node that is slow. */
struct late {
	uint8_t bytes[UDP_PAYLOAD_MAX];
	uint16_t len;
	struct endpoint peer;
	uint64_t due_ns;
};

struct worker {
	struct node *node;
	struct sock *sock;
	struct blocks blocks;
	struct serve *serve;
	struct counters counters;
	struct mail *mails[MAIL_MAX];
	uint32_t mail_first, mail_count;
	struct shim in, out;
	struct late *late; /* LATE_MAX, when it has been slow */
	uint32_t late_first, late_count;
	bool unfinished;   /* serve_tick() wants another round */
};

struct node {
	struct serve_secrets secrets;
	uint64_t id;
	uint32_t number;         /* from 1 */
	uint8_t state;           /* as the topology will tell it */
	bool running, paused, cut;
	uint64_t hash_key;
	uint64_t slow_ns;
	uint16_t first_port;
	struct sock_listeners listeners;
	struct sock_group *group;
	struct store *store;
	struct step_board steps;
	struct script_cache *scripts;
	struct relays *relays;
	struct worker workers[WORKER_MAX];
	uint32_t worker_count;
	/* of a cluster */
	struct cluster cluster; /* never stepped: commands set its members and its topology */
	struct node_logic logic;
	struct counters core_counters;
	struct mail *core_mails[MAIL_MAX];
	uint32_t core_count;
};

struct link_message {
	struct link_message *next;
	uint32_t to;
	uint64_t from;
	uint32_t len;
	uint8_t bytes[];
};

struct cluster_of_nodes {
	struct node *nodes;
	uint32_t node_count;
	uint8_t replication; /* of the topologies to come; 0 stands for 1 */
	uint64_t epoch;
	struct link_message *first, **last;
	struct cluster_actions actions;
	/* one burst at a time */
	struct burst burst;
	struct turn turns[BURST_MAX];
	struct now now;
	struct pkt spare_pkts[SPARES], rx_pkts[BURST_MAX];
	uint8_t spare_bytes[SPARES][PACKET_SIZE], rx_bytes[BURST_MAX][PACKET_SIZE];
	uint32_t received;
};

static struct cluster_of_nodes all;

static inline struct node *
node_of_id(uint64_t id)
{
	for (uint32_t i = 0; i < all.node_count; i++)
		if (all.nodes[i].id == id)
			return &all.nodes[i];
	CHECK(!"a member");
	return NULL;
}

static inline void
mail_worker(struct worker *to, struct mail *mail)
{
	CHECK(to->mail_count < MAIL_MAX);
	to->mails[(to->mail_first + to->mail_count++) % MAIL_MAX] = mail;
}

enum cluster_post __wrap_cluster_post(struct cluster *cluster, struct now now, uint64_t id, struct view head,
    struct view body, uint64_t tag);
void __wrap_cluster_step(struct cluster *cluster, struct now now, const struct cluster_event *event,
    struct cluster_actions *actions);
void __wrap_store_fence(struct store *store, const struct slot_set *slots);

/* Unlike the daemon, a node keeps the items of slots that leave it: tests count there what each node has executed. */
void
__wrap_store_fence(struct store *store, const struct slot_set *slots)
{
	(void)store, (void)slots;
}

enum cluster_post
__wrap_cluster_post(struct cluster *cluster, struct now now, uint64_t id, struct view head, struct view body,
    uint64_t tag)
{
	struct node *to = node_of_id(id);
	struct link_message *message;

	(void)now, (void)tag;
	if (to->state == RING_DEAD || to->state == RING_LEFT)
		return CLUSTER_POST_UNREACHABLE;
	message = malloc(sizeof *message + head.len + body.len);
	CHECK(message);
	*message = (struct link_message){ .to = to->number - 1, .from = cluster->self->id, .len = head.len + body.len };
	memcpy(message->bytes, head.data, head.len);
	if (body.len)
		memcpy(message->bytes + head.len, body.data, body.len);
	*all.last = message;
	all.last = &message->next;
	return CLUSTER_POST_OK;
}

/* The data of every event is the action that comes out (cluster_says). */
void
__wrap_cluster_step(struct cluster *cluster, struct now now, const struct cluster_event *event,
    struct cluster_actions *actions)
{
	(void)cluster, (void)now;
	actions->count = 1;
	memcpy(actions->list, event->data, event->len);
}

static inline void
cluster_says(struct node *node, struct cluster_action action)
{
	const struct cluster_event event = { .kind = CLUSTER_PACKET, .data = (uint8_t *)&action, .len = sizeof action };

	node_logic_begin(&node->logic, all.now);
	node_logic_event(&node->logic, &event);
}

/* Messages that wait for a paused node stay; those to one that is not there are gone. */
static inline bool
link_deliver(void)
{
	struct link_message *message = all.first, *kept = NULL, **kept_last = &kept;
	bool some = false;

	for (struct link_message *next; message; message = next) {
		struct node *to = &all.nodes[message->to];

		next = message->next;
		message->next = NULL;
		if (to->running && to->paused) {
			*kept_last = message;
			kept_last = &message->next;
			continue;
		}
		if (to->running)
			cluster_says(to, (struct cluster_action){ .kind = CLUSTER_MESSAGE, .id = message->from,
			    .message = view_of(message->bytes, message->len) });
		some = true;
		free(message);
	}
	all.first = kept;
	all.last = kept ? kept_last : &all.first;
	return some;
}

/* One round of a node's core. Whether there was anything to do. */
static inline bool
core_run(struct node *node)
{
	bool some = node->core_count > 0;
	struct node_action action;

	node_logic_begin(&node->logic, all.now);
	while (node_logic_next(&node->logic, &action)) {
		for (uint32_t i = 0; action.kind == NODE_SEND_MAIL && i < action.count; i++)
			mail_worker(&node->workers[action.to], action.mails[i]);
		if (action.kind != NODE_READ_MAIL)
			continue;
		for (uint32_t i = 0; i < node->core_count; i++)
			node_logic_take(&node->logic, all.now, node->core_mails[i]);
		node->core_count = 0;
	}
	return some || node->logic.busy;
}

/* Starts the core of a node that has its store. */
static inline void
core_start(struct node *node)
{
	const struct node_logic_config logic = { .cluster = &node->cluster, .actions = &all.actions,
		.store = node->store, .relays = node->relays, .counters = &node->core_counters,
		.replica_reads = true, .write_level = LEVEL_ONE }; /* it keeps one copy with any factor */
	struct cluster_config config;

	cluster_config_default(&config);
	snprintf(config.id, sizeof config.id, "n%u", node->number);
	seal_random(&config.boot, sizeof config.boot);
	config.workers = (uint8_t)node->worker_count;
	config.address.port = node->first_port;
	config.members_max = NODES_MAX;
	config.link_bytes = 1 << 20;
	config.insecure = true;
	CHECK(cluster_init(&node->cluster, &config, all.now, node->number) && node_logic_init(&node->logic, &logic));
}

/* Makes another node, or the node itself, a member whose sockets are known. */
static inline void
member_introduce(struct cluster *cluster, const struct node *node)
{
	struct peer_record record = { .state = PEER_ALIVE, .workers = (uint8_t)node->worker_count,
		.feature_level = FEATURE_LATEST,
		.api.port = node->first_port };
	struct member *member = members_find(&cluster->members, node->id);

	record.id_len = (uint8_t)snprintf(record.id, sizeof record.id, "n%u", node->number);
	endpoint_map_ipv4(record.api.ip, "\x7f\0\0\1");
	if (member)
		member->record = record;
	else
		CHECK(members_add(&cluster->members, &record, all.now.mono_ns));
}

/* The node goes by the states of now from here on. */
static inline void
node_publish(struct node *node, uint64_t epoch)
{
	struct ring_topology *topology = &node->cluster.authority.committed.ring;

	*topology = (struct ring_topology){ .replication = all.replication ? all.replication : 1, .epoch = epoch };
	for (uint32_t i = 0; i < all.node_count; i++) {
		struct ring_member member = { .id = all.nodes[i].id, .index = (uint16_t)i, .weight = RING_WEIGHT_DEFAULT,
			.state = all.nodes[i].state };

		CHECK(ring_topology_add(topology, &member));
		member_introduce(&node->cluster, &all.nodes[i]);
	}
	node->cluster.authority.levels.founder = FEATURE_LATEST;
	cluster_says(node, (struct cluster_action){ .kind = CLUSTER_TOPOLOGY });
	reclaim_quiescent();
	core_run(node);
}

/* The others learn that a node died, or is another life. */
static inline void
node_gone(const struct node *gone)
{
	for (uint32_t i = 0; i < all.node_count; i++)
		if (&all.nodes[i] != gone && all.nodes[i].running)
			cluster_says(&all.nodes[i],
			    (struct cluster_action){ .kind = CLUSTER_NEWS, .news = CLUSTER_RESTARTED, .id = gone->id });
}

#endif
