/* Unit tests of the in-sync sets (lib/ring/in_sync.h) and of their wire format. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/prng.h"
#include "proto/peer/in_sync.h"

static struct ring_table table;
static struct ring_in_sync in_sync, other;

static int
setup(void **state)
{
	(void)state;
	memset(&table, 0, sizeof table);
	memset(&in_sync, 0, sizeof in_sync);
	table.owner_count = 3;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (uint16_t n = 0; n < 3; n++)
			table.owners[n][slot] = n;
	return 0;
}

static void
the_first_owner_in_sync_leads(void **state)
{
	static const struct { uint8_t synced; uint16_t owners[3]; uint8_t after; } cases[] = {
		{ 7, { 0, 1, 2 }, 7 }, { 1, { 0, 1, 2 }, 1 }, { 2, { 1, 0, 2 }, 1 }, { 4, { 2, 0, 1 }, 1 },
		{ 6, { 1, 0, 2 }, 5 }, { 0, { 0, 1, 2 }, 0 } };

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
		in_sync.synced[i] = cases[i].synced;
	ring_lead(&table, &in_sync);
	assert_true(table.copied);
	for (uint32_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		for (unsigned n = 0; n < 3; n++)
			assert_int_equal(ring_owner(&table, i, n), cases[i].owners[n]);
		assert_int_equal(table.synced[i], cases[i].after);
	}
}

static void
eligible_replicas_keep_their_bits_when_the_leader_moves(void **state)
{
	(void)state;
	in_sync.synced[5] = 4;
	in_sync.eligible[5] = 1;
	ring_lead(&table, &in_sync);
	assert_true(ring_owner(&table, 5, 1) == 0 && table.eligible[5] == 2);
	assert_true(ring_is_frozen(&table, 5) && !ring_is_frozen(&table, 6));
}

/* Nodes of older releases must accept such tables during an upgrade. */
static void
the_digest_without_eligible_replicas_is_that_of_older_releases(void **state)
{
	(void)state;
	ring_in_sync_set_all(&in_sync, 3);
	in_sync.synced[7] = 2;
	assert_int_equal(ring_in_sync_digest(&in_sync), 0xbdbaa02a570c8cabull);
	in_sync.eligible[7] = 1;
	assert_int_not_equal(ring_in_sync_digest(&in_sync), 0xbdbaa02a570c8cabull);
}

static void
a_keeper_replaces_the_last_owner(void **state)
{
	(void)state;
	in_sync.synced[5] = 4;
	in_sync.keeper[5] = 1 + 9;
	ring_lead(&table, &in_sync);
	assert_int_equal(ring_executor(&table, 5), 9);
	assert_true(ring_owns(&table, 5, 0) && ring_owns(&table, 5, 1) && !ring_owns(&table, 5, 2));
	assert_true(ring_is_keeper(&in_sync, 9) && !ring_is_keeper(&in_sync, 8));
}

static void
different_in_sync_sets_have_different_digests(void **state)
{
	uint64_t digest = ring_in_sync_digest(&in_sync);

	(void)state;
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot += 1001) {
		in_sync.synced[slot] ^= 2;
		assert_int_not_equal(ring_in_sync_digest(&in_sync), digest);
		in_sync.synced[slot] ^= 2;
		in_sync.keeper[slot] = 3;
		assert_int_not_equal(ring_in_sync_digest(&in_sync), digest);
		in_sync.keeper[slot] = 0;
	}
	/* The same bits in another slot give another digest. */
	in_sync.synced[1] = 1;
	digest = ring_in_sync_digest(&in_sync);
	in_sync.synced[1] = 0;
	in_sync.synced[9] = 1;
	assert_int_not_equal(ring_in_sync_digest(&in_sync), digest);
}

static void
in_sync_sets_must_fit_their_topology(void **state)
{
	struct ring_topology *ring = calloc(1, sizeof *ring);

	(void)state;
	assert_non_null(ring);
	ring->replication = 3;
	for (uint16_t i = 0; i < 2; i++) {
		struct ring_member member = { .id = i + 1u, .index = i, .weight = 1, .state = RING_ALIVE };

		assert_true(ring_topology_add(ring, &member));
	}
	assert_int_equal(ring_owner_count(ring), 2);
	ring_in_sync_set_all(&in_sync, 2);
	assert_true(ring_in_sync_is_full(&in_sync, 2) && ring_in_sync_check(&in_sync, ring));
	in_sync.synced[77] = 4; /* there is no third owner */
	assert_false(ring_in_sync_is_full(&in_sync, 2) || ring_in_sync_check(&in_sync, ring));
	in_sync.synced[77] = 1;
	for (uint8_t eligible = 1; eligible < 8; eligible++) { /* only an owner that is not in sync is valid here */
		in_sync.eligible[77] = eligible;
		assert_int_equal(ring_in_sync_check(&in_sync, ring), eligible == 2);
	}
	in_sync.eligible[77] = 0;
	in_sync.synced[77] = 3;
	in_sync.keeper[77] = 3;
	assert_false(ring_in_sync_is_full(&in_sync, 2) || ring_in_sync_check(&in_sync, ring));
	free(ring);
}

