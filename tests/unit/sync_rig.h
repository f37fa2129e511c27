/* An authority that decides its tables alone, for the tests of lib/cluster/sync. */
#ifndef TESTS_UNIT_SYNC_RIG_H
#define TESTS_UNIT_SYNC_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/now.h"
#include "cluster/authority_state.h"
#include "cluster/sync.h"

enum { MEMBERS_MAX = 16 };

static struct members members;
static struct authority authority;
static struct sync *sync_;
static uint64_t now_ns;
static uint16_t count;

static struct member *
member_of(uint16_t position)
{
	return members_find(&members, authority.committed.ring.members[position].id);
}

/* Creates `nodes` members that support replication and were all heard just now. There is no table yet. */
static void
begin(uint16_t nodes, uint8_t replication)
{
	struct authority_config config = { .boot = 1, .founder_count = 1, .replication = replication, .removal = true,
		.settle_ns = NS_PER_SEC, .dead_delay_ns = 10 * NS_PER_SEC, .silence_ns = 100 * NS_PER_MS };

	count = nodes;
	now_ns = 1000 * NS_PER_SEC;
	assert_true(members_init(&members, MEMBERS_MAX));
	sync_ = sync_create();
	assert_non_null(sync_);
	for (uint16_t i = 0; i < nodes; i++) {
		struct peer_record record = { .boot = 1, .incarnation = 1, .state = PEER_ALIVE, .weight = 64,
			.replication = replication,
			.abilities = PEER_KEEPS_COPIES | PEER_DECLINES_RUNS, /* the counts are those of version 1 */
			.address = { .port = (uint16_t)(i + 1) }, .rack = i / 2u };

		record.id_len = (uint8_t)snprintf(record.id, sizeof record.id, "n%d", i + 1);
		members_add(&members, &record, 0)->heard_ns = now_ns;
	}
	config.id = members_at(&members, 0)->id;
	config.sync = sync_;
	authority_init(&authority, &config, 0, 1);
}

/* Builds and commits the next table. Returns false if nothing needs to change. */
static bool
next_table(void)
{
	struct authority_table *wanted = &authority.proposal;

	authority.now_ns = now_ns;
	if (!authority_wanted(&authority, &members, now_ns, wanted))
		return false;
	wanted->ring.epoch = authority.committed.ring.epoch + 1;
	if (!sync_build_table(&authority, &members, wanted))
		return false;
	if (wanted->copied)
		assert_true(ring_in_sync_check(wanted->marks, &wanted->ring));
	authority.slots_restored += sync_restored(&authority.committed, wanted);
	authority_table_copy(&authority.committed, wanted);
	sync_begin(&authority);
	return true;
}

/* A table in which all are in sync. */
static int
setup_synced(uint16_t nodes, uint8_t replication)
{
	begin(nodes, replication);
	assert_true(next_table());
	assert_true(authority.committed.copied && sync_->has_empty_slots);
	for (uint16_t i = 0; i < nodes; i++)
		sync_->seen[0] |= 1ull << i;
	assert_true(next_table());
	assert_true(ring_in_sync_is_full(authority.committed.marks, replication));
	assert_false(next_table());
	return 0;
}

static int
teardown(void **state)
{
	(void)state;
	members_deinit(&members);
	sync_destroy(sync_);
	return 0;
}

static void
state_set(uint16_t position, uint8_t state)
{
	struct member *member = member_of(position);
	struct peer_record record = member->record;

	record.state = state;
	members_set(&members, member, &record, now_ns);
}

/* Advances the time. All members are heard, except Suspected and Dead ones. */
static void
pass(uint64_t ms)
{
	now_ns += ms * NS_PER_MS;
	for (uint16_t i = 0; i < members.count; i++)
		if (members_at(&members, i)->record.state < PEER_SUSPECTED)
			members_at(&members, i)->heard_ns = now_ns;
}

#endif
