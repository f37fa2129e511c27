/* Unit tests of lib/cluster: a few nodes whose packets are carried by hand. The simulator tests the rest. */
#include "link/parts.h"
#include "tests/unit/gossip_rig.h"

#include "seal/seal.h"

static int
setup_two(void **state)
{
	(void)state;
	return setup_of(2);
}

static int
setup_four(void **state)
{
	(void)state;
	return setup_of(4);
}

static int
setup_many(void **state)
{
	(void)state;
	return setup_of(MANY);
}

static void
nodes_find_each_other_and_agree_on_one_epoch(void **state)
{
	static struct cluster_view view;

	(void)state;
	for (int i = 0; i < count; i++) {
		for (int k = 0; k < count; k++)
			assert_int_equal(state_of(i, k), PEER_ALIVE);
		assert_int_equal(cluster_topology(&nodes[i])->epoch, cluster_topology(&nodes[0])->epoch);
		assert_int_equal(cluster_topology(&nodes[i])->digest, cluster_topology(&nodes[0])->digest);
		assert_int_equal(cluster_topology(&nodes[i])->count, count);
		assert_int_equal(nodes[i].members.digest, nodes[0].members.digest);
	}
	cluster_view(&nodes[1], (struct now){ .mono_ns = now_ns }, &view);
	assert_int_equal(view.count, count);
	assert_int_equal(view.ring_size, (uint32_t)count * RING_WEIGHT_DEFAULT);
	assert_true(view.epoch > 0);
}

static void
a_silent_node_is_suspected_then_dead_then_without_slots_and_comes_back(void **state)
{
	uint64_t epoch = cluster_topology(&nodes[0])->epoch;

	(void)state;
	isolated[2] = true;
	pass(300);
	assert_int_equal(state_of(0, 2), PEER_SUSPECTED);
	assert_int_equal(cluster_topology(&nodes[0])->epoch, epoch); /* Suspected keeps its traffic */
	pass(700);
	assert_int_equal(state_of(0, 2), PEER_DEAD);
	assert_int_equal(state_of(1, 2), PEER_DEAD);
	pass(3000);
	assert_int_equal(cluster_topology(&nodes[0])->epoch, epoch + 1);
	isolated[2] = false;
	pass(4000);
	for (int i = 0; i < count; i++) {
		assert_int_equal(state_of(i, 2), PEER_ALIVE);
		assert_int_equal(cluster_topology(&nodes[i])->epoch, epoch + 2);
	}
}

static void
a_node_that_was_drained_takes_slots_again(void **state)
{
	uint64_t id = nodes[1].self->id;

	(void)state;
	order(1, CLUSTER_UNDRAIN); /* nothing to undo */
	assert_int_equal(nodes[1].self->record.state, PEER_ALIVE);
	order(1, CLUSTER_DRAIN);
	pass(5000);
	assert_int_equal(state_of(0, 1), PEER_LEAVING);
	assert_false(ring_is_owner(cluster_topology(&nodes[0]), id));
	order(1, CLUSTER_UNDRAIN);
	pass(5000);
	for (int i = 0; i < count; i++) {
		assert_int_equal(state_of(i, 1), PEER_ALIVE);
		assert_true(ring_is_owner(cluster_topology(&nodes[i]), id));
	}
	order(1, CLUSTER_LEAVE);
	order(1, CLUSTER_UNDRAIN); /* too late */
	assert_int_equal(nodes[1].self->record.state, PEER_LEAVING);
	pass(5000);
	assert_true(nodes[1].left);
}

static void
a_node_that_leaves_is_left_and_does_not_come_back(void **state)
{
	struct cluster_event leave = { .kind = CLUSTER_LEAVE };

	(void)state;
	cluster_step(&nodes[1], (struct now){ .mono_ns = now_ns }, &leave, &actions);
	deliver(1, &actions);
	assert_int_equal(nodes[1].self->record.state, PEER_LEAVING);
	pass(5000);
	assert_true(nodes[1].left);
	assert_int_equal(state_of(0, 1), PEER_LEFT);
	assert_int_equal(state_of(2, 1), PEER_LEFT);
	assert_true(cluster_deadline(&nodes[1]) == UINT64_MAX);
}

