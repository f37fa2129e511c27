/*
 * Unit tests of lib/replication on one node, without workers or peers: the jobs and messages that it produces in
 * response to messages and tables.
 */
#include "tests/unit/repl_core_rig.h"

static void
late_changes_of_an_aborted_resync_are_not_applied(void **state)
{
	struct change change;

	(void)state;
	table(SELF, true);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	change = change_at(LEADER);
	receive_record(LEADER, (struct repl_record){ .kind = REPL_CLEAR, .run = 4 }, NULL);
	assert_int_equal(run_jobs(REPL_JOB_CLEAR, 0, NULL), 1);
	receive_record(LEADER, (struct repl_record){ .kind = REPL_CHANGES, .run = 5, .message = 1, .upto = 1 },
	    &change);
	assert_int_equal(run_jobs(REPL_JOB_APPLY, 0, NULL), 1);
	receive_record(LEADER, (struct repl_record){ .kind = REPL_CLEAR, .run = 9, .upto = 7 }, NULL);
	assert_int_equal(run_jobs(REPL_JOB_CLEAR, 0, NULL), 1);
	receive_record(LEADER, (struct repl_record){ .kind = REPL_CLEAR, .run = 4 }, NULL); /* late as well */
	assert_int_equal(run_jobs(REPL_JOB_CLEAR, 0, NULL), 0);
	receive_record(LEADER, (struct repl_record){ .kind = REPL_CHANGES, .run = 5, .message = 2, .upto = 2 },
	    &change);
	receive_record(LEADER, (struct repl_record){ .kind = REPL_CHANGES, .run = 7, .message = 1, .upto = 2 },
	    &change);
	assert_int_equal(run_jobs(REPL_JOB_APPLY, 0, NULL), 0);
	receive_record(LEADER, (struct repl_record){ .kind = REPL_CHANGES, .run = 10, .message = 1, .upto = 2 },
	    &change);
	assert_int_equal(run_jobs(REPL_JOB_APPLY, 0, NULL), 1);
}

/* The node would rejoin the in-sync set for a moment, and writes would then wait for it. */
static void
a_stopping_node_accepts_no_resync(void **state)
{
	(void)state;
	table(SELF, true);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	repl.halts = true;
	receive_record(LEADER, (struct repl_record){ .kind = REPL_CLEAR, .run = 4 }, NULL);
	assert_int_equal(run_jobs(REPL_JOB_CLEAR, 0, NULL), 0);
	repl.halts = false;
	receive_record(LEADER, (struct repl_record){ .kind = REPL_CLEAR, .run = 4 }, NULL);
	assert_int_equal(run_jobs(REPL_JOB_CLEAR, 0, NULL), 1);
}

static void
a_takeover_restages_no_key_before_its_slot_is_cleared(void **state)
{
	struct mail *clear = NULL;
	struct change change;

	(void)state;
	table(SELF, false);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	memset(&emptied, 0xff, sizeof emptied);
	table(0, false);
	change = change_at(SELF);
	change.kind = CHANGE_DELETE;
	assert_int_equal(run_jobs(REPL_JOB_RESTAGE, REPL_JOB_CLEAR, &clear), 0);
	assert_non_null(clear);
	for (uint64_t id = 2; id <= NODES; id++)
		receive_record(id, (struct repl_record){ .kind = REPL_IN_DOUBT, .upto = 1 },
		    id == LEADER ? &change : NULL);
	assert_int_equal(run_jobs(REPL_JOB_RESTAGE, REPL_JOB_CLEAR, &clear), 0);
	clear->job->cursor = REPL_JOB_END;
	clear->done = true;
	replication_on_mail(&repl, clear);
	assert_int_equal(run_jobs(REPL_JOB_RESTAGE, 0, NULL), 1);
}

/* Counts the flushes in the reports to LEADER. *slots is the number of slots in the last one. */
static uint32_t
flushes_reported(uint32_t *slots)
{
	struct replication_post post;
	uint32_t count = 0;

	*slots = 0;
	for (uint32_t i = 0; i < 64 && replication_post(&repl, now, &post); i++) {
		struct reader in = reader_of(post.head.data, post.head.len),
		    body = reader_of(post.body.data, post.body.len);
		struct change change;

		if (in.at[5] == REPL_IN_DOUBT && post.member == LEADER)
			while (change_next(&body, &change)) {
				struct slot_set named;

				assert_int_equal(change.kind, CHANGE_FLUSH_SLOTS);
				memcpy(&named, change.key.data, sizeof named);
				*slots = slot_set_count(&named);
				count++;
			}
		replication_posted(&repl, now, true);
	}
	return count;
}

