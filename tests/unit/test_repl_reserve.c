/* Reservations between the cores: their order, their turns, and how they end (replication/reserve.h). */
#include "tests/unit/repl_core_rig.h"

enum { MIB = 1 << 20, OTHER_LEADER = 3 };

static struct shard *
shard(void)
{
	return store_shard(store, 0);
}

/* Lets time pass, with the real work of reservations. */
static void
run_ms(uint32_t ms)
{
	for (struct mail *mail; ms > 0; ms--) {
		now.mono_ns += NS_PER_MS;
		for (replication_tick(&repl, now); (mail = replication_next_mail(&repl)) != NULL;) {
			struct repl_job *job = mail->job;

			if (job->need)
				job->verdict = shard_reserve(shard(), &now, job->reservation, job->need, job->reserver);
			else if (job->kind == REPL_JOB_RESERVE)
				shard_unreserve(shard(), job->reservation);
			job->cursor = REPL_JOB_END;
			mail->done = true;
			replication_on_mail(&repl, mail);
		}
	}
}

/* Takes all messages. Returns bit `id` for each member that gets one of this kind. */
static uint32_t
receivers_of(uint8_t kind)
{
	struct replication_post post;
	uint32_t ids = 0;

	for (run_ms(3); replication_post(&repl, now, &post); replication_posted(&repl, now, true))
		ids |= (uint32_t)(repl_message_kind(post.head) == kind) << post.member;
	return ids;
}

static struct room_need
need_at(uint64_t leader, uint32_t record_bytes)
{
	return (struct room_need){ .item_bytes = 2 * MIB, .record_bytes = record_bytes,
		.slot = change_at(leader).slot };
}

static void
ask(uint64_t leader, uint64_t run, struct room_need need)
{
	uint8_t bytes[REPL_HEAD_LEN + REPL_NEED_LEN];
	struct writer out = writer_of(bytes + REPL_HEAD_LEN, REPL_NEED_LEN);

	repl_need_compose(&out, &need);
	repl_record_compose(&(struct repl_record){ .kind = REPL_RESERVE, .epoch = epoch, .run = run,
	    .body.len = REPL_NEED_LEN }, bytes);
	replication_on_message(&repl, now, leader, 1, view_of(bytes, sizeof bytes));
}

/* Takes a ticket, and returns the ids of the slot's other owners. */
static uint32_t
take_ticket(void)
{
	struct room_ticket *ticket = shard_ticket(shard());
	uint32_t ids = 0;

	take_over(0, true);
	ticket->need = need_at(SELF, 2 * MIB);
	ticket->epoch = epoch;
	ticket->asked++;
	for (unsigned rank = 1; rank < 3; rank++)
		ids |= 1u << repl.ring->topology.members[ring_owner(&repl.ring->table, ticket->need.slot, rank)].id;
	return ids;
}

static void
answer(uint32_t ids, enum room_verdict verdict)
{
	receive_record((uint64_t)__builtin_ctz(ids), (struct repl_record){ .kind = REPL_RESERVED,
	    .run = repl.room.reserves[0].run, .message = verdict }, NULL);
}

static void
owners_are_asked_in_order_and_keep_the_room_until_the_commit(void **state)
{
	const uint32_t owners = take_ticket(), last = owners & (owners - 1);
	struct room_ticket *ticket = shard_ticket(shard());

	(void)state;
	assert_int_equal(receivers_of(REPL_RESERVE), owners - last);
	answer(last, ROOM_GRANTED); /* it was not asked yet */
	answer(owners, ROOM_GRANTED);
	assert_int_equal(receivers_of(REPL_RESERVE), last);
	assert_int_equal(ticket->verdict, ROOM_PENDING);
	answer(last, ROOM_GRANTED);
	assert_int_equal(ticket->verdict, ROOM_GRANTED);

	stage_write(change_at(SELF).key);
	ticket->written = shard_written(shard());
	ticket->closed = ticket->asked;
	table(0, false);
	assert_int_equal(receivers_of(REPL_RELEASE), 0);
	run_ms(100);
	assert_int_equal(receivers_of(REPL_RESERVE), owners);
	shard_commit(shard(), ticket->written);
	assert_int_equal(receivers_of(REPL_RELEASE), owners);
	assert_true(ticket->released == ticket->asked && shard()->reservations.held == 0);
}

static void
a_refusal_releases_the_owners_before_it(void **state)
{
	const uint32_t owners = take_ticket();

	(void)state;
	run_ms(3);
	answer(owners, ROOM_GRANTED);
	answer(owners & (owners - 1), ROOM_REFUSED);
	assert_int_equal(shard_ticket(shard())->verdict, ROOM_REFUSED);
	assert_int_equal(receivers_of(REPL_RELEASE), owners);
	assert_int_equal(shard()->reservations.held, 0);
}

static void
a_new_table_voids_an_unused_reservation(void **state)
{
	const uint32_t owners = take_ticket();

	(void)state;
	run_ms(3);
	answer(owners, ROOM_GRANTED);
	assert_int_not_equal(shard()->reservations.held, 0);
	table(0, false);
	assert_int_equal(receivers_of(REPL_RELEASE), owners);
	answer(owners & (owners - 1), ROOM_GRANTED);
	assert_true(shard_ticket(shard())->verdict == ROOM_PENDING && shard()->reservations.held == 0);
}

static void
a_write_waits_until_the_owner_can_buffer_it(void **state)
{
	(void)state;
	take_over(0, true);
	ask(LEADER, 5, need_at(LEADER, 30 * MIB));
	ask(OTHER_LEADER, 5, need_at(OTHER_LEADER, 2 * MIB));
	assert_int_equal(receivers_of(REPL_RESERVED), 1 << LEADER);
	receive_record(LEADER, (struct repl_record){ .kind = REPL_RELEASE, .run = 5 }, NULL);
	assert_int_equal(receivers_of(REPL_RESERVED), 1 << OTHER_LEADER);
	ask(LEADER, 5, need_at(LEADER, 2 * MIB)); /* its release has overtaken it */
	assert_int_equal(receivers_of(REPL_RESERVED), 0);
	ask(LEADER, 6, need_at(LEADER, 2 * MIB));
	assert_int_equal(receivers_of(REPL_RESERVED), 1 << LEADER);
	assert_int_equal(shard()->reservations.total.free_bytes, 4 * MIB);
}

static void
a_grant_ends_without_renewals_or_with_its_leader(void **state)
{
	(void)state;
	take_over(0, true);
	ask(LEADER, 5, need_at(LEADER, 2 * MIB));
	ask(OTHER_LEADER, 5, need_at(OTHER_LEADER, 2 * MIB));
	for (uint32_t i = 0; i < 3; i++) {
		run_ms(1000);
		receive_record(LEADER, (struct repl_record){ .kind = REPL_RESERVE, .run = 5 }, NULL);
	}
	assert_int_equal(shard()->reservations.total.free_bytes, 2 * MIB);
	table(LEADER, false);
	run_ms(3);
	assert_true(shard()->reservations.held == 0 && repl.room.grant_count == 0);
}

int
main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)
	const struct CMUnitTest tests[] = {
		TEST(owners_are_asked_in_order_and_keep_the_room_until_the_commit),
		TEST(a_refusal_releases_the_owners_before_it),
		TEST(a_new_table_voids_an_unused_reservation),
		TEST(a_write_waits_until_the_owner_can_buffer_it),
		TEST(a_grant_ends_without_renewals_or_with_its_leader),
	};

	return cmocka_run_group_tests_name("reservations", tests, NULL, NULL);
}
