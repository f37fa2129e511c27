/* Unit tests of lib/cluster/authority: an acceptor keeps its word, and strangers have no vote. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/now.h"
#include "cluster/authority.h"
#include "cluster/sync.h"
#include "replication/hot.h"

static struct members members;
static struct authority authority;
static uint64_t ids[3], now_ns;

static int
setup(void **state)
{
	struct authority_config config = { .boot = 1, .founder_count = 3, .replication = 3, .removal = true,
		.settle_ns = NS_PER_SEC };

	(void)state;
	now_ns = NS_PER_SEC;
	assert_true(members_init(&members, 8));
	for (int i = 0; i < 3; i++) {
		struct peer_record record = { .boot = 1, .incarnation = 1, .state = PEER_ALIVE, .weight = 64, .id_len = 2,
			.address = { .port = (uint16_t)(i + 1) } };

		snprintf(record.id, sizeof record.id, "n%d", i + 1);
		config.founders[i].port = (uint16_t)(i + 1);
		ids[i] = members_add(&members, &record, 0)->id;
	}
	config.id = ids[0];
	authority_init(&authority, &config, 0, 1);
	return 0;
}

static int
teardown(void **state)
{
	(void)state;
	members_deinit(&members);
	return 0;
}

/* The answer to a ballot of a round by node `from`; kind 0: none. */
static struct peer_ballot
asked(enum peer_ballot_kind kind, uint32_t round, int from, uint64_t base_digest)
{
	static struct authority_out out;
	struct peer_ballot ballot = { .kind = (uint8_t)kind, .epoch = 1, .round = round, .proposer = ids[from],
		.base_digest = base_digest, .digest = 5 };

	memset(&out, 0, sizeof out);
	authority_ballot(&authority, &members, now_ns, ids[from], 1, &ballot, &out);
	authority_check(&authority);
	return out.count ? out.list[0].ballot : (struct peer_ballot){ 0 };
}

static void
a_promise_is_kept(void **state)
{
	uint64_t base = authority.founding_digest;

	(void)state;
	assert_int_equal(asked(PEER_PREPARE, 5, 1, base).kind, PEER_PROMISE);
	assert_int_equal(asked(PEER_PREPARE, 5, 1, base).kind, PEER_PROMISE); /* a repeat */
	assert_int_equal(asked(PEER_PREPARE, 4, 2, base).kind, PEER_REJECT);
	assert_int_equal(asked(PEER_ACCEPT, 4, 2, base).kind, PEER_REJECT);
	assert_int_equal(asked(PEER_PREPARE, 4, 2, base).round, 5); /* says what it promised */
	assert_int_equal(asked(PEER_PREPARE, 6, 2, base).kind, PEER_PROMISE);
}

static void
another_list_of_founders_gets_no_vote(void **state)
{
	(void)state;
	assert_int_equal(asked(PEER_PREPARE, 1, 1, authority.founding_digest + 1).kind, 0);
}

static void
a_node_alone_in_view_proposes_but_cannot_decide(void **state)
{
	static struct authority_out out;
	bool committed = false;

	(void)state;
	for (uint64_t ms = 0; ms < 20000; ms += 10) {
		memset(&out, 0, sizeof out);
		authority_tick(&authority, &members, ms * NS_PER_MS, &out);
		committed |= out.committed;
	}
	assert_true(authority.instance == 1 && !committed && authority.committed.ring.epoch == 0);
}

static void
nobody_founds_while_a_live_member_has_a_table(void **state)
{
	static struct authority_out out;
	struct member *holder = members_find(&members, ids[2]);
	struct peer_record record = holder->record;

	(void)state;
	holder->epoch = 7;
	for (now_ns = 0; now_ns < 20 * NS_PER_SEC; now_ns += 10 * NS_PER_MS) {
		memset(&out, 0, sizeof out);
		authority_tick(&authority, &members, now_ns, &out);
	}
	record.state = PEER_SUSPECTED;
	members_set(&members, holder, &record, now_ns);
	assert_int_equal(asked(PEER_PREPARE, 100, 1, authority.founding_digest).kind, 0);
	assert_int_equal(authority.instance, 0);

	record.state = PEER_DEAD;
	members_set(&members, holder, &record, now_ns);
	assert_int_equal(asked(PEER_PREPARE, 100, 1, authority.founding_digest).kind, PEER_PROMISE);
}