/* This node also leads LEADER's slots, and flushes all. The next table is without `lacking`. */
static struct slot_set
flush_and_lose_slots(uint64_t lacking)
{
	struct slot_set own;

	take_over(LEADER, true);
	own = repl.own;
	assert_true(slot_set_count(&own) > SLOT_COUNT / NODES / 2);
	shard_stage(store_shard(store, 0), true);
	assert_true(store_flush_slots(store, 0, SCOPE_ALL, &own, 0));
	assert_true(store_flush_slots(store, 0, SCOPE_ALL, &own, 0));
	shard_submit(store_shard(store, 0));
	table(lacking, false);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	/* workers commit writes in slots that moved away */
	shard_commit(store_shard(store, 0), store_submitted(store, 0));
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	return own;
}

static void
a_leader_that_loses_slots_reports_its_uncommitted_flushes(void **state)
{
	const struct slot_set own = flush_and_lose_slots(0);
	uint32_t slots;

	(void)state;
	assert_true(flushes_reported(&slots) >= 1);
	assert_int_equal(slots, slot_set_count(&own));
}

/* The new leader has not waited for this node, so it may have acknowledged writes that the flush would delete. */
static void
a_leader_that_falls_out_of_sync_never_reports_its_flushes(void **state)
{
	uint32_t slots;

	(void)state;
	flush_and_lose_slots(SELF);
	assert_int_equal(flushes_reported(&slots), 0);
	table(0, false);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	assert_non_null(repl.orphans.first);
	assert_int_equal(flushes_reported(&slots), 0);
}

/* Each new leader sends the key again, and loses the slot before it has finished. */
static void
interrupted_takeovers_leave_each_key_in_doubt_once(void **state)
{
	struct change change;
	uint32_t bytes = 0;

	(void)state;
	table(0, true);
	change = change_at(LEADER);
	for (uint64_t round = 1; round <= 20; round++) {
		uint64_t leader = repl.ring->topology.members[ring_owner(&repl.ring->table, change.slot, 0)].id;

		if (leader == LEADER) {
			receive_record(leader, (struct repl_record){ .kind = REPL_CHANGES, .run = round, .message = 1,
			    .upto = round }, &change);
			assert_int_equal(run_jobs(REPL_JOB_APPLY, 0, NULL), 1);
			run_jobs(REPL_JOB_APPLY, 0, NULL);
		}
		table(leader == LEADER ? LEADER : 0, false);
	}
	for (const struct repl_batch *batch = repl.orphans.first; batch; batch = batch->next)
		bytes += batch->len;
	assert_int_equal(bytes, change_len(&change));
}

/* The leader sends a flush or a deadline of all slots. Returns the slots that workers are to apply it to. */
static struct slot_set
receive_flush(enum change_kind kind, uint64_t number)
{
	struct repl_record record = { .kind = REPL_CHANGES, .run = 5, .message = number, .upto = number };
	struct slot_set slots = { { 0 } };
	struct change change = { .kind = (uint8_t)kind, .key = view_of(&slots, sizeof slots), .version = 9 };
	struct mail *apply = NULL;

	memset(&slots, 0xff, sizeof slots);
	receive_record(LEADER, record, &change);
	run_jobs(0, REPL_JOB_APPLY, &apply);
	CHECK(apply);
	memcpy(&slots, apply->job->changes.data + CHANGE_HEADER_LEN, sizeof slots);
	apply->done = true;
	replication_on_mail(&repl, apply);
	run_jobs(0, 0, NULL);
	return slots;
}

static void
a_flush_applies_only_to_slots_that_its_sender_still_leads(void **state)
{
	struct slot_set slots;

	(void)state;
	take_over(0, true);
	slots = receive_flush(CHANGE_FLUSH_SLOTS, 1);
	assert_memory_equal(&slots, &repl_peer_of(&repl, LEADER)->led, sizeof slots);
}