static void
a_restarted_node_raises_its_incarnation_over_its_former_life(void **state)
{
	uint32_t before = nodes[0].self->record.incarnation;

	(void)state;
	cluster_deinit(&nodes[0]);
	start(0, 5); /* a smaller nonce than before */
	pass(2000);
	assert_true(nodes[0].self->record.incarnation > before);
	assert_int_equal(state_of(1, 0), PEER_ALIVE);
	assert_int_equal(state_of(2, 0), PEER_ALIVE);
}

static void
garbage_is_counted_and_changes_nothing(void **state)
{
	uint64_t digest = nodes[0].members.digest;

	(void)state;
	for (size_t len = 0; len < 200; len++) {
		uint8_t packet[200];
		struct cluster_event event = { .kind = CLUSTER_PACKET, .data = packet, .len = len };

		memset(packet, (int)len, sizeof packet);
		packet[0] = 1;
		cluster_step(&nodes[0], (struct now){ .mono_ns = now_ns }, &event, &actions);
	}
	assert_int_equal(nodes[0].members.digest, digest);
	assert_true(nodes[0].counters.refused[ENVELOPE_MALFORMED] > 0);
}

static uint8_t told_packet[UDP_PAYLOAD_MAX];

/* A genuine packet of n2 to n1, to be filled with sections. */
static struct writer
tell_begin(void)
{
	const struct ring_topology *topology = cluster_topology(&nodes[1]);
	struct peer_header header = { .sender = nodes[1].self->id, .to_boot = nodes[0].config.boot,
		.incarnation = nodes[1].self->record.incarnation, .state = PEER_ALIVE, .epoch = topology->epoch,
		.epoch_digest = nodes[1].authority.committed.digest, .table_digest = nodes[1].members.digest };
	struct writer out = writer_of(told_packet + ENVELOPE_HEADER_LEN, PEER_PAYLOAD_MAX);

	peer_header_compose(&out, &header);
	return out;
}

static void
tell_end(const struct writer *out)
{
	struct cluster_event event = { .kind = CLUSTER_PACKET, .from = { .port = 2 }, .data = told_packet };

	event.len = envelope_seal(&nodes[1].envelope, told_packet, (size_t)(out->at - told_packet) - ENVELOPE_HEADER_LEN,
	    ENVELOPE_CONTROL);
	cluster_step(&nodes[0], (struct now){ .mono_ns = now_ns }, &event, &actions);
	assert_true(actions.genuine);
	cluster_check(&nodes[0]);
}

/* One section, whose header says it has `told` bytes behind the `len` there are. */
static void
tell(uint8_t type, uint16_t len, uint16_t told)
{
	struct writer out = tell_begin();
	uint8_t *section = peer_section_begin(&out, type, 0);

	memset(writer_take(&out, len), 0, len);
	peer_section_end(&out, section);
	store_le16(section + 2, told);
	tell_end(&out);
}

/* n2, which is held for Dead, tells of more members than there is room for: whose packet is being read keeps its place. */
static void
the_sender_makes_no_room_for_those_it_tells_of(void **state)
{
	struct peer_record record = nodes[2].self->record;
	struct writer out;
	uint8_t *section;

	(void)state;
	isolated[1] = true;
	pass(1000);
	assert_int_equal(state_of(0, 1), PEER_DEAD);
	out = tell_begin();
	section = peer_section_begin(&out, PEER_RECORDS, 0);
	for (char i = '4'; i <= '9'; i++) {
		record.id[1] = i;
		peer_record_compose(&out, &record);
	}
	peer_section_end(&out, section);
	tell_end(&out);
	assert_int_equal(nodes[0].members.count, 8);
	assert_int_equal(state_of(0, 1), PEER_DEAD);
	assert_int_equal(nodes[0].counters.full, 1);
}

