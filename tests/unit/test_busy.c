/* The cause of a refusal (base/busy.def) reaches each kind of client, and its node counts the cause once. */
#include "tests/unit/resp_fleet_rig.h"

#include "proto/peer/batch.h"
#include "proto/resp/resp.h"

#define OWNER_QUEUE "the key's owner has too many requests from other nodes (owner_queue)"

static uint64_t
counted(unsigned node, enum busy_cause cause)
{
	return rigs[node].workers[0]->s.counters.refusals[cause] + rigs[node].workers[1]->s.counters.refusals[cause];
}

static void
each_error_that_invites_a_retry_has_a_cause_that_quotes_it(void **state)
{
	static const char *const texts[] = {
#define BUSY(suffix, name, text, remedy) text,
#include "base/busy.def"
	};
	uint32_t found = 0;

	(void)state;
	for (uint32_t code = RESP_REPLY_OK; code < RESP_REPLY_COUNT; code++) {
		const char *error = resp_reply_text(code);
		const bool invites = strstr(error, "-TRYAGAIN") || strstr(error, "-CLUSTERDOWN") ||
		    strstr(error, "-NOREPLICAS");

		assert_int_equal(resp_busy_cause(code) != BUSY_CAUSE_COUNT, invites);
		assert_true(!invites || strstr(error, texts[resp_busy_cause(code)]));
		found += invites;
	}
	assert_int_equal(found, BUSY_CAUSE_COUNT);
}

static void
the_owners_cause_reaches_the_clients_of_another_node(void **state)
{
	const char *key = fleet_key_of(1, 0);
	struct rig_stream *s = resp_connect(0);
	struct native_result result;
	char command[64];

	(void)state;
	fleet.forwards[1].mails.out = FORWARD_MAILS_MAX;
	resp_expect(s, "-TRYAGAIN " OWNER_QUEUE "\r\n", "SET %s v", key);
	snprintf(command, sizeof command, "get %s\r\n", key);
	assert_string_equal(fleet_say(0, command), "SERVER_ERROR busy: " OWNER_QUEUE "\r\n");
	fleet.forwards[1].mails.out = 0;
	assert_int_equal(counted(0, BUSY_OWNER_QUEUE), 2);
	assert_int_equal(counted(1, BUSY_OWNER_QUEUE), 0);

	fleet.full = true;
	result = fleet_do(0, rig_request(OP_GET, key));
	assert_true(result.status == OP_STATUS_BUSY && result.version == BUSY_LINK_FULL);
	assert_int_equal(counted(0, BUSY_LINK_FULL), 1);
	fleet.full = false;
}

static void
a_refusal_that_the_node_waits_out_is_not_counted(void **state)
{
	struct rig_stream *s = resp_connect(0);

	(void)state;
	fleet.full = true;
	resp_expect(s, "", "GET %s", fleet_key_of(1, 0));
	fleet.full = false;
	fleet_wait(FORWARD_PATIENCE_NS / 2);
	assert_string_equal(resp_replies(s), "$-1\r\n");
	for (uint32_t cause = 0; cause < BUSY_CAUSE_COUNT; cause++)
		assert_int_equal(counted(0, cause), 0);
}

static void
an_earlier_release_names_no_cause(void **state)
{
	struct rig_stream *s = resp_connect(0);

	(void)state;
	fleet.unwilling[1] = true;
	resp_expect(s, "-TRYAGAIN too many operations in flight\r\n", "GET %s", fleet_key_of(1, 0));
	assert_int_equal(counted(0, BUSY_OTHER_RELEASE), 1);
}

/* The last number is a cause of a later release. */
static void
both_wires_between_nodes_have_the_released_status(void **state)
{
	(void)state;
	for (uint32_t cause = 0; cause <= BUSY_CAUSE_COUNT; cause++) {
		const enum op_status status = busy_status_of(cause);
		uint8_t bytes[BATCH_HEAD_LEN + BATCH_RESPONSE_LEN];
		struct writer out = writer_of(bytes, sizeof bytes);
		struct reader in = reader_of(bytes, CALL_RECORD_LEN);
		struct call_record record = { .kind = CALL_ANSWER, .ops = 1, .status = status };
		struct response response = { .status = status };
		struct batch_reader batch;
		uint32_t index;

		assert_true(op_status_is_busy(status));
		assert_string_equal(op_status_name(status), "busy");
		call_record_compose(&record, bytes);
		assert_int_equal(bytes[7], OP_STATUS_BUSY);
		assert_true(call_record_next(&in, &record) && record.status == status && record.flags == 0);
		batch_head_compose(&out, 1, (struct now){ 0 });
		batch_response_compose(&out, 0, &response, (struct now){ 0 });
		assert_int_equal(bytes[BATCH_HEAD_LEN + 5], OP_STATUS_BUSY);
		assert_true(batch_open(&batch, view_of(bytes, sizeof bytes), (struct now){ 0 }));
		assert_true(batch_response_next(&batch, &index, &response) && response.status == status);
	}
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		RESP_FLEET_TEST(each_error_that_invites_a_retry_has_a_cause_that_quotes_it),
		RESP_FLEET_TEST(the_owners_cause_reaches_the_clients_of_another_node),
		RESP_FLEET_TEST(a_refusal_that_the_node_waits_out_is_not_counted),
		RESP_FLEET_TEST(an_earlier_release_names_no_cause),
		RESP_FLEET_TEST(both_wires_between_nodes_have_the_released_status),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
