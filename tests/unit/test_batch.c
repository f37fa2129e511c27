/* Batches: requests and responses between nodes, as they are. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/limits.h"
#include "proto/peer/batch.h"

static uint8_t bytes[4096];
static const struct now sender = { .wall_ms = 1700000000000 }, receiver = { .wall_ms = 1700000005000 };

static struct batch_reader
written_request(const struct request *request)
{
	struct writer out = writer_of(bytes, sizeof bytes);
	struct batch_reader batch;

	batch_head_compose(&out, 1, sender);
	batch_request_compose(&out, 17, request, sender);
	assert_false(out.failed);
	assert_true(batch_open(&batch, view_of(bytes, (uint32_t)(out.at - bytes)), receiver));
	return batch;
}

static struct request
through(struct request request)
{
	struct batch_reader batch = written_request(&request);
	struct request read;

	assert_true(batch_request_next(&batch, &read));
	assert_false(batch_request_next(&batch, &request));
	assert_false(batch.in.failed);
	return read;
}

static void
flags_keep_their_released_bits(void **state)
{
	static const struct { uint32_t op, flag, wire_flags, wire_options; } cases[] = {
		{ OP_SET, REQUEST_REPLACE, 2, 0 }, { OP_HSET, REQUEST_REPLACE, 2, 0 }, { OP_GET, REQUEST_FLAT, 2, 0 },
		{ OP_GAT, REQUEST_FLAT, 2, 0 }, { OP_META, REQUEST_FLAT, 2, 0 }, { OP_GET, REQUEST_RANGE, 16, 0 },
		{ OP_GAT, REQUEST_DURABLE, 16, 0 }, { OP_DECR, REQUEST_KEEP_WIDTH, 512, 0 },
		{ OP_TOUCH, REQUEST_MEMCACHED, 512, 0 }, { OP_APPEND, REQUEST_MAY_PAGE, 0, 1 << 21 },
	};

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct request read =
		    through((struct request){ .op = cases[i].op, .flags = cases[i].flag, .key = view_text("k") });

		assert_true(read.flags == cases[i].flag && read.options == 0);
		assert_int_equal(load_le16(bytes + BATCH_HEAD_LEN + 6), cases[i].wire_flags);
		assert_int_equal(load_le32(bytes + BATCH_HEAD_LEN + 12), cases[i].wire_options);
	}
}

/* Numbers stand behind all requests, where earlier releases do not look. */
static void
a_write_takes_its_number_along(void **state)
{
	struct request write = { .op = OP_INCR, .key = view_text("key"), .flags = REQUEST_ONCE, .client = 7, .sequence = 8, .floor = 6 }, read;
	struct writer out = writer_of(bytes, sizeof bytes);
	struct batch_reader batch;
	uint32_t index;

	(void)state;
	batch_head_compose(&out, 1, sender);
	batch_request_compose(&out, 17, &write, sender);
	batch_number_compose(&out, 17, &write);
	batch_number_compose(&out, 18, &(struct request){ .op = OP_GET });
	assert_true(batch_open(&batch, view_of(bytes, (uint32_t)(out.at - bytes)), receiver));
	assert_true(batch_request_next(&batch, &read));
	assert_int_equal(read.flags, 0);
	assert_false(batch_request_next(&batch, &read));
	assert_true(batch_number_next(&batch, &index, &read));
	assert_true(index == 17 && read.flags == REQUEST_ONCE && read.client == 7 && read.sequence == 8 && read.floor == 6);
	assert_false(batch_number_next(&batch, &index, &read));
}

static void
a_request_says_all_that_it_asks(void **state)
{
	struct request request = { .op = OP_SET, .key = view_text("key"), .value = view_text("value"), .slot = 99,
		.flags = REQUEST_ADD | REQUEST_CAS, .options = REQUEST_OLD | REQUEST_KEEP_TTL, .version = 1, .delta = 2, .initial = 3,
		.handle = 4, .client_flags = 5, .offset = 6, .length = 7 };
	struct request read = through(request);

	(void)state;
	assert_int_equal(read.index, 17);
	assert_int_equal(read.op, OP_SET);
	assert_true(view_equal(read.key, request.key) && view_equal(read.value, request.value));
	assert_int_equal(read.flags, request.flags);
	assert_int_equal(read.options, request.options);
	assert_int_equal(read.slot, 99);
	assert_int_equal(read.version, 1);
	assert_int_equal(read.delta, 2);
	assert_int_equal(read.initial, 3);
	assert_int_equal(read.handle, 4);
	assert_int_equal(read.client_flags, 5);
	assert_int_equal(read.offset, 6);
	assert_int_equal(read.length, 7);
}

