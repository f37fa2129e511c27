/* The control core's part in reads at replicas: keys in doubt, the barrier for leavers, and read grants. */
#include "tests/unit/repl_core_rig.h"

#include "store/absences.h"

enum { LEAVER = 3 };

static int
start_reading(void **state)
{
	start(state);
	all.feature_level = FEATURE_LATEST;
	repl.config.replica_reads = true;
	for (uint32_t i = 0; i < NODES; i++)
		all.boots[i] = 1;
	return 0;
}

/* --- keys in doubt ---------------------------------------------------------------------------- */

static bool
is_readable(const struct change *change)
{
	struct replica_mark mark;
	const struct replica_leader *leader =
	    replica_take_mark(&repl.readable, change->slot, replica_cell(change->key), &mark);

	return leader && replica_is_committed(leader, &mark);
}

static void
tell_commit(uint64_t committed, uint8_t flags)
{
	receive_record(LEADER, (struct repl_record){ .kind = REPL_CHANGES, .run = 5, .flags = REPL_READY | flags,
	    .committed = committed }, NULL);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
}

static void
send_change(uint64_t number, const struct change *change)
{
	receive_record(LEADER, (struct repl_record){ .kind = REPL_CHANGES, .run = 5, .flags = REPL_READY,
	    .message = number, .upto = number }, change);
}

static void
a_key_is_readable_while_its_leader_is_ready_and_its_last_change_is_committed(void **state)
{
	struct change change;

	(void)state;
	table(0, true);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	change = change_at(LEADER);
	assert_false(is_readable(&change));
	tell_commit(0, 0);
	assert_true(is_readable(&change));
	send_change(1, &change);
	assert_false(is_readable(&change)); /* before a worker applies it */
	run_jobs(REPL_JOB_APPLY, 0, NULL);
	table(0, true); /* same leader, so its write stays uncommitted */
	tell_commit(0, 0);
	assert_false(is_readable(&change));
	tell_commit(1, REPL_FLUSHING);
	assert_false(is_readable(&change));
	tell_commit(1, 0);
	assert_true(is_readable(&change));
	replication_on_restart(&repl, now, LEADER);
	assert_false(is_readable(&change));
	table(LEADER, true); /* another one leads the slot now, and is not ready yet */
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	assert_false(is_readable(&change));
}

static void
a_stream_of_other_writes_keeps_no_key_in_doubt(void **state)
{
	struct change first, other;

	(void)state;
	table(0, true);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	first = other = change_at(LEADER);
	other.key = view_text("another key of the slot");
	tell_commit(0, 0);
	send_change(1, &first);
	assert_true(is_readable(&other));
	for (uint64_t number = 2; number < 10; number++) {
		send_change(number, &other);
		tell_commit(number - 1, 0);
		assert_true(is_readable(&first));
		assert_false(is_readable(&other));
	}
}

/* --- leavers ---------------------------------------------------------------------------------- */

/* Acknowledges all changes that this node sends. Returns whether its last write is committed then. */
static bool
commits(void)
{
	struct replication_post post;

	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	while (replication_post(&repl, now, &post))
		replication_posted(&repl, now, true);
	for (const struct repl_peer *peer = repl.peers; peer < repl.peers + repl.peer_count; peer++)
		receive_record(peer->id, (struct repl_record){ .kind = REPL_APPLIED, .run = peer->out[0].run,
		    .message = peer->out[0].message, .upto = peer->out[0].message }, NULL);
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	return repl.commit[0] == store_submitted(store, 0);
}

/* This node leads slots and has an uncommitted write, when a table without `lacking` arrives. */
static void
write_and_lose(uint64_t lacking)
{
	take_over(0, true);
	stage_write(change_at(SELF).key);
	table(lacking, true);
}

static void
a_commit_waits_until_the_leavers_lease_has_expired(void **state)
{
	(void)state;
	write_and_lose(LEAVER);
	now.mono_ns += 159 * NS_PER_MS;
	assert_false(commits());
	now.mono_ns += NS_PER_MS;
	assert_true(commits());
}

