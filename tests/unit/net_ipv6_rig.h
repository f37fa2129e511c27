/*
 * net_ipv6_rig.h - a worker's network stack with two IPv6 addresses, and spare packets for what it announces.
 *
 * Threads: one. Memory: static.
 */
#ifndef TESTS_NET_IPV6_RIG_H
#define TESTS_NET_IPV6_RIG_H

#include "tests/unit/net_rig.h"

enum { L4 = FRAME_IPV6_L4, SPARES = 32 };

static struct net_shared shared;
static struct pkt spare_pkts[SPARES];
static uint8_t spare_bytes[SPARES][FRAME_ROOM];
static struct spares spares;

static const uint8_t __attribute__((unused)) our_link_local[16] = { 0xfe, 0x80, [11] = 0xff, 0xfe, 0, 9, 1 };
static const uint8_t __attribute__((unused)) group_of_ours[16] = { 0xff, 2, [11] = 1, 0xff, 0, 0, 1 }; /* of fd09::1 */
static const uint8_t __attribute__((unused)) all_nodes[16] = { 0xff, 2, [15] = 1 };

static inline void
spares_reset(void)
{
	for (int i = 0; i < SPARES; i++)
		spare_pkts[i] = (struct pkt){ .data = spare_bytes[i] + PKT_HEADROOM,
			.room = FRAME_ROOM - PKT_HEADROOM };
	spares = (struct spares){ spare_pkts, SPARES, 0 };
}

/* A node whose addresses are still being tried. */
static inline int
reset_tentative(void **state)
{
	(void)state;
	shared.duplicates = 0;
	shared.ipv6_usable = false;
	rig_init((struct net_config){ .ipv6_count = 2, .announces = true, .shared = &shared, .port_count = 3,
		.ports = { { 7, SERVICE_ECHO }, { 7946, SERVICE_PEER }, { 11211, SERVICE_MEMCACHED } } });
	spares_reset();
	return 0;
}

static inline int
reset(void **state)
{
	reset_tentative(state);
	net_timers(&net, 1, &spares);
	net_timers(&net, 1 + NS_PER_SEC, &spares);
	spares_reset();
	return 0;
}

/* Puts a header of options of `len` bytes before what is behind the IPv6 header. */
static inline void
extend(struct test_frame *f, uint8_t kind, const uint8_t *options, uint8_t len)
{
	uint8_t bytes[64] = { f->bytes[20], (uint8_t)((len + 2) / 8 - 1) };

	memcpy(bytes + 2, options, len);
	f->bytes[20] = kind;
	frame_insert(f, L4, bytes, (uint16_t)(len + 2));
	store_be16(f->bytes + 18, (uint16_t)(load_be16(f->bytes + 18) + len + 2));
}

#endif