/* Sends a range and reads it into `other`. */
static void
send_range(uint8_t range, uint16_t owner_count)
{
	uint8_t bytes[PEER_IN_SYNC_LEN_MAX];
	struct writer out = writer_of(bytes, sizeof bytes);
	struct peer_in_sync part = { .epoch = 9, .digest = 10, .range = range,
		.bits = peer_in_sync_bits(&in_sync, range, owner_count) }, read = { 0 };

	peer_in_sync_compose(&out, &part, &in_sync);
	assert_false(out.failed);
	assert_int_equal(out.at - bytes, peer_in_sync_len(part.bits));
	for (size_t cut = 0; cut < (size_t)(out.at - bytes); cut += 7)
		assert_false(peer_in_sync_parse(view_of(bytes, (uint32_t)cut), &read));
	assert_true(peer_in_sync_parse(view_of(bytes, (uint32_t)(out.at - bytes)), &read));
	assert_true(read.epoch == 9 && read.digest == 10 && read.range == range && read.bits == part.bits);
	peer_in_sync_read(&read, &other);
}

static void
in_sync_sets_survive_a_round_trip(void **state)
{
	struct prng prng = { 1 };

	(void)state;
	for (uint32_t owner_count = 1; owner_count <= RING_OWNERS_MAX; owner_count++) {
		for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
			in_sync.synced[slot] = (uint8_t)prng_below(&prng, 1u << owner_count);
			if (slot / PEER_IN_SYNC_SLOTS % 2)
				in_sync.eligible[slot] = (uint8_t)prng_below(&prng, 1u << owner_count);
			if (in_sync.eligible[slot] && !(in_sync.synced[slot] & ~in_sync.eligible[slot])) {
				in_sync.synced[slot] = 0;
				in_sync.eligible[slot] = (uint8_t)(RING_DORMANT | prng_below(&prng, 1u << owner_count));
			}
			in_sync.keeper[slot] = slot / PEER_IN_SYNC_SLOTS % 3 ? 0 :
			    (uint16_t)prng_below(&prng, RING_MEMBERS_MAX + 1);
		}
		memset(&other, 0xff, sizeof other);
		for (uint32_t range = 0; range < PEER_IN_SYNC_RANGES; range++)
			send_range((uint8_t)range, (uint16_t)owner_count);
		assert_memory_equal(&other, &in_sync, sizeof in_sync);
	}
}

static void
malformed_messages_are_refused(void **state)
{
	uint8_t bytes[PEER_IN_SYNC_LEN_MAX];
	struct writer out = writer_of(bytes, sizeof bytes);
	struct peer_in_sync part = { .epoch = 1, .digest = 2, .range = 3, .bits = 3 }, read;
	static const struct { size_t at; uint8_t value; } wrong[] = { { 0, 0 }, { 16, PEER_IN_SYNC_RANGES }, { 17, 0 },
		{ 17, 6 }, { 17, 15 }, { 17, 16 } };

	(void)state;
	peer_in_sync_compose(&out, &part, &in_sync);
	for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
		uint8_t kept = bytes[wrong[i].at];

		bytes[wrong[i].at] = wrong[i].value;
		assert_false(peer_in_sync_parse(view_of(bytes, (uint32_t)(out.at - bytes)), &read));
		bytes[wrong[i].at] = kept;
	}
	assert_true(peer_in_sync_parse(view_of(bytes, (uint32_t)(out.at - bytes)), &read));
	out = writer_of(bytes, 30);
	peer_in_sync_compose(&out, &part, &in_sync);
	assert_true(out.failed && out.at == bytes);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(the_first_owner_in_sync_leads, setup),
		cmocka_unit_test_setup(a_keeper_replaces_the_last_owner, setup),
		cmocka_unit_test_setup(eligible_replicas_keep_their_bits_when_the_leader_moves, setup),
		cmocka_unit_test_setup(the_digest_without_eligible_replicas_is_that_of_older_releases, setup),
		cmocka_unit_test_setup(different_in_sync_sets_have_different_digests, setup),
		cmocka_unit_test_setup(in_sync_sets_must_fit_their_topology, setup),
		cmocka_unit_test_setup(in_sync_sets_survive_a_round_trip, setup),
		cmocka_unit_test_setup(malformed_messages_are_refused, setup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