static void
a_commit_waits_until_the_voters_report_the_leaver(void **state)
{
	(void)state;
	write_and_lose(LEAVER);
	replication_on_lease_expired(&repl, LEADER);
	assert_false(commits());
	table(LEAVER, true); /* a further table does not end the wait */
	assert_false(commits());
	replication_on_lease_expired(&repl, LEAVER);
	assert_true(commits());
}

static void
a_commit_waits_until_the_leaver_has_the_table(void **state)
{
	(void)state;
	write_and_lose(LEAVER);
	epoch--;
	receive_record(LEAVER, (struct repl_record){ .kind = REPL_SETTLED }, NULL);
	epoch++;
	assert_false(commits());
	receive_record(LEAVER, (struct repl_record){ .kind = REPL_SETTLED }, NULL);
	assert_true(commits());
}

static void
a_table_that_loses_no_replica_delays_no_commit(void **state)
{
	(void)state;
	write_and_lose(0);
	assert_true(commits());
}

static void
a_leaver_tells_the_leaders(void **state)
{
	uint8_t body[4096];

	(void)state;
	table(0, true);
	table(SELF, true);
	assert_false(replication_is_idle(&repl));
	for (uint32_t i = 1; i < NODES; i++)
		assert_int_equal(next_posted(REPL_SETTLED, body).epoch, epoch);
	assert_int_equal(repl.readers.untold_count, 0);
}

/* --- grants ----------------------------------------------------------------------------------- */

static uint64_t
granted_ns(void)
{
	return reads_leader(&repl, repl_peer_of(&repl, LEADER))->granted_ns;
}

static void
answer(uint64_t asked_ns, uint64_t generation, int64_t ahead_ms)
{
	receive_record(LEADER, (struct repl_record){ .kind = REPL_READ_GRANT, .flags = REPL_GRANT, .run = generation,
	    .upto = asked_ns + 1, .wall_ms = now.wall_ms + (uint64_t)ahead_ms }, NULL);
}

static void
a_grant_lasts_from_its_question_and_ends_with_its_generation_or_table(void **state)
{
	const uint64_t asked_ns = now.mono_ns;

	(void)state;
	table(0, true);
	now.mono_ns += 10 * NS_PER_MS;
	answer(asked_ns, 0, 0);
	assert_int_equal(granted_ns(), asked_ns + READ_GRANT_NS);
	receive_record(LEADER, (struct repl_record){ .kind = REPL_READ_GRANT, .run = 1 }, NULL);
	answer(asked_ns, 0, 0); /* overtaken by the revocation */
	assert_int_equal(granted_ns(), 0);
	answer(asked_ns, 1, 0);
	assert_int_not_equal(granted_ns(), 0);
	table(0, true);
	assert_int_equal(granted_ns(), 0);
	now.mono_ns += NS_PER_SEC;
	answer(asked_ns, 1, 0); /* too late to tell the leader's clock */
	assert_int_equal(granted_ns(), 0);
}

static void
the_margin_covers_the_offset_and_the_drift_of_the_leaders_clock(void **state)
{
	const struct replica_leader *leader;

	(void)state;
	table(0, true);
	leader = reads_leader(&repl, repl_peer_of(&repl, LEADER));
	answer(now.mono_ns, 0, -3000);
	assert_int_equal(leader->margin_ms, READ_MARGIN_MS + 3000);
	answer(now.mono_ns, 0, 60000);
	assert_int_equal(leader->margin_ms, READ_MARGIN_MS + 10000 + 63000);
}

static bool
is_granted(uint64_t generation)
{
	uint8_t body[4096];

	repl.own_seen = repl.own_changes;
	run_jobs(REPL_JOB_CLEAR, 0, NULL);
	receive_record(LEADER, (struct repl_record){ .kind = REPL_MAY_READ, .flags = REPL_GRANT, .upto = 1,
	    .run = generation }, NULL);
	return next_posted(REPL_READ_GRANT, body).flags & REPL_GRANT;
}