/* The leader is silent, but still a member. Other replicas may lack what it sent last. */
static void
a_new_leader_repeats_an_uncommitted_flush_and_deadline(void **state)
{
	struct mail *again = NULL;
	struct change change;
	uint32_t kinds = 0;

	(void)state;
	take_over(0, true);
	receive_flush(CHANGE_FLUSH_SLOTS, 1);
	receive_flush(CHANGE_FLUSH_LATER, 2);
	table(LEADER, false);
	run_jobs(0, 0, NULL);
	for (uint64_t id = LEADER + 1; id <= NODES; id++) /* they are ready, and this node still waits for them */
		receive_record(id, (struct repl_record){ .kind = REPL_CHANGES, .run = 1, .flags = REPL_READY }, NULL);
	run_jobs(0, 0, NULL);
	table(LEADER, false);
	for (uint64_t id = LEADER + 1; id <= NODES; id++)
		receive_record(id, (struct repl_record){ .kind = REPL_IN_DOUBT, .upto = 1 }, NULL);
	run_jobs(0, REPL_JOB_RESTAGE, &again);
	assert_non_null(again);
	CHECK(again);
	for (struct reader in = reader_of(again->job->changes.data, again->job->changes.len);
	    change_next(&in, &change);)
		kinds |= 1u << change.kind;
	assert_int_equal(kinds, 1u << CHANGE_FLUSH_SLOTS | 1u << CHANGE_FLUSH_LATER);
}

/* Sends pending messages. All nodes except `gone` acknowledge the changes. */
static void
deliver(uint64_t gone)
{
	struct replication_post post;

	for (uint32_t i = 0; i < 64 && replication_post(&repl, now, &post); i++) {
		const uint8_t *head = post.head.data;
		struct repl_record record = { .kind = REPL_APPLIED, .stream = head[6], .run = load_le64(head + 16),
			.message = load_le64(head + 24), .upto = load_le64(head + 24) };
		bool changes = head[5] == REPL_CHANGES;

		replication_posted(&repl, now, post.member != gone);
		if (changes && post.member != gone && record.message > 0)
			receive_record(post.member, record, NULL);
	}
	replication_tick(&repl, now);
}

static void
writes_do_not_wait_for_a_resynced_node_that_is_gone(void **state)
{
	struct replication_claim claim;
	struct repl_peer *peer;

	(void)state;
	take_over(LEADER, true);
	peer = &repl.peers[repl.by_position[ring_find_id(&repl.ring->topology, LEADER)] - 1];
	assert_true(peer->needs_resync && !peer->synced);
	peer->boot = 1;
	peer->resync = RESYNC_DONE;
	peer->resync_slots = peer->missing;
	shard_stage(store_shard(store, 0), true);
	assert_true(store_flush_slots(store, 0, SCOPE_ALL, &repl.own, 0));
	shard_submit(store_shard(store, 0));
	deliver(LEADER);
	assert_int_equal(repl.commit[0], 0); /* the next table may list the peer as in sync */
	for (uint32_t i = 0; i < 300; i++) {
		now.mono_ns += 5 * NS_PER_MS;
		deliver(LEADER);
	}
	assert_int_equal(replication_claims(&repl, &claim, 1), 1);
	assert_true(claim.id == LEADER && claim.kind == REPL_CLAIM_SILENT && claim.epoch == epoch);
	table(LEADER, false);
	deliver(LEADER);
	assert_int_equal(repl.commit[0], 1);
	shard_commit(store_shard(store, 0), 1);
}

/* The table that was missed may have taken slots from the owner, which has then removed their items. */
static void
a_resync_survives_the_next_table_but_not_a_missed_one(void **state)
{
	struct repl_peer *peer;

	(void)state;
	take_over(LEADER, true);
	peer = repl_peer_of(&repl, LEADER);
	peer->boot = 1;
	peer->resync = RESYNC_DONE;
	peer->resync_slots = peer->missing;
	table(LEADER, false);
	assert_int_equal(peer->resync, RESYNC_DONE);
	table_after(1, LEADER, false);
	assert_int_equal(peer->resync, RESYNC_NONE);
}

