/*
 * repl_core_rig.h - the replication state of one of four nodes. The test plays its workers, its peers and the epochs.
 */
#ifndef TESTS_REPL_CORE_RIG_H
#define TESTS_REPL_CORE_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "replication/state.h"
#include "store/shard.h"
#include "store/store.h"
#include "tests/support/numbered_ring.h"

enum { NODES = 4, SELF = 1, LEADER = 2 };

static struct ring_snapshot all, rings[2]; /* the owners; two alternating tables with in-sync sets */
static struct replication repl;
static struct store *store;
static struct now now;
static uint64_t epoch;
static struct slot_set emptied; /* declared empty before the next table */
static struct slot_set spared;  /* in the next table, `lacking` stays in sync in these */

static inline int
start(void **state)
{
	struct replication_config config = { .self = SELF, .worker_count = 1, .peers_max = NODES,
		.silent_ns = NS_PER_SEC, .memory = 4 << 20 };
	struct error error;

	(void)state;
	store = store_create(&(struct store_config){ .memory_bytes = 16 << 20, .items_max = 4096,
	    .expected_item_size = 64, .shard_count = 1, .staged_max = 64, .secret = "copies" }, &error);
	assert_non_null(store);
	config.store = store;
	numbered_ring(&all, 0, NODES, 3);
	now = (struct now){ .mono_ns = NS_PER_SEC, .wall_ms = 1700000000000 };
	epoch = 0;
	assert_true(replication_init(&repl, &config));
	return 0;
}

static inline int
stop(void **state)
{
	(void)state;
	replication_deinit(&repl);
	store_destroy(store);
	return 0;
}

/* Publishes a table in which all owners but `lacking` (0: none) are in sync, after `missed` skipped epochs. */
static inline void
table_after(uint32_t missed, uint64_t lacking, bool vacant)
{
	static struct ring_in_sync in_sync;
	struct ring_snapshot *ring = &rings[repl.ring == &rings[0]];

	epoch += missed + 1;
	*ring = all;
	ring->topology.epoch = epoch;
	ring_in_sync_set_all(&in_sync, ring->table.owner_count);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; n < ring->table.owner_count; n++)
			if (ring->topology.members[ring_owner(&ring->table, (uint16_t)slot, n)].id == lacking &&
			    !slot_set_has(&spared, (uint16_t)slot))
				in_sync.synced[slot] &= (uint8_t)~(1u << n);
	ring_lead(&ring->table, &in_sync);
	replication_on_table(&repl, now, &(struct replication_table){ .ring = ring, .named = true,
	    .follows = missed == 0, .vacant = vacant, .lease_wait_ns = 160 * NS_PER_MS, .emptied = emptied });
	memset(&emptied, 0, sizeof emptied);
	memset(&spared, 0, sizeof spared);
	replication_on_settled(&repl);
}

static inline void
table(uint64_t lacking, bool vacant)
{
	table_after(0, lacking, vacant);
}

/*
 * Returns how many jobs of `kind` the workers get now. Completes all jobs at once, except that a job of `kept_kind` is
 * returned unfinished in *kept. Each kind is an enum repl_job_kind, or 0 for none.
 */
static inline uint32_t
run_jobs(uint8_t kind, uint8_t kept_kind, struct mail **kept)
{
	struct mail *mail;
	uint32_t count = 0;

	replication_tick(&repl, now);
	while ((mail = replication_next_mail(&repl)) != NULL) {
		count += mail->job->kind == kind && (kind != REPL_JOB_APPLY || mail->job->changes.len > 0);
		if (kept && mail->job->kind == kept_kind) {
			*kept = mail;
			continue;
		}
		mail->job->cursor = REPL_JOB_END;
		mail->done = true;
		replication_on_mail(&repl, mail);
	}
	return count;
}

static inline void
receive_record(uint64_t from, struct repl_record record, const struct change *change)
{
	static uint8_t bytes[REPL_HEAD_LEN + 4096];
	struct writer out = writer_of(bytes + REPL_HEAD_LEN, sizeof bytes - REPL_HEAD_LEN);

	if (change)
		change_compose(&out, change);
	record.epoch = epoch;
	record.body = view_of(bytes + REPL_HEAD_LEN, (uint32_t)(out.at - bytes) - REPL_HEAD_LEN);
	repl_record_compose(&record, bytes);
	replication_on_message(&repl, now, from, 1, view_of(bytes, REPL_HEAD_LEN + record.body.len));
}

/* A change of a key whose slot `leader` leads and this node also owns. */
static inline struct change
change_at(uint64_t leader)
{
	static char key[16];
	struct change change = { .kind = CHANGE_SET, .version = 1 };

	for (uint32_t i = 0;; i++) {
		const struct ring_table *current = &repl.ring->table;

		snprintf(key, sizeof key, "key-%u", i);
		change.key = view_text(key);
		change.slot = slot_of_key(change.key);
		if (ring_owner(current, change.slot, 0) == ring_find_id(&repl.ring->topology, leader) &&
		    ring_owns(current, change.slot, ring_find_id(&repl.ring->topology, SELF)))
			return change;
	}
}

/* Publishes a table in which this node leads slots, and completes the takeover. */
static inline void
take_over(uint64_t lacking, bool vacant)
{
	table(lacking, vacant);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	for (uint64_t id = 2; id <= NODES; id++)
		receive_record(id, (struct repl_record){ .kind = REPL_IN_DOUBT, .upto = 1 }, NULL);
	now.mono_ns += NS_PER_SEC / 4;
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	assert_true(slot_set_any(&repl.own));
}

/* Returns the next outgoing message of this kind, and copies its body. */
static inline struct repl_record
next_posted(uint8_t kind, uint8_t body[4096])
{
	struct repl_record record = { 0 };
	struct replication_post post;

	for (uint32_t i = 0; i < 64 && record.kind != kind && replication_post(&repl, now, &post); i++) {
		struct reader in = reader_of(post.head.data, post.head.len);

		store_le32((uint8_t *)(uintptr_t)post.head.data, REPL_HEAD_LEN);
		assert_true(repl_record_next(&in, &record) && post.body.len <= 4096);
		if (post.body.len > 0)
			memcpy(body, post.body.data, post.body.len);
		record.body = view_of(body, post.body.len);
		replication_posted(&repl, now, true);
	}
	assert_int_equal(record.kind, kind);
	return record;
}

static inline void
stage_write(struct view key)
{
	struct shard *shard = store_shard(store, 0);

	shard_stage(shard, true);
	assert_true(shard_restage(shard, &now, key, store_digest(store, key)));
	shard_submit(shard);
}

/* Delivers a change from the leader, and returns how many jobs the workers get. */
static inline uint32_t
applied(uint64_t run, uint64_t message, uint64_t upto, uint8_t flags)
{
	const struct change change = change_at(LEADER);

	receive_record(LEADER, (struct repl_record){ .kind = REPL_CHANGES, .run = run, .message = message, .upto = upto,
	    .flags = flags }, &change);
	return run_jobs(REPL_JOB_APPLY, 0, NULL);
}

#endif