/* n2 tells n1 alone that it suspects somebody whom n1 does not know: the accused hears of it at once, and n3 soon. */
static void
an_accusation_of_somebody_unknown_is_passed_on(void **state)
{
	struct peer_record record = nodes[2].self->record;
	struct writer out = tell_begin();
	uint8_t *section = peer_section_begin(&out, PEER_RECORDS, 0);
	bool told = false;

	(void)state;
	record.id[1] = '4';
	record.address.port = 4;
	record.state = PEER_SUSPECTED;
	record.accuser = nodes[1].self->id;
	peer_record_compose(&out, &record);
	peer_section_end(&out, section);
	tell_end(&out);
	for (uint32_t i = 0; i < actions.count; i++)
		told |= actions.list[i].kind == CLUSTER_SEND && actions.list[i].to.port == 4;
	assert_true(told);
	pass(100);
	assert_int_equal(state_of(2, 3), PEER_SUSPECTED);
}

/* Whether a node's table says that another one owns slots. */
static bool
owns(int observer, int about)
{
	const struct ring_topology *topology = cluster_topology(&nodes[observer]);
	uint16_t position = ring_find_id(topology, nodes[about].self->id);

	return position != RING_NOBODY && ring_state_owns(topology->members[position].state);
}

/* Newcomers take the places of the dead, but not of one whose slots nobody has yet: nothing would take them from it. */
static void
a_dead_node_that_owns_slots_makes_no_room(void **state)
{
	struct peer_record record = nodes[2].self->record;
	struct writer out;
	uint8_t *section;

	(void)state;
	isolated[2] = true;
	pass(1000);
	assert_int_equal(state_of(0, 2), PEER_DEAD);
	out = tell_begin();
	section = peer_section_begin(&out, PEER_RECORDS, 0);
	for (char i = '4'; i <= '9'; i++) {
		record.id[1] = i;
		record.state = PEER_LEAVING; /* they have no part in the table */
		peer_record_compose(&out, &record);
	}
	peer_section_end(&out, section);
	tell_end(&out);
	assert_int_equal(nodes[0].members.count, 8);
	assert_int_equal(state_of(0, 2), PEER_DEAD);
	assert_true(owns(0, 2));
}

static void
a_dead_node_is_not_forgotten_before_its_slots_have_moved(void **state)
{
	(void)state;
	teardown(NULL);
	common.dead_delay_ns = 3 * NS_PER_SEC;
	common.tombstone_ns = NS_PER_SEC;
	begin();
	isolated[2] = true;
	pass(3000);
	assert_true(owns(0, 2));
	assert_int_equal(state_of(0, 2), PEER_DEAD);
	pass(3000);
	assert_false(owns(0, 2));
	assert_int_equal(state_of(0, 2), 0);
}

/* Monitor only: the dead keep their slots for ever, and who comes later is to know that they are dead. */
static void
who_restarts_is_told_of_the_dead_that_own_slots_however_long_ago_they_died(void **state)
{
	(void)state;
	teardown(NULL);
	common.dead_node_removal_enabled = false;
	common.tombstone_ns = NS_PER_SEC;
	begin();
	isolated[2] = true;
	pass(5000);
	assert_true(owns(0, 2));
	cluster_deinit(&nodes[1]);
	start(1, 200);
	pass(3000);
	assert_int_equal(state_of(1, 0), PEER_ALIVE);
	assert_int_equal(state_of(1, 2), PEER_DEAD);
	assert_true(owns(0, 2) && nodes[0].members.digest == nodes[1].members.digest);
}