static void
a_partial_resync_keeps_items_and_reports_uncommitted_keys(void **state)
{
	struct repl_record heartbeat = { .kind = REPL_CHANGES, .run = 5, .flags = REPL_READY }, message = heartbeat,
	    answer;
	struct repl_record clear = { .kind = REPL_CLEAR, .run = 9, .flags = REPL_KEEP };
	struct change change, named;
	uint8_t body[4096];
	struct reader in;

	(void)state;
	table(0, true);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	change = change_at(LEADER);
	receive_record(LEADER, heartbeat, NULL);
	message.message = message.upto = 1;
	receive_record(LEADER, message, &change); /* not committed when the table ends */
	run_jobs(REPL_JOB_APPLY, 0, NULL);
	clear.message = epoch;
	table(SELF, true);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	receive_record(LEADER, clear, NULL);
	assert_int_equal(run_jobs(REPL_JOB_FORGET, 0, NULL), 1);
	answer = next_posted(REPL_CLEARED, body);
	assert_int_equal(answer.flags, REPL_KEEP);
	in = reader_of(answer.body.data, answer.body.len);
	assert_true(change_next(&in, &named) && view_equal(named.key, change.key) && named.slot == change.slot);
	assert_false(change_next(&in, &named));
	clear.run++;
	clear.message--; /* a different absence: the items may have been declared lost since */
	receive_record(LEADER, clear, NULL);
	assert_int_equal(run_jobs(REPL_JOB_CLEAR, 0, NULL), 1);
	assert_int_equal(next_posted(REPL_CLEARED, body).flags, 0);
	clear.run++;
	clear.message++;
	receive_record(LEADER, clear, NULL);
	assert_int_equal(run_jobs(REPL_JOB_CLEAR, 0, NULL), 1); /* no items are left to keep */
}

/* `owner` leaves the in-sync sets of half of its slots. Returns the last epoch in which it was in sync in all. */
static uint64_t
lose_half(uint64_t owner)
{
	const uint64_t former = epoch;

	memset(&spared, 0x0f, sizeof spared);
	table(owner, false);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	return former;
}

static void
a_leader_resyncs_partially_after_a_removal_in_two_epochs(void **state)
{
	uint8_t body[4096];

	(void)state;
	take_over(0, true);
	const uint64_t first = lose_half(LEADER);

	take_over(LEADER, false);
	now.mono_ns += NS_PER_SEC;
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	const struct repl_record clear = next_posted(REPL_CLEAR, body);

	assert_int_equal(clear.flags, REPL_KEEP);
	assert_int_equal(clear.message, first);
}

/* The owner may have missed that epoch, and would then keep the items from before it. */
static void
slots_that_were_declared_empty_do_not_join_an_earlier_absence(void **state)
{
	(void)state;
	take_over(0, true);
	memset(&emptied, 0x0f, sizeof emptied);
	const uint64_t first = lose_half(LEADER);

	table(LEADER, false);
	assert_int_equal(repl_peer_at(&repl, ring_find_id(&repl.ring->topology, LEADER))->absence.epoch, first + 1);
}

static void
an_owner_keeps_its_items_after_a_removal_in_two_epochs(void **state)
{
	struct repl_record clear = { .kind = REPL_CLEAR, .run = 9, .flags = REPL_KEEP };
	uint8_t body[4096];

	(void)state;
	table(0, true);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	clear.message = lose_half(SELF);
	table(SELF, false);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	receive_record(LEADER, clear, NULL);
	assert_int_equal(run_jobs(REPL_JOB_FORGET, 0, NULL), 1);
	assert_int_equal(next_posted(REPL_CLEARED, body).flags, REPL_KEEP);
	clear.run++;
	clear.message++; /* in the second epoch, this node was in sync in only half of the leader's slots */
	receive_record(LEADER, clear, NULL);
	assert_int_equal(run_jobs(REPL_JOB_CLEAR, 0, NULL), 1);
	assert_int_equal(next_posted(REPL_CLEARED, body).flags, 0);
}

