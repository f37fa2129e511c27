/* Unit tests of what lib/net tells the network by itself: gratuitous ARP, advertisements and listener reports. */
#include "tests/unit/net_ipv6_rig.h"

static uint16_t
type_of(uint32_t i)
{
	return load_be16(spare_pkts[i].data + 12);
}

/* Whether packet i is sound ICMPv6 of a type; `l4` is where it starts. */
static bool
is_icmp6(uint32_t i, uint16_t l4, uint8_t type)
{
	const uint8_t *frame = spare_pkts[i].data;

	assert_int_equal(spare_pkts[i].disposition, PKT_SEND);
	return type_of(i) == 0x86dd && frame[l4] == type &&
	    frame_sum_ipv6(frame + 14, frame + l4, (uint16_t)(spare_pkts[i].len - l4), 58) == 0;
}

static void
rfc_4862_5_4_2_a_start_is_told_in_four_steps(void **state)
{
	static const uint8_t none[16] = { 0 };

	(void)state;
	net_timers(&net, 1, &spares); /* ARP, report, a probe for each address */
	assert_int_equal(spares.used, 4);
	assert_int_equal(type_of(0), 0x0806);
	assert_memory_equal(spare_pkts[0].data,
	    "\xff\xff\xff\xff\xff\xff\2\0\0\0\11\1\10\6\0\1\10\0\6\4\0\1\2\0\0\0\11\1"
	    "\12\11\0\1\0\0\0\0\0\0\12\11\0\1", 42);
	assert_true(is_icmp6(1, L4 + 8, 143));
	assert_true(is_icmp6(2, L4, 135) && is_icmp6(3, L4, 135));
	for (uint32_t i = 1; i < 4; i++)
		assert_memory_equal(spare_pkts[i].data + 22, none, 16);
	assert_int_equal(spare_pkts[3].data[21], 255);
	assert_memory_equal(spare_pkts[3].data, ((const uint8_t[6]){ 0x33, 0x33, 0xff, 0, 0, 1 }), 6);
	assert_memory_equal(spare_pkts[3].data + 38, group_of_ours, 16);
	assert_memory_equal(spare_pkts[3].data + L4 + 8, frame_our_ip6, 16);
	spares_reset();
	net_timers(&net, NS_PER_SEC, &spares);
	assert_int_equal(spares.used, 0);
	net_timers(&net, 1 + NS_PER_SEC, &spares); /* ARP, report, advertisements */
	assert_int_equal(spares.used, 4);
	assert_true(is_icmp6(1, L4 + 8, 143) && is_icmp6(2, L4, 136) && is_icmp6(3, L4, 136));
	assert_memory_equal(spare_pkts[1].data + 22, our_link_local, 16);
	assert_memory_equal(spare_pkts[3].data + 22, frame_our_ip6, 16);
	assert_memory_equal(spare_pkts[3].data + 38, all_nodes, 16);
	assert_int_equal(spare_pkts[3].data[L4 + 4], 0x20);
	spares_reset();
	net_timers(&net, 1 + 2 * NS_PER_SEC, &spares);
	assert_int_equal(spares.used, 3);
	spares_reset();
	net_timers(&net, 1 + 3 * NS_PER_SEC, &spares);
	assert_int_equal(spares.used, 2);
	spares_reset();
	net_timers(&net, 1000 * NS_PER_SEC, &spares);
	assert_int_equal(spares.used, 0);
	assert_int_equal(counter_read(&counters, COUNTER_ANNOUNCED), 13);
}

/* A card needs seconds for its link, and a cable may be put into another port of the switch. */
static void
announcements_wait_for_the_link_and_follow_each_loss_of_it(void **state)
{
	static const uint32_t links[] = { 1, 1, 2, 2, 2, 2, 2, 4, 5 }; /* 4: gone and back */
	static const uint32_t sent[] = { 0, 0, 4, 4, 3, 2, 0, 4, 0 };

	(void)state;
	for (uint64_t s = 0; s < 9; s++) {
		spares_reset();
		net.config.shared->link = links[s];
		net_timers(&net, (s + 1) * NS_PER_SEC, &spares);
		assert_int_equal(spares.used, sent[s]);
		assert_true(sent[s] != 4 || is_icmp6(2, L4, s == 2 ? 135 : 136)); /* addresses in use stay in use */
	}
	net.config.shared->link = 0;
}

