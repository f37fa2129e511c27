/* Large values that arrive at worker 1 for keys of the one writer (serve/offer.h). */
#include "serve/offer.h"
#include "tests/unit/stream_rig.h"

enum { LEN = 100000 };

static char value[LEN + 1];

static int
start(void **state)
{
	(void)state;
	rig_one_writer = true;
	rig_streams_start(2);
	for (uint32_t i = 0; i < LEN; i++)
		value[i] = (char)('a' + i * 7 % 26);
	return 0;
}

static uint64_t
offered(void)
{
	return rig.workers[1]->s.serve->offered_bytes;
}

static struct rig_stream *
begin_set(uint32_t k, uint32_t words, uint32_t sent)
{
	struct rig_stream *s = rig_connect(1, k);
	char head[64];

	s->service = SERVICE_RESP;
	snprintf(head, sizeof head, "*%u\r\n$3\r\nSET\r\n$3\r\n%03u\r\n$%u\r\n", words, k, LEN);
	rig_write(s, head);
	rig_put(s, value, sent);
	return s;
}

/* Leaves the SET in the writer's mailbox. With a state, its value arrives in two parts. */
static struct rig_stream *
send_set(void **state, uint32_t words, const char *rest)
{
	const uint32_t first = *state ? 10 : LEN;
	struct rig_stream *s = begin_set(0, words, first);

	rig.workers[0]->stuck = true;
	if (*state)
		rig_settle();
	rig_put(s, value + first, LEN - first);
	rig_talk(s, rest, "");
	assert_int_equal(offered(), LEN);
	assert_int_equal(rig_blocks[1].used < LEN, *state != NULL);
	rig.workers[0]->stuck = false;
	return s;
}

static const struct item *
stored(void)
{
	const struct view key = view_text("000");

	return shard_find(store_shard(rig.store, 0), &rig.now, key, store_digest(rig.store, key));
}

static void
the_writer_publishes_the_item_of_the_receiver(void **state)
{
	struct rig_stream *s = send_set(state, 5, "\r\n$2\r\nEX\r\n$2\r\n50\r\n");
	const struct item *item = rig.workers[0]->inbox[0]->ask->requests->offer->item;

	rig_talk(s, "TTL 000\r\n", "+OK\r\n:50\r\n");
	assert_ptr_equal(stored(), item);
	assert_true(view_equal(item_value(item), view_text(value)));
	assert_int_equal(offered(), 0);
}

static void
an_item_that_is_not_stored_is_freed(void **state)
{
	const uint64_t room = shard_room(store_shard(rig.store, 0));

	rig_talk(send_set(state, 4, "\r\n$2\r\nXX\r\n"), "", "$-1\r\n");
	assert_null(stored());
	assert_int_equal(offered(), 0);
	assert_int_equal(shard_room(store_shard(rig.store, 0)), room);
}

static void
the_item_outlives_its_connection(void **state)
{
	struct rig_stream *s = send_set(state, 3, "\r\n");

	rig.workers[0]->stuck = true;
	rig_hang_up(s);
	rig.workers[0]->stuck = false;
	rig_settle();
	assert_true(view_equal(item_value(stored()), view_text(value)));
	assert_int_equal(offered(), 0);
}

static void
unfinished_values_are_bounded_and_take_no_room_from_the_writer(void **state)
{
	enum { CLIENTS = 60 };
	const uint64_t room = shard_room(store_shard(rig.store, 0)), most = rig_blocks[1].region_size / 8;

	(void)state;
	for (uint32_t k = 0; k < CLIENTS; k++)
		begin_set(k, 3, 10);
	rig_settle();
	assert_in_range(offered(), most - LEN, most);
	assert_int_equal(shard_room(store_shard(rig.store, 0)), room);
	for (uint32_t k = 0; k < CLIENTS; k += 2) {
		rig_put(&rig_streams[k], value + 10, LEN - 10);
		rig_talk(&rig_streams[k], "\r\n", "+OK\r\n");
		rig_hang_up(&rig_streams[k + 1]);
	}
	assert_int_equal(offered(), 0);
	assert_true(shard_room(store_shard(rig.store, 0)) <= room - (uint64_t)CLIENTS / 2 * LEN);
}

/* RENAME takes a hash with dates to another slot as one value, of which the owner makes pages. */
static void
a_value_that_is_not_stored_as_it_is_leaves_its_item(void **state)
{
	struct rig_stream *s;
	char text[128];

	(void)state;
	rig_one_writer = false;
	rig_streams_start(2);
	s = rig_connect(1, 0);
	s->service = SERVICE_RESP;
	snprintf(text, sizeof text, "*4\r\n$4\r\nHSET\r\n$1\r\na\r\n$1\r\nf\r\n$%u\r\n", LEN);
	rig_write(s, text);
	rig_put(s, value, LEN);
	assert_int_equal(slot_of_key(view_text("b")) % 2, 0);
	rig_talk(s, "\r\nHEXPIRE a 50 FIELDS 1 f\r\nRENAME a b\r\nHTTL b FIELDS 1 f\r\nHSTRLEN b f\r\n",
	    ":1\r\n*1\r\n:1\r\n+OK\r\n*1\r\n:50\r\n:100000\r\n");
}

#define TEST(name, state) cmocka_unit_test_prestate_setup_teardown(name, start, stop_streams, state)
#define WHOLE_AND_IN_PARTS(name) TEST(name, NULL), TEST(name, value)

int
main(void)
{
	const struct CMUnitTest tests[] = {
		WHOLE_AND_IN_PARTS(the_writer_publishes_the_item_of_the_receiver),
		WHOLE_AND_IN_PARTS(an_item_that_is_not_stored_is_freed),
		WHOLE_AND_IN_PARTS(the_item_outlives_its_connection),
		TEST(unfinished_values_are_bounded_and_take_no_room_from_the_writer, NULL),
		cmocka_unit_test_teardown(a_value_that_is_not_stored_as_it_is_leaves_its_item, stop_streams),
	};

	return cmocka_run_group_tests_name("offer", tests, NULL, NULL);
}