static void
a_partial_resync_sends_the_keys_that_the_replica_reports(void **state)
{
	struct mail *read = NULL;
	struct repl_record clear;
	struct change change, named;
	struct repl_peer *peer;
	uint8_t body[4096];
	struct reader in;

	(void)state;
	take_over(0, true);
	clear.epoch = epoch;
	table(LEADER, true);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	take_over(LEADER, true);
	peer = &repl.peers[repl.by_position[ring_find_id(&repl.ring->topology, LEADER)] - 1];
	now.mono_ns += NS_PER_SEC;
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	assert_true(peer->needs_resync && peer->partial);
	assert_int_equal(next_posted(REPL_CLEAR, body).message, clear.epoch);
	change = change_at(SELF);
	while (!slot_set_has(&peer->missing, change.slot)) { /* the peer owns only some of our slots */
		static char key[16];
		static uint32_t number;

		snprintf(key, sizeof key, "other-%u", number++);
		change.key = view_text(key);
		change.slot = slot_of_key(change.key);
	}
	change.kind = CHANGE_DELETE;
	receive_record(LEADER,
	    (struct repl_record){ .kind = REPL_CLEARED, .run = peer->resync_run, .flags = REPL_KEEP }, &change);
	run_jobs(0, REPL_JOB_READ_KEYS, &read);
	CHECK(read);
	in = reader_of(read->job->changes.data, read->job->changes.len);
	assert_true(change_next(&in, &named) && view_equal(named.key, change.key));
	assert_false(change_next(&in, &named));
	read->job->out_len = 0;
	read->done = true;
	replication_on_mail(&repl, read);
}

/*
 * A comparison is not retransmitted, so nothing may wait for its acknowledgement. Otherwise the next write, much later,
 * would find the replica silent.
 */
static void
a_lost_comparison_does_not_make_a_replica_silent(void **state)
{
	struct mail *read = NULL;
	struct replication_claim claim;
	struct writer out;

	(void)state;
	take_over(0, true);
	deliver(0);
	now.mono_ns += 2 * NS_PER_SEC;
	run_jobs(0, REPL_JOB_COMPARE, &read);
	CHECK(read && read->job->out);
	out = writer_of(read->job->out, read->job->out_size);
	change_compose(&out, &(struct change){ .kind = CHANGE_COMPARE, .key = view_text("key"), .version = 1 });
	read->job->out_len = read->job->out_size - (uint32_t)writer_left(&out);
	read->done = true;
	replication_on_mail(&repl, read);
	for (struct replication_post post; replication_post(&repl, now, &post);) {
		replication_posted(&repl, now, true);
		replication_on_lost(&repl, now, post.tag);
	}
	now.mono_ns += 10 * NS_PER_SEC;
	run_jobs(0, 0, NULL);
	shard_stage(store_shard(store, 0), true);
	assert_true(store_flush_slots(store, 0, SCOPE_ALL, &repl.own, 0));
	shard_submit(store_shard(store, 0));
	for (struct replication_post post; replication_post(&repl, now, &post);)
		replication_posted(&repl, now, true);
	now.mono_ns += NS_PER_MS;
	run_jobs(0, 0, NULL);
	assert_int_equal(replication_claims(&repl, &claim, 1), 0);
	shard_commit(store_shard(store, 0), 1);
}

static void
half_a_group_is_never_applied(void **state)
{
	struct repl_record answer;
	uint8_t body[4096];

	(void)state;
	table(0, true);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	assert_int_equal(applied(5, 1, 1, REPL_MORE), 0);
	answer = next_posted(REPL_APPLIED, body);
	assert_true(answer.message == 0 && answer.upto == 1);
	assert_int_equal(applied(5, 3, 3, 0), 0);
	assert_int_equal(applied(5, 2, 2, REPL_MORE), 3);
	assert_int_equal(applied(5, 4, 4, REPL_MORE), 0);
	table(LEADER, true);
	assert_int_equal(run_jobs(REPL_JOB_APPLY, 0, NULL), 0);
}