/* When this node begins a round of its own, while node 1 repeats its PREPARE every 100 ms from one second on. */
static uint64_t
own_round_ms(void)
{
	static struct authority_out out;

	for (uint64_t ms = 10; ms < 20000; ms += 10) {
		now_ns = ms * NS_PER_MS;
		if (ms >= 1000 && ms % 100 == 0)
			asked(PEER_PREPARE, 1, 1, authority.founding_digest);
		memset(&out, 0, sizeof out);
		authority_tick(&authority, &members, now_ns, &out);
		if (authority.phase != AUTHORITY_IDLE)
			return ms;
	}
	return UINT64_MAX;
}

static void
another_round_has_a_second_and_not_for_ever(void **state)
{
	(void)state;
	assert_in_range(own_round_ms(), 2000, 2100);
}

static void
the_round_of_a_suspect_holds_nobody_up(void **state)
{
	struct member *proposer = members_find(&members, ids[1]);
	struct peer_record record = proposer->record;

	(void)state;
	record.state = PEER_SUSPECTED;
	members_set(&members, proposer, &record, 0);
	assert_in_range(own_round_ms(), 1000, 1900);
}

static void
one_more_promise_and_acceptance_decide(void **state)
{
	static struct authority_out out;
	bool committed = false;

	(void)state;
	for (uint64_t ms = 0; ms < 8000 && !committed; ms += 10) {
		memset(&out, 0, sizeof out);
		authority_tick(&authority, &members, ms * NS_PER_MS, &out);
		for (uint32_t i = 0; i < out.count && i < 1; i++) {
			static struct authority_out next;
			struct peer_ballot answer = out.list[i].ballot;

			if (out.list[i].to != ids[1])
				continue;
			memset(&next, 0, sizeof next);
			answer.kind = answer.kind == PEER_PREPARE ? PEER_PROMISE : PEER_ACCEPTED;
			authority_ballot(&authority, &members, ms * NS_PER_MS, ids[1], 1, &answer, &next);
			authority_ballot(&authority, &members, ms * NS_PER_MS, ids[1], 1, &answer, &next);
			committed |= next.committed;
		}
	}
	assert_true(committed);
	assert_int_equal(authority.committed.ring.epoch, 1);
	assert_int_equal(authority.committed.ring.count, 3);
	assert_int_equal(ring_topology_check(&authority.committed.ring), RING_OK);
}

/* Whatever a part says, it is written to where voters stand. */
static void
a_table_too_large_is_not_taken(void **state)
{
	static uint8_t bytes[64];
	static struct authority_out out;
	struct reader voters = reader_of(bytes, sizeof bytes);
	struct peer_part part = { .epoch = authority.committed.ring.epoch, .digest = 1, .count = RING_MEMBERS_MAX + 2,
		.first = RING_MEMBERS_MAX + 1, .here = 1 };

	(void)state;
	authority_part(&authority, &members, now_ns, &part, &voters, true, &out);
	assert_int_equal(authority.here_count, 0);
	assert_int_equal(authority.coming.ring.count, 0);
}

/* Another node names a newer table every millisecond, and each answer is lost. */
static uint32_t
count_asks(uint32_t ms)
{
	uint32_t asks = 0;

	for (uint32_t i = 0; i < ms; i++) {
		struct authority_out out = { .count = 0 };

		authority_heard(&authority, now_ns += NS_PER_MS, ids[1], 7, 77, &out);
		asks += out.count == 1 && out.list[0].kind == AUTHORITY_ASK;
	}
	return asks;
}

/* A replica that leaves the in-sync set while another node restarts takes the quorum with it. */
static void
a_replica_asks_often_for_a_table_before_its_leader_gives_up(void **state)
{
	static struct sync sync;

	(void)state;
	assert_int_equal(count_asks(300), 3);
	authority.config.sync = &sync;
	assert_in_range(count_asks((uint32_t)(HOT_ACK_TIMEOUT_NS / NS_PER_MS)), 10, 15);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_promise_is_kept, setup, teardown),
		cmocka_unit_test_setup_teardown(another_list_of_founders_gets_no_vote, setup, teardown),
		cmocka_unit_test_setup_teardown(a_node_alone_in_view_proposes_but_cannot_decide, setup, teardown),
		cmocka_unit_test_setup_teardown(nobody_founds_while_a_live_member_has_a_table, setup, teardown),
		cmocka_unit_test_setup_teardown(another_round_has_a_second_and_not_for_ever, setup, teardown),
		cmocka_unit_test_setup_teardown(the_round_of_a_suspect_holds_nobody_up, setup, teardown),
		cmocka_unit_test_setup_teardown(a_replica_asks_often_for_a_table_before_its_leader_gives_up, setup,
		    teardown),
		cmocka_unit_test_setup_teardown(a_table_too_large_is_not_taken, setup, teardown),
		cmocka_unit_test_setup_teardown(one_more_promise_and_acceptance_decide, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