/* Behind a hub every frame arrives at the idle port too. */
static void
a_node_reclaims_its_address_at_once_and_at_most_four_times_a_second(void **state)
{
	uint32_t sent = 0;

	(void)state;
	for (uint64_t s = 2; s < 10; s++)
		net_timers(&net, 1 + s * NS_PER_SEC, &spares);
	for (uint64_t ms = 0; ms < 1000; ms++) {
		spares_reset();
		net_reclaim(&net, 10 * NS_PER_SEC + ms * NS_PER_MS);
		net_timers(&net, 10 * NS_PER_SEC + ms * NS_PER_MS, &spares);
		sent += spares.used;
		assert_true(sent > 0);
	}
	assert_int_equal(sent, 4);
}

static void
rfc_5227_3_a_node_without_ipv6_announces_itself_three_times(void **state)
{
	(void)state;
	net.config.ipv6_count = 0;
	net.config.vlan = 100;
	for (uint64_t s = 0; s < 10; s++)
		net_timers(&net, 1 + s * NS_PER_SEC, &spares);
	assert_int_equal(spares.used, 3);
	assert_int_equal(type_of(0), 0x8100);
	assert_int_equal(load_be16(spare_pkts[0].data + 14), 100);
	assert_int_equal(load_be16(spare_pkts[0].data + 16), 0x0806);
}

static void
a_start_waits_for_packets(void **state)
{
	(void)state;
	spares.size = 0;
	net_timers(&net, 1, &spares);
	spares.size = SPARES;
	net_timers(&net, 5 * NS_PER_SEC, &spares);
	assert_int_equal(spares.used, 4);
}

static void
workers_use_the_addresses_when_the_one_that_announces_found_them_free(void **state)
{
	struct net_config config = net.config;
	static struct net other;
	struct test_frame f;

	(void)state;
	config.announces = false;
	net_init(&other, &config, &counters);
	net_timers(&other, 1, &spares);
	net_timers(&other, 5 * NS_PER_SEC, &spares);
	assert_int_equal(spares.used, 0);
	frame_udp6(&f, 1000, 7, "hello", 5);
	assert_int_equal(net_input(&other, 5 * NS_PER_SEC, &f.pkt, 1, &datagram), 0);
	net_timers(&net, 1, &spares);
	net_timers(&net, 1 + NS_PER_SEC, &spares);
	frame_udp6(&f, 1000, 7, "hello", 5);
	assert_int_equal(net_input(&other, 5 * NS_PER_SEC, &f.pkt, 1, &datagram), 1);
}

static void
rfc_3810_5_2_a_report_stands_behind_a_router_alert_and_names_each_group_once(void **state)
{
	const uint8_t *frame = spare_pkts[0].data, *report = frame + L4 + 8;

	(void)state;
	net.config.ipv6_count = 3;
	memcpy(net.config.ipv6[2], frame_our_ip6, 16);
	net.config.ipv6[2][7] = 9; /* another prefix, the same last bits */
	net.report_ns = net.due_ns = 2 * NS_PER_SEC;
	net_timers(&net, 2 * NS_PER_SEC, &spares);
	assert_int_equal(spares.used, 1);
	assert_int_equal(frame[20], 0);
	assert_int_equal(frame[21], 1);
	assert_memory_equal(frame + L4, ((const uint8_t[8]){ 58, 0, 5, 2, 0, 0, 1, 0 }), 8);
	assert_memory_equal(frame, ((const uint8_t[6]){ 0x33, 0x33, 0, 0, 0, 0x16 }), 6);
	assert_int_equal(frame[53], 0x16);
	assert_true(is_icmp6(0, L4 + 8, 143));
	assert_int_equal(load_be16(report + 6), 2);
	assert_int_equal(report[8], 2); /* what is, not what became */
	assert_memory_equal(report + 12, ((const uint8_t[16]){ 0xff, 2, [11] = 1, 0xff, 0, 9, 1 }), 16);
	assert_memory_equal(report + 32, group_of_ours, 16);
	assert_int_equal(spare_pkts[0].len, L4 + 8 + 8 + 2 * 20);
}