static void
resent_changes_do_not_roll_a_replica_back(void **state)
{
	uint8_t body[4096];

	(void)state;
	table(0, true);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	assert_int_equal(applied(5, 1, 10, 0) + applied(5, 2, 20, 0), 2);
	assert_int_equal(applied(6, 1, 15, 0), 0);
	assert_int_equal(repl_peer_of(&repl, LEADER)->in[0].applied, 0); /* workers have not finished the first run */
	run_jobs(0, 0, NULL);
	assert_int_equal(next_posted(REPL_APPLIED, body).message, 1);
	assert_int_equal(applied(6, 2, 25, 0), 1);
	replication_on_restart(&repl, now, LEADER); /* its next process counts from 1 */
	assert_int_equal(applied(1, 1, 1, 0), 1);
}

/* Returns the bytes of changes that are sent to a node now, and adds the message count to *messages. */
static uint32_t
changes_sent(uint64_t to, uint32_t *messages)
{
	uint32_t bytes = 0;

	for (struct replication_post post; replication_post(&repl, now, &post); replication_posted(&repl, now, true))
		if (post.member == to && post.head.data[5] == REPL_CHANGES && post.body.len > 0) {
			bytes += post.body.len;
			++*messages;
		}
	return bytes;
}

static void
a_new_leader_sends_uncommitted_keys_as_one_group(void **state)
{
	static char key[RESP_KEY_LEN_MAX];
	struct shard *shard = store_shard(store, 0);
	struct mail *again = NULL;
	struct change change;
	uint32_t messages = 0;
	uint64_t replica;

	(void)state;
	table(0, true);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	change = change_at(SELF);
	replica = repl.ring->topology.members[ring_owner(&repl.ring->table, change.slot, 1)].id;
	for (uint64_t id = 2; id <= NODES; id++) {
		assert_int_equal(run_jobs(REPL_JOB_RESTAGE, 0, NULL), 0); /* not before all owners have reported */
		receive_record(id, (struct repl_record){ .kind = REPL_IN_DOUBT, .upto = 1 }, id == 2 ? &change : NULL);
	}
	run_jobs(0, REPL_JOB_RESTAGE, &again);
	CHECK(again);
	shard_stage(shard, true);
	snprintf(key, sizeof key, "{%s}", (const char *)change.key.data);
	for (uint32_t round = 0; round < 40; round++) {
		assert_true(shard_restage(shard, &now, view_of(key, sizeof key), 1));
		shard_submit(shard);
		assert_int_equal(changes_sent(replica, &messages), 0);
	}
	again->job->cursor = REPL_JOB_END;
	again->job->written = shard_written(shard);
	again->done = true;
	replication_on_mail(&repl, again);
	assert_int_equal(changes_sent(replica, &messages), 40 * (CHANGE_HEADER_LEN + sizeof key));
	assert_int_equal(messages, 1);
	shard_commit(shard, shard_written(shard));
}

/* The kind of the claim that this node makes about itself; 0 if there is none. */
static uint8_t
own_claim(void)
{
	struct replication_claim claim;

	return replication_claims(&repl, &claim, 1) == 1 && claim.id == SELF && claim.epoch == epoch ? claim.kind : 0;
}

/* The other nodes report no uncommitted keys, and old leases expire. */
static void
let_takeover_end(void)
{
	run_jobs(0, 0, NULL);
	for (uint64_t id = 2; id <= NODES; id++)
		receive_record(id, (struct repl_record){ .kind = REPL_IN_DOUBT, .upto = 1 }, NULL);
	now.mono_ns += NS_PER_SEC / 4;
	run_jobs(0, 0, NULL);
}

/* A table in which one member alone is in sync wherever it is an owner. The others there may be eligible. */
static void
table_with_one(uint64_t id, bool eligible)
{
	static struct ring_in_sync in_sync;
	struct ring_snapshot *ring = &rings[repl.ring == &rings[0]];

	*ring = all;
	ring->topology.epoch = ++epoch;
	ring_in_sync_set_all(&in_sync, 3);
	for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
		for (unsigned n = 0; n < 3; n++)
			if (ring->topology.members[ring_owner(&ring->table, (uint16_t)slot, n)].id == id) {
				in_sync.synced[slot] = (uint8_t)(1u << n);
				in_sync.eligible[slot] = eligible ? 7 & ~in_sync.synced[slot] : 0;
			}
	ring_lead(&ring->table, &in_sync);
	replication_on_table(&repl, now, &(struct replication_table){ .ring = ring, .named = true, .follows = true,
	    .lease_wait_ns = 160 * NS_PER_MS });
	replication_on_settled(&repl);
}