static void
what_a_member_says_that_cannot_be_read_is_counted_and_changes_nothing(void **state)
{
	const struct cluster_counters *counters = &nodes[0].counters;
	uint64_t digest = nodes[0].members.digest, changes = counters->changes, epoch = cluster_topology(&nodes[0])->epoch;

	(void)state;
	tell(200, 8, 8); /* of a later release, perhaps */
	assert_int_equal(counters->unknown_sections, 1);
	assert_int_equal(counters->malformed, 0);
	tell(PEER_HEARTBEAT, 8, 1400); /* longer than its packet */
	assert_int_equal(counters->malformed, 1);
	for (uint8_t type = PEER_HEARTBEAT; type <= PEER_LINK; type++) /* too short for what they are */
		tell(type, 1, 1);
	assert_true(counters->malformed >= 5);
	assert_int_equal(nodes[0].members.digest, digest);
	assert_int_equal(counters->changes, changes);
	assert_int_equal(cluster_topology(&nodes[0])->epoch, epoch);
	pass(1000);
	for (int i = 0; i < count; i++)
		assert_int_equal(state_of(0, i), PEER_ALIVE);
}

/* Longer than any packet of its class that a node sends: refused before it is looked at. */
static void
an_oversized_packet_is_refused(void **state)
{
	static uint8_t packet[65536];
	struct cluster_event event = { .kind = CLUSTER_PACKET, .from = { .port = 2 }, .data = packet };
	uint64_t before = nodes[0].counters.refused[ENVELOPE_MALFORMED];

	(void)state;
	memset(packet, 1, sizeof packet);
	for (event.len = UDP_PAYLOAD_MAX + 1; event.len < sizeof packet; event.len += 500, before++) {
		packet[3] = event.len > BUNDLE_LEN_MAX ? ENVELOPE_DATA : ENVELOPE_CONTROL;
		cluster_step(&nodes[0], (struct now){ .mono_ns = now_ns }, &event, &actions);
		assert_int_equal(nodes[0].counters.refused[ENVELOPE_MALFORMED], before + 1);
		assert_false(actions.genuine);
	}
}

static uint32_t
owners(int observer)
{
	const struct ring_topology *ring = cluster_topology(&nodes[observer]);
	uint32_t n = 0;

	for (uint16_t i = 0; i < ring->count; i++)
		n += ring_state_owns(ring->members[i].state);
	return n;
}

/* Whose slots have moved is missed no more: of the three that are left two are a majority. */
static void
nodes_that_die_one_after_the_other_lose_their_slots(void **state)
{
	(void)state;
	isolated[3] = true;
	pass(6000);
	assert_int_equal(owners(0), 3);
	isolated[2] = true;
	pass(6000);
	assert_int_equal(owners(0), 2);
	isolated[1] = true;
	pass(6000);
	assert_int_equal(owners(0), 2); /* one of two may be the one that is cut off */
}

/* Who was away for so long that others forgot it has not forgotten them: their heartbeats count from the first one on. */
static void
heartbeats_are_heard_after_a_long_time_apart(void **state)
{
	uint64_t n1 = nodes[0].self->id, n3 = nodes[2].self->id, heard;

	(void)state;
	nodes[0].config.tombstone_ns = nodes[1].config.tombstone_ns = 5 * NS_PER_SEC;
	pass(10000);
	isolated[2] = true;
	pass(20000);
	assert_null(members_find(&nodes[0].members, n3));
	assert_non_null(members_find(&nodes[2].members, n1));
	isolated[2] = false;
	pass(6000);
	heard = members_find(&nodes[2].members, n1)->sequence_in;
	pass(1000);
	assert_true(members_find(&nodes[2].members, n1)->sequence_in > heard);
}

/* In a table of two nothing is decided without both: who stayed knows that nobody had its slots meanwhile. */
static void
whose_only_peer_restarted_missed_nothing(void **state)
{
	uint64_t epoch = cluster_topology(&nodes[0])->epoch;

	(void)state;
	cluster_deinit(&nodes[1]);
	start(1, 5);
	pass(8000);
	assert_true(cluster_topology(&nodes[0])->epoch > epoch + 1);
	assert_int_equal(cluster_topology(&nodes[1])->epoch, cluster_topology(&nodes[0])->epoch);
	assert_true(cluster_follows(&nodes[0], epoch) == (count == 2));
}