static void
what_is_serves_own_does_not_travel(void **state)
{
	struct request request = { .op = OP_SET, .key = view_text("key"), .options = REQUEST_ITEM | REQUEST_OLD,
		.flags = REQUEST_SLOT_KNOWN | REQUEST_FOREIGN | REQUEST_TRUST_SLOT | REQUEST_ONCE | REQUEST_REPLACE };
	struct request read = through(request);

	(void)state;
	assert_int_equal(read.options, REQUEST_OLD);
	assert_int_equal(read.flags, REQUEST_REPLACE);
}

static void
points_in_time_move_with_the_clock(void **state)
{
	struct request request = { .op = OP_SET, .key = view_text("k"), .expiry_ms = sender.wall_ms + 100 };

	(void)state;
	assert_int_equal(through(request).expiry_ms, receiver.wall_ms + 100);
	request.expiry_ms = EXPIRY_MS_MAX; /* the latest stays the latest */
	assert_int_equal(through(request).expiry_ms, EXPIRY_MS_MAX);
	request.expiry_ms = 0;
	assert_int_equal(through(request).expiry_ms, 0);
	request.op = OP_TOUCH;
	request.options = REQUEST_TTL_ADD | REQUEST_TTL_SOME;
	request.expiry_ms = 500; /* a difference */
	assert_int_equal(through(request).expiry_ms, 500);
	request.op = OP_GAT;
	request.options = REQUEST_VIVIFY | REQUEST_RECACHE;
	request.expiry_ms = 0;
	request.initial = sender.wall_ms + 1;
	request.handle = sender.wall_ms + 2;
	assert_int_equal(through(request).initial, receiver.wall_ms + 1);
	assert_int_equal(through(request).handle, receiver.wall_ms + 2);
}

static void
points_in_time_stay_when_the_clocks_agree(void **state)
{
	const struct request request = { .op = OP_SET, .key = view_text("k"), .expiry_ms = sender.wall_ms + 100 };
	const int ahead[] = { -BATCH_CLOCKS_AGREE_MS - 1, -BATCH_CLOCKS_AGREE_MS, 1, BATCH_CLOCKS_AGREE_MS, BATCH_CLOCKS_AGREE_MS + 1 };

	(void)state;
	for (size_t i = 0; i < sizeof ahead / sizeof *ahead; i++) {
		struct now here = { .wall_ms = sender.wall_ms + (uint64_t)ahead[i] };
		bool agree = ahead[i] >= -BATCH_CLOCKS_AGREE_MS && ahead[i] <= BATCH_CLOCKS_AGREE_MS;
		struct writer out = writer_of(bytes, sizeof bytes);
		struct batch_reader batch;
		struct request read;

		batch_head_compose(&out, 1, sender);
		batch_request_compose(&out, 0, &request, sender);
		assert_true(batch_open(&batch, view_of(bytes, (uint32_t)(out.at - bytes)), here));
		assert_true(batch_request_next(&batch, &read));
		assert_int_equal(read.expiry_ms, (agree ? sender.wall_ms : here.wall_ms) + 100);
	}
}

static void
a_slow_way_does_not_alter_a_distant_date(void **state)
{
	static const struct { uint64_t lifetime_ms, way_ms, moved_ms; } cases[] = {
		{ 26000, 26, 0 }, { 25999, 26, 26 }, { 1ull << 40, 10000, 0 }, { 1ull << 40, 10001, 10001 } };

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const uint64_t date = sender.wall_ms + cases[i].lifetime_ms;
		const struct now here = { .wall_ms = sender.wall_ms + cases[i].way_ms };
		const struct request request = { .op = OP_GAT, .key = view_text("k"), .expiry_ms = date };
		struct writer out = writer_of(bytes, sizeof bytes);
		struct batch_reader batch;
		struct request read;

		batch_head_compose(&out, 1, sender);
		batch_request_compose(&out, 0, &request, sender);
		assert_true(batch_open(&batch, view_of(bytes, (uint32_t)(out.at - bytes)), here));
		assert_true(batch_request_next(&batch, &read));
		assert_int_equal(read.expiry_ms, date + cases[i].moved_ms);
		assert_int_equal(expiry_received(date, sender.wall_ms, here.wall_ms), date + cases[i].moved_ms);
	}
}