static void
a_node_in_sync_without_the_data_does_not_lead(void **state)
{
	(void)state;
	take_over(0, true);
	table(SELF, false);
	table(0, false); /* without a resync in between */
	assert_int_equal(own_claim(), REPL_CLAIM_NO_DATA);
	assert_in_range(repl.counters.slots_without_data, SLOT_COUNT * 7 / 10, SLOT_COUNT * 8 / 10);
	let_takeover_end();
	assert_false(slot_set_any(&repl.own) || slot_set_any(&repl.synced) || repl_is_ready(&repl));
	table(SELF, false);
	assert_int_equal(own_claim(), 0);
}

static void
the_only_listed_node_starts_empty_and_counts_that(void **state)
{
	(void)state;
	table(SELF, false);
	table_with_one(SELF, false);
	assert_true(own_claim() == 0 && repl.counters.slots_without_data > 0);
	assert_int_equal(run_jobs(REPL_JOB_CLEAR, 0, NULL), 2); /* its slots, and those of which it is no owner */
	let_takeover_end();
	assert_int_equal(slot_set_count(&repl.own), repl.counters.slots_without_data);
}

/* The cluster may decide two tables while a worker stalls. What the node had before them must not come back. */
static void
a_skipped_table_that_emptied_slots_is_obeyed(void **state)
{
	uint16_t slot;

	(void)state;
	take_over(0, true);
	slot = change_at(SELF).slot;
	slot_set_add(&emptied, slot);
	table_after(1, 0, false);
	assert_true(slot_set_has(&repl.vacated, slot) && slot_set_count(&repl.vacated) == 1);
	assert_int_equal(own_claim(), 0);
}

static void
an_eligible_replica_keeps_its_items_and_can_lead(void **state)
{
	struct mail *clear = NULL;
	uint16_t slot;

	(void)state;
	take_over(0, true);
	slot = change_at(LEADER).slot;
	table_with_one(LEADER, true);
	run_jobs(0, 0, NULL);
	receive_record(LEADER, (struct repl_record){ .kind = REPL_CLEAR, .run = 4 }, NULL);
	run_jobs(0, REPL_JOB_CLEAR, &clear);
	CHECK(clear);
	assert_false(slot_set_any(clear->job->slots));
	clear->job->cursor = REPL_JOB_END;
	clear->done = true;
	replication_on_mail(&repl, clear);
	table_with_one(SELF, false);
	let_takeover_end();
	assert_true(slot_set_has(&repl.own, slot) && repl.counters.slots_without_data == 0);
}

static void
a_write_in_a_frozen_slot_waits_for_the_next_table(void **state)
{
	struct change change;

	(void)state;
	take_over(0, true);
	change = change_at(SELF);
	stage_write(change.key);
	table_with_one(SELF, true);
	assert_false(slot_set_has(&repl.own, change.slot)); /* so the first write is not acknowledged */
	now.mono_ns += 160 * NS_PER_MS; /* the others may have answered reads until then */
	replication_tick(&repl, now);
	run_jobs(0, 0, NULL);
	assert_true(repl.commit[0] == 1 && own_claim() == 0);
	shard_commit(store_shard(store, 0), 1);
	let_takeover_end();
	assert_true(slot_set_has(&repl.own, change.slot));
	assert_non_null(repl.orphans.first); /* its key is remembered until an eligible replica returns */
	stage_write(change.key);
	run_jobs(0, 0, NULL);
	assert_true(repl.commit[0] == 1 && own_claim() == REPL_CLAIM_UNFREEZE);
	table_with_one(SELF, false);
	run_jobs(0, 0, NULL);
	assert_true(repl.commit[0] == 2 && own_claim() == 0 && slot_set_has(&repl.own, change.slot));
	shard_commit(store_shard(store, 0), 2);
}