static void
a_leader_grants_nothing_with_the_setting_off_or_before_pruning(void **state)
{
	uint8_t body[4096];

	(void)state;
	take_over(0, true);
	repl.config.replica_reads = false;
	assert_false(is_granted(0));
	repl.config.replica_reads = true;
	shard_inherit_evictions(store_shard(store, 0));
	assert_false(is_granted(0));
	commits(); /* the walk waits for the pages of anti-entropy */
	now.mono_ns += NS_PER_SEC / 4;
	assert_int_equal(next_posted(REPL_LIST, body).flags, REPL_NO_TREES);
}

static void
evict_key(uint32_t key_len)
{
	static char key[4000];
	struct shard *shard = store_shard(store, 0);
	struct store_copy copy = { .key = view_of(key, key_len), .version = 1 };
	struct slot_set slots;

	memset(key, 'k', sizeof key);
	memset(&slots, 0xff, sizeof slots);
	copy.slot = slot_of_key(copy.key);
	copy.digest = store_digest(store, copy.key);
	shard_stage(shard, true);
	shard_replicate_evictions(shard, &slots);
	assert_true(shard_apply(shard, &now, &copy) && shard_evict(shard, &now, 1) == 1);
	shard_stage_absences(shard, &now, true);
	shard_submit(shard);
}

/* The name of this key is longer than the ring of a shard that stages 64 writes. */
static void
evict_without_name(void)
{
	evict_key(4000);
	assert_int_equal(store_absence_gaps(store, 0), 1);
}

static void
an_eviction_is_not_counted_as_an_under_replicated_write(void **state)
{
	struct store_change change;

	(void)state;
	take_over(0, true);
	evict_key(10);
	store_change(store, 0, store_submitted(store, 0), &change);
	assert_int_equal(change.kind, CHANGE_DELETE);
	memset(&repl.under_replicated, 0xff, sizeof repl.under_replicated);
	view_count_under_replicated(&repl, 0, 0, store_submitted(store, 0));
	assert_int_equal(repl.counters.under_replicated_writes, 0);
}

static void
after_a_gap_a_commit_waits_until_the_replica_has_given_up_its_grant(void **state)
{
	(void)state;
	take_over(0, true);
	assert_true(is_granted(0));
	evict_without_name();
	assert_false(commits());
	assert_false(is_granted(0));
	assert_false(commits());
	assert_false(is_granted(1));
	assert_true(commits());
}

static void
after_a_gap_a_commit_waits_no_longer_than_the_grant_lasts(void **state)
{
	(void)state;
	take_over(0, true);
	assert_true(is_granted(0));
	evict_without_name();
	now.mono_ns += READ_GRANT_NS;
	assert_false(commits()); /* the replica's clock may be slow */
	now.mono_ns += READ_GRANT_NS;
	assert_true(commits());
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start_reading, stop)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_key_is_readable_while_its_leader_is_ready_and_its_last_change_is_committed),
		TEST(a_stream_of_other_writes_keeps_no_key_in_doubt),
		TEST(a_commit_waits_until_the_leavers_lease_has_expired),
		TEST(a_commit_waits_until_the_voters_report_the_leaver),
		TEST(a_commit_waits_until_the_leaver_has_the_table),
		TEST(a_table_that_loses_no_replica_delays_no_commit),
		TEST(a_leaver_tells_the_leaders),
		TEST(a_grant_lasts_from_its_question_and_ends_with_its_generation_or_table),
		TEST(the_margin_covers_the_offset_and_the_drift_of_the_leaders_clock),
		TEST(a_leader_grants_nothing_with_the_setting_off_or_before_pruning),
		TEST(an_eviction_is_not_counted_as_an_under_replicated_write),
		TEST(after_a_gap_a_commit_waits_until_the_replica_has_given_up_its_grant),
		TEST(after_a_gap_a_commit_waits_no_longer_than_the_grant_lasts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