/* It had founded a cluster of its own meanwhile, perhaps, and told somebody that a write was done. */
static void
whose_only_peer_knows_of_a_higher_epoch_may_have_missed_something(void **state)
{
	uint64_t epoch = cluster_topology(&nodes[0])->epoch;

	(void)state;
	cluster_deinit(&nodes[1]);
	common.memo.floor = epoch + 100;
	start(1, 5);
	common.memo.floor = 0;
	pass(8000);
	assert_true(cluster_topology(&nodes[0])->epoch > epoch + 100);
	assert_false(cluster_follows(&nodes[0], epoch));
}

static void
of_three_two_restarted_and_may_have_decided_something(void **state)
{
	cluster_deinit(&nodes[2]);
	start(2, 6);
	whose_only_peer_restarted_missed_nothing(state);
}

/* Who was stopped for a while and then hears nobody asks three others about each member, all in one step. */
static void
probes_of_many_silent_members_leave_room_for_other_packets(void **state)
{
	(void)state;
	assert_int_equal(nodes[0].members.count, MANY);
	memset(isolated + 1, true, MANY - 1);
	now_ns += 2 * NS_PER_SEC;
	pass(1000);
	assert_int_equal(nodes[0].counters.suspicions, MANY - 1);
	assert_int_equal(nodes[0].counters.cut, 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(nodes_find_each_other_and_agree_on_one_epoch, setup, teardown),
		cmocka_unit_test_setup_teardown(a_silent_node_is_suspected_then_dead_then_without_slots_and_comes_back, setup, teardown),
		cmocka_unit_test_setup_teardown(a_node_that_was_drained_takes_slots_again, setup, teardown),
		cmocka_unit_test_setup_teardown(a_node_that_leaves_is_left_and_does_not_come_back, setup, teardown),
		cmocka_unit_test_setup_teardown(a_restarted_node_raises_its_incarnation_over_its_former_life, setup, teardown),
		cmocka_unit_test_setup_teardown(what_a_member_says_that_cannot_be_read_is_counted_and_changes_nothing, setup, teardown),
		cmocka_unit_test_setup_teardown(an_accusation_of_somebody_unknown_is_passed_on, setup, teardown),
		cmocka_unit_test_setup_teardown(a_dead_node_that_owns_slots_makes_no_room, setup, teardown),
		cmocka_unit_test_setup_teardown(a_dead_node_is_not_forgotten_before_its_slots_have_moved, setup, teardown),
		cmocka_unit_test_setup_teardown(who_restarts_is_told_of_the_dead_that_own_slots_however_long_ago_they_died, setup, teardown),
		cmocka_unit_test_setup_teardown(the_sender_makes_no_room_for_those_it_tells_of, setup, teardown),
		cmocka_unit_test_setup_teardown(an_oversized_packet_is_refused, setup, teardown),
		cmocka_unit_test_setup_teardown(probes_of_many_silent_members_leave_room_for_other_packets, setup_many, teardown),
		cmocka_unit_test_setup_teardown(nodes_that_die_one_after_the_other_lose_their_slots, setup_four, teardown),
		cmocka_unit_test_setup_teardown(whose_only_peer_restarted_missed_nothing, setup_two, teardown),
		cmocka_unit_test_setup_teardown(whose_only_peer_knows_of_a_higher_epoch_may_have_missed_something, setup_two, teardown),
		cmocka_unit_test_setup_teardown(of_three_two_restarted_and_may_have_decided_something, setup, teardown),
		cmocka_unit_test_setup_teardown(heartbeats_are_heard_after_a_long_time_apart, setup, teardown),
		cmocka_unit_test_setup_teardown(garbage_is_counted_and_changes_nothing, setup, teardown),
	};

	if (!seal_start())
		return 1;
	aead_start();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