static void
a_busy_replica_is_silent_only_after_a_longer_time(void **state)
{
	struct replication_claim claims[NODES];

	(void)state;
	take_over(0, true);
	stage_write(change_at(SELF).key);
	repl.counters.runs = 0;
	for (uint32_t ms = 10; ms <= REPL_BUSY_FACTOR * 1000; ms += 10) {
		assert_int_equal(replication_claims(&repl, claims, NODES), 0);
		assert_true(ms > 1000 || repl.counters.runs == 0); /* nothing is sent twice */
		for (struct replication_post post; replication_post(&repl, now, &post);)
			replication_posted(&repl, now, true);
		now.mono_ns += 10 * NS_PER_MS;
		for (uint16_t i = 0; i < repl.peer_count; i++)
			repl.peers[i].bulk_ns = now.mono_ns;
		replication_tick(&repl, now);
	}
	assert_true(replication_claims(&repl, claims, NODES) > 0 && claims[0].kind == REPL_CLAIM_SILENT);
	shard_commit(store_shard(store, 0), 1);
}

/* Posts what is due. Returns how many messages have changes, which must all be for owners of `slot`. */
static uint32_t
messages_with_changes(uint16_t slot)
{
	uint32_t count = 0;

	for (struct replication_post post; replication_post(&repl, now, &post); replication_posted(&repl, now, true)) {
		struct reader in = reader_of(post.body.data, post.body.len);
		struct change change;

		if (!repl.posting.numbered || !change_next(&in, &change))
			continue;
		assert_int_equal(change.slot, slot);
		assert_true(ring_owns(&repl.ring->table, slot, ring_find_id(&repl.ring->topology, post.member)));
		count++;
	}
	return count;
}

static void
replicas_of_the_same_slots_share_an_encoded_message(void **state)
{
	struct shard *shard = store_shard(store, 0);

	(void)state;
	for (uint64_t nodes = NODES; nodes >= 3; nodes--) { /* among four, each replica has other slots */
		struct change change;

		numbered_ring(&all, 0, nodes, 3);
		take_over(0, true);
		deliver(0);
		change = change_at(SELF);
		shard_stage(shard, true);
		stage_write(change.key);
		shard_submit(shard);
		assert_int_equal(messages_with_changes(change.slot), 2);
		assert_int_equal(repl.counters.changes_shared, nodes == 3);
		shard_commit(shard, 1);
		stop(NULL);
		start(NULL);
		shard = store_shard(store, 0);
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(late_changes_of_an_aborted_resync_are_not_applied),
		TEST(a_stopping_node_accepts_no_resync),
		TEST(a_takeover_restages_no_key_before_its_slot_is_cleared),
		TEST(a_leader_that_loses_slots_reports_its_uncommitted_flushes),
		TEST(a_leader_that_falls_out_of_sync_never_reports_its_flushes),
		TEST(interrupted_takeovers_leave_each_key_in_doubt_once),
		TEST(a_flush_applies_only_to_slots_that_its_sender_still_leads),
		TEST(a_new_leader_repeats_an_uncommitted_flush_and_deadline),
		TEST(a_partial_resync_keeps_items_and_reports_uncommitted_keys),
		TEST(a_leader_resyncs_partially_after_a_removal_in_two_epochs),
		TEST(slots_that_were_declared_empty_do_not_join_an_earlier_absence),
		TEST(an_owner_keeps_its_items_after_a_removal_in_two_epochs),
		TEST(a_partial_resync_sends_the_keys_that_the_replica_reports),
		TEST(a_lost_comparison_does_not_make_a_replica_silent),
		TEST(writes_do_not_wait_for_a_resynced_node_that_is_gone),
		TEST(a_node_in_sync_without_the_data_does_not_lead),
		TEST(the_only_listed_node_starts_empty_and_counts_that),
		TEST(a_skipped_table_that_emptied_slots_is_obeyed),
		TEST(an_eligible_replica_keeps_its_items_and_can_lead),
		TEST(a_write_in_a_frozen_slot_waits_for_the_next_table),
		TEST(a_busy_replica_is_silent_only_after_a_longer_time),
		TEST(half_a_group_is_never_applied),
		TEST(replicas_of_the_same_slots_share_an_encoded_message),
		TEST(a_resync_survives_the_next_table_but_not_a_missed_one),
		TEST(resent_changes_do_not_roll_a_replica_back),
		TEST(a_new_leader_sends_uncommitted_keys_as_one_group),
	};

	return cmocka_run_group_tests_name("replication", tests, NULL, NULL);
}