static void
query_frame(struct test_frame *f, uint16_t delay_ms, const uint8_t *group)
{
	frame_ipv6(f, 58, 28);
	memcpy(f->bytes, (const uint8_t[6]){ 0x33, 0x33, 0, 0, 0, 1 }, 6);
	f->bytes[21] = 1;
	f->bytes[22] = 0xfe;
	f->bytes[23] = 0x80;
	memcpy(f->bytes + 38, all_nodes, 16);
	f->bytes[L4] = 130;
	store_be16(f->bytes + L4 + 4, delay_ms);
	if (group)
		memcpy(f->bytes + L4 + 8, group, 16);
	frame_seal_ipv6(f, L4, 28, 58);
}

static void
rfc_3810_6_2_a_query_is_answered_within_its_delay(void **state)
{
	struct test_frame f;

	(void)state;
	net.step = 4;
	net.due_ns = UINT64_MAX;
	query_frame(&f, 1000, NULL);
	extend(&f, 0, (const uint8_t[6]){ 5, 2, 0, 0, 1, 0 }, 6);
	assert_false(input(&f));
	assert_int_equal(f.pkt.disposition, PKT_DONE);
	net_timers(&net, 2 * NS_PER_SEC, &spares);
	assert_int_equal(spares.used, 0);
	net_timers(&net, 3 * NS_PER_SEC, &spares);
	assert_int_equal(spares.used, 1);
	assert_true(is_icmp6(0, L4 + 8, 143));
	net_timers(&net, 9 * NS_PER_SEC, &spares);
	assert_int_equal(spares.used, 1);
	query_frame(&f, 0, group_of_ours);
	assert_false(input(&f));
	net_timers(&net, 9 * NS_PER_SEC, &spares);
	assert_int_equal(spares.used, 2);
	query_frame(&f, 0, frame_peer_ip6);
	expect_drop(&f, DROP_NOT_FOR_US);
	query_frame(&f, 0, NULL);
	f.bytes[21] = 2; /* from beyond the link */
	expect_drop(&f, DROP_NEIGHBOUR);
	query_frame(&f, 0, NULL);
	f.bytes[22] = 0xfd; /* not from a link-local address */
	frame_seal_ipv6(&f, L4, 28, 58);
	expect_drop(&f, DROP_NEIGHBOUR);
}

static void
rfc_4291_appendix_a_a_link_local_address_is_made_of_the_mac(void **state)
{
	uint8_t ip[16];

	(void)state;
	net_link_local((const uint8_t[6]){ 0x34, 0x56, 0x78, 0x9a, 0xbc, 0xde }, ip);
	assert_memory_equal(ip,
	    ((const uint8_t[16]){ 0xfe, 0x80, [8] = 0x36, 0x56, 0x78, 0xff, 0xfe, 0x9a, 0xbc, 0xde }), 16);
	net_address(&net, 2, ip);
	assert_memory_equal(ip, frame_our_ip6, 16);
	net_address(&net, ENDPOINT_IPV4, ip);
	assert_true(endpoint_is_mapped(ip));
	assert_memory_equal(ip + 12, frame_our_ip, 4);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(rfc_4862_5_4_2_a_start_is_told_in_four_steps, reset_tentative),
		cmocka_unit_test_setup(rfc_5227_3_a_node_without_ipv6_announces_itself_three_times, reset_tentative),
		cmocka_unit_test_setup(announcements_wait_for_the_link_and_follow_each_loss_of_it, reset_tentative),
		cmocka_unit_test_setup(a_start_waits_for_packets, reset_tentative),
		cmocka_unit_test_setup(workers_use_the_addresses_when_the_one_that_announces_found_them_free,
		    reset_tentative),
		cmocka_unit_test_setup(rfc_3810_5_2_a_report_stands_behind_a_router_alert_and_names_each_group_once,
		    reset),
		cmocka_unit_test_setup(a_node_reclaims_its_address_at_once_and_at_most_four_times_a_second, reset),
		cmocka_unit_test_setup(rfc_3810_6_2_a_query_is_answered_within_its_delay, reset),
		cmocka_unit_test_setup(rfc_4291_appendix_a_a_link_local_address_is_made_of_the_mac, reset),
	};

	return cmocka_run_group_tests_name("announce", tests, NULL, NULL);
}
