/* gossip_rig.h - a few nodes in one process, for the tests of lib/cluster. The rig delivers their packets. */
#ifndef TESTS_GOSSIP_RIG_H
#define TESTS_GOSSIP_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/cluster.h"
#include "ring/in_sync.h"

enum { FEW = 3, MANY = 17 /* few enough that all watch each other */ };

static int count;
static struct cluster nodes[MANY];
static struct cluster_actions actions;
static uint64_t now_ns;
static bool isolated[MANY];
static struct cluster_config common; /* shared by all nodes */
static int witness; /* the number of the witness, from 1; 0: none */

static inline void
deliver(int from, const struct cluster_actions *sent)
{
	static struct cluster_actions copies[16];
	static int depth;
	struct cluster_actions *copy = &copies[depth];

	*copy = *sent;
	if (++depth < 16)
		for (uint32_t i = 0; i < copy->count; i++) {
			const struct cluster_action *action = &copy->list[i];
			int to = action->kind == CLUSTER_SEND ? action->to.port - 1 : -1;
			uint8_t packet[UDP_PAYLOAD_MAX];
			struct cluster_event event = { .kind = CLUSTER_PACKET, .from = { .port = (uint16_t)(from + 1) },
				.data = packet, .len = action->len };

			if (to < 0 || to >= count || isolated[to] || isolated[from] || !nodes[to].self)
				continue;
			memcpy(packet, copy->packets[(size_t)(action->packet - actions.packets[0]) / UDP_PAYLOAD_MAX],
			    action->len);
			cluster_step(&nodes[to], (struct now){ .mono_ns = now_ns }, &event, &actions);
			deliver(to, &actions);
		}
	depth--;
}

static inline void
start(int node, uint64_t boot)
{
	struct cluster_config config = common;

	snprintf(config.id, sizeof config.id, "n%d", node + 1);
	config.boot = boot;
	config.witness = node + 1 == witness;
	config.copies |= config.witness;
	config.address.port = (uint16_t)(node + 1);
	for (int i = 0; i < FEW; i++)
		config.seeds[config.seed_count++].port = (uint16_t)(i + 1);
	assert_true(cluster_init(&nodes[node], &config, (struct now){ .mono_ns = now_ns }, boot));
}

static inline void
pass(uint64_t ms)
{
	struct cluster_event tick = { .kind = CLUSTER_TICK };

	for (uint64_t i = 0; i < ms; i++) {
		now_ns += NS_PER_MS;
		for (int node = 0; node < count; node++)
			if (nodes[node].self && !isolated[node] && now_ns >= cluster_deadline(&nodes[node])) {
				cluster_step(&nodes[node], (struct now){ .mono_ns = now_ns }, &tick, &actions);
				deliver(node, &actions);
				cluster_check(&nodes[node]);
			}
	}
}

static inline uint8_t
state_of(int observer, int about)
{
	char id[16];

	snprintf(id, sizeof id, "n%d", about + 1);
	const struct member *member = members_find(&nodes[observer].members, ring_member_id(id, strlen(id)));

	return member ? member->record.state : 0;
}

static inline bool
has_lease(int node)
{
	return cluster_lease_ns(&nodes[node]) > now_ns;
}

/* The sizes of the in-sync sets of all slots, added up. */
static inline uint32_t
in_sync(int node)
{
	const struct ring_in_sync *sets = cluster_marks(&nodes[node]);
	uint32_t sum = 0;

	for (uint32_t slot = 0; sets && slot < SLOT_COUNT; slot++)
		sum += (uint32_t)__builtin_popcount(sets->synced[slot]);
	return sum;
}

static inline void
begin(void)
{
	now_ns = NS_PER_SEC;
	memset(isolated, 0, sizeof isolated);
	for (int i = 0; i < count; i++)
		start(i, 100u + (uint32_t)i);
	pass(3000);
}

static inline int
setup_of(int n)
{
	cluster_config_default(&common);
	common.members_max = (uint16_t)(n < 5 ? 8 : 2 * n);
	common.key_count = 1;
	common.dead_delay_ns = NS_PER_SEC;
	count = n;
	begin();
	return 0;
}

static inline int
setup(void **state)
{
	(void)state;
	return setup_of(FEW);
}

static inline int
teardown(void **state)
{
	(void)state;
	for (int i = 0; i < count; i++)
		cluster_deinit(&nodes[i]);
	return 0;
}

static inline void
order(int node, enum cluster_event_kind kind)
{
	struct cluster_event event = { .kind = kind };

	cluster_step(&nodes[node], (struct now){ .mono_ns = now_ns }, &event, &actions);
	deliver(node, &actions);
}

#endif