/* One node started before its wall clock was set, the other after: both show the same date now. */
static void
dates_pass_between_nodes_whose_clocks_were_set(void **state)
{
	const struct now here = { .wall_ms = sender.wall_ms - 7200000, .stepped_ms = 7200000 }, *const ways[][2] = {
		{ &here, &sender }, { &sender, &here }, { &here, &here } };

	(void)state;
	for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
		const struct now *from = ways[i][0], *to = ways[i][1];
		const struct request request = { .op = OP_GAT, .key = view_text("k"), .options = REQUEST_VIVIFY | REQUEST_RENEW,
			.expiry_ms = from->wall_ms + 100, .initial = from->wall_ms + 200, .handle = 1 };
		const struct response response = { .expiry_ms = from->wall_ms + 300 };
		struct writer out = writer_of(bytes, sizeof bytes);
		struct batch_reader batch;
		struct response answer;
		struct request read;
		uint32_t index;

		batch_head_compose(&out, 2, *from);
		batch_request_compose(&out, 0, &request, *from);
		batch_response_compose(&out, 0, &response, *from);
		assert_true(batch_open(&batch, view_of(bytes, (uint32_t)(out.at - bytes)), *to));
		assert_true(batch_request_next(&batch, &read));
		assert_int_equal(read.expiry_ms, to->wall_ms + 100);
		assert_int_equal(read.initial, to->wall_ms + 200);
		assert_in_range(read.handle, 1, to->wall_ms); /* past, and not none */
		assert_true(batch_response_next(&batch, &index, &answer));
		assert_int_equal(answer.expiry_ms, to->wall_ms + 300);
	}
	assert_int_equal(expiry_moved(EXPIRY_MS_MAX, -7200000), EXPIRY_MS_MAX);
	assert_int_equal(expiry_moved(0, 7200000), 0);
}

static void
a_response_comes_as_it_was(void **state)
{
	struct response response = { .status = OP_STATUS_OK, .value = view_text("value"), .version = 1, .number = 3, .offset = 4,
		.total_len = 5, .client_flags = 6, .state = RESPONSE_WON, .has_item = true, .expiry_ms = sender.wall_ms + 9 }, read;
	struct writer out = writer_of(bytes, sizeof bytes);
	struct batch_reader batch;
	uint32_t index;

	(void)state;
	batch_head_compose(&out, 1, sender);
	batch_response_compose(&out, 63, &response, sender);
	assert_true(batch_open(&batch, view_of(bytes, (uint32_t)(out.at - bytes)), receiver));
	assert_true(batch_response_next(&batch, &index, &read));
	assert_int_equal(index, 63);
	assert_true(view_equal(read.value, response.value));
	assert_int_equal(read.expiry_ms, receiver.wall_ms + 9);
	assert_int_equal(read.number, 3);
	assert_int_equal(read.state, RESPONSE_WON);
	assert_true(read.has_item && read.pins == NULL);
	assert_false(batch_response_next(&batch, &index, &read));
	assert_false(batch.in.failed);
}

static void
what_makes_no_sense_is_not_read(void **state)
{
	struct request good = { .op = OP_SET, .key = view_text("key"), .value = view_text("value") }, read;
	struct batch_reader batch = written_request(&good);
	uint32_t len = BATCH_HEAD_LEN + batch_request_size(&good);
	static const struct { uint32_t at; uint8_t value; } wrong[] = {
		{ BATCH_HEAD_LEN, 1 }, { BATCH_HEAD_LEN + 4, FRAME_OPS_MAX }, { BATCH_HEAD_LEN + 5, OP_PING },
		{ BATCH_HEAD_LEN + 5, OP_UPLOAD_COMMIT }, { BATCH_HEAD_LEN + 5, OP_FLUSH }, { BATCH_HEAD_LEN + 10, 0 },
		{ BATCH_HEAD_LEN + 11, 255 }, { BATCH_HEAD_LEN + 19, 255 },
	};

	(void)state;
	for (uint32_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
		uint8_t was = bytes[wrong[i].at];

		bytes[wrong[i].at] = wrong[i].value;
		assert_true(batch_open(&batch, view_of(bytes, len), receiver));
		assert_false(batch_request_next(&batch, &read));
		assert_true(batch.in.failed);
		bytes[wrong[i].at] = was;
	}
	for (uint32_t cut = 0; cut < len; cut++)
		if (batch_open(&batch, view_of(bytes, cut), receiver))
			assert_false(batch_request_next(&batch, &read));
	bytes[0] = BATCH_VERSION + 1;
	assert_false(batch_open(&batch, view_of(bytes, len), receiver));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_request_says_all_that_it_asks),
		cmocka_unit_test(flags_keep_their_released_bits),
		cmocka_unit_test(a_write_takes_its_number_along),
		cmocka_unit_test(what_is_serves_own_does_not_travel),
		cmocka_unit_test(points_in_time_move_with_the_clock),
		cmocka_unit_test(points_in_time_stay_when_the_clocks_agree),
		cmocka_unit_test(a_slow_way_does_not_alter_a_distant_date),
		cmocka_unit_test(dates_pass_between_nodes_whose_clocks_were_set),
		cmocka_unit_test(a_response_comes_as_it_was),
		cmocka_unit_test(what_makes_no_sense_is_not_read),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
